#!/usr/bin/env python3
"""examples/sqlite: its machine in the simulator; three shells under kills; backup and import."""
# needs: example_sqlite example_sqlite_test
# timeout: 180
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

EXAMPLES = cluster.BUILD / "bin" / "examples"
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="sqlite-"))
suite = tap.Suite()

# A part of the error of --import, and the database.
NOT_WRITABLE = (
    ("virtual", "CREATE VIRTUAL TABLE t USING fts5 (v)"),
    ("rowid", f"CREATE TABLE t (v); INSERT INTO t (oid) VALUES ({2**63 - 1})"),
    ("foreign key", "CREATE TABLE t (k PRIMARY KEY, v REFERENCES t); INSERT INTO t VALUES (1, 2)"),
    ("t: exp()", "CREATE TABLE t (v DEFAULT (exp(1)))"),
    ("i: ln()", "CREATE TABLE t (v); CREATE INDEX i ON t (ln(v))"),
    ("view w: sin()", "CREATE VIEW w AS SELECT sin(1)"),
    ("g: last_insert_rowid()", "CREATE TABLE t (v); CREATE TRIGGER g AFTER INSERT ON t "
     "BEGIN SELECT LAST_INSERT_ROWID(); END"),
    ("unknown function: own", "CREATE TABLE t (v DEFAULT (own(1)))"),
    ("no such function: own", "CREATE TABLE t (v); CREATE TRIGGER g AFTER UPDATE OF v ON t "
     "BEGIN SELECT own(1); END"),
    ("collation sequence: own", "CREATE TABLE t (v COLLATE own UNIQUE)"),
    ("no such table: main.gone", "CREATE TABLE t (v REFERENCES gone)"),
    ("CHECK", "CREATE TABLE t (v CHECK (v > 0)); PRAGMA ignore_check_constraints = ON;"
     "INSERT INTO t VALUES (0)"),
    ("t: a row has more", "CREATE TABLE t AS SELECT zeroblob(140000), zeroblob(140000)"),
)


