#!/usr/bin/env python3
"""Writes while the members of a cluster change: changes.py ROUNDS.

Two members stay, and the clients are connected to them. In each round a new member joins, and then
the third one is removed: two changes. All members are up all the time. A round first measures the
same load without changes. Prints one JSON object a round.
"""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster/support"))
import cluster  # noqa: E402
import growing  # noqa: E402

STAYING = ("a", "b")
OTHERS = ("c", "d")
CLIENTS = 16
LOCKS = 5
QUIET_SECONDS = 4
CHANGING_SECONDS = 12


class Load:
    """Puts for so many seconds, through the members that stay."""

    def __init__(self, world, seconds):
        self.process = cluster.start(
            [cluster.TENURE, "bench", "put", "--clients", str(CLIENTS), "--duration", f"{seconds}s",
             "--json", "--endpoints", world.endpoints(*STAYING)], stdout=subprocess.PIPE)

    def result(self):
        out, _ = self.process.communicate()
        return json.loads(out.splitlines()[-1])


def losses(world):
    """Leases that the members that stay have lost since their start."""
    count = 0
    for name in STAYING:
        url = f"http://{world.endpoints(name)}/metrics"
        with urllib.request.urlopen(url, timeout=10) as answer:
            count += int(re.search(r"^tenure_lease_losses_total (\d+)$", answer.read().decode(),
                                   re.MULTILINE)[1])
    return count


def change(world, joins, leaves):
    """Returns how many of the two changes were made."""
    world.wipe(joins)
    world.start(joins)
    made = int(bool(world.wait_for_voters(*STAYING, leaves, joins)))
    status, _, _ = world.remove(leaves, STAYING[0])
    made += int(status == 0 and bool(world.wait_for_voters(*STAYING, joins)))
    world.running.pop(leaves).wait(cluster.PATIENCE)
    return made


def measure(world, joins, leaves, locks):
    quiet = Load(world, QUIET_SECONDS).result()
    before = losses(world)
    load = Load(world, CHANGING_SECONDS)
    made = change(world, joins, leaves)
    in_time = load.process.poll() is None
    changing = load.result()
    lost = losses(world) - before + sum(lock.poll() is not None for lock in locks)
    print(json.dumps({"changes": made if in_time else 0, "lost": lost, "failed": changing["failed"],
                      "p99_us": quiet["latency"]["p99_us"], "quiet_pause_us": quiet["pause_us"],
                      "pause_us": changing["pause_us"],
                      "changing_p99_us": changing["latency"]["p99_us"]}), flush=True)


def main():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="changes-"))
    try:
        world = growing.Growing(folder, STAYING + OTHERS, "--lease", "1s")
        world.found()
        for name in (*STAYING, OTHERS[0]):
            world.start(name)
        world.wait_for_voters(*STAYING, OTHERS[0])
        locks = [cluster.start([cluster.TENURE, "lock", f"held-{i}", "--endpoints",
                                world.endpoints(*STAYING), "--", "sleep", "3600"])
                 for i in range(LOCKS)]
        for i in range(int(sys.argv[1])):
            measure(world, OTHERS[(i + 1) % 2], OTHERS[i % 2], locks)
    finally:
        cluster.stop_all()
        shutil.rmtree(folder, ignore_errors=True)


main()
