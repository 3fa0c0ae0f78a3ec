#!/usr/bin/env python3
"""tenure rollback and tenure history, against tenured and, where it is installed, etcd."""
# packages: etcd
# timeout: 200
import base64
import contextlib
import http.server
import json
import os
import pathlib
import pty
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import single_store  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object  # noqa: E402
from single_store import text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="rollback-"))
suite = tap.Suite()


class Server(single_store.Store):
    """tenured or etcd, started by etcd's command line."""

    def __init__(self, program, *flags):
        super().__init__(pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)), pathlib.Path(program).name)
        self.start_as_etcd(program, "a", *flags).wait_open()

    def check(self, name, holds, seen=""):
        suite.check(f"{self.name}: {name}", holds, str(seen)[-3000:])

    def run(self, *words, **more):
        status, out, err = self.tenure(*words, **more)
        return status, out.decode() + err

    def revision(self):
        return int(self.must("kv/range", key="AA==")["header"]["revision"])

    def pairs(self):
        found = self.must("kv/range", key="AA==", range_end="AA==").get("kvs", [])
        return {base64.b64decode(pair["key"]): (pair.get("value"), pair.get("lease"))
                for pair in found}

    def write(self, prefix, count, value="v", at_once=100):
        for first in range(0, count, at_once):
            self.must("kv/txn", success=[
                {"request_put": {"key": text(f"{prefix}/{i:04}"), "value": text(value)}}
                for i in range(first, min(first + at_once, count))])

    def mistake(self, prefix, count, **more):
        """Writes and deletes keys. Returns all pairs before the deletion, and the command."""
        self.write(prefix, count, **more)
        before = self.pairs()
        return before, ["rollback", f"{prefix}/", "--prefix", "--rev", self.delete(prefix) - 1]


@contextlib.contextmanager
def intercepted(server, after_transaction=None, drops_progress=False):
    """An endpoint that forwards to the server. It drops the answer to a transaction if
    after_transaction(number) is true. With drops_progress, the tool learns the server's version,
    and its progress request is lost."""
    numbers = iter(range(1, 10**6))

    class Handler(http.server.BaseHTTPRequestHandler):
        def relay_watch(self, body):
            with socket.create_connection(tuple(server.endpoint.split(":"))) as upstream:
                upstream.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\n"
                                 b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
                while self.connection not in select.select([upstream, self.connection], [], [])[0]:
                    self.wfile.write(upstream.recv(1 << 16))

        def do_GET(self):
            if not drops_progress:
                self.send_error(501)
                return
            with urllib.request.urlopen(f"http://{server.endpoint}{self.path}", timeout=60) as got:
                self.send_response(200)
                self.end_headers()
                self.wfile.write(got.read())

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if self.path.endswith("watch"):
                with contextlib.suppress(ConnectionError):  # the tool ends a watch by leaving
                    self.relay_watch(body.splitlines()[0] if drops_progress else body)
                return
            answer = server.post(self.path, json.loads(body))
            if not (self.path.endswith("txn") and after_transaction(next(numbers))):
                self.send_response(200 if b'"header"' in answer else 400)
                self.send_header("Content-Length", str(len(answer)))
                self.send_header("Connection", "close")
                self.end_headers()
                self.wfile.write(answer)

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.02,), daemon=True).start()
        yield f"127.0.0.1:{relay.server_port}"
        relay.shutdown()


def run_intercepted(server, command, after_transaction, *others):
    with intercepted(server, after_transaction) as endpoint:
        status, out, err = single_store.tenure(*command, "--yes", "--endpoints",
                                               ",".join([endpoint, *others]))
    return status, out.decode() + err


