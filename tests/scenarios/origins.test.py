#!/usr/bin/env python3
# needs: bin/tenure-sim tests/lease_test tests/node_test tests/node_refusal_test tests/group_test
# needs: tests/group_checkpoint_test tests/group_covered_test tests/group_files_test
# needs: tests/group_leader_test tests/group_machines_test tests/group_members_test
# needs: tests/group_prepare_test tests/group_trouble_test
"""origins.md is true. Its commands run, and each scenario and test case prints the words
that the page quotes in a comment after its link. Each row says in words what its run shows. Its
functions are defined in the linked files, and its public names exist."""
import functools
import os
import pathlib
import re
import runpy
import subprocess
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tests/house"))
import tap  # noqa: E402

BUILD = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"))
DOCUMENTS = 5
PLAY = "build/bin/tenure-sim play --explain "
FUNCTION = r"\[`(\w+)\(\)`\]\(\.\./\.\./([^)]*)\)"
QUOTES = r'<!--((?:,? "[^"]+")+) -->'
SCENARIO = r"\[(\w+)\]\(\.\./\.\./(tests/scenarios/\w+\.txt)\)" + QUOTES
CASE = r"\[(\w+)\]\(\.\./\.\./(tests/[\w/]+_test\.c)\) `(\w+)`" + QUOTES
GOOD_CODE = "[`tell_returned()`](../../src/paxos/lease/lease.c)"
WRITE = "[log_write](../../tests/scenarios/log_write.txt)"
GOOD_RUN = f'It works: {WRITE}<!-- "commits" -->'
GOOD_CASE = ("[lease_test](../../tests/unit/paxos/lease/lease_test.c) "
             "`H2_who_drops_stands_back_for_two_leases`")
PLANTED = f"""
    {PLAY}tests/scenarios/gone.txt
    TN_TEST_ONLY=gone build/tests/group_machines_test
| a | `TN_GONE`, `gone_ns`, `tn_gone()` | {GOOD_CODE} | {GOOD_RUN} |
| a call | b | [`tn_assert()`](../../src/paxos/lease/lease.c) | {GOOD_RUN} |
| a declaration | b | [`tn_group_close()`](../../include/tenure/group.h) | {GOOD_RUN} |
| only in the question | b | {GOOD_CODE} | It works: {WRITE}<!-- "commits", "When is a value" --> |
| another name | b | {GOOD_CODE} | {GOOD_RUN.replace("[log_write]", "[log_window]")} |
| no case | b | {GOOD_CODE} | No: [group_test](../../tests/node/group_test.c) `make`<!-- "a" --> |
| only in the name | b | {GOOD_CODE} | It works: {GOOD_CASE}<!-- "owners", "stands_back" --> |
| no sentence | b | {GOOD_CODE} | {WRITE}<!-- "commits" --> |
| a silent case | b | {GOOD_CODE} | It works: {GOOD_CASE} |
| no link | b | `tell_returned()` | {GOOD_RUN} |
| no words | b | {GOOD_CODE} | It works: {WRITE} |
"""


