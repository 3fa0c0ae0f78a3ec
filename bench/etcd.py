#!/usr/bin/env python3
"""Measures tenured beside the etcd of Debian 12 and of Debian 13, and what a member needs.

Prints the tables of performance.md, which has the method, and of sizing.md. With --write it
updates results.json, those pages and the README's picture. Needs `tools/unpack.sh etcd-bookworm`
and `etcd-trixie`, etcdctl, curl, python3-etcd3, 6 GiB of memory and 6 GiB on the disk.
"""
import argparse
import dataclasses
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time

import publish
import results
import rows
import tables
from measurements import LOCKS, PROGRAMS, ROWS, Run
from servers import ROOT, cluster

# The rows that --write has measured. A repeated command goes on from there.
PROGRESS = cluster.BUILD / "bench" / "etcd.partial.json"
RESULTS = cluster.BUILD / "bench" / "etcd.json"
TARGETS = ("program_tenured", "program_tenure")
CLIENT_TARGETS = ("python_client", LOCKS.name)
BUSY_CORES_MAX = 0.3


def machine() -> str:
    info = pathlib.Path("/proc/cpuinfo").read_text()
    model = re.search(r"^model name\s*: (.*)", info, re.MULTILINE)
    name = re.sub(r"\((R|TM)\)", "", model[1]) if model else platform.machine()
    virtual = "virtual " if " hypervisor" in info else ""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    return (f"a {virtual}machine with {len(os.sched_getaffinity(0))} cores ({name}), "
            f"{memory:.0f} GiB and Linux {'.'.join(platform.release().split('.')[:2])}")


def version_of(side: str) -> str:
    if not os.access(PROGRAMS[side], os.X_OK):
        sys.exit(f"{PROGRAMS[side]} is missing. Run: " +
                 ("make" if side == "tenure" else f"tools/unpack.sh etcd-{side}"))
    output = subprocess.check_output([PROGRAMS[side], "--version"], text=True)
    return output.splitlines()[0].split()[-1]


def busy_cores() -> float:
    """How many cores all processes of the machine use in the next two seconds."""
    def ticks() -> int:
        user, nice, system = pathlib.Path("/proc/stat").read_text().split()[1:4]
        return int(user) + int(nice) + int(system)

    before = ticks()
    time.sleep(2)
    return (ticks() - before) / os.sysconf("SC_CLK_TCK") / 2


def build_settings() -> set[str]:
    cache = cluster.BUILD / "CMakeCache.txt"
    return set(cache.read_text().splitlines() if cache.exists() else [])


def tenure_version() -> str:
    """A build that is slower than the one that users install is named so."""
    is_optimised = "TN_ACROSS_FILES:BOOL=ON" in build_settings()
    return version_of("tenure") + ("" if is_optimised else ", without link-time optimisation")


def prepare_writing(report: tables.Report, targets: tuple[str, ...]) -> str:
    """Refuses now what would spoil the figures, and builds the commit, which it returns."""
    commit = publish.clean_commit(ROOT)
    publish.files(ROOT, results.load(ROOT), [report])  # refuses a page that lacks its markers
    if not {f"CMAKE_HOME_DIRECTORY:INTERNAL={ROOT}", "CMAKE_BUILD_TYPE:STRING=RelWithDebInfo",
            "TN_SANITIZE:STRING=", "TN_COVERAGE:BOOL=OFF"} <= build_settings():
        raise tables.Refused(f"{cluster.BUILD} is not a release build of this tree. "
                             "Configure it with: cmake --preset release -DTN_ACROSS_FILES=ON")
    if subprocess.call(["cmake", "--build", cluster.BUILD, "--target", *targets]) != 0:
        raise tables.Refused("the build has failed")
    if (busy := busy_cores()) > BUSY_CORES_MAX:
        raise tables.Refused(f"other programs use {busy:.1f} cores. Measure on an idle machine")
    return commit


