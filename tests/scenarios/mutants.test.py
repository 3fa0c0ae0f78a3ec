#!/usr/bin/env python3
# timeout: 600
# build: plain
"""Plays each counterexample by a player whose core has one rule less: it must end differently.

A scenario names its mutant in a line `# mutant: NAME`: a patch of tests/explore/mutants/ or, for
rules that stand outside the rule objects, of tests/scenarios/mutants/. The patch is applied to a
copy of the files that it names. These are compiled and linked in front of the objects of the build,
and the player made so plays the file. `# shows: inv.L1` names the invariant that the judge must
then find broken. A patch that no longer applies fails, and so does a mutant under which nothing
changes.
"""
# needs: bin/tenure-sim
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR", pathlib.Path(__file__).resolve().parents[2]))
BUILD = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"))
PATCHES = [SOURCE / "tests/explore/mutants", SOURCE / "tests/scenarios/mutants"]
COMPILE = [os.environ.get("CC", "gcc"), "-std=c23", "-O0", "-w"]
SECONDS_MAX = 120


def run(command, **options):
    return subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          check=False, timeout=SECONDS_MAX, **options)


def compile_into(tree, paths):
    """The objects of these sources, or a complaint. The tree's files stand in for the source's."""
    folders = [f"-I{root / folder}" for root in (tree, SOURCE) for folder in ("include", "src")]
    sources = [tree / path if (tree / path).exists() else SOURCE / path for path in paths]
    built = run([*COMPILE, *folders, "-c", *sources], cwd=tree)
    return (sorted(tree.glob("*.o")), None) if built.returncode == 0 else (None, built.stderr)


def link_words(folder):
    """What tenure-sim is linked from: its own objects, then the build's libraries. The objects are
    compiled anew, because each link would optimise those of the build across files."""
    ninja = (BUILD / "build.ninja").read_text()
    match = re.search(r"^build bin/tenure-sim: \S+ (.*?) \| .*?$.*?^  LINK_LIBRARIES = (.*?)$",
                      ninja, re.M | re.S)
    if match is None:
        sys.exit("build.ninja does not say how tenure-sim is linked")
    own, why = compile_into(folder, re.findall(r"program_tenure_sim\.dir/(\S+)\.o", match[1]))
    if own is None:
        sys.exit(why)
    return [*own, *match[2].split()]


def find_patch(name):
    for folder in PATCHES:
        if (folder / f"{name}.patch").exists():
            return folder / f"{name}.patch"
    return None


def build_player(name, tree, rest):
    """The player with one rule less, or a complaint."""
    patch = find_patch(name)
    if patch is None:
        return None, "there is no such patch"
    changed = re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)
    for path in changed:
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(SOURCE / path, tree / path)
    applied = run(["patch", "-p1", "--no-backup-if-mismatch", "-i", patch], cwd=tree)
    if applied.returncode != 0:
        return None, "the patch does not apply: " + applied.stdout.strip()
    sources = [path for path in changed if path.endswith(".c") and path.startswith("src/")]
    if any(path.endswith(".h") for path in changed):
        sources = ["core.c"]  # as one source, the headers are read once
        (tree / "core.c").write_text("".join(
            f'#include "{folder}/{path.name}"\n'
            for folder in ("paxos/lease", "paxos/log", "node/replica")
            for path in sorted((SOURCE / "src" / folder).glob("*.c"))))
    objects, why = compile_into(tree, sources)
    if objects is None:
        return None, why
    player = tree / "player"
    linked = run([COMPILE[0], *objects, *rest, "-lpthread", "-s", "-o", player], cwd=BUILD)
    return (player, None) if linked.returncode == 0 else (None, linked.stderr)


def judge(scenario, rest):
    """True, or why not."""
    text = scenario.read_text()
    name = re.search(r"^# mutant: (\S+)$", text, re.M).group(1)
    shows = re.search(r"^# shows: (.*)$", text, re.M)
    with tempfile.TemporaryDirectory() as folder:
        player, why = build_player(name, pathlib.Path(folder), rest)
        if player is None:
            return name, why
        played = run([player, "play", scenario])
    if played.returncode == 0:
        return name, "nothing changes without the rule"
    if played.returncode < 0:
        return name, None if shows is None else f"it ended by a signal: {played.stderr.strip()}"
    if shows is not None and not re.search(rf"^\+!! \d+'? {re.escape(shows.group(1))}",
                                           played.stdout, re.M):
        return name, f"{shows.group(1)} is not broken:\n{played.stdout}"
    return name, None


def main():
    if shutil.which("patch") is None:
        print("1..0 # SKIP the program patch is not installed")
        return 0
    scenarios = [path for path in sorted((SOURCE / "tests/scenarios").glob("*.txt"))
                 if re.search(r"^# mutant: [a-z0-9_-]+$", path.read_text(), re.M)]
    print(f"1..{len(scenarios)}")
    failed = 0
    with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(2) as pool:
        rest = link_words(pathlib.Path(folder))
        for number, (path, (name, why)) in enumerate(
                zip(scenarios, pool.map(lambda path: judge(path, rest), scenarios)), 1):
            verdict = "ok" if why is None else "not ok"
            print(f"{verdict} {number} {path.stem} without the rule: {name}")
            if why is not None:
                failed += 1
                print("\n".join("# " + line for line in why.splitlines()))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