def undoing(server):
    server.write("/a", 300)
    server.must("kv/put", key=base64.b64encode(b"/a/\xff\0\n").decode(), value="AP8K")
    server.put("/a/empty", "")
    server.put("/kept")
    before, target = server.pairs(), server.revision()
    server.delete("/a")
    server.put("/a/0001", "wrong")
    server.put("/a/0002")
    server.put("/a/new")
    wrong, began = server.pairs(), server.revision()
    command = ["rollback", "", "--prefix", "--rev", target]
    status, out = server.run(*command)
    server.check("without_a_yes_it_only_shows", status == 1 and server.revision() == began
                 and "301 to restore, 1 to delete, 2 are equal" in out and "add --yes" in out
                 and "would delete\t/a/new" in out and f"--until {began}" in out, out)
    status, out = server.run("rollback", "/a/0001", "--rev", target, typed=b"yes\n")
    server.check("one_key_is_restored_alone", status == 0 and server.pairs()
                 == {**wrong, b"/a/0001": before[b"/a/0001"]}, out)
    status, out = server.run(*command, "--yes", "--json")
    end = last_object(out)
    server.check("all_keys_are_as_before", status == 0 and server.pairs() == before
                 and (end["restore"], end["delete"], end["equal"]) == (300, 1, 3), out)
    for words, expected, said in (
            ([], 2, "give --rev"), (["--rev", 0], 2, "--rev"), (["--rev", -1], 2, "--rev"),
            (["--rev", 10**6], 1, "earlier --rev"), (["--rev", 3, "--until", 2], 2, "below"),
            (["--rev", 2, "--until", 10**6], 1, "earlier --until")):
        status, out = server.run("rollback", "/a/", "--prefix", "--yes", *words)
        server.check(f"refused: {' '.join(map(str, words)) or 'no revision'}",
                     status == expected and said in out, out)

    status, out = server.run("history", "/a/", "--prefix", "--rev", target)
    server.check("history_lists_and_sums_up", status == 0 and out.startswith(
        f"{target + 1}\tmany\t0 put, 302 deleted, the first is /a/0000\n"
        f"{target + 2}\tput\t/a/0001\twrong\n") and "quiet" not in out, out)
    status, out = server.run("history", "/kept")
    server.check("history_ends_without_a_recent_change", status == 0
                 and out.startswith(f"{target}\tput\t/kept\tv\n")
                 and ("quiet" in out) == (server.name == "etcd"), out)
    if server.name != "etcd":
        with intercepted(server, drops_progress=True) as endpoint:
            status, _, err = single_store.tenure("history", "/kept", "--endpoints", endpoint)
        server.check("an_unconfirmed_history_fails", status == 124 and "not confirmed" in err, err)


def interruptions(server):
    before, command = server.mistake("/b", 300)
    began = server.revision()
    status, out = run_intercepted(server, command, lambda number: number == 2)
    server.check("an_interruption_says_what_is_left", status == 1
                 and f"Up to 172 of 300 keys are left. To go on, repeat the command with --until "
                 f"{began}" in out, out)
    server.put("/b/0003", "later")
    server.put("/b/0299", "later")
    status, out = server.run(*command, "--yes", "--until", began)
    later = (text("later"), None)
    server.check("a_repetition_skips_only_the_changes_of_others", status == 3
                 and server.pairs() == {**before, b"/b/0003": later, b"/b/0299": later}
                 and out.count("skipped (changed)") == 2 and "43 restored" in out, out)

    before, command = server.mistake("/c", 140)
    status, out = run_intercepted(server, command, lambda number: number == 2, server.endpoint)
    server.check("a_transaction_without_an_answer_is_no_conflict",
                 status == 0 and server.pairs() == before, out)

    before, command = server.mistake("/d", 300)
    status, out = run_intercepted(
        server, command, lambda number: number == 1 and not server.put("/d/0200", "later"))
    server.check("a_key_that_changes_meanwhile_is_skipped_alone", status == 3
                 and server.pairs() == {**before, b"/d/0200": later}
                 and "skipped (changed)\t/d/0200" in out, out)


