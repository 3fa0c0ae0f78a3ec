#!/usr/bin/env python3
"""Any member serves any lock, and tells the same: plain HTTP, the tool and Python, at each member
and through one address for all."""
import json
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402
from lock_calls import Keeper, Session, call, level, request_id  # noqa: E402
from logins import Caller  # noqa: E402
from python_uses import tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="any-member-"))
LEASE = 4
suite = tap.Suite()
members = cluster.Cluster(3, f"{LEASE}s", ["--election-timeout", f"{LEASE}000"], SCRATCH)
A, B, C = members.client_ports


def start(index):
    members.start(index, "--audit-log", str(SCRATCH / f"audit{index}"))


def hold(port, name, **more):
    status, lock = call(port, "acquire", name=name, wait_ms=20000, ttl_ms=600000, **more)
    assert status == 200, lock
    return lock


def tool(index, *words):
    return run([TENURE, *words, "--endpoints", members.endpoint(index)])


def check_by_id():
    lock = hold(A, "by-id")
    status, renewed = call(B, "renew", holding=lock["holding"], ttl_ms=3000)
    same = ("holding", "name", "table", "token", "fenced")
    suite.check("a_renewal_at_another_member_has_the_same_effect",
                status == 200 and [renewed[key] for key in same] == [lock[key] for key in same] and
                (renewed["renewals"], renewed["ttl_ms"]) == (1, 3000) and
                0 < renewed["remaining_ms"] <= 0.9 * renewed["valid_ms"] + 1, renewed)
    guess = f"{int(lock['holding'][0], 16) ^ 1:x}{lock['holding'][1:]}"
    suite.check("a_guessed_id_is_unknown", call(B, "renew", holding=guess)[0] == 404)
    suite.check("a_release_at_a_third_member_frees_the_name",
                call(C, "release", holding=lock["holding"])[0] == 200 and
                call(A, "renew", holding=lock["holding"])[0] == 404)
    suite.check("an_ended_lock_is_unknown_at_each_member",
                [call(port, path, holding=lock["holding"])[0] for port in (B, C)
                 for path in ("renew", "release")] == [404] * 4)
    name = "long/" + "x" * 300
    lock = hold(A, name)
    suite.check("a_long_name_comes_back_whole",
                call(B, "renew", holding=lock["holding"])[1].get("name") == name)
    call(B, "release", holding=lock["holding"])


def check_repeats():
    wish = {"name": "repeated", "request_id": request_id()}
    lock = hold(A, **wish)
    for title, port, wait in (("try", B, 0), ("wait", C, 20000)):
        status, again = call(port, "acquire", **wish, wait_ms=wait)
        suite.check(f"a_repeated_{title}_finds_its_lock", status == 200 and
                    all(again[key] == lock[key] for key in ("holding", "token", "ttl_ms")), again)
    status, other = call(B, "acquire", name="repeated", request_id=request_id())
    suite.check("another_request_is_refused",
                (status, other["error"], other["owner"]["name"]) == (409, "held", "n1"), other)

    waiting = {"name": "repeated", "request_id": request_id(), "wait_ms": 20000, "ttl_ms": 600000}
    first, second = Session(B, **waiting), Session(C, **waiting)
    call(C, "release", holding=lock["holding"])
    grants = [first.next(), second.next()]
    suite.check("a_waiter_that_repeats_elsewhere_does_not_wait_for_itself",
                grants[1]["event"] == "granted", grants)
    first.close()
    second.close()
    call(A, "release", holding=grants[1]["holding"])


def check_sessions():
    wish = {"name": "session", "request_id": request_id()}
    lock = hold(A, **wish)
    session = Session(B, **wish)
    granted = session.next()
    call(A, "force-release", name="session")
    ending = session.next()
    call(C, "release", holding=lock["holding"])
    suite.check("a_session_gets_the_events_of_its_lock_at_another_member",
                (granted["holding"], ending["reason"], session.next()["event"], session.next()) ==
                (lock["holding"], "forced", "released", {}), ending)
    wish["request_id"] = request_id()
    hold(A, **wish)
    session = Session(B, **wish, ttl_ms=600000)
    session.next()
    session.close()
    status, lock = call(C, "acquire", name="session", wait_ms=20000)
    suite.check("its_lock_ends_with_its_time_when_it_is_closed", status == 200, lock)


