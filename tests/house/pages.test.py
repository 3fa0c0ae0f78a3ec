#!/usr/bin/env python3
"""Each anchor and each file name that a Markdown page mentions must exist.

tools/tidy.py checks that the target file of a link exists. This test checks the part after the `#`,
and the file names in text, code spans and code blocks. A name counts as a project file if it starts
with one of FOLDERS, or has the suffix of a source or a page. A name that is not a path from the
root must be the end of such a path: `node.h`, `tenure/node.h`.

Each page that a message, a header or a shipped file names must exist, too.
"""
import fnmatch
import os
import pathlib
import re
import sys
import tempfile

import tap

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR", pathlib.Path(__file__).resolve().parents[2]))
FOLDERS = ("bench", "docs", "examples", "include", "man", "packaging", "playground", "python",
           "src", "tests", "tools")
SUFFIXES = (".c", ".h", ".py", ".sh", ".md", ".patch", ".cmake", ".html")
# Files that the build or the reader makes, and headers of the system.
ELSEWHERE = {"tenure_core.c", "tenure_core.h", "err.h", "inttypes.h", "stdio.h", "string.h",
             "signal.h", "unistd.h", "poll.h", "stdlib.h", "elect.c",
             "tenure-VERSION-playground.html"}
# Files of former releases, which the changelog may name.
FORMER = {"tenure.py", "tenure_keys.py", "tenure_node.py", "tenure_sim.py", "tenure/former.h"}
NAME = re.compile(r"(?<![\w./*$<>{}-])(?:<(?=[\w/]+\.h>))?([\w*][\w./*@-]*)")
LINK = re.compile(r"\]\(([^)\s]*)\)")


def paths_of(root):
    """All files and folders of the project, from its root."""
    found = {path.name for path in root.iterdir() if path.is_file()}
    for folder in FOLDERS:
        found |= {str(path.relative_to(root)) for path in (root / folder).rglob("*")}
    return found | set(FOLDERS)


def lines_of(page):
    """Yields each line's number, its text, and whether it is in a code block."""
    fenced = False
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        else:
            yield number, line, fenced


def anchors_of(page):
    """The anchors that GitHub gives to the headings. A repeated one gets -1, -2 and so on."""
    anchors = set()
    for _, line, fenced in lines_of(page):
        heading = re.fullmatch(r"#{1,6} +(.*?) *", line)
        if heading and not fenced:
            base = re.sub(r"[^\w -]", "", LINK.sub("", heading[1]).lower()).replace(" ", "-")
            free = (f"{base}-{n}" if n else base for n in range(len(anchors) + 1))
            anchors.add(next(anchor for anchor in free if anchor not in anchors))
    return anchors


def missing_anchors(page, line):
    for target in LINK.findall(re.sub(r"`[^`]*`", "", line)):
        name, _, anchor = target.partition("#")
        other = page.parent / name if name else page
        if anchor and "://" not in name and other.suffix == ".md" and other.is_file():
            if anchor not in anchors_of(other):
                yield f"no heading for {target}"


def missing_files(paths, line):
    for name in NAME.findall(LINK.sub("]", line)):
        if re.search(r"\.\.\.|^build(-\w+)?/", name):
            continue  # a part is left out, or the build makes the file
        name = name.strip("*") if name.startswith("**") or name.endswith("**") else name
        name = name.rstrip(".")
        in_folder = name.partition("/")[0] in FOLDERS and "/" in name
        if name in ELSEWHERE or not (in_folder or name.endswith(SUFFIXES)):
            continue
        # A module is named without the suffix of its two files.
        forms = [name.rstrip("/"), "*/" + name.rstrip("/"), name + ".[ch]"]
        if not any(fnmatch.filter(paths, form) for form in forms):
            yield f"no file {name}"


def faults_of(root):
    """For each page, the anchors and files that it mentions but that do not exist."""
    paths = paths_of(root)
    faults = {}
    for name in sorted(path for path in paths if path.endswith(".md")):
        faults[name] = []
        known = paths | FORMER if name == "CHANGELOG.md" else paths
        for number, line, fenced in lines_of(root / name):
            found = [*missing_files(known, line)]
            found += [] if fenced else missing_anchors(root / name, line)
            faults[name] += [f"{name}:{number}: {fault}" for fault in found]
    return faults


def pages_missing_for_sources(root):
    return [f"{file.relative_to(root)}: {page}"
            for folder in ("src", "include", "python", "examples", "packaging", "man")
            for file in (root / folder).rglob("*") if file.is_file() and file.suffix != ".pyc"
            for page in re.findall(r"\bdocs/[\w/]+\.md", file.read_text(errors="replace"))
            if not (root / page).exists()]


def planted_faults():
    """The findings for a small project whose page has both valid and broken references."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        (root / "docs").mkdir()
        (root / "docs/a.md").write_text("# A\n## 1. Which `lock`?\n## A\n```\n# Code\n```\n")
        (root / "README.md").write_text(
            "# R\n[x](#r) [x](docs/a.md#1-which-lock) [x](docs/a.md#a-1) `docs/*.md`, a.md.\n"
            "[x](#s) [x](docs/a.md#code)\n"
            "`docs/b` and gone.c. `build/made.c` `/etc/other.sh`\n"
            "```\npython3 tools/gone.py\n```\n")
        return faults_of(root)["README.md"]


suite = tap.Suite()
planted = planted_faults()
suite.check("wrong_names_are_found_and_right_ones_pass", planted == [
    "README.md:3: no heading for #s", "README.md:3: no heading for docs/a.md#code",
    "README.md:4: no file docs/b", "README.md:4: no file gone.c",
    "README.md:6: no file tools/gone.py"], "\n".join(planted))
for page_name, page_faults in faults_of(SOURCE).items():
    suite.check(f"{page_name} names only what exists", not page_faults, "\n".join(page_faults))
gone = pages_missing_for_sources(SOURCE)
suite.check("each page that the sources name exists", not gone, "\n".join(gone))
sys.exit(suite.finish())
