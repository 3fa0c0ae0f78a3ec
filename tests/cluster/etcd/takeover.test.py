#!/usr/bin/env python3
"""tenured starts on the data directories of a real etcd, and is killed at its steps."""
# packages: etcd
# needs: test_preloads
# timeout: 300
import base64
import json
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import zlib

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import etcd_pair  # noqa: E402
import tap  # noqa: E402
from cluster import TENURED, run, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="takeover-"))
LIBRARY = cluster.BUILD / "tests" / "kill_at_rename.so"
ETCDUTL = "etcdutl" if shutil.which("etcdutl") else "etcdctl"
ALL = {"key": "AA==", "range_end": "AA=="}
TLS = ["--peer-cert-file", SCRATCH / "node.pem", "--peer-key-file", SCRATCH / "node.key",
       "--peer-trusted-ca-file", SCRATCH / "ca.pem"]
# Files that are renamed: two while a member prepares, the plan, three that it moves, and etcd's.
STEPS = ["words.1.new", ".checkpoint.new", "proxy.new", "restored.new/0", "restored.new/words.1",
         "restored.new/words.0", "snap"]
suite = tap.Suite()


class Member:
    """One command line, for both programs. Its directory is the default one of etcd."""

    def __init__(self, name, flags=(), scheme="http"):
        self.name, self.flags = name, list(flags)
        self.port, peer = cluster.free_ports(2)
        self.client, self.peer = f"http://127.0.0.1:{self.port}", f"{scheme}://127.0.0.1:{peer}"
        self.folder = SCRATCH / f"{name}.etcd"
        self.process = None

    def start(self, program, *flags, listed=(), kill_at=None):
        killing = {"LD_PRELOAD": str(LIBRARY), "TN_KILL_AT": kill_at, "ASAN_OPTIONS":
                   os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        words = [program, "--name", self.name, "--listen-client-urls", self.client,
                 "--advertise-client-urls", self.client, "--listen-peer-urls", self.peer,
                 "--initial-advertise-peer-urls", self.peer, "--initial-cluster",
                 ",".join(f"{one.name}={one.peer}" for one in listed or [self]),
                 "--heartbeat-interval", "20", "--election-timeout", "200", "--bcrypt-cost", "4",
                 *self.flags, *flags]
        with open(SCRATCH / f"{self.name}.log", "w") as log:
            self.process = cluster.start([str(word) for word in words], stdout=log, stderr=log,
                                         cwd=SCRATCH,
                                         env=cluster.environment(**(killing if kill_at else {})))
        return self

    def log(self):
        return (SCRATCH / f"{self.name}.log").read_text(errors="replace")

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        self.process.wait(120)

    def refuses(self, name, words):
        status = self.process.wait(120)
        suite.check(name, status == 1 and words in self.log(), f"{status}: {self.log()}")

    def once(self, path, token="", **body):
        try:
            connection = etcd_pair.Connection(self.port)
            connection.send([(path, json.dumps(body), token)])
            answer = json.loads(connection.answer()[1])
            connection.close()
        except (OSError, ValueError, EOFError, IndexError):
            return None
        return answer if "header" in answer else None

    def must(self, path, token="", **body):
        answer = wait_for(lambda: self.once(path, token, **body), 60)
        assert answer, f"{self.name}, {path}:\n" + "".join(
            log.read_text(errors="replace")[-2000:] for log in sorted(SCRATCH.glob("?.log")))
        return answer

    def put(self, key, token=""):
        self.must("kv/put", token, key=base64.b64encode(key.encode()).decode(), value="dg==")

    def keys(self, token=""):
        answer = self.must("kv/range", token, **ALL)
        return answer["header"]["revision"], answer["kvs"]

    def log_in(self):
        return self.must("auth/authenticate", name="root", password="word")["token"]


def files(folder):
    return {path.relative_to(folder): zlib.crc32(path.read_bytes())
            for path in folder.rglob("*") if path.is_file()}


def keep_only_member(member):
    aside = tempfile.mkdtemp(dir=SCRATCH)
    for path in member.folder.iterdir():
        if path.name != "member":
            shutil.move(path, aside)


def rename_back(member):
    for path in list(member.folder.glob("member/stale-*")):
        path.rename(path.with_name(path.name.removeprefix("stale-")))


def undo_takeover(member):
    """Does what the server's messages advise."""
    rename_back(member)
    keep_only_member(member)


def check_one_member():
    one = Member("one", ["--wal-dir", SCRATCH / "wal"])
    one.start("etcd").put("first")
    running = one.process
    one.start(TENURED).refuses("a_running_etcd_is_refused", "etcd still runs")
    one.process = running
    one.stop()

    one.start("etcd", "--backend-batch-interval", "1h").put("only in the log")
    one.stop(signal.SIGKILL)
    before = files(one.folder), files(SCRATCH / "wal")
    one.start(TENURED).refuses("a_write_that_is_only_in_the_log_is_refused", "write one key")
    suite.check("a_refusal_changes_nothing", before == (files(one.folder), files(SCRATCH / "wal")))
    one.start(TENURED, "--wal-dir", SCRATCH / "none").refuses("a_missing_log_is_refused",
                                                              "Name its folder with --wal-dir")
    one.start("etcd").put("as advised")
    expected = one.keys()
    one.stop()
    for step in STEPS:
        undo_takeover(one)
        status = one.start(TENURED, kill_at=step).process.wait(120)
        suite.check(f"it_goes_on_after_a_kill_at_{step}",
                    status == -signal.SIGKILL and one.start(TENURED).keys() == expected, one.log())
        one.stop(signal.SIGKILL)
    one.start("etcd").refuses("etcd_refuses_with_a_separate_log", "proxy")
    (one.folder / "proxy").unlink()
    (one.folder / "member/stale-snap").rename(one.folder / "member/snap")
    (one.folder / "switched").unlink()
    one.start(TENURED).refuses("a_removed_fence_is_noticed", "both etcd and tenured")


def check_learner():
    voter, learner = Member("voter"), Member("learner", ["--initial-cluster-state", "existing"])
    voter.start("etcd").must("cluster/member/add", peerURLs=[learner.peer], isLearner=True)
    voter.put("key")
    learner.start("etcd", listed=[voter, learner]).must("kv/range", serializable=True, **ALL)
    learner.stop()
    voter.put("last")
    expected = voter.keys()
    voter.stop()
    learner.start(TENURED, listed=[voter, learner]).refuses("a_learner_is_refused", "is a learner")
    suite.check("the_voters_do_not_wait_for_a_learner", voter.start(TENURED).keys() == expected)
    voter.stop()


def start_with_kills(members, step):
    """Each is killed once, and started again. Its list names only itself."""
    left = [member.start(TENURED, kill_at=step) for member in members]
    while left:
        ended = wait_for(lambda: [one for one in left if one.process.poll() is not None], 60)
        assert ended and ended[0].process.returncode == -signal.SIGKILL, [m.log() for m in left]
        assert not any(member.once("kv/range", **ALL) for member in members), "it serves too early"
        left.remove(ended[0].start(TENURED))


def etcd_tool(program, *words):
    status, out, err = run([program, *words], 120, cwd=SCRATCH,
                           env=cluster.environment(ETCDCTL_API="3"))
    assert status == 0, f"{words}: {out}{err}"


def check_restored_members():
    old = Member("old").start("etcd")
    old.put("key")
    old.must("auth/user/add", name="root", password="word")
    old.must("auth/user/grant", user="root", role="root")
    old.must("auth/enable")
    expected = old.keys(old.log_in())
    etcd_tool("etcdctl", "snapshot", "save", "file.db", "--endpoints", old.client, "--user",
              "root:word")
    old.stop()
    members = [Member(name) for name in "xyz"]
    for member in members:
        etcd_tool(ETCDUTL, "snapshot", "restore", "file.db", "--name", member.name,
                  "--data-dir", str(member.folder),
                  "--initial-advertise-peer-urls", member.peer, "--initial-cluster",
                  ",".join(f"{one.name}={one.peer}" for one in members))
    start_with_kills(members, "restored.new/words.0")
    token = members[0].log_in()
    suite.check("directories_that_etcd_has_restored_serve_with_one_login",
                all(member.keys(token) == expected for member in members))
    hashes = {member.must("maintenance/hash", token)["hash"] for member in members}
    suite.check("equal_members_copy_nothing_and_have_one_hash",
                len(hashes) == 1 and not any("copies" in member.log() for member in members),
                [hashes, *(member.log() for member in members)])
    wrong = cluster.compare_stores(members[0].client, "--user", "root:word")
    suite.check("their_stores_are_equal", not wrong, wrong)
    for member in members:
        member.stop(signal.SIGKILL)


def restore_aside(member, file):
    """Returns the folder `member` that etcd's tool has restored in a scratch directory."""
    scratch = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)) / "restored"
    etcd_tool(ETCDUTL, "snapshot", "restore", file, "--name", member.name, "--data-dir",
              str(scratch), "--initial-advertise-peer-urls", member.peer, "--initial-cluster",
              f"{member.name}={member.peer}")
    return scratch / "member"


