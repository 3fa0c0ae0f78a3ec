#!/usr/bin/env python3
"""Users, roles and permissions over the API: each request of the tables gets its answer.

The members of a cluster get the requests in turn, so a token of one holds at all. Where an
etcd-server is installed, it gets the same requests, and must give the same answers.
"""
# packages: etcd
import base64
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import etcd_pair  # noqa: E402
import tap  # noqa: E402

suite = tap.Suite()

NO_USER = "user name is empty"
DENIED = "permission denied"
BAD_TOKEN = "invalid auth token"
FAILED = "authentication failed, invalid user ID or password"
OFF = "authentication is not enabled"


def b64(text):
    return base64.b64encode(text.encode()).decode()


A, B, C, D, Q = (b64(letter) for letter in "abcdq")
BELOW = {"key": b64("c"), "range_end": b64("e")}
GRANT_A = {"permType": "READWRITE", "key": A}
GRANT_B = {"permType": "WRITE", "key": B}
NEW_MEMBER = {"peerURLs": ["http://127.0.0.1:1"]}
GRANT_BELOW = {**BELOW}  # READ is 0, and so left out

# The user, the path, the request, and what is answered: an object, or an error's message.
SET_UP = [
    (None, "auth/enable", {}, "root user does not exist"),
    (None, "auth/authenticate", {"name": "root", "password": "pw"}, OFF),
    (None, "auth/user/add", {"name": ""}, NO_USER),
    (None, "auth/user/add", {"name": "root", "password": "pw"}, {}),
    (None, "auth/enable", {}, "root user does not have root role"),
    (None, "auth/user/grant", {"user": "root", "role": "root"}, {}),
    (None, "auth/user/add", {"name": "root", "password": "pw"}, "user name already exists"),
    (None, "auth/user/add", {"name": "silent", "options": {"no_password": True}}, {}),
    (None, "auth/user/add", {"name": "ann", "password": "first"}, {}),
    (None, "auth/role/add", {"name": ""}, "role name is empty"),
    (None, "auth/role/add", {"name": "r"}, {}),
    (None, "auth/role/add", {"name": "r"}, "role name already exists"),
    (None, "auth/role/grant", {"name": "s", "perm": GRANT_A}, "role name not found"),
    (None, "auth/role/grant", {"name": "r", "perm": GRANT_BELOW}, {}),
    (None, "auth/role/grant", {"name": "r", "perm": {"key": A}}, {}),
    (None, "auth/role/grant", {"name": "r", "perm": GRANT_A}, {}),
    (None, "auth/role/grant", {"name": "r", "perm": GRANT_B}, {}),
    (None, "auth/role/grant", {"name": "r", "perm": {"key": D}}, {}),
    (None, "auth/role/revoke", {"role": "r", "key": D}, {}),
    (None, "auth/role/revoke", {"role": "r", "key": D}, "permission is not granted to the role"),
    (None, "auth/role/get", {"role": "r"}, {"perm": [GRANT_A, GRANT_B, GRANT_BELOW]}),
    (None, "auth/role/get", {"role": "s"}, "role name not found"),
    (None, "auth/role/list", {}, {"roles": ["r"]}),
    (None, "auth/user/grant", {"user": "ann", "role": "s"}, "role name not found"),
    (None, "auth/user/grant", {"user": "bob", "role": "r"}, "user name not found"),
    (None, "auth/user/grant", {"user": "ann", "role": "r"}, {}),
    (None, "auth/user/get", {"name": "ann"}, {"roles": ["r"]}),
    (None, "auth/user/get", {"name": "bob"}, "user name not found"),
    (None, "auth/user/list", {}, {"users": ["ann", "root", "silent"]}),
    (None, "auth/user/changepw", {"name": "bob", "password": "x"}, "user name not found"),
    (None, "auth/user/changepw", {"name": "ann", "password": "pw"}, {}),
    (None, "lease/grant", {"TTL": 100, "ID": 7}, {"ID": "7", "TTL": "100"}),
    (None, "kv/put", {"key": Q, "lease": 7}, {}),
    (None, "auth/enable", {}, {}),
    (None, "auth/authenticate", {"name": "ann", "password": "first"}, FAILED),
    (None, "auth/authenticate", {"name": "bob", "password": "pw"}, FAILED),
    (None, "auth/authenticate", {"name": "", "password": ""}, FAILED),
]
CHECKS = [
    *((None, path, request, NO_USER) for path, request in [
        ("kv/range", {"key": A}), ("kv/put", {"key": A}), ("kv/deleterange", {"key": A}),
        ("kv/txn", {"success": [{"request_put": {"key": A}}]}),
        ("kv/txn", {"success": [{"request_range": {"key": A}}]}), ("lease/revoke", {"ID": 7}),
        ("auth/enable", {}), ("auth/disable", {}), ("auth/user/list", {}), ("auth/role/list", {}),
        ("auth/user/get", {"name": "ann"}), ("auth/role/get", {"role": "r"}),
        ("auth/user/add", {"name": "x"}), ("auth/user/delete", {"name": "ann"}),
        ("cluster/member/add", NEW_MEMBER), ("cluster/member/remove", {"ID": 1})]),
    (None, "kv/range", {}, "key is not provided"),
    (None, "lease/keepalive", {"ID": 7}, {"result": {"ID": "7", "TTL": "100"}}),
    ("nobody", "kv/range", {"key": A}, BAD_TOKEN),
    ("nobody", "kv/put", {"key": A}, BAD_TOKEN),
    ("nobody", "lease/keepalive", {"ID": 7}, {"result": {"ID": "7", "TTL": "100"}}),
    ("ann", "kv/range", {"key": A}, {}),
    ("ann", "kv/range", BELOW, {}),
    ("ann", "kv/range", {"key": B}, DENIED),
    ("ann", "kv/range", {"key": A, "range_end": D}, DENIED),
    ("ann", "kv/put", {"key": B}, {}),
    ("ann", "kv/put", {"key": B, "prev_kv": True}, DENIED),
    ("ann", "kv/put", {"key": C}, DENIED),
    ("ann", "kv/put", {"key": A, "lease": 7}, DENIED),
    ("ann", "kv/put", {"key": A, "lease": 8}, "requested lease not found"),
    ("ann", "kv/deleterange", {"key": B}, {"deleted": "1"}),
    ("ann", "kv/deleterange", BELOW, DENIED),
    ("ann", "kv/txn", {"compare": [{"key": Q}], "success": [{"request_put": {"key": A}}]}, DENIED),
    ("ann", "kv/txn", {"success": [{"request_put": {"key": A}}],
                       "failure": [{"request_put": {"key": Q}}]}, DENIED),
    ("ann", "cluster/member/add", NEW_MEMBER, DENIED),
    ("ann", "cluster/member/remove", {"ID": 1}, DENIED),
    ("ann", "lock/lock", {"name": A, "lease": 7}, DENIED),
    ("ann", "lock/unlock", {"key": Q}, DENIED),
    ("ann", "election/leader", {"name": A}, DENIED),
    ("ann", "lease/revoke", {"ID": 7}, DENIED),
    ("ann", "auth/enable", {}, DENIED),
    ("ann", "auth/user/list", {}, DENIED),
    ("ann", "auth/role/list", {}, DENIED),
    ("ann", "auth/user/get", {"name": "ann"}, {"roles": ["r"]}),
    ("ann", "auth/user/get", {"name": "root"}, DENIED),
    ("ann", "auth/role/get", {"role": "r"}, {"perm": [GRANT_A, GRANT_B, GRANT_BELOW]}),
    ("ann", "auth/role/get", {"role": "root"}, DENIED),
    ("ann", "auth/user/changepw", {"name": "ann", "password": "x"}, DENIED),
    ("root", "kv/deleterange", {"key": C}, {}),
    ("root", "auth/user/delete", {"name": "root"}, "invalid auth management"),
    ("root", "auth/user/revoke", {"name": "root", "role": "root"}, "invalid auth management"),
    ("root", "auth/role/delete", {"role": "root"}, "invalid auth management"),
    ("root", "auth/user/revoke", {"name": "ann", "role": "r"}, {}),
    ("root", "auth/user/revoke", {"name": "ann", "role": "r"}, "role is not granted to the user"),
    ("ann", "kv/range", {"key": A}, DENIED),
    ("root", "auth/user/grant", {"user": "ann", "role": "r"}, {}),
    ("root", "auth/role/delete", {"role": "r"}, {}),
    ("root", "auth/role/delete", {"role": "r"}, "role name not found"),
    ("root", "auth/user/get", {"name": "ann"}, {}),
    ("root", "auth/user/changepw", {"name": "ann", "password": "new"}, {}),
    ("ann", "kv/range", {"key": A}, BAD_TOKEN),
    ("root", "auth/user/delete", {"name": "ann"}, {}),
    ("root", "auth/user/delete", {"name": "ann"}, "user name not found"),
]

