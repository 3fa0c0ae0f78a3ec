#!/usr/bin/env python3
"""A survivor has accepted a late write, and lacks an earlier one. Recovery and backup keep only
what is before the gap."""
# needs: bin/tenured bin/tenure tests/copy_last_entry
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, tenure, text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="recover-gap-"))
COPY_LAST_ENTRY = cluster.BUILD / "tests" / "copy_last_entry"
suite = tap.Suite()


def put(store, key):
    """Returns the revision."""
    return int(store.must("kv/put", key=text(key), value=text("v"))["header"]["revision"])


def keys_of(store):
    return [key for key in ("first", "missed", "late", "new")
            if "kvs" in store.must("kv/range", key=text(key))]


def shown(store):
    return json.loads(tenure("recover", "--json", store.directory)[1])["groups"][0]


def main():
    store = Store(SCRATCH, "a").start().wait_open()
    put(store, "first")
    store.stop()
    whole = shown(store)
    shutil.copytree(store.directory, SCRATCH / "early")
    put(store.start().wait_open(), "missed")
    lost_revision = put(store, "late")
    store.stop()
    store.directory.rename(SCRATCH / "lost")
    (SCRATCH / "early").rename(store.directory)
    subprocess.run([COPY_LAST_ENTRY, SCRATCH / "lost", store.directory], check=True)

    suite.check("json_has_the_kept_index_and_the_dropped_entries",
                whole["dropped"] == 0 and shown(store) == {**whole, "dropped": 1}, shown(store))
    saved = tenure("backup", SCRATCH / "backup", "--data-dir", store.directory)
    before_question = tenure("recover", store.directory, typed=b"yes\n")[1].split(b"Type yes")[0]
    suite.check("recover_shows_both_before_it_asks",
                f"Last log index of the key-value store: {whole['slot']}\n"
                "  Recovery drops 1 later entry" in before_question.decode(), before_question)
    shutil.copytree(store.directory, SCRATCH / "not-raised")
    store.start().wait_open()
    suite.check("the_store_ends_at_the_gap", keys_of(store) == ["first"], keys_of(store))
    new_revision = put(store, "new")
    suite.check("the_revision_is_above_the_dropped_write", new_revision > lost_revision)

    store.process.kill()
    store.process.wait()
    again = tenure("recover", "--yes", store.directory)
    store.start().wait_open()
    suite.check("a_second_recovery_keeps_the_new_write_and_not_the_dropped_one",
                again[0] == 0 and keys_of(store) == ["first", "new"], (again, keys_of(store)))
    store.stop()

    # Like a newcomer that has not caught up, this directory lacks the first jump of the revision.
    shutil.rmtree(store.directory)
    (SCRATCH / "not-raised").rename(store.directory)
    tenure("recover", "--yes", store.directory)
    revision = put(store.start().wait_open(), "other")
    suite.check("the_revision_rises_at_a_survivor_that_has_missed_a_recovery",
                revision > new_revision, (revision, new_revision))
    store.must("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=1)
    store.stop()

    tenure("recover", "--yes", store.directory)
    store.start()
    suite.check("a_recovered_store_opens_with_its_alarm", cluster.wait_for(
        lambda: "corrupt cluster" in store.ask("kv/range", key=text("a")).get("message", "")))
    ended = store.must("maintenance/alarm", action="DEACTIVATE", alarm="CORRUPT", memberID=1)
    suite.check("the_alarm_corrupt_can_be_ended_after_a_recovery",
                "alarms" in ended and put(store, "sound") > revision + 1000, ended)
    store.stop()

    copy = Store(SCRATCH, "b")
    tenure("restore", SCRATCH / "backup", "--name", "b", "--data-dir", copy.directory)
    suite.check("the_backup_ends_at_the_gap", keys_of(copy.start().wait_open()) == ["first"], saved)
    copy.stop()


cluster.play(main, suite, SCRATCH)
