#!/usr/bin/env python3
"""Fails if the tests have run less than half of the lines of a source file.

    tools/coverage.py --build DIR --reset     before the tests: forget earlier runs
    tools/coverage.py --build DIR [--runtime] after them
    tools/coverage.py --build DIR --service   after the simulator: 85 % of src/server/service

DIR is a build with TN_COVERAGE. A process that is killed counts nothing, so the figures are too
low, if anything. --runtime leaves out tenure-sim, which the runtime's tests do not run.
"""
import argparse
import json
import pathlib
import subprocess
import sys

SHARE_MIN = 0.5
SERVICE_SHARE_MIN = 0.85
SIMULATOR = ("src/sim/", "src/cmd/sim/")
# Sources whose coverage cannot be measured, each with the reason.
UNCOUNTED = {
    "src/cmd/static/static_resolver.c":
        "only the static programs have it (tests/install/static.test.py)",
    "src/common/os/assert.c": "it ends the process before the counts are written",
    "src/common/node_os/shortage.c":
        "it ends the process by _exit() (tests/cluster/faults/system_calls.test.py)",
    "src/server/api/port/api_waiting.c":
        "a node that waits ends by _exit() (tests/cluster/members/founding.test.py)",
    "src/cmd/common/cmd_guard_process.c":
        "the guard ends by _exit() (tests/unit/cmd/common/cmd_guard_test.c)",
    "src/cmd/tenured/daemon_allocator.c":
        "a build with sanitizers has their allocator (tests/cluster/daemon/allocator.test.py)",
    "src/cmd/tenured/daemon_init.c":
        "process 1 ends by _exit() (tests/cluster/daemon/process_one.test.py)",
    "src/cmd/sim/simulate_explore.c": "make explore and make mutants run most of it",
}


def lines_of(source: pathlib.Path, name: str, build: pathlib.Path) -> dict[int, bool]:
    """For each line of the source that has code: was it run?"""
    lines: dict[int, bool] = {}
    for counts in build.glob(f"CMakeFiles/*.dir/{name}.gcda"):
        done = subprocess.run(["gcov", "--json-format", "--stdout", counts], cwd=build,
                              stdout=subprocess.PIPE, text=True, check=True)
        for file in json.loads(done.stdout)["files"]:
            for line in file["lines"] if (build / file["file"]).resolve() == source else ():
                lines[line["line_number"]] = lines.get(line["line_number"]) or line["count"] > 0
    return lines


def has_code(name: str, build: pathlib.Path) -> bool:
    """False for a source that is compiled and has only tables."""
    notes = list(build.glob(f"CMakeFiles/*.dir/{name}.gcno"))
    return not notes or any(name.encode() in one.read_bytes() for one in notes)


def check_service(root: pathlib.Path, build: pathlib.Path) -> int:
    lines = [was_run for source in sorted(root.glob("src/server/service/*.c"))
             for was_run in lines_of(source, source.relative_to(root).as_posix(), build).values()]
    share = sum(lines) / max(len(lines), 1)
    print(f"src/server/service: {sum(lines)} of {len(lines)} lines have run ({share:.1%}); "
          f"{SERVICE_SHARE_MIN:.0%} must")
    return 1 if share < SERVICE_SHARE_MIN else 0


def main() -> int:
    here = pathlib.Path(__file__).resolve().parent.parent
    parser = argparse.ArgumentParser(description="Check that the tests run each source file.")
    parser.add_argument("--root", type=pathlib.Path, default=here, metavar="DIR")
    parser.add_argument("--build", type=pathlib.Path, required=True, metavar="DIR")
    parser.add_argument("--reset", action="store_true", help="forget earlier runs")
    parser.add_argument("--runtime", action="store_true", help="leave out tenure-sim")
    parser.add_argument("--service", action="store_true",
                        help="only src/server/service, as a whole")
    parser.add_argument("--all", action="store_true", help="print the share of each file")
    arguments = parser.parse_args()
    root, build = arguments.root.resolve(), arguments.build.resolve()
    if arguments.reset:
        for counts in build.rglob("*.gcda"):
            counts.unlink()
        return 0
    if arguments.service:
        return check_service(root, build)
    run = total = failed = 0
    for source in sorted(root.glob("src/**/*.c")):
        name = source.relative_to(root).as_posix()
        if name in UNCOUNTED or (arguments.runtime and name.startswith(SIMULATOR)) or \
                not has_code(name, build):
            continue
        lines = lines_of(source, name, build)
        share = sum(lines.values()) / max(len(lines), 1)
        run, total = run + sum(lines.values()), total + len(lines)
        failed += share < SHARE_MIN
        if share < SHARE_MIN or arguments.all:
            print(f"{name}: the tests run {share:.0%} of its lines"
                  + (". Add a test" if share < SHARE_MIN else ""))
    print(f"coverage: {run} of {total} lines ({run / max(total, 1):.1%}), "
          f"{failed} files below {SHARE_MIN:.0%}")
    return 1 if failed or total == 0 else 0


if __name__ == "__main__":
    sys.exit(main())
