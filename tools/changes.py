"""Which files differ from the last release. For tools/test_plan.py.

The working tree counts, with the files that git does not know yet. A file that has only moved is
unchanged. Moving a header changes the lines that include it, so the comparison ignores the folders
in `#include "..."`.
"""
import os
import pathlib
import re
import runpy
import subprocess

RELEASES = "tests/releases/releases.py"
INCLUDED_FOLDER = re.compile(rb'(?m)^(#include ")[^"\n]*/')


def git(root: pathlib.Path, *words: str) -> bytes:
    return subprocess.run(["git", *words], cwd=root, capture_output=True, check=True).stdout


def names_from(root: pathlib.Path, command: str, *words: str) -> list[str]:
    return [os.fsdecode(name) for name in git(root, command, "-z", *words).split(b"\0")[:-1]]


def without_folders(text: bytes) -> bytes:
    return INCLUDED_FOLDER.sub(rb"\1", text)


def since(root: pathlib.Path, commit: str) -> set[str]:
    """The files that were added, changed or removed after the commit."""
    names = {*names_from(root, "diff", "--name-only", "--no-renames", commit, "--"),
             *names_from(root, "ls-files", "--others", "--exclude-standard")}
    old = {name: without_folders(git(root, "cat-file", "blob", f"{commit}:{name}"))
           for name in names.intersection(names_from(root, "ls-tree", "-r", "--name-only", commit))}
    new = {name: without_folders((root / name).read_bytes())
           for name in names if (root / name).is_file()}
    old_texts, new_texts = set(old.values()), set(new.values())
    return {name for name in names
            if (name in old and old[name] not in new_texts)
            or (name in new and new[name] not in old_texts)}


def since_last_release(root: pathlib.Path) -> set[str] | None:
    """None if git or the release's commit is missing. The caller must then check everything."""
    if not (root / ".git").exists() or not (root / RELEASES).exists():
        return None
    release = runpy.run_path(str(root / RELEASES))["RELEASES"][-1]
    try:
        return since(root, release)
    except (FileNotFoundError, subprocess.CalledProcessError):
        return None