def replace_member(restored, folder):
    shutil.rmtree(folder / "member")
    shutil.move(restored, folder)


def copy_over_member(restored, folder):
    shutil.copytree(restored, folder / "member", dirs_exist_ok=True)


def check_runbooks():
    """etcd's common procedures for backup and restore, after a switch in place."""
    one = Member("runbook").start("etcd")
    one.put("before the switch")
    one.stop()
    one.start(TENURED).put("after the switch")
    saved = one.keys()
    etcd_tool("etcdctl", "snapshot", "save", "runbook.db", "--endpoints", one.client)
    suite.check("a_job_that_copies_the_database_fails",
                run(["cp", str(one.folder / "member/snap/db"), str(SCRATCH / "job.db")])[0] != 0)
    for runbook in (copy_over_member, replace_member):
        one.put(runbook.__name__)
        latest = one.keys()
        one.stop()
        runbook(restore_aside(one, "runbook.db"), one.folder)
        before = files(one.folder)
        one.start(TENURED).refuses(f"{runbook.__name__}: is_refused", "new member/snap")
        suite.check(f"{runbook.__name__}: nothing_is_changed", before == files(one.folder))
        (one.folder / "member/snap").rename(SCRATCH / "snap")
        suite.check(f"{runbook.__name__}: as_advised_the_own_data_is_served",
                    one.start(TENURED).keys() == latest)
        one.stop()
        (SCRATCH / "snap").rename(one.folder / "member/snap")
        keep_only_member(one)
        suite.check(f"{runbook.__name__}: as_advised_the_snapshot_is_served",
                    one.start(TENURED).keys() == saved and
                    not (one.folder / "member/snap").exists(), one.log())
    one.stop()

    rename_back(one)  # as releases up to 0.9.0 have left a directory
    (one.folder / "switched").unlink()
    one.start(TENURED, kill_at="wal").process.wait(120)
    suite.check("a_directory_of_an_earlier_release_is_renamed_in_spite_of_a_kill",
                one.start(TENURED).keys() == saved and "member/wal is renamed" in one.log() and
                not (one.folder / "member/snap").exists(), one.log())
    one.put("lost by the restore")
    one.stop()
    shutil.rmtree(one.folder / "member")
    suite.check("etcd_does_not_start_without_member", one.start("etcd").process.wait(120) != 0)
    for program in (TENURED, "etcd"):
        shutil.move(one.folder, tempfile.mkdtemp(dir=SCRATCH))
        restore_aside(one, "runbook.db").parent.rename(one.folder)
        suite.check(f"a_restore_of_the_whole_directory_is_served_by_{pathlib.Path(program).name}",
                    one.start(program).keys() == saved)
        one.stop()

    other = Member("other")
    restore_aside(one, "runbook.db").parent.rename(other.folder)
    other.start(TENURED, listed=[one, other]).refuses("a_copy_of_a_single_voter_is_refused",
                                                      "is not this member, other")
    suite.check("it_runs_alone_as_advised", other.start(TENURED).keys() == saved)
    other.stop()


