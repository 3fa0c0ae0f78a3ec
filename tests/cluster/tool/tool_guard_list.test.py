#!/usr/bin/env python3
"""`tenure watch --list`, and --guard of put, del and txn, against tenured and etcd."""
# timeout: 240
import base64
import json
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402
from fake_server import FakeServer  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="guard-list-"))
PYTHON_CLIENT = pathlib.Path(__file__).resolve().parents[3] / "python"
suite = tap.Suite()


def encode(text):
    return base64.b64encode(text.encode()).decode()


class Server(cluster.Member):
    """One tenured or etcd, and the tool as its client."""

    def __init__(self, program):
        super().__init__(SCRATCH, pathlib.Path(program).name)
        self.program, self.client = program, f"http://{self.endpoint}"
        self.env = cluster.environment(TENURE_ENDPOINTS=self.client)

    def start(self):
        flags = ["--lease", "1s"] if self.name == "tenured" else ["--election-timeout", "500"]
        self.start_as_etcd(self.program, "s", *flags)
        if not wait_for(lambda: self.run("get", "/none")[0] == 3):
            raise RuntimeError(f"{self.name} does not start")

    def run(self, *words, typed="", **variables):
        return run([TENURE, *words], typed=typed, env=dict(self.env, **variables))

    def check(self, name, holds, seen=""):
        suite.check(f"{self.name}: {name}", holds, seen)

    def expect(self, name, words, status, out="", err="", **more):
        got = self.run(*words, **more)
        self.check(name, got[:2] == (status, out) and err in got[2], got)

    def revision(self):
        return int(last_object(self.run("get", "/none", "--json")[1])["header"]["revision"])


class Running:
    """The tool in the background. It blocks when the test does not read its lines."""

    def __init__(self, server, *words):
        self.process = cluster.start([TENURE, *words], env=server.env, stdout=subprocess.PIPE,
                                     stderr=subprocess.PIPE)
        self.rest = b""

    def line(self):
        """The next line; "" at the end of the output, or if none comes."""
        out = self.process.stdout.fileno()
        while b"\n" not in self.rest and select.select([out], [], [], cluster.PATIENCE)[0]:
            if not (more := os.read(out, 4096)):
                break
            self.rest += more
        line, _, self.rest = self.rest.partition(b"\n")
        return line.decode()

    def lines_until(self, beginning):
        lines = [self.line()]
        while lines[-1] and not lines[-1].startswith(beginning):
            lines.append(self.line())
        return lines

    def stop(self):
        self.process.terminate()
        return self.process.communicate(timeout=cluster.PATIENCE)[1]


def hold(server, name, *options):
    """A holder, and the variables of its command. The test writes with them by itself, as a
    process does that the holder can't end."""
    holder = Running(server, "lock", name, *(options or ("--durable", "--ttl", "60s")), "--", "sh",
                     "-c", "env | grep ^TENURE_LOCK_; echo end; exec sleep 300")
    return holder, dict(line.split("=", 1) for line in holder.lines_until("end")[:-1])


# ---- --guard ----

def shape(answer):
    """An answer without the values that depend on the revision."""
    if isinstance(answer, dict):
        return {name: "revision" in name or shape(value) for name, value in answer.items()}
    return [shape(value) for value in answer] if isinstance(answer, list) else answer


BRANCHES = "if missing /t\nput /t then\nget /t\nelse\ndel /t\n"
WRITES = ((["put", "/p", "1"], ""), (["put", "/p", "-"], "2"), (["del", "/p"], ""),
          (["del", "/p", "--prefix"], ""), (["txn"], BRANCHES), (["txn"], BRANCHES), (["txn"], ""))


