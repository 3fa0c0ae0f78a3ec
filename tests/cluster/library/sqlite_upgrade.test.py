#!/usr/bin/env python3
"""examples/sqlite executes the values of 0.4.0's example as that does, also in a mixed cluster.

Usage: sqlite_upgrade.test.py [FOLDER of a build of 0.4.0]"""
# needs: example_sqlite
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

PROGRAM = "bin/examples/sqlite"
OLD = releases.build_of(sys.argv[1] if len(sys.argv) > 1 else "28f725be", (PROGRAM,)) / PROGRAM
NEW = cluster.BUILD / PROGRAM
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="sqlite-upgrade-"))
PEERS = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("ab", cluster.free_ports(2)))
suite = tap.Suite()

# Each line begins with a write, so 0.4.0 logs it.
EXECUTED = (
    "CREATE TABLE t (v); INSERT INTO t VALUES (exp(1)), (pow(2, 0.3)), (sin(1)), (random());",
    "CREATE TABLE filled (k, v DEFAULT (exp(2))); INSERT INTO filled (k) VALUES (1);",
    "CREATE TABLE derived (k, v AS (ln(k)) STORED); INSERT INTO derived VALUES (3);",
    "CREATE TABLE checked (k CHECK (cos(k) < 2)); INSERT INTO checked VALUES (1);",
    "CREATE TABLE sorted (k); CREATE INDEX i ON sorted (tan(k)); INSERT INTO sorted VALUES (1);",
    "CREATE VIEW w AS SELECT log(7); INSERT INTO t SELECT * FROM w;",
    ("CREATE TABLE watched (k); CREATE TRIGGER g AFTER INSERT ON watched BEGIN "
     "INSERT INTO t VALUES (atan(new.k)); END; INSERT INTO watched VALUES (5);"),
    "INSERT INTO t VALUES ('vacuum'); VACUUM temp;",
)
FAILED = tuple(f"DELETE FROM t; {sql};" for sql in (
    "PRAGMA foreign_keys = OFF", "SAVEPOINT a", "RELEASE value", "ROLLBACK TO value",
    "ATTACH ':memory:' AS m", "CREATE TEMP TABLE x (v)", "ALTER TABLE t ADD w CHECK (w > 0)",
    "SELECT * FROM pragma_table_info('t')", "ANALYZE", "REINDEX", "VACUUM", "SELECT changes()"))

# A write, and the function that it calls through the schema above.
INDIRECT = (
    ("INSERT INTO filled (k) VALUES (2);", "exp"),
    ("INSERT INTO derived VALUES (2);", "ln"),
    ("INSERT INTO checked VALUES (2);", "cos"),
    ("INSERT INTO sorted VALUES (2);", "tan"),
    ("DELETE FROM t; INSERT INTO t SELECT * FROM w;", "log"),
    ("INSERT INTO watched VALUES (2);", "atan"),
    ("CREATE TABLE x (v); INSERT INTO x SELECT * FROM w;", "log"),
    ("ALTER TABLE filled RENAME TO x; INSERT INTO x (k) VALUES (2);", "exp"),
    ("BEGIN; DROP TRIGGER g; ROLLBACK; INSERT INTO watched VALUES (2);", "atan"),
)
STATE = "SELECT sql FROM sqlite_schema; SELECT quote(v) FROM t;" + "".join(
    f"SELECT * FROM {table};" for table in ("filled", "derived", "checked", "sorted", "watched"))


class Shell:
    def __init__(self, program, name):
        self.process = subprocess.Popen(
            [program, "--name", name, "--peers", PEERS, "--data-dir", SCRATCH / name, "--lease",
             "500ms", "--log-level", "error"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True, env=cluster.environment())
        cluster.started.append(self.process)

    def ask(self, sql):
        """The answer without its "done"."""
        print(sql, file=self.process.stdin, flush=True)
        return "".join(iter(lambda: self.process.stdout.readline() or "done\n", "done\n"))

    def stop(self):
        self.process.communicate(timeout=cluster.PATIENCE)


def mixed_cluster(old, new):
    said = [old.ask(sql) for sql in EXECUTED]
    suite.check("the_old_member_executes_them", not any(said), said)
    said = [old.ask(sql) for sql in FAILED]
    suite.check("the_old_member_fails_the_others", all("error: " in one for one in said), said)
    state = old.ask(STATE)
    suite.check("the_new_member_executes_alike",
                "2.71828" in state and new.ask(STATE) == state, state)
    for sql, function in (("INSERT INTO t VALUES (exp(3));", "exp"), *INDIRECT):
        said = new.ask(sql)
        suite.check(f"refused: {sql}", f"{function}() depends on the processor" in said, said)
    suite.check("no_member_executes_a_refused_write", old.ask(STATE) == new.ask(STATE) == state)
    said = [new.ask(sql) for sql in (
        "INSERT INTO t VALUES ('exp(1)'), (sqrt(2)); INSERT INTO filled VALUES (2, 2);",
        "CREATE TABLE x (v); INSERT INTO x SELECT v FROM filled; DROP TABLE x;",
        ("DROP TRIGGER g; DROP INDEX i; ALTER TABLE derived DROP v; DROP VIEW w;"
         "INSERT INTO watched VALUES (2); INSERT INTO derived VALUES (2);"))]
    suite.check("other_writes_go_on", not any(said), said)
    suite.check("the_old_member_executes_alike", old.ask(STATE) == new.ask(STATE) != state)


def main():
    old, new = Shell(OLD, "a"), Shell(NEW, "b")
    mixed_cluster(old, new)
    state = old.ask(STATE)
    old.stop()
    upgraded = Shell(NEW, "a")
    suite.check("the_old_directory_opens", upgraded.ask(STATE) == state)
    upgraded.stop()
    (SCRATCH / "a/sqlite.db").unlink()  # the log still has all values
    suite.check("the_old_log_is_replayed_alike", Shell(NEW, "a").ask(STATE) == state)


cluster.play(main, suite, SCRATCH)
