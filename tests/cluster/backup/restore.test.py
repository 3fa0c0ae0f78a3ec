#!/usr/bin/env python3
"""Members of a list whose directories are restored from a backup become one cluster, or refuse."""
# needs: test_preloads
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="restore-"))
suite = tap.Suite()
members = cluster.Cluster(3, scratch=SCRATCH)
RESTORE_FIRST = [TENURE, "restore", str(SCRATCH / "raised"), "--name", members.names[0],
                 "--data-dir", str(SCRATCH / members.names[0])]


def tenure(index, *words):
    return run([TENURE, *map(str, words), "--endpoints", members.endpoint(index)])


def start(index, state="new", alone=False, **options):
    name = members.names[index]
    listed = ",".join(f"{other}=http://127.0.0.1:{port}"
                      for other, port in zip(members.names, members.peer_ports)
                      if other == name or not alone)
    with open(SCRATCH / f"{name}.log", "w", encoding="utf-8") as log:
        members.members[index] = cluster.start(
            [TENURED, "--name", name, "--data-dir", str(SCRATCH / name), "--lease", "1s",
             "--listen-client", members.endpoint(index), "--initial-cluster", listed,
             "--listen-peer-urls", f"http://127.0.0.1:{members.peer_ports[index]}",
             "--initial-cluster-state", state], stdout=log, stderr=log, **options)


def stop(index):
    if index in members.members:
        members.members[index].kill()
        members.members.pop(index).wait()


def empty(index):
    stop(index)
    shutil.rmtree(SCRATCH / members.names[index], ignore_errors=True)


def restore(index, backup, *more):
    empty(index)
    name = members.names[index]
    status, _, err = run([TENURE, "restore", str(SCRATCH / backup), "--name", name, "--data-dir",
                          str(SCRATCH / name), *more])
    assert status == 0, err


def logs():
    return "\n".join(members.log(index) for index in members.members)


def readiness(index):
    """The client port has the reason at once, the log only after some seconds."""
    try:
        with urllib.request.urlopen(f"http://{members.endpoint(index)}/readyz", None, 10) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode()
    except OSError as error:
        return str(error)


def have(value):
    return all(wait_for(lambda i=index: tenure(i, "get", "key")[1].strip() == value)
               for index in members.members)


def puts(index, value):
    return wait_for(lambda: tenure(index, "put", "key", value)[0] == 0)


def make_backups():
    start(0, alone=True)
    for name in ("monday", "tuesday"):
        assert puts(0, name) and tenure(0, "backup", SCRATCH / name)[0] == 0, logs()


def a_store_that_needs_its_floor_has_another_identity():
    """Release 0.5.0 names each restore by the file's digest, and its store needs no floor."""
    digest = (SCRATCH / "monday").read_bytes()[-32:-16]
    found = []
    for words in (["--bump-revision", "0"], []):
        restore(0, "monday", *words)
        files = (SCRATCH / members.names[0]).glob("words.*")
        found.append(any(digest in file.read_bytes() for file in files))
    suite.check("only_an_equal_state_has_the_former_identity", found == [True, False], found)


def different_restores_are_refused():
    restore(0, "monday")
    restore(1, "monday")
    for index in (0, 1):
        start(index, "existing")
    for name, words in (("backup", ["tuesday", "--bump-revision", "999999999"]),
                        ("revision", ["monday", "--bump-revision", "5"])):
        restore(2, *words)
        start(2)
        suite.check(f"another_{name}_is_refused",
                    wait_for(lambda: "the restores differ" in members.log(2)) and
                    "joined" not in logs(), logs())


def the_same_backup_gives_one_cluster():
    restore(2, "monday")
    start(2)
    suite.check("all_have_the_backup", have("monday"), logs())
    suite.check("all_see_a_write", puts(2, "later") and have("later"), logs())
    wrong = cluster.compare_stores(members.endpoint(0))
    suite.check("their_stores_are_equal", not wrong, wrong)
    listed = last_object(tenure(1, "members", "--json")[1])["members"]
    suite.check("all_are_members", [one["name"] for one in listed] == members.names, listed)
    suite.check("a_refusal_for_the_moment_is_no_error",
                not re.search(r" error .* joins the cluster just now", logs()), logs())


