#!/usr/bin/env python3
"""tools/faults.py counts only the rule that a patch names. A script stands in for the simulator."""
import contextlib
import io
import pathlib
import sys
import tempfile

import tap

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
import faults  # noqa: E402

VIOLATIONS = ["seed 3: liveness broken at 1.0 s by -1: so",
              "seed 5: Reads 3 broken at 2.0 s by 1: so"]
ASSERTION = ["tenure: assertion failed: count(a) > 0 (../src/server/kv/kv.c:12)",
             "the seed that ran: 8"]
OPTIONS = "--workload log --seed 1 --seeds 9"


def check(name, lines, rules, expected):
    simulator.write_text("#!/bin/sh\ncat <<END\n" + "\n".join(lines) + "\nEND\nexit 3\n")
    simulator.chmod(0o755)
    with contextlib.redirect_stdout(io.StringIO()):
        found = faults.find_seed(simulator, OPTIONS, rules)
    suite.check(name, found == expected, found)


def is_refused(heads):
    patch.write_text("# fault: so\n" + heads)
    try:
        faults.Fault(patch)
    except SystemExit:
        return True
    return False


suite = tap.Suite()
with tempfile.TemporaryDirectory() as folder:
    simulator, patch = pathlib.Path(folder, "simulator"), pathlib.Path(folder, "a.patch")
    check("the_search_passes_another_rule", VIOLATIONS, ["Reads 3"], "--workload log --seed 5")
    check("another_rule_is_no_find", VIOLATIONS, ["inv.P1"], None)
    check("nor_is_a_campaign_that_fails_otherwise", ["too seldom"], ["inv.P1"], None)
    check("nor_another_assertion", ASSERTION, ["log.c", "crash"], None)
    check("an_assertion_is_named_by_its_file", ASSERTION, ["kv.c"], "--workload log --seed 8")
    check("a_crash_has_no_assertion", ASSERTION[1:], ["crash"], "--workload log --seed 8")
    check("without_a_fault_each_failure_counts", VIOLATIONS, None, "--workload log --seed 3")
    check("also_one_without_a_seed", ["too seldom"], None, OPTIONS)
    suite.check("seeds_need_a_rule", is_refused("# seeds: --seed 1\n"))
    suite.check("a_rule_needs_seeds", is_refused("# test: a_test\n# breaks: A1\n"))
patches = [faults.Fault(path) for path in faults.PATCHES.glob("*.patch")]
suite.check("each_patch_has_its_lines", any(one.rules for one in patches))
sys.exit(suite.finish())
