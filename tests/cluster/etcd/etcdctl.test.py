#!/usr/bin/env python3
"""etcd's own command line tool against tenured, over gRPC, and against etcd where it is installed.

Both must print the same. Only numbers that a server chooses for itself may differ. Left out:
`check perf` and `check datascale`, which take a minute and judge by the clock, and the commands
that read etcd's own files. etcd_members.test.py has the changes of members.
"""
# packages: etcd
# timeout: 120
import json
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="etcdctl-"))
LEASE = re.compile(r"\b[0-9a-f]{15,16}\b")
TXN = 'value("/a") = "1"\n\nput /a 2\nget /a\n\nget /none\n\n'

# A name, words, what is typed, and what is printed. A lease's number is written as LEASE.
COMMANDS = [
    ("put", "put /a 1", "", "OK\n"),
    ("put_gives_the_pair_before", "put /a 1 --prev-kv", "", "OK\n/a\n1\n"),
    ("get", "get /a", "", "/a\n1\n"),
    ("get_of_no_key", "get /none", "", ""),
    ("txn_takes_the_first_branch", "txn", TXN, "SUCCESS\n\nOK\n\n/a\n2\n"),
    ("txn_takes_the_second_branch", "txn", TXN, "FAILURE\n\n"),
    ("get_of_a_prefix_in_an_order", "get / --prefix --order=DESCEND --sort-by=VALUE --keys-only",
     "", "/a\n\n"),
    ("del", "del / --prefix --prev-kv", "", "1\n/a\n2\n"),
    ("an_old_revision", "get /a --rev=2", "", "/a\n1\n"),
    ("compaction", "compaction 3", "", "compacted revision 3\n"),
    ("a_compacted_revision", "get /a --rev=2", "",
     "Error: etcdserver: mvcc: required revision has been compacted\n"),
    ("lease_grant", "lease grant 60", "", "lease LEASE granted with TTL(60s)\n"),
    ("lease_list", "lease list", "", "found 1 leases\nLEASE\n"),
    ("alarm_list", "alarm list", "", ""),
    ("lock_runs_a_command", "lock /lock echo held", "", "held\n"),
    ("user_root", "user add root:secret", "", "User root created\n"),
    ("root_has_its_role", "user grant-role root root", "",
     "Role root is granted to user root\n"),
    ("user", "user add ann:word", "", "User ann created\n"),
    ("role", "role add app", "", "Role app created\n"),
    ("role_of_a_prefix", "role grant-permission app readwrite /app/ --prefix=true", "",
     "Role app updated\n"),
    ("role_of_a_user", "user grant-role ann app", "", "Role app is granted to user ann\n"),
    ("auth_enable", "auth enable", "", "Authentication Enabled\n"),
    ("a_user_may_write_its_keys", "put /app/a 1 --user ann:word", "", "OK\n"),
    ("a_user_may_not_write_others", "put /a 1 --user ann:word", "",
     "Error: etcdserver: permission denied\n"),
    ("a_wrong_password", "get /app/a --user ann:secret", "",
     "Error: etcdserver: authentication failed, invalid user ID or password\n"),
    ("no_user", "get /app/a", "", "Error: etcdserver: user name is empty\n"),
    ("user_passwd", "user passwd ann --interactive=false --user root:secret", "new\n",
     "Password updated\n"),
    ("the_new_password_counts", "get /app/a --user ann:new", "", "/app/a\n1\n"),
    ("auth_disable", "auth disable --user root:secret", "", "Authentication Disabled\n"),
    ("user_list", "user list", "", "ann\nroot\n"),
    ("user_get", "user get ann", "", "User: ann\nRoles: app\n"),
    ("role_list", "role list", "", "app\n"),
    ("role_get", "role get app", "", "Role app\nKV Read:\n\t[/app/, /app0) (prefix /app/)\n"
     "KV Write:\n\t[/app/, /app0) (prefix /app/)\n"),
    ("role_revoke_permission", "role revoke-permission app /app/ --prefix=true", "",
     "Permission of range [/app/, /app0) is revoked from role app\n"),
    ("user_revoke_role", "user revoke-role ann app", "", "Role app is revoked from user ann\n"),
    ("role_delete", "role delete app", "", "Role app deleted\n"),
    ("user_delete", "user delete ann", "", "User ann deleted\n"),
    ("alarm_disarm", "alarm disarm", "", ""),
]


