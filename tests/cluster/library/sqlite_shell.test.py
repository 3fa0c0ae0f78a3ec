#!/usr/bin/env python3
"""examples/sqlite at one member: how input is split, what is refused, and the limits."""
# needs: example_sqlite
# timeout: 180
import os
import pathlib
import pty
import re
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="sqlite-shell-"))
COUNTING = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)"
PATHS = "WITH RECURSIVE n(i) AS (SELECT '' UNION ALL SELECT i || zeroblob(200) FROM n)"
MEMBER = [cluster.BUILD / "bin/examples/sqlite", "--name", "a", "--lease", "500ms", "--peers",
          f"a=127.0.0.1:{cluster.free_ports(1)[0]}", "--log-level", "error"]
suite = tap.Suite()

# A name, the input, and each answer without its "done".
ACCEPTED = (
    ("one_line_is_one_value", "CREATE TABLE t (v); INSERT INTO t VALUES (1), (2);", ""),
    ("a_statement_spans_lines", "UPDATE t SET v = 3\nWHERE v = 2 RETURNING v;", "3"),
    ("comments_end_nothing", "DELETE FROM t -- a;\n/* b;\n.c; */ WHERE v = 3 RETURNING v;", "3"),
    ("quotes_end_nothing", "SELECT 'a'';\n.b' AS [;'], 2 AS \"--\", 3 AS `/*`;", "a';\n.b|2|3"),
    ("a_statement_belongs_to_its_last_line", "SELECT 1; SELECT\n2; -- c\n\n/*\n.x\n*/", "1", "2"),
    ("a_trigger_is_one_statement", "CREATE TABLE u (v);\nCREATE TRIGGER g AFTER INSERT ON u\n"
     "BEGIN\nUPDATE u SET v = 7;\nEND;\nINSERT INTO u VALUES (0); SELECT * FROM u;", "", "", "7"),
    ("a_transaction_is_one_value", "\ufeffbegin immediate;\nDELETE FROM u;\n"
     "SELECT count(*) FROM u;; END\n;", "0"),
    ("rollback", "INSERT INTO u VALUES (1); BEGIN;\nDROP TABLE u;\nROLLBACK;\nSELECT * FROM u;",
     "", "7"),
    ("a_read_turns_into_a_write", "BEGIN; SELECT 5; WITH x AS (SELECT 1) DELETE FROM u; COMMIT;\n"
     "SELECT count(*) FROM u;", "5", "0"),
    ("blobs_and_zeros", "SELECT x'00ff', x'', NULL, 'a' || char(0) || 'b';", "X'00FF'|X''||a\0b"),
    ("a_long_result", "SELECT hex(zeroblob(1000000));", "0" * 2000000),
    ("printf", "SELECT printf('%s%03d', 'ä', 7), printf('%s%d', ''), format(NULL);", "ä007|0|"),
    ("json_each", "SELECT sum(value) FROM json_each('[20, 22]');", "42"),
    ("the_time", "CREATE TABLE d (v DEFAULT CURRENT_TIMESTAMP); INSERT INTO d DEFAULT VALUES;\n"
     f"SELECT unixepoch(v) BETWEEN {int(time.time())} AND unixepoch() FROM d;", "", "1"),
    ("localtime_is_utc", "SELECT time('2020-01-01 12:00', 'localtime');", "12:00:00"),
    ("random_numbers_differ", 2 * "INSERT INTO d VALUES (random()), (random()), (randomblob(9));\n"
     + "SELECT count(DISTINCT v) FROM d;", "", "", "7"),
    ("a_deferred_foreign_key", "CREATE TABLE p (k INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE "
     "c (now REFERENCES p, later REFERENCES p DEFERRABLE INITIALLY DEFERRED);\n"
     "BEGIN;\nINSERT INTO c (later) VALUES (1);\nINSERT INTO p VALUES (1);\nCOMMIT;", "", ""),
    ("alter_table", "ALTER TABLE d RENAME TO e; ALTER TABLE e ADD w; ALTER TABLE e DROP v;", ""),
    ("a_reference_to_the_slot_is_harmless", "CREATE TABLE s (v REFERENCES tenure_slot (slot));",
     ""),
    ("a_read_may_depend_on_the_processor", "SELECT exp(0), pow(2, 3);", "1.0|8.0"),
    ("exact_functions_may_write", "UPDATE t SET v = v RETURNING sqrt(4), mod(7, 4), ceil(0.5), "
     "floor(pi()), trunc(degrees(radians(0))), round(1.25, 1);", "2.0|3.0|1.0|3.0|0.0|1.3"),
    ("a_table_may_have_the_name_of_a_function",
     "CREATE TABLE log (exp UNIQUE); CREATE TABLE IF NOT EXISTS main.\"log\" (exp);"
     "CREATE TABLE IF NOT EXISTS tan (v REFERENCES log (exp)); CREATE TABLE älog (v);"
     "CREATE INDEX ln ON log (exp); CREATE VIEW cos (v) AS SELECT 1;"
     "WITH sin (v) AS (SELECT 'exp(1)'), pow (v) AS (SELECT 1) /* exp(1) */ "
     "INSERT INTO log (exp) SELECT v FROM sin RETURNING exp;", "exp(1)"),
    ("a_table_may_have_the_name_temp", "CREATE TABLE temp (v); CREATE TABLE main.temp_2 (v);"
     "CREATE VIEW warm AS SELECT temp.v FROM temp; SELECT 'PRAGMA' AS savepoint;", "PRAGMA"),
)

