#!/usr/bin/env python3
"""The key-value store at a large size, against its targets. README.md has the method.

Prints a table, and writes it to build/bench/scale.md. Needs etcd in the PATH, or from
`tools/unpack.sh etcd`, and 16 GiB of memory.
"""
import argparse
import base64
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from calls import Connection, field, integer
from servers import ALL, END, FIRST, STRIDE, Servers, beside, cluster, key, result_of

FACTORS = (0.25, 0.5, 1, 1.5, 2, 3, 4, 5, 7, 10)
MIB = 1 << 20
Rounds = Sequence[Sequence[float]]


class Table:
    """The options, the lines so far, and the filled stores that rows share."""

    def __init__(self, options: argparse.Namespace, folder: pathlib.Path) -> None:
        self.options = options
        self.folder = folder
        self.lines: list[str] = []
        self.stores: dict[int, Servers] = {}  # by their keys
        self.own: list[Servers] = []  # of the row that runs

    def sized(self, count: int) -> int:
        return max(1, int(count * self.options.size))

    def start(self, program: str = cluster.TENURED, count: int = 1,
              options: tuple[str, ...] = ()) -> Servers:
        """Servers that end with the row."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.own.append(Servers(program, folder, count, options=options))
        return self.own[-1]

    def remove_own(self) -> None:
        while self.own:
            self.own.pop().remove()

    def filled(self, keys: int) -> Servers:
        """One member with so many keys, which later rows use too."""
        if keys not in self.stores:
            self.start().fill(self.sized(keys))
            self.stores[keys] = self.own.pop()
        return self.stores[keys]

    def alternate(self, measure: Callable[[Any], float], *sides: Any) -> Rounds:
        return [[measure(side) for side in sides] for _ in range(self.options.rounds)]

    def print(self, line: str) -> None:
        self.lines.append(line)
        print(line, flush=True)

    def add(self, what: str, measured: str, target: str, is_met: bool) -> None:
        self.print(f"| {what} | {measured} | {target} | {'met' if is_met else 'missed'} |")

    def add_ratio(self, what: str, rounds: Rounds, unit: str, most: float) -> None:
        ratios = [first / second for first, second in rounds]
        ratio = statistics.median(ratios)
        first, second = (f"{statistics.median(side):,.{1 if unit == 's' else 0}f}"
                         for side in zip(*rounds))
        self.add(what, f"{ratio:.3g} ({min(ratios):.3g}–{max(ratios):.3g}); {first} against "
                 f"{second} {unit}", f"{most:.2g}", ratio <= most)


# ---- What a request does not touch ---------------------------------------------------------------

def puts_at_leader(servers: Servers, seconds: float) -> dict[str, float]:
    return servers.measure(["put", "--value-size", "256"], seconds, servers.hosts[servers.leader()])


def put_cost(servers: Servers) -> float:
    return puts_at_leader(servers, 1)["cpu_us"]


def watchers(table: Table) -> None:
    crowded, plain = table.start(), table.start()
    count = table.sized(100_000)
    with contextlib.closing(crowded.watch(0, count)):
        table.add_ratio(f"put beside {count:,} unrelated watchers, against none: processor time",
                        table.alternate(put_cost, crowded, plain), "µs", 1.2)


def waiters(table: Table) -> None:
    crowded, plain = table.start(), table.start()
    count = table.sized(4000)
    with contextlib.closing(Connection(crowded.hosts[0])) as connection:
        for lease in crowded.grant(count + 1):
            connection.send(connection.begin("Lock/Lock"), field(1, b"job") + field(2, lease), True)
        connection.flush()
        queue = field(1, b"job/") + field(2, b"job0") + field(9, 1)
        if not cluster.wait_for(lambda: integer(crowded.client.call("KV/Range", queue), 4) > count):
            raise RuntimeError("not all clients wait for the lock")
        crowded.rest()
        table.add_ratio(f"put beside {count:,} waiters, against none: processor time",
                        table.alternate(put_cost, crowded, plain), "µs", 1.2)


def audit_log(table: Table) -> None:
    file = table.folder / "audit.log"
    audited, plain = table.start(options=("--audit-log", str(file))), table.start()
    table.add_ratio("put with --audit-log, against without: processor time",
                    table.alternate(put_cost, audited, plain), "µs", 1.1)
    file.unlink()


def scattered(servers: Servers, count: int) -> list[int]:
    """Numbers of keys that have a whole page behind them. Each call gives other ones."""
    first = time.monotonic_ns()
    return [(first + i) * STRIDE * 499 % max(1, servers.keys - 500) for i in range(count)]


def page(table: Table) -> None:
    def measure(servers: Servers) -> float:
        pages = [servers.page(first) for first in scattered(servers, 1000)]
        return 1e6 * servers.cost(lambda: servers.client.calls("KV/Range", pages)) / len(pages)

    large, small = table.filled(5_000_000), table.filled(100_000)
    table.add_ratio(f"page of 500 out of {large.keys:,} keys, against {small.keys:,}: "
                    "processor time", table.alternate(measure, large, small), "µs", 2)


def request_costs(servers: Servers, leases: list[int]) -> dict[str, float]:
    """Microseconds of processor time for each kind of request, from one client."""
    client, count, costs = servers.client, len(leases), {}
    keys = [field(1, key(number)) for number in dict.fromkeys(scattered(servers, count))]
    value = field(2, b"v" * 100)

    def take(what: str, work: Callable[[], Any], times: int = count) -> Any:
        before = servers.seconds()
        result = work()
        costs[what] = 1e6 * (servers.seconds() - before) / times
        return result

    def each(what: str, method: str, messages: list[bytes]) -> Any:
        return take(what, lambda: client.calls(method, messages), len(messages))

    def renew(stream: int, lease: int) -> bytes:
        client.send(stream, field(1, lease))
        return client.receive(stream)

    def lock(lease: int) -> bytes:
        answer = client.call("Lock/Lock", field(1, b"job") + field(2, lease))
        return client.call("Lock/Unlock", field(1, answer[answer.rindex(b"job/"):]))

    each("get", "KV/Range", keys)
    each("page of 500", "KV/Range", [servers.page(first) for first in scattered(servers, count)])
    each("count", "KV/Range", [one + field(2, END) + field(9, 1) for one in keys])
    each("deletion", "KV/DeleteRange", keys)
    puts = each("put", "KV/Put", [one + value for one in keys])
    guarded = each("guarded transaction", "KV/Txn", [
        field(1, field(2, 2) + field(3, one[2:]) + field(6, integer(put, 1, 3))) +
        field(2, field(2, one + value)) for one, put in zip(keys, puts)])
    if not all(integer(answer, 2) for answer in guarded):
        raise RuntimeError("a guard has failed")
    granted = take("grant of a lease", lambda: servers.grant(count, 1))
    stream = client.begin("Lease/LeaseKeepAlive")
    take("renewal", lambda: [renew(stream, lease) for lease in leases])
    take("revocation", lambda: servers.revoke(granted, 1))
    take("lock and unlock", lambda: [lock(lease) for lease in leases])
    take("creation of a watcher", lambda: servers.watch(servers.keys, 5 * count), 5 * count).close()
    servers.rest()
    return costs


def growth(table: Table) -> None:
    """No answer grows with the store. So a request may only cost some more misses of the cache."""
    sides = (table.filled(1_000_000), table.filled(100_000))
    watching = [servers.watch(0, servers.keys // 10) for servers in sides]
    leases = [servers.grant(servers.keys // 100) for servers in sides]
    count = len(leases[1])
    rounds = [[request_costs(servers, own[::len(own) // count][:count])
               for servers, own in zip(sides, leases)] for _ in range(table.options.rounds)]
    for what in rounds[0][0]:
        table.add_ratio(f"ten times the store: {what}",
                        [[costs[what] for costs in pair] for pair in rounds], "µs", 2)
    for servers, connection, own in zip(sides, watching, leases):
        connection.close()
        servers.revoke(own)


# ---- Waits ---------------------------------------------------------------------------------------

def longest_wait(servers: Servers, probes: list[Callable[[], object]], path: str,
                 body: dict[str, Any]) -> float:
    """The most milliseconds of processor time that pass during one probe, while curl makes a long
    request and until the server is at rest."""
    waits, done = [], threading.Event()

    def request() -> None:
        try:
            statuses.append(subprocess.call(
                ["curl", "-sSf", "-o", os.devnull, "-d", json.dumps(body),
                 f"http://{servers.hosts[0]}/v3/kv/{path}"]))
            servers.rest()
        finally:
            done.set()

    statuses: list[int] = []
    threading.Thread(target=request, daemon=True).start()
    while not done.wait(0.002 if not statuses else 0.02):
        waits += [servers.cost(probe) for probe in probes]
    if statuses != [0]:
        raise RuntimeError(f"{path} has failed: {body}")
    return 1000 * max(waits)


def stalls(table: Table) -> None:
    servers = table.filled(5_000_000)
    table.own.append(table.stores.pop(5_000_000))  # this row deletes the keys
    locks = http.client.HTTPConnection(servers.hosts[0], timeout=60)
    held: list[str] = []

    def acquire_or_release() -> None:
        path, body = ("release", {"holding": held.pop()}) if held else ("acquire", {"name": "job"})
        locks.request("POST", f"/v1/{path}", json.dumps(body))
        answer = json.load(locks.getresponse())
        if "holding" in answer:
            held.append(answer["holding"])
        elif not answer.get("released"):
            raise RuntimeError(f"{path} has failed: {answer}")

    def read(serializable: int) -> Callable[[], object]:
        return lambda: servers.client.call("KV/Range", field(1, b"x") + field(7, serializable))

    def add(what: str, probes: list[Callable[[], object]], path: str, body: dict[str, Any]) -> None:
        wait = longest_wait(servers, probes, path, body)
        table.add(f"{what}, {servers.keys:,} keys", f"{wait:.0f} ms", "10 ms", wait <= 10)

    whole = {"key": base64.b64encode(FIRST).decode(), "range_end": base64.b64encode(END).decode()}
    newest = {**whole, "sort_target": "MOD", "sort_order": "DESCEND", "limit": 500}
    guard = {"compare": [{**whole, "target": "VERSION", "result": "GREATER", "version": 0}]}
    reads: list[tuple[str, str, dict[str, Any]]] = [
        ("a range of all", "range", whole), ("a sorted range", "range", newest),
        ("a filtered range", "range", {**whole, "min_mod_revision": 1 << 40}),
        ("a transaction that compares and sorts", "txn",
         {**guard, "success": [{"request_range": newest}]})]
    for what, path, body in reads:
        add(f"longest wait of a read beside {what}", [read(0)], path, body)
    both = [read(1), acquire_or_release]
    what = "longest wait of a serializable read or a lock beside"
    add(f"{what} a put that compares all", both, "txn",
        {**guard, "success": [{"request_put": {"key": "eA=="}}]})
    add(f"{what} a deletion of all", both, "deleterange", whole)
    add(f"{what} their compaction", both, "compaction",
        {"revision": servers.put(), "physical": True})


def slow_follower(table: Table) -> None:
    servers = table.start(count=3)
    leader = servers.leader()
    follower = (leader + 1) % 3
    process = servers.processes[follower]

    def measure(is_slow: bool) -> float:
        done = threading.Event()

        def hinder() -> None:
            while is_slow and not done.wait(0.02):
                process.send_signal(signal.SIGSTOP)
                time.sleep(0.08)
                process.send_signal(signal.SIGCONT)

        with beside(servers.bench("range", "--clients", "1", "--rate", "200", "--duration", "1h",
                                  host=servers.hosts[follower])):
            time.sleep(1)
            thread = threading.Thread(target=hinder, daemon=True)
            thread.start()
            # The rate is bounded, so that a short time of fast puts can't decide the median.
            try:
                result = result_of(servers.bench("put", "--clients", "1", "--rate", "200",
                                                 "--count", "400", host=servers.hosts[leader]))
            finally:
                done.set()
                thread.join()
        return float(result["latency"]["median_us"])

    table.add_ratio("median put with a follower that is read and runs a fifth of the time, against "
                    "one that runs", table.alternate(measure, True, False), "µs", 1.2)


# ---- Memory, disk and start ----------------------------------------------------------------------

def resident_mib(servers: Servers) -> float:
    return servers.memory_bytes() / MIB


def idle(table: Table) -> None:
    for what, count in (("one member", 1), ("each of three members", 3)):
        servers = table.start(count=count)
        servers.put()
        time.sleep(3)
        mib = resident_mib(servers)
        table.add(f"resident memory, idle: {what}", f"{mib:.1f} MiB", "12 MiB", mib <= 12)
        table.remove_own()


def emptied(table: Table) -> None:
    servers = table.start()
    servers.fill(table.sized(MIB), 1024)
    full = (resident_mib(servers), servers.disk_bytes() / MIB)
    servers.client.call("KV/DeleteRange", ALL)
    servers.compact()
    time.sleep(60)
    mib = resident_mib(servers)
    table.add(f"resident memory a minute after {servers.keys // 1024:,} MiB were deleted and "
              "compacted", f"{mib:.0f} of {full[0]:,.0f} MiB", "50 MiB", mib <= 50)
    table.print(f"| the same: disk | {servers.disk_bytes() / MIB:.0f} of {full[1]:,.0f} MiB | | |")


def start(table: Table) -> None:
    """Each round starts on a copy of one directory."""
    def measure() -> float:
        shutil.copytree(saved, data)
        servers.client = servers.start()
        seconds = servers.seconds()
        if integer(servers.client.call("KV/Range", ALL + field(9, 1)), 4) != servers.keys:
            raise RuntimeError("keys are missing after a start")
        servers.kill()
        shutil.rmtree(data)
        return seconds

    def add(what: str) -> None:
        rounds = [measure() for _ in range(min(3, table.options.rounds))]
        table.print(f"| start with {servers.keys:,} keys {what}: processor time | "
                    f"{statistics.median(rounds):.1f} s ({min(rounds):.1f}–{max(rounds):.1f}) "
                    "| | |")
        shutil.rmtree(saved)

    servers = table.start()
    data, saved, backup = (servers.folder / name for name in ("s1", "saved", "backup"))
    servers.fill(table.sized(5_000_000))
    servers.kill()
    result_of([cluster.TENURE, "backup", str(backup), "--json", "--data-dir", str(data)])
    data.rename(saved)
    add("and their history, from checkpoint and log")
    result_of([cluster.TENURE, "restore", str(backup), "--json", "--name", "s1", "--data-dir",
               str(saved)])
    add("without history, from a checkpoint")


# ---- The ordinary path ---------------------------------------------------------------------------

def log(table: Table) -> None:
    status, out, err = cluster.run([cluster.BUILD / "bench" / "log_bench", "flight", "7", "2", "1",
                                    "100"], 300)
    if status != 0:
        raise RuntimeError(err)
    rounds = [json.loads(line) for line in out.splitlines() if line.startswith("{")]
    table.add_ratio("the log, one proposer, against the floor: 99th percentile",
                    [(one["p99_us"], one["floor_p99_us"]) for one in rounds], "µs", 1.5)


def carries(table: Table, program: str, factor: float) -> bool:
    """Does a new cluster answer 99 % of the writes within 50 ms, beside a list and a compaction?"""
    command = table.start(program, 3).bench(
        "kubernetes", "--factor", str(factor * table.options.size), "--duration",
        f"{max(2, table.sized(70))}s")
    try:
        result = result_of(command)
    except RuntimeError as error:  # a store that is overloaded also refuses requests
        result = {"percent_under_50_ms": 0, "error": str(error)}
    table.remove_own()
    print(f"{program}, factor {factor}: {result}", file=sys.stderr, flush=True)
    return bool(result["percent_under_50_ms"] >= 99 and result["lists"] and result["compactions"])


def largest_factor(table: Table, program: str, first: float) -> float:
    """Tries the factor next to `first`, then halves the list. 0: none is carried."""
    left: list[float] = sorted(table.options.factors)
    largest = 0.0
    factor = min(left, key=lambda one: abs(one - first))
    while left:
        if carries(table, program, factor):
            largest, left = factor, [one for one in left if one > factor]
        else:
            left = [one for one in left if one < factor]
        factor = left[(len(left) - 1) // 2] if left else 0
    return largest


def kubernetes(table: Table) -> None:
    while table.stores:  # their memory is needed
        table.stores.popitem()[1].remove()
    ours, theirs = largest_factor(table, cluster.TENURED, 10), largest_factor(table, "etcd", 1)
    table.add("largest factor of `bench kubernetes`", f"{ours:g}; etcd {theirs:g}",
              "10, or 5 times etcd's", ours > 0 and ours >= min(10, 5 * theirs))


ROWS = {row.__name__.replace("_", "-"): row for row in (
    idle, watchers, waiters, audit_log, slow_follower, log, emptied, start, growth, page, stalls,
    kubernetes)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS), metavar="ROW",
                        help="of " + ", ".join(ROWS))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--size", type=float, default=1, help="multiplies all sizes, for a trial")
    parser.add_argument("--factors", nargs="+", type=float, default=FACTORS, metavar="FACTOR",
                        help="of `bench kubernetes`, among which the largest is searched")
    parser.add_argument("--folder", help="where the members keep their data")
    options = parser.parse_args()
    if options.rounds < 1 or not 0.01 <= options.size <= 1:
        parser.error("give at least one round, and a --size from 0.01 to 1")
    table = Table(options, pathlib.Path(tempfile.mkdtemp(prefix="scale-", dir=options.folder)))
    table.print(f"load {os.getloadavg()[0]:.1f} at the start\n\n"
                "| figure | measured | target | |\n|---|---|---|---|")
    failed = 0
    try:
        for name in options.only:
            try:
                ROWS[name](table)
            except (OSError, RuntimeError, subprocess.SubprocessError) as error:
                failed += 1
                table.print(f"| {name} | failed: {error} | | |")
            table.remove_own()
    finally:
        cluster.stop_all()
        shutil.rmtree(table.folder, ignore_errors=True)
    (cluster.BUILD / "bench").mkdir(exist_ok=True)
    (cluster.BUILD / "bench" / "scale.md").write_text("\n".join(table.lines) + "\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