class Shell(cluster.Member):
    def __init__(self, folder, name, peers, *flags):
        super().__init__(folder, name)
        self.words = [EXAMPLES / "sqlite", "--name", name, "--peers", peers, "--data-dir",
                      self.directory, "--lease", "500ms"]
        self.start(*flags)

    def start(self, *flags):
        self.has_failed = False
        self.launch([*self.words, *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=1)

    def ask(self, sql):
        """The lines of the answer with its last one, "done" or an error. None: it was killed."""
        process, lines = self.process, []
        try:
            process.stdin.write(sql + ("\n" if sql.startswith(".") else ";\n"))
        except OSError:
            return None
        while line := process.stdout.readline():
            lines.append(line.rstrip("\n"))
            if line == "done\n" or line[0].isalpha() and not line.startswith("error"):
                self.has_failed |= line != "done\n" or lines[0].startswith("error")
                return lines
        return None

    def select(self, sql):
        """A read gives up while the member catches up."""
        return wait_for(lambda: (lines := self.ask(sql)) and lines[-1] == "done" and lines)


def found(name, *flags):
    """Three members. Only the first one gets the flags."""
    folder = SCRATCH / name
    folder.mkdir()
    peers = ",".join(f"{one}=127.0.0.1:{port}" for one, port in zip("abc", cluster.free_ports(3)))
    return [Shell(folder, "a", peers, *flags), Shell(folder, "b", peers), Shell(folder, "c", peers)]


def run(*words):
    return subprocess.run([EXAMPLES / "sqlite", *words], input="", capture_output=True, text=True,
                          env=cluster.environment(), timeout=cluster.PATIENCE, check=False)


def check_refused(name, part, *words):
    done = run(*words)
    suite.check(name, done.returncode in (1, 2) and part in done.stderr, done)


def statements(shells):
    a, b, c = shells
    suite.check("any_member_takes_a_statement", wait_for(
        lambda: a.ask("CREATE TABLE IF NOT EXISTS t (n, text)") == ["done"]) and
        b.ask("INSERT INTO t VALUES (0, '1 ä') RETURNING n") == ["0", "done"])
    suite.check("a_read_has_it_at_once", c.ask("SELECT * FROM t") == ["0|1 ä", "done"])
    modes = {file.name: file.stat().st_mode & 0o777 for file in a.directory.glob("sqlite.db*")}
    suite.check("other_users_cannot_read_the_database", set(modes.values()) == {0o600}, modes)
    row = a.ask("CREATE TABLE r AS SELECT random(), randomblob(9), julianday(); SELECT * FROM r")
    suite.check("time_and_random_numbers_are_equal_at_all_members", row[0].count("|") == 2 and
                row == b.ask("SELECT * FROM r") == c.ask("SELECT * FROM r"), row)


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
        a.ask(f"INSERT INTO t VALUES (-1, 0) /* {'x' * 900_000} */")
    c.start()
    query = "SELECT count(*), sum(n), sum(length(text)) FROM t"
    suite.check("a_wiped_member_gets_the_database", c.select(query) == b.select(query))
    size = sum(path.stat().st_size for path in c.directory.glob("*.checkpoint"))
    suite.check("it_has_come_as_a_file", 0 < size < 100_000, f"{size} {c.log()}")
    suite.check("the_new_member_takes_statements", c.ask("DELETE FROM t") == ["done"] and
                a.select("SELECT count(*) FROM t") == ["0", "done"])
    for shell in shells:
        shell.process.stdin.close()
    suite.check("the_end_of_the_input_ends_a_shell",
                [shell.process.wait(cluster.PATIENCE) for shell in shells] ==
                [int(shell.has_failed) for shell in shells])


def check_founding(name, backup, count):
    """The table t of the backup has `count` rows."""
    shells = found(name, "--restore", backup)
    before = [shell.select("SELECT count(*) FROM t") for shell in shells]
    shells[1].ask("INSERT INTO t DEFAULT VALUES")
    shells[0].kill()
    shells[0].start()
    after = [shell.select("SELECT count(*) FROM t") for shell in shells]
    suite.check(f"a_cluster_is_founded_from_{name}", before == 3 * [[f"{count}", "done"]] and
                after == 3 * [[f"{count + 1}", "done"]], (before, after))
    for shell in shells:
        shell.kill()
    return shells[0]


def backup(shells):
    path = SCRATCH / "backup"
    count = int(shells[0].select("SELECT count(*) FROM t")[0])
    suite.check("a_member_writes_a_backup", shells[1].ask(f".backup {path}") == ["done"])
    member = check_founding("a_backup", path, count)
    check_refused("a_restore_replaces_nothing", str(member.directory), *member.words[1:],
                  "--restore", path)
    (SCRATCH / "copied").mkdir()
    shutil.copy(member.directory / "sqlite.db", SCRATCH / "copied")
    check_refused("a_members_file_in_place_is_refused", "--import", "--data-dir",
                  SCRATCH / "copied")
    check_refused("a_returning_member_is_told_how_to_join", "To join a running cluster",
                  "--data-dir", SCRATCH / "copied")


def plain_database(name, sql):
    path = SCRATCH / name / "sqlite.db"
    path.parent.mkdir()
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.create_function("own", 1, abs, deterministic=True)
        db.create_collation("own", lambda one, other: 0)
        db.executescript(sql)
    return path


def existing_database():
    target = SCRATCH / "imported"
    for number, (part, sql) in enumerate(NOT_WRITABLE):
        check_refused(f"an_import_checks: {part}", part, "--import",
                      plain_database(f"source{number}", sql), target)
    check_refused("an_import_needs_a_database", "unable to open", "--import", SCRATCH / "x", target)
    (SCRATCH / "dump.sql").write_text("CREATE TABLE t (v);\n" * 100)
    check_refused("a_dump_is_loaded_first", "sqlite3 NEW.db < DUMP", "--import",
                  SCRATCH / "dump.sql", target)
    suite.check("a_failed_import_leaves_nothing", not list(SCRATCH.glob("imported*")))
    path = plain_database("plain", "PRAGMA page_size = 512; PRAGMA auto_vacuum = FULL;"
                          "PRAGMA journal_mode = WAL; CREATE TABLE t (v UNIQUE);"
                          "CREATE TABLE w (k PRIMARY KEY) WITHOUT ROWID;"
                          "CREATE TABLE log (changes DEFAULT (random()), v, g AS (sqrt(changes)));"
                          "INSERT INTO log (v) VALUES (zeroblob(262000));"
                          "CREATE TRIGGER g BEFORE UPDATE ON log BEGIN SELECT raise(FAIL, ''); END;"
                          "INSERT INTO t VALUES (1), (2); ANALYZE")
    original = path.read_bytes()
    check_refused("a_file_in_place_is_refused", "--import", "--data-dir", path.parent)
    check_refused("an_import_replaces_nothing", "exists", "--import", path, path)
    done = run("--import", path, target)
    suite.check("an_import_only_reads",
                done.returncode == 0 and path.read_bytes() == original, done)
    member = check_founding("a_database", target, 2)
    with contextlib.closing(sqlite3.connect(member.directory / "sqlite.db")) as db:
        rows = db.execute("SELECT * FROM pragma_page_size, pragma_auto_vacuum, (SELECT count(*) "
                          "FROM sqlite_schema WHERE name GLOB 'sqlite_stat*')").fetchall()
    suite.check("an_import_has_the_usual_settings", rows == [(4096, 0, 0)], rows)
    shutil.copy(path, member.directory)
    check_refused("a_file_over_that_of_a_member_is_refused", "--import", *member.words[1:])


def change_in_sqlite3():
    """The guide's way to run a migration that needs a PRAGMA."""
    copy, target = SCRATCH / "changed.db", SCRATCH / "changed"
    member = Shell(SCRATCH, "alone", f"alone=127.0.0.1:{cluster.free_ports(1)[0]}")
    member.ask("CREATE TABLE t AS SELECT 1")
    member.process.communicate(timeout=cluster.PATIENCE)
    shutil.copy(member.directory / "sqlite.db", copy)
    with contextlib.closing(sqlite3.connect(copy)) as db:
        db.executescript("PRAGMA foreign_keys = OFF; ALTER TABLE t ADD w CHECK (w > 0)")
    run("--import", copy, target).check_returncode()
    check_founding("a_changed_copy", target, 1)


def migration():
    """The archive has the directory of 0.3.0's example, which was killed after these lines:

    CREATE TABLE t (v); INSERT INTO t VALUES (1)
    (a restart, which moves SQLite's WAL into the database)
    INSERT INTO t VALUES (random())       refused by its rules
    INSERT INTO t VALUES (2)
    CREATE TABLE tenure_migrate (x)
    """
    with tarfile.open(pathlib.Path(__file__).parents[2] / "releases/06509851/sqlite.tar.xz") as tar:
        tar.extractall(SCRATCH)
    old, target = SCRATCH / "old", SCRATCH / "migrated"
    behind = shutil.copytree(old, SCRATCH / "behind")
    (behind / "sqlite.db-wal").unlink()  # as by a power loss: the second row is only in the log
    (behind / "sqlite.db-shm").unlink()
    before = {path.name: path.read_bytes() for path in behind.iterdir()}
    check_refused("an_old_directory_is_refused", "0.3.0", "--name", "a", "--data-dir", behind)
    suite.check("it_is_unchanged",
                before == {path.name: path.read_bytes() for path in behind.iterdir()})
    check_refused("a_file_that_lacks_statements_is_refused", "tenure_migrate", "--import",
                  behind / "sqlite.db", target)
    run("--import", old / "sqlite.db", target).check_returncode()
    check_founding("the_old_example", target, 2)
    (behind / "sqlite.db").unlink()
    shell = Shell(SCRATCH, "behind", f"a=127.0.0.1:{cluster.free_ports(1)[0]}", "--name", "a")
    answer = shell.ask("SELECT count(*) FROM t")
    suite.check("an_old_log_is_not_replayed", answer and "version" in answer[0], answer)


def damaged_member():
    shell = Shell(SCRATCH, "damaged", f"damaged=127.0.0.1:{cluster.free_ports(1)[0]}")
    shell.ask("CREATE TABLE t (v)")
    shell.process.communicate(timeout=cluster.PATIENCE)
    with open(shell.directory / "sqlite.db", "r+b") as file:
        file.seek(2 * 4096)
        file.write(bytes(4096))
    shell.start()
    shell.process.stdin.write("INSERT INTO t VALUES (1);\n")
    suite.check("a_fault_of_the_member_is_retried_and_named", wait_for(
        lambda: re.search("trying again: .*malformed", shell.log())), shell.log())


def main():
    os.umask(0o022)
    status, said, complaint = cluster.run([EXAMPLES / "sqlite_test", "20"], seconds=120)
    suite.check("the_simulator_finds_no_fault", status == 0 and "No fault in 20" in said,
                said + complaint)
    shells = found("first")
    statements(shells)
    kills(shells)
    backup(shells)
    wiped_member(shells)
    existing_database()
    change_in_sqlite3()
    migration()
    damaged_member()


cluster.play(main, suite, SCRATCH)
