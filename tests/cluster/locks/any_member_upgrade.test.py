#!/usr/bin/env python3
"""Locks through one address, in a cluster that is upgraded from 0.4.0 one member at a time.

Usage: any_member_upgrade.test.py [FOLDER of a build of 0.4.0]"""
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house"),
                str(HERE.parents[1] / "releases")]
import cluster  # noqa: E402
import releases  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, run, wait_for  # noqa: E402
from lock_calls import Session, call, level  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="any-member-upgrade-"))
OLD = releases.build_of(sys.argv[1] if len(sys.argv) > 1 else "28f725be",
                        ("bin/tenured", "bin/tenure")) / "bin"
NEW = pathlib.Path(cluster.TENURED)
suite = tap.Suite()
members = cluster.Cluster(3, "4s", scratch=SCRATCH)
A, B, C = members.client_ports


def start(index, program):
    cluster.TENURED = str(program)
    members.start(index)


def upgrade(index):
    members.members[index].terminate()
    members.members[index].wait()
    start(index, NEW)
    members.wait_ready()


def hold(port, name):
    _, lock = call(port, "acquire", name=name, label="active", wait_ms=20000, ttl_ms=600000)
    return lock["holding"]


def job(tool, name):
    process = cluster.start([str(tool), "lock", name, "--endpoints", members.endpoints, "--", "sh",
                             "-c", f"echo held; until [ -e {SCRATCH}/done ]; do sleep 0.2; done"],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    process.stdout.readline()
    return process


def check_mixed():
    """A and B are upgraded, and C is not."""
    new, old = hold(A, "new"), hold(C, "old")
    status, refusal = call(B, "renew", holding=new)
    suite.check("a_member_that_can_not_ask_answers_503_and_names_the_level",
                status == 503 and "feature level 5" in refusal["message"], refusal)
    suite.check("an_id_of_0_4_0_is_served_at_its_member_only",
                [call(port, "renew", holding=old)[0] for port in (A, C)] == [404, 200])
    waiter = Session(A, name="old", label="standby", wait_ms=60000)
    said = run([TENURE, "who", "old", "--endpoints", members.endpoint(1)])[1]
    suite.check("who_shows_holder_and_waiter", "active" in said and "standby" in said, said)
    waiter.close()
    suite.check("hints_name_the_holder", wait_for(lambda: all(
        "holder" in lock for lock in call(B, "locks?prefix=old&ask=1", "GET")[1]["leases"])))
    said = run([TENURE, "unlock", "--force", "old", "--endpoints", members.endpoint(0)])
    suite.check("the_tool_names_the_member_to_ask",
                said[0] == 1 and "member n3" in said[2] and "--endpoints" in said[2], said)
    said = run([TENURE, "unlock", "--force", "old", "--endpoints", members.endpoints])
    suite.check("and_finds_it_among_its_endpoints", said[0] == 0, said)
    return new


def main():
    for index in range(3):
        start(index, OLD / "tenured")
    members.wait_ready()
    jobs = [job(OLD / "tenure", "old-tool"), job(TENURE, "new-tool")]
    upgrade(0)
    upgrade(1)
    holding = check_mixed()
    upgrade(2)
    assert wait_for(lambda: all(level(port) >= 5 for port in (A, B, C)))
    suite.check("after_the_upgrade_an_earlier_id_is_served_at_any_member",
                call(C, "renew", holding=holding)[0] == 200)
    (SCRATCH / "done").touch()
    said = [(one.wait(cluster.PATIENCE), one.stderr.read()) for one in jobs]
    suite.check("both_tools_have_kept_their_locks", [status for status, _ in said] == [0, 0], said)


cluster.play(main, suite, SCRATCH)
