#!/usr/bin/env python3
"""examples/sqlite on three processes, and tenure/sim.h, against their targets.

README.md has the method. Prints a table, and writes it to build/bench/database.md. Needs 8 GiB on
the disk.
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
from servers import cluster

PROGRAM = str(cluster.BUILD / "bench" / "sqlite_bench")
NAMES = "abc"
CLIENTS = (22, 21, 21)
SECONDS = 4
MIB = 1 << 20


class Member:
    """A process of sqlite_bench."""

    def __init__(self, folder: pathlib.Path, name: str, peers: str) -> None:
        self.directory = folder / name
        self.words = [PROGRAM, "--name", name, "--peers", peers, "--data-dir", str(self.directory),
                      "--lease", "1s", "--log-level", "warning"]
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, env=cluster.environment())
        cluster.started.append(self.process)

    def stop(self) -> None:
        self.process.communicate()
        if self.process.returncode != 0:
            raise RuntimeError(f"{self.directory.name} has failed")

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def answer(self) -> int:
        assert self.process.stdout is not None
        return int(self.process.stdout.readline())

    def ask(self, line: str) -> int:
        self.send(line)
        return self.answer()

    def written(self) -> int:
        """The bytes that the process has sent to the disk."""
        words = pathlib.Path(f"/proc/{self.process.pid}/io").read_text().split()
        return int(words[words.index("write_bytes:") + 1])


def inserts(table: Table, members: list[Member]) -> None:
    alone = table.folder / "alone"
    alone.mkdir()
    rounds = []
    for _ in range(table.options.rounds):
        for member, clients in zip(members, CLIENTS):
            member.send(f"load {clients} {SECONDS}")
        rounds.append((sum(member.answer() for member in members),
                       int(subprocess.check_output([PROGRAM, "alone", alone, str(SECONDS)]))))
    ratios = [ours / theirs for ours, theirs in rounds]
    ours, theirs = (statistics.median(side) / SECONDS for side in zip(*rounds))
    ratio = statistics.median(ratios)
    table.add("inserts of 64 clients, against one SQLite that syncs each",
              f"{ratio:.3g} ({min(ratios):.3g}–{max(ratios):.3g}); {ours:,.0f} against "
              f"{theirs:,.0f}/s", "at least 5", ratio >= 5)


def fill(table: Table, members: list[Member]) -> None:
    """Write large rows. Then write enough small values that no log still has the first ones."""
    for _ in range(table.sized(1024)):
        members[0].ask("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE "
                       "i < 16) INSERT INTO rows SELECT printf('%.65536c', char(64 + i)) FROM n")
    members[0].ask(f"load 64 {SECONDS}")
    for member in members:
        member.ask("read")
        member.ask("checkpoint")


def idle_writes(table: Table, member: Member) -> None:
    member.ask("DELETE FROM rows WHERE rowid = 1")
    before = member.written()
    member.ask("checkpoint")
    checkpoint = member.written() - before
    member.stop()
    member.start()
    member.ask("read")
    restart = member.written() - max(member.directory.glob("*.wal")).stat().st_size
    if restart < 0:
        raise RuntimeError("the start has not written a new segment")
    for what, count in (("a checkpoint", checkpoint), ("a restart, less its segment", restart)):
        table.add(f"bytes written by {what}", f"{count / 1024:,.0f} KiB", "1 MiB", count < MIB)


def new_member(table: Table, members: list[Member]) -> None:
    source, copy = members[0].directory / "sqlite.db", table.folder / "copy"
    rounds = []
    for _ in range(table.options.rounds):
        members[2].stop()
        shutil.rmtree(members[2].directory)
        os.sync()
        begun = time.monotonic()
        members[2].start()
        members[2].ask("read")
        ours = time.monotonic() - begun
        os.sync()
        begun = time.monotonic()
        subprocess.run(["cp", "--reflink=never", source, copy], check=True)
        subprocess.run(["sync", copy], check=True)
        rounds.append((ours, time.monotonic() - begun))
        copy.unlink()
    table.add_ratio(f"a new member gets {source.stat().st_size // MIB:,} MiB, against cp and sync",
                    rounds, "s", 3)


def planted_faults(table: Table) -> None:
    lines = subprocess.check_output([cluster.BUILD / "bench" / "planted_bench"], text=True)
    faults, sound = ([float(line.split()[1]) for line in lines.splitlines() if kind in line]
                     for kind in ("fault", "sound"))
    table.add(f"{len(faults)} planted faults: the longest search", f"{max(faults):.1f} s", "10 s",
              max(faults) <= 10)
    table.add("1,000 seeds of a sound machine: in files; in memory",
              "; ".join(f"{seconds:.0f} s" for seconds in sound), "no alarm", True)


def measure(table: Table) -> None:
    ports = cluster.free_ports(len(NAMES))
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip(NAMES, ports))
    members = [Member(table.folder, name, peers) for name in NAMES]
    for member in members:
        member.ask("CREATE TABLE IF NOT EXISTS rows (text)")
    inserts(table, members)
    fill(table, members)
    idle_writes(table, members[1])
    new_member(table, members)
    cluster.stop_all()
    planted_faults(table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--size", type=float, default=1, help="multiplies the size, for a trial")
    parser.add_argument("--folder", help="where the members keep their data")
    options = parser.parse_args()
    if options.rounds < 1 or not 0.01 <= options.size <= 1:
        parser.error("give at least one round, and a --size from 0.01 to 1")
    table = Table(options, pathlib.Path(tempfile.mkdtemp(prefix="database-", dir=options.folder)))
    table.print(f"load {os.getloadavg()[0]:.1f} at the start\n\n"
                "| figure | measured | target | |\n|---|---|---|---|")
    try:
        measure(table)
    finally:
        cluster.stop_all()
        shutil.rmtree(table.folder, ignore_errors=True)
    (cluster.BUILD / "bench" / "database.md").write_text("\n".join(table.lines) + "\n")


if __name__ == "__main__":
    main()