def forced_at(index):
    lines = (SCRATCH / f"audit{index}").read_text().split("\n")[:-1]  # only whole lines
    return [line["details"]["name"] for line in map(json.loads, lines)
            if line["method"] == "/v1/force-release"]


def leader():
    """The one that all members name, or None."""
    known = {last_object(tool(index, "leader", "--json")[1])["groups"][0].get("leader", {})
             .get("name") for index in range(3)}
    return known.pop() if len(known) == 1 else None


def check_operators():
    lock = hold(A, "handed")
    status, refusal = call(B, "hand-over", name="handed", to="n3")
    suite.check("without_forward_the_answer_is_not_owner",
                (status, refusal["error"]) == (409, "not_owner"), refusal)
    said = tool(2, "hand-over", "handed", "--to", "n1")
    suite.check("the_owner_is_no_successor", said[0] != 0 and "n1 has the lock already" in said[2],
                said)
    said = tool(1, "hand-over", "handed", "--to", "n2")
    suite.check("hand_over_works_at_the_successor", said[0] == 0 and
                call(C, "renew", holding=lock["holding"])[1].get("error") == "ending", said)
    lock = hold(A, "forced")
    said = tool(2, "unlock", "--force", "forced")
    suite.check("unlock_by_force_works_at_another_member", said[0] == 0 and
                call(A, "renew", holding=lock["holding"])[1].get("error") == "ending", said)
    suite.check("the_audit_log_has_it_once_where_it_came_in",
                wait_for(lambda: forced_at(0) and forced_at(2)) and
                list(map(forced_at, range(3))) == [["session"], [], ["forced"]])
    said = tool(1, "unlock", "--force", "free")
    suite.check("a_free_name_is_reported", said[0] == 1 and "not locked" in said[2], said)

    for port in (A, B, C):  # waits until the store is open there
        Caller(port).must("kv/put", key="aw==")
    at = members.names.index(wait_for(leader))
    wanted = members.names[(at + 1) % 3]
    said = tool((at + 2) % 3, "leader", "move", wanted)
    suite.check("leader_move_works_at_a_third_member",
                said[0] == 0 and wait_for(lambda: leader() == wanted), said)
    said = tool(at, "leader", "move", wanted)
    suite.check("and_knows_that_it_leads_already", "leads already" in said[1], said)
    said = tool(at, "leader", "drop")
    suite.check("leader_drop_works_at_a_follower",
                said[0] == 0 and wait_for(lambda: leader() not in (None, wanted)), said)


def clients_of(lock):
    return (lock.get("holder", {}).get("label"), lock.get("waiting"),
            [(one["label"], one["member"]) for one in lock.get("waiters", [])])


def listed(port, name):
    locks = call(port, f"locks?prefix={name}&ask=1", "GET")[1].get("leases")
    return clients_of(locks[0]) if locks else None


def freeze(index):
    cluster.freeze(members.members[index])


def check_who():
    lock = hold(A, "shown", label="active")
    waiters = [Session(port, name="shown", label=label, wait_ms=600000)
               for port, label in ((B, "second"), (A, "first"))]
    wanted = ("active", 2, [("first", "n1"), ("second", "n2")])
    seen = [clients_of(call(port, "who?name=shown&ask=1", "GET")[1]) for port in (A, B, C)]
    suite.check("who_tells_the_same_at_each_member", seen == [wanted] * 3, seen)
    seen = [listed(port, "shown") for port in (A, B, C)]
    suite.check("so_does_the_list", seen == [wanted] * 3, seen)
    seen = [clients_of(last_object(tool(i, "who", "shown", "--json")[1])) for i in range(3)]
    suite.check("so_does_the_tool", seen == [wanted] * 3, seen)

    freeze(1)
    shown = call(C, "who?name=shown&ask=1", "GET")[1]
    members.members[1].send_signal(signal.SIGCONT)
    suite.check("a_silent_member_is_named", shown["missing"] == ["n2"] and
                clients_of(shown) == ("active", 1, wanted[2][:1]), shown)

    members.members[2].terminate()
    members.members[2].wait()
    start(2)
    wait_for(lambda: call(C, "who?name=shown&ask=1", "GET")[1].get("missing") == [])
    said = tool(2, "locks")[1]
    suite.check("a_member_that_has_restarted_knows_all_at_once", listed(C, "shown") == wanted and
                all(label in said for label in ("active", "first", "second")), said)
    for waiter in waiters:
        waiter.close()
    call(A, "release", holding=lock["holding"])
    members.wait_ready()


