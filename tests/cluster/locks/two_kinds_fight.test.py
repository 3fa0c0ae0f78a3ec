#!/usr/bin/env python3
"""Readers, durable writers and writers with a plain lock compete for one name, in the tool and
in Python, while members are killed. DURATION sets the seconds [300].

Each holder records the times of its work. Only readers may overlap, and clients of different kinds
if one of them has warned that its check got no answer. Each kind must work in each third of the
time."""
# timeout: 600
import collections
import os
import pathlib
import random
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, now, run  # noqa: E402
from python_uses import Call, program  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="two-kinds-fight-"))
DURATION = float(os.environ.get("DURATION") or 300)
NAME, UNANSWERED = "schema", "got no answer"
FLAGS = {"plain": [], "writer": ["--durable", "--ttl", "3s"], "reader": ["--shared", "--ttl", "3s"]}
STEPS, STEP_SECONDS = 4, 0.03
WORK = f"for _ in $(seq {STEPS}); do read -r t _ </proc/uptime; echo $t; sleep {STEP_SECONDS}; done"
PYTHON_WORK = f"""import sys, time, tenure
client, kind = tenure.Client(sys.argv[1]), sys.argv[2]
try:
    with (client.lock({NAME!r}, wait=10) if kind == "plain" else
          client.durable_lock({NAME!r}, wait=10, ttl=3, shared=kind == "reader")) as lock:
        for _ in range({STEPS}):
            moment = int(time.clock_gettime(time.CLOCK_BOOTTIME) * 100)
            lock.check()
            print(moment)
            time.sleep({STEP_SECONDS})
except tenure.Error:
    pass  # the wait is over, or the lock is lost
"""
suite = tap.Suite()

# The times are those of /proc/uptime: CLOCK_BOOTTIME, rounded down to hundredths of a second.
Work = collections.namedtuple("Work", "begin end client kind is_unchecked")


def tool(endpoints, kind):
    _, out, err = run([TENURE, "lock", NAME, "--endpoints", endpoints, "--wait", "10s",
                       *FLAGS[kind], "--", "sh", "-c", WORK], 2 * cluster.PATIENCE)
    return [round(float(line) * 100) for line in out.split()], UNANSWERED in err


def python(endpoints, kind):
    """In a process of its own, because a warning does not name its client."""
    status, out, err = program(PYTHON_WORK, endpoints, kind)
    assert status == 0, err
    return list(map(int, out.split())), UNANSWERED in err


def compete(members, client, kind, end, works):
    while now() < end:
        endpoints = ",".join(map(members.endpoint, random.sample(range(3), 3)))
        times, is_unchecked = client(endpoints, kind)
        if times:
            works.append(Work(times[0], times[-1], client.__name__, kind, is_unchecked))
        time.sleep(random.uniform(0, 1))


def kill_members(members, end):
    """One at a time, and each fifth time two, which is the majority. Returns their number."""
    count = 0
    while now() + 8 < end:
        time.sleep(random.uniform(3, 6))
        victims = random.sample(range(3), 2 if random.random() < 0.2 else 1)
        for index in victims:
            members.members[index].kill()
            members.members[index].wait()
        time.sleep(random.uniform(0, 2))
        for index in victims:
            members.start(index)
        members.wait_ready()
        count += len(victims)
    return count


def overlaps(works):
    active = []
    for work in sorted(works):
        active = [earlier for earlier in active if earlier.end > work.begin]
        yield from ((earlier, work) for earlier in active if earlier.begin < work.end)
        active.append(work)


def is_allowed(one, other):
    if (one.kind == "plain") != (other.kind == "plain"):
        return (one if one.kind == "plain" else other).is_unchecked
    return one.kind == other.kind == "reader"


def main():
    members = cluster.Cluster(3, lease="2s", scratch=SCRATCH).start_all().wait_ready()
    works, begun = [], now()
    clients = [(client, kind) for client in (tool, python) for kind in FLAGS]
    calls = [Call(compete, members, *one, begun + DURATION, works) for one in clients]
    kills = kill_members(members, begun + DURATION)
    failures = [call.failure() for call in calls]
    suite.check("all_clients_have_run_to_the_end", not any(failures), failures)
    pairs = list(overlaps(works))
    wrong = [pair for pair in pairs if not is_allowed(*pair)]
    suite.check("only_readers_and_unchecked_clients_overlap", not wrong, wrong[:5])
    readers = sum(one.kind == other.kind == "reader" for one, other in pairs)
    suite.check("readers_do_overlap", readers > 0)
    unchecked = sum(work.is_unchecked for work in works)
    suite.check("most_checks_are_answered", unchecked < len(works) / 4, unchecked)
    for client, kind in clients:
        own = [work for work in works if (work.client, work.kind) == (client.__name__, kind)]
        thirds = collections.Counter((work.begin / 100 - begun) * 3 // DURATION for work in own)
        counts = [thirds[third] for third in range(3)]
        suite.check(f"{client.__name__}, {kind}: makes progress", all(counts))
        print(f"# its locks in each third: {counts}")
    print(f"# {kills} kills, {len(works)} locks, {unchecked} unchecked, "
          f"{readers} overlaps of readers, {len(pairs) - readers} others")


cluster.play(main, suite, SCRATCH)