# A statement that ends a script, and a part of the advice.
ENDING = (
    ("PRAGMA foreign_keys = OFF", "--import"),
    ("PRAGMA main.foreign_keys=0", "DROP TABLE deletes the rows of child tables"),
    ("PRAGMA table_info(t)", "SELECT sql FROM sqlite_schema"),
    ("PRAGMA journal_mode = WAL", "--import"),
    ("savepoint a", "BEGIN"),
    ("RELEASE a", "BEGIN"),
    ("ROLLBACK\nTO value", "BEGIN"),
    ("ATTACH ':memory:' AS m", "--import"),
    ("CREATE TEMP TABLE t (v)", "without TEMP"),
    ("CREATE TEMPORARY VIEW t AS SELECT 1", "without TEMP"),
    ("CREATE TABLE IF NOT EXISTS [Temp] . t (v)", "without TEMP"),
)
PROCESSOR_FUNCTIONS = ("acos", "acosh", "asin", "asinh", "atan", "atan2", "atanh", "cos", "cosh",
                       "exp", "ln", "log", "log10", "log2", "pow", "power", "sin", "sinh", "tan",
                       "tanh")

# The input, and a part of its error.
REFUSED = (
    ("DELETE FROM t; nonsense;", "syntax error"),
    ("BEGIN;\nDELETE FROM t;\nnonsense;\nDELETE FROM t;\nCOMMIT;", "syntax error"),
    ("BEGIN; BEGIN; COMMIT;", "within a transaction"),
    ("DELETE FROM t; COMMIT;", "without BEGIN"),
    ("INSERT INTO t VALUES (?);", "parameters"),
    ("SELECT :name;", "parameters"),
    (".tables", '".tables" is not supported: the only command'),
    *((f".backup{rest}", "write .backup 'FILE'")
      for rest in ("", " ''", " 'a", " 'a' b", ' "a\\tb"', " main a", " --append a")),
    (f".backup {SCRATCH}/missing/file", "missing"),
    ("INSERT INTO c (now) VALUES (9);", "FOREIGN KEY"),
    ("DELETE FROM t; INSERT INTO c (later) VALUES (9);", "FOREIGN KEY"),
    ("DELETE FROM t; INSERT OR ROLLBACK INTO p VALUES (1);", "UNIQUE"),
    ("INSERT INTO p VALUES ('text');", "mismatch"),
    ("INSERT INTO t SELECT file FROM pragma_database_list;", "pragma_database_list is not"),
    ("EXPLAIN PRAGMA foreign_keys = OFF;", "PRAGMA"),
    ("ALTER TABLE t ADD w CHECK (w > 0);", "ALTER TABLE can't add"),
    ("ALTER TABLE t ADD w AS (v) NOT NULL;", "without the constraint"),
    ("ANALYZE;", "ANALYZE is not supported: leave it out"),
    ("REINDEX;", "REINDEX is not supported: drop the index"),
    ("VACUUM;", "VACUUM is not supported"),
    ("VACUUM INTO 'copy';", ".backup FILE"),
    ("DELETE FROM t; EXPLAIN SELECT 1;", "EXPLAIN"),
    *((f"UPDATE t SET v = {name}(1);", f"{name}() depends on the processor")
      for name in PROCESSOR_FUNCTIONS),
    ('UPDATE t SET v = "EXP" /* c */\n(1);', "exp() depends"),
    ("DELETE FROM t; SELECT exp(1) AS e;", "exp() depends"),
    ("WITH x AS (SELECT 1 FROM t JOIN p ON exp(k)) DELETE FROM t;", "exp() depends"),
    ("CREATE TABLE x (v DEFAULT (exp(1)));", "exp() depends"),
    ("CREATE INDEX x ON t (exp(v));", "exp() depends"),
    ("CREATE VIEW x AS SELECT exp(1);", "so a view can't call it"),
    ("CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT exp(1); END;", "exp() depends"),
    ("CREATE VIRTUAL TABLE x USING fts5 (v);", "VIRTUAL"),
    ("SELECT * FROM dbstat;", "no such table"),
    ("CREATE TABLE x (v DEFAULT (changes())); INSERT INTO x DEFAULT VALUES;", "changes()"),
    ("CREATE INDEX x ON t (v + julianday('now'));", "non-deterministic"),
    ("UPDATE t SET rowid = 9223372036854775807;", "rowid"),
    ("UPDATE sqlite_sequence SET rowid = 9223372036854775807;", "rowid"),
    ("SELECT count(*) FROM Tenure_Slot;", "reserved"),
    ("DROP TABLE tenure_slot;", "reserved"),
    ("CREATE INDEX x ON tenure_slot (slot);", "reserved"),
    ("CREATE TRIGGER x AFTER UPDATE ON tenure_slot BEGIN SELECT 1; END;", "reserved"),
    ("UPDATE sqlite_sequence SET seq = 9223372036854775807; INSERT INTO p VALUES (NULL);",
     "AUTOINCREMENT"),
    (f"{COUNTING} SELECT count(*) FROM n;", "5000 ms"),
    (f"{COUNTING} INSERT INTO t SELECT count(*) FROM n;", "50000000 steps"),
    (f"{COUNTING} INSERT INTO t SELECT zeroblob(10000) FROM n;", "adds more than 33554432"),
    (f"{COUNTING} INSERT INTO t SELECT zeroblob(10000) FROM n CROSS JOIN t;", "temporary files"),
    (f"{COUNTING} INSERT INTO t SELECT zeroblob(10000) FROM n ORDER BY -i;", "temporary files"),
    # Any limit ends an endless statement. These three end by themselves, a little above the limit.
    (f"{COUNTING} INSERT INTO t SELECT count(*) FROM (SELECT i FROM n LIMIT 4000000);", "steps"),
    (f"{COUNTING} INSERT INTO t SELECT zeroblob(100000) FROM n LIMIT 340;", "adds more than"),
    (f"{COUNTING} INSERT INTO t SELECT zeroblob(99999) FROM n CROSS JOIN t LIMIT 750;",
     "temporary files"),
    (f"{PATHS} INSERT INTO t SELECT count(*) FROM n;", "at most 262144"),
    (f"{COUNTING} INSERT INTO t SELECT json_group_array(hex(zeroblob(999))) FROM n;", "262144"),
    ("INSERT INTO t VALUES (randomblob(1e12));", "at most 262144"),
    ("INSERT INTO t VALUES (printf('%300000d', 1));", "at most 262144"),
    (f"CREATE TABLE x (v DEFAULT '{'x' * 300000}');", "at most 262144"),
    (f"DELETE FROM {'x' * 2000000};", ""),
    (f"DELETE FROM t; {COUNTING} SELECT i FROM n;", "at most 1048576"),
    (f"{COUNTING} SELECT hex(zeroblob(100000)) FROM n;", "at most 67108864"),
    (f"DELETE FROM t /* {';' * (10 << 20)} */;", "10 MiB"),
)


