#!/usr/bin/env python3
"""Backups through pipes, links and devices, and `tenure backup --verify`.

The store has history, leases and users. TN_BACKUP_KEYS sets the number of its keys.
"""
import hashlib
import json
import os
import pathlib
import stat
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, tenure, text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="backup-streams-"))
FILE = SCRATCH / "store.backup"
KEYS = int(os.environ.get("TN_BACKUP_KEYS", 20_000))
ROOT = ("--user", "root:secret")
suite = tap.Suite()


def log_in(store):
    store.token = None
    store.token = store.must("auth/authenticate", name="root", password="secret")["token"]


def fill(store):
    store.must("lease/grant", TTL=5000, ID=77)
    store.fill("gone", KEYS // 10)
    store.fill("plain", KEYS - KEYS // 10, "first")
    store.must("kv/compaction", revision=store.delete("gone"))
    store.fill("leased", KEYS // 10, lease=77)
    store.fill("plain", KEYS // 2, "second")
    store.must("auth/user/add", name="root", password="secret")
    store.must("auth/user/grant", user="root", role="root")
    store.must("auth/enable")
    log_in(store)


def state_of(store):
    hashed = store.must("maintenance/hashkv")
    past = store.must("kv/range", key=text("plain/0000001"), revision=hashed["compact_revision"])
    return (hashed["hash"], hashed["header"]["revision"], store.count(), past["kvs"],
            len(store.must("lease/timetolive", ID=77, keys=True)["keys"]))


def is_same(backup, whole):
    """Is it a whole backup of the same store? The member's ceiling in its head may have risen."""
    return (backup[:24] == whole[:24] and backup[32:-32] == whole[32:-32] and
            backup[-32:] == hashlib.sha256(backup[:-32]).digest())


def writes_to_standard_output(store, whole):
    for name, words in {"a_dash": ["-"], "a_dash_with_json": ["-", "--json"],
                        "dev_fd_1": ["/dev/fd/1"]}.items():
        status, out, err = store.tenure("backup", *words, *ROOT, cwd=SCRATCH)
        suite.check(f"{name}_gives_the_backup_and_nothing_else",
                    status == 0 and is_same(out, whole) and "revision" in err, err)
    status, out, err = store.tenure("backup", "-", "--json", cwd=SCRATCH)
    suite.check("a_refusal_does_not_go_into_the_pipe", status != 0 and out == b"", out[:200])
    reader, writer = os.pipe()
    os.close(reader)
    status, _, err = store.tenure("backup", "-", *ROOT, stdout=writer, cwd=SCRATCH)
    os.close(writer)
    suite.check("a_reader_that_has_ended_is_a_failure", status == 1 and "reader" in err, err)
    with open("/dev/full", "wb") as full:
        status, _, err = store.tenure("backup", "-", *ROOT, stdout=full, cwd=SCRATCH)
    suite.check("a_full_device_is_a_failure", status == 1 and "No space" in err, err)


def refuses_terminals(store):
    master, terminal = os.openpty()
    for name, (status, _, err) in {
            "output": store.tenure("backup", "-", *ROOT, stdout=terminal, cwd=SCRATCH),
            "a_path": store.tenure("backup", os.ttyname(terminal), *ROOT),
            "input": tenure("restore", "-", "--data-dir", SCRATCH / "no", stdin=terminal)}.items():
        suite.check(f"a_terminal_is_refused_as_{name}", status != 0 and "terminal" in err, err)
    os.close(terminal)
    os.close(master)


def keeps_pipes_and_links(store, whole):
    pipe, copy = SCRATCH / "pipe", SCRATCH / "copy"
    os.mkfifo(pipe)
    reader = cluster.start(["dd", f"if={pipe}", f"of={copy}", "bs=64k", "status=none"])
    status, _, err = store.tenure("backup", pipe, *ROOT)
    suite.check("a_named_pipe_is_written_to",
                status == 0 and stat.S_ISFIFO(pipe.stat().st_mode) and reader.wait(30) == 0 and
                is_same(copy.read_bytes(), whole), err)
    (SCRATCH / "far").mkdir()
    link, target = SCRATCH / "link", SCRATCH / "far" / "target"
    link.symlink_to("far/next")
    (SCRATCH / "far" / "next").symlink_to("target")
    for name in ("nothing", "a_file"):
        status, _, err = store.tenure("backup", link, *ROOT)
        suite.check(f"a_link_to_{name}_stays",
                    status == 0 and link.is_symlink() and is_same(target.read_bytes(), whole), err)
        target.write_bytes(whole[:100])
    status, _, err = store.tenure("backup", link)
    suite.check("a_failure_leaves_the_file_behind_a_link",
                status != 0 and target.read_bytes() == whole[:100], err)
    (SCRATCH / "loop").symlink_to("loop")
    status, _, err = store.tenure("backup", SCRATCH / "loop", *ROOT)
    suite.check("a_loop_of_links_is_refused", status == 1 and "symbolic links" in err, err)
    with tempfile.TemporaryFile(dir=SCRATCH) as nameless:
        status, _, err = store.tenure("backup", f"/dev/fd/{nameless.fileno()}", *ROOT,
                                      pass_fds=[nameless.fileno()])
        suite.check("an_open_file_is_written_to",
                    status == 0 and is_same(nameless.read(), whole), err)


def verifies(whole):
    for name, path, typed in (("file", FILE, b""), ("pipe", "-", whole)):
        status, out, err = tenure("backup", "--verify", path, "--json", typed=typed)
        told = json.loads(out or "{}")
        suite.check(f"a_whole_{name}_is_verified_without_a_server", status == 0 and
                    [told["keys"], told["leases"], told["bytes"]] == [KEYS, 1, len(whole)], err)
    middle, wrong, into = len(whole) // 2, SCRATCH / "wrong", SCRATCH / "no"
    for name, content in {"empty": b"", "cut": whole[:-512], "too_long": whole + bytes(512),
                          "damaged": whole[:middle] + b"\xa5\x5a" + whole[middle + 2:]}.items():
        wrong.write_bytes(content)
        results = [tenure("backup", "--verify", wrong),
                   tenure("backup", "--verify", "-", typed=content),
                   tenure("restore", "-", "--data-dir", into, typed=content)]
        reason = "is empty" if name == "empty" else "cut short or damaged"
        suite.check(f"a_backup_that_is_{name}_is_refused",
                    all(status == 1 and reason in err for status, _, err in results) and
                    not into.exists() and wrong.read_bytes() == content, results)


def restores_from_a_pipe(old, state):
    new = Store(SCRATCH, "new")
    saver = cluster.start([cluster.TENURE, "backup", "-", "--data-dir", old.directory],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd=SCRATCH)
    status, _, err = tenure("restore", "-", "--name", new.name, "--data-dir", new.directory,
                            "--bump-revision", 0, stdin=saver.stdout)
    is_done = status == 0 and saver.wait() == 0
    if suite.check("a_directory_is_restored_through_a_pipe", is_done, err):
        log_in(new.start().wait_open())
        suite.check("keys_history_leases_and_users_are_the_same", state_of(new) == state)


def main():
    store = Store(SCRATCH, "old", "--bcrypt-cost", 4).start().wait_open()
    fill(store)
    status, _, err = store.tenure("backup", FILE, *ROOT)
    suite.check("a_file_is_saved", status == 0, err)
    whole, state = FILE.read_bytes(), state_of(store)
    writes_to_standard_output(store, whole)
    refuses_terminals(store)
    keeps_pipes_and_links(store, whole)
    store.stop()
    verifies(whole)
    restores_from_a_pipe(store, state)


cluster.play(main, suite, SCRATCH)