@functools.cache
def output_of(command):
    """What a command of the page prints, or "" if it fails or selects no test case."""
    words = command.split()
    variables = dict([words.pop(0).split("=")]) if "=" in words[0] else {}
    done = subprocess.run([BUILD / words[0].removeprefix("build/"), *words[1:]], cwd=SOURCE,
                          env={**os.environ, "CMOCKA_MESSAGE_OUTPUT": "STDOUT", **variables},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    success = "[  PASSED  ] 1 test(s)" if variables else " 0 differ, 0 failed"
    return done.stdout if done.returncode == 0 and success in done.stdout else ""


def contains(path, pattern):
    return (SOURCE / path).is_file() and re.search(pattern, (SOURCE / path).read_text())


def missing_quotes(name, quotes, output):
    return [f"{name} does not print: {words}" for words in re.findall(r'"([^"]+)"', quotes)
            if words not in output]


def faults_of_run(run):
    for name, path, *_ in re.findall(SCENARIO, run) + re.findall(CASE, run):
        if name != pathlib.Path(path).stem:
            yield f"{name} links to {path}"
    for name, path, quotes in re.findall(SCENARIO, run):
        if not contains(path, r"\n# question: .*\n# answer: "):
            yield f"{name} has no question and answer"
        steps = re.sub(r"(?m)^# .*$", "", output_of(PLAY + path))  # the file's own words go
        yield from missing_quotes(name, quotes, steps)
    for name, _, case, quotes in re.findall(CASE, run):
        output = output_of(f"TN_TEST_ONLY={case} build/tests/{name}")
        if not output:
            yield f"{name} fails or lacks the case {case}"
            continue
        yield from missing_quotes(case, quotes, "\n".join(re.findall(r"(?m)^# .*$", output)))


def faults_of(page):
    for command in re.findall(r"(?m)^    (\S.*)$", page):
        if not output_of(command):
            yield f"fails: {command}"
    for name, path in re.findall(FUNCTION, page):
        if not contains(path, rf"(?m)^\w[^;(\n]*\b{name}\([^;{{]*\)\n{{"):
            yield f"{path} does not define {name}()"
    public = " ".join(path.read_text() for path in SOURCE.glob("include/tenure/*.h"))
    for there, here, code, run in re.findall(r"(?m)^\| (.*) \| (.*) \| (.*) \| (.*) \|$", page):
        if there == "there":
            continue
        if not (re.fullmatch(rf"({FUNCTION}(, )?)+", code)
                and re.fullmatch(rf"[A-Z][^\[]+: (({SCENARIO}|{CASE})(, )?)+", run)):
            yield f"no code or no run for: {there}"
        for name in re.findall(r"`(\w+)(?:\(\))?`", here):
            if not re.search(rf"\b{name}\b", public):
                yield f"no public name {name}"
        yield from faults_of_run(run)


suite = tap.Suite()
found = list(faults_of(PLANTED))
suite.check("origins_planted_faults_are_found", found == [
    f"fails: {PLAY}tests/scenarios/gone.txt",
    "fails: TN_TEST_ONLY=gone build/tests/group_machines_test",
    "src/paxos/lease/lease.c does not define tn_assert()",
    "include/tenure/group.h does not define tn_group_close()",
    "no public name TN_GONE", "no public name gone_ns", "no public name tn_gone",
    "log_write does not print: When is a value",
    "log_window links to tests/scenarios/log_write.txt", "group_test fails or lacks the case make",
    "H2_who_drops_stands_back_for_two_leases does not print: stands_back",
    "no code or no run for: no sentence", "no code or no run for: a silent case",
    "no code or no run for: no link", "no code or no run for: no words"], "\n".join(found))
text = (SOURCE / "docs/internals/origins.md").read_text()
sections = re.split(r"(?m)^## \d+\. ", text)[1:]
suite.check("origins_has_a_command_for_each_document", len(sections) == DOCUMENTS and
            all(f"\n    {PLAY}" in section for section in sections))
offered = runpy.run_path(str(SOURCE / "playground/build.py"))["STORIES"]
lacking = set(re.findall(rf"{PLAY}tests/scenarios/(\w+)", text)) - set(offered)
suite.check("the_playground_has_the_story_of_each_document", not lacking, lacking)
words, shown = re.findall(r"(?s)```\ntenure-sim (.*?)\n```\n```text\n\.{3}\n(.+?)\.{3}\n",
                          (SOURCE / "README.md").read_text())[0]
played = subprocess.check_output([BUILD / "bin/tenure-sim", *words.split()], cwd=SOURCE, text=True)
suite.check("the_readme_quotes_its_story", shown in played, played)
found = list(faults_of(text))
suite.check("origins_names_what_exists_and_its_runs_show_it", not found, "\n".join(found))
sys.exit(suite.finish())
