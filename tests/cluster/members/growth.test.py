#!/usr/bin/env python3
"""A cluster over the years, in seconds: none of the machines that it began with is left at the end.

It grows from one member to three and to five, and shrinks to three. Then new machines take the
places of these three, and one member loses its disk. In the middle of each change a member is
killed, often the leader.
Meanwhile clients count in the key-value store (increments.py), and two programs compete for a lock
(holder.py). What must hold is judged at the end:
  - no increment that was acknowledged is lost or made twice, and no counter is seen to fall;
  - inv.L1, inv.L11: no two programs act at once, and a later one has a larger token;
  - all members have the same data.

The seed is printed; SEED=n repeats its choices. ROUNDS=n repeats the story n times. Then a member
is also away in each round until the others have dropped the log that it needs.
"""
# quiet
# timeout: 240
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import growing  # noqa: E402
import increments  # noqa: E402
import tap  # noqa: E402
import tenures  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS") or 0)
SEED = int(os.environ.get("SEED") or int.from_bytes(os.urandom(3), "little"))
MACHINES = [f"m{i + 1}" for i in range(8)]
CLIENTS = 3
HOLDERS = 2
CHANGE_SECONDS = 300 if ROUNDS > 0 else 60  # with much data to copy

# A group makes a checkpoint after at most 64 MiB of log, and keeps up to as much below it.
FILLING_BYTES = 1 << 20
FILLINGS = 70
FILLINGS_MAX = 10

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="growth-"))
choose = random.Random(SEED)
suite = tap.Suite()


def pause(least, most):
    until = cluster.now() + choose.uniform(least, most)
    wait_for(lambda: cluster.now() >= until, most + 1)


class Holder(threading.Thread):
    """Competes for a lock again and again, until it is ended."""

    def __init__(self, endpoints, journal):
        super().__init__(daemon=True)
        self.command = [TENURE, "lock", "growth", "--endpoints", endpoints, "--", sys.executable,
                        str(cluster.SOURCE / "tests/cluster/support/holder.py"), str(journal)]
        self.done = threading.Event()

    def run(self):
        while not self.done.is_set():
            process = cluster.start(self.command, stdout=subprocess.DEVNULL,
                                    stderr=subprocess.DEVNULL)
            while process.poll() is None and not self.done.wait(0.05):
                pass
            process.send_signal(signal.SIGTERM)
            process.wait()


class World:
    """The machines. `members` are those that are to vote, once the change at hand is done."""

    def __init__(self):
        self.machines = growing.Growing(SCRATCH, MACHINES, "--table", "names=500ms",
                                        "--table", "leader=500ms")
        self.members = [MACHINES[0]]
        self.kills = 0
        ports = list(self.machines.clients.values())
        self.clients = [increments.Client(ports, SEED, i) for i in range(CLIENTS)]
        self.journals = [SCRATCH / f"journal.{i}" for i in range(HOLDERS)]
        self.holders = [Holder(self.machines.endpoints(), path) for path in self.journals]

    def begin(self):
        status, _, err = self.machines.found()
        self.machines.start(MACHINES[0])
        suite.check("the_first_member_serves_clients", status == 0 and
                    wait_for(lambda: self.machines.puts(MACHINES[0])),
                    err + self.machines.logs())
        for thread in (*self.clients, *self.holders):
            thread.start()

    def end(self):
        for thread in (*self.clients, *self.holders):
            thread.done.set()
        for thread in (*self.clients, *self.holders):
            if thread.is_alive():
                thread.join()

    def kill_one(self):
        """In the middle of what happens now."""
        pause(0, 1.2)
        machines = self.machines
        running = sorted(n for n, process in machines.running.items() if process.poll() is None)
        leader = machines.leader(choose.choice(running))
        victim = leader if leader in running and choose.random() < 0.5 else choose.choice(running)
        print(f"# kill {victim}{', which leads' if victim == leader else ''}", flush=True)
        machines.kill(victim)
        self.kills += 1
        pause(0, 0.8)
        machines.start(victim)

    def settle(self, change):
        """Until the members are those that are to vote, and all know it."""
        settled = wait_for(lambda: all(self.machines.voters(name) == set(self.members)
                                       for name in self.members), CHANGE_SECONDS)
        if not settled:
            suite.check(change, False, self.machines.logs())
            raise TimeoutError(change)

    def join(self, *names):
        print(f"# {' and '.join(names)} join", flush=True)
        for name in names:
            self.machines.wipe(name)
            self.machines.start(name)
        self.members += names
        self.kill_one()
        self.settle("new_members_vote")

    def leave(self, name):
        print(f"# {name} leaves", flush=True)
        self.members.remove(name)
        through = choose.choice(self.members)
        said = []
        wait_for(lambda: said.append(self.machines.remove(name, through)) or said[-1][0] == 0)
        self.kill_one()
        self.settle("a_member_leaves")
        process = self.machines.running.get(name)
        ended = wait_for(lambda: process.poll() is not None, CHANGE_SECONDS)
        self.machines.running.pop(name)
        if not ended or process.returncode != 3:
            suite.check("a_member_that_has_left_ends", False, self.machines.log(name)[-2000:])
            raise TimeoutError("a member that has left goes on")

    def choose_to_stop(self):
        """Who votes is decided before each log follows. Until then a log may need this member."""
        name, other = choose.sample(self.members, 2)
        if not wait_for(lambda: self.machines.may_stop(name, other), CHANGE_SECONDS):
            suite.check("a_member_may_stop", False, self.machines.logs())
            raise TimeoutError("no member may stop")
        return name

    def spares(self, count):
        """Machines that are no members, those first that never were."""
        spares = [name for name in MACHINES if name not in self.machines.running]
        spares.sort(key=lambda name: (SCRATCH / name).exists())
        return spares[:count]