def check_failures():
    lock = hold(A, "failing")
    freeze(0)
    status, refusal = call(B, "renew", holding=lock["holding"])
    suite.check("a_silent_member_gives_503", (status, refusal["error"]) == (503, "unreachable") and
                "n1" in refusal["message"], refusal)
    members.members[0].kill()
    members.members[0].wait()
    suite.check("so_does_a_dead_one", call(B, "release", holding=lock["holding"])[0] == 503)
    start(0)
    members.wait_ready()
    suite.check("after_its_restart_the_id_is_unknown",
                call(B, "renew", holding=lock["holding"])[0] == 404)


def check_slow_successor():
    """After its pause, the successor may write to the closed connection before it reads."""
    own = [hold(port, f"own-{port}") for port in (B, C)]
    wish = {"name": "slow", "request_id": request_id()}
    hold(A, **wish)
    for index in (1, 2):
        freeze(index)
    members.members[0].terminate()
    members.members[0].wait()
    time.sleep(LEASE / 3)  # a ping and the renewal of an own lock are due
    for index in (1, 2):
        members.members[index].send_signal(signal.SIGCONT)
    status, lock = call(B, "acquire", **wish, wait_ms=20000)
    suite.check("a_lock_moves_to_a_member_that_is_paused",  # a new lock would have another ttl_ms
                (status, lock["ttl_ms"]) == (200, 600000), lock)
    for each in (lock, *own):
        call(B, "release", holding=each["holding"])
    start(0)
    members.wait_ready()


def check_rolling_restart():
    """Each member is down for longer than a lease time, so no lock can wait for its return."""
    balancer = Balancer(members.client_ports)
    port = int(balancer.endpoint.split(":")[1])
    keepers = [Keeper(port, f"plain-{i}") for i in range(3)]
    jobs = [cluster.start([TENURE, "lock", f"job-{i}", "--endpoints", balancer.endpoint, "--", "sh",
                           "-c", f"echo held; until [ -e {SCRATCH}/done ]; do sleep 0.2; done"],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) for i in range(3)]
    for job in jobs:
        job.stdout.readline()
    locks = [tenure.Client(balancer.endpoint).lock(f"python-{i}") for i in range(3)]
    for lock in locks:
        lock.acquire()
    for index in range(3):
        members.members[index].terminate()
        members.members[index].wait()
        wait_for(lambda: any(keeper.is_lost for keeper in keepers), LEASE + 0.5)
        start(index)
        members.wait_ready()
    suite.check("plain_clients_keep_their_locks_through_a_rolling_restart",
                all(not keeper.is_lost and len(keeper.holdings) > 1 for keeper in keepers),
                [(keeper.is_lost, keeper.holdings) for keeper in keepers])
    suite.check("python_does", all(lock.held() for lock in locks))
    (SCRATCH / "done").touch()
    said = [(job.wait(cluster.PATIENCE), job.stderr.read()) for job in jobs]
    suite.check("the_tool_does", [status for status, _ in said] == [0] * 3, said)
    for lock in locks:
        lock.release()
    suite.check("all_release_them", [keeper.stop() for keeper in keepers] == [200] * 3 and
                not any(listed(A, prefix) not in (None, (None, 0, []))
                        for prefix in ("job-", "python-")))


def main():
    for index in range(3):
        start(index)
    members.wait_ready()
    assert wait_for(lambda: all(level(port) >= 5 for port in (A, B, C)))
    for check in (check_by_id, check_repeats, check_sessions, check_operators, check_who,
                  check_failures, check_slow_successor, check_rolling_restart):
        check()


cluster.play(main, suite, SCRATCH)
