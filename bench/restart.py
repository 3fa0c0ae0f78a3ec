#!/usr/bin/env python3
"""Measures the restart of a member with many groups: the bytes that it reads, and its time.

Prints the tables of performance.md, which has the method. TN_BUILD_DIR names another build folder
than build/. Needs 2 GiB on the disk, below $TMPDIR.
"""
import argparse
import os
import pathlib
import select
import statistics
import subprocess
import tempfile
import time
from typing import NamedTuple

import etcd
import tables
from blocking import environment_of
from holdings import number_after
from servers import cluster

PROGRAM = cluster.BUILD / "bench/restart_bench"
VALUES = 200_000  # of 1,000 bytes
COMPARED_GROUPS = 100
PATIENCE = 600


class Restart(NamedTuple):
    seconds: float
    processor_seconds: float
    read_ratio: float  # the bytes read, divided by those of the data directory


def evict(path: pathlib.Path) -> int:
    """Removes a file from the page cache, and returns its size."""
    with path.open("rb") as file:
        os.fsync(file)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return path.stat().st_size


class Members:
    """The members a, b and c."""

    def __init__(self, folder: pathlib.Path, groups: int, variables: dict[str, str]) -> None:
        self.folder, self.groups, self.total = folder, groups, 0
        self.peers = ",".join(f"{name}=127.0.0.1:{port}"
                              for name, port in zip("abc", cluster.free_ports(3)))
        self.processes = {name: self.start(name, variables) for name in "abc"}

    def start(self, name: str, variables: dict[str, str]) -> subprocess.Popen[str]:
        with (self.folder / f"{name}.log").open("a") as log:
            process = subprocess.Popen(
                [PROGRAM, str(self.groups), "--name", name, "--data-dir", self.folder / name,
                 "--peers", self.peers],
                env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        cluster.started.append(process)
        return process

    def execute_all(self, name: str, new: int = 0) -> None:
        """Waits until the member has proposed the new values, and has executed all."""
        process = self.processes[name]
        assert process.stdout is not None
        self.total += new
        print(new, self.total, file=process.stdin, flush=True)
        has_answered = select.select([process.stdout], [], [], PATIENCE)[0]
        if not has_answered or process.stdout.readline() != f"{self.total}\n":
            raise RuntimeError(f"member {name} has not executed exactly {self.total} values:\n"
                               + (self.folder / f"{name}.log").read_text()[-2000:])

    def fill(self, values: int) -> None:
        self.execute_all("a", values - self.total)
        self.execute_all("b")
        self.execute_all("c")

    def restart(self, variables: dict[str, str]) -> Restart:
        time.sleep(2)  # the log is sealed meanwhile
        self.processes["c"].kill()
        self.processes["c"].wait()
        size = sum(evict(path) for path in (self.folder / "c").rglob("*") if path.is_file())
        begun = time.monotonic()
        process = self.processes["c"] = self.start("c", variables)
        self.execute_all("c")
        seconds = time.monotonic() - begun
        used = time.clock_gettime(~process.pid << 3 | 2)  # Linux's id of a process's clock
        read = max(number_after(f"/proc/{process.pid}/io", word)
                   for word in ("rchar:", "read_bytes:"))
        return Restart(seconds, used, read / size)


def measure(groups: int, rounds: int,
            builds: list[dict[str, str]]) -> tuple[list[Restart], list[list[Restart]]]:
    """The restarts of the first build with one value a group, and those of each with all. The last
    build founds the cluster, because it may be an older release."""
    with tempfile.TemporaryDirectory(prefix="restart-") as folder:
        try:
            members = Members(pathlib.Path(folder), groups, builds[-1])
            members.fill(groups)
            empty = [members.restart(builds[0]) for _ in range(rounds)]
            members.fill(VALUES)
            full = [[members.restart(build) for build in builds] for _ in range(rounds)]
        finally:
            cluster.stop_all()
    return empty, [list(of_build) for of_build in zip(*full)]


def spread(figures: list[float]) -> str:
    return f"{statistics.median(figures):.2f} ({min(figures):.2f}–{max(figures):.2f})"


def cells(restarts: list[Restart]) -> list[str]:
    return [spread([one.seconds for one in restarts]),
            f"{statistics.median(one.processor_seconds for one in restarts):.2f}"]


def comparison(own: list[Restart], other: list[Restart]) -> list[list[str]]:
    ratios = [mine.seconds / theirs.seconds for mine, theirs in zip(own, other)]
    return [["bytes read ÷ directory",
             *(spread([one.read_ratio for one in side]) for side in (own, other))],
            ["time, s", cells(own)[0], cells(other)[0]],
            ["time ÷ that of the other build", spread(ratios), "1"]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rounds", type=int, nargs="?", default=5)
    parser.add_argument("--groups", type=int, nargs="+", default=[10, COMPARED_GROUPS, 1000],
                        help="the numbers of groups, up to 1000 [10 100 1000]")
    parser.add_argument("--other", type=pathlib.Path, metavar="FOLDER",
                        help="with 100 groups, alternate with the library of this build folder")
    options = parser.parse_args()
    if options.rounds < 1 or not all(1 <= groups <= 1000 for groups in options.groups):
        parser.error("give at least one round, and 1 to 1000 groups")
    if options.other and COMPARED_GROUPS not in options.groups:
        parser.error(f"--other needs {COMPARED_GROUPS} among --groups")
    subprocess.run(["cmake", "--build", cluster.BUILD, "--target", PROGRAM.name], check=True)
    builds = [environment_of(build.resolve(), PROGRAM)
              for build in (cluster.BUILD, options.other) if build]
    results = {groups: measure(groups, options.rounds,
                               builds if groups == COMPARED_GROUPS else builds[:1])
               for groups in options.groups}
    print(f"Measured on {etcd.machine()}.\n")
    if options.other:
        print(tables.table(
            ["restart with 100 groups and 200 MB", "this build", "the other build"],
            comparison(*results[COMPARED_GROUPS][1])), "\n")
    print(tables.table(
        ["groups", "bytes read ÷ directory", "time, s", "processor, s", "time without data, s",
         "processor without data, s"],
        [[f"{groups:,}", f"{statistics.median(one.read_ratio for one in full[0]):.2f}",
          *cells(full[0]), *cells(empty)] for groups, (empty, full) in results.items()]))


if __name__ == "__main__":
    main()