def load_progress(origin: tables.Origin) -> rows.Figures:
    saved = json.loads(PROGRESS.read_text()) if PROGRESS.exists() else {}
    return saved["figures"] if saved.get("origin") == dataclasses.asdict(origin) else {}


def save_progress(origin: tables.Origin, figures: rows.Figures) -> None:
    new = PROGRESS.with_suffix(".new")
    new.write_text(json.dumps({"origin": dataclasses.asdict(origin), "figures": figures}) + "\n")
    new.replace(PROGRESS)


def measure(run: Run, row: str) -> rows.Figures:
    """Prints and returns the figures of a row. There are none if it has failed."""
    begun = time.monotonic()
    run.figures = {}
    try:
        ROWS[row](run)
    except (OSError, RuntimeError, subprocess.SubprocessError) as error:
        print(f"{row} has failed: {error}", flush=True)
        cluster.stop_all()
        run.remove_servers()
        return {}
    figures = {f"{row}/{name}": sides for name, sides in run.figures.items()}
    print(f"{row}, measured in {time.monotonic() - begun:.0f} s", flush=True)
    for key, sides in figures.items():
        print(f"    {key}:", ", ".join(f"{side} {tables.cell(figures, key, side)}"
                                       for side in sides), flush=True)
    return figures


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true",
                        help="measure a clean commit on an idle machine, and update the pages")
    parser.add_argument("--trial", action="store_true",
                        help="very short runs on small stores, to test the benchmark itself")
    parser.add_argument("--rounds", type=int)
    parser.add_argument("--seconds", type=float, help="of a round")
    parser.add_argument("--folder", help="where the members keep their data")
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW",
                        help="of " + ", ".join(ROWS))
    options = parser.parse_args()
    given = {name: value for name in ("rounds", "seconds")
             if (value := getattr(options, name)) is not None}
    options.plan = dataclasses.replace(rows.TRIAL if options.trial else rows.Plan(), **given)
    if options.plan.rounds < 1 or not 0.1 <= options.plan.seconds <= 30:
        parser.error("give at least one round, and --seconds from 0.1 to 30")
    if options.write and (options.trial or given):
        parser.error("--write measures with the default rounds. "
                     "Leave out --trial, --rounds and --seconds")
    return options


def main() -> int:
    options = parse_options()
    if options.write:
        commit = prepare_writing(tables.BESIDE_ETCD, TARGETS + CLIENT_TARGETS)
    else:
        commit = "(not checked)"
        subprocess.run(["cmake", "--build", cluster.BUILD, "--target", *TARGETS, *CLIENT_TARGETS],
                       check=True)
    versions = {side: version_of(side) for side in rows.SIDES} | {"tenure": tenure_version()}
    origin = tables.Origin(commit, machine(), versions, options.plan)
    figures = load_progress(origin) if options.write else {}
    failed = []
    folder = pathlib.Path(tempfile.mkdtemp(prefix="etcd-", dir=options.folder))
    try:
        run = Run(options.plan, folder)
        for row in options.only or ROWS:
            if any(key.startswith(f"{row}/") for key in figures):
                print(f"{row} is in {PROGRESS} already")
            elif new := measure(run, row):
                figures |= new
                if options.write:
                    save_progress(origin, figures)
            else:
                failed.append(row)
    finally:
        cluster.stop_all()
        shutil.rmtree(folder, ignore_errors=True)
    if failed:
        print(f"These rows have failed: {' '.join(failed)}")
        if options.write:
            print("The pages are unchanged. The same command measures only these rows again.")
        return 1
    if not options.only:
        texts = tables.texts(origin, figures)
        print("", texts["etcd"], texts["sizing"], sep="\n\n")
    if options.write:
        paths = publish.write(ROOT, origin, figures, tables.BESIDE_ETCD, bool(options.only))
        PROGRESS.replace(RESULTS)
        print(f"\nUpdated {', '.join(paths)}. {RESULTS} has the value of each round.")
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except tables.Refused as why:
        sys.exit(f"The pages are unchanged: {why}")
