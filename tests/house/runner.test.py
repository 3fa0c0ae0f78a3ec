#!/usr/bin/env python3
"""The test runner, tested with programs that behave and programs that do not.

Each case is a small tree of its own with fake test programs (shell scripts, where a built one is
needed too), and tells what the runner must print as its last line, its status, and perhaps a
text that must appear.
"""
import os
import pathlib
import pty
import subprocess
import sys
import tempfile
import time

import tap

SOURCE = pathlib.Path(__file__).resolve().parent.parent.parent
RUNNER = SOURCE / "tools" / "test.py"

GOOD = "{ echo 1..2; echo 'ok 1 - a'; echo 'ok 2 - b'; }"  # one command, as it follows &&
NINJA = "rule touch\n  command = touch $out\n" + "\n".join(
    f"build {target}: touch"
    for target in ("bin/tenure", "bin/tenured", "python_client", "more", "other"))
CMOCKA_SKIP = "echo 1..2; echo 'ok 1 - a'; echo 'no loop devices'; echo 'not ok 2 # SKIP b'"
# Ends after two pauses. It is in another session than the program that has started it.
AWAIT_PAUSES = ("setsid --wait sh -c 'n=0; trap \"n=\\$((n + 1))\" CONT; for i in $(seq 300); do "
                "test $n -ge 2 && exit; sleep 0.05; done; exit 1'")
# Finds the runner's child that spins.
SPINNER = ("grep -l 'getppi[d]' $(grep -ls \"^PPid:.$PPID$\" /proc/[0-9]*/status | "
           "sed s/status/cmdline/)")

