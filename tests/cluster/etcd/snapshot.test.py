#!/usr/bin/env python3
"""A random store moves from etcd to tenure and back by snapshots, and must stay equal.

Usage: snapshot.test.py [ROUNDS]      `make swap` runs many, and restores three members

In each round etcd changes and compacts the store, and then tenured does. So each reads what the
other has written, and etcd modifies the bbolt pages that tenured has made. In every second round
tenured takes over etcd's directory. Newer releases of etcd need etcdutl in the PATH.
"""
# packages: etcd
# timeout: 200
import base64
import json
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import etcd_pair  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run  # noqa: E402

ROUNDS = int(sys.argv[1]) if sys.argv[1:] else 1
CHANGES = 60 if ROUNDS == 1 else 600
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="snapshot-"))
FILE = SCRATCH / "snapshot.db"
ALL = {"key": "AA==", "range_end": "AA=="}
ETCDUTL = "etcdutl" if shutil.which("etcdutl") else "etcdctl"
suite = tap.Suite()


def encode(data):
    return base64.b64encode(data).decode()


def must(*words):
    status, out, err = run([str(word) for word in words], 120,
                           env=cluster.environment(ETCDCTL_API="3"))
    assert status == 0, f"{words}: {out}{err}"
    return out


class Server:
    """A single-member cluster of etcd or tenured. Both get the same flags."""

    def __init__(self, program, is_restored=True, flags=(), former=None):
        """`former` is a stopped server whose directory and ports this one reuses."""
        self.port, self.peer = (former.port, former.peer) if former else cluster.free_ports(2)
        self.folder = former.folder if former else pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
        client, url = f"http://127.0.0.1:{self.port}", f"http://127.0.0.1:{self.peer}"
        place = ["--name", "a", "--data-dir", str(self.folder / "a")]
        member = ["--initial-advertise-peer-urls", url, "--initial-cluster", f"a={url}"]
        if is_restored and program == "etcd":
            must(ETCDUTL, "snapshot", "restore", FILE, *place, *member)
        elif is_restored:
            must(TENURE, "restore", FILE, "--bump-revision", "0", *place, *flags)
        with open(self.folder / "log", "w") as log:
            self.process = cluster.start(
                [program, *place, *member, "--listen-peer-urls", url, "--bcrypt-cost", "4",
                 "--listen-client-urls", client, "--advertise-client-urls", client,
                 *(["--heartbeat-interval", "20", "--election-timeout", "200"]
                   if program == "etcd" else [])], stdout=log, stderr=log)
        assert cluster.wait_for(lambda: etcd_pair.is_ready(self.port)), (
            self.folder / "log").read_text()
        self.connection = etcd_pair.Connection(self.port)
        self.token = ""
        self.token = self.log_in("root") or ""

    def ask(self, path, **body):
        self.connection.send([(path, json.dumps(body), self.token)])
        return json.loads(self.connection.answer()[1])

    def must(self, path, **body):
        answer = self.ask(path, **body)
        assert "header" in answer, f"{path}: {answer}"
        return answer

    def log_in(self, name):
        return self.ask("auth/authenticate", name=name, password=f"word of {name}").get("token")

    def revision(self):
        return int(self.must("kv/range", key="AA==")["header"]["revision"])

    def save(self):
        must("etcdctl", "snapshot", "save", FILE, "--endpoints", f"127.0.0.1:{self.port}",
             "--user", "root:word of root")

    def save_and_stop(self):
        self.save()
        self.connection.close()
        self.process.terminate()
        self.process.wait()

    def events(self, first, last):
        stream, seen = etcd_pair.Connection(self.port), []
        stream.send([("watch", json.dumps({"create_request": {**ALL, "start_revision": first}}),
                      self.token)])
        stream.head()
        while not seen or int(seen[-1]["kv"]["mod_revision"]) < last:
            seen += json.loads(stream.line())["result"].get("events", [])
        stream.close()
        return seen

    def contents(self, compacted):
        """Everything in the store that clients can see."""
        def told(path, field, **body):
            return self.must(path, **body).get(field, [])

        leases = {one["ID"]: self.must("lease/timetolive", ID=one["ID"], keys=True)
                  for one in told("lease/leases", "leases")}
        users = told("auth/user/list", "users")
        return {
            "revision": self.revision(),
            "keys": told("kv/range", "kvs", **ALL),
            "oldest keys": told("kv/range", "kvs", revision=compacted, **ALL),
            "compacted": "compacted" in str(self.ask("kv/range", revision=compacted - 1, **ALL)),
            "events": self.events(compacted + 1, self.revision()),
            "leases": {number: (lease["grantedTTL"], sorted(lease.get("keys", [])))
                       for number, lease in leases.items()},
            "users": {name: (told("auth/user/get", "roles", name=name), bool(self.log_in(name)))
                      for name in users},
            "roles": {name: sorted(map(str, told("auth/role/get", "perm", role=name)))
                      for name in told("auth/role/list", "roles") if name != "root"},
        }


