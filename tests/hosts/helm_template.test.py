#!/usr/bin/env python3
# build: plain
"""The chart, rendered without a cluster, and applied under a real kubelet in the phases of a sync
of Argo CD. There each sync runs the hooks of an install and those of an upgrade."""
# serial
# timeout: 3600
import json
import urllib.request

from helm_world import play_with_helm, start_clients
from kubernetes_node import box
from kubernetes_world import HOME, eventually, expect, page, replaced

try:
    import yaml
except ImportError:
    box.skip("the rendered chart is read with the Python module yaml")

INSTALL = page("guides/helm.md")
MEMBERS = page("guides/helm.md#change-the-members")
CREATE_KEY, TEMPLATE = INSTALL.block("helm template").splitlines()


def render(world, values=""):
    text = world.sh(f"KUBECONFIG=/dev/null {TEMPLATE}{values}")
    return [one for one in yaml.safe_load_all(text) if one]


def hook(one, name="hook"):
    return one["metadata"].get("annotations", {}).get(f"helm.sh/{name}", "")


def apply(world, *objects):
    (HOME / "objects.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List",
                                                   "items": objects}))
    world.sh("kubectl apply --validate=strict --warnings-as-errors -f objects.json")


def run_hooks(world, objects, phase):
    """Returns the log of the Job that has failed, if any."""
    hooks = [one for one in objects if f"{phase}-install" in hook(one) or
             f"{phase}-upgrade" in hook(one)]
    for one in sorted(hooks, key=lambda one: int(hook(one, "hook-weight") or 0)):
        name = f"{one['kind']}/{one['metadata']['name']}"
        world.sh(f"kubectl delete --ignore-not-found {name}")
        apply(world, one)
        if one["kind"] == "Job":
            eventually(f"{name} ends", lambda job=name: world.get(job)["status"].get("conditions"))
            if not world.get(name)["status"].get("succeeded"):
                return world.sh(f"kubectl logs {name}") or f"{name} has failed"
    return None


def sync(world, values="", meanwhile=lambda: None):
    objects = render(world, values)
    expect(not (log := run_hooks(world, objects, "pre")), "the first hooks succeed", log)
    apply(world, *(one for one in objects if not hook(one)))
    meanwhile()
    world.sh("kubectl rollout status statefulset/tenure")
    expect(not (log := run_hooks(world, objects, "post")), "the last hooks succeed", log)


@INSTALL.tests("With Argo CD, or your own key")
def the_first_sync_needs_a_given_key(world):
    world.refused(replaced(TEMPLATE, ",keySecret=my-key", ""), "needs a given key")
    expect(render(world) == render(world), "each rendering is the same")
    world.sh(CREATE_KEY)
    sync(world)
    world.expect_voters(3)
    start_clients(world)


def wrong_values_are_refused(world):
    world.refused(f"{TEMPLATE},image=", "Name the image")
    world.refused(f"{TEMPLATE},replicaCount=5", "replicaCount")
    world.refused(f"{TEMPLATE},replicas=0", "replicas")
    world.refused(replaced(TEMPLATE, "template tenure", f"template {'a' * 42}"), "release name")


def the_pods_prefer_different_nodes(world):
    pod = world.get("pod/tenure-0")
    rule, = pod["spec"]["affinity"]["podAntiAffinity"][
        "preferredDuringSchedulingIgnoredDuringExecution"]
    term = rule["podAffinityTerm"]
    expect(term["topologyKey"] in world.get("node/node")["metadata"]["labels"] and
           term["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items(),
           "the rule names a label of nodes, and selects the members", term)


def the_service_monitor_finds_the_metrics_of_each_member_once(world):
    expect("ServiceMonitor" not in [one["kind"] for one in render(world)], "none by default")
    objects = render(world, ",serviceMonitor.enabled=true,serviceMonitor.labels.a=b")
    monitor, = (one for one in objects if one["kind"] == "ServiceMonitor")
    expect(monitor["metadata"]["labels"]["a"] == "b", "it has the given label", monitor)
    selector = ",".join(map("=".join, monitor["spec"]["selector"]["matchLabels"].items()))
    targets = [f"http://{endpoint['addresses'][0]}:{port['port']}/metrics"
               for one in world.get(f"endpointslices -l {selector}")["items"]
               for port in one["ports"] if port["name"] == monitor["spec"]["endpoints"][0]["port"]
               for endpoint in one["endpoints"]]
    expect(len(targets) == 3, "three targets", targets)
    for target in targets:
        with urllib.request.urlopen(target, timeout=30) as answer:
            expect(b"etcd_server_has_leader 1" in answer.read(), f"{target} has metrics")


def a_later_sync_is_checked(world):
    log = run_hooks(world, render(world, ",replicas=2"), "pre")
    expect(log and "tenure-2 is still a member" in log, "the check stops the sync", log)


def three_founders_become_seven_members(world):
    def follow_the_guide():
        reason = MEMBERS.inline("the members that are not in the founders' list")
        eventually("a pod waits", lambda: reason in world.sh(
            "kubectl logs --tail 20 -l app.kubernetes.io/name=tenure"))
        world.sh("kubectl wait --for=jsonpath={.status.readyReplicas}=6 --timeout=5m sts/tenure")
        world.sh(MEMBERS.inline("kubectl delete pod tenure-0"))

    sync(world, ",replicas=7", follow_the_guide)
    world.expect_voters(7)


def all_three_founders_lose_their_volumes(world):
    world.sh(replaced(MEMBERS.block("pvc/data-tenure-0"), "tenure-0", "tenure-{0..2}"))
    world.expect_voters(7)


play_with_helm(the_first_sync_needs_a_given_key, wrong_values_are_refused,
               the_pods_prefer_different_nodes,
               the_service_monitor_finds_the_metrics_of_each_member_once, a_later_sync_is_checked,
               three_founders_become_seven_members, all_three_founders_lose_their_volumes)
