#!/usr/bin/env python3
"""Runs every test and counts what they say.

A test program is either build/tests/<stem>_test, built from tests/**/<stem>_test.c, or an
executable script tests/**/<name>.test.sh or .test.py. Both speak TAP: `ok`, `not ok`, a
`# SKIP reason`, a plan `1..N` (several plans add up). The runner trusts nobody: a program that
dies, exits nonzero without a failing line, keeps less than its plan, prints no test at all, takes
too long or leaves processes behind counts as one failure.

Marks, each on a comment line of its own among the first 80 lines of a script or of the C source:
    serial          run alone, after all others
    quiet           depends on short leases: run after the others, with half of the processors idle
    timeout: N      seconds allowed (300 without a mark; more with a sanitizer)
    build: plain    skipped when the build directory is a sanitized one
    needs: TARGET...    what --compile must build for it. A C test needs itself without this mark,
                    and a script needs tenured, tenure and the library of Python's client. Skipped
                    if CMake has left a target out
    packages: NAME...   what --install must get for it, if test_packages.py has less for its kind

A program gets TN_SOURCE_DIR, TN_BUILD_DIR (both absolute), a TMPDIR of its own that is removed
afterwards, no stdin, and a process group of its own. Where namespaces are allowed it also gets a
network of its own, with only a loopback. Its working directory is the source tree. The output of a
program that fails is kept in the build directory, below failed/. test_plan.py has the sets and the
order, and test_disturb.py the ways to provoke races.

The last line is `N passed, N failed, N skipped`; status 1 if any failed or none ran.
"""
import argparse
import dataclasses
import fnmatch
import math
import os
import pathlib
import queue
import re
import resource
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

import changes
import contention
import test_disturb
import test_packages
import test_plan
import test_report

ROOT = pathlib.Path(__file__).resolve().parent.parent
TIMEOUT_SECONDS = 300
REPEATED_COMMENTS_MAX = 8
SANITIZED_SLOWNESS = 4  # at most: for timeouts
DISTURBED_SLOWNESS = 3  # likewise
SANITIZED_COST = 2  # on average, since a script and the kernel compute no slower: for the order
THREAD_SANITIZED_COST = 5  # with less, so many programs run at once that their leases run out
PROCESSORS = len(os.sched_getaffinity(0))
LOAD_OF_PROCESSOR = 1.25  # above 1, so that no processor is idle while a program waits
QUIET_LOAD_OF_PROCESSOR = 0.5
MARKED_LINES = 80
SHOWN_BYTES_MAX = 400_000
LEFT_BEHIND_GRACE_SECONDS = 2.0
# Of the make that called us: a test that builds something is no part of that build.
MAKE_VARIABLES = ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "DESTDIR", "REPEAT", "DISTURB", "VERBOSE")

SCRIPT_TARGETS = ("bin/tenured", "bin/tenure", "python_client")

MARK = re.compile(r"^\s*(?:#|/\*|//|\*)\s*"
                  r"(serial|quiet|timeout:\s*\d+|build:\s*plain|(?:needs|packages):[\w/ .-]+?)"
                  r"\s*(?:\*/)?\s*$")
RESULT = re.compile(r"^(ok|not ok)\b[ \t]*(\d+)?[ \t]*(.*)$")
SKIP = re.compile(r"#\s*skip\b:?[ \t]*(.*)$", re.IGNORECASE)
PLAN = re.compile(r"^1\.\.(\d+)(.*)$")


@dataclasses.dataclass
class Program:
    """One thing to run: what it is called, how to start it, and its marks."""
    name: str
    path: pathlib.Path
    serial: bool = False
    quiet: bool = False
    plain: bool = False
    timeout: int = TIMEOUT_SECONDS
    targets: tuple = SCRIPT_TARGETS
    packages: tuple = test_packages.OF_SCRIPT
    cost: test_plan.Cost = test_plan.Cost()
    command: str = ""  # repeats this run of the program

    def read_marks(self, text_path):
        with open(text_path, errors="replace") as text:
            for _, line in zip(range(MARKED_LINES), text):
                mark = MARK.match(line)
                if not mark:
                    continue
                if mark[1] == "serial":
                    self.serial = True
                elif mark[1] == "quiet":
                    self.quiet = True
                elif mark[1].startswith("needs"):
                    self.targets += tuple(mark[1].split(":")[1].split())
                elif mark[1].startswith("packages"):
                    self.packages += tuple(mark[1].split(":")[1].split())
                elif mark[1].startswith("build"):
                    self.plain = True
                else:
                    self.timeout = int(mark[1].split(":")[1])