def shell(text):
    """Returns the exit status and the answers."""
    done = subprocess.run([*MEMBER, "--data-dir", SCRATCH / "a"],
                          input=text, stdout=subprocess.PIPE, encoding="utf-8", timeout=120,
                          env={**cluster.environment(), "TZ": "JST-9"}, check=False)
    return done.returncode, [part.rstrip("\n") for part in done.stdout.split("done\n")[:-1]]


def accepted():
    status, answers = shell("".join(f"{sql}\n" for _, sql, *_ in ACCEPTED))
    for name, _, *expected in ACCEPTED:
        found, answers = answers[:len(expected)], answers[len(expected):]
        suite.check(name, found == expected, str(found)[:200])
    suite.check("the_status_is_0", (status, answers) == (0, []), (status, answers))


def refused():
    status, answers = shell("".join(f"{sql}\nSELECT * FROM t;\n" for sql, _ in REFUSED))
    suite.check("the_shell_goes_on_and_ends_with_1",
                (status, len(answers)) == (1, 2 * len(REFUSED)), (status, len(answers)))
    for (sql, part), error, rows in zip(REFUSED, answers[::2], answers[1::2]):
        suite.check(f"refused: {sql.removeprefix(COUNTING)[:70]!r}",
                    error.startswith("error: ") and part in error and rows == "1",
                    (error[:200], rows[:200]))


