#!/usr/bin/env python3
"""tools/seeds.py excuses only listed misses of progress. A script prints the simulator's lines."""
import json
import pathlib
import subprocess
import sys
import tempfile

import tap

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
import seeds  # noqa: E402

LISTED = "# A comment.\n\ncommand: tenure-sim run --workload jobs --seed 7\nbreaks: job.keeps\n" \
         "cause: Two faults.\n"
KNOWN, NEW, UNSAFE = (7, "job.keeps"), (8, "job.keeps"), (7, "job.alone")


def check(name, mode, violations, complaint, listed=LISTED, more="", status=3, **totals):
    lines = [f"seed {seed}: {rule} broken at 1.0 s by -1: so" for seed, rule in violations]
    lines += [more, json.dumps({"seeds": 1, "violations": len(violations), **totals})]
    simulator.write_text("#!/bin/sh\ncat <<END\n" + "\n".join(lines) + f"\nEND\nexit {status}\n")
    simulator.chmod(0o755)
    path.write_text(listed)
    done = subprocess.run([sys.executable, seeds.__file__, mode, "--seeds", "1", "--list", path,
                           "--simulator", simulator], capture_output=True, text=True)
    said = done.stdout + done.stderr
    suite.check(name, done.returncode == bool(complaint) and complaint in said, said)


suite = tap.Suite()
with tempfile.TemporaryDirectory() as folder:
    simulator, path = pathlib.Path(folder, "simulator"), pathlib.Path(folder, "list")
    check("a_listed_seed_fails_as_expected", "replay", [KNOWN, (7, "obstacle")], "")
    check("a_listed_seed_must_not_pass", "replay", [], "listed, but holds", status=0)
    check("nor_break_another_rule", "replay", [KNOWN, (7, "job.turn")], "job.turn is broken")
    check("safety_cannot_be_listed", "replay", [UNSAFE], "no bound of progress",
          LISTED.replace("job.keeps", "job.alone"))
    check("an_entry_must_be_whole", "replay", [], "in no entry", LISTED.replace("breaks", "brakes"))
    check("a_range_goes_past_a_listed_seed", "jobs", [KNOWN], "")
    check("another_seed_fails", "jobs", [KNOWN, NEW], "--seed 8: job.keeps is broken")
    check("low_coverage_fails", "jobs", [KNOWN], "too seldom", more="too seldom, under faults")
    check("a_crash_fails", "jobs", [KNOWN], "status 134", status=134)
    check("an_interrupted_run_fails", "jobs", [KNOWN], "not all seeds", seeds=0)
    check("fresh_seeds_may_miss_progress", "safety", [NEW], "")
    check("but_not_safety", "safety", [NEW, UNSAFE], "job.alone is broken")
    check("an_update_asks_for_causes", "update", [KNOWN, NEW, UNSAFE], "without a cause")
    suite.check("and_lists_only_progress", path.read_text() ==
                f"{LISTED}\ncommand: {seeds.JOBS.format(8)}\nbreaks: job.keeps\ncause:\n")
suite.check("each_expected_failure_has_a_cause",
            all(seeds.read_list(ROOT / "tests/expected_failures.txt")[1].values()))
sys.exit(suite.finish())
