#!/usr/bin/env python3
# needs: bin/tenure-sim
"""docs/origins.md is true: its commands and scenarios play, and its tests, functions and public
names exist where it says."""
import os
import pathlib
import re
import subprocess
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tests/house"))
import tap  # noqa: E402

BUILD = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"))
DOCUMENTS = 5
PLANTED = """
    tenure-sim play --explain tests/scenarios/gone.txt
| there | `TN_GONE`, `gone_ns` | [`tn_assert()`](../src/lease/lease.c) | `gone_test` |
| there | here | [`tn_group_open()`](../include/tenure/group.h) | `lost.txt` |
| there | here | no link | `log_write.txt` |
"""


def plays(words):
    done = subprocess.run([BUILD / "bin/tenure-sim", *words], cwd=SOURCE, capture_output=True,
                          text=True, check=False)
    return done.returncode == 0 and " 0 differ, 0 failed" in done.stdout


def defines(path, name):
    """A function must begin a line with its type, so a call does not count."""
    pattern = rf"(?m)^\w[^;(\n]*\b{name[:-2]}\(" if name.endswith("()") else rf"\b{name}( {{|\))"
    return path.is_file() and re.search(pattern, path.read_text())


def faults_of(page):
    for command in re.findall(r"(?m)^    tenure-sim (.*)$", page):
        if not plays(command.split()):
            yield f"fails: {command}"
    for name in sorted(set(re.findall(r"`(\w+\.txt)`", page))):
        if not plays(["play", "--explain", f"tests/scenarios/{name}"]):
            yield f"fails: {name}"
    for name in re.findall(r"`(\w+_test)`", page):
        if not any(SOURCE.glob(f"tests/*/{name}.c")):
            yield f"no test {name}"
    for name, path in re.findall(r"\[`([\w()]+)`\]\(\.\./([^)]*)\)", page):
        if not defines(SOURCE / path, name):
            yield f"{path} does not define {name}"
    public = " ".join(path.read_text() for path in SOURCE.glob("include/tenure/*.h"))
    for here, code, run in re.findall(r"(?m)^\| .* \| (.*) \| (.*) \| (.*) \|$", page):
        if code != "code" and not (code.startswith("[`") and re.search(r"(\.txt|_test)`$", run)):
            yield f"no code or no run for: {here}"
        for name in re.findall(r"`(\w+)`", here):
            if not re.search(rf"\b{name}\b", public):
                yield f"no public name {name}"


suite = tap.Suite()
found = list(faults_of(PLANTED))
suite.check("origins_planted_faults_are_found", found == [
    "fails: play --explain tests/scenarios/gone.txt", "fails: lost.txt", "no test gone_test",
    "src/lease/lease.c does not define tn_assert()", "no public name TN_GONE",
    "no public name gone_ns", "no code or no run for: here"], "\n".join(found))
text = (SOURCE / "docs/origins.md").read_text()
sections = re.split(r"(?m)^## ", text)[1:]
suite.check("origins_has_a_command_for_each_document", len(sections) == DOCUMENTS and
            all("\n    tenure-sim play " in section for section in sections))
found = list(faults_of(text))
suite.check("origins_names_what_exists_and_its_commands_play", not found, "\n".join(found))
sys.exit(suite.finish())