# Where etcd 3.4 allows more, or has no such path.
STRICTER = [
    *((None, path, request, NO_USER) for path, request in [
        ("kv/compaction", {"revision": 1}), ("lease/grant", {"TTL": 100}), ("lease/leases", {}),
        ("lease/timetolive", {"ID": 7, "keys": True}), ("maintenance/hash", {}),
        ("maintenance/hashkv", {}), ("maintenance/defragment", {}), ("auth/status", {}),
        ("maintenance/transfer-leadership", {"targetID": 1}), ("maintenance/alarm", {}),
        ("kv/txn", {})]),
    *(("ann", path, request, DENIED) for path, request in [
        ("kv/compaction", {"revision": 1}), ("lease/leases", {}), ("maintenance/hashkv", {}),
        ("lease/timetolive", {"ID": 7, "keys": True}), ("auth/status", {}),
        ("maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE"})]),
    (None, "auth/authenticate", {"name": "silent", "password": ""}, FAILED),
    ("ann", "kv/deleterange", {"key": B, "prev_kv": True}, DENIED),
    ("ann", "kv/txn", {"success": [{"request_txn": {"success": [{"request_put": {"key": Q}}]}}]},
     DENIED),
    ("ann", "maintenance/alarm", {}, {}),
    ("root", "auth/status", {}, {"enabled": True, "authRevision": "14"}),
]


