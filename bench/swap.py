#!/usr/bin/env python3
"""The way from etcd and back with a store of 1 GiB, against its targets. README.md has the method.

Prints a table, and writes it to build/bench/swap.md. Needs etcd in the PATH, or from
`tools/unpack.sh etcd`, 4 GiB of memory and 6 GiB on the disk.
"""
import argparse
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

from scale import Table
from servers import Servers, cluster

STORE_BYTES = 1 << 30
VALUE_BYTES = 820  # etcd puts four such records into a page


def put_microseconds(servers: Servers, beside: list[str]) -> float:
    """The median of one client with 200 puts a second, while a command runs."""
    times = []
    process = cluster.start(beside, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while process.poll() is None:
        begun = time.monotonic()
        servers.put()
        times.append(time.monotonic() - begun)
        time.sleep(0.005)
    if process.returncode != 0:
        raise RuntimeError(f"this has failed: {' '.join(beside)}")
    return 1e6 * statistics.median(times)


def measure(table: Table) -> None:
    servers = table.start("etcd")
    servers.fill(table.sized(STORE_BYTES // 1024), VALUE_BYTES)
    mib = (servers.folder / "s1/member/snap/db").stat().st_size >> 20
    starts, snapshots, puts = [], [], []
    servers.stop()
    for _ in range(table.options.rounds):
        theirs = servers.start_seconds("etcd"), servers.snapshot_seconds()
        servers.put()  # etcd 3.4 notes its index only with a write
        servers.stop()
        start = servers.start_seconds(cluster.TENURED)
        servers.rest()
        starts.append((start, theirs[0]))
        snapshots.append((servers.snapshot_seconds(), theirs[1]))
        usual = put_microseconds(servers, ["sleep", "2"])
        puts.append((put_microseconds(servers, servers.snapshot_command()), usual))
        servers.stop()
        servers.undo_takeover()
    table.add_ratio(f"takeover of {mib:,} MiB, against etcd's start", starts, "s", 2)
    table.add_ratio("snapshot, against etcd's", snapshots, "s", 1)
    table.add_ratio("median put beside a snapshot, against none", puts, "µs", 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--size", type=float, default=1, help="multiplies the size, for a trial")
    parser.add_argument("--folder", help="where the members keep their data")
    options = parser.parse_args()
    if options.rounds < 1 or not 0.01 <= options.size <= 1:
        parser.error("give at least one round, and a --size from 0.01 to 1")
    table = Table(options, pathlib.Path(tempfile.mkdtemp(prefix="swap-", dir=options.folder)))
    table.print(f"load {os.getloadavg()[0]:.1f} at the start\n\n"
                "| figure | measured | target | |\n|---|---|---|---|")
    try:
        measure(table)
    finally:
        cluster.stop_all()
        shutil.rmtree(table.folder, ignore_errors=True)
    (cluster.BUILD / "bench").mkdir(exist_ok=True)
    (cluster.BUILD / "bench" / "swap.md").write_text("\n".join(table.lines) + "\n")


if __name__ == "__main__":
    main()
