#!/usr/bin/env python3
"""A script replaces each of three members 20 times, under load and without a pause (Z5). As soon as
the new member is ready, and MAY STOP says yes for the next one, it switches that one off.

The cluster has three servers, and then two and a witness. ROUNDS=n changes the number of times."""
# needs: bin/tenured bin/tenure
# timeout: 3600
import base64
import itertools
import json
import os
import pathlib
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import now, wait_for  # noqa: E402
from three_hosts import DISK, NAMES, ThreeHosts  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS") or 20)
WITNESS = ["--witness", "--witness-log-bytes", str(64 << 20)]

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=400)


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Load:
    """One client at each server, which writes new keys."""

    def __init__(self, servers):
        self.acknowledged = []  # the time, and the key
        self.has_ended = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(name,), daemon=True)
                        for name in servers]
        for thread in self.threads:
            thread.start()

    def write(self, name):
        for number in itertools.count():
            key = encoded(f"/{name}/{number}")
            if three.ask(name, "/v3/kv/put", {"key": key, "value": key})[0] == 200:
                self.acknowledged.append((now(), key))
            if self.has_ended.wait(0.02):
                return

    def end(self):
        self.has_ended.set()
        for thread in self.threads:
            thread.join(cluster.PATIENCE)

    def longest_pause(self):
        times = sorted(time for time, _ in self.acknowledged)
        return max(later - time for time, later in zip(times, times[1:]))


def keys_at(name):
    everything = {"key": encoded("/"), "range_end": encoded("0"), "keys_only": True}
    status, text = three.ask(name, "/v3/kv/range", everything)
    return {pair["key"] for pair in json.loads(text)["kvs"]} if status == 200 else None


def start(name, servers):
    three.start(name, "--lease", "2s", *([] if name in servers else WITNESS))


def replace(name, following, servers):
    """Did the change end, so that the following member may stop?"""
    three.kill(name)
    three.must(name, f"rm -rf {DISK}/data")
    start(name, servers)
    return wait_for(lambda: three.ask(name, "/readyz")[0] == 200
                    and following in three.may_stop(following))


def try_shape(shape, servers):
    for name in NAMES:
        start(name, servers)
    if not three.await_health():
        raise RuntimeError(f"no health with {shape}\n{three.logs()}")
    load = Load(servers)
    order = NAMES * ROUNDS
    ended = 0
    while ended < len(order) and replace(order[ended], order[(ended + 1) % len(order)], servers):
        ended += 1
    load.end()
    print(f"# {shape}: {ended} replacements, {len(load.acknowledged)} writes; "
          f"the longest pause was {load.longest_pause():.1f} s")
    suite.check(f"{shape}_each_replacement_ends", ended == len(order), three.logs())
    for name in servers:
        keys = wait_for(lambda name=name: keys_at(name)) or set()
        lost = [key for _, key in load.acknowledged if key not in keys]
        suite.check(f"{shape}_{name}_has_each_acknowledged_write", not lost, lost[:10])
    three.wipe()


def main():
    try_shape("three_servers", "abc")
    try_shape("with_a_witness", "ab")


cluster.play(main, suite, tempfile.mkdtemp(prefix="replacements-"))