def change(server, dice, name):
    """Changes keys, leases, a user and a role, and compacts. Returns the compacted revision."""
    def key():
        return encode(b"\xff\0%04d" % dice.randrange(20 * CHANGES))

    def put(lease=0):
        size = dice.choice([0, 9, 9, 9, 300, 2100, 9000]) if dice.random() < 0.999 else 700000
        return {"key": key(), "value": encode(dice.randbytes(size)), "lease": lease}

    compact_at = dice.randrange(CHANGES // 2, CHANGES)
    for step in range(CHANGES):
        lease, kind = dice.choice([1, 2, 3, 1 << 62]), dice.randrange(20)
        if kind < 8:
            server.ask("kv/put", **put(lease if kind < 4 else 0))
        elif kind < 14:
            server.ask("kv/txn", success=[{"request_delete_range": {"key": key()}},
                                          *({"request_put": put()} for _ in range(12))])
        elif kind < 16:
            first = dice.randrange(20 * CHANGES)
            server.must("kv/deleterange", key=encode(b"\xff\0%04d" % first),
                        range_end=encode(b"\xff\0%04d" % (first + 3 * CHANGES // 2)))
        elif kind < 19:
            server.ask("lease/grant", ID=lease, TTL=dice.randrange(5000, 9000))
        else:
            server.ask("lease/revoke", ID=lease)
        if step == compact_at:
            server.must("kv/put", key=key())
            compacted = server.revision()
            server.must("kv/compaction", revision=compacted, physical=True)
    server.must("auth/role/add", name=name)
    for kind in ("READ", "WRITE", "READWRITE"):
        server.must("auth/role/grant", name=name,
                    perm={"permType": kind, "key": key(), "range_end": dice.choice(["", "AA=="])})
    server.must("auth/user/add", name=name, password=f"word of {name}")
    for user in (name, "root"):
        server.must("auth/user/grant", user=user, role=name)
    server.token = server.token and server.log_in("root")
    server.must("kv/put", key=key())
    return compacted


def move(former, program, dice, name, takes_over=False):
    """Changes the store, and moves it to the other program."""
    compacted = change(former, dice, name)
    before = former.contents(compacted)
    former.save_and_stop()
    told = json.loads(must(ETCDUTL, "snapshot", "status", FILE, "-w", "json"))
    server = Server(program, is_restored=False, former=former) if takes_over else Server(program)
    after = server.contents(compacted)
    suite.check(f"{name}: the_store_is_equal", told["revision"] == before["revision"]
                and after == before and before["compacted"] and server.token,
                [part for part in before if before[part] != after[part]])
    return server


def check_wrong_files():
    whole = FILE.read_bytes()
    for name, content, words in (("whole", whole, "is a whole backup"),
                                 ("changed", whole[:9000] + b"\1" + whole[9001:], "SHA-256"),
                                 ("without_its_hash", whole[:-32], "member/snap/db")):
        done = subprocess.run([TENURE, "backup", "--verify", "-"], input=content, check=False,
                              capture_output=True, timeout=120)
        suite.check(f"a_pipe_is_judged: {name}", (done.returncode == 0) == (name == "whole")
                    and words.encode() in done.stdout + done.stderr, done)


def check_copied_database(etcd):
    """Copies the database file of a running etcd. A snapshot first makes etcd flush all changes to
    that file."""
    etcd.save()
    directory = etcd.folder / "a"
    shutil.copy(directory / "member/snap/db", FILE)
    for name, words, hint in (
            ("a_directory", ["restore", directory, "--data-dir", "x"], "Start tenured on it"),
            ("a_copy", ["restore", FILE, "--data-dir", "x"], "give --skip-hash-check"),
            ("a_list", ["restore", FILE, "--initial-cluster", "a=http://a:1"], "to tenured"),
            ("a_command", ["snapshot", "restore", FILE], "tenure restore FILE"),
            ("a_source", ["migrate", "--from", "127.0.0.1:1"], "is the source running")):
        status, _, said = run([TENURE, *map(str, words)], cwd=SCRATCH)
        suite.check(f"an_operator_of_etcd_gets_a_hint: {name}", status and hint in said, said)
    copy = Server(TENURED, flags=["--skip-hash-check", "--mark-compacted"])
    suite.check("a_copied_database_is_restored", copy.revision() == etcd.revision()
                and copy.must("kv/range", **ALL)["kvs"] == etcd.must("kv/range", **ALL)["kvs"])


def check_three_members(etcd):
    """Each member restores etcd's snapshot separately. They must form one cluster, with one
    secret."""
    etcd.save()
    three = cluster.Cluster(3, scratch=SCRATCH)
    for name in three.names:
        must(TENURE, "restore", FILE, "--name", name, "--data-dir", SCRATCH / name)
    three.start_all().wait_ready()
    root = ["--user", "root:word of root", "--endpoints"]
    must(TENURE, "put", "restored", "1", *root, three.endpoint(0))
    token, answers = "", []
    for port in three.client_ports:
        member = etcd_pair.Connection(port)
        if not token:
            member.send([("auth/authenticate", '{"name":"root","password":"word of root"}', "")])
            token = json.loads(member.answer()[1])["token"]
        member.send([("maintenance/hashkv", "{}", token)])
        told = json.loads(member.answer()[1])
        answers.append((told["header"]["cluster_id"], told["header"]["revision"], told["hash"]))
    suite.check("three_restores_give_one_cluster", len(set(answers)) == 1, answers)
    wrong = cluster.compare_stores(three.endpoint(0), *root[:2])
    suite.check("their_stores_are_equal", not wrong, wrong)


def main():
    if not shutil.which("etcd") or not shutil.which("etcdctl"):
        suite.skip("the_store_is_equal", "no etcd and etcdctl here")
        return
    server = Server("etcd", is_restored=False)
    server.must("auth/user/add", name="root", password="word of root")
    server.must("auth/user/add", name="certified", options={"no_password": True})
    server.must("auth/role/add", name="root")
    server.must("auth/user/grant", user="root", role="root")
    server.must("auth/enable")
    server.token = server.log_in("root")
    for seed in range(ROUNDS):
        dice = random.Random(seed)
        server = move(server, TENURED, dice, f"seed-{seed}-to-tenure", seed % 2 == 1)
        server = move(server, "etcd", dice, f"seed-{seed}-to-etcd")
    check_wrong_files()
    check_copied_database(server)
    if sys.argv[1:]:
        check_three_members(server)
    server.must("kv/deleterange", **ALL)
    server.must("kv/put", key="AQ==")
    server.must("kv/compaction", revision=server.revision(), physical=True)
    suite.check("etcd_compacts_all_of_our_pages", server.must("kv/range", **ALL)["count"] == "1")


cluster.play(main, suite, SCRATCH)
