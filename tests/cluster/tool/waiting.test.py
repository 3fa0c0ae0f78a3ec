#!/usr/bin/env python3
"""At a terminal, a command that waits prints the reason."""
# quiet
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from fake_server import FakeServer  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="waiting-"))
suite = tap.Suite()


def start(endpoint, words, **streams):
    environment = cluster.environment(TENURE_ENDPOINTS=endpoint, TENURE_TIMEOUT="60s")
    return cluster.start([cluster.TENURE, *words.split()], env=environment, stdout=subprocess.PIPE,
                         **streams)


class Command:
    """A run of tenure whose standard error is a terminal."""

    def __init__(self, endpoint, words):
        self.words = words
        self.screen, self.terminal = pty.openpty()
        self.process = start(endpoint, words, stderr=self.terminal)
        self.text = ""

    def shown(self):
        while select.select([self.screen], [], [], 0)[0]:
            self.text += os.read(self.screen, 4096).decode()
        return self.text

    def expect(self, name, reason):
        found = cluster.wait_for(lambda: re.search(f"(?m)^tenure: waiting{reason}", self.shown()))
        suite.check(f"{name}: {self.words}", found, self.text)


def new_cluster(count, lease):
    return cluster.Cluster(count, lease, scratch=tempfile.mkdtemp(dir=SCRATCH))


def restart_wait():
    one = new_cluster(1, "5m").start_all()
    cluster.wait_for(lambda: "clients at" in one.log(0))
    piped = start(one.endpoints, "lock job -- true", stderr=subprocess.PIPE)
    forms = ("lock job -- true", "lock --detach job")
    for command in [Command(one.endpoints, words) for words in forms]:
        command.expect("restart wait",
                       r' for "job": member n1 .*\(restart wait\). That ends within \d+ s')
    return piped


def restart_wait_of_another_member(two):
    two.members[1].kill()
    two.members[1].wait()
    two.start(1)
    lock = Command(two.endpoint(0), "lock job -- true")
    lock.expect("restart wait of another member", r' for "job": member n2 .*\(restart wait\)')


def blocked_removal():
    changes = [{"node": node, "obstacle": {"reason": f"reason {node}", "remedy": "Wait"}}
               for node in (1, 2)]
    server = FakeServer(None, page={"members": [{"name": "b", "node": 2, "leaving": True}],
                                    "changes": {"list": changes}})
    removal = Command(server.endpoint, "members remove b")
    removal.expect("an obstacle", ": b has not left the cluster yet: reason 2. Wait")
    removal.process.kill()


def other_holders(two):
    here, there = two.endpoint(0), two.endpoint(1)
    holders = [start(there, "lock --label alice a"), start(there, "lock --durable --ttl 1m b")]
    for holder in holders:
        holder.stdout.readline()
    plain = Command(here, "lock a -- echo done")
    durable = Command(here, "lock --durable b -- echo done")
    check = Command(here, "members check n1 --within 1m")
    kept = Command(here, "lock --at-least 1m c -- true")
    plain.expect("another holder", ' for "a": it is locked by alice at 127.0.0.1:')
    durable.expect("another holder", ' for "b": it is locked by another client')
    check.expect("the command's own reason", ": .*n2")
    kept.expect("the command's own reason", ": .*--at-least keeps the lock")
    for holder, waiter in zip(holders, (plain, durable)):
        holder.terminate()
        out = waiter.process.communicate(timeout=cluster.PATIENCE)[0]
        suite.check(f"the command runs afterwards: {waiter.words}",
                    (waiter.process.returncode, out) == (0, "done\n"), out + waiter.shown())


def no_answer_and_then_no_quorum(two):
    here = two.endpoint(0)
    cluster.freeze(two.members[0])
    two.members[1].kill()
    lock = Command(here, "lock d -- true")
    others = [Command(here, words) for words in ("get k", "put k v", "status", "watch /k")]
    for command in (lock, *others):
        command.expect("no answer", f".*: {here} does not answer")
    two.members[0].send_signal(signal.SIGCONT)
    lock.expect("a new reason", ' for "d": no quorum; member n1 reports: .*majority')


def main():
    two = new_cluster(2, "2s").start_all()
    slow = new_cluster(2, "12s").start_all()
    piped = restart_wait()
    other_holders(two.wait_ready())
    no_answer_and_then_no_quorum(two)
    blocked_removal()
    restart_wait_of_another_member(slow.wait_ready())
    has_waited = piped.poll() is None
    piped.terminate()
    said = piped.communicate(timeout=cluster.PATIENCE)[1]
    suite.check("a pipe gets no report", has_waited and "waiting" not in said, said)


cluster.play(main, suite, SCRATCH)
