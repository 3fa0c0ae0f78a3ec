#!/usr/bin/env python3
"""Put faults into the code, one at a time, and show that a test notices each.

A fault is a patch, tests/faults/NAME.patch. Its first lines say what it breaks and who notices:

    # fault: a restarted node forgets its ceiling, and fencing tokens begin anew
    # test: node_identity_test                       this program of tools/test.py must fail
    # seeds: --workload log --seed 1 --seeds 200     or: a run of tenure-sim must find a violation
    # breaks: inv.L11, F1                            of one of these rules

If a patch has a test and seeds, both must notice it. The seeds stop at the first one that breaks a
named rule, and that seed must pass without the fault. Any other failure is no find. In place of a
rule, "# breaks:" may name the source file whose assertion must fail, or "crash" for a segmentation
fault. A line "# guard:" names the code that makes a fault harmless in a whole node, so that no seed
can find it. A line "# source:" names the published report of a bug in another system, of which the
patch is the closest analogue.

`--draw N` draws N faults instead: a statement that is left out, a condition that is turned round, a
comparison that is off by one, in the folders of DRAWN_TESTS. They follow from --seed, and
--only chooses their sources. For each, the simulator runs, then the tests named like the source,
then the others of DRAWN_TESTS, until one fails.

The sources are copied to build/faults, and only what the tests need is built there. The status is 1
if nothing notices a fault, or if a patch no longer applies.
"""
import argparse
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator

import test as runner

ROOT = pathlib.Path(__file__).resolve().parent.parent
PATCHES = ROOT / "tests" / "faults"
SECONDS_MAX = 900
PATIENCE = 60  # a fault may make a test hang; without one none takes so long

# What looks at drawn faults, beside the tests that are named like the source.
DRAWN_TESTS = {
    "src/node/replica": ["--workload log --seed 1 --seeds 60", "unit/*_test", "sim/*_test",
                         "node/*_test"],
    "src/server/locks": ["unit/*_test", "sim/*_test", "node/*_test"],
    "src/client/protocol": ["unit/*_test", "sim/*_test", "node/*_test"],
    "src/node/runtime": ["node/*_test"],
    "src/server/service": ["--workload store --seed 1 --seeds 300", "unit/server/service/*_test",
                           "node/etcd*_test"],
}
OPERATORS = [
    (r" < ", " <= "), (r" <= ", " < "), (r" > ", " >= "), (r" >= ", " > "),
    (r" == ", " != "), (r" != ", " == "), (r" && ", " || "), (r" \|\| ", " && "),
    (r" \+ 1\b", ""), (r" - 1\b", ""), (r"\btrue\b", "false"), (r"\bfalse\b", "true"),
]
STATEMENT = re.compile(r"^\s+[\w>*().\-\[\]]+( [-+|&]?= .*|\(.*\)|\+\+|--);$")


def run(command, **options):
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


def pattern_of(test):
    """The pattern that tools/test.py finds this test by, and no other whose name ends like it."""
    return test if "/" in test else "*/" + test