def a_holder_writes(server):
    holder, lock = hold(server, "job")
    # An inner durable lock of the same name would revoke a lease in TENURE_LOCK_LEASE.
    server.check("the_command_gets_the_key_but_no_lease",
                 lock["TENURE_LOCK_KEY"].startswith("job/") and not lock["TENURE_LOCK_LEASE"], lock)
    got = [server.run(*words, "--guard", typed=typed, **lock) for words, typed in WRITES]
    server.check("guarded_writes_print_the_usual",
                 got == [(0, "", ""), (0, "", ""), (0, "1\n", ""), (0, "0\n", ""),
                         (0, "/t\tthen\n", ""), (3, "1\n", ""), (0, "", "")], got)
    plain, guarded = ([shape(last_object(server.run(*words, "--json", *more, typed=typed,
                                                    **lock)[1])) for words, typed in WRITES]
                      for more in ([], ["--guard"]))
    server.check("also_as_json", plain == guarded, f"{plain}\n{guarded}")
    server.expect("a_key_beside_the_queue_is_written", ["put", "--guard", "job", "1"], 0, **lock)
    puts = [f"put /many/{i} x\n" for i in range(127)]
    server.expect("126_operations_fit", ["txn", "--guard"], 0, typed="".join(puts[1:]), **lock)

    before = server.revision()
    server.expect("127_do_not", ["txn", "--guard"], 1, typed="".join(puts),
                  err="--guard counts as two operations", **lock)
    server.expect("a_key_twice", ["txn", "--guard"], 1, typed="put /a 1\nput /a 2",
                  err="duplicate key", **lock)
    waiter = 'would count as a waiter of the lock. Use a key that does not begin with "job/"'
    server.expect("a_waiter_is_refused", ["put", "--guard", "job/x", "1"], 2, err=waiter, **lock)
    nested = {"success": [{"requestTxn": {"failure": [{"requestPut": {"key": encode("job/x")}}]}}]}
    for name, typed in (("txn", "put /a 1\nput job/x 1"), ("else", "put /a 1\nelse\nput job/ 1"),
                        ("nested_json", json.dumps(nested))):
        server.expect(f"also_in_{name}", ["txn", "--guard"], 2, err=waiter, typed=typed, **lock)
    server.expect("no_lock_is_refused", ["del", "--guard", "job"], 2, err="tenure lock --durable")
    for variable in ("TENURE_LOCK_KEY", "TENURE_LOCK_TOKEN"):
        server.expect(f"a_wrong_{variable}", ["del", "--guard", "job"], 2,
                      err="not those of a lock", **dict(lock, **{variable: "0"}))
    server.expect("TENURE_GUARD_guards", ["del", "job"], 2, err="--guard needs", TENURE_GUARD="1")
    server.expect("and_leaves_get_alone", ["get", "job"], 0, out="1", TENURE_GUARD="1")
    server.check("refusals_write_nothing", server.revision() == before)

    server.expect("a_service_registers", ["put", "--ends-with-guard", "/service", "here"], 0,
                  **lock)
    server.expect("a_key_has_one_lease", ["put", "--ends-with-guard", "--lease", "1", "/a", "1"], 2,
                  err="leave one of them out", **lock)
    server.expect("and_is_found", ["get", "/service"], 0, out="here")
    holder.stop()
    server.expect("until_the_release", ["get", "/service"], 3)
    writes_nothing(server, "after_the_release", lock, "it has expired, or was released")


