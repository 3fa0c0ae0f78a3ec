#!/usr/bin/env python3
"""The commands of README.md do what the page says.

Each line of each block of code needs a row in STEPS, so a new command fails until it has one.

    shell commands   typed as printed, in the page's order, into one bash. It has a network and
                     process ids of its own, and an empty folder with a link to the built programs
    the crontab line of cron_job.md: typed without its five times, with
                     the built tenure and a job that prints
    the first block  of write_keys.md: typed after those, so that they also try the store
    the C program    compiled and run by election.test.py
    the state machine  its lines are those of examples/counter.c, which examples.test.sh runs
    tenure-sim       run by tests/scenarios/origins.test.py
    make TARGET      not run, as it would build, run this test again or install into the machine.
                     The Makefile must have each target that the page names, also outside the
                     blocks. programs.test.py runs the script of `make run`

Usage: readme.test.py [SERVER]. SERVER is a program that takes the place of build/bin/tenured.
"""
# quiet
import dataclasses
import os
import pathlib
import re
import shutil
import sys
import tempfile

import terminal
from terminal import PATIENCE, cluster, tap


@dataclasses.dataclass
class Step:
    line: str  # a pattern for the beginning of the line
    prints: str = ""  # a pattern for its output, which may come later
    until: str = ""  # a command that succeeds when a reader would type the next line


STEPS = [
    Step(r"tenured .*&", until="curl -sf localhost:2379/readyz"),
    Step(r"sleep "),
    Step(r"tenure lock nightly .*&", r"^token [1-9]"),
    Step(r"sleep "),
    Step(r"tenure who ", r"nightly.*token [1-9]"),
    Step(r"tenure lock nightly -- echo ", r"^my turn"),
    Step(r"0 3 \* \* \* ", r"\Athe job runs\nthe second one: 3\n\Z"),
    Step(r"tenure put "),
    Step(r"tenure get ", r"\A100\n?\Z"),
    Step(r"tenure watch .*&",
         until="curl -s localhost:2379/metrics | grep '^etcd_debugging_mvcc_watcher_total 1'"),
    Step(r"id=\$\(tenure lease grant "),
    Step(r"printf .*\| tenure txn", r"/owner.*me"),  # printed by the watch
    Step(r"kill %%"),
]
SERVER_MESSAGE = re.compile(r"^\d{4}-\d\d-\d\d.*\n", re.MULTILINE)
suite = tap.Suite()


def check_line(shell, line, step):
    shell.clear()
    status = shell.type(as_cron_jobs(line) if line[0].isdigit() else line)
    holds = status == 0 and cluster.wait_for(
        lambda: re.search(step.prints, SERVER_MESSAGE.sub("", shell.printed()), re.M), PATIENCE)
    if holds and step.until:
        holds = shell.wait_until(step.until)
    return suite.check(name_of(line), holds, f"status {status}, expected {step}\n{shell.printed()}")


def name_of(line):
    return line.partition(" #")[0].strip()


def as_cron_jobs(line):
    """Runs a crontab line twice, as if on two machines. The second starts once the job has run."""
    command = line.split(None, 5)[5].replace("/usr/local/bin/tenure", "build/bin/tenure")
    command = command.replace("/usr/local/bin/backup", "sh -c 'echo the job runs; touch ran'")
    return (f"{command} & for _ in $(seq 300); do [ -e ran ] && break; sleep 0.1; done; "
            f'{command}; echo "the second one: $?"')


def check_make(page):
    makefile = (cluster.SOURCE / "Makefile").read_text()
    targets = set(re.findall(r"^([a-z]+):", makefile, re.MULTILINE))
    named = set(re.findall(r"(?:^|`)make ([a-z]+)", page, re.MULTILINE))
    suite.check("the Makefile has each target", named and named <= targets, sorted(named - targets))


def check_excerpt(page):
    counter = (cluster.SOURCE / "examples/counter.c").read_text()
    excerpt = re.search(r"(?s)## Replicate a state machine.*?```c\n(.*?)```", page)[1]
    missing = [line for line in excerpt.splitlines() if line != "..." and line not in counter]
    suite.check("the state machine is that of the counter", not missing, missing)


def check_blocks(page, folder):
    (folder / "build/bin").mkdir(parents=True)
    (folder / "build/bin/tenure").symlink_to(cluster.TENURE)
    (folder / "build/bin/tenured").symlink_to(os.path.abspath([cluster.TENURED, *sys.argv[1:]][-1]))
    examples = terminal.EXAMPLE.findall(re.sub(r"(?s)## Elect a leader in C.*?\n## Play", "", page))
    lines = [line for commands, _ in examples for line in commands.splitlines()
             if not line.startswith(("make ", "tenure-sim "))]
    guide = (cluster.SOURCE / "docs/guides/cron_job.md").read_text()
    lines.append(re.search(r"(?m)^0 3 \* \* \* .*", guide)[0])
    guide = (cluster.SOURCE / "docs/guides/write_keys.md").read_text()
    lines += terminal.EXAMPLE.search(guide)[1].splitlines()
    shown = {commands.splitlines()[-1]: output for commands, output in examples if output}
    shell = terminal.Shell(folder)
    shell.type(re.search(r"(?m)^make && (PATH=.*)", page)[1])
    unused = list(STEPS)
    for line in lines:
        step = next((step for step in unused if re.match(step.line, line)), None)
        if step is None:
            suite.check(name_of(line), False, "add a row for this line to STEPS")
            return
        unused.remove(step)
        if not check_line(shell, line, step):
            return  # later lines build on this one
        if line in shown and not sys.argv[1:]:  # another server may have other defaults
            printed = shell.output.read_text()
            suite.check("the example prints what the page shows, and no warning",
                        terminal.is_as_shown(printed, shown[line]), printed)
    suite.check("each step is in the page", not unused, unused)
    ending = re.search(r"`(kill [^`]*)` ends the server", page)[1]
    shell.type(ending)
    suite.check(ending, cluster.wait_for(
        lambda: shell.type("curl -s localhost:2379/livez") == 7, PATIENCE), shell.printed())


def main():
    terminal.enter()
    page = (cluster.SOURCE / "README.md").read_text()
    check_make(page)
    check_excerpt(page)
    folder = pathlib.Path(tempfile.mkdtemp())
    try:
        check_blocks(page, folder)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    return suite.finish()


sys.exit(main())
