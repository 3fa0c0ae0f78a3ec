#!/usr/bin/env python3
"""Measures threads that block in tn_group_propose_wait(), with small and large values.

Prints the table of performance.md, which has the method. TN_BUILD_DIR names another build folder
than build/.
"""
import argparse
import collections
import json
import pathlib
import statistics
import subprocess
from typing import NamedTuple

import etcd
import tables
from servers import cluster

PROGRAM = cluster.BUILD / "bench/blocking_bench"
STATE_BYTES = 1 << 20  # of each group


class Row(NamedTuple):
    title: str
    groups: int
    load: str  # as blocking_bench takes it
    field: str  # of its output


def thread_rows(size: str, value_bytes: int) -> list[Row]:
    return [Row(f"100 blocking threads, {size}, {name}: {what}", groups,
                f"threads:100:{value_bytes}", field)
            for groups, name in ((1, "1 group"), (20, "20 groups"))
            for field, what in (("cpu_us", "processor time per value (µs)"),
                                ("rate", "values a second"))]


# A cluster gets its loads in this order. Large values come last, as they cause checkpoints.
ROWS = [Row("one proposer: median (µs)", 1, "threads:1:100", "median_us"),
        Row("one proposer: 99th percentile (µs)", 1, "threads:1:100", "p99_us"),
        Row("64 in flight: values a second", 1, "flight:64:100", "rate"),
        *thread_rows("100 bytes", 100), *thread_rows("100 kB", 100_000)]

Figures = dict[Row, list[float]]  # one for each round


def environment_of(build: pathlib.Path, program: pathlib.Path = PROGRAM) -> dict[str, str]:
    """Returns the variables with which the program loads the library of that build."""
    variables: dict[str, str] = cluster.environment(LD_LIBRARY_PATH=str(build / "lib"))
    loaded = subprocess.check_output(["ldd", program], env=variables, text=True)
    library = "libtenure-client.so" if "libtenure-client.so" in loaded else "libtenure.so"
    if f"{build}/lib/{library}" not in loaded:
        raise SystemExit(f"{build} has no lib/{library} that fits: build it first")
    return variables


def measure(groups: int, seconds: float, environment: dict[str, str], figures: Figures) -> None:
    """Adds one round to the rows with so many groups."""
    rows = [row for row in ROWS if row.groups == groups]
    loads = dict.fromkeys(row.load for row in rows)
    lines = subprocess.check_output(
        [str(PROGRAM), str(groups), str(STATE_BYTES), str(seconds), *loads],
        env=environment, timeout=600 + 10 * seconds).splitlines()
    results = {result["load"]: result for result in map(json.loads, lines)}
    for row in rows:
        figures[row].append(results[row.load][row.field])


def cell(rounds: list[float]) -> str:
    return (f"{tables.digits(statistics.median(rounds))} "
            f"({tables.digits(min(rounds))}–{tables.digits(max(rounds))})")


def ratio(own: list[float], other: list[float]) -> str:
    ratios = [mine / theirs for mine, theirs in zip(own, other)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rounds", type=int, nargs="?", default=4)
    parser.add_argument("--seconds", type=float, default=1.5, help="of a load in a round [1.5]")
    parser.add_argument("--other", type=pathlib.Path, metavar="FOLDER",
                        help="compare with the library of this build folder")
    options = parser.parse_args()
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("the rounds and the seconds must be positive")
    subprocess.run(["cmake", "--build", cluster.BUILD, "--target", "blocking_bench"], check=True)
    builds = [cluster.BUILD, options.other] if options.other else [cluster.BUILD]
    sides: list[tuple[dict[str, str], Figures]] = [
        (environment_of(build.resolve()), collections.defaultdict(list)) for build in builds]
    for number in range(options.rounds):
        for groups in sorted({row.groups for row in ROWS}):
            for environment, figures in sides if number % 2 == 0 else reversed(sides):
                measure(groups, options.seconds, environment, figures)
    head = ["three members", "this build"]
    body = [[row.title, *(cell(figures[row]) for _, figures in sides)] for row in ROWS]
    if options.other:
        head += ["the other build", "ratio"]
        for row, cells in zip(ROWS, body):
            cells.append(ratio(sides[0][1][row], sides[1][1][row]))
    print(f"Measured on {etcd.machine()}.\n")
    print(tables.table(head, body))


if __name__ == "__main__":
    main()
