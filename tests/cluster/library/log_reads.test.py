#!/usr/bin/env python3
"""The bytes that members with many groups read from their logs: to serve a member that lags, and
to replay after a restart."""
# needs: tenure_shared
# timeout: 240
# build: plain
import concurrent.futures
import os
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import tenure.node  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="log-reads-"))
GROUPS = 8
SIZES = [1000] * 20 + [100_000] * 20  # two of the long values are too much for one reading
VALUE_BYTES = GROUPS * sum(SIZES)
PEERS = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", cluster.free_ports(3)))
suite = tap.Suite()


class Machine:
    """Without save(), so the log stays whole."""
    executed = 0

    def execute(self, value):
        self.executed += len(value)


class Member:
    def __init__(self, name):
        self.node = tenure.node.Node(name=name, peers=PEERS, data_dir=SCRATCH / name,
                                     table="leader=2s", admission_wait=None)
        self.machines = [Machine() for _ in range(GROUPS)]
        self.groups = [self.node.group(machine, number)
                       for number, machine in enumerate(self.machines)]

    def has_executed(self, count):
        return cluster.wait_for(lambda: sum(one.executed for one in self.machines) == count, 90)


def bytes_read():
    """By the threads that read the logs of the open nodes."""
    total = 0
    for task in pathlib.Path("/proc/self/task").iterdir():
        try:
            if (task / "comm").read_text() == "tn-wal-read\n":
                total += int(re.search(r"rchar: (\d+)", (task / "io").read_text())[1])
        except (FileNotFoundError, ProcessLookupError):
            continue  # another thread, which has ended
    return total


def main():
    if not os.path.exists("/proc/self/io"):
        suite.skip("bytes_read", "the kernel does not count them")
        return
    with concurrent.futures.ThreadPoolExecutor(GROUPS) as pool:
        a, b, c = pool.map(Member, "abc")
        for member in (a, b, c):
            list(pool.map(lambda group: group.propose(b"", None), member.groups))
        c.node.close()
        for size in SIZES:
            list(pool.map(lambda group: group.propose(bytes(size), None), a.groups))
        suite.check("the_values_are_written", b.has_executed(VALUE_BYTES))
        for member in (a, b):
            member.node.close()

        a, b = pool.map(Member, "ab")
        has_replayed = a.has_executed(VALUE_BYTES) and b.has_executed(VALUE_BYTES)
        replayed = bytes_read()
        suite.check("a_replay_reads_each_value_once",
                    has_replayed and VALUE_BYTES < replayed < 2 * 1.25 * VALUE_BYTES, replayed)

        c = Member("c")
        has_caught_up = c.has_executed(VALUE_BYTES)
        served = bytes_read() - replayed
        # A member that gets a late answer asks again, so this bound is wide.
        suite.check("a_catch_up_reads_no_values_of_other_groups",
                    has_caught_up and served < GROUPS / 2 * VALUE_BYTES, served)
        print(f"# values {VALUE_BYTES}, two replays {replayed}, catch-up {served}")
        for member in (a, b, c):
            member.node.close()


cluster.play(main, suite, SCRATCH)
