#!/usr/bin/env python3
"""The elections in C of README.md and of the first guide have one leader, also after a kill.

The program and its commands come from the page. Only the ports are changed.
"""
# needs: tenure_node_shared
# build: plain
# quiet
import contextlib
import os
import pathlib
import re
import signal
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster/support"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="election-"))
LINES = 4  # of one leader in a row. A second leader would print between them
suite = tap.Suite()


class Election:
    def __init__(self, path):
        self.path = path
        page = (cluster.SOURCE / path).read_text()
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
        (self.folder / "include").symlink_to(cluster.SOURCE / "include")
        (self.folder / "build").symlink_to(cluster.BUILD.resolve())
        (self.folder / "elect.c").write_text(re.search(r"(?s)```c\n(.*?)```", page)[1])
        commands = re.search(r"(?s)```\n(cc elect\.c .*?)```", page)[1]
        commands = re.sub(r":710\d", lambda _: f":{cluster.free_ports(1)[0]}", commands)
        with open(self.folder / "output", "a") as output:
            commands += "jobs -p >pids; wait -n; echo $? >status; wait"
            self.shell = cluster.start(["bash", "-c", commands],
                                       cwd=self.folder, stdout=output, stderr=output,
                                       start_new_session=True)
        self.first = None

    def output(self):
        return (self.folder / "output").read_text()

    def pids(self):
        return dict(zip("abc", map(int, (self.folder / "pids").read_text().split())))

    def leader(self):
        names = re.findall(r"\b([abc]) leads", self.output())[-LINES:]
        return names[0] if len(names) == LINES and len(set(names)) == 1 else None

    def check_and_kill_leader(self):
        self.first = cluster.wait_for(self.leader)
        if suite.check(f"{self.path}: one of three processes leads",
                       self.first and sum(map(cluster.is_alive, self.pids().values())) == 3,
                       self.output()):
            suite.check(f"{self.path}: nothing else is printed",
                        all(" leads" in line for line in self.output().splitlines()), self.output())
            os.kill(self.pids()[self.first], signal.SIGTERM)

    def check_next_leader(self):
        has_next = self.first and cluster.wait_for(lambda: self.leader() not in (None, self.first))
        suite.check(f"{self.path}: another process takes over", has_next, self.output())

    def check_clean_stop(self):
        path = self.folder / "status"
        status = cluster.wait_for(lambda: path.exists() and path.read_text())
        suite.check(f"{self.path}: SIGTERM ends the leader with status 0", status == "0\n", status)

    def check_errors(self):
        for words, cause in ((["--peers", "a"], "--peers"), (["--data-dir", "elect.c"], "elect.c"),
                             (["--peer", "a"], "--peer is not an option")):
            status, _, said = cluster.run(["./elect", *words], cwd=self.folder)
            suite.check(f"{self.path}: a bad {words[0]} is reported", status > 0 and cause in said,
                        f"status {status}: {said}")

    def check_missing_peer(self):
        own, missing = (f"127.0.0.1:{port}" for port in cluster.free_ports(2))
        status, _, said = cluster.run(["./elect", "--name", "d", "--peers", f"d={own},e={missing}",
                                       "--log-level", "warning"], cwd=self.folder)
        suite.check(f"{self.path}: a missing peer is reported", status > 0 and missing in said,
                    f"status {status}: {said}")


def main():
    elections = readme, guide = Election("README.md"), Election("docs/guides/embedding.md")
    try:
        for election in elections:
            election.check_and_kill_leader()
        for election in elections:
            election.check_next_leader()
            election.check_errors()
        readme.check_missing_peer()
        guide.check_clean_stop()
        tokens = [int(token) for token in re.findall(r"token (\d+)", guide.output())]
        suite.check("the next leader has a higher token", tokens and 0 < tokens[0] < tokens[-1],
                    tokens)
    finally:
        for election in elections:
            with contextlib.suppress(ProcessLookupError):  # its processes have all failed
                os.killpg(election.shell.pid, signal.SIGKILL)


cluster.play(main, suite, SCRATCH)