def a_running_cluster_takes_no_restored_directory():
    restore(2, "monday")
    start(2)
    suite.check("a_later_restore_at_one_member_waits",
                wait_for(lambda: "runs in a cluster with other data" in readiness(2)), logs())


def the_others_may_be_empty():
    """The restored member of the last step is not the first of the list."""
    empty(0)
    empty(1)
    start(0)
    start(1, "existing")
    suite.check("empty_members_copy_the_store", have("monday"), logs())


def a_directory_that_has_served_alone_warns_of_the_list():
    restore(0, "tuesday")
    start(0, alone=True)
    assert puts(0, "alone"), logs()
    for index in range(3):
        stop(index)
    start(0)
    suite.check("it_keeps_its_writes_and_names_the_others", have("alone") and
                "without these members of the list: n2, n3" in members.log(0), logs())


def revision_at(index):
    def ask():
        try:
            with urllib.request.urlopen(f"http://{members.endpoint(index)}/v3/kv/range",
                                        b'{"key": "AA=="}', 10) as answer:
                return int(json.load(answer)["header"]["revision"])
        except OSError:
            return None
    return wait_for(ask)


def revisions_rise_from_cluster_to_cluster():
    seen = [revision_at(0)]
    for _ in range(2):
        restore(0, "monday")
        start(0, alone=True)
        seen.append(revision_at(0))
    suite.check("the_log_names_the_revision",
                wait_for(lambda: f"continues at revision {seen[-1]}" in members.log(0)), logs())
    assert tenure(0, "backup", SCRATCH / "raised")[0] == 0, logs()
    stop(0)
    start(0, alone=True)
    suite.check("a_restart_keeps_the_revision", revision_at(0) == seen[-1], seen)
    restore(0, "monday", "--bump-revision", "0")
    start(0, alone=True)
    suite.check("a_bump_of_0_keeps_the_revision", revision_at(0) == 2, logs())
    stop(0)
    assert run([TENURE, "recover", "--yes", str(SCRATCH / members.names[0])])[0] == 0
    start(0, alone=True)
    seen.append(revision_at(0))
    suite.check("revisions_rise_and_have_14_digits",
                seen == sorted(set(seen)) and seen[-1] < 10**14, seen)
    restore(0, "raised", "--bump-revision", str(2**50))
    start(0, alone=True)
    suite.check("a_bump_is_exact", revision_at(0) == seen[-2] + 2**50 and puts(0, "x"), logs())
    before = revision_at(0)
    stop(0)
    assert run([TENURE, "recover", "--yes", str(SCRATCH / members.names[0])])[0] == 0
    start(0, alone=True)
    suite.check("a_recovery_raises_a_store_beyond_the_floor", revision_at(0) > before + 10**9)


def restored_revision(backup, *words):
    restore(0, backup, *words)
    start(0, alone=True)
    return revision_at(0)


def raised_stores_keep_their_floors():
    seen = [restored_revision(backup) for backup in ("raised", "raised", "monday")]
    seen.append(restored_revision("monday", "--bump-revision", str(10**14)))
    assert tenure(0, "backup", SCRATCH / "long")[0] == 0, logs()
    seen += [restored_revision("long") for _ in range(2)]
    suite.check("a_second_restore_is_above_the_first", seen == sorted(set(seen)), seen)
    for words in (["--bump-revision", "7"], []):
        empty(0)
        done = run([TENURE, "restore", str(SCRATCH / "monday"), "--data-dir",
                    str(SCRATCH / members.names[0]), *words])
        suite.check(f"only_a_bump_warns_{len(words)}",
                    done[0] == 0 and ("rise only if" in done[2]) == bool(words), done)


