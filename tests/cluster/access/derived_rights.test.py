#!/usr/bin/env python3
"""The rights of derived certificates: locks, revocation, lost quorums and the texts of denials.

access.test.py tries each route with them.
"""
# packages: python3-grpcio
import json
import pathlib
import queue
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
import tenure  # noqa: E402
from logins import Caller, b64  # noqa: E402

grpc = logins.import_grpc()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="derived-rights-"))
KEY = logins.ClusterKey(SCRATCH)
LONG_NAME = "k" * 300
suite = tap.Suite()


def post(caller, path, **body):
    return caller.settled("POST", path, body)


def acquire(caller, name):
    return post(caller, "/v1/acquire", name=name, wait_ms=10000, ttl_ms=60000)


def expect(name, answer, status, *words):
    text = answer[1].replace('\\"', '"')
    suite.check(name, answer[0] == status and all(word in text for word in words), answer)


def callers(port, *names):
    return [Caller(port, certificate=SCRATCH / name / "client") for name in names]


def add_users(root):
    """Returns ann and bob, with certificates that this cluster has recorded."""
    logins.add_users(root)
    return [Caller(root.port, certificate=KEY.issue(name, root.port)) for name in ("ann", "bob")]


def start(title, stage, *flags):
    return logins.start_member(SCRATCH / title, "--lease", "2s", *KEY.flags(stage), *flags)


def locks(root, bob):
    for kind, name in (("short", "job"), ("long", LONG_NAME)):
        def grant(permission, key=b64(name)):
            root.must("auth/role/grant", name="one", perm={"permType": permission, "key": key})

        grant("READWRITE")
        expect(f"a_longer_name_than_the_{kind}_key_is_denied", acquire(bob, f"{name}2"), 403)
        holding = json.loads(acquire(bob, name)[1])["holding"]
        expect(f"a_{kind}_name_is_renewed", post(bob, "/v1/renew", holding=holding), 200)
        expect(f"only_root_ends_a_{kind}_name", post(bob, "/v1/force-release", name=name), 403,
               '"bob" lacks the role root')
        grant("READ")
        for route in ("renew", "release"):
            expect(f"a_reader_cannot_{route}_a_{kind}_name",
                   post(bob, f"/v1/{route}", holding=holding), 403,
                   f'"bob" lacks the right to write the key "{name[:20]}', "tenure cert")
        grant("WRITE")
        expect(f"a_{kind}_name_is_released", post(bob, "/v1/release", holding=holding), 200)


def python_client(port):
    folder = SCRATCH / "ann"
    client = tenure.Client(f"127.0.0.1:{port}", ca=folder / "cluster-ca.pem",
                           certificate=folder / "client.pem", key=folder / "client.key")
    for kind, lock in (("lock", client.lock), ("durable_lock", client.durable_lock)):
        seen = []
        for name in ("k/python", "other"):
            try:
                with lock(name):
                    seen.append("held")
            except tenure.Error as error:
                seen.append(error.code)
        suite.check(f"python_gets_only_its_own_{kind}", seen == ["held", "forbidden"], seen)


def around(change, caller, method, message):
    """Sends the message on one stream before and after a change. Returns both answers."""
    caller.grpc("etcdserverpb.Maintenance/Status", b"")
    messages, seen = queue.Queue(), []
    answers = caller.channel.stream_stream(method)(iter(messages.get, None), cluster.PATIENCE)
    try:
        for step in (lambda: None, change):
            step()
            messages.put(message)
            seen.append(next(answers).decode(errors="replace"))
    except grpc.RpcError as error:
        seen.append(error.details())
    messages.put(None)
    answers.cancel()
    return [logins.outcome_of(text) for text in seen]


def streams(root, ann, bob):
    seen = around(lambda: root.must("auth/disable"), bob, "/etcdserverpb.Watch/Watch",
                  b"\x0a\x03\x0a\x01k")
    suite.check("auth_disable_gives_an_open_stream_no_key", seen == ["denied", "denied"], seen)
    root.must("auth/enable")
    ann.must("lease/grant", ID=7, TTL=100)
    seen = around(lambda: root.must("auth/user/delete", name="ann"), ann,
                  "/etcdserverpb.Lease/LeaseKeepAlive", b"\x08\x07")
    suite.check("a_deleted_user_renews_no_lease_on_an_open_stream", seen == ["ok", "login"], seen)


