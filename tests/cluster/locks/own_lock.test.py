#!/usr/bin/env python3
"""The tool and Python speak of the client's lock, and warn of options that promise too much."""
import logging.handlers
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house"),
                str(HERE.parents[2] / "python")]
import cluster  # noqa: E402
import tap  # noqa: E402
import tenure  # noqa: E402
from cluster import TENURE, last_object  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="own-lock-"))
MEMBERS = cluster.Cluster(1, lease=None, scratch=SCRATCH, flags=[
    "--table", "names=10s", "--table", "leader=8s"])
suite = tap.Suite()


def tool(*words):
    status, out, err = cluster.run([TENURE, "--endpoints", MEMBERS.endpoint(0), *words])
    assert status == 0, (words, status, err)
    return out, err


def long_ttls():
    cluster.acquire(MEMBERS.endpoint(0), "freeze")
    for options, count in (("--ttl 10s", 0), ("--ttl 11s", 1), ("--ttl 9s --table leader", 1),
                           ("--ttl 1h --durable", 0)):
        err = tool("lock", *options.split(), "job", "--", "true")[1]
        suite.check(f"{options}: {count} warnings", err.count("--durable") == count, err)


def lists():
    out = tool("locks")[0]
    suite.check("the_time_left_is_the_clients", re.search(r"(?m)^freeze .* (5\dm|1h)", out), out)
    locks = last_object(tool("locks", "--json")[0])["locks"]
    suite.check("json_has_the_members_lease", locks[0]["remaining_ms"] <= 10000, locks)
    suite.check("released_names_are_not_listed", len(locks) == 1 and "job" not in out, out)
    out = tool("status")[0]
    suite.check("status_names_the_leader", "\n  leader n1\n" in out, out)


def waits():
    tool("lock", "--detach", "--durable", "--ttl", "1h", "stored")
    for words in (["freeze"], ["--durable", "--ttl", "1h", "stored"]):
        waiter = cluster.start([TENURE, "lock", "--endpoints", MEMBERS.endpoint(0), "--timeout",
                                "1s", *words], stderr=subprocess.PIPE)
        suite.check(f"{words[-1]}: a long wait names --wait, and goes on",
                    any("use --wait" in line for line in waiter.stderr) and waiter.poll() is None)
        waiter.terminate()


def python_warnings():
    client, log = tenure.Client(MEMBERS.endpoint(0)), logging.handlers.BufferingHandler(100)
    logging.getLogger("tenure").addHandler(log)
    for name, lock, words, count in (
            ("ttl_of_one_lease_time", client.lock("a", ttl=10), "durable_lock()", 0),
            ("longer_ttl", client.lock("a", ttl=11), "durable_lock()", 1),
            ("longer_ttl_again", client.lock("b", ttl=11), "durable_lock()", 0)):
        log.flush()
        with lock:  # the package's thread may be the one that logs
            cluster.wait_for(lambda: len(log.buffer) >= count)
            said = [record.getMessage() for record in log.buffer]
        suite.check(f"python: {name}", sum(words in line for line in said) == count, said)


def main():
    MEMBERS.start_all().wait_ready()
    long_ttls()
    lists()
    waits()
    python_warnings()


cluster.play(main, suite, SCRATCH)