@dataclasses.dataclass
class Verdict:
    """What one run of one program amounted to."""
    passed: int = 0
    failed: int = 0
    planned: int = 0
    skips: list = dataclasses.field(default_factory=list)
    problem: str = ""

    def conclude(self):
        """A problem that no failing line stands for is a failure of its own."""
        told = self.passed + self.failed + len(self.skips)
        if not self.problem and told == 0:
            self.problem = "printed no test"
        if not self.problem and told < self.planned:
            self.problem = f"planned {self.planned} tests, reported {told}"
        if self.problem and self.failed == 0:
            self.failed = 1


def read_tap(text):
    """Counts the TAP lines of an output. cmocka writes a skip as `not ok N # SKIP name` and its
    reason, if any, as a plain line before it."""
    verdict = Verdict()
    said = ""
    for line in text.splitlines():
        plan = PLAN.match(line)
        result = RESULT.match(line)
        skip = SKIP.search(line) if plan or result else None
        if plan and plan[1] == "0":
            if skip:
                verdict.skips.append(skip[1] or "no reason given")
        elif plan:
            verdict.planned += int(plan[1])
        elif result and skip:
            name = result[3][: SKIP.search(result[3]).start()].strip(" -")
            parts = [name, skip[1].strip(), said if not name else ""]
            verdict.skips.append(": ".join(p for p in parts if p) or "no reason given")
        elif result and result[1] == "ok":
            verdict.passed += 1
        elif result:
            verdict.failed += 1
        said = line.strip() if not plan and not result else ""
    return verdict


def failures_in(text: str) -> list[str]:
    """The lines of the failed tests, each with the first comments that follow it."""
    lines: list[str] = []
    room = 0
    for line in text.splitlines():
        if line.startswith("not ok") and not SKIP.search(line):
            room = 1 + REPEATED_COMMENTS_MAX
        elif not line.startswith("#"):
            room = 0
        if room > 0:
            lines.append(line)
            room -= 1
    return lines


def discover(source, build):
    """The programs of a tree, built or not, and the built ones whose source is gone."""
    programs = []
    sources = {path.stem: path for path in source.glob("tests/*/**/*_test.c")}
    stale = [path for path in sorted(build.glob("tests/*_test")) if path.name not in sources]
    for name, text in sorted(sources.items()):
        program = Program(str(text.relative_to(source / "tests").with_suffix("")),
                          build / "tests" / name, targets=(f"tests/{name}",),
                          packages=test_packages.OF_C_TEST)
        program.read_marks(text)
        programs.append(program)
    for pattern in ("tests/*/**/*.test.sh", "tests/*/**/*.test.py"):
        for path in sorted(source.glob(pattern)):
            program = Program(str(path.relative_to(source / "tests")), path)
            program.read_marks(path)
            programs.append(program)
    return programs, stale


def sanitizers_of(build):
    cache = build / "CMakeCache.txt"
    text = cache.read_text() if cache.exists() else ""
    found = re.search(r"^TN_SANITIZE:\w+=(.+)$", text, re.MULTILINE)
    return found[1].split(",") if found else []


def cost_factor_of(build: pathlib.Path) -> int:
    sanitizers = sanitizers_of(build)
    return THREAD_SANITIZED_COST if "thread" in sanitizers else SANITIZED_COST if sanitizers else 1


def alive_in_group(group):
    """The commands of the processes of a group that still run; zombies do not."""
    return [process.command for process in test_disturb.all_processes()
            if process.group == group and process.state not in "ZX"]


def kill_group(group):
    try:
        os.killpg(group, signal.SIGKILL)
    except ProcessLookupError:
        pass