def deleted_again(server):
    """A queue of jobs, whose worker deletes each job that it has done."""
    def remove(key):
        server.must("kv/deleterange", key=text(key))

    def puts_of(key, since):
        return len({pair["mod_revision"] for at in range(since, server.revision() + 1)
                    for pair in server.must("kv/range", key=text(key), revision=at).get("kvs", [])})

    before, command = server.mistake("/m", 3)
    began = server.revision()
    assert server.run(*command, "--yes")[0] == 0
    remove("/m/0001")
    del before[b"/m/0001"]
    last = server.revision()
    status, out = server.run(*command, "--yes", "--until", began)
    server.check("a_repetition_skips_a_key_that_was_deleted_again", status == 3
                 and server.revision() == last and "would skip (changed)\t/m/0001" in out, out)

    def create_and_delete(number):
        for key in ("/n/0200", "/n/0299") * (number == 1):
            server.put(key, "later")
            remove(key)

    before, command = server.mistake("/n", 300)
    del before[b"/n/0200"], before[b"/n/0299"]
    status, out = run_intercepted(server, command, create_and_delete)
    server.check("a_key_that_is_created_and_deleted_meanwhile_stays_deleted", status == 3
                 and server.pairs() == before and "298 restored" in out
                 and out.count("skipped (changed)") == 2, out)
    server.check("a_known_deletion_gets_no_write", puts_of("/n/0299", last) == 2)

    before, command = server.mistake("/o", 1)
    del before[b"/o/0000"]
    status, out = run_intercepted(
        server, command, lambda number: number == 1 and not remove("/o/0000"), server.endpoint)
    expected = 0 if server.name == "tenured" else 3  # a session gives the first result
    server.check("a_transaction_that_is_sent_again_brings_back_no_deleted_key",
                 status == expected and server.pairs() == before, out)


def leases(server):
    for lease in (1, 2, 3):
        server.must("lease/grant", ID=lease, TTL=1000)
    for lease in (1, 2):
        server.must("kv/put", key=text(f"/l/{lease}"), lease=lease)
    before, command = server.mistake("/l", 2)
    server.must("lease/revoke", ID=2)
    server.must("kv/put", key=text("/l/3"), lease=3)
    status, out = server.run(*command, "--yes")
    server.check("keys_with_a_lease_are_skipped", status == 3 and b"/l/3" in server.pairs()
                 and out.count("skipped (leased)") == 3 and "2 restored" in out, out)
    status, out = server.run(*command, "--yes", "--leased")
    del before[b"/l/2"]
    server.check("leased_includes_those_whose_lease_lives", status == 3
                 and server.pairs() == before and "skipped (lease_ended)\t/l/2" in out, out)


def compaction(server):
    _, command = server.mistake("/e", 700)
    oldest = server.revision()
    status, out = run_intercepted(server, command, lambda number: number == 1
                                  and not server.must("kv/compaction", revision=oldest))
    server.check("a_compaction_stops_it", status == 1 and f"remains is {oldest}." in out
                 and "of 700 keys are left" in out, out)
    status, out = server.run("rollback", "/e/", "--prefix", "--rev", 2, "--yes")
    server.check("a_compacted_revision_is_refused",
                 status == 1 and f"remains is {oldest}." in out, out)
    status, out = server.run("history", "/e/", "--prefix")
    server.check("history_says_where_it_begins", status == 0 and "128 put" in out
                 and f"begins at revision {oldest}." in out, out)


def large_values(server):
    """Together they are more than a page may have."""
    server.write("/f", 14, "x" * 1_000_000, at_once=1)
    target = server.delete("/f") - 1
    status, out = server.run("rollback", "/f/", "--prefix", "--rev", target, "--yes",
                             "--timeout", "60s")
    server.check("large_values_are_restored", status == 0 and "14 restored" in out, out)