def ending_a_script():
    for sql, advice in ENDING:
        status, answers = shell(f"SELECT * FROM t;\n/* c */ {sql};\nDELETE FROM t;\n")
        parts = (f'error: "{sql}"'.replace("\n", " "), advice, "script ends here")
        suite.check(f"a_script_ends_at: {sql!r}", status == 1 and answers[:-1] == ["1"] and
                    all(part in answers[-1] for part in parts), answers)
    for name, text, part in (
            ("in_a_transaction", "BEGIN;\nDELETE FROM t;\nSAVEPOINT a;\nCOMMIT;\nDELETE FROM t;\n",
             "transaction has failed"),
            ("after_another_error", "nonsense; PRAGMA x;\nDELETE FROM t;\n", "on this line"),
            ("without_a_semicolon", "BEGIN;\nDELETE FROM t;\nRELEASE a", '"RELEASE a"'),
            ("at_a_trigger", "CREATE TRIGGER temp.x BEFORE DELETE ON t BEGIN\n"
             "SELECT raise(IGNORE);\nEND;\nDELETE FROM t;\n", "without TEMP")):
        status, answers = shell(text)
        suite.check(f"a_script_ends_{name}",
                    status == 1 and len(answers) == 1 and part in answers[0], answers)
    found = shell("SELECT * FROM t;")
    suite.check("the_ended_scripts_have_changed_nothing", found == (0, ["1"]), found)


