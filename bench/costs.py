#!/usr/bin/env python3
"""Measures what locks, puts and large values cost the client, the log's writes, and a snapshot.

performance.md has the method. Needs `tools/unpack.sh etcd-trixie`, and etcdctl. TN_BUILD_DIR names
another build folder than build/.
"""
import argparse
import contextlib
import json
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import NamedTuple

import blocking
import etcd
import peer_servers
import rows
import tables
from distant_relay import distant
from measurements import LOCKS, PROGRAMS
from servers import Certificates, Servers, cluster

VALUES = cluster.BUILD / "bench/client_values_bench"
PUTS = cluster.BUILD / "bench/client_puts_bench"
TARGETS = (*etcd.TARGETS, LOCKS.name, PUTS.name, VALUES.name, blocking.PROGRAM.name)
PLAN = rows.Plan(rounds=5, seconds=1)
ROUND_TRIP_SECONDS = 0.010
LISTED_LOCKS = 10
OTHER_KEYS = 220_000
LOG_VALUES = 6000  # in the warm-up, and again in the measurement: about nine checkpoints
LOG_STATE_BYTES = 1000
LOG_SECONDS_MAX = 60
LOG_ROUNDS_MAX = 3  # each one writes gigabytes
MEASURABLE_WRITES_MIN = 0.5  # of the values' bytes


class Row(NamedTuple):
    key: str
    title: str
    target: float | None = None  # the highest figure that meets it


ROWS = (
    Row("lease_us", "C: plain lock and unlock"),
    Row("durable_us", "C: durable lock and unlock"),
    Row("shared", "C: a shared durable lock, beside 1,000 holders ÷ alone", 1.30),
    Row("list_locks", "`tenure locks`, with {other_keys:,} other keys ÷ without", 2.00),
    Row("lease_tls", "C: a contended plain lock, all processor time with mTLS ÷ without", 1.40),
    Row("durable_tls", "C: the same for a durable lock", 1.40),
    Row("distant_put_us", "C: puts in a row, with a round trip of 10 ms to the member"),
    Row("near_put_us", "C: the same on loopback"),
    Row("tool_put_us", "one `tenure put`"),
    Row("get_us", "C: get of 1 MB, the client's processor time"),
    Row("put_us", "C: put of 1 MB, the same"),
    Row("key_us", "C: a listed key of 1 kB, the same"),
    Row("event_us", "C: a replayed event of 1 kB, the same"),
    Row("written", "the log, values of 100 kB: bytes written ÷ their bytes", 1.10),
    Row("snapshot", "`etcdctl snapshot save` of {keys:,} keys ÷ etcd 3.5's time", 1.25),
)

Builds = dict[str, pathlib.Path]  # by side: "this", and perhaps "other"


def turns(sides: list[str], rounds: int) -> Iterator[str]:
    """Each side in each round. Their order alternates."""
    for number in range(rounds):
        yield from sides if number % 2 == 0 else reversed(sides)


def add(figures: rows.Figures, side: str, result: dict[str, float]) -> None:
    for key, value in result.items():
        figures.setdefault(key, {}).setdefault(side, []).append(value)


def run(build: pathlib.Path, program: pathlib.Path, *words: object,
        **variables: str) -> dict[str, float]:
    """Runs a program of this build with the library of that one."""
    result: dict[str, float] = json.loads(subprocess.check_output(
        [str(word) for word in (program, *words)],
        env=blocking.environment_of(build, program) | variables, timeout=600))
    return result


def run_tool(build: pathlib.Path, endpoint: str, *words: str) -> str:
    return subprocess.check_output([build / "bin/tenure", *words], text=True,
                                   env=cluster.environment(TENURE_ENDPOINTS=endpoint))


def time_tool(build: pathlib.Path, endpoint: str, seconds: float, *words: str) -> float:
    """The median of a run, in microseconds."""
    times: list[float] = []
    while sum(times) < seconds:
        start = time.monotonic()
        run_tool(build, endpoint, *words)
        times.append(time.monotonic() - start)
    return statistics.median(times) * 1e6