def a_deletion_spares_the_lock(server):
    def deletion(first, end, names=("request_delete_range", "range_end")):
        step = {names[0]: {"key": encode(first), names[1]: encode(end)}}
        return json.dumps({"success": [{"request_txn": {"success": [step]}}]})

    holder, lock = hold(server, "/tidy/job")
    key = lock["TENURE_LOCK_KEY"]
    server.run("put", "/tidy/data", "1")
    before = server.revision()
    refusal = (f'covers the lock\'s own key "{key}", so deleting it would end the lock. '
               "Delete a narrower one, or give the lock a name outside it")
    for name, prefix in (("a_parent", "/tidy/"), ("the_name", "/tidy/job"),
                         ("the_queue", "/tidy/job/"), ("the_whole_key", key), ("all_keys", "")):
        server.expect(f"{name}_is_refused_as_a_prefix",
                      ["del", "--guard", "--yes", "--prefix", prefix], 2, err=refusal, **lock)
    server.expect("also_with_TENURE_GUARD", ["del", "--prefix", "/tidy/"], 2, err=refusal,
                  TENURE_GUARD="1", **lock)
    for name, typed in (
            ("a_prefix", "put /a 1\ndel /tidy/ --prefix"),
            ("a_prefix_behind_else", "if missing /a\nelse\ndel /tidy/ --prefix"),
            ("a_range_of_the_key_alone", deletion(key, key + "\0")),
            ("a_range_without_an_end", deletion("/tidy/e", "\0")),
            ("a_range_in_camel_case", deletion("/a", "/z", ("requestDeleteRange", "rangeEnd")))):
        server.expect(f"txn_refuses_{name}", ["txn", "--guard"], 2, err=refusal, typed=typed,
                      **lock)
    server.check("refused_deletions_write_nothing", server.revision() == before)

    for name, typed in (("ends_at", deletion("/tidy/e", key)),
                        ("begins_after", deletion(key + "\0", "/tidy0"))):
        server.expect(f"a_range_that_{name}_the_key_is_deleted", ["txn", "--guard"], 0, out="0\n",
                      typed=typed, **lock)
    server.expect("so_is_a_prefix_beside_the_lock", ["del", "--guard", "--prefix", "/tidy/d"], 0,
                  out="1\n", **lock)
    server.expect("and_the_key_by_its_name", ["del", "--guard", key], 0, out="1\n", **lock)
    holder.stop()


def writes_nothing(server, name, lock, why):
    server.run("txn", typed="put /p 0\nput /t 0")
    before = server.revision()
    writes = (*WRITES, (["txn"], "if value /t = 0\nput /t 1"),
              (["put", "/p", "1", "--ends-with-guard"], ""))
    got = [server.run(*words, "--guard", typed=typed, **lock) for words, typed in writes]
    server.check(f"{name}_each_write_is_status_5",
                 all(one[:2] == (5, "") and why in one[2] for one in got), got)
    failure = last_object(server.run("put", "/p", "1", "--guard", "--json", **lock)[1])
    server.check(f"{name}_json_has_the_error",
                 (failure.get("error"), failure.get("status")) == ("not_owner", 5), failure)
    server.check(f"{name}_nothing_is_written", server.revision() == before)


def a_frozen_holder(server):
    holder, lock = hold(server, "frozen", "--durable", "--ttl", "3s")
    server.expect("a_second_service_registers", ["put", "--ends-with-guard", "/service", "here"], 0,
                  **lock)
    cluster.freeze(holder.process)
    successor, next_lock = hold(server, "frozen")
    server.expect("its_key_ends_at_the_expiry", ["get", "/service"], 3)
    writes_nothing(server, "after_the_expiry", lock, "it has expired, or was released")
    server.expect("the_successor_writes", ["put", "--guard", "/p", "1"], 0, **next_lock)
    holder.process.send_signal(signal.SIGCONT)
    holder.stop()
    successor.stop()


def a_forced_unlock(server):
    holder, lock = hold(server, "forced")
    cluster.freeze(holder.process)  # so its key stays
    unlock = Running(server, "unlock", "--durable", "--force", "forced")
    wait_for(lambda: last_object(server.run("get", lock["TENURE_LOCK_KEY"], "--json")[1])
             ["kvs"][0]["version"] != "1")
    writes_nothing(server, "after_a_forced_unlock", lock, "it was unlocked by force")
    holder.process.send_signal(signal.SIGCONT)
    holder.stop()
    unlock.stop()