class Server:
    """What etcdctl is called with, for one server or cluster."""

    def __init__(self, suite, name, endpoints):
        self.suite = suite
        self.name = name
        self.endpoints = endpoints

    def command(self, *words):
        return ["etcdctl", "--endpoints", self.endpoints, "--command-timeout", "20s",
                "--dial-timeout", "20s", *words]

    def run(self, *words, typed=""):
        return run(self.command(*words), typed=typed, env=cluster.environment(ETCDCTL_API="3"))

    def check(self, name, holds, why=""):
        self.suite.check(f"{self.name}: {name}", holds, why)

    def expect(self, name, words, typed, printed):
        _, out, err = self.run(*words.split(), typed=typed)
        said = LEASE.sub("LEASE", out) + "".join(
            line + "\n" for line in err.splitlines() if line.startswith("Error:"))
        self.check(name, said == printed, f"{said!r}, not {printed!r}")


def leases(server):
    """The keys of a lease go with it. It lives as long as it is renewed."""
    lease = LEASE.search(server.run("lease", "grant", "60")[1])[0]
    server.run("put", "/leased", "1", "--lease", lease)
    said = server.run("lease", "keep-alive", "--once", lease)[1]
    server.check("a_lease_is_renewed", said == f"lease {lease} keepalived with TTL(60)\n", said)
    said = server.run("lease", "timetolive", lease, "--keys")[1]
    server.check("a_lease_has_its_keys", re.fullmatch(
        rf"lease {lease} granted with TTL\(60s\), remaining\(5\ds\), "
        r"attached keys\(\[/leased\]\)\n", said), said)
    said = server.run("lease", "revoke", lease)[1]
    server.check("a_lease_is_revoked", said == f"lease {lease} revoked\n", said)
    server.check("its_key_has_gone_with_it", server.run("get", "/leased")[1] == "")


def watches(server):
    """Two watchers of one stream get what they asked for, and nothing else."""
    seen = SCRATCH / f"{server.name}.watch"
    with open(seen, "w", encoding="utf-8") as out:
        watcher = subprocess.Popen(server.command("watch", "-i"), stdin=subprocess.PIPE,
                                   stdout=out, stderr=subprocess.STDOUT, text=True,
                                   env=cluster.environment(ETCDCTL_API="3"))
    cluster.started.append(watcher)
    watcher.stdin.write("watch /one\nwatch --prefix /many/\n")
    watcher.stdin.flush()

    def write_and_look():
        """What was written before the watchers were there is not seen."""
        for words in (["put", "/one", "1"], ["put", "/none", "3"], ["put", "/many/a", "2"],
                      ["del", "/many/a"]):
            server.run(*words)
        text = seen.read_text()
        return "PUT\n/one\n1\n" in text and "PUT\n/many/a\n2\nDELETE\n/many/a\n\n" in text

    holds = wait_for(write_and_look) and "/none" not in seen.read_text()
    server.check("two_watchers_get_their_events", holds, seen.read_text())
    watcher.send_signal(signal.SIGINT)
    watcher.wait(cluster.PATIENCE)


def locks(server):
    """etcdctl locks by keys. It competes with a client of the service Lock."""
    def call(path, request):
        url = f"http://{server.endpoints.split(',')[0]}/v3/{path}"
        return start(["curl", "-sS", "-d", json.dumps(request), url])

    def start(command):
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True,
                                   env=cluster.environment(ETCDCTL_API="3"))
        cluster.started.append(process)
        return process

    def await_line(length):
        wait_for(lambda: server.run("get", "/both/", "--prefix", "--keys-only")[1].count("/both/")
                 == length)

    first = start(server.command("lock", "/both"))
    await_line(1)
    second = call("lock/lock", {"name": "L2JvdGg="})
    await_line(2)
    waits = second.poll() is None
    first.send_signal(signal.SIGINT)
    first.communicate(timeout=cluster.PATIENCE)
    key = json.loads(second.communicate(timeout=cluster.PATIENCE)[0]).get("key")
    server.check("the_service_waits_for_etcdctl", waits and key, (waits, key))
    third = start(server.command("lock", "/both", "echo", "held"))
    await_line(2)
    waits = third.poll() is None
    call("lock/unlock", {"key": key}).communicate(timeout=cluster.PATIENCE)
    said = third.communicate(timeout=cluster.PATIENCE)[0]
    server.check("etcdctl_waits_for_the_service", waits and said == "held\n", (waits, said))


