#!/usr/bin/env python3
"""Tries the next release before there is one.

trial.patch adds a feature level with an option, a command of the store and a record of the log.
The upgrade from this build to the patched one must pass, and the patched one must open what the
releases have stored. Its simulator must run upgrades from the floor to the new level. Then the
command and the record each ignore the level, and the upgrade must fail. The patched tree is in
build/trial. TN_BUILD_DIR names the unpatched build.
"""
import re
import shutil
import subprocess
import sys

from members import cluster
from releases import HERE, PATCH_FOR_TRIAL, SOURCE, compile_tree, must

import tap  # members.py has added its folder

TREE = SOURCE / "build" / "trial"
FOLDERS = ("include", "src", "tests", "bench", "examples", "packaging", "man")
TARGETS = ("bin/tenured", "bin/tenure", "bin/tenure-sim", "release_groups",
           "tests/upgrades_test")
SEEDS_CASE = "members_are_upgraded_and_go_back_under_faults"
FEATURES = ("TN_FEATURE_TRIAL_COMMAND", "TN_FEATURE_TRIAL_RECORD")


def failures_of(*words):
    """Runs a test on the patched tree. Returns the names of its failed steps, and its output."""
    environment = cluster.environment(TN_BUILD_DIR=str(compile_tree(TREE, TARGETS)),
                                      CMOCKA_MESSAGE_OUTPUT="TAP")
    done = subprocess.run(words, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    failed = re.findall(r"^not ok \d+ - (.*)$", done.stdout, re.MULTILINE)
    if not re.search(r"^1\.\.[1-9]", done.stdout, re.MULTILINE):
        sys.exit(f"{done.stdout}{words[0]} has not run to its end")
    return failed, done.stdout


def main():
    for folder in FOLDERS:
        shutil.rmtree(TREE / folder, ignore_errors=True)
        shutil.copytree(SOURCE / folder, TREE / folder)
    shutil.copy2(SOURCE / "CMakeLists.txt", TREE)
    must(*PATCH_FOR_TRIAL, cwd=TREE)
    suite = tap.Suite()
    upgrade = (HERE / "upgrade.py", cluster.BUILD)
    for name, words in (("the_releases_open", [HERE / "releases.test.py"]),
                        ("the_upgrade_passes", upgrade)):
        failed, output = failures_of(*words)
        suite.check(name, not failed, output)
    failed, output = failures_of(TREE / "build/tests/upgrades_test")
    suite.check("the_simulator_runs_upgrades", not failed and SEEDS_CASE in output, output)
    levels = TREE / "src/common/node_base/feature_level.h"
    text = levels.read_text()
    for feature in FEATURES:
        levels.write_text(re.sub(rf"(#define {feature}) .*", r"\1 1U", text))
        failed, output = failures_of(*upgrade)
        suite.check(f"the_upgrade_fails_if_{feature}_ignores_the_level",
                    failed and failed != ["three_old_members_are_under_load"], output)
        print(f"# failed: {' '.join(failed)}", flush=True)
    return suite.finish()


if __name__ == "__main__":
    sys.exit(__doc__ if sys.argv[1:] else main())
