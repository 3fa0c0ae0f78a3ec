#!/usr/bin/env python3
"""How tests/times.txt is recorded: from earlier runs, and without the wait for a processor."""
import pathlib
import subprocess
import sys
import tempfile

import tap

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))
import contention  # noqa: E402
from test_plan import Cost, read_costs  # noqa: E402

PASSING = "#!/bin/sh\necho 'ok 1 - a'\n"
FILES = {
    **{f"tests/unit/{name}.test.sh": PASSING for name in ("both", "asan", "kept", "quick")},
    "tests/unit/failing.test.sh": "#!/bin/sh\nexit 1\n",
    "tests/times.txt": "unit/kept.test.sh 7 1\nunit/gone.test.sh 7 1\nunit/quick.test.sh 7 1\n",
    "asan/CMakeCache.txt": "TN_SANITIZE:STRING=address\n",
    "asan/times.txt": "unit/both.test.sh 90 8\nunit/asan.test.sh 20 8\n",
    "build/times.txt": "unit/both.test.sh 50 9\nunit/both.test.sh 5 2\nunit/quick.test.sh .2 .1\n",
    "new/CMakeCache.txt": "",
}


def runner(*words):
    return subprocess.run([sys.executable, TOOLS / "test.py", "--source", root, *words], cwd=root,
                          capture_output=True, check=False).returncode


suite = tap.Suite()
for name, measured, stretch, wanted in [
        ("are_kept_on_an_idle_machine", Cost(10, 2), 1, Cost(10, 2)),
        ("lose_the_wait_for_a_processor", Cost(16, 2), 4, Cost(10, 2)),
        ("give_a_busy_thread_the_load_1", Cost(30, 10), 4, Cost(10, 10)),
        ("keep_a_measured_load_above_1", Cost(10, 15), 2, Cost(10, 15))]:
    seen = contention.without_waiting(measured, stretch)
    suite.check(f"times_{name}", seen == wanted, seen)
with tempfile.TemporaryDirectory() as folder:
    root = pathlib.Path(folder)
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    suite.check("times_need_an_earlier_run", runner("--store-times", "new", "missing") == 1)
    status = runner("--store-times", "asan", "missing", "build")
    seen = read_costs(root / "tests/times.txt")
    suite.check("times_come_from_the_last_runs", status == 0 and seen == {
        "unit/both.test.sh": Cost(5, 2), "unit/asan.test.sh": Cost(16, 4),
        "unit/kept.test.sh": Cost(7, 1)}, seen)
    runner("--build", "new", "--only", "both failing")
    runner("--build", "new", "--only", "quick")
    seen = read_costs(root / "new/times.txt")
    suite.check("times_of_passing_programs_are_measured_by_each_run",
                sorted(seen) == ["unit/both.test.sh", "unit/quick.test.sh"], seen)
sys.exit(suite.finish())
