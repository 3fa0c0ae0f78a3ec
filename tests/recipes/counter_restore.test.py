#!/usr/bin/env python3
"""The counters of the guides serve again after `tenure groups restore`, without a restart."""
# needs: example_counter cxx_counter tenure_shared program_tenure
# build: plain
import pathlib
import re
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "house"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster" / "support"))
from pages import page  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, SOURCE, TENURE, run, wait_for  # noqa: E402

MEMBER = page("guides/python_member.md")
FILES = page("guides/python_files.md")
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="counter-restore-"))
ADDER = """
import sys, time, tenure.node
flags = {flag[2:].replace("-", "_"): value for flag, value in zip(sys.argv[1::2], sys.argv[2::2])}
with tenure.node.Node(**flags, admission_wait=None) as node:
    machine = %s
    group = node.group(machine)
    while True:
        try:
            group.propose(b"1")
            print("done, total", group.read(lambda: machine.total), flush=True)
        except tenure.Error as error:
            print(error, flush=True)
        time.sleep(0.3)
"""
suite = tap.Suite()


class Counters(cluster.Cluster):
    """Three processes of one program, which add 1 again and again."""

    def __init__(self, name, *program):
        super().__init__(3, scratch=tempfile.mkdtemp(dir=SCRATCH))
        self.name, self.names = name, ["a", "b", "c"]
        for index, one in enumerate(self.names):
            with open(self.folder / f"{one}.out", "w") as out:
                self.launch(index, [*program, "--name", one, "--peers", self.peers(index),
                                    "--data-dir", one, "--listen-client", self.endpoint(index),
                                    *self.flags], cwd=self.folder, stdout=out,
                            env=cluster.environment(PYTHONPATH=str(SOURCE / "python"),
                                                    LD_LIBRARY_PATH=str(BUILD / "lib")))

    def totals(self):
        return [list(map(int, re.findall(r"^(?:done, )?total (\d+)\n",
                                         (self.folder / f"{one}.out").read_text(), re.MULTILINE)))
                for one in "abc"]

    def await_totals(self, condition):
        return wait_for(lambda: all(own and condition(own) for own in self.totals()))

    def tenure(self, *words):
        status, out, err = run([TENURE, *words, "--endpoints", self.endpoints,
                                "--timeout", "30s"], cwd=self.folder)
        assert status == 0, out + err + self.logs()

    def restore(self):
        assert self.await_totals(bool), self.logs()
        self.tenure("backup", "--group", "0", "counter.backup")
        saved_at_most = max(map(max, self.totals())) + 3
        assert self.await_totals(lambda own: own[-1] > saved_at_most + 12)
        self.tenure("groups", "restore", "0", "counter.backup", "--yes")
        suite.check(f"{self.name}: each process goes on from the backup", self.await_totals(
            lambda own: any(0 < after < before for before, after in zip(own, own[1:]))),
            self.totals())


def start_all():
    counter = MEMBER.block("with tenure.node.Node(").partition("with tenure.node.Node(")[0]
    total = FILES.block("class Total:") + ADDER % 'Total(flags["data_dir"])'
    for name, *program in (
            ("C", "stdbuf", "-oL", BUILD / "bin/examples/counter"),
            ("C++", BUILD / "tests/cxx_counter"),
            ("Python", sys.executable, "-c", counter + ADDER % "Counter()"),
            ("Python with files", sys.executable, "-c", total)):
        yield Counters(name, *program)


def main():
    for counters in list(start_all()):
        counters.restore()


cluster.play(main, suite, SCRATCH)
