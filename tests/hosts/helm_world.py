"""What the tests of the Helm chart share."""
from kubernetes_world import World, expect, page, play

INSTALL = page("guides/helm.md")
UPGRADE = "helm upgrade tenure packaging/helm/tenure --reuse-values"


def start_clients(world):
    """They need more rights than those of the guide's user."""
    world.sh("kubectl exec tenure-0 -- tenure cert clients --write / --secret clients |"
             "kubectl apply --server-side -f -")
    folder = world.save_secret("clients")
    world.start_clients(folder / "cluster-ca.pem", folder / "client.pem", folder / "client.key")


@INSTALL.tests("Install")
def the_chart_is_installed(world):
    out = world.sh(INSTALL.block("helm install"))
    expect(out.endswith(INSTALL.block("members are up")), "the guide's output", out)
    world.sh("kubectl wait --for=condition=Ready pod/tenure-{0..2}")
    world.expect_voters(3)
    start_clients(world)


def play_with_helm(*steps):
    play(World, *steps, needs=["helm"])
