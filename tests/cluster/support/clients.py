#!/usr/bin/env python3
"""The client libraries python3-etcd3 and tooz pass their own tests, with three servers.

    tests/cluster/support/clients.py build/bin/tenured        also by: make clients
    tests/cluster/support/clients.py etcd                     shows that the test itself is right

These tests ask port 2379, and stop servers that they find by name. So they run with a network and
with processes of their own.
"""
import os
import pathlib
import re
import shutil
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import UNPACKED, environment, loopback_up, run, stop_all, wait_for  # noqa: E402
from etcd_servers import Store  # noqa: E402

PYTHON = "/usr/bin/python3"  # the packages are installed for this one
INSIDE = ("unshare", "--user", "--map-root-user", "--net", "--pid", "--fork", "--kill-child",
          "--mount-proc")
TOOZ = ("--pyargs", "tooz.tests.test_coordination", "tooz.tests.test_partitioner", "-k", "not IPC")

# A name, the arguments of pytest, its environment, and how many tests pass at least. tooz skips
# the tests of what its driver does not offer.
SUITES = (
    ("tooz_over_grpc", TOOZ, {"TOOZ_TEST_URL": "etcd3://localhost:2379"}, 50),
    ("tooz_over_json", TOOZ, {"TOOZ_TEST_URL": "etcd3+http://localhost:2379"}, 50),
    ("etcd3", ("tests",),
     {"PYTHON_ETCD_HTTP_URL": "http://localhost:2379", "TEST_ETCD_VERSION": "v3.4"}, 81),
)


def play(suite, program, folder, name, arguments, variables, least):
    store = Store(program, folder, ports=(2380, 2480, 2580, 2379, 2479, 2579))
    store.names = ["pifpaf0", "pifpaf1", "pifpaf2"]  # as the tests of etcd3 expect them
    for i in range(3):
        store.start(i)
    wait_for(store.are_healthy)
    status, said, _ = run(
        [PYTHON, "-B", "-m", "pytest", "-q", "-W", "ignore", "-p", "no:cacheprovider", "-p",
         "clients_plugin", *arguments], 300, env=environment(PYTHONPATH=HERE, **variables),
        cwd=UNPACKED / "etcd3-tests")
    passed = re.search(r"(\d+) passed.*", said)
    suite.check(f"the_tests_of_{name}_pass", status == 0 and int(passed[1]) >= least, said)
    print(f"# {passed[0] if passed else 'none passed'}", flush=True)


def main():
    program = shutil.which(sys.argv[1]) if len(sys.argv) > 1 else None
    if program is None:
        sys.exit(__doc__)
    if sys.argv[2:] != ["inside"]:
        os.execvp(INSIDE[0], [*INSIDE, sys.executable, __file__, program, "inside"])
    loopback_up()
    suite = tap.Suite()
    for row in SUITES:
        with tempfile.TemporaryDirectory() as folder:
            try:
                play(suite, os.path.abspath(program), pathlib.Path(folder), *row)
            finally:
                stop_all()
    return suite.finish()


sys.exit(main())
