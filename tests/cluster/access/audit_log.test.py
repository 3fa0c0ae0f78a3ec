#!/usr/bin/env python3
"""--audit-log: which requests get which line, and what a bad disk does to the file."""
# packages: python3-grpcio
# needs: bin/tenured bin/tenure tests/watched_sync.so
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURED, run, wait_for  # noqa: E402
from single_store import Store, text  # noqa: E402

GRPC = logins.import_grpc()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="audit-"))
SECRET = "SECRET42"
UNSHARE = ("unshare", "--user", "--map-root-user", "--mount")
suite = tap.Suite()


def lines_of(file):
    """A line that is being written is left out."""
    whole = file.read_bytes().split(b"\n")[:-1] if file.exists() else []
    return [json.loads(line) for line in whole]


class Reader:
    """Compares the lines of a file, one after the other, with what is expected."""

    def __init__(self, file):
        self.file = file
        self.seen = 0

    def next(self):
        wait_for(lambda: len(lines_of(self.file)) > self.seen)
        self.seen += 1
        return [*lines_of(self.file)[self.seen - 1:], {}][0]

    def expect(self, name, method, outcome="ok", **fields):
        line = self.next()
        wanted = {"method": method, "outcome": outcome, **fields}
        suite.check(name, {field: line.get(field) for field in wanted} == wanted, (line, wanted))


def put(key, **more):
    return {"request_put": {"key": text(key), "value": text(SECRET), **more}}


def delete(prefix, **more):
    return {"request_delete_range": {"key": text(f"{prefix}/"), "range_end": text(f"{prefix}0"),
                                     **more}}


def puts(*keys):
    return [{"op": "put", "key": key} for key in keys]


def deletes(prefix):
    return [{"op": "delete", "key": f"{prefix}/", "range_end": f"{prefix}0"}]


def revision(answer):
    return int(answer["header"]["revision"])


def caller(store):
    return logins.Caller(int(store.endpoint.split(":")[1]), store.token)


def metric(store, name):
    with socket.create_connection(("127.0.0.1", caller(store).port)) as connection:
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        page = connection.makefile().read()
    return int(re.search(rf"(?m)^tenure_audit_{name}_total (\d+)", page)[1])