def read_failures(lines: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The seed and the rule of each failure in the output of a campaign."""
    ending = "crash"
    for line in lines:
        if found := re.match(r"seed (\d+): (.+?) broken at ", line):
            yield found[1], found[2]
        elif found := re.search(r"assertion failed: .*?(\w+\.[ch]):\d+\)$", line):
            ending = found[1]
        elif found := re.match(r"the seed that ran: (\d+)", line):
            yield found[1], ending


def find_seed(simulator: pathlib.Path, options: str, rules: list[str] | None) -> str | None:
    """The options that run only the first seed that breaks one of the rules, or None. Without
    rules any failure counts, and all options are returned for a failure that names no seed."""
    command = ["timeout", "--foreground", "--signal=KILL", str(SECONDS_MAX), str(simulator),
               "run", *options.split()]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        for seed, rule in read_failures(process.stdout or ()):
            if rules is None or rule in rules:
                process.send_signal(signal.SIGALRM)  # timeout then kills the simulator at once
                others = re.sub(r"--seeds? \d+", "", options).split()
                return " ".join([*others, "--seed", seed])
            print(f"    no find: seed {seed} breaks {rule}", flush=True)
    return options if rules is None and process.returncode != 0 else None


class Workshop:
    """A copy of the sources, with a build directory in it: so ccache knows what is unchanged."""

    def __init__(self, tree):
        self.tree = tree
        self.build = tree / "build"
        self.sound = set()
        os.environ.update(CCACHE_BASEDIR=str(tree), CCACHE_NOHASHDIR="1")
        names = run(["git", "ls-files", "-z"], cwd=ROOT).stdout.split("\0")
        names = [name for name in names if name and (ROOT / name).is_file()]
        for name in names:
            self.restore(name)
        for folder in ("include", "src", "tests"):
            for path in (tree / folder).rglob("*"):
                if path.is_file() and path.relative_to(tree).as_posix() not in names:
                    path.unlink()
        options = ["-DTN_ACROSS_FILES=OFF", "--log-level=WARNING"]
        if shutil.which("ccache"):
            options.append("-DCMAKE_C_COMPILER_LAUNCHER=ccache")
        done = run(["cmake", "--preset", "release", "-B", str(self.build), *options], cwd=self.tree)
        if done.returncode != 0:
            sys.exit("cmake fails:\n" + done.stdout[-2000:] + done.stderr)

    def restore(self, name):
        """Copy a file if it differs, so that only what changed is built."""
        made = self.tree / name
        content = (ROOT / name).read_bytes()
        if not made.is_file() or made.read_bytes() != content:
            made.parent.mkdir(parents=True, exist_ok=True)
            made.write_bytes(content)
            shutil.copymode(ROOT / name, made)

    def compile(self, test):
        """Build what this test needs. Returns the error text, or None."""
        targets = {"bin/tenure-sim"} if test.startswith("--") else \
            {target for program in runner.discover(self.tree, self.build)[0]
             if runner.selected(program.name, pattern_of(test)) for target in program.targets}
        if not targets:
            sys.exit(f"there is no test {test}")
        done = run(["ninja", "-C", str(self.build), *targets])
        return None if done.returncode == 0 else done.stdout[-1500:]

    def find_failure(self, test, rules=None):
        """The program that fails, or the run of the simulator that finds a violation. Or None."""
        if test.startswith("--"):
            return find_seed(self.build / "bin/tenure-sim", test, rules)
        command = [sys.executable, "tools/test.py", "--build", str(self.build), "--only",
                   pattern_of(test), "--until-failure", "--patience", str(PATIENCE)]
        try:
            done = run(command, cwd=self.tree, timeout=SECONDS_MAX)
        except subprocess.TimeoutExpired:
            return test
        if re.search(r"^0 passed, 0 failed", done.stdout, re.M):
            sys.exit(f"the test {test} can't run here:\n{done.stdout}")
        failed = re.search(r"^FAILED +(\S+)", done.stdout, re.M)
        return None if done.returncode == 0 else failed[1] if failed else test

    def is_sound(self, test):
        """Does it pass without a fault?"""
        if test not in self.sound and self.compile(test) is None and \
                self.find_failure(test) is None:
            self.sound.add(test)
        return test in self.sound


class Fault:
    """A patch and what its first lines say."""

    def __init__(self, path):
        text = path.read_text()
        heads = re.findall(r"^# (\w+): (.*)$", text, re.M)
        self.name = path.stem
        self.path = path
        self.tests = [value for key, value in heads if key in ("test", "seeds")]
        if "fault" not in dict(heads) or not self.tests:
            sys.exit(f"{path}: it needs a line \"# fault: ...\" and a line \"# test: ...\"")
        self.rules = [rule for key, value in heads if key == "breaks" for rule in value.split(", ")]
        if bool(self.rules) != ("seeds" in dict(heads)):
            sys.exit(f"{path}: it needs both \"# seeds: ...\" and \"# breaks: RULE\", or neither")
        self.files = re.findall(r"^\+\+\+ b/(\S+)", text, re.M)

    def put_in(self, workshop):
        done = run(["patch", "-p1", "--batch", "--no-backup-if-mismatch", "-i", str(self.path)],
                   cwd=workshop.tree)
        return None if done.returncode == 0 else "the patch no longer applies: " + done.stdout


class Drawn:
    """One line of the sources, changed."""

    def __init__(self, name, number, before, after):
        folder, file = "/".join(name.split("/")[:3]), name.rsplit("/", 1)[1]
        words = file[:-len(".c")].split("_")
        parts = [words, words[1:], words[:2], words[:1]]
        named = ["*/" + "_".join(part) + "*_test" for part in parts if part]
        named = [test for test in named if any((ROOT / "tests").rglob(test + ".c"))]
        self.tests = sorted(named[:1] + DRAWN_TESTS[folder], key=lambda test: test[:2] != "--")
        self.name = f"{name}:{number + 1}"
        self.rules = None
        self.files, self.number, self.before, self.after = [name], number, before, after

    def put_in(self, workshop):
        path = workshop.tree / self.files[0]
        lines = path.read_text().split("\n")
        lines[self.number] = self.after
        path.write_text("\n".join(lines))

    def __str__(self):
        return f"    - {self.before.strip()}\n    + {self.after.strip() or '(nothing)'}"


def changes_of(line):
    """What may become of a line of code."""
    if re.match(r"^(#|/?\s*\*|\S)", line) or "tn_assert" in line or "/*" in line:
        return []
    made = [re.sub(pattern, other, line, count=1) for pattern, other in OPERATORS
            if re.search(pattern, line)]
    if STATEMENT.match(line) and line.count("(") == line.count(")"):
        made.append("    ;")
    condition = re.match(r"^(\s+)if \((.*)\) \{$", line)
    if condition:
        made.append(f"{condition[1]}if (!({condition[2]})) {{")
    return made


def draw(count, seed, only):
    """`count` faults, at most one a line; those that do not compile are left out later."""
    places = []
    for folder in DRAWN_TESTS:
        for path in sorted((ROOT / folder).rglob("*.c")):
            name = path.relative_to(ROOT).as_posix()
            for number, line in enumerate(path.read_text().split("\n")):
                if changes_of(line) and re.search(only, f"{name}:{number + 1}"):
                    places.append((name, number, line))
    chance = random.Random(seed)
    return [Drawn(name, number, line, chance.choice(changes_of(line)))
            for name, number, line in chance.sample(places, min(count, len(places)))]


def find_test(workshop, fault):
    """What came of it: a text, and whether it is as it should be (None: it says nothing). And the
    tests that have failed."""
    failures = []
    try:
        trouble = fault.put_in(workshop)
        if trouble is not None:
            return trouble, False, []
        for test in fault.tests:
            trouble = workshop.compile(test)
            if trouble is not None:
                return ("does not compile", None, []) if isinstance(fault, Drawn) else \
                    (trouble, False, [])
            failed = workshop.find_failure(test, fault.rules)
            if failed is not None:
                failures.append(failed)
                if isinstance(fault, Drawn):
                    break
            elif isinstance(fault, Fault):
                return f"NOT NOTICED BY {test}", False, []
        verdict = "noticed by " + " and ".join(failures) if failures else "NO TEST FAILS"
        return verdict, bool(failures), failures
    finally:
        for name in fault.files:
            workshop.restore(name)


def try_out(workshop, fault):
    verdict, right, failures = find_test(workshop, fault)
    for failed in failures:
        if not workshop.is_sound(failed):
            return f"{failed} FAILS ALSO WITHOUT THE FAULT", False
    return verdict, right


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default=str(ROOT / "build"), help="the build directory")
    parser.add_argument("--only", default="", help="only those whose names match this expression")
    parser.add_argument("--draw", type=int, default=0, metavar="N", help="draw N faults")
    parser.add_argument("--seed", type=int, default=1, help="of the draw")
    parser.add_argument("--part", type=int, nargs=2, default=(1, 1), metavar=("K", "N"),
                        help="only the Kth of N equal parts")
    arguments = parser.parse_args()
    faults = draw(2 * arguments.draw, arguments.seed, arguments.only) if arguments.draw else \
        [Fault(p) for p in sorted(PATCHES.glob("*.patch"))]
    faults = [f for f in faults if re.search(arguments.only, f.name)]
    faults = faults[arguments.part[0] - 1::arguments.part[1]]
    workshop = Workshop(pathlib.Path(arguments.build).resolve() / "faults")
    tried = noticed = 0
    for fault in faults:
        begin = time.monotonic()
        verdict, right = try_out(workshop, fault)
        print(f"{fault.name:<42} {time.monotonic() - begin:6.1f} s  {verdict}", flush=True)
        if right is None:
            continue
        if not right and isinstance(fault, Drawn):
            print(fault, flush=True)
        tried += 1
        noticed += right
        if tried == arguments.draw:
            break
    print(f"{noticed} of {tried} faults are noticed")
    return 0 if noticed == tried else 1


if __name__ == "__main__":
    sys.exit(main())