def pausing_at(file):
    """The environment of a process that stops before it renames that file."""
    return cluster.environment(
        LD_PRELOAD=str(cluster.BUILD / "tests" / "kill_at_rename.so"), TN_STOP_AT=file,
        ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")


def await_pause(process):
    assert os.WIFSTOPPED(os.waitpid(process.pid, os.WUNTRACED)[1])
    return process


def paused_restore(file="restored.new/words.1"):
    """By default it stops before it moves the node file."""
    return await_pause(cluster.start(RESTORE_FIRST, stdout=sys.stderr, env=pausing_at(file)))


def waits_for_restore():
    process = members.members[0]
    return wait_for(lambda: process.poll() is not None
                    or "is being restored" in readiness(0)) and process.poll() is None


def a_member_waits_for_a_running_restore():
    for index in range(3):
        empty(index)
    start(0)
    assert wait_for((SCRATCH / members.names[0] / "lock").exists)
    restoring = paused_restore()
    suite.check("a_waiting_member_outlasts_a_running_restore", waits_for_restore(), logs())
    restoring.kill()
    restoring.wait()
    suite.check("it_refuses_an_abandoned_one", wait_for(members.members[0].poll)
                and "unfinished restore" in logs(), logs())
    restoring = paused_restore()
    start(0, alone=True)
    suite.check("a_founder_waits_too", waits_for_restore(), logs())
    restoring.send_signal(signal.SIGCONT)
    suite.check("and_then_serves_the_backup", restoring.wait() == 0
                and wait_for(lambda: tenure(0, "get", "key")[1].strip()), logs())


def a_second_restore_is_refused():
    empty(0)
    first = paused_restore()
    status, out, err = run(RESTORE_FIRST)
    suite.check("a_second_restore_is_refused", status == 1 and "another restore" in err, out + err)
    first.send_signal(signal.SIGCONT)
    assert first.wait() == 0
    start(0, alone=True)
    suite.check("the_first_one_is_whole", wait_for(lambda: tenure(0, "get", "key")[1].strip()),
                logs())


def a_restore_spares_a_member_that_came_first():
    """The member has found its directory empty, but has no node file yet."""
    empty(0)
    start(0, alone=True, env=pausing_at("words.0.new"))
    await_pause(members.members[0])
    status, out, err = run(RESTORE_FIRST)
    suite.check("a_restore_refuses_the_directory_of_a_starting_member",
                status == 1 and "in use" in err, out + err)

    empty(0)
    start(0, alone=True, env=pausing_at("words.0.new"))
    founder = await_pause(members.members[0])
    restoring = paused_restore(".checkpoint")
    founder.send_signal(signal.SIGCONT)
    assert puts(0, "acknowledged"), logs()
    stop(0)
    restoring.send_signal(signal.SIGCONT)
    suite.check("a_restore_refuses_data_that_was_written_meanwhile", restoring.wait() == 1)
    start(0, alone=True)
    suite.check("that_data_stays", have("acknowledged"), logs())


def a_restore_needs_the_lock():
    """Not even root can open a folder as that file."""
    empty(0)
    directory = SCRATCH / members.names[0]
    (directory / "lock").mkdir(parents=True)
    status, out, err = run(RESTORE_FIRST)
    suite.check("a_restore_that_cannot_take_the_lock_changes_nothing",
                status == 1 and "can't be locked" in err and os.listdir(directory) == ["lock"],
                out + err)


def main():
    make_backups()
    a_store_that_needs_its_floor_has_another_identity()
    different_restores_are_refused()
    the_same_backup_gives_one_cluster()
    a_running_cluster_takes_no_restored_directory()
    the_others_may_be_empty()
    a_directory_that_has_served_alone_warns_of_the_list()
    revisions_rise_from_cluster_to_cluster()
    raised_stores_keep_their_floors()
    a_member_waits_for_a_running_restore()
    a_second_restore_is_refused()
    a_restore_spares_a_member_that_came_first()
    a_restore_needs_the_lock()


if __name__ == "__main__":
    cluster.play(main, suite, SCRATCH)
