#!/usr/bin/env python3
"""Members without data directories pass requests on and adopt locks. All their tokens are 0."""
# timeout: 120
import pathlib
import sys
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from lock_calls import call  # noqa: E402

Lock = dict[str, Any]
suite = tap.Suite()
members = cluster.Cluster(3, "5s")
A, B, C = members.client_ports


def start(index: int) -> None:
    peers = ",".join(f"{name}=127.0.0.1:{port}"
                     for name, port in zip(members.names, members.peer_ports))
    with open(members.folder / f"{members.names[index]}.log", "a") as log:
        members.members[index] = cluster.start(
            [cluster.TENURED, "--name", members.names[index], "--diskless", "--peers", peers,
             "--listen-client", members.endpoint(index), *members.flags], stdout=log, stderr=log)


def hold(port: int, name: str, label: str = "") -> Lock:
    lock: Lock
    status, lock = call(port, "acquire", name=name, label=label, wait_ms=30000, ttl_ms=600000)
    assert status == 200 and lock["token"] == 0, lock
    return lock


def adopt(port: int, lock: Lock) -> tuple[int, Lock]:
    status, answer = call(port, "acquire", name=lock["name"], adopt=lock["holding"], ttl_ms=600000)
    return status, answer


def renew(port: int, lock: Lock) -> int:
    return int(call(port, "renew", holding=lock["holding"])[0])


def holder(port: int, name: str) -> object:
    return call(port, f"who?ask=1&name={name}", "GET")[1].get("holder", {}).get("label")


def check_any_member() -> None:
    lock = hold(A, "any", "first")
    suite.check("each_member_renews", [renew(port, lock) for port in (A, B, C)] == [200] * 3)
    suite.check("another_member_shows_the_holder", holder(B, "any") == "first")
    suite.check("another_member_releases", call(C, "release", holding=lock["holding"])[0] == 200)
    suite.check("and_the_id_has_ended", renew(B, lock) == 404)


def check_successor() -> None:
    former = hold(A, "turn", "first")
    assert call(A, "release", holding=former["holding"])[0] == 200
    lock = hold(A, "turn", "second")
    seen = [renew(B, former), adopt(B, former)[0],
            call(C, "release", holding=former["holding"], name="turn")[0]]
    suite.check("a_former_holder_gets_nothing_of_its_successor", seen == [404] * 3, seen)
    suite.check("the_successor_keeps_its_lock",
                renew(C, lock) == 200 and holder(C, "turn") == "second")
    ended = cluster.run([cluster.TENURE, "unlock", "--force", "turn",
                         "--endpoints", members.endpoint(1)])
    suite.check("an_operator_ends_it_at_another_member",
                ended[0] == 0 and renew(A, lock) != 200, ended)


def check_crash() -> None:
    lock = hold(A, "crash")
    members.members[0].kill()
    members.members[0].wait()
    status, adopted = adopt(B, lock)
    suite.check("a_lock_outlives_its_member", status == 200 and renew(C, adopted) == 200, adopted)
    suite.check("and_excludes_other_clients", call(C, "acquire", name="crash")[0] == 409)


def main() -> None:
    for index in range(3):
        start(index)
    members.wait_ready()
    check_any_member()
    check_successor()
    check_crash()


cluster.play(main, suite, members.folder)