def nested_locks(server):
    put = [TENURE, "put", "--guard", "/nested", "1"]
    reader = ["lock", "--shared", "nest", "--"]
    server.expect("a_semaphore_guards", ["lock", "--limit", "2", "nest", "--", *put], 0)
    server.expect("an_inner_reader_leaves_the_outer_lease",
                  [*reader, "sh", "-c", f'"$0" {" ".join(reader)} true && "$0" "$@"', *put], 0)
    program = ("import subprocess, sys, tenure\n"
               f"with tenure.Client({server.client!r}).durable_lock('nest', shared=True): pass\n"
               "sys.exit(subprocess.call(sys.argv[1:]))")
    server.expect("so_does_one_in_python", [*reader, sys.executable, "-c", program, *put], 0,
                  PYTHONPATH=str(PYTHON_CLIENT))
    if server.name == "tenured":
        inner = ["lock", "--durable", "nest", "--", TENURE, "lock", "inner", "--"]
        server.expect("a_plain_lock_hides_the_outer_key_and_lease",
                      [*inner, "sh", "-c", 'echo "${TENURE_LOCK_KEY-unset}$TENURE_LOCK_LEASE"'], 0,
                      out="unset\n")
        server.expect("and_refuses_the_guard", [*inner, *put], 2, err="is a plain lock")


def an_unknown_outcome():
    """The answer to the transaction is a proxy's error."""
    fake = FakeServer(None, other=(502, {}))
    env = cluster.environment(TENURE_LOCK_KEY="job/1f", TENURE_LOCK_TOKEN="7",
                              TENURE_ENDPOINTS=f"{fake.endpoint},{fake.endpoint}")
    plain, guarded = (run([TENURE, "put", "/a", "1", *more], env=env) for more in ([], ["--guard"]))
    suite.check("an_unknown_outcome_is_reported_as_without_a_guard",
                plain == guarded and "may have been done" in guarded[2], (plain, guarded))
    suite.check("and_is_not_repeated", fake.count("/v3/kv/txn") == 1)
    fake.stop()


def an_empty_answer():
    fake = FakeServer(None, other=(200, {}))
    env = cluster.environment(TENURE_LOCK_KEY="job/1f", TENURE_LOCK_TOKEN="7",
                              TENURE_ENDPOINTS=fake.endpoint)
    got = run([TENURE, "put", "/a", "1", "--guard"], env=env)
    suite.check("an_empty_answer_is_no_failed_guard",
                got[0] == 1 and "may have been done" in got[2], got)
    got = run([TENURE, "watch", "--list", "/a", "--duration", "10s"], env=env)
    suite.check("and_no_list", got[:2] == (1, "") and "without a revision" in got[2], got[::2])
    fake.stop()


def missing_rights(server):
    for words in ("user add root:pw", "user grant root root", "user add ann:pw", "role add app",
                  "role grant app readwrite /app/ --prefix", "user grant ann app", "auth enable"):
        server.run(*words.split())
    under = ["lock", "--durable", "/app/lock", "--", TENURE]
    denied = {"err": "permission denied. No role", "TENURE_USER": "ann:pw"}
    server.expect("a_user_writes", [*under, "put", "--guard", "/app/a", "1"], 0,
                  TENURE_USER="ann:pw")
    server.expect("but_not_without_the_right", [*under, "put", "--guard", "/b", "1"], 1, **denied)
    if server.name == "tenured":  # etcd 3.4.23 checks no permission within a nested transaction
        server.expect("nor_in_a_txn", [*under, "txn", "--guard"], 1, typed="put /b 1", **denied)
    server.expect("nor_is_there_a_list", ["watch", "--list", "/b"], 1, **denied)


# ---- watch --list ----

def a_list_and_changes(server):
    server.run("txn", typed='put /w/a 1\nput /w/b "x\\ny"\nput /x 1')
    at = server.revision()
    watch = Running(server, "watch", "--list", "--prefix", "/w/", "--timeout", "60s")
    as_json = Running(server, "watch", "--list", "/w/a", "--json")
    lines = watch.lines_until("list-end")
    server.check("the_keys_come_first", lines == [
        f"list-begin\t{at}", "put\t/w/a\t1", "put\t/w/b\tx<U+000A>y", f"list-end\t{at}"], lines)
    begin, page, end = (json.loads(as_json.line()) for _ in range(3))
    server.run("del", "/w/a")
    server.check("then_the_changes", watch.line() == "del\t/w/a")
    server.check("the_same_as_json",
                 begin == {"event": "list-begin", "revision": str(at)} and
                 end == {"event": "list-end", "revision": str(at)} and
                 [event["kv"]["key"] for event in page["events"]] == [encode("/w/a")] and
                 json.loads(as_json.line())["events"][0]["type"] == "DELETE", (begin, page, end))
    as_json.stop()
    server.expect("an_empty_list_and_a_duration", ["watch", "--list", "/w/a", "--duration", "2s"],
                  0, out=f"list-begin\t{at + 1}\nlist-end\t{at + 1}\n")
    server.expect("rev_is_refused", ["watch", "--list", "/w/a", "--rev", "1"], 2,
                  err="leave one of them out")
    server.expect("an_empty_key_is_refused", ["watch", ""], 2, err="add --prefix")
    return watch