def required():
    audit = SCRATCH / "audit.log"
    member, port = start("required", "require", "--audit-log", str(audit))
    root = Caller(port, certificate=KEY.issue("root", port))
    root.must("auth/role/add", name="one")
    ann = Caller(port, certificate=KEY.issue("ann", port, "--write", "k"))
    bob = Caller(port, certificate=KEY.issue("bob", port, "--role", "one"))
    locks(root, bob)
    python_client(port)
    root.must("auth/user/add", name="eve", password=logins.PASSWORD)
    expect("a_token_counts_before_the_certificate_root", acquire(root.log_in("eve"), "k"), 403)
    ann.must("kv/put", key=b64("k"))
    expect("a_denied_put_has_the_error_of_etcd", post(bob, "/v3/kv/put", key=b64("k")), 403,
           '"etcdserver: permission denied"')
    if grpc:
        streams(root, ann, bob)
    else:
        suite.skip("streams", "there is no module grpc (python3-grpcio)")
    root.must("auth/user/delete", name="bob")
    expect("deleting_a_user_revokes", acquire(bob, "job"), 401, 'no user "bob"', "tenure cert")
    post(bob, "/v3/kv/range", key=b64("job"))
    member.members[0].terminate()
    member.members[0].wait()
    suite.check("the_log_names_the_missing_right_and_user", all(text in member.log(0) for text in (
        'user "bob" lacks a right for this request, whose first key is "k"', 'no user "bob"')),
        member.log(0))
    seen = {(line["user"], line["method"], line["outcome"])
            for line in map(json.loads, audit.read_text().splitlines())}
    suite.check("the_audit_log_names_the_users", seen >= {
        ("ann", "Put", "ok"), ("bob", "Put", "denied"), ("root", "UserDelete", "ok"),
        ("bob", "/v1/force-release", "denied")}, seen)


def during_a_move(stage):
    _, port = start(stage, stage)
    root, = callers(port, "root")
    ann, bob = add_users(root)
    expect(f"{stage}_needs_no_rights", post(bob, "/v3/kv/put", key=b64("k")), 200)
    root.must("auth/enable")
    seen = [post(caller, "/v3/kv/put", key=b64("k"))[0] for caller in (root, ann, bob)]
    suite.check(f"{stage}_takes_the_user_from_the_certificate", seen == [200, 200, 403], seen)
    status = json.loads(ann.settled("GET", "/v1/status")[1])
    suite.check(f"{stage}_gives_the_page_its_user", status.get("certificate_user") == "ann", status)
    seen = [acquire(caller, "k")[0] for caller in (bob, Caller(port), ann)]
    suite.check(f"{stage}_applies_the_roles_to_locks", seen == [403, 401, 200], seen)


def with_a_file():
    file = SCRATCH / "permissions.json"
    file.write_text(json.dumps({"bob": {"locks": [""]}}))
    file.chmod(0o600)
    _, port = start("file", "require", "--permissions", str(file))
    root, ann, bob = callers(port, "root", "ann", "bob")
    expect("a_listed_name_cannot_add_users", post(bob, "/v3/auth/user/add", name="root"), 401,
           "authentication is off", "tenure cert")
    expect("a_field_says_that_no_user_can_log_in", ann.settled("GET", "/v1/status"), 401,
           '"auth_enabled": false')
    ann, bob = add_users(root)
    root.must("auth/enable")
    seen = [acquire(caller, f"k{i}")[0] for i, caller in enumerate((root, ann, bob))]
    suite.check("a_file_decides_about_locks", seen == [200, 403, 200], seen)
    if grpc:
        seen = ann.grpc("etcdserverpb.KV/Put", b"\x0a\x01k")
        suite.check("a_file_decides_about_writes", "permission denied" in seen, seen)
    root.must("auth/user/delete", name="bob")
    expect("deleting_a_listed_user_revokes", acquire(bob, "job"), 401)

    port, = cluster.free_ports(1)
    with open(SCRATCH / "diskless.log", "w", encoding="utf-8") as log:
        cluster.start([cluster.TENURED, "--diskless", "--lease", "1s", *KEY.flags(),
                       "--permissions", str(file), "--listen-client", f"127.0.0.1:{port}"],
                      stdout=log, stderr=log)
    root, ann, bob = callers(port, "root", "ann", "bob")
    seen = [acquire(caller, f"k{i}")[0] for i, caller in enumerate((root, ann, bob))]
    suite.check("without_a_store_root_and_listed_names_lock", seen == [200, 403, 200], seen)
    expect("without_a_store_others_read_nothing", ann.settled("GET", "/v1/locks"), 401, "no store")


def with_a_witness():
    (SCRATCH / "three").mkdir()
    members = cluster.Cluster(3, flags=[*logins.FLAGS, *KEY.flags()], scratch=SCRATCH / "three")
    for index in range(3):
        members.start(index, *(["--witness"] if index == 2 else []))
    root, = callers(members.client_ports[0], "root")
    ann, _ = add_users(root)
    root.must("auth/enable")
    seen = [caller.settled("GET", "/v1/locks")[0] == 200
            for caller in callers(members.client_ports[2], "root", "ann")]
    suite.check("a_witness_shows_locks_only_to_root", seen == [True, False], seen)
    for member in members.members.values():
        member.terminate()
        member.wait()
    members.start(0)
    for name, caller in (("root", root), ("a_user", ann)):
        expect(f"{name}_lists_the_members_without_a_quorum", caller.settled("GET", "/v1/members"),
               200)
        # The table is looked up after the rights.
        expect(f"{name}_has_the_right_to_lock_without_a_quorum",
               caller.http("POST", "/v1/acquire", {"name": "k", "table": "none"}), 404, "no table")


def main():
    required()
    during_a_move("allow")
    during_a_move("prefer")
    with_a_file()
    with_a_witness()


cluster.play(main, suite, SCRATCH)
