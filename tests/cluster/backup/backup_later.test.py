#!/usr/bin/env python3
"""Backups of a cluster with a history: earlier restores, a wrong clock, a first member that has
left."""
import json
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="backup-later-"))
suite = tap.Suite()
revisions = []


def tokens_of(store):
    """Starts the member, takes three locks, and stops it."""
    store.start().wait_open()
    command = ("lock", "job", "--", "sh", "-c", "echo $TENURE_LOCK_TOKEN")
    tokens = [int(store.tenure(*command)[1]) for _ in range(3)]
    revisions.append(int(store.put("key")["header"]["revision"]))
    store.tenure("backup", SCRATCH / "last")
    store.stop()
    return tokens


def tokens_rise():
    store = Store(SCRATCH, "t")
    seen = tokens_of(store)
    shutil.copytree(store.directory, SCRATCH / "copy")

    def rises(name, done):
        tokens = tokens_of(store)
        suite.check(name, done[0] == 0 and done[2] == "" and min(tokens) > max(seen),
                    f"{seen} {tokens} {done}")
        seen.extend(tokens)

    def restore(backup):
        shutil.rmtree(store.directory)
        return tenure("restore", SCRATCH / backup, "--name", "t", "--data-dir", store.directory)

    (SCRATCH / "last").rename(SCRATCH / "first")
    rises("tokens_rise_by_a_restore", restore("first"))
    rises("tokens_rise_by_a_second_restore_of_the_same_backup", restore("first"))
    shutil.rmtree(store.directory)
    (SCRATCH / "copy").rename(store.directory)
    rises("tokens_rise_by_a_later_recovery", tenure("recover", store.directory, "--yes"))
    (SCRATCH / "last").rename(SCRATCH / "second")
    rises("tokens_rise_by_a_backup_of_the_new_cluster", restore("second"))
    rises("tokens_rise_by_a_second_restore_of_that", restore("second"))
    rises("tokens_rise_by_a_recovery_of_that", tenure("recover", store.directory, "--yes"))
    seen.extend(tokens_of(store))
    rises("tokens_rise_by_the_oldest_backup_after_a_restart", restore("first"))
    suite.check("revisions_rise_each_time", revisions == sorted(set(revisions)), revisions)


def goes_on_after_a_wrong_clock():
    folder = SCRATCH / "backups"
    folder.mkdir()
    store = Store(SCRATCH, "c", "--backup-to", folder, "--backup-every", "1h", "--backup-keep", 1)
    store.start().wait_open()
    first, = cluster.wait_for(lambda: list(folder.glob("*.backup")))
    store.stop()
    ahead = first.rename(folder / f"c-2099{first.name[len('c-2099'):]}")
    half = folder / "c-20200101T000000Z.backup.unfinished"
    foreign = folder / "d-20200101T000000Z.backup.unfinished"
    for path in (half, foreign):
        path.write_bytes(b"")
    store.start().wait_open()
    cluster.wait_for(lambda: not ahead.exists())
    made = list(folder.glob("*.backup"))
    suite.check("a_new_backup_takes_the_place_of_one_with_a_later_date",
                len(made) == 1 and tenure("backup", "--verify", made[0])[0] == 0, made)
    suite.check("the_log_names_it_once", store.log().count(ahead.name) == 1, store.log())
    suite.check("its_own_unfinished_file_is_removed", not half.exists() and foreign.exists())
    store.stop()


def saves_without_the_founder():
    key = SCRATCH / "key"
    key.write_text("a secret of more than sixteen bytes\n")
    key.chmod(0o600)
    founder, *others = stores = [Store(SCRATCH, name, "--cluster-key-file", key) for name in "fghi"]
    tenure("init", "--name", founder.name, "--data-dir", founder.directory)
    for store in stores:
        store.start("--listen-peer", f"127.0.0.1:{store.peer}", "--join",
                    f"127.0.0.1:{founder.peer}")

    def roles():
        told = json.loads(others[0].tenure("members", "--json")[1] or "{}")
        return {member["name"]: member["role"] for member in told.get("members", [])}

    cluster.wait_for(lambda: list(roles().values()) == ["voter"] * 4)
    founder.wait_open().fill("early", 2000)
    removed = others[0].tenure("members", "remove", founder.name)
    suite.check("the_founder_has_left",
                cluster.wait_for(lambda: roles() == dict.fromkeys("ghi", "voter")), removed)
    founder.stop()
    cluster.wait_for(lambda: "header" in others[0].put("late"))
    for store in others:
        store.wait_open()
    for store in others:
        store.stop()
    for store in others:
        saved = SCRATCH / f"{store.name}.backup"
        status, _, err = tenure("backup", saved, "--data-dir", store.directory)
        told = json.loads(tenure("backup", "--verify", saved, "--json")[1] or "{}")
        suite.check(f"the_directory_of_{store.name}_has_all_keys",
                    status == 0 and told.get("keys") == 2001, f"{told} {err}")
    status, _, err = tenure("backup", SCRATCH / "f.backup", "--data-dir", founder.directory)
    suite.check("the_directory_of_the_founder_can_be_saved", status == 0, err)


def main():
    tokens_rise()
    goes_on_after_a_wrong_clock()
    saves_without_the_founder()


cluster.play(main, suite, SCRATCH)
