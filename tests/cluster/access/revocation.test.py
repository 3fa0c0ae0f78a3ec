#!/usr/bin/env python3
"""Revoking derived certificates: at each member, for requests that wait, and through snapshots."""
# packages: etcd
# timeout: 120
import concurrent.futures
import http.client
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import derived  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from logins import Caller, b64  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="revocation-"))
KEY = logins.ClusterKey(SCRATCH)
WAITS = concurrent.futures.ThreadPoolExecutor(8)
suite = tap.Suite()


def tool(port, *words):
    return cluster.run([TENURE, *map(str, words), "--cluster-key-file", str(KEY.file),
                        "--endpoints", f"https://127.0.0.1:{port}"])


def must(port, *words):
    status, out, err = tool(port, *words)
    assert status == 0, (words, out, err)
    return out


def issue(port, user, folder, *options):
    """Returns the certificate's id, and the path of its files."""
    made = json.loads(must(port, "cert", user, "--out", SCRATCH / folder, "--json", *options))
    return made.get("id"), SCRATCH / folder / "client"


def listed(port, *user):
    return [json.loads(line) for line in must(port, "cert", "--list", "--json", *user).splitlines()]


def put(port, certificate, token=None):
    return Caller(port, token, certificate).settled("POST", "/v3/kv/put", {"key": b64("k")})[0]


def lock(caller, route, **body):
    status, text = caller.http("POST", f"/v1/{route}", body)
    return status, json.loads(text) if status else text


def audit_lines():
    """A line that is being written is left out."""
    return map(json.loads, (SCRATCH / "audit.log").read_text().split("\n")[:-1])


def start(title, count, *flags):
    (SCRATCH / title).mkdir(exist_ok=True)
    members = cluster.Cluster(count, "2s", [*logins.FLAGS, *flags], SCRATCH / title).start_all()
    for port in members.client_ports:
        assert wait_for(lambda port=port: tool(port, "lock", "up", "--wait", "5s", "--detach",
                                               "--ttl", "10ms")[0] == 0), members.log(0)
        assert wait_for(lambda port=port: tool(port, "user", "list")[0] == 0), members.log(0)
    return members


def open_stream(port, certificate, method, path, body=None, **headers):
    """Reads the first line. The future is done when the server has ended the stream."""
    connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=cluster.PATIENCE,
                                             context=logins.tls_context(certificate))
    connection.request(method, path, body and json.dumps(body), headers)
    answer = connection.getresponse()
    assert answer.status == 200 and answer.readline(), path

    def read_to_end():
        try:
            return answer.read()
        except (http.client.IncompleteRead, ConnectionError):
            return b""
    return WAITS.submit(read_to_end)


def has_ended(future):
    return bool(concurrent.futures.wait([future], cluster.PATIENCE / 2).done) and \
        future.exception() is None


def tool_as(port, certificate, *words):
    """The command line of a client that has only its certificate."""
    return [TENURE, *words, "--endpoints", f"https://127.0.0.1:{port}", "--cacert",
            str(logins.ca_of(certificate)), "--cert", f"{certificate}.pem",
            "--key", f"{certificate}.key"]