# name, {file: body}, runner's arguments, last line, status, text that must appear
CASES = [
    ("counts_every_line_of_a_good_program", {"a.test.sh": GOOD}, ["--verbose"],
     "2 passed, 0 failed, 0 skipped", 0, "unit/a.test.sh"),
    ("counts_built_programs_too", {"good_test": GOOD, "b.test.sh": GOOD}, ["--verbose"],
     "4 passed, 0 failed, 0 skipped", 0, "unit/good_test"),
    ("counts_each_failing_line_and_shows_the_output",
     {"a.test.sh": "echo 1..2; echo 'not ok 1 - a'; echo '# seen 7'; echo 'not ok 2 - b'; exit 2"},
     [], "0 passed, 2 failed, 0 skipped", 1, "# seen 7"),
    ("counts_a_failing_line_of_a_program_that_exits_with_0",
     {"a.test.sh": "echo 1..1; echo 'not ok 1 - a'"}, [], "0 passed, 1 failed, 0 skipped", 1, ""),
    ("counts_a_death_by_signal", {"a.test.sh": "echo 'ok 1 - a'; kill -SEGV $$"}, [],
     "1 passed, 1 failed, 0 skipped", 1, "died of SIGSEGV"),
    ("counts_a_status_without_a_failing_line", {"a.test.sh": GOOD + "; exit 3"}, [],
     "2 passed, 1 failed, 0 skipped", 1, "exited with status 3"),
    ("counts_a_program_that_prints_no_test", {"a.test.sh": "echo hello"}, [],
     "0 passed, 1 failed, 0 skipped", 1, "printed no test"),
    ("counts_a_plan_that_is_not_kept", {"a.test.sh": "echo 1..3; echo 'ok 1 - a'"}, [],
     "1 passed, 1 failed, 0 skipped", 1, "planned 3 tests, reported 1"),
    ("adds_up_several_plans", {"a.test.sh": GOOD + "; " + GOOD}, [],
     "4 passed, 0 failed, 0 skipped", 0, ""),
    ("does_not_take_a_summary_comment_for_a_test",
     {"a.test.sh": GOOD + "; echo '# not ok - group'; echo okay; echo ' ok 3 - indented'"}, [],
     "2 passed, 0 failed, 0 skipped", 0, ""),
    ("counts_a_skip_apart_and_tells_its_reason", {"a.test.sh": CMOCKA_SKIP}, [],
     "1 passed, 0 failed, 1 skipped", 0, "skipped: b: no loop devices"),
    ("counts_a_skip_of_a_script",
     {"a.test.sh": "echo 'ok 1 - a'; echo 'ok 2 - b # SKIP no namespaces'; echo 1..2"}, [],
     "1 passed, 0 failed, 1 skipped", 0, "skipped: b: no namespaces"),
    ("does_not_pass_when_all_is_skipped", {"a.test.sh": "echo '1..0 # SKIP no compiler'"}, [],
     "0 passed, 0 failed, 1 skipped", 1, "skipped: no compiler"),
    ("fails_when_nothing_runs", {}, [], "0 passed, 0 failed, 0 skipped", 1, "no test ran"),
    ("fails_when_the_pattern_matches_nothing", {"a.test.sh": GOOD}, ["--only", "zebra"],
     "0 passed, 0 failed, 0 skipped", 1, "no test ran"),
    ("runs_only_what_the_pattern_matches", {"a.test.sh": GOOD, "b.test.sh": "exit 9"},
     ["--only", "unit/a*"], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("takes_several_patterns", {"a.test.sh": GOOD, "b.test.sh": "exit 9", "c.test.sh": GOOD},
     ["--only", "unit/a* c.test"], "4 passed, 0 failed, 0 skipped", 0, ""),
    ("takes_programs_out_again", {"a.test.sh": GOOD, "b.test.sh": "exit 9"},
     ["--only", "unit/* ^b.test"], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("fails_for_a_program_that_was_not_built", {"plain:a_test.c": "", "b.test.sh": GOOD}, [],
     "2 passed, 1 failed, 0 skipped", 1, "cannot be started"),
    ("builds_only_what_the_chosen_programs_need",
     {"a.test.sh": "# needs: more\ncd {root}/build; test -e more -a ! -e other && " + GOOD,
      "b.test.sh": "# needs: other", "ninja:": NINJA},
     ["--compile", "--only", "a.test"], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("skips_a_program_whose_target_is_left_out",
     {"a.test.sh": "# needs: missing\nexit 1", "b.test.sh": GOOD, "ninja:": NINJA,
      "left_out:": "other missing: no LevelDB"},
     ["--compile"], "2 passed, 0 failed, 1 skipped", 0, "no LevelDB"),
    ("fails_when_the_build_fails", {"a.test.sh": "# needs: missing\n" + GOOD, "ninja:": NINJA},
     ["--compile"], "0 passed, 1 failed, 0 skipped", 1, "the build has failed"),
    ("runs_the_programs_of_a_set",
     {"a.test.sh": GOOD, "b.test.sh": "exit 9", "c.test.sh": GOOD, "d.test.sh": "exit 9",
      "tests:sets.txt": "ci unit/c*  # a comment\nlong unit/[bcd]*"},
     ["--set", "test", "--set", "ci"], "4 passed, 0 failed, 0 skipped", 0, ""),
    ("leaves_no_plain_program_to_the_sanitizer",
     {"a.test.sh": "# build: plain\n" + GOOD, "b.test.sh": "exit 9", "tests:sets.txt": "ci-asan *"},
     ["--set", "ci"], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("refuses_a_pattern_of_a_set_that_selects_nothing",
     {"a.test.sh": GOOD, "tests:sets.txt": "ci unit/gone*"}, [],
     "0 passed, 1 failed, 0 skipped", 1, "unit/gone* selects no program"),
    ("starts_the_longest_first",
     {"a.test.sh": "test -e {root}/b && " + GOOD, "b.test.sh": "touch {root}/b; " + GOOD,
      "tests:times.txt": "unit/a.test.sh 2 1\nunit/b.test.sh 9 1"},
     ["--jobs", "1"], "4 passed, 0 failed, 0 skipped", 0, ""),
    ("starts_no_more_than_the_processors_can_run",
     {"tests:times.txt": "unit/a.test.sh 1 999\nunit/b.test.sh 1 999",
      **{name: "mkdir {root}/alone && sleep 0.2 && rmdir {root}/alone && " + GOOD
         for name in ("a.test.sh", "b.test.sh")}}, [], "4 passed, 0 failed, 0 skipped", 0, ""),
    ("keeps_the_output_of_a_failed_program",
     {"a.test.sh": "echo the reason; exit 3",
      "b.test.sh": "# serial\ngrep 'the reason' {root}/build/failed/a.test.sh-*.log && " + GOOD},
     [], "2 passed, 1 failed, 0 skipped", 1, "kept in "),
    ("repeats_each_failure_at_the_end",
     {"a.test.sh": "echo 'not ok 1 - a'; echo '# why'; echo 'ok 2 - b'; echo '# no reason'"}, [],
     "1 passed, 1 failed, 0 skipped", 1,
     "unit/a.test.sh: not ok 1 - a\nunit/a.test.sh: # why\nto repeat: "),
    ("gives_a_network_namespace_where_that_is_allowed",
     {"a.test.sh": f"test $(readlink /proc/self/ns/net) != '{os.readlink('/proc/self/ns/net')}' || "
                   "! { unshare --net ip link || unshare -r --net ip link; } && " + GOOD},
     [], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("repeats", {"a.test.sh": GOOD}, ["--repeat", "3"], "6 passed, 0 failed, 0 skipped", 0, ""),
    ("fails_if_one_of_the_repeated_runs_fails", {"a.test.sh": "mkdir {root}/a && exit; " + GOOD},
     ["--repeat", "3"], "4 passed, 1 failed, 0 skipped", 1, "--repeat 3"),
    ("gives_one_core", {"a.test.sh": "test $(nproc) = 1 && " + GOOD}, ["--disturb", "one-core"],
     "2 passed, 0 failed, 0 skipped", 0, ""),
    ("keeps_a_core_busy", {"a.test.sh": f"{SPINNER} && {GOOD}"}, ["--disturb", "busy-core"],
     "2 passed, 0 failed, 0 skipped", 0, ""),
    ("pauses_all_descendants_but_continues_none_that_the_test_has_stopped",
     {"a.test.sh": f"sleep 60 & kill -STOP $!; {AWAIT_PAUSES} && grep 'State:.T' /proc/$!/status "
                   f"&& {GOOD}; kill -KILL $!"},
     ["--disturb", "pauses"], "2 passed, 0 failed, 0 skipped", 0, ""),
    ("ends_a_program_that_takes_too_long", {"a.test.sh": "# timeout: 1\necho 'ok 1 - a'; sleep 60"},
     [], "1 passed, 1 failed, 0 skipped", 1, "took longer than 1 s"),
    ("finds_processes_left_behind", {"a.test.sh": GOOD + "; sleep 60 &"}, [],
     "2 passed, 1 failed, 0 skipped", 1, "left processes behind: sleep"),
    ("runs_serial_programs_alone",
     {name: f"# serial\necho 1..1\nmkdir {{root}}/alone && echo 'ok 1 - {name}'\n"
            "sleep 0.2; rmdir {root}/alone" for name in ("a.test.sh", "b.test.sh", "c.test.sh")},
     [], "3 passed, 0 failed, 0 skipped", 0, ""),
    ("runs_two_quiet_programs_together_after_the_others",
     {"z.test.sh": "sleep 0.2; touch {root}/z; " + GOOD,
      **{f"{own}.test.sh": f"# quiet\n# timeout: 30\ntest -e {{root}}/z || exit 1\n"
                           f"touch {{root}}/{own}\n"
                           f"until test -e {{root}}/{other}; do sleep 0.05; done; " + GOOD
         for own, other in ("ab", "ba")}},
     [], "6 passed, 0 failed, 0 skipped", 0, ""),
    ("gives_no_stdin_and_a_scratch_directory",
     {"a.test.sh": "read line; echo ok 1 - a; test -z \"$line\" && test -d \"$TMPDIR\" && "
                   "test -d \"$TN_SOURCE_DIR\" && echo ok 2 - b; echo 1..2"}, [],
     "2 passed, 0 failed, 0 skipped", 0, ""),
    ("tells_a_script_that_cannot_be_started", {"plain:a.test.sh": GOOD}, [],
     "0 passed, 1 failed, 0 skipped", 1, "cannot be started"),
    ("names_a_built_program_whose_source_is_gone", {"stale:old_test": GOOD, "a.test.sh": GOOD},
     [], "2 passed, 0 failed, 0 skipped", 0, "stale: "),
    ("skips_plain_programs_in_a_sanitized_build",
     {"a.test.sh": "# build: plain\n" + GOOD, "b.test.sh": GOOD,
      "cache:": "TN_SANITIZE:STRING=thread"},
     [], "2 passed, 0 failed, 1 skipped", 0, "only for a build without sanitizers"),
    ("survives_output_that_is_not_text", {"a.test.sh": "printf '\\377\\000\\n'; " + GOOD}, [],
     "2 passed, 0 failed, 0 skipped", 0, ""),
]


def plant(root, files):
    """Writes a case's tree: scripts below tests/unit, "built" programs below build/tests."""
    (root / "tests" / "unit").mkdir(parents=True)
    (root / "build" / "tests").mkdir(parents=True)
    for name, body in files.items():
        body = body.replace("{root}", str(root))
        kind, _, name = name.rpartition(":")
        file = dict(cache="CMakeCache.txt", ninja="build.ninja", left_out="left_out.txt").get(kind)
        if file:
            (root / "build" / file).write_text(body + "\n")
            continue
        if kind == "tests":
            (root / "tests" / name).write_text(body + "\n")
            continue
        built = name.endswith("_test")
        path = root / ("build/tests" if built else "tests/unit") / name
        path.write_text("#!/bin/sh\n" + body + "\n")
        path.chmod(0o644 if kind == "plain" else 0o755)
        if built and kind != "stale":
            (root / "tests" / "unit" / (name + ".c")).write_text("/* source */\n")


def run_case(suite, case):
    name, files, arguments, last, status, text = case
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        plant(root, files)
        done = subprocess.run(
            [sys.executable, str(RUNNER), "--source", str(root), "--build", str(root / "build")]
            + arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            errors="replace", timeout=60, env=dict(os.environ), check=False)
    lines = done.stdout.splitlines()
    holds = bool(lines) and lines[-1] == last and done.returncode == status and text in done.stdout
    suite.check(f"runner_{name}", holds,
                f"status {done.returncode}, wanted {status}, {last!r}, {text!r}\n{done.stdout}")


def check_interruption(suite):
    """Ended itself, the runner ends what it started, tells so, and starts nothing more."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        slow = f"echo $$ >>{root}/pids; echo 'ok 1 - a'; exec sleep 60"
        plant(root, {f"{name}.test.sh": slow for name in "abcd"})
        with subprocess.Popen([sys.executable, str(RUNNER), "--source", str(root), "--build",
                               str(root / "build"), "--jobs", "2"], stdout=subprocess.PIPE,
                              text=True) as runner:
            for _ in range(200):
                if (root / "pids").exists() and len((root / "pids").read_text().split()) == 2:
                    break
                time.sleep(0.05)
            runner.terminate()
            said = runner.communicate(timeout=30)[0].splitlines()
        time.sleep(0.2)
        pids = (root / "pids").read_text().split()
        alive = [pid for pid in pids if pathlib.Path(f"/proc/{pid}/exe").exists()]
    suite.check("runner_ends_what_it_started_when_it_is_ended",
                len(pids) == 2 and not alive and runner.returncode == 1 and "interrupted" in said
                and said[-1].endswith("failed, 0 skipped"), f"{pids} {alive} {said}")


def check_output(suite, root):
    plant(root, {"a.test.sh": GOOD, "b.test.sh": GOOD, "c.test.sh": GOOD, "bad.test.sh": "exit 3"})
    (root / "tests/node").mkdir()
    (root / "tests/unit/c.test.sh").rename(root / "tests/node/c.test.sh")
    command = [sys.executable, RUNNER, "--source", root, "--build", root / "build"]

    def lines_of(words, **options):
        done = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=False, **options)
        return [line for line in done.stdout.splitlines() if "namespaces" not in line]

    again = lines_of([*command, "--disturb", "one-core"])[-2].removeprefix("to repeat: ")
    lines = lines_of(again, shell=True)
    suite.check("runner_prints_the_command_that_repeats_a_failure", "--disturb one-core" in again
                and lines[-2:] == [f"to repeat: {again}", "0 passed, 1 failed, 0 skipped"], lines)
    suite.check("runner_keeps_no_times_of_a_disturbed_run", not (root / "build/times.txt").exists())
    command += ["--only", "* ^bad"]
    summary = ["tests/node         2 passed", "tests/unit         4 passed",
               "6 passed, 0 failed, 0 skipped"]
    lines = lines_of(command)
    suite.check("runner_prints_only_progress_layers_and_total",
                lines[0].startswith("0 of 3 test programs") and lines[1:] == summary, lines)
    screen, terminal = pty.openpty()
    subprocess.run(command, stdout=terminal, check=True)
    os.close(terminal)
    text = ""
    while summary[-1] not in text:
        text += os.read(screen, 4096).decode()
    os.close(screen)
    progress, _, rest = text.rpartition("\r\033[K")
    suite.check("runner_overwrites_its_progress_at_a_terminal",
                "\033[K2 of 3" in progress and rest.splitlines() == summary, repr(text))


def main():
    suite = tap.Suite()
    for case in CASES:
        run_case(suite, case)
    check_interruption(suite)
    with tempfile.TemporaryDirectory() as directory:
        check_output(suite, pathlib.Path(directory))
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
