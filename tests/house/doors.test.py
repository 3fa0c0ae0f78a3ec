#!/usr/bin/env python3
"""The manual has three doors: lists of pages in docs/README.md, one for each kind of reader.

Each page of a door ends with a link to the next one, and the last with a link to the index, which
lists all other pages. A reader who begins at README.md soon has a first success.
"""
import os
import pathlib
import posixpath
import re
import sys

import tap

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR", pathlib.Path(__file__).resolve().parents[2]))
DOORS, INDEX = "docs/README.md", "docs/all_pages.md"
# Each door's title, and the words with which its first page shows the first success.
SUCCESSES = {"Use locks and keys": "```text\nI have the lock",
             "Run the server": "shows three voters",
             "Embed the library": "```text\nb leads"}
DOORS_WORDS_LIMIT, SUCCESS_WORDS_MAX = 400, 1500
LINK = r"\[[^\]]*\]\(([^)#]+)[^)]*\)"


def targets(origin, pattern, text):
    return [posixpath.normpath(posixpath.join(posixpath.dirname(origin), link))
            for link in re.findall(pattern, text, re.MULTILINE)]


def words_until(text, end):
    """Infinite if the text lacks `end`."""
    before, found, _ = text.partition(end)
    return len((before + found).split()) if found else float("inf")


def faults_of_door(pages, title, door):
    if not 4 <= len(door) <= 6:
        yield f"{title} has {len(door)} pages, and not about five"
        return
    for page, following in zip(door, [*door[1:], INDEX]):
        if targets(page, f"^Next: {LINK}", pages[page].splitlines()[-1]) != [following]:
            yield f"{page} must end with a line `Next: ` and a link to {following}"
    if (words_until(pages["README.md"], f"]({door[0]})") +
            words_until(pages[door[0]], SUCCESSES[title])) > SUCCESS_WORDS_MAX:
        yield f"{title} has no success within {SUCCESS_WORDS_MAX} words from README.md"


def faults_of(pages):
    """`pages` has the text of each page, by its path."""
    if len(pages[DOORS].split()) >= DOORS_WORDS_LIMIT:
        yield f"{DOORS} must have under {DOORS_WORDS_LIMIT} words"
    sections = re.findall(r"(?ms)^## (.*?)\n(.*?)(?=^## |\Z)", pages[DOORS])
    doors = {title: targets(DOORS, rf"^\d+\. {LINK}", text) for title, text in sections[:3]}
    if list(doors) != list(SUCCESSES):
        yield f"{DOORS} must open with {', '.join(SUCCESSES)}"
        return
    for title, door in doors.items():
        yield from faults_of_door(pages, title, door)
    listed = [DOORS, INDEX, *sum(doors.values(), []),
              *targets(INDEX, f"^[-|] {LINK}", pages[INDEX])]
    for page in pages:
        if page.startswith("docs/") and listed.count(page) != 1:
            yield f"{page} must be listed once, in a door or in {INDEX}"


suite = tap.Suite()
manual = {str(path.relative_to(SOURCE)): path.read_text()
          for path in [SOURCE / "README.md", *sorted(SOURCE.glob("docs/**/*.md"))]}
found = list(faults_of(manual))
suite.check("the doors and the index are true", not found, "\n".join(found))
for path, old, new, fault in (
        (DOORS, "# The manual", "word " * 200, "under 400"),
        (DOORS, "## Run the server", "## Options", "must open with"),
        (DOORS, r"(?m)^[2-5]\. ", "- ", "about five"),
        ("docs/guides/backup.md", r"Next: .*", "Next: [restart](restart.md)", "backup.md must end"),
        ("README.md", "# tenure", "word " * 1000, "Embed the library has no success"),
        ("docs/new.md", "^", "# New", "new.md must be listed"),
        (INDEX, "### Keys", "- [Backup](guides/backup.md)", "backup.md must be listed")):
    planted = list(faults_of(manual | {path: re.sub(old, new, manual.get(path, ""))}))
    suite.check(f"a planted fault is found: {fault}", any(fault in one for one in planted), planted)
sys.exit(suite.finish())