def terminal():
    keyboard, device = pty.openpty()
    member = subprocess.Popen([*MEMBER, "--data-dir", SCRATCH / "a"], stdin=device, text=True,
                              stdout=subprocess.PIPE, env=cluster.environment())
    cluster.started.append(member)

    def enter(text):
        os.write(keyboard, f"{text}\n".encode())
        return "".join(iter(lambda: member.stdout.readline() or "done\n", "done\n"))

    for sql, _ in ENDING:
        said = enter(f"DELETE FROM t; {sql};".replace("\n", " ")), enter("SELECT * FROM t;")
        suite.check(f"a_terminal_goes_on_after: {sql!r}",
                    "script would end here" in said[0] and said[1] == "1\n", said)
    said = [enter("BEGIN;\nDELETE FROM t;\nSAVEPOINT a;"), enter("DELETE FROM t;\nCOMMIT;"),
            enter("BEGIN;\nUPDATE t SET v = v RETURNING v;\nCOMMIT;")]
    suite.check("at_a_terminal_the_transaction_fails_up_to_its_end",
                all("transaction has failed" in one for one in said[:2]) and said[2] == "1\n", said)
    os.write(keyboard, b"\x04")
    suite.check("a_terminal_ends_with_1", member.wait(cluster.PATIENCE) == 1)


def backup_names():
    folder = SCRATCH / "backups"
    folder.mkdir()
    found = shell(f".backup '{folder}/a \"1\"'\n.backup\t\"{folder}/b's\" \r\n"
                  f".backup  {folder}/c \n.backup {folder}/d e")
    names = sorted(path.name for path in folder.iterdir())
    suite.check("quotes_and_spaces_are_no_part_of_a_name",
                found == (0, 4 * [""]) and names == ['a "1"', "b's", "c", "d e"], (found, names))


def end_of_the_input():
    for name, text, part in (("an_open_transaction", "BEGIN;\nDELETE FROM t;\n", "without COMMIT"),
                             ("a_zero_byte", "DELETE FROM t\n\0WHERE 0\n;", "zero byte")):
        status, answers = shell(text)
        suite.check(f"{name}_is_an_error", status == 1 and part in answers[0], answers)
    found = shell("UPDATE t SET v = v + 1\nRETURNING v -- the end")
    suite.check("the_last_statement_needs_no_semicolon", found == (0, ["2"]), found)


def reads():
    found = shell("/* c */ WITH x AS (SELECT 'a read') SELECT * FROM x;\nVALUES ('a read');\n"
                  "BEGIN;\nSELECT 'a read';\nCOMMIT;\nINSERT INTO t VALUES ('a write');\n")
    stored = b"".join(path.read_bytes() for path in (SCRATCH / "a").glob("*.wal"))
    suite.check("reads_stay_out_of_the_log", found == (0, 3 * ["a read"] + [""]) and
                b"a write" in stored and b"a read" not in stored, found)


def full_disk():
    """SQLite reports a full disk and the limit of growth alike. Only the limit is a result."""
    name, disk, log = "a_full_disk_is_retried_and_named", SCRATCH / "disk", SCRATCH / "disk.log"
    disk.mkdir()
    unshare = ["unshare", "--map-root-user", "--mount", "sh", "-c"]
    mount = f"mount -t tmpfs -o size=100m none {disk}"
    if cluster.run([*unshare, mount])[0] != 0:
        suite.skip(name, "no mount namespace")
        return
    script = f'{mount} && fallocate -l 80m {disk}/other && exec "$0" "$@"'
    with open(log, "w") as errors:
        member = subprocess.Popen([*unshare, script, *MEMBER, "--data-dir", disk / "a"], text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                  env=cluster.environment())
    cluster.started.append(member)
    print(f"CREATE TABLE t AS {COUNTING} SELECT zeroblob(100000) FROM n LIMIT 250;",
          file=member.stdin, flush=True)
    is_named = cluster.wait_for(lambda: re.search("trying again: .*disk is full", log.read_text()))
    pathlib.Path(f"/proc/{member.pid}/root{disk}/other").unlink()
    said = member.communicate("SELECT count(*) FROM t;", timeout=cluster.PATIENCE)[0]
    suite.check(name, is_named and said == "done\n250\ndone\n", said + log.read_text())


def main():
    accepted()
    refused()
    ending_a_script()
    terminal()
    backup_names()
    end_of_the_input()
    reads()
    full_disk()


cluster.play(main, suite, SCRATCH)
