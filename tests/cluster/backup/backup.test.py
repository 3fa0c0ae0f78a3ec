#!/usr/bin/env python3
"""Backups of the key-value store, with real processes.

A store is saved from a running member, and a new cluster is made of the file. It has the same keys,
revisions and leases, and other members join it. A client of the old cluster notices that it has
missed something. A file that is damaged or foreign makes nothing.
"""
# quiet
import base64
import json
import os
import pathlib
import shutil
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="backup-"))
FILE = SCRATCH / "store.backup"
KEY = SCRATCH / "key"  # written once: a member that starts must not find it empty
KEY.write_text("a secret of more than sixteen bytes\n")
KEY.chmod(0o600)
suite = tap.Suite()


def text(of):
    return base64.b64encode(of.encode()).decode()


class Member:
    """One tenured with its ordinary command line."""

    def __init__(self, name, *flags):
        self.name = name
        self.peer, self.client = cluster.free_ports(2)
        self.flags = flags
        self.process = None

    @property
    def endpoint(self):
        return f"127.0.0.1:{self.client}"

    def start(self, *flags):
        with open(SCRATCH / f"{self.name}.log", "a") as log:
            self.process = cluster.start(
                [TENURED, "--name", self.name, "--data-dir", str(SCRATCH / self.name), "--lease",
                 "1s", "--listen-peer", f"127.0.0.1:{self.peer}", "--listen-client", self.endpoint,
                 "--cluster-key-file", str(KEY), *self.flags, *flags], stdout=log, stderr=log)
        return self

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def log(self):
        return (SCRATCH / f"{self.name}.log").read_text()

    def ask(self, path, **body):
        """The answer to a request of etcd's API; None: there is none."""
        try:
            url = f"http://{self.endpoint}/v3/{path}"
            with urllib.request.urlopen(url, json.dumps(body).encode(), 10) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            return json.loads(error.read())
        except OSError:
            return None

    def tenure(self, *arguments):
        return run([TENURE, *arguments, "--endpoints", self.endpoint])


def fill(member):
    """Keys with several versions, one that was deleted, and one with a lease."""
    wait_for(lambda: "header" in (member.ask("kv/put", key=text("a"), value=text("1")) or {}))
    lease = member.ask("lease/grant", TTL=500, ID=77)
    suite.check("the_lease_is_granted", lease.get("ID") == "77", lease)
    member.ask("kv/put", key=text("a"), value=text("2"))
    member.ask("kv/put", key=text("gone"), value=text("x"))
    member.ask("kv/deleterange", key=text("gone"))
    member.ask("kv/put", key=text("leased"), value=text("y"), lease=77)
    member.ask("kv/txn", success=[{"request_put": {"key": text(f"many/{i:03}"),
                                                   "value": text("v" * 5000)}}
                                  for i in range(100)])


def state_of(member):
    """What must survive."""
    found = member.ask("kv/range", key="AA==", range_end="AA==")
    lease = member.ask("lease/timetolive", ID=77, keys=True)
    return found.get("kvs"), lease.get("grantedTTL"), lease.get("keys")


def saves(member):
    status, out, err = member.tenure("backup", str(FILE), "--json")
    told = last_object(out)
    suite.check("a_backup_is_saved", status == 0 and FILE.exists(), err)
    suite.check("no_progress_bar_goes_to_a_pipe", err == "", err)
    revision = member.ask("kv/range", key="AA==")["header"]["revision"]
    suite.check("it_tells_size_and_revision", told.get("bytes") == FILE.stat().st_size and
                str(told.get("revision")) == revision, out)
    suite.check("etcdctl_accepts_its_size", FILE.stat().st_size % 512 == 32)
    suite.check("nobody_else_may_read_it", FILE.stat().st_mode & 0o77 == 0)


