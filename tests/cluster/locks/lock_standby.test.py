#!/usr/bin/env python3
"""Waiters of `tenure lock` whose member freezes, and waiters that give up behind a proxy."""
# timeout: 180
import contextlib
import pathlib
import signal
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-standby-"))
SESSION_SILENCE_SECONDS = 25  # a waiter that makes no probes leaves its member after this time
suite = tap.Suite()


class HidingBalancer(Balancer):
    """It does not pass on that a connection is closed."""

    def carry(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)


def start(at, name, *flags):
    return cluster.start([TENURE, "lock", name, "--endpoints", at, *flags],
                         stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def waiting(at, name):
    return last_object(run([TENURE, "who", name, "--json", "--endpoints", at])[1]).get("waiting")


def waiters_give_up(members):
    at, proxy = members.endpoint(0), HidingBalancer(members.client_ports).endpoint
    start(at, "deploy").stdout.readline()
    for name, flags, number in (("a_job", ["--", "true"], signal.SIGTERM),
                                ("a_killed_job", ["--", "true"], signal.SIGKILL),
                                ("a_detached_lock", ["--detach"], signal.SIGTERM)):
        waiter = start(proxy, "deploy", *flags)
        has_waited = wait_for(lambda: waiting(at, "deploy") == 1)
        waiter.send_signal(number)
        suite.check(f"the_wait_of_{name}_ends_behind_a_proxy",
                    has_waited and wait_for(lambda: waiting(at, "deploy") == 0, 8))


def a_member_freezes(members):
    ways = {"a_list": members.endpoints, "a_balancer": Balancer(members.client_ports).endpoint}
    standbys = {}
    for name, at in ways.items():
        start(members.endpoint(0), name).stdout.readline()
        standbys[name] = start(at, name, "--", "true")
        wait_for(lambda name=name: waiting(members.endpoint(0), name) == 1)
    members.members[0].send_signal(signal.SIGSTOP)
    wait_for(lambda: all(one.poll() is not None for one in standbys.values()),
             SESSION_SILENCE_SECONDS - 5)
    for name, standby in standbys.items():
        suite.check(f"a_standby_with_{name}_leaves_a_frozen_member", standby.poll() == 0)
    members.members[0].send_signal(signal.SIGCONT)


def main():
    members = cluster.Cluster(3, lease="3s", scratch=SCRATCH)
    members.start_all().wait_ready()
    waiters_give_up(members)
    a_member_freezes(members)


cluster.play(main, suite, SCRATCH)