def started(server, name, *words):
    """A command that goes on, and a function that returns what it has printed."""
    path = SCRATCH / f"{server.name}-{name}"
    with open(path, "w", encoding="utf-8") as out:
        process = cluster.start(server.command(*words), stdout=out, stderr=subprocess.DEVNULL,
                                env=cluster.environment(ETCDCTL_API="3"))
    return process, path.read_text


def elections(server):
    """The second candidate leads when the first has resigned. An observer sees both."""
    first, first_said = started(server, "first", "elect", "/boss", "one")
    wait_for(lambda: "one\n" in first_said())
    observer, seen = started(server, "observer", "elect", "--listen", "/boss")
    second, second_said = started(server, "second", "elect", "/boss", "two")
    wait_for(lambda: "one\n" in seen() and "two\n" in server.run("get", "--prefix", "/boss/")[1])
    server.check("the_second_candidate_waits", second_said() == "", second_said())
    first.send_signal(signal.SIGINT)
    server.check("and_leads_after_the_first", wait_for(
        lambda: "two\n" in second_said() and seen().split()[1::2] == ["one", "two"]), seen())
    for process in (observer, second):
        process.send_signal(signal.SIGINT)


def mirrors(server):
    """make-mirror copies the keys that are there, and then each change."""
    server.run("put", "/from/a", "1")
    mirror, _ = started(server, "mirror", "make-mirror", "--prefix", "/from/", "--dest-prefix",
                        "/to/", server.endpoints.split(",")[0])
    wait_for(lambda: server.run("get", "/to/a")[1])
    server.run("put", "/from/b", "2")
    server.check("make_mirror", wait_for(
        lambda: server.run("get", "--prefix", "/to/")[1] == "/to/a\n1\n/to/b\n2\n"))
    mirror.kill()


def endpoints(server, members):
    """What operators look at."""
    _, out, err = server.run("endpoint", "health")
    server.check("each_endpoint_is_healthy",
                 (out + err).count("is healthy: successfully committed proposal") == members,
                 out + err)
    hashes = {status["HashKV"]["hash"] for status in
              json.loads(server.run("endpoint", "hashkv", "-w", "json")[1])}
    server.check("all_members_have_the_same_data", len(hashes) == 1, hashes)
    said = server.run("defrag")
    server.check("defrag", said[1].count("Finished defragmenting") == members, said)
    listed = json.loads(server.run("member", "list", "-w", "json")[1])
    one = listed["members"][0]
    said = server.run("member", "update", f"{one['ID']:x}", "--peer-urls", one["peerURLs"][0])
    server.check("member_update", "updated in cluster" in said[1], said)
    server.check("all_members_are_listed", len(listed["members"]) == members, listed)


def backup_of_each(suite, members):
    """A follower without recent reads has to ask for the latest state first."""
    time.sleep(2)
    said = [Server(suite, "tenured", members.endpoint(i)).run("snapshot", "save",
                                                              str(SCRATCH / f"of-{i}"))
            for i in range(3)]
    suite.check("each_idle_member_sends_a_snapshot", all(one[0] == 0 for one in said), said)


def backup(server):
    """One member sends its store, and `tenure` can use it."""
    saved = SCRATCH / "backup"
    said = server.run("snapshot", "save", str(saved))
    server.check("snapshot_save", f"Snapshot saved at {saved}\n" in said[1], said)
    said = run([cluster.TENURE, "restore", str(saved), "--name", "n1", "--data-dir",
                str(SCRATCH / "restored")])
    server.check("what_it_saves_is_a_backup", said[0] == 0, said)