def lost_changes(server, watch):
    cluster.freeze(watch.process)
    server.kill()
    server.start()
    for words in ("del /w/b", "put /w/c 3", "put /x 2", "compact"):
        server.run(*words.split())
    at = server.revision()
    watch.process.send_signal(signal.SIGCONT)
    lines = watch.lines_until("list-end")
    server.check("a_compaction_lists_anew",
                 lines == [f"list-begin\t{at}", "put\t/w/c\t3", f"list-end\t{at}"], lines)
    server.kill()
    shutil.rmtree(SCRATCH / server.name)
    server.start()
    at = server.revision()
    lines = watch.lines_until("list-end")
    server.check("so_does_a_new_store", lines == [f"list-begin\t{at}", f"list-end\t{at}"], lines)
    server.run("put", "/w/d", "4")
    server.check("and_the_watch_goes_on", watch.line() == "put\t/w/d\t4")
    warnings = watch.stop()
    server.check("with_warnings", warnings.count("listing the keys anew") == 2, warnings)


def a_long_list(server):
    """The first page does not fit into the pipe, so the tool waits before it reads the second."""
    value = "v" * 2000
    keys = [f"/long/{i:03}" for i in range(120)]
    puts = [f"put\t{key}\t{value}" for key in keys]
    server.run("txn", typed="\n".join(puts))

    def begin(prefix="/long/"):
        watch = Running(server, "watch", "--list", "--prefix", prefix, "--timeout", "60s")
        return watch, int(watch.line().split("\t")[1])

    watch, at = begin()
    server.run("del", keys[-1])
    server.kill()
    lines = [watch.line() for _ in range(100)]
    server.start()
    lines += watch.lines_until("del")
    server.check("a_list_has_one_revision_also_over_a_restart",
                 lines == [*puts, f"list-end\t{at}", f"del\t{keys[-1]}"], lines[-2:])
    watch.stop()

    watch, at = begin()
    server.run("del", keys[0])
    server.run("compact")
    lines = watch.lines_until("list-end")
    server.check("a_compaction_within_a_list_begins_it_anew",
                 lines == [*puts[:100], f"list-begin\t{at + 1}", *puts[1:-1],
                           f"list-end\t{at + 1}"], [line[:20] for line in lines])
    watch.stop()

    watch, _ = begin("/long/0")  # one page
    server.kill()
    watch.lines_until("list-end")
    server.start()
    server.run("del", keys[1])
    server.check("a_restart_between_list_and_stream", watch.line() == f"del\t{keys[1]}")
    watch.stop()


def no_server(server):
    server.kill()
    server.expect("no_server_is_status_1", ["watch", "--list", "/a", "--timeout", "300ms"], 1,
                  err=server.client.removeprefix("http://"))
    server.expect("a_duration_ends_the_attempts",
                  ["watch", "--list", "/a", "--timeout", "1h", "--duration", "300ms"], 0)


def main():
    an_unknown_outcome()
    an_empty_answer()
    if not shutil.which("etcd"):
        suite.skip("the same against etcd", "no etcd here")
    for program in filter(None, (TENURED, shutil.which("etcd"))):
        server = Server(program)
        server.start()
        for test in (a_holder_writes, a_deletion_spares_the_lock, a_frozen_holder,
                     a_forced_unlock, nested_locks, a_long_list):
            test(server)
        lost_changes(server, a_list_and_changes(server))
        missing_rights(server)
        no_server(server)


cluster.play(main, suite, SCRATCH)
