#!/usr/bin/env python3
"""A witness, and groups on some members, against their targets. The members are on separate hosts.

README.md has the method. Prints a table, and writes it to build/bench/holdings.md. Needs 8 GiB on
the disk.
"""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time
from typing import Any

from calls import Connection, field
from distance import Distance
from scale import Table
from servers import OPTIONS, cluster, key, result_of

import hosts  # type: ignore[import]  # servers has put its folder into the path

DATA = "/var/lib/tenure"
MIB = 1 << 20
SHARD_RATE = 20  # values a second, in each of 30 groups
SECONDS = 4


def number_after(path: str, word: str) -> int:
    words = pathlib.Path(path).read_text().split()
    return int(words[words.index(word) + 1])


def written(process: Any) -> int:
    return number_after(f"/proc/{process.pid}/io", "write_bytes:")


def received(process: Any) -> int:
    """The bytes that the process's host has received, with the headers of the packets."""
    return number_after(f"/proc/{process.pid}/net/dev", "eth0:")


class Trio:
    """The full members a and b, and the witness w. With `distance`, w's connections are delayed."""

    def __init__(self, network: Any, prefix: str, distance: Distance | None = None) -> None:
        self.hosts = {name: network.add(prefix + name) for name in "abw"}
        self.near = {name: f"{host.address}:2380" for name, host in self.hosts.items()}
        self.far = {name: distance.add(host.address, 2380) if distance else self.near[name]
                    for name, host in self.hosts.items()}
        # A stored address is dialled before the relays of --peers, so it must lead nowhere.
        self.own = {name: f"{host.address}:{2381 if distance else 2380}"
                    for name, host in self.hosts.items()}
        self.processes: dict[str, Any] = {}
        for name in self.hosts:
            self.start(name)
        self.await_spare()
        if distance:  # w's first connections were made at the addresses of the founder's list
            self.hosts["w"].crash()
            self.hosts["w"].plug()
            self.start("w")
            self.await_spare()

    def start(self, name: str) -> None:
        addresses = {other: (self.far if (name == "w") != (other == "w") else self.near)[other]
                     for other in self.hosts} | {name: self.own[name]}
        peers = ",".join(f"{other}={address}" for other, address in addresses.items())
        self.processes[name] = self.hosts[name].start(
            [cluster.TENURED, "--name", name, "--data-dir", DATA, "--peers", peers, "--insecure",
             "--listen-peer", self.near[name], "--listen-client", self.endpoint(name),
             "--lease", "1s", *(["--witness"] if name == "w" else OPTIONS)],
            log="/var/log/tenured.log")

    def stop(self) -> None:
        for host in self.hosts.values():
            host.crash()

    def endpoint(self, name: str) -> str:
        return f"{self.hosts[name].address}:2379"

    def tool(self, name: str, *words: str) -> list[str]:
        return [cluster.TENURE, *words, "--json", "--endpoints", self.endpoint(name)]

    def await_spare(self) -> None:
        """Waits until there are two copies, and the witness gets no more values."""
        def has_spare() -> bool:
            if cluster.run(self.tool("a", "put", "x", "y"))[0] != 0:
                return False
            shown = result_of(self.tool("a", "members"))
            return shown.get("copies") == 2 and all(one["may_stop"] for one in shown["members"])

        if not cluster.wait_for(has_spare):
            raise RuntimeError("the members do not come to rest")
        time.sleep(2)

    def roles(self) -> tuple[str, str]:
        """The leader of the store, and the other full member."""
        leader = result_of(self.tool("a", "leader"))["groups"][0]["leader"]["name"]
        return leader, "b" if leader == "a" else "a"

    def puts(self, name: str, seconds: float, clients: int = 1) -> list[str]:
        return self.tool(name, "bench", "put", "--clients", str(clients), "--duration",
                         f"{seconds}s")


def far_witness(table: Table, network: Any) -> None:
    distance = Distance(network.address)
    trio = Trio(network, "far-", distance)

    def median_put(seconds: float) -> float:
        distance.seconds = seconds
        time.sleep(0.5)
        return float(result_of(trio.puts(trio.roles()[0], 2))["latency"]["median_us"])

    table.add_ratio("median put with the witness 50 ms away, against nearby",
                    table.alternate(median_put, 0.05, 0), "µs", 1.1)
    trio.stop()


def pause_ms(trio: Trio, role: int, is_lost: bool) -> float:
    roles = trio.roles()
    victim, survivor = roles[role], roles[1 - role]
    load = cluster.start(trio.puts(survivor, 3.5), stdout=subprocess.PIPE)
    time.sleep(1)
    if is_lost:
        trio.hosts[victim].crash()
    else:
        trio.processes[victim].kill()
    result = json.loads(load.communicate()[0].splitlines()[-1])
    trio.processes[victim].wait()
    trio.hosts[victim].plug()
    trio.start(victim)
    trio.await_spare()
    return float(result["pause_us"]) / 1000