def saves_by_etcdctl(member):
    """Its file is a backup, too."""
    if shutil.which("etcdctl") is None:
        suite.skip("etcdctl_saves_the_same", "no etcdctl here")
        return
    path = SCRATCH / "snapshot"
    _, _, err = run(["etcdctl", "--endpoints", member.endpoint, "snapshot", "save", str(path)],
                    env=cluster.environment(ETCDCTL_API="3"))
    told = [{**last_object(run([TENURE, "backup", "--verify", str(one), "--json"])[1]),
             "file": "", "bytes": 0} for one in (path, FILE)]
    suite.check("etcdctl_saves_the_same", told[0] == told[1] and told[0]["keys"] > 100, err)


def refuses():
    """What is no whole backup makes no directory."""
    whole = FILE.read_bytes()
    middle = len(whole) // 2
    wrong = {"cut": (whole[:middle // 512 * 512 + 32], "cut short or damaged"),
             "damaged": (whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1:],
                         "cut short or damaged"),
             "foreign": (b"\0" * 2080, "no backup of tenure")}
    for name, (content, reason) in wrong.items():
        path = SCRATCH / name
        path.write_bytes(content)
        into = SCRATCH / f"{name}.dir"
        status, _, err = run([TENURE, "restore", str(path), "--data-dir", str(into)])
        suite.check(f"a_{name}_file_is_refused", status == 1 and reason in err and
                    not into.exists(), err)
    into = SCRATCH / "missing" / "x"
    status, _, err = run([TENURE, "restore", str(FILE), "--data-dir", str(into)])
    suite.check("a_directory_that_can_not_be_made_is_refused", status == 1 and
                f"{into} can't be used: there is no such directory" in err, err)


def restores(old):
    member = Member("b")
    into = SCRATCH / "b"
    into.mkdir()
    if os.geteuid() == 0:  # as by systemd, for a service with a user of its own
        os.chown(into, 12345, 12345)
    command = [TENURE, "restore", str(FILE), "--name", "b", "--data-dir", str(into)]
    status, out, err = run(command)
    suite.check("a_directory_is_made_of_it", status == 0 and "102 keys" in out, out + err)
    suite.check("nothing_else_is_left_there",
                sorted(p.name for p in into.iterdir()) == ["0000fffe.checkpoint", "lock",
                                                           "words.0", "words.1"],
                list(into.iterdir()))
    owner = into.stat().st_uid
    suite.check("the_files_have_the_owner_of_the_directory",
                all(p.stat().st_uid == owner for p in into.iterdir()))
    status, _, err = run(command)
    suite.check("a_directory_that_is_in_use_is_left_alone", status == 1 and "not empty" in err, err)
    former = old.ask("kv/range", key="AA==")["header"]
    before = state_of(old)
    member.start()
    suite.check("the_new_cluster_has_keys_revisions_and_leases",
                wait_for(lambda: "kvs" in (member.ask("kv/range", key=text("a")) or {})) and
                state_of(member) == before, member.log())
    header = member.ask("kv/range", key="AA==")["header"]
    suite.check("it_is_another_cluster", header["cluster_id"] != former["cluster_id"], header)
    suite.check("revisions_and_terms_do_not_fall",
                int(header["revision"]) > int(former["revision"]) + 10**8 and
                int(header["raft_term"]) > int(former["raft_term"]), header)
    status, _, err = member.tenure("watch", "a", "--rev", str(int(former["revision"]) + 1))
    suite.check("a_watcher_of_the_old_cluster_is_told_that_it_missed_something",
                status == 1 and "no longer stored" in err, err)
    return member


def grows(first):
    """Others join, and get what is in no log."""
    others = [Member(name, "--join", f"127.0.0.1:{first.peer}").start() for name in "cd"]
    def vote():
        status, out, _ = first.tenure("members", "--json")
        return status == 0 and [m["role"] for m in last_object(out)["members"]] == ["voter"] * 3
    suite.check("three_vote", wait_for(vote), first.log() + others[0].log() + others[1].log())
    first.ask("kv/put", key=text("later"), value=text("z"))
    first.stop()
    for member in others:
        suite.check(f"{member.name}_has_all_without_the_first",
                    wait_for(lambda m=member: len((m.ask("kv/range", key="AA==", range_end="AA==")
                                                   or {}).get("kvs", [])) == 103), member.log())


def salvages():
    """A single member has lost a part of its log. What it has before that can be saved."""
    member = Member("w")
    run([TENURE, "init", "--name", "w", "--data-dir", str(SCRATCH / "w")])
    member.start()
    wait_for(lambda: "header" in (member.ask("kv/put", key=text("0"), value=text("0")) or {}))
    for i in range(1, 10):
        member.ask("kv/put", key=text(str(i)), value=text(f"the value of {i}"))
    status, _, err = run([TENURE, "backup", str(SCRATCH / "used"), "--data-dir",
                          str(SCRATCH / "w")])
    suite.check("a_directory_in_use_is_not_read", status == 1 and "stop that one" in err, err)
    member.stop()
    for path in (SCRATCH / "w").glob("*.wal"):
        content = path.read_bytes()
        path.write_bytes(content.replace(b"the value of 6", b"the value of X"))
    member.start()
    suite.check("the_damaged_store_takes_no_writes",
                wait_for(lambda: "damaged" in member.log()) and
                "error" in (member.ask("kv/put", key=text("0"), value=text("1")) or {}))
    member.stop()
    status, out, err = run([TENURE, "recover", str(SCRATCH / "w")], typed="no\n")
    suite.check("recover_shows_the_better_way", status == 1 and "Do this instead: tenure backup" in
                out, out + err)
    saved, into = SCRATCH / "saved", SCRATCH / "x"
    command = [TENURE, "backup", str(saved), "--data-dir", str(SCRATCH / "w")]
    status, out, err = run(command, typed="no\n")
    suite.check("what_is_lost_is_shown_and_asked",
                status == 1 and "are lost" in out and not saved.exists(), out + err)
    status, out, err = run(command, typed="yes\n")
    suite.check("what_can_be_read_is_saved", status == 0 and saved.exists(), out + err)
    run([TENURE, "restore", str(saved), "--name", "x", "--data-dir", str(into)])
    new = Member("x").start()
    def keys():
        found = new.ask("kv/range", key="AA==", range_end="AA==", keys_only=True) or {}
        return [base64.b64decode(pair["key"]).decode() for pair in found.get("kvs", [])]
    suite.check("it_has_all_before_the_damage", wait_for(keys) == list("012345"), keys())
    suite.check("it_takes_writes", "header" in new.ask("kv/put", key=text("6"), value=text("6")))


def schedules():
    member = Member("s", "--backup-to", str(SCRATCH / "backups"), "--backup-every", "1s",
                    "--backup-keep", "2")
    run([TENURE, "init", "--name", "s", "--data-dir", str(SCRATCH / "s")])
    member.start()
    wait_for(lambda: "header" in (member.ask("kv/put", key=text("0"), value=text("0")) or {}))
    def files():
        return sorted((SCRATCH / "backups").glob("s-*.backup"))
    first = wait_for(files)
    suite.check("a_member_makes_backups_and_removes_old_ones",
                wait_for(lambda: first and files() and first[0] not in files()) and
                len(files()) <= 3, files())
    member.stop()
    status, out, err = run([TENURE, "restore", str(files()[-1]), "--data-dir",
                            str(SCRATCH / "t"), "--json"])
    suite.check("such_a_file_is_restored", status == 0 and last_object(out).get("keys") == 1, err)


def main():
    old = Member("a")
    run([TENURE, "init", "--name", "a", "--data-dir", str(SCRATCH / "a")])
    old.start()
    fill(old)
    saves(old)
    saves_by_etcdctl(old)
    refuses()
    grows(restores(old))
    salvages()
    schedules()


try:
    main()
finally:
    cluster.stop_all()
    shutil.rmtree(SCRATCH, ignore_errors=True)
sys.exit(suite.finish())
