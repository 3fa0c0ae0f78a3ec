#!/usr/bin/env python3
"""The restore of a group at Python nodes: what each member reports if a step is left out."""
# needs: tenure_shared
# timeout: 120
# build: plain
import pathlib
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-restore-"))
PEERS = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", cluster.free_ports(3)))
MEMBER = """
import sys, tenure.node
class Last:
    value = b""
    def execute(self, value): self.value = value
    def save(self): return self.value
    def load(self, state): self.value = state
name, peers, wait, patience = *sys.argv[1:3], *map(float, sys.argv[3:])
with tenure.node.Node(name=name, peers=peers, table="leader=500ms", admission_wait=wait) as node:
    group = node.group(last := Last())
    for line in sys.stdin:
        print(eval(line), flush=True)
"""
suite = tap.Suite()


def start(name, wait=PATIENCE):
    with open(SCRATCH / f"{name}.log", "w") as output:
        process = subprocess.Popen(
            [sys.executable, "-c", MEMBER, name, PEERS, str(wait), str(PATIENCE)], cwd=SCRATCH,
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=output,
            env=cluster.environment(LD_LIBRARY_PATH=str(cluster.BUILD / "lib"),
                                    PYTHONPATH=str(cluster.SOURCE / "python")))
    cluster.started.append(process)
    return process


def call(member, expression):
    print(expression, file=member.stdin, flush=True)
    return member.stdout.readline().strip()


def stop(*members):
    for member in members:
        member.stdin.close()
    for member in members:
        member.wait(PATIENCE)


def log(name):
    return (SCRATCH / f"{name}.log").read_text()


def failed_start(name):
    start(name, 0).wait(PATIENCE)
    return log(name).splitlines()[-1]


def move_aside(name):
    (SCRATCH / f"{name}.tenure").rename(SCRATCH / f"{name}.aside")


def main():
    a, b, c = map(start, "abc")
    call(a, "group.propose(b'saved', patience), group.backup('backup', patience)")
    call(a, "tenure.node.restore_backups(['backup'], 'restored', name='a')")
    for member in b, c:
        call(member, "group.propose(b'later', patience)")
    stop(a, b, c)
    move_aside("a")
    move_aside("b")
    (SCRATCH / "restored").rename(SCRATCH / "a.tenure")

    error = failed_start("a")
    suite.check("the_restored_member_alone_names_the_option",
                "all members" in error and error.endswith(" admission_wait"), error)
    c = start("c")
    call(c, "0")
    a = start("a")
    wait_for(lambda: "a is restored from a backup" in log("c"))
    error = failed_start("b")
    suite.check("an_empty_member_learns_of_the_restore", "a is restored from a backup" in error and
                "recover" not in error and "wipe" not in error, error)
    suite.check("the_forgotten_member_does_not_advise_a_recovery",
                "recover" not in log("c"), log("c"))
    suite.check("it_does_not_repeat_its_refusal", log("c").count("connection from") <= 6, log("c"))

    stop(c)
    move_aside("c")
    members = a, start("b"), start("c")
    values = [call(member, "group.read(lambda: last.value, patience)") for member in members]
    suite.check("the_advice_leads_to_the_backup", values == ["b'saved'"] * 3, values)
    stop(*members)


cluster.play(main, suite, SCRATCH)