def pauses(table: Table, network: Any) -> None:
    trio = Trio(network, "failing-")
    for is_lost, what, most in ((False, "is killed", 200), (True, "loses its machine", 1500)):
        for role, who in enumerate(("the leader", "the other full member")):
            found = [pause_ms(trio, role, is_lost) for _ in range(min(table.options.rounds, 3))]
            table.add(f"pause of writes when {who} {what}",
                      f"{statistics.median(found):,.0f} ms ({min(found):,.0f}–{max(found):,.0f})",
                      f"{most:,} ms", max(found) <= most)
    trio.stop()


def large_store(table: Table, network: Any) -> None:
    trio = Trio(network, "large-")
    leader, other = trio.roles()
    witness, full = trio.processes["w"], trio.processes[other]
    with contextlib.closing(Connection(trio.endpoint(leader), None)) as client:
        client.calls("KV/Put", (field(1, key(i)) + field(2, bytes(100_000))
                                for i in range(table.sized(10_738))), 4)
    time.sleep(2)
    before = [(count(witness), count(full)) for count in (received, written)]
    result_of(trio.puts(leader, 3 * SECONDS, 64))
    memory = 1024 * number_after(f"/proc/{witness.pid}/status", "VmRSS:")
    table.add("memory of the witness of a store of 1 GiB under load", f"{memory / MIB:.1f} MiB",
              "15 MiB", memory <= 15 * MIB)
    for count, (ours, theirs) in zip((received, written), before):
        ours, theirs = count(witness) - ours, count(full) - theirs
        table.add(f"bytes {count.__name__} by it, against a full member",
                  f"{100 * ours / theirs:.2f} %; {ours / MIB:.2f} against {theirs / MIB:,.0f} MiB",
                  "1 %", ours <= theirs / 100)
    trio.stop()


def start_shards(network: Any, kind: str) -> list[Any]:
    nine = [network.add(f"{kind}{index}") for index in range(9)]
    peers = ",".join(f"m{index}={host.address}:2380" for index, host in enumerate(nine))
    members = [subprocess.Popen(
        host.command([cluster.BUILD / "bench" / "shard_bench", index, kind, "--name", f"m{index}",
                      "--peers", peers, "--data-dir", DATA, "--lease", "1s", "--insecure",
                      "--log-level", "error"]),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=cluster.environment())
        for index, host in enumerate(nine)]
    cluster.started.extend(members)
    return members


def shard_costs(members: list[Any], value_bytes: int) -> list[tuple[float, float]]:
    """The bytes written and the processor time of each member, under the load."""
    def totals() -> list[tuple[float, float]]:
        return [(written(one), time.clock_gettime(~one.pid << 3 | 2)) for one in members]

    before = totals()
    for member in members:
        print(SHARD_RATE, SECONDS, value_bytes, file=member.stdin, flush=True)
    if sum(int(member.stdout.readline()) for member in members) != 30 * SHARD_RATE * SECONDS:
        raise RuntimeError("values are missing")
    return [(now[0] - then[0], now[1] - then[1]) for now, then in zip(totals(), before)]


def compare_shards(table: Table, sides: list[list[Any]], value_bytes: int) -> None:
    for side in sides:
        shard_costs(side, value_bytes)  # warm up: elect the leaders, and create the log files
    rounds = [[shard_costs(side, value_bytes) for side in sides]
              for _ in range(table.options.rounds)]
    for index, (what, unit, scale) in enumerate((("bytes written", "KiB", 1 / 1024),
                                                 ("processor time", "ms", 1000))):
        by_member = [[[scale * side[member][index] for side in one] for one in rounds]
                     for member in range(9)]
        worst = max(by_member, key=lambda own: statistics.median(a / b for a, b in own))
        table.add_ratio(f"30 groups of three, against on all nine, values of {value_bytes >> 10} "
                        f"KiB: {what} of the worst member", worst, unit, 0.45)


def shards(table: Table, network: Any) -> None:
    sides = [start_shards(network, kind) for kind in ("three", "all")]
    for value_bytes in (1 << 10, 1 << 15):
        compare_shards(table, sides, value_bytes)
    cluster.stop_all()


ROWS = {"large": large_store, "far": far_witness, "pauses": pauses, "shards": shards}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=ROWS, action="append")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--size", type=float, default=1, help="multiplies the size, for a trial")
    parser.add_argument("--folder", help="where the members keep their data")
    options = parser.parse_args()
    if options.rounds < 1 or not 0.01 <= options.size <= 1:
        parser.error("give at least one round, and a --size from 0.01 to 1")
    hosts.enter()
    table = Table(options, pathlib.Path(tempfile.mkdtemp(prefix="holdings-", dir=options.folder)))
    table.print(f"load {os.getloadavg()[0]:.1f} at the start\n\n"
                "| figure | measured | target | |\n|---|---|---|---|")
    network = hosts.Network(table.folder)
    try:
        for name in options.only or ROWS:
            ROWS[name](table, network)
    finally:
        cluster.stop_all()
        shutil.rmtree(table.folder, ignore_errors=True)
    (cluster.BUILD / "bench" / "holdings.md").write_text("\n".join(table.lines) + "\n")


if __name__ == "__main__":
    main()
