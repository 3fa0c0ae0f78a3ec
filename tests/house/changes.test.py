#!/usr/bin/env python3
"""What CI leaves to `make long`, on a small repository: tools/changes.py, and the inputs in
tests/sets.txt."""
import pathlib
import shutil
import subprocess
import sys
import tempfile

import tap

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))
import changes  # noqa: E402

SETS = "ci unit/search.* unit/other.*\ninputs unit/search.* src/lease/*\n"
RELEASED = {
    ".gitignore": "/build/\n",
    "src/lease/a.c": '#include "base/b.h"\nint a;\n',
    "src/lease/c.c": "int c;\n",
    "src/base/b.h": "extern int b;\n",
    "tests/sets.txt": SETS,
    "tests/unit/search.test.sh": "# search\n",
    "tests/unit/other.test.sh": "# other\n",
    changes.RELEASES: "RELEASES = ('older', 'release')\n",
}
# name, the files that are written (None: removed), the changed ones, the set of the search
CASES = [
    ("nothing", {}, set(), "long"),
    ("an_ignored_file", {"build/a": "a"}, set(), "long"),
    ("another_file", {"src/base/b.h": "int b;\n"}, {"src/base/b.h"}, "long"),
    ("an_input", {"src/lease/c.c": "long c;\n"}, {"src/lease/c.c"}, "ci"),
    ("a_new_input", {"src/lease/more/d.c": "int d;\n"}, {"src/lease/more/d.c"}, "ci"),
    ("a_copy", {"src/lease/d.c": "int c;\n"}, {"src/lease/d.c"}, "ci"),
    ("a_removed_input", {"src/lease/c.c": None}, {"src/lease/c.c"}, "ci"),
    ("the_program", {"tests/unit/search.test.sh": "#\n"}, {"tests/unit/search.test.sh"}, "ci"),
    ("a_move", {"src/lease/c.c": None, "src/lease/more/d.c": "int c;\n"}, set(), "long"),
    ("a_move_with_a_change", {"src/lease/c.c": None, "src/lease/d.c": "long c;\n"},
     {"src/lease/c.c", "src/lease/d.c"}, "ci"),
    ("a_moved_header", {"src/base/b.h": None, "src/base/more/b.h": "extern int b;\n",
                        "src/lease/a.c": '#include "base/more/b.h"\nint a;\n'}, set(), "long"),
    ("another_header", {"src/lease/a.c": '#include "base/e.h"\nint a;\n'}, {"src/lease/a.c"}, "ci"),
]


def git(*words):
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid",
                    "-c", "commit.gpgsign=false", *words], cwd=root, check=True,
                   capture_output=True)


def write(files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        if text is None:
            (root / name).unlink()
        else:
            (root / name).write_text(text)


def commit():
    git("add", "--all")
    git("commit", "--allow-empty", "--message", "a step")


def listed(tree, *sets):
    return subprocess.run([sys.executable, TOOLS / "test.py", "--source", tree, "--list",
                           *(f"--set={one}" for one in sets)], stdout=subprocess.PIPE, text=True,
                          check=False).stdout


def check(name, changed, wanted, tree):
    """The search must be in exactly one set. The program without inputs always stays."""
    seen = changes.since_last_release(tree)
    rows = [line.split() for one in ("ci", "long") for line in listed(tree, one).splitlines()]
    rows = sorted(row[::-1] for row in rows if len(row) == 2)
    suite.check(f"changes_{name}", seen == changed and rows == [
        ["unit/other.test.sh", "ci"], ["unit/search.test.sh", wanted]], f"{seen}\n{rows}")


def main():
    git("init")
    write(RELEASED)
    commit()
    git("tag", "release")
    for name, files, changed, wanted in CASES:
        write(files)
        seen = changes.since_last_release(root)
        suite.check(f"changes_{name}_before_its_commit", seen == changed, seen)
        commit()
        check(name, changed, wanted, root)
        git("reset", "--hard", "release")
    commit()
    git("clone", "--depth=1", "--no-tags", root.as_uri(), "build/shallow")
    check("are_unknown_in_a_shallow_clone", None, "ci", root / "build/shallow")
    shutil.rmtree(root / "build/shallow/.git")
    check("are_unknown_in_an_archive_below_a_clone", None, "ci", root / "build/shallow")
    for name, line, text in [
            ("a_missing_input", "unit/other.* src/gone/*", "src/gone/* selects no file"),
            ("a_missing_program", "unit/gone.* src/*", "must name programs of the set ci"),
            ("a_line_without_inputs", "unit/other.*", "and then their inputs")]:
        write({"tests/sets.txt": f"{SETS}inputs {line}\n"})
        seen = listed(root, "ci")
        suite.check(f"changes_refuses_{name}", text in seen and "1 failed" in seen, seen)


suite = tap.Suite()
if shutil.which("git"):
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        main()
else:
    suite.skip("changes", "git is not installed")
sys.exit(suite.finish())