def start_watch(port, certificate, *options):
    """Returns when the watch runs. The future has its exit status and its complaint."""
    watch = cluster.start(tool_as(port, certificate, "watch", "k", "--rev", "1", *options),
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert watch.stdout.readline(), watch.stderr.read()
    return WAITS.submit(lambda: (watch.wait(), watch.stderr.read()))


def check_complaint(name, watch, reason):
    status, err = watch.result() if has_ended(watch) else (None, "")
    suite.check(name, status == 1 and reason in err and "--timeout" not in err, (status, err))


def check_options(port):
    for name, status, text, *words in (
            ("an_unknown_id", 3, "cert --list", "--revoke", "4000000000000000"),
            ("the_certificate_root", 1, "cluster key", "root", "--revoke", "without-id"),
            ("revoking_for_all_users", 2, "name the user", "--revoke", "without-id"),
            ("a_list_with_rights", 2, "--write", "--list", "--write", "k"),
            ("a_long_label", 2, "128 bytes", "ann", "--label", "x" * 129),
            ("a_missing_name", 2, "tenure cert NAME")):
        seen = tool(port, "cert", *words)
        suite.check(f"{name}_is_refused", seen[0] == status and text in seen[2], seen)


def check_revoking(members, kept):
    ports = members.client_ports
    lost_id, lost = issue(ports[0], "ann", "lost", "--label", "old laptop")
    suite.check("a_new_certificate_works_at_each_member",
                [put(p, lost) for p in ports] == [200] * 3)
    records = listed(ports[1], "ann")
    suite.check("the_list_has_label_and_date", len(records) == 2 and any(
        (one["id"], one.get("label")) == (lost_id, "old laptop") and one["issued"].endswith("Z")
        for one in records), records)
    must(ports[0], "user", "add", f"eve:{logins.PASSWORD}")
    must(ports[0], "user", "grant", "eve", "root")
    token = Caller(ports[0], certificate=lost).log_in("eve").token
    holder, waiter = (Caller(ports[1], certificate=one) for one in (kept, lost))
    held = lock(holder, "acquire", name="k1", wait_ms=10000, ttl_ms=600000)[1]["holding"]
    own = lock(waiter, "acquire", name="k2", wait_ms=10000, ttl_ms=600000)[1]["holding"]
    suite.check("a_renewal_is_forwarded_with_the_id",
                lock(Caller(ports[2], certificate=lost), "renew", holding=own)[0] == 200)
    wait = WAITS.submit(lock, waiter, "acquire", name="k1", wait_ms=600000, ttl_ms=600000)
    assert wait_for(lambda: json.loads(holder.http("GET", "/v1/who?name=k1")[1]).get("waiting"))
    watch = ("POST", "/v3/watch", {"create_request": {"key": b64("k0")}})
    streams = {"watch": open_stream(ports[2], lost, *watch),
               "watch_of_locks": open_stream(ports[2], lost, "GET", "/v1/watch"),
               "session": open_stream(ports[2], lost, "POST", "/v1/acquire",
                                      {"name": "k3", "session": True, "wait_ms": 10000})}
    other = open_stream(ports[2], kept, *watch)

    must(ports[1], "cert", "--revoke", lost_id)
    lock(holder, "release", holding=held)
    suite.check("a_wait_gets_no_lock", has_ended(wait) and wait.result()[0] == 403, wait)
    suite.check("and_leaves_the_name_free",
                lock(holder, "acquire", name="k1", wait_ms=5000)[0] == 200)
    suite.check("each_member_refuses_a_write_at_once", [put(p, lost) for p in ports] == [403] * 3)
    for name, stream in streams.items():
        suite.check(f"its_{name}_ends", has_ended(stream), stream)
    suite.check("the_other_certificate_goes_on", not other.done() and put(ports[0], kept) == 200)
    suite.check("a_token_does_not_help", put(ports[0], lost, token) == 403 and
                put(ports[0], kept, token) == 200)
    login = waiter.http("POST", "/v3/auth/authenticate",
                        {"name": "eve", "password": logins.PASSWORD})
    suite.check("nor_a_password", login[0] == 403, login)
    seen = [lock(Caller(port, certificate=lost), "renew", holding=own) for port in ports]
    suite.check("no_member_renews_its_lock", all(
        status == 403 and f"{lost_id} of \"ann\" is revoked" in answer["message"]
        for status, answer in seen), seen)
    return lost_id, lost


def check_deleted_user(port):
    _, first = issue(port, "bob", "bob1", "--write", "k")
    must(port, "user", "delete", "bob")
    must(port, "user", "add", "bob:word")
    must(port, "user", "grant", "bob", "root")
    suite.check("user_add_revives_no_certificate", put(port, first) == 403)
    must(port, "user", "delete", "bob")
    must(port, "user", "grant", "eve", "cert:bob")
    seen = tool(port, "cert", "bob", "--out", SCRATCH / "bob2")
    suite.check("cert_takes_no_role_from_another_user", seen[0] == 1 and "eve has it" in seen[2] and
                "cert:bob" in must(port, "user", "roles", "eve"), seen)


def check_end(port):
    """The certificate's time must cover its own making, and the start of both clients."""
    _, brief = issue(port, "ann", "brief", "--valid-for", "10s")
    stream = open_stream(port, brief, "GET", "/v1/watch")
    watch = start_watch(port, brief, "--timeout", "2s")
    suite.check("an_open_connection_ends_with_its_certificate", has_ended(stream), stream)
    check_complaint("a_watch_names_the_expiry", watch, "expired")
    seen = derived.request(port, logins.tls_context(brief), "/v1/status")
    suite.check("a_new_connection_is_refused", seen[0] == 0, seen)
    issue(port, "ann", "brief", "--valid-for", "30d")


def check_watches(members):
    ports = members.client_ports
    first_id, first = issue(ports[0], "wes", "wes1", "--read", "k")
    second_id, second = issue(ports[0], "wes", "wes2")
    watch = start_watch(ports[0], first)
    must(ports[0], "cert", "--revoke", first_id)
    must(ports[0], "put", "k", "1")
    check_complaint("a_watch_names_the_revocation", watch, f'{first_id} of "wes" is revoked')

    watch = start_watch(ports[0], second)
    must(ports[0], "role", "revoke", "cert:wes", "k", "--prefix")
    must(ports[0], "put", "k", "2")
    check_complaint("a_watch_names_a_lost_right", watch, "permission denied")

    must(ports[0], "role", "grant", "cert:wes", "read", "k")
    watch = start_watch(ports[2], second, "--timeout", "600s")
    members.members[2].terminate()
    members.members[2].wait()
    assert wait_for(lambda: tool(ports[0], "put", "up", "1")[0] == 0)
    must(ports[0], "cert", "--revoke", second_id)
    members.start(2)
    check_complaint("also_after_a_restart", watch, f'{second_id} of "wes" is revoked')


def check_denials(port, kept_id, kept, lost_id, lost):
    """The member of `port` has the audit log."""
    for name, *words in (("quota_list", "quota", "list"), ("quota_set", "quota", "set", "k", "1"),
                         ("cert_list", "cert", "--list"), ("compact", "compact"),
                         ("backup", "backup", str(SCRATCH / "denied.file"))):
        err = cluster.run(tool_as(port, kept, *words))[2]
        suite.check(f"{name}_asks_for_the_role_root",
                    "needs the role root" in err and "--write" not in err, err)
    for right, *words in (("read all keys", "lease", "list"), ("--read PREFIX", "get", "other")):
        err = cluster.run(tool_as(port, kept, *words))[2]
        suite.check(f"{words[0]}_asks_for_the_right_to_read", right in err, err)
    gone_id, gone = issue(port, "gus", "gone", "--write", "k")
    must(port, "user", "delete", "gus")
    err = cluster.run(tool_as(port, gone, "put", "k", "1"))[2]
    suite.check("a_deleted_users_certificate_is_not_called_valid",
                'no user "gus"' in err and "revokes" in err and "valid" not in err, err)
    for certificate in (kept, lost, gone):
        put(port, certificate)
        lock(Caller(port, certificate=certificate), "members/remove", name="nobody")

    def audited():
        return [(line.get("client_certificate_id"), line["outcome"], line.get("error"))
                for line in audit_lines()][-6:]
    revoked = "the client's certificate is revoked"
    expected = [(kept_id, "ok", None), (kept_id, "denied", "forbidden"),
                *2 * [(lost_id, "denied", revoked)], *2 * [(gone_id, "denied", revoked)]]
    suite.check("audit_lines_name_the_certificate_and_its_revocation",
                wait_for(lambda: audited() == expected), audited())


def check_audited_reads(port, kept, lost_id, lost):
    """Of these requests, only those with a revoked certificate get a line."""
    def audited():
        lines = map(json.loads, (SCRATCH / "audit.log").read_text().splitlines())
        return [(line["method"], line.get("client_certificate_id"), line.get("error"),
                 line.get("details")) for line in lines][-5:]
    for certificate in (lost, kept):
        caller = Caller(port, certificate=certificate)
        caller.http("POST", "/v3/kv/range", {"key": b64("k")})
        caller.http("POST", "/v3/kv/range", {"key": b64("other")})
        caller.http("GET", "/v1/status")
    Caller(port, certificate=lost).http("POST", "/v3/watch", {"create_request": {"key": b64("k")}})
    lock(Caller(port, certificate=lost), "acquire", name="k9")
    expected = [(method, lost_id, "the client's certificate is revoked", None)
                for method in ("Range", "Range", "/v1/status", "Watch", "/v1/acquire")]
    suite.check("each_use_of_a_revoked_certificate_is_audited",
                wait_for(lambda: audited() == expected), audited())


def check_three_members():
    members = start("three", 3, *KEY.flags())
    ports = members.client_ports
    members.members[1].terminate()
    members.members[1].wait()
    members.start(1, "--audit-log", str(SCRATCH / "audit.log"))
    assert wait_for(lambda: tool(ports[1], "put", "up", "1")[0] == 0)
    kept_id, kept = issue(ports[1], "ann", "kept", "--write", "k")
    issue(ports[0], "cid", "writer", "--write", "k")
    _, reader = issue(ports[0], "cid", "reader", "--read", "k")
    suite.check("read_does_not_take_the_right_to_write", put(ports[0], reader) == 200)
    check_options(ports[0])
    lost_id, lost = check_revoking(members, kept)
    check_deleted_user(ports[0])
    check_end(ports[0])

    def audited():
        return [(line["method"], line["details"]["user"], line["details"]["certificate_id"])
                for line in audit_lines() if line["method"].startswith("Certificate")]
    suite.check("the_audit_log_has_both", wait_for(lambda: audited() == [
        ("CertificateIssue", "ann", kept_id), ("CertificateRevoke", "ann", lost_id)]), audited())
    check_denials(ports[1], kept_id, kept, lost_id, lost)
    check_audited_reads(ports[1], kept, lost_id, lost)
    check_watches(members)
    return ports[0], kept, lost


def check_restore(title, file, records, kept, lost):
    (SCRATCH / title).mkdir()
    status, _, err = cluster.run([TENURE, "restore", str(file), "--name", "n1", "--data-dir",
                                  str(SCRATCH / title / "n1")])
    suite.check(f"the_restore_of_a_{title}_warns", status == 0 and "revoked since" in err, err)
    port = start(title, 1, *KEY.flags()).client_ports[0]
    suite.check(f"a_{title}_has_the_records",
                listed(port, "ann") == records and [put(port, kept), put(port, lost)] == [200, 403])
    seen = tool(port, "put", "up", "2")
    suite.check(f"a_{title}_has_the_quotas", seen[0] == 1 and "quota exceeded" in seen[2], seen)
    return port


def etcdctl(*words):
    status, out, err = cluster.run(["etcdctl", *map(str, words)],
                                   env=cluster.environment(ETCDCTL_API="3"))
    assert status == 0, (words, out, err)
    return out


def pass_through_etcd(port, file):
    """etcd serves a snapshot, deletes the user cid, adds the user old, and writes the file anew."""
    root = KEY.issue("root", port)
    etcdctl("--endpoints", f"https://127.0.0.1:{port}", "--cacert", logins.ca_of(root), "--cert",
            f"{root}.pem", "--key", f"{root}.key", "snapshot", "save", file)
    client, peer = (f"http://127.0.0.1:{one}" for one in cluster.free_ports(2))
    place = ["--name", "a", "--data-dir", str(SCRATCH / "etcd"), "--initial-cluster", f"a={peer}",
             "--initial-advertise-peer-urls", peer]
    program = "etcdutl" if shutil.which("etcdutl") else "etcdctl"
    assert cluster.run([program, "snapshot", "restore", str(file), *place],
                       env=cluster.environment(ETCDCTL_API="3"))[0] == 0
    with open(SCRATCH / "etcd.log", "w") as log:
        cluster.start(["etcd", *place, "--listen-peer-urls", peer, "--listen-client-urls", client,
                       "--advertise-client-urls", client], stdout=log, stderr=log)
    eve = ("--endpoints", client, "--user", f"eve:{logins.PASSWORD}")
    assert wait_for(lambda: derived.request(int(client.split(":")[2]), None, "/health")[0] == 200)
    suite.check("etcd_serves_the_snapshot", etcdctl(*eve, "get", "up") == "up\n1\n")
    etcdctl(*eve, "user", "delete", "cid")
    etcdctl(*eve, "user", "add", "old", "--no-password")
    etcdctl(*eve, "user", "grant-role", "old", "root")
    etcdctl(*eve, "snapshot", "save", file)


def check_without_id(port):
    """The user old is not from feature level 5, so its certificates need no id."""
    key = derived.Key(SCRATCH / "former", KEY.file.read_text())
    shutil.copy(key.ca, key.folder / "ca.pem")
    old, ann = (key.issue(name, "clients", "-addext extendedKeyUsage=clientAuth")[0].with_suffix("")
                for name in ("old", "ann"))
    suite.check("only_an_older_user_may_lack_an_id", [put(port, old), put(port, ann)] == [200, 403])
    suite.check("the_list_shows_that", [one["id"] for one in listed(port, "old")] == ["without-id"])
    _, new = issue(port, "old", "new")
    suite.check("a_new_certificate_leaves_those", put(port, old) == 200)
    must(port, "cert", "old", "--revoke", "without-id")
    suite.check("they_are_revoked_together", [put(port, old), put(port, new)] == [403, 200])


def check_open_cluster():
    """Without required logins, a derived certificate is all that keeps strangers out."""
    port = start("open", 1, *KEY.flags("prefer")).client_ports[0]
    lost_id, lost = issue(port, "ann", "open-lost")
    caller = Caller(port, certificate=lost)
    before = [put(port, lost), lock(caller, "acquire", name="a", wait_ms=5000)[0]]
    must(port, "cert", "--revoke", lost_id)
    after = [put(port, lost), lock(caller, "acquire", name="b", wait_ms=5000)[0]]
    suite.check("a_revocation_needs_no_authentication", (before, after) == ([200] * 2, [403] * 2),
                (before, after))


def check_deleted_login():
    """Both users log in by a token, over a certificate that stays valid."""
    port = start("tokens", 1, *KEY.flags()).client_ports[0]
    _, shared = issue(port, "host", "host", "--read", "k")
    for user in ("tom", "una"):
        must(port, "user", "add", f"{user}:{logins.PASSWORD}")
        must(port, "user", "grant", user, "root")
    tom, una = (Caller(port, certificate=shared).log_in(user) for user in ("tom", "una"))
    lock(una, "acquire", name="k1", wait_ms=10000, ttl_ms=600000)
    wait = WAITS.submit(lock, tom, "acquire", name="k1", wait_ms=600000, ttl_ms=600000)
    assert wait_for(lambda: json.loads(una.http("GET", "/v1/who?name=k1")[1]).get("waiting"))
    session = {"name": "k2", "session": True, "wait_ms": 10000, "ttl_ms": 600000}
    streams = {"watch": open_stream(port, shared, "GET", "/v1/watch", Authorization=tom.token),
               "session": open_stream(port, shared, "POST", "/v1/acquire", session,
                                      Authorization=tom.token)}
    other = open_stream(port, shared, "GET", "/v1/watch", Authorization=una.token)
    assert not any(one.done() for one in (wait, *streams.values()))
    must(port, "user", "delete", "tom")
    suite.check("the_wait_of_a_deleted_login_ends", has_ended(wait) and wait.result()[0] == 403,
                wait)
    for name, stream in streams.items():
        suite.check(f"the_{name}_of_a_deleted_login_ends", has_ended(stream), stream)
    suite.check("another_login_goes_on", not other.done(), other)


def check_no_store():
    (SCRATCH / "rights.json").write_text('{"deploy": {"locks": ["deploy/"]}}')
    port = cluster.free_ports(1)[0]
    with open(SCRATCH / "diskless.log", "w") as log:
        cluster.start([cluster.TENURED, "--diskless", "--lease", "1s", *KEY.flags(),
                       "--permissions", str(SCRATCH / "rights.json"),
                       "--listen-client", f"127.0.0.1:{port}"], stdout=log, stderr=log)
    assert wait_for(lambda: tool(port, "lock", "up", "--wait", "5s", "--detach")[0] == 0)
    made_id, made = issue(port, "deploy", "deploy")
    seen = lock(Caller(port, certificate=made), "acquire", name="deploy/web", wait_ms=5000)
    suite.check("a_member_without_a_store_needs_no_record",
                made_id is None and seen[0] == 200, seen)
    seen = tool(port, "cert", "--list")
    suite.check("and_says_that_it_has_none", seen[0] == 1 and "no key-value store" in seen[2], seen)


def main():
    port, kept, lost = check_three_members()
    records = listed(port, "ann")
    suite.check("a_new_certificate_drops_the_expired_records", len(records) == 2, records)
    must(port, "quota", "set", "u", "1")
    must(port, "backup", SCRATCH / "backup.file")
    check_restore("backup", SCRATCH / "backup.file", records, kept, lost)
    if shutil.which("etcd"):
        pass_through_etcd(port, SCRATCH / "snapshot.file")
        port = check_restore("snapshot", SCRATCH / "snapshot.file", records, kept, lost)
        must(port, "user", "add", "cid:word")
        suite.check("a_user_that_etcd_has_deleted_has_no_records", listed(port, "cid") == [])
        check_without_id(port)
    else:
        suite.skip("snapshots", "there is no etcd")
    check_open_cluster()
    check_deleted_login()
    check_no_store()


cluster.play(main, suite, SCRATCH)