def leader_moves(server):
    """The leader hands over to the member that is named. On a busy machine the third member may be
    faster (H1). Then that member is asked."""
    def statuses():
        return json.loads(server.run("endpoint", "status", "-w", "json")[1])

    def leader_after(former):
        leaders = {one["Status"].get("leader") for one in statuses()}
        return len(leaders) == 1 and former not in leaders and leaders.pop()

    leader = wait_for(lambda: leader_after(0))
    target = next(one["Status"]["header"]["member_id"] for one in statuses()
                  if one["Status"]["header"]["member_id"] != leader)
    for _ in range(4):
        said = server.run("move-leader", f"{target:x}")
        leader = wait_for(lambda: leader_after(leader))
        if not leader or leader == target:
            break
    server.check("move_leader_says_so", "Leadership transferred from" in said[1], said)
    server.check("the_leader_is_another_one", leader == target, leader)


def secure(suite):
    """With TLS the port gives gRPC to a client that offers only HTTP/2, and JSON to one that offers
    both."""
    if not cluster.certify(SCRATCH):
        suite.skip("tenured: tls", "openssl has made no certificates")
        return
    one = cluster.Cluster(1, scratch=SCRATCH / "secure",
                          flags=["--client-ca", str(SCRATCH / "ca.pem"), "--client-cert",
                                 str(SCRATCH / "node.pem"), "--client-key",
                                 str(SCRATCH / "node.key")])
    one.folder.mkdir()
    one.start_all()
    server = Server(suite, "tenured", f"https://{one.endpoint(0)}")
    files = ["--cacert", str(SCRATCH / "ca.pem"), "--cert", str(SCRATCH / "client.pem"), "--key",
             str(SCRATCH / "client.key")]
    server.check("tls", wait_for(lambda: server.run("put", "/a", "1", *files)[1] == "OK\n"),
                 one.log(0))
    _, out, err = run(["curl", "-sS", *files, "-d", '{"key":"L2E="}',
                       f"{server.endpoints}/v3/kv/range"])
    server.check("tls_with_json", '"value":"MQ=="' in out, out + err)
    certified_user(server, files)


def certified_user(server, files):
    """Over gRPC the name in a certificate is a user, unless the client logs in as another one. A
    gateway of JSON may serve many people with one certificate, so there it is none."""
    for words in ("user add root:pw", "user grant-role root root", "user add client:pw",
                  "role add app", "role grant-permission app readwrite /app",
                  "user grant-role client app", "auth enable"):
        server.run(*words.split(), *files)
    said = [server.run(*words.split(), *files) for words in
            ("put /app 1", "put /a 2", "put /a 3 --user root:pw")]
    server.check("a_certificate_names_its_user",
                 said[0][1] == said[2][1] == "OK\n" and "permission denied" in said[1][2], said)
    _, out, err = run(["curl", "-sS", *files, "-d", '{"key":"L2FwcA=="}',
                       f"{server.endpoints}/v3/kv/range"])
    server.check("but_not_with_json", "user name is empty" in out, out + err)


def all_of(server, members):
    for command in COMMANDS:
        server.expect(*command)
    leases(server)
    watches(server)
    locks(server)
    elections(server)
    mirrors(server)
    endpoints(server, members)


def main():
    suite = tap.Suite()
    try:
        members = cluster.Cluster(3, scratch=SCRATCH).start_all().wait_ready()
        tenured = Server(suite, "tenured", members.endpoints)
        all_of(tenured, 3)
        backup(Server(suite, "tenured", members.endpoint(1)))
        backup_of_each(suite, members)
        leader_moves(tenured)
        secure(suite)
        if shutil.which("etcd"):
            client, peer = cluster.free_ports(2)
            with open(SCRATCH / "etcd.log", "w", encoding="utf-8") as log:
                cluster.start(["etcd", "--data-dir", str(SCRATCH / "etcd"),
                               "--listen-client-urls", f"http://127.0.0.1:{client}",
                               "--advertise-client-urls", f"http://127.0.0.1:{client}",
                               "--listen-peer-urls", f"http://127.0.0.1:{peer}"],
                              stdout=log, stderr=log)
            etcd = Server(suite, "etcd", f"127.0.0.1:{client}")
            wait_for(lambda: etcd.run("endpoint", "health")[0] == 0)
            all_of(etcd, 1)
    finally:
        cluster.stop_all()
        shutil.rmtree(SCRATCH, ignore_errors=True)
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
