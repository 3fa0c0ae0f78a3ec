#!/usr/bin/env python3
"""Locks beside bad links: two members without a link take turns and serve each other's locks, and
the locks of a member that stops arrive over a link that is held up."""
import pathlib
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from lock_calls import Session, call, level, request_id  # noqa: E402
from relay import Relay  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-links-"))
suite = tap.Suite()
members = cluster.Cluster(3, "4s", scratch=SCRATCH)
relay = Relay()
A, B, C = members.client_ports


def start():
    for one, closed in enumerate(cluster.free_ports(3)):
        members.peers_of[one] = [relay.add((one, other), port) if other != one else closed
                                 for other, port in enumerate(members.peer_ports)]
    relay.ways[1, 0].target_buffer_bytes = 8192  # B dials. The rest waits in the kernel of A
    relay.start()
    members.start_all().wait_ready()
    assert wait_for(lambda: all(level(port) >= 5 for port in (A, B, C)))
    # The cluster has stored the addresses that A has, so C may reach B on the way from A to B. That
    # way ends here, so that a cut leaves the links of C alone.
    relay.ways[0, 1].target = members.peers_of[0][0]
    relay.ways[0, 1].cut = True
    relay.heal(drop=True)
    members.wait_ready()


def cut_a_from_b():
    relay.ways[1, 0].cut = True


def hold(port, name, **more):
    status, lock = call(port, "acquire", name=name, wait_ms=20000, **more)
    assert status == 200, lock
    return lock


def connected(port):
    return sum(bool(one.get("connected")) for one in call(port, "status", "GET")[1]["members"]
               if not one["self"])


def check_missing_link():
    cut_a_from_b()
    assert wait_for(lambda: connected(A) == connected(B) == 1)
    wish = {"name": "served", "request_id": request_id()}
    lock = hold(A, **wish)
    status, answer = call(B, "renew", holding=lock["holding"])
    suite.check("the_other_end_renews_a_lock", status == 200, answer)
    status, answer = call(B, "acquire", **wish)
    suite.check("it_finds_the_lock_of_a_repeated_acquire",
                status == 200 and answer["holding"] == lock["holding"], answer)
    status, answer = call(B, "acquire", name="served")
    suite.check("it_names_the_owner_to_another_client",
                (status, answer.get("owner", {}).get("name")) == (409, "n1"), answer)

    lock = hold(A, "turns", ttl_ms=60000)
    call(B, "renew", holding=lock["holding"])  # its answer follows the news of the owner
    near, far = (Session(port, name="turns", wait_ms=10000, ttl_ms=60000) for port in (A, B))
    call(B, "renew", holding=lock["holding"])  # it follows the hint of the waiter on its way
    call(A, "release", holding=lock["holding"])
    granted = far.next()
    suite.check("it_gets_the_next_turn", granted.get("event") == "granted", granted)
    near.close()
    far.close()
    relay.heal(drop=True)
    members.wait_ready()


def check_stop():
    wishes = [{"name": f"moved-{i}", "request_id": request_id(), "label": "x" * 60}
              for i in range(200)]
    for wish in wishes:
        hold(A, **wish, ttl_ms=60000)
    cut_a_from_b()
    Session(B, name="input", wait_ms=1)  # B sends something that A has not read when it stops
    members.members[0].terminate()
    assert wait_for(lambda: "stopping: this member's locks move" in members.log(0))
    time.sleep(0.1)
    relay.heal(drop=False)
    members.members[0].wait()
    status, answer = call(B, "acquire", **wishes[-1], wait_ms=20000)
    suite.check("the_last_lock_arrives_at_the_successor",  # a new lock would have another ttl_ms
                (status, answer.get("ttl_ms")) == (200, 60000), answer)


def main():
    start()
    check_missing_link()
    check_stop()
    relay.stop()


cluster.play(main, suite, SCRATCH)
