#!/usr/bin/env python3
"""--leader-priority: which member leads the store, and what becomes of a move (H3)."""
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="preferred-"))
PRIORITIES = [2, 2, 0]
PREFERRED = 2
WARNING = "will not last"
LEASE = 2
# A leader yields once in 10 lease times, and not for 30 to one that has lost its lease in a pause.
RETURN_SECONDS = 30 * LEASE + cluster.PATIENCE
suite = tap.Suite()
three = cluster.Cluster(3, f"{LEASE}s", ["--election-timeout", f"{LEASE}000"], SCRATCH)


def tool(*words, at=None):
    endpoints = three.endpoints if at is None else three.endpoint(at)
    return run([TENURE, *words, "--endpoints", endpoints])


def start(index):
    three.start(index, "--leader-priority", str(PRIORITIES[index]))


def version(index):
    """Of the member's leader record in the log; 0 unless it says itself that it leads."""
    found = re.search(rf"{three.names[index]} leads, version (\d+)", tool("leader", at=index)[1])
    return int(found[1]) if found else 0


def leads(*indexes):
    """Waits until one of them leads, and returns its version."""
    return wait_for(lambda: max(map(version, indexes)), RETURN_SECONDS)


def put(index, key):
    logins.Caller(three.client_ports[index]).must("kv/put", key=logins.b64(key), value="dg==")


def logs():
    return "\n".join(three.log(i)[-2000:] for i in range(3))


def the_preferred_member_leads():
    for index in range(3):
        start(index)
    three.wait_ready()
    put(0, "first")
    suite.check("the_preferred_member_leads", leads(PREFERRED), logs())
    three.members[PREFERRED].kill()
    three.members[PREFERRED].wait()
    suite.check("another_leads_while_it_is_down", leads(0, 1), logs())
    tool("bench", "put", "--count", "500", "--clients", "20", at=0)
    put(0, "missed")
    seen = tool("leader", "drop")
    suite.check("a_move_between_equals_has_no_warning",
                seen[0] == 0 and WARNING not in seen[2] + three.log(0) + three.log(1), seen)
    start(PREFERRED)
    suite.check("it_leads_again_when_it_has_caught_up",
                leads(PREFERRED) and tool("get", "missed", at=PREFERRED)[1].strip() == "v", logs())


def returns_after(former_version):
    return wait_for(lambda: version(PREFERRED) > former_version, RETURN_SECONDS)


def a_move_is_undone_with_a_warning():
    # The leader has restarted, and learns the priority of n1 when n1 competes for the lead.
    before = leads(PREFERRED)
    tool("leader", "move", "n1")
    assert returns_after(before), logs()
    before = leads(PREFERRED)
    seen = tool("leader", "move", "n1")
    suite.check("the_tool_warns_that_a_move_will_not_last", seen[0] == 0 and WARNING in seen[2],
                seen)
    suite.check("the_preferred_member_takes_the_lead_back", returns_after(before), logs())
    suite.check("the_logs_have_the_reasons",
                "has handed over on request" in three.log(PREFERRED)
                and "with a better priority" in three.log(0) + three.log(1), logs())
    if shutil.which("etcdctl") is None:
        suite.skip("the_log_has_the_warning_for_etcdctl", "etcdctl is not installed")
        return
    etcdctl = ["etcdctl", "--endpoints", three.endpoint(PREFERRED)]
    target = re.search(r"(\w+), started, n1,", run([*etcdctl, "member", "list"])[1])[1]
    before, warnings = leads(PREFERRED), three.log(PREFERRED).count(WARNING)
    seen = run([*etcdctl, "move-leader", target])
    suite.check("the_log_has_the_warning_for_etcdctl",
                seen[0] == 0 and three.log(PREFERRED).count(WARNING) > warnings, (seen, logs()))
    suite.check("that_move_is_undone_too", returns_after(before), logs())


def it_is_refused_where_nothing_leads():
    directory = ["--data-dir", SCRATCH / "new"]
    join = ["--join", f"127.0.0.1:{three.peer_ports[0]}"]
    for flags, words in (
            (["16", *directory], "15"), (["1", "--diskless"], "needs a data directory"),
            (["1", "--witness", *join, *directory], "a witness never leads"),
            (["1", "--follower", *join, *directory], "a follower never leads")):
        seen = run([TENURED, "--listen-client", three.endpoint(0), "--leader-priority", *flags])
        suite.check(f"refused: {words}",
                    seen[0] == 2 and "--leader-priority" in seen[2] and words in seen[2], seen)


def main():
    the_preferred_member_leads()
    a_move_is_undone_with_a_warning()
    it_is_refused_where_nothing_leads()


cluster.play(main, suite, SCRATCH)
