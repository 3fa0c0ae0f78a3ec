#!/usr/bin/env python3
"""Each member in turn gets each fault that leaves it half alive. Writes at the others must go on,
and `tenure status` there must name the member, and what is seen of it.

The cluster has three servers, and then two and a witness. A server leads when its fault begins.
The simulator judges how soon the writes go on (S4). Here that time is only printed.
ONLY=PATTERN in the environment selects the rows whose names match."""
# needs: bin/tenured bin/tenure tests/slow_disk.so
# timeout: 3600
import contextlib
import os
import pathlib
import re
import signal
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import now, wait_for  # noqa: E402
from three_hosts import NAMES, ThreeHosts  # noqa: E402

LONG = 4000  # bytes of a value, more than a packet has
HANG_FILE = "/run/hang"
WITNESS = ["--witness", "--witness-log-bytes", str(64 << 20)]

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=400)


def others_than(name):
    return [other for other in NAMES if other != name]


@contextlib.contextmanager
def a_hanging_disk(name):
    three.hosts[name].write(HANG_FILE, "")
    yield "has a disk that fails or hangs"
    three.hosts[name].path(HANG_FILE).unlink()


@contextlib.contextmanager
def a_full_disk(name):
    """A server's log also uses up its preallocated room."""
    three.fill(name)
    for _ in range(0 if three.listed(name)[name].get("witness") else 100):
        if three.ask(name, "/readyz")[0] != 200:
            break
        three.put(others_than(name)[0], 1 << 19)
    yield "has a full disk"
    three.free(name)


@contextlib.contextmanager
def no_packets_out(name):
    for other in others_than(name):
        three.network.drop(three.hosts[name], three.hosts[other])
    yield "not connected"
    three.network.heal()


@contextlib.contextmanager
def no_packets_in(name):
    for other in others_than(name):
        three.network.drop(three.hosts[other], three.hosts[name])
    yield "not connected"
    three.network.heal()


@contextlib.contextmanager
def lost_long_packets(name):
    """The bridge drops them, and sends no error. A resting witness finds that by its probes."""
    hosts.ip_batch([f"link set {three.hosts[name].port} mtu 1300"])
    yield "long packets|gave way|not connected"
    hosts.ip_batch([f"link set {three.hosts[name].port} mtu 1500"])


@contextlib.contextmanager
def sigstop(name):
    cluster.freeze(three.members[name])
    yield "not connected"
    three.members[name].send_signal(signal.SIGCONT)


def longest_pause(members):
    """The first writes after a fault may still succeed, so they go on for some lease times."""
    end, longest = now() + 4, 0.0
    while now() < end:
        for member in members:
            begun = now()
            wait_for(lambda: three.put(member, LONG))
            longest = max(longest, now() - begun)
    return longest


def try_fault(row, fault, name, servers):
    def is_named(at):
        lines = three.tool(at, "status")[1].splitlines()
        return any(re.search(rf"\b{name}\b", line) and re.search(seen, line) for line in lines)

    if not three.await_health():
        raise RuntimeError(f"no health before {row}\n{three.logs()}")
    three.lead(name if name in servers else "a")
    sound = [other for other in servers if other != name]
    with fault(name) as seen:
        pause = longest_pause(sound)
        print(f"# {row}: the longest pause was {pause:.1f} s")
        suite.check(f"{row}_stops_no_write", pause < cluster.PATIENCE, three.logs())
        suite.check(f"{row}_is_named", all(
            wait_for(lambda at=at: three.put(at, LONG) and is_named(at)) for at in sound),
            [three.tool(at, "status")[1] for at in sound])
        if fault is lost_long_packets:
            suite.check(f"{row}_is_reported_by_that_member", wait_for(
                lambda: three.put(sound[0], LONG) and "isolated" in three.conditions(name)
                and "check the MTU" in three.log(name)), three.conditions(name))
        if name not in servers:
            suite.check(f"{row}_lets_no_server_stop", wait_for(
                lambda: not set(three.may_stop("a")) & set(servers)), three.listed("a"))


def main():
    preloaded = {"LD_PRELOAD": cluster.BUILD / "tests" / "slow_disk.so", "NO_RING": 1,
                 "HANG_FILE": HANG_FILE, "ASAN_OPTIONS": "verify_asan_link_order=0"}
    for name in NAMES:  # a veth passes a merged packet of any length
        three.must(name, "ip link set eth0 gso_max_segs 1")
    for shape, servers in (("three_servers", "abc"), ("with_a_witness", "ab")):
        for fault in (a_hanging_disk, a_full_disk, no_packets_out, no_packets_in,
                      lost_long_packets, sigstop):
            for name in NAMES:
                row = f"{shape}_{fault.__name__}_at_{name}"
                if re.search(os.environ.get("ONLY", ""), row):
                    for one in NAMES:
                        three.start(one, *([] if one in servers else WITNESS), **preloaded)
                    try_fault(row, fault, name, servers)
                    three.wipe()


cluster.play(main, suite, tempfile.mkdtemp(prefix="sick-"))