def check_three_members():
    a, b, c = members = [Member(name, TLS, "https") for name in "abc"]
    for member in members:
        member.start("etcd", listed=members)
    a.put("first")
    a.must("lease/grant", TTL=3600)
    a.must("kv/compaction", revision=2)
    a.stop()
    a.start(TENURED, listed=members)
    told = wait_for(lambda: "Stop etcd there" in ask(f"{a.client}/readyz?verbose")[1])
    suite.check("a_member_beside_two_etcd_waits_and_says_so", told, a.log())
    b.put("while a waits")
    for member in (b, c):
        member.stop()
    for member in (b, c):
        member.start(TENURED, listed=members, kill_at="proxy.new")
    assert wait_for(lambda: b.process.poll() or c.process.poll(), 60), b.log() + c.log()
    for member in members:
        member.stop(signal.SIGKILL)
    suite.check("all_have_stored_a_plan", all((m.folder / "proxy.new").exists() for m in members))

    for member in (b, c):  # so `a` finds its plan unchanged, and the others don't
        member.start("etcd", listed=members)
    b.put("after the way back")
    expected = c.keys()
    for member in (b, c):
        member.stop()
    (a.folder / "notes.txt").touch()
    before = [files(member.folder / "member") for member in members]

    start_with_kills(members, "proxy.new")
    suite.check("all_serve_the_newest_data", all(member.keys() == expected for member in members))
    suite.check("a_member_that_lags_copies_the_store", "needs a snapshot" in a.log(), a.log())
    wrong = cluster.compare_stores(b.client)
    suite.check("converted_and_copied_stores_are_equal", not wrong, wrong)
    for member in members:
        member.stop(signal.SIGKILL)
    for member in members:
        member.start("etcd", listed=members).refuses(f"etcd_refuses_{member.name}", "proxy")
    renamed = [{pathlib.Path(f"stale-{path}"): crc for path, crc in one.items()} for one in before]
    suite.check("the_files_of_etcd_are_only_renamed",
                renamed == [files(member.folder / "member") for member in members])
    for path in a.folder.glob("words.*"):
        path.unlink()
    a.start(TENURED).refuses("a_lost_node_file_is_noticed_beside_the_fence", "is missing")


def main():
    missing = [name for name in ("etcd", "etcdctl", "openssl") if not shutil.which(name)]
    if missing:
        suite.skip("takeover", f"{missing[0]} is not installed")
        return
    assert cluster.certify(SCRATCH)
    check_one_member()
    check_learner()
    check_restored_members()
    check_runbooks()
    check_three_members()


cluster.play(main, suite, SCRATCH)