def lives(world):
    """One life of the cluster, from its members to others."""
    if len(world.members) == 1:
        world.join(*world.spares(2))
    world.join(*world.spares(2))
    while len(world.members) > 3:
        world.leave(choose.choice(world.members))
    for name in list(world.members):
        world.join(*world.spares(1))
        world.leave(name)


def fill(world):
    """So much that the log of before is dropped. The history of it is not kept."""
    key, value = increments.encode("filling"), increments.encode("x" * FILLING_BYTES)
    port = world.machines.clients[world.members[0]]
    for _ in range(FILLINGS):
        growing.ask(port, "/v3/kv/put", {"key": key, "value": value}, 20)
    answer = growing.ask(port, "/v3/kv/range", {"key": key, "keys_only": True}) or {}
    growing.ask(port, "/v3/kv/compaction",
                {"revision": answer.get("header", {}).get("revision", "0")})


def comes_back_late(world):
    """One was away for too long."""
    name = world.choose_to_stop()
    print(f"# {name} is away", flush=True)
    last = world.machines.store(name)["committed"]
    world.machines.kill(name)
    others = [other for other in world.members if other != name]
    world.members = others
    dropped = False
    for _ in range(FILLINGS_MAX):
        fill(world)
        dropped = all(world.machines.store(other).get("retained", 0) > last + 1
                      for other in others)
        if dropped:
            break
    suite.check("the_others_drop_the_log_that_it_needs", dropped, world.machines.logs())
    world.members = [*others, name]
    world.machines.start(name)
    world.settle("a_member_that_was_away_votes")
    suite.check("it_gets_what_it_has_missed", wait_for(
        lambda: world.machines.store(name).get("committed", 0) > last, CHANGE_SECONDS),
                world.machines.logs())


def loses_its_disk(world):
    """It comes back by its ordinary command line, as a new member."""
    name = world.choose_to_stop()
    print(f"# {name} loses its disk", flush=True)
    before = world.machines.members(name)[name][0]
    world.machines.kill(name)
    world.machines.wipe(name)
    world.machines.start(name)
    back = wait_for(lambda: world.machines.members(name).get(name, (before,))[0] > before,
                    CHANGE_SECONDS)
    suite.check("a_wiped_member_comes_back_with_another_id", back, world.machines.log(name))
    world.settle("a_wiped_member_votes_again")
    # It is listed as a voter before it votes in the store's log, and refuses reads in between.
    url = f"http://{world.machines.endpoints(name)}"
    ready = wait_for(lambda: ask(f"{url}/readyz")[0] == 200, CHANGE_SECONDS)
    status, text = ask(f"{url}/v3/kv/range", {"key": "AAAA"})
    suite.check("a_wiped_member_serves_when_it_is_ready", ready and status == 200,
                text + world.machines.log(name))


def hashes(world):
    """What each member has at the newest revision."""
    def hashkv(name, revision):
        return growing.ask(world.machines.clients[name], "/v3/maintenance/hashkv",
                           {"revision": revision}) or {}
    newest = hashkv(world.members[0], "0").get("hash_revision", "0")
    return {name: hashkv(name, newest).get("hash") for name in world.members}


def judge(world):
    port = world.machines.clients[world.members[0]]
    counters, steps = increments.read_steps(lambda path, body: growing.ask(port, path, body, 20))
    made = {step: mark for client in world.clients for step, mark in client.made.items()}
    sights = [sight for client in world.clients for sight in client.sights]
    lost = increments.find_lost(made, counters, steps)
    suite.check("each_acknowledged_increment_exists_once", not lost, "\n".join(lost[:50]))
    fallen = increments.find_falls(sights)
    suite.check("no_counter_is_seen_to_fall", not fallen, "\n".join(fallen[:50]))
    same = wait_for(lambda: len(set(hashes(world).values()) - {None}) == 1 and
                    None not in hashes(world).values())
    suite.check("all_members_have_the_same_data", same, hashes(world))
    seen = tenures.read(world.journals)
    tenures.judge(suite, seen)
    print(f"# {len(made)} increments, {sum(client.unknown for client in world.clients)} of unknown "
          f"outcome, {len(seen)} tenures, {world.kills} kills")
    suite.check("enough_happened_to_judge", len(made) > 100 and len(seen) > 1, len(made))


def main():
    print(f"# seed {SEED}")
    increments.judge_the_judges(suite)
    world = World()
    try:
        world.begin()
        for _ in range(max(1, ROUNDS)):
            lives(world)
            loses_its_disk(world)
            if ROUNDS > 0:
                comes_back_late(world)
    finally:
        world.end()
    suite.check("machines_come_and_go", True)
    judge(world)


try:
    main()
except TimeoutError as error:
    print(f"# {error}")
finally:
    cluster.stop_all()
    shutil.rmtree(SCRATCH, ignore_errors=True)
sys.exit(suite.finish())
