"""What the tests of the Helm chart share."""
import re
import time

from kubernetes_world import World, eventually, expect, page, play, replaced

INSTALL = page("guides/helm.md")
SCHEDULED = page("guides/pods_backup.md#scheduled-backups")
UPGRADE = "helm upgrade tenure packaging/helm/tenure --reuse-values"


def start_clients(world):
    """They need more rights than those of the guide's user."""
    world.sh("kubectl exec tenure-0 -- tenure cert clients --write / --secret clients |"
             "kubectl apply --server-side -f -")
    folder = world.save_secret("clients")
    world.start_clients(folder / "cluster-ca.pem", folder / "client.pem", folder / "client.key")


def await_backups(world):
    """Returns when each member has begun and finished a backup after this call."""
    begin = time.strftime("%Y%m%dT%H%M%SZ.backup", time.gmtime())

    def has_one(pod):
        listing = world.sh(replaced(SCHEDULED.block("--list /backups\n"), "tenure-0", pod))
        return any(when > begin for when in re.findall(f"/backups/{pod}-(.*)", listing))

    eventually("each member makes a backup", lambda: all(has_one(f"tenure-{n}") for n in range(3)))


@INSTALL.tests("Install")
def the_chart_is_installed(world):
    out = world.sh(INSTALL.block("helm install"))
    expect(out.endswith(INSTALL.block("members are up")), "the guide's output", out)
    world.sh("kubectl wait --for=condition=Ready pod/tenure-{0..2}")
    world.expect_voters(3)
    start_clients(world)


def play_with_helm(*steps):
    play(World, *steps, needs=["helm"])
