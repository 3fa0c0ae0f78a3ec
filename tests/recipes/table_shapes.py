"""The rows of the table (table.py): how a cluster was deployed. A new shape is a function that sets
its members up and starts them, and an entry in SHAPES.

A member's kind is `founder` if it was there at the cluster's first start, and `joiner` if it has
joined as a voter later. The other kinds are `follower` and `witness`.
"""
import dataclasses
import typing

from pages import page, replaced
from table_data import Groups, Store
from table_world import DATA
from world import eventually

ADD = page("guides/add_remove_members.md")
PLAIN_KEY = page("guides/three_machines.md#with-a-plain-key-without-tls")
OPTIONS = f"--data-dir {DATA} --cluster-key-file /etc/tenure/cluster.key"
# etcd ignores the options --initial-* after the first start, so many scripts leave them out. The
# operator sets RESTORED for the first start after a restore.
ETCD_SCRIPT = f"""if [ -n "$(ls {DATA})" ] && [ -z "$RESTORED" ]; then
    unset ETCD_INITIAL_CLUSTER ETCD_INITIAL_CLUSTER_STATE ETCD_INITIAL_CLUSTER_TOKEN \\
          ETCD_INITIAL_ADVERTISE_PEER_URLS
fi
exec tenured --data-dir {DATA}"""


@dataclasses.dataclass
class Shape:
    deploy: typing.Callable
    features: tuple  # its kinds of members; "list" if the founders have a list; "groups"
    data: type = Store
    start_script: str = f"exec tenured {OPTIONS}"


def add(world, name, kind, **settings):
    return world.add_member(name, kind, {
        "TENURED_NAME": name, "TENURED_LISTEN_PEER": f"{name}.example:2380",
        "TENURED_LISTEN_CLIENT": "http://0.0.0.0:2379",
        **{f"TENURED_{option.upper()}": value for option, value in settings.items()}})


def peers_of(names):
    return ",".join(f"{name}.example:2380" for name in names)


def add_founders(world, names):
    for name in names:
        add(world, name, "founder", peers=",".join(f"{one}={peers_of(one)}" for one in names))


def start_all(world):
    world.share_key()
    world.start(*world.members)


def founders(world):
    """Three members with a static list."""
    add_founders(world, "abc")
    start_all(world)


def grown(world):
    """One member has founded the cluster, and keeps its --bootstrap. Two have joined it."""
    add(world, "a", "founder", bootstrap="true")
    for name in "bc":
        add(world, name, "joiner", join=peers_of("a"))
    start_all(world)


def with_follower(world, names="abc"):
    """Members with a static list, and a follower that the list does not name."""
    add_founders(world, names)
    add(world, "f", "follower", join=peers_of(names), follower="true")
    start_all(world)


def with_witness(world):
    """Two servers and a witness, of which the first was made by `tenure init`."""
    first = add(world, "a", "founder", join=peers_of("abc"))
    add(world, "b", "joiner", join=peers_of("abc"))
    add(world, "c", "witness", join=peers_of("abc"), witness="true")
    world.sh(first.host, PLAIN_KEY.block("tenure init --name a"))
    start_all(world)


def program(world):
    """A program with 16 groups, on four voters and a follower."""
    with_follower(world, "abcd")


def add_as_etcd(world, name, kind, **settings):
    """As in a pod, the member listens on all addresses, and only its own host resolves its bare
    host name."""
    member = world.add_member(name, kind, {
        "ETCD_NAME": name, "ETCD_LISTEN_PEER_URLS": "http://0.0.0.0:2380",
        "ETCD_LISTEN_CLIENT_URLS": "http://0.0.0.0:2379",
        "ETCD_ADVERTISE_CLIENT_URLS": f"http://{name}.example:2379",
        **{f"ETCD_INITIAL_{option.upper()}": value for option, value in settings.items()}})
    world.sh(member.host, f"hostname {name}")
    return member


def etcd_options(world):
    """Three members with etcd's options and a start script for etcd. `etcdctl` adds a fourth."""
    listed = ",".join(f"{name}=http://{peers_of(name)}" for name in "abc")
    for name in "abc":
        add_as_etcd(world, name, "founder", cluster=listed, cluster_state="new",
                    cluster_token="shop", advertise_peer_urls=f"http://{peers_of(name)}")
    world.cluster_option = "--initial-cluster-token shop"
    world.start(*world.members)
    world.await_ready()
    first, joiner = world.members[0], add_as_etcd(world, "d", "joiner")
    for member in world.members:
        with open(member.host.path("/etc/hosts"), "a") as names:
            names.write(f"{member.host.address} {member.name}\n")
    announce = replaced(ADD.block("member add b").splitlines()[0], "add b", "add d")
    printed = eventually("d is announced", lambda: world.sh(
        first.host, replaced(announce, "10.0.0.2:2380", joiner.peer)))
    world.change_settings(joiner, dict(line.replace('"', "").split("=", 1)
                                       for line in printed.split() if line.startswith("ETCD_")))
    world.start(joiner)


SHAPES = {
    "founders": Shape(founders, ("founder", "list")),
    "grown": Shape(grown, ("founder", "joiner")),
    "follower": Shape(with_follower, ("founder", "follower", "list")),
    "witness": Shape(with_witness, ("founder", "joiner", "witness")),
    "program": Shape(program, ("founder", "follower", "list", "groups"), Groups,
                     f"exec service {OPTIONS}"),
    "etcd": Shape(etcd_options, ("founder", "joiner", "list"), Store, ETCD_SCRIPT),
}