def rights(server):
    _, command = server.mistake("/g", 3)
    for words in ("user add root:r", "user grant root root", "user add ann:a", "role add reader",
                  "role grant reader read /g/ --prefix", "user grant ann reader", "auth enable"):
        assert server.run(*words.split(), "--timeout", "60s")[0] == 0, words
    status, out = server.run(*command, "--yes", "--user", "ann:a", "--timeout", "60s")
    server.check("a_reader_cannot_roll_back", status == 1 and "permission denied" in out
                 and "3 of 3 keys are left" in out, out)
    status, out = server.run("history", "/", "--prefix", "--user", "ann:a", "--timeout", "60s")
    server.check("history_needs_the_right_to_read", status == 1 and "permission denied" in out, out)


def lowered_limits(server):
    large = "/h/" + "k" * 500  # a put has the key once, and a transaction twice
    server.put(large, "x" * 3400)
    server.write("/h/long", 150, "x" * 3000, at_once=1)
    before, command = server.mistake("/h", 40, at_once=5)
    status, out = server.run(*command, "--yes")
    del before[large.encode()]
    server.check("transactions_fit_lowered_limits", status == 3 and server.pairs() == before
                 and f"skipped (too_large)\t{large}" in out, out)
    server.write("/i", 200, at_once=5)
    revision = server.delete("/i")
    status, out = server.run("history", "/i/", "--prefix", "--rev", revision, "--json")
    lines = [json.loads(line) for line in out.splitlines()]
    server.check("fragments_of_a_revision_are_summed_up", status == 0 and len(lines) == 2
                 and lines[0]["deletions"] == 200 and lines[1]["confirmed"], out)


def full_store(server):
    before, command = server.mistake("/j", 3)
    began = server.revision()
    member = server.must("maintenance/status")["header"]["member_id"]
    server.ask("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
    status, out = server.run(*command, "--yes")
    server.check("a_full_store_stops_it", status == 1 and "3 of 3 keys are left" in out
                 and f"tenure compact {command[-1]}," in out, out)
    server.run("alarm", "disarm")
    status, out = server.run(*command, "--yes", "--until", began)
    server.check("then_it_goes_on", status == 0 and server.pairs() == before, out)


def full_quota(server):
    if server.name == "etcd":  # it has no quotas for prefixes
        return
    before, command = server.mistake("/quota", 3, value="v" * 1000)
    began = server.revision()
    assert server.run("quota", "set", "/quota/", "4000")[0] == 0
    status, out = server.run(*command, "--yes")
    server.check("a_full_quota_advises_no_compaction", status == 1 and "tenure compact" not in out
                 and f"Do not compact past revision {command[-1]}," in out, out)
    assert server.run("quota", "set", "/quota/", "1MB")[0] == 0
    status, out = server.run(*command, "--yes", "--until", began)
    server.check("a_higher_quota_lets_it_go_on", status == 0 and server.pairs() == before, out)


def deletion_at_a_terminal(server):
    server.write("/k", 2)
    server.check("a_script_gets_only_the_count", server.run("del", "/k/0000") == (0, "1\n"))
    ours, theirs = pty.openpty()
    subprocess.run([TENURE, "del", "/k/0001", "--endpoints", server.endpoint], stdout=theirs,
                   env=cluster.environment(), check=True)
    os.close(theirs)
    shown = b""
    with open(ours, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # at its end
        while more := terminal.read(4096):
            shown += more
    revision = server.revision()
    server.check("a_terminal_gets_the_revision", f"revision {revision}.".encode() in shown
                 and f"--rev {revision - 1}".encode() in shown, shown)


def main():
    if not shutil.which("etcd"):
        suite.skip("the same against etcd", "no etcd here")
    for program in [cluster.TENURED] + ["etcd"] * bool(shutil.which("etcd")):
        server = Server(program)
        for test in (undoing, interruptions, deleted_again, leases, full_store, full_quota,
                     deletion_at_a_terminal, compaction, large_values, rights):
            test(server)
        server.stop()
        lowered_limits(Server(program, "--max-txn-ops", "5", "--max-request-bytes", "4096"))


cluster.play(main, suite, SCRATCH)
