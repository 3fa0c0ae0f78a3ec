#!/usr/bin/env python3
"""A Python member of 0.4.0 understands the once-only results that this release stores.

Usage: python_upgrade.test.py [FOLDER of a build of 0.4.0]"""
# needs: tenure_shared
# build: plain
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path[:0] = [str(HERE.parents[1] / "house"), str(HERE.parents[1] / "releases")]
import cluster  # noqa: E402
import releases  # noqa: E402
import tap  # noqa: E402

RELEASE = "28f725be"
OLD_BUILD = releases.build_of(sys.argv[1] if len(sys.argv) > 1 else RELEASE, ("tenure_shared",))
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-upgrade-"))
OLD, NEW = (SCRATCH, OLD_BUILD), (releases.SOURCE / "python", cluster.BUILD)
PEERS = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("ab", cluster.free_ports(2)))
suite = tap.Suite()

# It prints the outcome of each expression that it reads.
MEMBER = """
import sys, tenure, tenure_node

class Machine:
    def execute(self, value): return 7
    def save(self): return b""
    def load(self, state): pass

def repeat_in_0_4_0(client):
    '''Its propose() takes no id, but repeats a request whose outcome is unknown.'''
    group._proposer._idle = [tenure_node._Session(client)]
    group._proposer._sequences = iter([1])
    return group.propose(b"", PATIENCE)

name, peers, directory, PATIENCE = *sys.argv[1:4], float(sys.argv[4])
with tenure_node.Node(name=name, peers=peers, data_dir=directory, table="leader=500ms",
                      admission_wait=PATIENCE, log_level="error") as node:
    group = node.group(Machine())
    for line in sys.stdin:
        try:
            print(repr(eval(line)), flush=True)
        except tenure.Error as error:
            print(error.code, flush=True)
"""


class Member:
    def __init__(self, version, name):
        modules, build = version
        self.process = subprocess.Popen(
            [sys.executable, "-c", MEMBER, name, PEERS, SCRATCH / name, str(cluster.PATIENCE)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=modules,
            env=cluster.environment(LD_LIBRARY_PATH=str(build / "lib")))
        cluster.started.append(self.process)

    def check(self, name, expression, wanted):
        print(expression, file=self.process.stdin, flush=True)
        outcome = self.process.stdout.readline().strip()
        suite.check(name, outcome == wanted, outcome)


def main():
    for name in ("tenure.py", "tenure_node.py"):
        (SCRATCH / name).write_text(
            releases.must("git", "show", f"{RELEASE}:python/{name}", cwd=releases.SOURCE))
    Member(OLD, "a")  # keeps the cluster at level 4
    member = Member(NEW, "b")
    member.check("the_result_is_bad", "group.propose(b'', PATIENCE, client=77, sequence=1)",
                 "bad_result")
    member.check("a_checkpoint_has_the_request", "group.checkpoint(PATIENCE)", "None")
    member.process.communicate(timeout=cluster.PATIENCE)
    Member(OLD, "b").check("0.4.0_reports_it_from_that_checkpoint", "repeat_in_0_4_0(77)",
                           "bad_result")


cluster.play(main, suite, SCRATCH)
