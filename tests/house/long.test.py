#!/usr/bin/env python3
"""tools/long.py on a small repository: it resumes after an interruption, and lists the remaining
steps."""
import contextlib
import io
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import tap

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
import long  # noqa: E402

STEPS = {
    "first": "echo a >>build/ran; echo 'ok 1 - a # SKIP no such thing'",
    "second": "echo b >>build/ran; echo the reason; test -e build/repaired",
    "third": f"echo c >>build/ran; test -e build/patient || ! kill -INT {os.getpid()} || sleep 60",
}


def git(*words):
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid",
                    "-c", "commit.gpgsign=false", *words], cwd=root, check=True,
                   capture_output=True)


def check(name, status, ran, *texts, steps=STEPS, only_shows=False):
    (root / "build/ran").write_text("")
    with contextlib.redirect_stdout(io.StringIO()) as output:
        seen = long.run(root, steps, list(steps), only_shows)
    seen = seen, "".join((root / "build/ran").read_text().split())
    suite.check(f"long_{name}", seen == (status, ran) and
                all(text in output.getvalue() for text in texts), f"{seen}\n{output.getvalue()}")


def seeds_of_a_run(steps):
    """The seeds that the steps have got. Each must have been printed."""
    (root / "build/ran").write_text("")
    with contextlib.redirect_stdout(io.StringIO()) as output:
        long.run(root, steps, list(steps), False)
    return [seed for seed in (root / "build/ran").read_text().split()
            if f"first seed {seed}: " in output.getvalue()]


def check_seeds():
    steps = {"passing": f"echo {long.SEED} >>build/ran",
             "failing": f"echo {long.SEED} >>build/ran; test -e build/solved"}
    first = seeds_of_a_run(steps)
    (root / "build/solved").touch()
    resumed, third = seeds_of_a_run(steps), seeds_of_a_run(steps)
    suite.check("long_keeps_its_seeds_when_it_resumes", len(first) == 2 and resumed == first[1:],
                f"{first} {resumed}")
    suite.check("long_takes_new_seeds_after_a_finished_run", len(third) == 2 and third != first,
                f"{first} {third}")


def main():
    (root / "build").mkdir()
    (root / ".gitignore").write_text("/build/\n")
    for words in (["init"], ["add", "."], ["commit", "-m", "first"]):
        git(*words)
    version = long.version_of(root)
    check("names_what_has_failed_and_what_has_not_run", 1, "abc", "1 skipped",
          f"FAILED at {version}: second\n", f"not run at {version}: third\n")
    suite.check("long_keeps_the_output",
                (root / "build/long" / version / "second.log").read_text() == "the reason\n")
    (root / "build/repaired").touch()
    (root / "build/patient").touch()
    check("goes_on_where_it_was_stopped", 0, "bc", "3 of 3 steps")
    check("repeats_nothing", 0, "", "3 of 3 steps")
    (root / "new.c").touch()
    check("takes_a_new_file_for_another_version", 1, "", "0 of 3 steps", only_shows=True)
    git("add", ".")
    git("commit", "-m", "second")
    check("begins_anew_at_another_commit", 0, "abc")
    check("does_not_count_a_step_during_which_the_sources_have_changed", 1, "", "0 of 1 steps",
          steps={"edit": "echo 'int a;' >new.c"})
    check_seeds()


suite = tap.Suite()
commands = subprocess.run(["make", "--dry-run", "long"], cwd=long.ROOT, check=True, text=True,
                          stdout=subprocess.PIPE).stdout
suite.check("long_installs_python_before_it_needs_it",
            "tools/setup.sh" in commands.partition("python3")[0], commands)
signal.signal(signal.SIGINT, signal.default_int_handler)
if shutil.which("git"):
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        main()
else:
    suite.skip("long", "git is not installed")
sys.exit(suite.finish())