def measure_puts(build: pathlib.Path, port: int, seconds: float) -> dict[str, float]:
    with distant(port, ROUND_TRIP_SECONDS) as relay:
        far = run(build, PUTS, f"127.0.0.1:{relay}", seconds)
    return {"distant_put_us": far["mean_us"],
            "near_put_us": run(build, PUTS, f"127.0.0.1:{port}", seconds)["mean_us"],
            "tool_put_us": time_tool(build, f"127.0.0.1:{port}", seconds, "put", "/puts", "value")}


def measure_client(folder: pathlib.Path, builds: Builds, plan: rows.Plan,
                   figures: rows.Figures) -> None:
    """The locks and small puts come first, while the members make no checkpoints."""
    try:
        ports = {side: peer_servers.start_tenure(folder / side, 3, build)
                 for side, build in builds.items()}
        for recipe in ("lease", "durable"):
            for side in turns(list(builds), plan.rounds):
                result = run(builds[side], LOCKS, recipe, "own", 1, plan.seconds / 2, *ports[side])
                add(figures, side, {f"{recipe}_us": result["median_us"]})
        for side in turns(list(builds), plan.rounds):
            add(figures, side, measure_puts(builds[side], ports[side][0], plan.seconds / 2))
        for side in turns(list(builds), plan.rounds):
            alone, beside = (
                run(builds[side], LOCKS, "shared", load, 1, plan.seconds / 2, *ports[side])
                for load in ("own", "beside"))
            add(figures, side, {"shared": beside["median_us"] / alone["median_us"]})
        for side in turns(list(builds), plan.rounds):
            endpoints = ",".join(f"127.0.0.1:{port}" for port in ports[side])
            add(figures, side, run(builds[side], VALUES, endpoints))
    finally:
        cluster.stop_all()


def time_contended_lock(build: pathlib.Path, members: Servers, recipe: str,
                        seconds: float) -> float:
    """The processor time of the clients and the members for one lock."""
    def spent() -> float:
        clients = resource.getrusage(resource.RUSAGE_CHILDREN)
        return clients.ru_utime + clients.ru_stime + members.seconds()

    before = spent()
    count = run(build, LOCKS, recipe, "fight", rows.CONTENDERS, seconds, *members.ports(),
                **members.tls_variables())["count"]
    return (spent() - before) / count


def start_members(stack: contextlib.ExitStack, build: pathlib.Path, folder: pathlib.Path,
                  tls: Certificates | None = None) -> Servers:
    members = Servers(str(build / "bin/tenured"), pathlib.Path(tempfile.mkdtemp(dir=folder)), 3,
                      tls)
    stack.callback(members.remove)
    return members


def measure_lock_lists(folder: pathlib.Path, builds: Builds, plan: rows.Plan,
                       figures: rows.Figures) -> None:
    names = [f"listed-{number}" for number in range(LISTED_LOCKS)]
    for side, build in builds.items():
        with contextlib.ExitStack() as stack:
            clusters = [start_members(stack, build, folder) for _ in range(2)]
            clusters[1].fill(plan.sized(OTHER_KEYS))
            leaders = [members.hosts[members.leader()] for members in clusters]
            for leader in leaders:
                for name in names:
                    run_tool(build, leader, "lock", "--durable", "--detach", "--ttl", "1h", name)
                listed = run_tool(build, leader, "locks")
                if not all(name in listed for name in names):
                    raise RuntimeError(f"`tenure locks` has left out a lock: {listed}")
            for _ in range(plan.rounds):
                empty, full = (time_tool(build, leader, plan.seconds / 2, "locks")
                               for leader in leaders)
                add(figures, side, {"list_locks": full / empty})


def measure_tls(folder: pathlib.Path, builds: Builds, plan: rows.Plan,
                figures: rows.Figures) -> None:
    certificates = Certificates(pathlib.Path(tempfile.mkdtemp(dir=folder)))
    for side, build in builds.items():
        with contextlib.ExitStack() as stack:
            clusters = [start_members(stack, build, folder, tls) for tls in (None, certificates)]
            for members in clusters:  # this waits until they grant locks
                time_contended_lock(build, members, "lease", plan.seconds / 10)
            for recipe in ("lease", "durable") * plan.rounds:
                plain, secure = (time_contended_lock(build, members, recipe, 2 * plan.seconds)
                                 for members in clusters)
                add(figures, side, {f"{recipe}_tls": secure / plain})


