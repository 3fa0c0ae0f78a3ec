#!/usr/bin/env python3
"""The tests of the client library etcd3gw (Debian's package python3-etcd3gw) pass with tenured.

They ask 127.0.0.1:2379, so they run in a network of their own.
"""
# packages: python3-etcd3gw python3-testtools python3-oslotest
import os
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURED, loopback_up, run, start, stop_all, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

PYTHON = "/usr/bin/python3"  # the packages are installed for this one
TESTS = ("etcd3gw.tests.test_etcd3gw", "etcd3gw.tests.test_client")
INSIDE = ("unshare", "--user", "--map-root-user", "--net")


def play(suite, folder):
    log_path = pathlib.Path(folder) / "log"
    with open(log_path, "w", encoding="utf-8") as log:
        start([TENURED, "--data-dir", f"{folder}/data", "--listen-client-urls",
               "http://127.0.0.1:2379"], stdout=log, stderr=log)
    suite.check("a_member_starts", wait_for(lambda: '"true"' in ask(
        "http://127.0.0.1:2379/health")[1]), log_path.read_text())
    _, _, said = run([PYTHON, "-m", "unittest", *TESTS], 60)
    # A test that does not find the server counts as skipped.
    suite.check("its_tests_pass_and_none_is_skipped", said.endswith("\nOK\n") and
                re.search(r"^Ran \d\d+ tests", said, re.MULTILINE), said)


def main():
    if "inside" not in sys.argv:
        suite = tap.Suite()
        found = subprocess.run([PYTHON, "-c", "import " + ", ".join(TESTS)], capture_output=True,
                               check=False)
        allowed = subprocess.run([*INSIDE, "true"], capture_output=True, check=False)
        if found.returncode == 0 and allowed.returncode == 0:
            os.execvp(INSIDE[0], [*INSIDE, sys.executable, __file__, "inside"])
        suite.skip("etcd3gw", "no namespaces are allowed here" if found.returncode == 0 else
                   "there is no etcd3gw (Debian's package python3-etcd3gw)")
        return suite.finish()
    loopback_up()
    suite = tap.Suite()
    with tempfile.TemporaryDirectory() as folder:
        try:
            play(suite, folder)
        finally:
            stop_all()
    return suite.finish()


sys.exit(main())
