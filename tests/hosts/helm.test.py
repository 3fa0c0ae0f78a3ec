#!/usr/bin/env python3
# build: plain
"""The life of a Helm release under a real kubelet, by the manual's commands."""
# serial
# timeout: 3600
import kubernetes_world as shared
from helm_world import UPGRADE, play_with_helm, the_chart_is_installed
from kubernetes_world import eventually, expect, page, replaced

INSTALL = page("guides/helm.md")
UPGRADES = page("guides/helm.md#upgrade")
BACKUP = page("guides/pods_backup.md#back-up-and-restore")
MEMBERS = page("guides/helm.md#change-the-members")


def pods(world):
    return {pod["metadata"]["uid"]: pod["spec"]["containers"][0]["image"]
            for pod in world.get("pods -l app.kubernetes.io/name=tenure")["items"]}


def expect_blocked(world, upgrade, reason):
    before = world.get("statefulset/tenure")["spec"], pods(world)
    world.refused(upgrade, "tenure-upgrade-check")
    log = world.sh(UPGRADES.block("kubectl logs"))
    expect(reason in log, f"the check's log has: {reason}", log)
    expect((world.get("statefulset/tenure")["spec"], pods(world)) == before, "nothing has changed")


def break_the_last_pod(world):
    world.sh(f"{UPGRADE} --set extraArgs[0]=--no-such-option")
    eventually("tenure-2 fails", lambda: "--no-such-option" in world.sh("kubectl logs tenure-2"))


def the_namespace_refuses_a_pod_that_is_not_restricted(world):
    world.refused("kubectl run any --image=any", 'violates PodSecurity "restricted')


@INSTALL.tests("Give a client a certificate")
def a_pod_uses_its_certificate(world):
    world.sh(INSTALL.block("tenure cert app"))
    world.sh(INSTALL.block("kind: Pod"))
    world.sh("kubectl wait --for=jsonpath={.status.phase}=Succeeded --timeout=2m pod/app")
    value = world.sh("kubectl exec tenure-1 -- tenure get /app/greeting")
    expect(value == "hello", "the pod has written its key", value)


def only_one_pod_can_be_evicted(world):
    def evict(pod):
        return ("""echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": """
                f""""{pod}"}}}}' | kubectl create -f - """
                f"--raw /api/v1/namespaces/default/pods/{pod}/eviction")

    world.sh(evict("tenure-0"))
    world.refused(evict("tenure-1"), "disruption budget")
    world.sh("kubectl wait --for=jsonpath={.status.readyReplicas}=2 statefulset/tenure\n"
             "kubectl rollout status statefulset/tenure")


@UPGRADES.tests()
def an_upgrade_keeps_the_key(world):
    key = world.get("secret/tenure-key")["data"]
    world.sh(UPGRADES.block("--reset-then-reuse-values"))
    images = set(pods(world).values())
    expect(len(images) == 1 and images.pop() in UPGRADES.block("--reset-then-reuse-values"),
           "each pod has the new image", pods(world))
    expect(world.get("secret/tenure-key")["data"] == key, "the key is the same")


@UPGRADES.tests("Roll back")
def a_rollback_is_not_blocked(world):
    break_the_last_pod(world)
    world.sh(UPGRADES.block("helm rollback"))
    world.expect_voters(3)


@UPGRADES.tests("If a member is down")
def an_upgrade_waits_for_a_member_unless_the_check_is_skipped(world):
    break_the_last_pod(world)
    expect_blocked(world, f"{UPGRADE} --set-json 'extraArgs=[]'", UPGRADES.block("is down"))
    world.sh(UPGRADES.block("skipUpgradeCheck=true"))
    before = pods(world)
    world.sh(UPGRADES.block("skipUpgradeCheck=false"))
    expect(pods(world) == before, "no pod restarts")
    world.expect_voters(3)


@MEMBERS.tests("Add members")
def three_members_become_five(world):
    world.sh(MEMBERS.block("replicas=5"))
    world.expect_voters(5)


@INSTALL.tests("Uninstall")
def a_new_install_continues_although_two_founders_have_lost_their_volumes(world):
    world.sh(INSTALL.block("helm uninstall"))
    world.sh("kubectl delete pvc data-tenure-{0,1}")
    world.sh(INSTALL.block("helm install").splitlines()[0] + ",replicas=5")
    world.sh("kubectl rollout status statefulset/tenure")
    world.expect_voters(5)


@MEMBERS.tests("Remove members")
def five_members_become_three_only_after_their_removal(world):
    expect_blocked(world, f"{UPGRADE} --set replicas=3", "tenure members remove tenure-4")
    world.sh(MEMBERS.block("members remove"))
    world.expect_voters(3)


def all_is_deleted_and_a_new_single_member_grows_to_three(world):
    world.traffic = None  # their certificate ends with the key
    key = world.get("secret/tenure-key")["data"]
    world.sh(INSTALL.block("helm uninstall") + INSTALL.block("delete pvc,secret"))
    world.sh(INSTALL.block("helm install").splitlines()[0] + ",replicas=1")
    expect(world.get("secret/tenure-key")["data"] != key, "a new key")
    world.sh("kubectl exec tenure-0 -- tenure put /only 1")
    world.sh(replaced(MEMBERS.block("replicas=5"), "5", "3"))
    world.expect_voters(3)
    keys = world.sh("kubectl exec tenure-2 -- tenure get --keys-only --prefix /")
    expect(keys == "/only\n", "the store has the single member's key, and no former one", keys)


def a_backup_is_restored_in_a_new_release_with_a_new_key(world):
    world.sh(BACKUP.block("--verify"))
    world.sh(INSTALL.block("helm uninstall") + INSTALL.block("delete pvc,secret"))
    world.sh(INSTALL.block("helm install").splitlines()[0] + " " +
             BACKUP.inline("--set maintenance=true"))
    world.sh("kubectl rollout status statefulset/tenure")
    world.sh(BACKUP.block("tenure restore") + BACKUP.block("maintenance=false"))
    world.expect_voters(3)
    world.sh("kubectl exec tenure-2 -- tenure get /only")


play_with_helm(the_chart_is_installed, the_namespace_refuses_a_pod_that_is_not_restricted,
               a_pod_uses_its_certificate, only_one_pod_can_be_evicted, an_upgrade_keeps_the_key,
               a_rollback_is_not_blocked,
               an_upgrade_waits_for_a_member_unless_the_check_is_skipped, shared.a_volume_is_lost,
               shared.all_pods_are_deleted_at_once, three_members_become_five,
               shared.two_founders_of_five_members_lose_their_volumes,
               a_new_install_continues_although_two_founders_have_lost_their_volumes,
               five_members_become_three_only_after_their_removal, shared.a_backup_is_restored,
               shared.one_survivor_is_recovered,
               shared.all_volumes_are_lost_and_no_empty_store_is_served,
               all_is_deleted_and_a_new_single_member_grows_to_three,
               a_backup_is_restored_in_a_new_release_with_a_new_key)