def measure_log(builds: Builds, plan: rows.Plan, figures: rows.Figures) -> None:
    for side in turns(list(builds), min(plan.rounds, LOG_ROUNDS_MAX)):
        result = run(builds[side], blocking.PROGRAM, 1, LOG_STATE_BYTES, LOG_SECONDS_MAX,
                     f"threads:100:100000:{plan.sized(LOG_VALUES)}")
        if result["written"] < MEASURABLE_WRITES_MIN:
            raise RuntimeError("this file system does not count written bytes. Set TMPDIR to a "
                               "folder on a disk")
        add(figures, side, {"written": result["written"]})


def measure_snapshots(folder: pathlib.Path, builds: Builds, plan: rows.Plan,
                      figures: rows.Figures) -> None:
    programs = {side: str(build / "bin/tenured") for side, build in builds.items()}
    certificates = Certificates(folder)
    with contextlib.ExitStack() as stack:
        members = {}
        for side, program in (programs | {"etcd": PROGRAMS["trixie"]}).items():
            member = members[side] = Servers(
                program, pathlib.Path(tempfile.mkdtemp(dir=folder)), 1, certificates)
            stack.callback(member.remove)
            member.fill(plan.sized(rows.LARGE_KEYS), rows.LARGE_VALUE_BYTES)
            member.compact()
            member.rest()
        seconds: dict[str, list[float]] = {side: [] for side in members}
        for side in turns(list(members), plan.rounds):
            seconds[side].append(members[side].snapshot_seconds())
    figures["snapshot"] = {
        side: [own / theirs for own, theirs in zip(seconds[side], seconds["etcd"])]
        for side in builds}


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f}–{max(values):.2f})"


def cells(row: Row, figures: rows.Figures) -> list[str]:
    """A cell for each build, their ratio if there are two, and the target."""
    sides = figures[row.key]
    shown = [tables.cell(figures, row.key, side) if row.key.endswith("_us") else spread(values)
             for side, values in sides.items()]
    if "other" in sides:
        shown.append(spread([own / other for own, other in zip(sides["this"], sides["other"])]))
    if row.target is None:
        return [*shown, "–"]
    is_met = statistics.median(sides["this"]) <= row.target
    return [*shown, f"at most {row.target:.2f}: {'met' if is_met else 'missed'}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--other", type=pathlib.Path, metavar="FOLDER",
                        help="alternate with the members and libraries of this build folder")
    parser.add_argument("--trial", action="store_true",
                        help="one very short round, to test the benchmark itself")
    options = parser.parse_args()
    plan = rows.TRIAL if options.trial else PLAN
    builds = {side: build.resolve()
              for side, build in (("this", cluster.BUILD), ("other", options.other)) if build}
    subprocess.run(["cmake", "--build", cluster.BUILD, "--target", *TARGETS], check=True)
    etcd.version_of("trixie")  # ends the program if etcd is missing
    for build in builds.values():
        blocking.environment_of(build, LOCKS)  # likewise for a library
    figures: rows.Figures = {}
    with tempfile.TemporaryDirectory(prefix="costs-") as folder:
        measure_client(pathlib.Path(folder), builds, plan, figures)
        measure_lock_lists(pathlib.Path(folder), builds, plan, figures)
        measure_tls(pathlib.Path(folder), builds, plan, figures)
        measure_snapshots(pathlib.Path(folder), builds, plan, figures)
    measure_log(builds, plan, figures)
    print(f"Measured on {etcd.machine()}.\n")
    print(tables.table(
        ["load", "this build", *(["the other build", "ratio"] if options.other else []), "target"],
        [[row.title.format(keys=plan.sized(rows.LARGE_KEYS), other_keys=plan.sized(OTHER_KEYS)),
          *cells(row, figures)] for row in ROWS]))


if __name__ == "__main__":
    try:
        main()
    except (OSError, RuntimeError, subprocess.SubprocessError) as why:
        sys.exit(f"The benchmark has failed: {why}")