def writes(store, log):
    log.expect("a_put_is_the_first_line", "Put", revision=revision(store.put("a", SECRET)),
               keys=puts("a"), count=1, user="", address="127.0.0.1")
    store.must("kv/txn", success=[{"request_range": {"key": text("a")}}])
    store.must("maintenance/alarm", action="GET")
    store.fill("big", 1500, SECRET * 20)
    log.expect("reads_have_none_and_keys_are_bounded", "Txn", count=1500, keys_omitted=1372)
    never = [{"key": text("a"), "target": "VERSION", "version": 99}]
    for name, more, count in (("short", {}, 0), ("long", {"prev_kv": True}, 1500)):
        inner = {"compare": never, "success": [put("no")],
                 "failure": [delete("big" if count else "none", **more)]}
        answer = store.must("kv/txn", compare=never, success=[put("no")],
                            failure=[put("yes"), {"request_txn": inner}])
        log.expect(f"a_{name}_answer_shows_the_branches_that_ran", "Txn", count=count + 1,
                   keys=puts("yes") + deletes("big" if count else "none"),
                   revision=revision(answer))
    store.must("lease/grant", ID=255, TTL=100)
    log.expect("a_grant", "LeaseGrant", details={"lease": "ff"})
    store.post("/v3/lease/keepalive", {"ID": 255})
    store.must("lock/lock", name=text("job"), lease=255)
    log.expect("a_lock_and_no_renewal", "Lock", keys=puts("job/ff"), count=1)
    store.must("lease/revoke", ID=255)
    log.expect("a_revocation_counts_its_keys", "LeaseRevoke", count=1, details={"lease": "ff"})
    leader = store.must("election/campaign", name=text("e"), value=text(SECRET))["leader"]
    log.expect("a_campaign_with_its_lease_has_one_line", "Campaign", count=1)
    store.must("election/resign", leader=leader)
    log.expect("a_resignation", "Resign", count=1)
    store.ask("election/proclaim", leader=leader, value=text(SECRET))
    log.expect("a_late_proclamation_fails", "Proclaim", "failed", count=0)
    store.must("kv/compaction", revision=2)
    log.expect("a_compaction", "Compact", details={"revision": "2"})
    store.ask("kv/put", key=text("b"), lease=7)
    log.expect("an_error_of_the_store", "Put", "failed", keys=puts("b"), count=0, revision=None,
               error="etcdserver: requested lease not found")
    store.ask("kv/put", key=text("b"), lease=SECRET)
    log.expect("a_bad_request", "Put", "failed", error="the request is not valid")
    caller(store).http("POST", "/v3/kv/put", {}, Origin="http://page.example")
    log.expect("a_refusal_of_the_port", "Put", "denied")
    store.must("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    log.expect("an_alarm", "Alarm", details={"raise": "NOSPACE"})
    store.put("b")
    log.expect("a_full_store", "Put", "failed", error="etcdserver: mvcc: database space exceeded")
    store.must("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
    log.expect("its_end", "Alarm", details={"disarm": "NOSPACE"})


def log_in(store, user):
    store.token = store.must("auth/authenticate", name=user, password=SECRET)["token"]


def users(store, log):
    for user in ("root", "ann"):
        store.must("auth/user/add", name=user, password=SECRET)
        log.expect(f"the_new_user_{user}", "UserAdd", details={"user": user})
    store.must("auth/user/grant", user="root", role="root")
    log.expect("a_role", "UserGrantRole", details={"user": "root", "role": "root"})
    store.must("auth/enable")
    log.expect("logins_begin", "AuthEnable")
    store.put("a")
    log.expect("no_login", "Put", "denied", user="", keys=puts("a"))
    store.ask("auth/authenticate", name="ann", password=SECRET + "x")
    log.expect("a_bad_password", "Authenticate", "denied", details={"user": "ann"})
    store.token = SECRET
    store.put("a")
    log.expect("a_bad_token", "Put", "denied", user="")
    log_in(store, "ann")
    store.ask("kv/txn", success=[put("a")], failure=[delete("b")])
    log.expect("no_right", "Txn", "denied", user="ann", keys=puts("a") + deletes("b"))
    if GRPC:
        caller(store).grpc("etcdserverpb.KV/Put", b"\x0a\x01g")
        log.expect("no_right_by_grpc", "Put", "denied", user="ann", keys=puts("g"))
    store.post("/v1/members/remove", {"name": "one"})
    log.expect("no_right_for_members", "/v1/members/remove", "denied", user="ann",
               details={"name": "one"})
    store.post("/v1/force-release", {"name": "job"})
    log.expect("no_right_to_unlock", "/v1/force-release", "denied", user="ann",
               details={"name": "job"})
    log_in(store, "root")
    store.post("/v1/acquire", {"name": "job", "wait_ms": 20000, "ttl_ms": 60000})
    store.post("/v1/force-release", {"name": "job"})
    log.expect("a_forced_unlock", "/v1/force-release", user="root", details={"name": "job"})
    if GRPC:
        caller(store).grpc("etcdserverpb.KV/Put", b"\x0a\x01g")
        log.expect("a_put_by_grpc", "Put", user="root", keys=puts("g"), count=1)
    store.ask("cluster/member/remove", ID=171)
    log.expect("an_unknown_member", "MemberRemove", "failed", details={"member": "ab"})
    store.must("cluster/member/add", peerURLs=["http://127.0.0.1:1"], isLearner=True)
    log.expect("a_new_member", "MemberAdd", details={"peer_url": "http://127.0.0.1:1"})
    whole = log.file.read_text()
    suite.check("no_secret_appears", not any(
        word in whole for word in (SECRET, text(SECRET)[:8], store.token, "$2")), whole)


def quotas_and_secrets(store, log):
    for path, method, fields, details in (
            ("quota/set", "QuotaSet", {"prefix": text("/q/"), "limit": 9},
             {"prefix": "/q/", "limit": "9"}),
            ("quota/remove", "QuotaRemove", {"prefix": text("/q/")}, {"prefix": "/q/"}),
            ("quota/set", "QuotaSet", {"user": "ann", "limit": 3}, {"user": "ann", "limit": "3"}),
            ("lease/revoke-user", "LeaseRevokeUser", {"name": "ann"}, {"user": "ann"}),
            ("auth/newsecret", "NewSecret", {}, None)):
        store.must(path, **fields)
        log.expect(f"{path} with {list(fields)}", method, user="root", details=details)


def downloads(store, log):
    everything = {"key": "AA==", "range_end": "AA=="}
    reads = {"reads": "all keys"}

    def watch(**keys):
        body = json.dumps({"create_request": keys})
        with socket.create_connection(("127.0.0.1", caller(store).port)) as connection:
            connection.sendall(f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\n"
                               f"Authorization: {store.token}\r\n"
                               f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            assert any("created" in line for line in connection.makefile())

    for user, outcome in (("ann", "denied"), ("root", "ok")):
        log_in(store, user)
        store.ask("kv/range", count_only=True, **everything)
        store.ask("kv/range", keys_only=True, **everything)
        store.ask("kv/range", key=text("a"), range_end="AA==")
        watch(key=text("a"))
        store.post("/v3/maintenance/snapshot", {})
        log.expect(f"a_backup_by_{user}", "Snapshot", outcome, user=user, details=reads)
        store.ask("kv/range", limit=2, **everything)
        log.expect(f"a_range_of_all_keys_by_{user}", "Range", outcome, user=user, keys=[],
                   details={**reads, "limit": "2"})
        store.ask("kv/txn", failure=[{"request_txn": {"success": [{"request_range": everything}]}}])
        log.expect(f"one_in_a_transaction_by_{user}", "Txn", outcome, user=user, details=reads)
        watch(**everything)
        log.expect(f"a_watch_of_all_keys_by_{user}", "Watch", outcome, user=user, details=reads)
    store.must("kv/txn", success=[put("a"), {"request_range": everything}])
    log.expect("one_beside_a_write", "Txn", keys=puts("a"), details=reads)
    caller(store).http("POST", "/v3/maintenance/snapshot", {}, Origin="http://page.example")
    log.expect("a_backup_that_the_port_refuses", "Snapshot", "denied")
    if GRPC:
        metadata = [("token", store.token)]
        with GRPC.insecure_channel(store.endpoint) as channel:
            list(channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", metadata=metadata))
            log.expect("a_snapshot_by_grpc", "Snapshot", user="root", details=reads)
            list(channel.unary_stream("/etcdserverpb.KV/RangeStream")(b"\x0a\x01\0\x12\x01\0",
                                                                      metadata=metadata))
            log.expect("a_stream_of_all_keys", "RangeStream", details={**reads, "limit": "0"})


def rotation(store, file):
    os.truncate(file, 0)
    store.put("truncated")
    Reader(file).expect("copytruncate", "Put", keys=puts("truncated"))
    file.rename(SCRATCH / "rotated")
    store.process.send_signal(signal.SIGHUP)
    assert wait_for(lambda: "is opened again" in store.log()), store.log()
    store.put("last")
    suite.check("the_server_stops", store.stop() == 0, store.log())
    Reader(file).expect("a_new_file_has_the_line_before_the_stop", "Put", keys=puts("last"))
    suite.check("the_file_is_private", file.stat().st_mode & 0o777 == 0o600)
    file.write_text('{"time":')
    store.start()
    log_in(store.wait_open(), "root")
    store.put("next")
    store.stop()
    suite.check("a_part_of_a_line_is_kept_apart",
                json.loads(file.read_text().split("\n")[1])["keys"] == puts("next"))


def one_member():
    file = SCRATCH / "audit.log"
    store = Store(SCRATCH, "one", "--audit-log", file, *logins.FLAGS)
    store.flags += ["--peers", f"one=127.0.0.1:{store.peer}"]
    log = Reader(file)
    writes(store.start().wait_open(), log)
    users(store, log)
    quotas_and_secrets(store, log)
    downloads(store, log)
    rotation(store, file)


def members_without_a_request():
    file = SCRATCH / "members.log"
    log = Reader(file)
    first = Store(SCRATCH, "first", "--audit-log", file)
    first.flags += ["--listen-peer", f"127.0.0.1:{first.peer}"]
    run([cluster.TENURE, "init", "--name", "first", "--data-dir", str(first.directory)])
    first.start().wait_open()

    def newcomer(name):
        store = Store(SCRATCH, name, "--follower", "--join", f"127.0.0.1:{first.peer}")
        store.flags += ["--listen-peer", f"127.0.0.1:{store.peer}"]
        return store

    def details(store, node, **more):
        return {"name": store.name, "node": str(node), "peer_address": f"127.0.0.1:{store.peer}",
                "kind": "follower", **more}

    second = newcomer("second").start().wait_open()
    log.expect("a_member_that_joins", "MemberJoined", details=details(second, 2))
    second.stop()
    shutil.rmtree(second.directory)
    second.start().wait_open()
    log.expect("its_replacement", "MemberReplaced", details=details(second, 3, former_node="2"))
    log.expect("the_former_one_leaves", "MemberLeft", details=details(second, 2))
    first.stop()
    first.start().wait_open()
    third = newcomer("third")
    first.post("/v1/members/add", {"name": "third", "address": f"127.0.0.1:{third.peer}"})
    log.expect("a_restart_has_no_line_and_an_announcement_one", "/v1/members/add")
    third.start().wait_open()
    log.expect("the_announced_member_replaces_none", "MemberJoined", details=details(third, 5))
    for store in (third, second, first):
        store.stop()
    suite.check("nor_does_one_leave", len(lines_of(file)) == log.seen, file.read_text())


def a_scheduled_backup():
    file, folder = SCRATCH / "scheduled.audit", SCRATCH / "backups"
    store = Store(SCRATCH, "scheduled", "--audit-log", file, "--backup-to", folder)
    store.start().wait_open()
    backup = wait_for(lambda: list(folder.glob("*.backup")))[0]
    Reader(file).expect("a_scheduled_backup", "ScheduledBackup", details={"file": str(backup)})
    store.stop()


def a_deleted_file():
    folder = SCRATCH / "deleted.logs"
    folder.mkdir()
    file = folder / "audit.log"
    store = Store(SCRATCH, "deleted", "--audit-log", file).start().wait_open()
    file.unlink()
    log = Reader(file)
    log.expect("an_idle_member_replaces_a_deleted_file", "FileDeleted", "unknown")
    suite.check("it_reports_the_deletion", f"{file} was deleted" in store.log(), store.log())
    store.put("next")
    log.expect("the_new_file_gets_the_lines", "Put", keys=puts("next"))
    shutil.rmtree(folder.rename(SCRATCH / "moved.logs"))
    store.put("lost")
    suite.check("lines_without_a_directory_count_as_lost",
                wait_for(lambda: metric(store, "lost_lines") == 1), store.log())
    folder.mkdir()
    log = Reader(file)
    log.expect("the_file_returns_with_its_directory", "FileDeleted", "unknown")
    log.expect("and_has_their_number", "LostLines", "unknown", count=1)
    store.stop()


def syncs():
    folder = SCRATCH.resolve() / "syncs"
    folder.mkdir()
    file, record, hang, fail = (folder / name for name in ("log", "record", "hang", "fail"))
    record.touch()
    store = Store(SCRATCH, "synced", "--audit-log", file, before=(
        "env", f"LD_PRELOAD={cluster.BUILD}/tests/watched_sync.so", f"SYNC_FOLDER={folder}",
        f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"))
    store.start().wait_open()

    def is_synced(path):
        return f"{path.name} {path.stat().st_size}\n" in record.read_text()

    def put_and_await_line(key, path=file):
        store.put(key)
        return wait_for(lambda: any(line["keys"] == puts(key) for line in lines_of(path)))

    hang.touch()
    put_and_await_line("a")
    suite.check("the_file_is_synced", wait_for(lambda: is_synced(file)), record.read_text())
    suite.check("a_sync_that_hangs_holds_up_no_request_and_no_line", put_and_await_line("b"))
    fail.touch()
    hang.unlink()
    suite.check("the_lines_of_a_failed_sync_count_as_lost",
                wait_for(lambda: metric(store, "lost_lines") == 2)
                and wait_for(lambda: "Input/output error" in store.log()), store.log())
    fail.unlink()
    rotated = file.rename(folder / "rotated")
    put_and_await_line("c", rotated)
    store.process.send_signal(signal.SIGHUP)
    assert wait_for(lambda: "is opened again" in store.log()), store.log()
    store.put("d")
    store.stop()
    suite.check("a_rotation_and_a_stop_sync_the_last_lines",
                is_synced(rotated) and file.exists() and is_synced(file), record.read_text())


def the_journal():
    """A socket stands in for the journal."""
    path = SCRATCH / "journal"

    def listen():
        journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        journal.bind(str(path))
        journal.settimeout(cluster.PATIENCE)
        return journal

    def entry(journal):
        fields = dict(line.split("=", 1) for line in journal.recv(1 << 20).decode().splitlines())
        return fields["SYSLOG_IDENTIFIER"], json.loads(fields["MESSAGE"])

    with listen() as journal:
        store = Store(SCRATCH, "journaled", "--audit-log", path).start().wait_open()
        store.put("a")
        long_lines(store, 1)
        found = [entry(journal), entry(journal)]
        suite.check("each_line_is_one_entry_of_the_journal",
                    [(name, line["count"]) for name, line in found]
                    == [("tenure-audit", 1), ("tenure-audit", 128)], found)
    path.unlink()
    store.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "can't be opened again" in store.log())
    store.put("lost")
    suite.check("without_the_journal_lines_are_lost_and_no_file_is_made",
                wait_for(lambda: metric(store, "lost_lines") == 1) and not path.exists())
    with listen() as journal:
        _, line = entry(journal)
        suite.check("a_new_journal_gets_their_number",
                    (line["method"], line["count"]) == ("LostLines", 1), line)
        store.stop()


def without_the_option():
    store = Store(SCRATCH, "plain", *logins.FLAGS).start().wait_open()
    store.must("auth/user/add", name="root", password=SECRET)
    store.must("auth/user/grant", user="root", role="root")
    store.must("auth/enable")
    log_in(store, "root")
    store.must("lease/grant", ID=255, TTL=100)
    for prefix, count, more in (("few", 999, {}), ("a", 1000, {}), ("b", 1001, {}),
                                ("c", 1002, {"lease": 255})):
        store.fill(prefix, count, **more)
    store.delete("few")
    store.delete("a")
    store.must("kv/txn", success=[put("x"), delete("b")])
    store.must("lease/revoke", ID=255)
    store.must("lease/grant", ID=256, TTL=100)
    store.must("lease/revoke", ID=256)
    for lease in (257, 258):
        store.must("lease/grant", ID=lease, TTL=100)
        store.fill(f"d{lease}", 502, lease=lease)
    store.must("lease/revoke-user", name="root")
    store.stop()
    found = re.findall(r'(\w+) has deleted (\d+) keys .*client 127.0.0.1, user "root"', store.log())
    suite.check("large_deletions_are_logged", found == [
        ("DeleteRange", "1000"), ("Txn", "1001"), ("LeaseRevoke", "1002"),
        ("LeaseRevokeUser", "1004")], store.log())


def put_and_leave(client, key):
    body = json.dumps({"key": text(key)})
    with socket.create_connection(("127.0.0.1", client.port)) as connection:
        connection.sendall(f"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        client.http("GET", "/v1/status")  # the member has read the put by then
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.http("GET", "/v1/status")


def suspend(processes):
    for process in processes:
        cluster.freeze(process)


def clients_that_have_gone():
    file = SCRATCH / "gone.log"
    three = cluster.Cluster(3, scratch=SCRATCH)
    member = three.start(0, "--audit-log", str(file))
    others = [three.start(1), three.start(2)]
    three.wait_ready()
    client = logins.Caller(three.client_ports[0])
    client.must("kv/put", key=text("first"))

    def outcomes(key):
        return [line["outcome"] for line in lines_of(file)
                if line["keys"] == puts(key) and line["address"] == "127.0.0.1"]

    suspend(others)
    put_and_leave(client, "gone")
    for other in others:
        other.send_signal(signal.SIGCONT)
    found = wait_for(lambda: outcomes("gone"))
    is_there = "kvs" in client.must("kv/range", key=text("gone"))
    suite.check("the_write_of_a_client_that_has_gone_has_its_outcome",
                found in (["unknown"], ["ok" if is_there else "failed"]), found)
    suspend(others)
    put_and_leave(client, "stopped")
    member.terminate()
    member.wait()
    suite.check("so_has_one_at_a_stop", outcomes("stopped") in (["unknown"], ["failed"]),
                file.read_text())
    for other in others:
        other.kill()


def long_lines(store, count):
    for _ in range(count):
        store.must("kv/txn", success=[put(f"{i:0250}") for i in range(128)])


def a_disk_that_hangs():
    pipe = SCRATCH / "pipe"
    os.mkfifo(pipe)
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)):  # it is never read
        store = Store(SCRATCH, "hangs", "--audit-log", pipe).start().wait_open()
        long_lines(store, 300)
        suite.check("a_hanging_disk_loses_lines_and_no_request", metric(store, "lost_lines") > 0)
        store.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "SIGHUP" in store.log())
        suite.check("it_does_not_hold_up_a_reload_or_the_stop",
                    store.stop() == 0 and re.search("(?s)loses lines.*lacks up to.*stopped",
                                                    store.log()), store.log())


def a_full_disk():
    disk = SCRATCH / "disk"
    disk.mkdir()
    if run([*UNSHARE, "mount", "-t", "tmpfs", "none", str(disk)])[0] != 0:
        suite.skip("a_full_disk", "no namespaces")
        return
    script = (f"mount -t tmpfs -o size=256k none {disk} && "
              f'head -c 200k /dev/zero >{disk}/other && exec "$@"')
    store = Store(SCRATCH, "full", "--audit-log", disk / "audit.log",
                  before=(*UNSHARE, "sh", "-c", script, "sh")).start().wait_open()
    inside = pathlib.Path(f"/proc/{store.process.pid}/root{disk}")
    long_lines(store, 5)
    suite.check("lost_lines_are_counted", wait_for(
        lambda: (metric(store, "lines"), metric(store, "lost_lines")) == (1, 4)), store.log())

    def noted():
        return sum(line["count"] for line in lines_of(inside / "audit.log")
                   if line["method"] == "LostLines")

    assert wait_for(lambda: noted() == 4), store.log()  # then the member has no more to write
    suite.check("no_line_is_torn", (inside / "audit.log").read_bytes().endswith(b"}\n"))
    with contextlib.suppress(OSError), open(inside / "audit.log", "ab", 0) as file:
        file.write(b" " * (-file.tell() % 4096))  # not even a short line fits now
        (inside / "rest").write_bytes(bytes(256 << 10))
    store.put("lost")
    wait_for(lambda: metric(store, "lost_lines") == 5)
    suite.check("the_status_shows_the_loss", wait_for(
        lambda: b"audit log loses lines" in store.tenure("status")[1]), store.tenure("status"))
    suite.check("the_log_names_the_reason", "No space left" in store.log(), store.log())
    (inside / "other").unlink()
    suite.check("the_file_gets_their_number", wait_for(lambda: noted() == 5))
    suite.check("the_warning_ends", wait_for(
        lambda: b"audit log" not in store.tenure("status")[1]))
    store.stop()


def main():
    missing = SCRATCH / "missing" / "audit.log"
    status, _, err = run([TENURED, "--data-dir", str(SCRATCH / "no"), "--audit-log", str(missing),
                          "--listen-client", f"127.0.0.1:{cluster.free_ports(1)[0]}"])
    suite.check("a_file_that_cannot_be_opened_ends_the_start",
                status == 1 and f"{missing} can't be opened: No such file" in err, (status, err))
    one_member()
    members_without_a_request()
    a_scheduled_backup()
    a_deleted_file()
    syncs()
    the_journal()
    without_the_option()
    clients_that_have_gone()
    a_disk_that_hangs()
    a_full_disk()


cluster.play(main, suite, SCRATCH)
