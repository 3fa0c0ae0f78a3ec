#!/usr/bin/env python3
"""examples/sqlite: its machine in the simulator, and three shells under kills, with a wiped one."""
# needs: example_sqlite example_sqlite_test
# timeout: 180
import itertools
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

EXAMPLES = cluster.BUILD / "bin" / "examples"
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="sqlite-"))
suite = tap.Suite()


class Shell:
    def __init__(self, name, peers):
        self.directory = SCRATCH / name
        self.words = [EXAMPLES / "sqlite", "--name", name, "--peers", peers, "--data-dir",
                      self.directory, "--lease", "500ms"]
        self.start()

    def start(self):
        with open(f"{self.directory}.log", "a") as log:
            self.process = subprocess.Popen(self.words, stdin=subprocess.PIPE, stderr=log,
                                            stdout=subprocess.PIPE, text=True, bufsize=1,
                                            env=cluster.environment())
        cluster.started.append(self.process)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def ask(self, sql):
        """The lines of the answer with its last one, "done" or an error. None: it was killed."""
        process, lines = self.process, []
        try:
            process.stdin.write(sql + "\n")
        except OSError:
            return None
        while line := process.stdout.readline():
            lines.append(line.rstrip("\n"))
            if line == "done\n" or line[0].isalpha() and not line.startswith("error"):
                return lines
        return None

    def select(self, sql):
        """A read gives up while the member catches up."""
        return wait_for(lambda: (lines := self.ask(sql)) and lines[-1] == "done" and lines)


def statements(shells):
    a, b, c = shells
    suite.check("any_member_takes_a_statement", wait_for(
        lambda: a.ask("CREATE TABLE IF NOT EXISTS t (n, text)") == ["done"]) and
        b.ask("INSERT INTO t VALUES (0, '1 ä') RETURNING n") == ["0", "done"])
    suite.check("a_read_has_it_at_once", c.ask("SELECT * FROM t") == ["0|1 ä", "done"])
    for sql in ("INSERT INTO t VALUES (random(), 0)", "INSERT INTO t VALUES (datetime('now'), 0)",
                "INSERT INTO t VALUES (7, 0); nonsense", "PRAGMA user_version = 1", "BEGIN",
                "SELECT 1; DELETE FROM t", "DELETE FROM tenure_log", "SELECT * FROM dbstat",
                "INSERT INTO t VALUES (sqlite_version(), 0)"):
        answer = a.ask(sql)
        suite.check(f"refused: {sql}", answer[0].startswith("error: ") and
                    c.ask("SELECT n FROM t") == ["0", "done"], answer)


def kills(shells):
    """The table has no constraint that would hide a statement that is executed twice."""
    numbers, acknowledged, stop = itertools.count(1), [], threading.Event()

    def insert(shell):
        while not stop.is_set():
            number = next(numbers)
            if shell.ask(f"INSERT INTO t VALUES ({number}, zeroblob(2000))") == ["done"]:
                acknowledged.append((shell, number))
            else:
                stop.wait(0.01)

    def all_go_on():
        begun = len(acknowledged)
        return wait_for(lambda: all(sum(one is shell for one, _ in acknowledged[begun:]) >= 20
                                    for shell in shells))

    threads = [threading.Thread(target=insert, args=(shell,), daemon=True) for shell in shells]
    for thread in threads:
        thread.start()
    went_on = [all_go_on()]
    for victims in (*([shell] for shell in shells), shells):
        for shell in victims:
            shell.kill()
        for shell in victims:
            shell.start()
        went_on.append(all_go_on())
    stop.set()
    for thread in threads:
        thread.join(cluster.PATIENCE)
    suite.check("all_go_on_after_each_kill", all(went_on), went_on)
    rows = [shell.select("SELECT n FROM t") for shell in shells]
    suite.check("the_members_are_equal", rows[0] == rows[1] == rows[2])
    suite.check("each_statement_is_executed_once", len(set(rows[0])) == len(rows[0]))
    suite.check("none_that_was_acknowledged_is_lost",
                {str(number) for _, number in acknowledged} <= set(rows[0]))


def wiped_member(shells):
    """The others delete the beginning of their logs, so it gets the database's file."""
    a, b, c = shells
    c.kill()
    shutil.rmtree(c.directory)
    for _ in range(200):
        a.ask(f"INSERT INTO t VALUES (-1, 0) -- {'x' * 900_000}")
    c.start()
    query = "SELECT count(*), sum(n), sum(length(text)) FROM t"
    suite.check("a_wiped_member_gets_the_database", c.select(query) == b.select(query))
    log = pathlib.Path(f"{c.directory}.log").read_text()
    size = sum(path.stat().st_size for path in c.directory.glob("*.checkpoint"))
    suite.check("it_has_come_as_a_file", 0 < size < 100_000, f"{size} {log}")
    suite.check("the_new_member_takes_statements", c.ask("DELETE FROM t") == ["done"] and
                a.select("SELECT count(*) FROM t") == ["0", "done"])
    for shell in shells:
        shell.process.stdin.close()
    suite.check("the_end_of_the_input_ends_a_shell",
                [shell.process.wait(cluster.PATIENCE) for shell in shells] == [0, 0, 0])


def main():
    status, said, complaint = cluster.run([EXAMPLES / "sqlite_test", "20"], seconds=120)
    suite.check("the_simulator_finds_no_fault", status == 0 and "No fault in 20" in said,
                said + complaint)
    ports = cluster.free_ports(3)
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", ports))
    shells = [Shell(name, peers) for name in "abc"]
    statements(shells)
    kills(shells)
    wiped_member(shells)


cluster.play(main, suite, SCRATCH)