def own_network() -> list[str]:
    """The words before a command that give it a network namespace; none if that is not allowed."""
    loopback = ["sh", "-c", 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "sh"]
    as_root = ["unshare", "--net", *loopback]
    as_user = ["unshare", "--user", "--map-current-user", "--keep-caps", "--net", *loopback,
               "setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    for words in (as_root, as_user) if shutil.which("unshare") else ():
        if subprocess.run([*words, "true"], capture_output=True, check=False).returncode == 0:
            return words
    print("network namespaces are not allowed here, so the tests share this machine's loopback")
    return []


def wait_with_usage(process: subprocess.Popen[bytes], timeout: float) -> tuple[bool, float]:
    """Returns whether the program has ended in time, and the processor seconds that it has used."""
    is_late = threading.Event()

    def end() -> None:
        is_late.set()
        kill_group(process.pid)

    timer = threading.Timer(timeout, end)
    timer.daemon = True
    timer.start()
    _, status, usage = os.wait4(process.pid, 0)
    timer.cancel()
    process.returncode = os.waitstatus_to_exitcode(status)
    return not is_late.is_set(), usage.ru_utime + usage.ru_stime


def end_of(process):
    """What was wrong with the end of a program, or nothing."""
    status = process.returncode
    patience = time.monotonic() + LEFT_BEHIND_GRACE_SECONDS
    while (left := alive_in_group(process.pid)) and time.monotonic() < patience:
        time.sleep(0.05)
    if left:
        kill_group(process.pid)
    if status < 0:
        return f"died of {signal.Signals(-status).name}"
    if status > 0:
        return f"exited with status {status}"
    if left:
        return f"left processes behind: {' '.join(sorted(left))}"
    return ""


class Runner:
    """Runs programs on a few threads and keeps the totals; all printing is under one lock."""

    def __init__(self, source, build, until_failure=False, patience=math.inf, verbose=True):
        self.verbose = verbose
        self.until_failure = until_failure
        self.patience = patience
        self.source = source
        self.build = build
        self.lock = threading.Lock()
        self.running = set()
        self.stopping = False
        self.ended = queue.SimpleQueue()  # has the program of each thread that has ended
        self.started = []  # the programs of the threads that have not
        self.costs = {}  # measured, of the programs that have passed
        self.meter = contention.Meter()
        self.prefix = own_network()
        self.slowness = SANITIZED_SLOWNESS if sanitizers_of(self.build) else 1
        self.passed = self.failed = self.skipped = 0
        self.failures = []  # lines that are repeated at the end of the run
        self.commands = set()  # that repeat the failed programs
        self.layers = test_report.Layers()
        self.progress = test_report.Progress(0)

    def run(self, program):
        scratch = tempfile.mkdtemp(prefix="tn-")
        environment = dict(os.environ, CMOCKA_MESSAGE_OUTPUT="TAP", TMPDIR=scratch,
                           TN_SOURCE_DIR=str(self.source), TN_BUILD_DIR=str(self.build))
        environment.setdefault("TSAN_OPTIONS",
                               f"suppressions={self.source / 'tools' / 'tsan.supp'}")
        for name in MAKE_VARIABLES:
            environment.pop(name, None)
        started = time.monotonic()
        try:
            with tempfile.TemporaryFile() as output:
                problem, used = self.run_into(program, environment, output)
                output.seek(0)
                text = output.read().decode(errors="replace")
        finally:
            shutil.rmtree(scratch, ignore_errors=True)
        verdict = read_tap(text)
        verdict.problem = problem
        verdict.conclude()
        seconds = time.monotonic() - started
        if verdict.passed and not verdict.failed:
            self.costs[program.name] = contention.without_waiting(
                test_plan.Cost(seconds, used), self.meter.stretch_of_last(seconds))
        self.report(program, verdict, text, seconds)

    def run_into(self, program, environment, output):
        with self.lock:
            if self.stopping:
                return "interrupted", 0
            if not os.access(program.path, os.X_OK):
                return "cannot be started: it is missing or not executable", 0
            try:
                process = subprocess.Popen(
                    [*self.prefix, str(program.path)], stdin=subprocess.DEVNULL, stdout=output,
                    stderr=subprocess.STDOUT, cwd=self.source, env=environment,
                    start_new_session=True)
            except OSError as error:
                return f"cannot be started: {error.strerror}", 0
            self.running.add(process.pid)
        timeout = min(program.timeout * self.slowness, self.patience)
        is_in_time, used = wait_with_usage(process, timeout)
        problem = end_of(process) if is_in_time else f"took longer than {timeout} s"
        self.running.discard(process.pid)
        return problem, used

    def report(self, program, verdict, text, seconds):
        skips = len(verdict.skips)
        with self.lock:
            self.passed += verdict.passed
            self.failed += verdict.failed
            self.skipped += skips
            self.stopping |= self.until_failure and verdict.failed > 0
            word = "FAILED" if verdict.failed else "ok"
            counts = test_report.Counts(verdict.passed, verdict.failed, skips)
            self.layers.add(program.name, counts)
            self.progress.erase()
            if self.verbose or verdict.failed or skips:
                print(f"{word:6} {program.name:44} {seconds:7.2f} s  {counts}")
            for reason in verdict.skips:
                print(f"       skipped: {reason}")
            if verdict.failed:
                self.show(program, verdict.problem, text)
                self.failures += [f"{program.name}: {line}"
                                  for line in failures_in(text) or [verdict.problem]]
                self.commands.add(program.command)
            self.progress.advance(1)
            sys.stdout.flush()

    def show(self, program, problem, text):
        (self.build / "failed").mkdir(exist_ok=True)
        prefix = f"{program.path.name}-{time.strftime('%Y%m%d-%H%M%S')}-"
        file, kept = tempfile.mkstemp(".log", prefix, self.build / "failed")
        with open(file, "w") as log:
            log.write(f"{text}{problem}\n")
        print(f"---- output of {program.path}, kept in {kept}")
        if len(text) > SHOWN_BYTES_MAX:
            print(f"(the last {SHOWN_BYTES_MAX} of {len(text)} characters)")
            text = text[-SHOWN_BYTES_MAX:]
        print(text.rstrip("\n"))
        print(f"---- end of {program.name}{': ' + problem if problem else ''}")

    def stop(self):
        """Ends what runs and lets nothing else start."""
        with self.lock:
            self.stopping = True
            for group in self.running:
                kill_group(group)
        self.wait(10)  # they end what they tell of the tests
        self.progress.erase()

    def wait(self, seconds=None):
        """For the threads. An interrupted join() would take a thread for ended that is not."""
        try:
            while self.started:
                self.started.remove(self.ended.get(timeout=seconds))
        except queue.Empty:
            pass

    def skip(self, program, reason):
        with self.lock:
            self.skipped += 1
            self.layers.add(program.name, test_report.Counts(skipped=1))
            print(f"{'skip':6} {program.name:44} {reason}")

    def run_all(self, programs, jobs):
        """The ordinary programs, then the quiet ones, then the serial ones."""
        processors = len(os.sched_getaffinity(0))
        self.progress = test_report.Progress(len(programs))
        self.progress.advance(0)
        self.run_together([p for p in programs if not p.quiet and not p.serial], jobs,
                          processors * LOAD_OF_PROCESSOR)
        self.run_together([p for p in programs if p.quiet and not p.serial], jobs,
                          max(1, processors * QUIET_LOAD_OF_PROCESSOR))
        self.run_together([p for p in programs if p.serial], 1, 0)
        self.progress.erase()

    def summarize(self) -> None:
        if self.passed + self.failed == 0:
            print("no test ran")
        for line in self.layers.lines() + self.failures:
            print(line)
        for command in sorted(self.commands):
            print(f"to repeat: {command}")
        print(f"{self.passed} passed, {self.failed} failed, {self.skipped} skipped", flush=True)

    def run_together(self, programs: list[Program], jobs: int, capacity: float) -> None:
        """At most `jobs` at a time, the longest first, so that none is left for the end."""
        def work(program: Program) -> None:
            try:
                self.run(program)
            except Exception:  # of the runner itself: the program must not count as passed
                with self.lock:
                    self.failed += 1
                raise
            finally:
                self.ended.put(program)

        waiting = sorted(programs, key=lambda p: (-p.cost.seconds, -p.timeout))
        while waiting and not self.stopping:
            index = test_plan.next_to_start([p.cost for p in waiting],
                                            [p.cost for p in self.started], capacity)
            if index is None or len(self.started) >= jobs:
                self.started.remove(self.ended.get())
                continue
            self.started.append(waiting.pop(index))
            threading.Thread(target=work, args=(self.started[-1],), daemon=True).start()
        self.wait()


def selected(name, pattern):
    if not pattern:
        return True

    def matches(word: str) -> bool:
        return fnmatch.fnmatch(name, word) if "*" in word else word in name

    words = pattern.split()
    return any(matches(word) for word in words) and \
        not any(word.startswith("^") and matches(word[1:]) for word in words)


def left_out_of(build: pathlib.Path) -> dict[str, str]:
    """The targets for which CMake has not found a library, each with the reason."""
    path = build / "left_out.txt"
    rows = [line.split(": ", 1) for line in path.read_text().splitlines()] if path.exists() else []
    return {target: reason for targets, reason in rows for target in targets.split()}


def compile_for(programs: list[Program], build: pathlib.Path) -> bool:
    """Builds what these programs need, and nothing else."""
    targets = sorted({target for program in programs for target in program.targets})
    jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL")
    command = ["ninja", "-C", str(build), *(["-j", jobs] if jobs else []), *targets]
    return not targets or subprocess.call(command) == 0


def sets_of(programs: list[Program], source: pathlib.Path, wanted: list[str]) -> dict[str, str]:
    """The set of each program. The history is read only if that can change the choice."""
    sets = test_plan.read_sets(source, [program.name for program in programs])
    for program in programs:
        if program.plain and sets[program.name] == "ci-asan":
            sets[program.name] = "ci"  # no sanitizer can run it
    inputs = test_plan.read_inputs(source, sets)
    if inputs and ("ci" in wanted) != ("long" in wanted):
        for name in test_plan.with_unchanged_inputs(inputs, changes.since_last_release(source)):
            print(f"{name} is in the set long: its inputs are as in the last release")
            sets[name] = "long"
    return sets


def store_times(programs: list[Program], source: pathlib.Path, builds: list[pathlib.Path]) -> int:
    """A program that these builds have not run keeps its figures."""
    measured = {name: cost.slowed(1 / cost_factor_of(build)) for build in builds
                for name, cost in test_plan.read_costs(build / "times.txt").items()}
    if not measured:
        print(f"no test has passed in {' or '.join(map(str, builds))}. Run .ci/run or make test")
        return 1
    costs = {**test_plan.read_costs(source / "tests/times.txt"), **measured}
    names = {program.name for program in programs}
    test_plan.write_costs(source, {name: costs[name] for name in names & set(costs)})
    print(f"tests/times.txt: {len(names & set(measured))} of {len(names)} programs were measured")
    return 0


def command_for(program: Program, arguments: argparse.Namespace) -> str:
    """Runs only this program, in the same way and from the same working directory."""
    words = ["python3", os.path.relpath(__file__), "--only", program.name]
    for name, default in (("source", ROOT), ("build", ROOT / "build")):
        path = getattr(arguments, name)
        words += [f"--{name}", str(path)] if path.resolve() != default else []
    words += ["--compile"] if arguments.compile else []
    words += ["--repeat", str(arguments.repeat)] if arguments.repeat > 1 else []
    words += ["--patience", str(arguments.patience)] if arguments.patience < math.inf else []
    words += ["--disturb", *arguments.disturb] if arguments.disturb else []
    return shlex.join(words)


def parse_arguments():
    parser = argparse.ArgumentParser(description="Run the tests of tenure.")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build", metavar="DIR")
    parser.add_argument("--source", type=pathlib.Path, default=ROOT, metavar="DIR")
    parser.add_argument("--only", metavar="PATTERN",
                        help="part of a program's name, or a pattern with *; or several. One "
                        "that begins with ^ takes programs out again")
    parser.add_argument("--set", choices=test_plan.SETS, action="append",
                        help="only the programs of this set (tests/sets.txt); may be repeated")
    parser.add_argument("--store-times", type=pathlib.Path, nargs="+", metavar="DIR",
                        help="run nothing, and copy the times of earlier runs in these build "
                        "directories into tests/times.txt; the last directory has priority")
    parser.add_argument("--list", action="store_true",
                        help="run nothing, and print the chosen programs with their sets")
    parser.add_argument("--install", action="store_true",
                        help="run nothing, and install the packages that the chosen programs need")
    parser.add_argument("--compile", action="store_true",
                        help="first build what the chosen programs need")
    parser.add_argument("--repeat", type=int, default=1, metavar="N",
                        help="run each program N times; each run must pass")
    parser.add_argument("--disturb", choices=test_disturb.KINDS, nargs="+", action="extend",
                        default=[], help="provoke races: keep a processor busy, use only one, or "
                        "stop the programs at random times for up to 300 ms")
    parser.add_argument("--verbose", action="store_true", help="print a line for each program")
    parser.add_argument("--jobs", type=int, default=6 * PROCESSORS, metavar="N",
                        help="most programs at a time; their loads may allow fewer")
    parser.add_argument("--until-failure", action="store_true",
                        help="start no further program once one has failed")
    parser.add_argument("--patience", type=float, default=math.inf, metavar="SECONDS",
                        help="for each program, if it may take longer than that")
    return parser.parse_args()


def interrupt(_signal, _frame):
    raise KeyboardInterrupt


def main():
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, interrupt)
    runner = Runner(arguments.source.resolve(), arguments.build.resolve(),
                    arguments.until_failure, arguments.patience, arguments.verbose)
    runner.slowness *= DISTURBED_SLOWNESS if arguments.disturb else 1
    resource.setrlimit(resource.RLIMIT_CORE, (0, resource.getrlimit(resource.RLIMIT_CORE)[1]))
    programs, stale = discover(runner.source, runner.build)
    for path in stale:
        print(f"stale: {path} has no source any more; not run")
    wanted = arguments.set or test_plan.SETS
    try:
        if arguments.store_times:
            return store_times(programs, runner.source, arguments.store_times)
        sets = sets_of(programs, runner.source, wanted)
        programs = [p for p in programs
                    if selected(p.name, arguments.only) and sets[p.name] in wanted]
        if arguments.install:
            test_packages.install(runner.source, {p.name: p.packages for p in programs})
            return 0
        costs = test_plan.read_costs(runner.source / "tests/times.txt")
    except test_plan.BadPlan as why:
        print(f"{why}\n0 passed, 1 failed, 0 skipped")
        return 1
    factor = cost_factor_of(runner.build)
    for program in programs:
        program.cost = costs.get(program.name, program.cost).slowed(factor)
        program.command = command_for(program, arguments)
    if arguments.list:
        print("".join(f"{sets[p.name]:8}{p.name}\n" for p in programs), end="")
        return 0
    if sanitizers_of(runner.build):
        for program in programs:
            if program.plain:
                runner.skip(program, "only for a build without sanitizers")
        programs = [p for p in programs if not p.plain]
    for target, reason in left_out_of(runner.build).items():
        for program in programs:
            if target in program.targets:
                runner.skip(program, reason)
        programs = [p for p in programs if target not in p.targets]
    if arguments.compile and not compile_for(programs, runner.build):
        print("the build has failed\n0 passed, 1 failed, 0 skipped")
        return 1
    try:
        with test_disturb.disturbed(arguments.disturb, runner.running.copy):
            runner.run_all(programs * arguments.repeat, max(1, arguments.jobs))
    except KeyboardInterrupt:
        runner.stop()
        print("interrupted")
        runner.failed += 1
    if runner.build.is_dir() and not arguments.disturb:
        test_plan.add_measured(runner.build, runner.costs)
    runner.summarize()
    return 1 if runner.failed or runner.passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main())
