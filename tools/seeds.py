#!/usr/bin/env python3
"""Runs seeds of the simulator, and compares their violations with tests/expected_failures.txt.

  replay        each listed seed must break its listed rule, and no other
  jobs          a fixed range of seeds of the workload jobs. Only listed violations may occur
  safety SEED   as many seeds of that workload, from SEED on. They may miss bounds of progress
  update        as replay and jobs, but rewrite the list. Write the cause of each new entry
"""
import argparse
import json
import os
import pathlib
import re
import subprocess
import sys
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Only these may be listed. Each other rule counts as one of safety.
PROGRESS_RULES = ("calm.ends", "job.gone", "job.keeps", "job.memory", "job.standby", "job.turn",
                  "lease.P3", "no_leader", "space.full", "space.pace", "space.pause", "Z3.ends")
EXPLANATIONS = ("operator", "obstacle")  # no rules: these lines only follow a violation
JOBS = "tenure-sim run --workload jobs --seed {}"
JOBS_FIRST_SEED = 958100000
STATUS_VIOLATION = 3
ENTRY = re.compile(r"^command: (tenure-sim run .+)\nbreaks: (\S+)\ncause:(.*)\n?", re.M)
VIOLATION = re.compile(r"^seed (\d+): (.+?) broken at .*", re.M)
LOW_COVERAGE = re.compile(r"^(fault \S+ never happened|too seldom,)", re.M)


class Failure(NamedTuple):
    command: str
    rule: str


def read_list(path: pathlib.Path) -> tuple[str, dict[Failure, str]]:
    """Returns the comments, and the cause of each failure."""
    text = path.read_text()
    comments = ENTRY.sub("", text).strip()
    for line in comments.splitlines():
        if line and not line.startswith("#"):
            sys.exit(f'{path}: "{line}" is in no entry. Write the lines command, breaks and cause')
    causes = {Failure(command, rule): cause.strip() for command, rule, cause in ENTRY.findall(text)}
    for failure in causes:
        if failure.rule not in PROGRESS_RULES:
            sys.exit(f"{path}: {failure.rule} is no bound of progress: repair the fault")
    return comments, causes


def write_list(path: pathlib.Path, comments: str, causes: dict[Failure, str]) -> None:
    entries = [f"command: {failure.command}\nbreaks: {failure.rule}\ncause: {cause}".strip()
               for failure, cause in sorted(causes.items())]
    path.write_text("\n\n".join([comments, *entries]) + "\n")


def simulate(simulator: str, command: str, count: int) -> list[tuple[str, str]]:
    """Returns the seed and the rule of each violation. Exits if the run fails in another way."""
    threads = min(count, len(os.sched_getaffinity(0)), 64)
    done = subprocess.run([simulator, *command.split()[1:], "--seeds", str(count), "--threads",
                           str(threads), "--quiet", "--json"], stdout=subprocess.PIPE, text=True)
    if done.returncode not in (0, STATUS_VIOLATION) or LOW_COVERAGE.search(done.stdout):
        sys.exit(f"{done.stdout}FAILED with status {done.returncode}: {command} --seeds {count}")
    totals = json.loads(done.stdout.splitlines()[-1])
    found = list(VIOLATION.finditer(done.stdout))
    if totals["seeds"] != count or totals["violations"] != len(found):
        sys.exit(f"{done.stdout}FAILED: not all seeds have run, or not all violations are shown")
    print(f"{command} --seeds {count}", *(one[0] for one in found), sep="\n  ", flush=True)
    return [(one[1], one[2]) for one in found if one[2] not in EXPLANATIONS]


def replay(simulator: str, listed: set[Failure]) -> set[Failure]:
    return {Failure(command, rule) for command in sorted({one.command for one in listed})
            for _, rule in simulate(simulator, command, 1)}


def run_jobs(simulator: str, first: int, count: int) -> set[Failure]:
    return {Failure(JOBS.format(seed), rule)
            for seed, rule in simulate(simulator, JOBS.format(first), count)}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=("replay", "jobs", "safety", "update"))
    parser.add_argument("seed", nargs="?", type=int, default=JOBS_FIRST_SEED, help="the first one")
    parser.add_argument("--seeds", type=int, default=2000, help="how many [2000]")
    parser.add_argument("--simulator", default=str(ROOT / "build/bin/tenure-sim"))
    parser.add_argument("--list", type=pathlib.Path, default=ROOT / "tests/expected_failures.txt")
    arguments = parser.parse_args()
    if not os.access(arguments.simulator, os.X_OK):
        parser.error(f"{arguments.simulator} is missing: run make simulator")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    comments, causes = read_list(arguments.list)
    found: set[Failure] = set()
    if arguments.mode in ("replay", "update"):
        found |= replay(arguments.simulator, set(causes))
    if arguments.mode != "replay":
        found |= run_jobs(arguments.simulator, arguments.seed, arguments.seeds)
    of_progress = {one for one in found if one.rule in PROGRESS_RULES}
    if arguments.mode == "update":
        causes = {one: causes.get(one, "") for one in of_progress}
        write_list(arguments.list, comments, causes)

    problems = {"is broken: repair the fault": found - of_progress,
                "is listed without a cause: write it": {one for one in causes if not causes[one]}}
    if arguments.mode != "safety":
        problems["is broken: repair the fault, or list the seed"] = of_progress - set(causes)
    if arguments.mode == "replay":
        problems["is listed, but holds: run tools/seeds.py update"] = set(causes) - found
    for problem, failures in problems.items():
        for failure in sorted(failures):
            print(f"FAILED: {failure.command}: {failure.rule} {problem}")
    return 1 if any(problems.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
