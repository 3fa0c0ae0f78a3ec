#!/usr/bin/env python3
"""etcd leases in a cluster of three: renewals write nothing to the log, and a rolling restart
extends no lease."""
import json
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from etcd_servers import Store, ask  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="renewals-"))
TTL = 1000
suite = tap.Suite()
store = Store(cluster.TENURED, SCRATCH, ["--lease", "1s"])


def call(index, path, **body):
    def answer():
        status, text = ask(f"http://{store.hosts[index]}/v3/{path}", body)
        return json.loads(text) if status == 200 and "error" not in json.loads(text) else None
    return cluster.wait_for(answer, 60)


def is_ready(index):
    return ask(f"http://{store.hosts[index]}/readyz")[0] == 200


def log_and_leader():
    states = [call(i, "maintenance/status") for i in range(3)]
    return tuple(max(int(state[field]) for state in states) for field in ("raftIndex", "raftTerm"))


def renewals_write_nothing(lease):
    """A new leader writes an entry, and so may an earlier request that timed out. So the test
    passes if any one attempt adds no entry."""
    for _ in range(5):
        before = log_and_leader()
        ttls = {call(i % 3, "lease/keepalive", ID=lease)["result"]["TTL"] for i in range(60)}
        after = log_and_leader()
        if before == after:
            break
    suite.check("each_member_renews_a_lease", ttls == {str(TTL)}, ttls)
    suite.check("renewals_add_nothing_to_the_log", before == after, (before, after))


def restarts_prolong_nothing(lease):
    sent_at = time.monotonic()
    call(0, "lease/keepalive", ID=lease)
    answered_at = time.monotonic()
    time.sleep(2)
    for i in range(3):
        store.kill(i)
        store.start(i)
        cluster.wait_for(lambda index=i: is_ready(index), 60)
    most = TTL - (time.monotonic() - answered_at) + 2
    left = [int(call(i, "lease/timetolive", ID=lease)["TTL"]) for i in range(3)]
    least = TTL - (time.monotonic() - sent_at) - 1
    suite.check("a_rolling_restart_prolongs_no_lease", all(least <= one <= most for one in left),
                (least, left, most))


def main():
    for i in range(3):
        store.start(i)
    lease = call(0, "lease/grant", TTL=TTL)["ID"]
    cluster.wait_for(lambda: all(is_ready(i) for i in range(3)), 60)
    renewals_write_nothing(lease)
    restarts_prolong_nothing(lease)


cluster.play(main, suite, SCRATCH)
