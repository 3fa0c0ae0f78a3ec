#!/usr/bin/env python3
"""Two servers and a witness on separate hosts. The leader's link loses long packets, while a client
takes locks with long names. The next leader's uplink is slow, and the third one's disk hangs. Each
time the leader gives way, and the other server writes (S4)."""
# needs: bin/tenured bin/tenure tests/slow_disk.so
import base64
import json
import os
import pathlib
import sys
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

NAMES = ("n1", "n2", "n3")  # n3 is the witness
HANGS = "/run/disk-hangs"


def start(host):
    # The bridge would let long packets pass if the kernel handed them over in bundles.
    hosts.ip_batch(["link set eth0 gso_max_segs 1"], host.prefix)
    environment = cluster.environment(
        LD_PRELOAD=str(cluster.BUILD / "tests" / "slow_disk.so"), NO_RING="1", SLOW_FILE=HANGS,
        SLOW_MS="600000",
        ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    host.start([TENURED, "--name", host.name, "--data-dir", "/var/lib/tenure", "--lease", "1s",
                "--peers", ",".join(f"{name}={name}:2380" for name in NAMES),
                "--insecure", "--listen-peer", f"{host.address}:2380",
                "--listen-client", f"{host.address}:2379",
                *(["--witness"] if host.name == "n3" else [])], log="log", env=environment)


def put(host, size=3000):
    value = base64.b64encode(bytes(size)).decode()
    return ask(f"http://{host.address}:2379/v3/kv/put", {"key": "aw==", "value": value})[0] == 200


def take_long_names(host, done):
    """Each name is too long for one packet of the bad link."""
    while not done.wait(0.1):
        ask(f"http://{host.address}:2379/v1/acquire", {"name": os.urandom(512).hex()})


def leader(host):
    status, text = ask(f"http://{host.address}:2379/v1/groups")
    groups = json.loads(text)["groups"] if status == 200 else []
    return (groups[0].get("leader") or {}).get("name") if groups else None


def log(host):
    return host.path("log").read_text()


def shape_uplink(host, verb, queue=""):
    status, _, error = host.run(["tc", "qdisc", verb, "dev", "eth0", "root", *queue.split()])
    if status != 0:
        raise RuntimeError(f"tc: {error}")


def check_gives_way(suite, name, sick, other, reason, seen, size=3000):
    def status():
        return other.run([TENURE, "status", "--endpoints", f"{other.address}:2379"])[1]

    suite.check(f"{name}_and_the_other_server_leads_and_writes",
                wait_for(lambda: put(other, size) and leader(other) == other.name), log(sick))
    message = f"transfers the leadership to {other.name}, because {reason}"
    suite.check(f"{name}_and_the_leader_logs_why", message in log(sick), log(sick))
    if seen:
        suite.check(f"{name}_and_the_status_names_the_member",
                    wait_for(lambda: f"{sick.name} {seen}" in status()), status())


def main():
    hosts.enter()
    suite = tap.Suite()
    network = hosts.Network()
    members = [network.add(name) for name in NAMES]
    for host in members:
        start(host)
    if not wait_for(lambda: put(members[0]) and put(members[1]) and leader(members[0])):
        raise RuntimeError("\n".join(map(log, members)))
    first, second = members[:2] if leader(members[0]) == "n1" else members[1::-1]

    done = threading.Event()
    threading.Thread(target=take_long_names, args=(second, done), daemon=True).start()
    hosts.ip_batch([f"link set {first.port} mtu 1000"])
    check_gives_way(suite, "long_packets_are_lost", first, second, "the writes of another member",
                    "can't exchange long packets")
    done.set()
    hosts.ip_batch([f"link set {first.port} mtu 1500"])
    suite.check("the_member_is_a_candidate_again_when_its_link_works",
                wait_for(lambda: "can be the leader again" in log(first)), log(first))

    shape_uplink(second, "add", "tbf rate 1mbit burst 5k latency 100ms")
    check_gives_way(suite, "the_uplink_is_slow", second, first, "its links are too slow", None,
                    size=1000000)
    shape_uplink(second, "del")
    suite.check("the_member_is_a_candidate_again_when_its_uplink_is_quick",
                wait_for(lambda: "can be the leader again" in log(second)), log(second))

    first.write(HANGS, "")
    check_gives_way(suite, "the_disk_hangs", first, second, "its own disk hangs",
                    "has a disk that fails or hangs")
    cluster.stop_all()
    sys.exit(suite.finish())


if __name__ == "__main__":
    main()