class Server:
    """A server by the ports of its members, and the tokens of its users."""

    def __init__(self, ports):
        self.ports = ports
        self.tokens = {"nobody": "x.1", None: None}
        self.count = 0

    def ask(self, user, path, request):
        """The answer without its header, or the message of an error."""
        self.count += 1
        port = self.ports[self.count % len(self.ports)]
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=cluster.PATIENCE)
        token = self.tokens[user]
        name = ("Authorization", "Grpc-Metadata-Token")[self.count % 2]
        connection.request("POST", f"/v3/{path}", json.dumps(request),
                           {name: token} if token else {})
        answer = json.loads(connection.getresponse().read())
        connection.close()
        answer.pop("header", None)
        answer.get("result", {}).pop("header", None)
        return answer["message"].replace("etcdserver: ", "") if "code" in answer else answer

    def log_in(self, user, password="pw"):
        answer = self.ask(None, "auth/authenticate", {"name": user, "password": password})
        self.tokens[user] = answer["token"]

    def play(self, table):
        """The first answer that is another; "": all are right."""
        for user, path, request, expected in table:
            got = self.ask(user, path, request)
            if got != expected:
                return f"{user or 'without a user'}: {path} {json.dumps(request)}:\n{got}"
        return ""


def watch(server, user, port, key):
    """The messages of a watch, as a stream of objects."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=cluster.PATIENCE)
    token = server.tokens[user]
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": key}}),
                       {"Authorization": token} if token else {})
    lines = connection.getresponse()
    while line := lines.readline():
        yield json.loads(line).get("result", {})


def check_watches(server):
    port = server.ports[0]
    first = next(watch(server, None, port, A))
    suite.check("a_watch_needs_a_user", first.get("canceled") and first["cancel_reason"] ==
                "rpc error: code = InvalidArgument desc = etcdserver: user name is empty", first)
    first = next(watch(server, "ann", port, B))
    suite.check("a_watch_needs_permission", first.get("canceled") and first["cancel_reason"] ==
                "rpc error: code = PermissionDenied desc = etcdserver: permission denied", first)
    changes = watch(server, "ann", port, A)
    created = next(changes)
    server.ask("root", "kv/put", {"key": A})
    event = next(changes)
    server.ask("root", "auth/role/revoke", {"role": "r", "key": A})
    server.ask("root", "kv/put", {"key": A, "value": A})
    last = next(changes)
    suite.check("a_watch_ends_when_its_permission_is_revoked",
                created.get("created") and len(event.get("events", [])) == 1 and
                last.get("canceled") and "events" not in last, [created, event, last])
    server.ask("root", "auth/role/grant", {"name": "r", "perm": GRANT_A})


def check_priorities(members):
    """A thread of lower priority would get next to no time on a busy machine."""
    found = set()
    for member in members.members.values():
        for thread in os.listdir(f"/proc/{member.pid}/task"):
            with contextlib.suppress(ProcessLookupError):
                found.add(os.getpriority(os.PRIO_PROCESS, int(thread)))
    suite.check("passwords_are_checked_with_the_priority_of_the_server", len(found) == 1, found)


def check_restart(members, server):
    """All members come back, and know the token."""
    def is_known():
        try:
            return all(server.ask("ann", "kv/put", {"key": A}) == {} for _ in server.ports)
        except OSError:
            return False  # a member is starting

    for index, member in members.members.items():
        member.terminate()
        member.wait(timeout=cluster.PATIENCE)
        members.start(index)
    suite.check("a_token_survives_a_restart", cluster.wait_for(is_known), members.log(0))


def main():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="auth-"))
    try:
        members = cluster.Cluster(3, scratch=folder, flags=["--bcrypt-cost", "4"]).start_all()
        servers = [("tenured", Server(members.client_ports), SET_UP)]
        if shutil.which("etcd") and etcd_pair.is_etcd_3_4():
            servers.append(("etcd", Server(etcd_pair.start_etcd(folder)), SET_UP))
        for name, server, set_up in servers:
            for port in server.ports:
                if not cluster.wait_for(lambda port=port: etcd_pair.is_ready(port)):
                    raise RuntimeError(f"no server answers at port {port}")
            fault = server.play(set_up)
            suite.check(f"{name}: users_and_roles", not fault, fault)
            server.log_in("root")
            server.log_in("ann")
            if name == "tenured":
                fault = server.play(STRICTER)
                suite.check("what_only_users_may_do", not fault, fault)
                check_priorities(members)
                check_watches(server)
                check_restart(members, server)
                server.ask("root", "kv/deleterange", {"key": A})
            fault = server.play(CHECKS)
            suite.check(f"{name}: permissions", not fault, fault)
    finally:
        cluster.stop_all()
        shutil.rmtree(folder, ignore_errors=True)
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
