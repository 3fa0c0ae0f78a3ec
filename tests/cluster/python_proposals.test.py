#!/usr/bin/env python3
"""Groups of one Python node: prepared values, the causes of failed proposals, and backups."""
# needs: tenure_shared program_tenure
# timeout: 120
# build: plain
import asyncio
import os
import pathlib
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, run, wait_for  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import tenure_node  # noqa: E402
from machines import Balance, Counts, CountsInFile  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-proposals-"))
UNSHARE = ("unshare", "--user", "--map-root-user", "--mount")
ENDPOINT = f"127.0.0.1:{cluster.free_ports(1)[0]}"
suite = tap.Suite()


def raised(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except Exception as error:
        return error
    return None


def open_node(name, table="leader=500ms", **flags):
    return tenure_node.Node(name=name, data_dir=SCRATCH / name, table=table, **flags)


def prepared_values(node):
    group = node.group(Balance(None), 1)

    async def deposit():
        return await asyncio.gather(*(group.propose_async(b"1", PATIENCE) for _ in range(20)))

    results = sorted(map(int, asyncio.run(deposit())))
    suite.check("each_value_is_prepared_on_the_state_before_it", results == list(range(1, 21)))
    error = raised(group.propose, b"-21")
    suite.check("the_proposer_gets_the_exception", error.code == "TN_ERROR_INVALID" and
                "only 20" in str(error) and isinstance(error.__cause__, ValueError), error)
    suite.check("a_refusal_has_no_effect", group.propose(b"-20") == b"0")
    suite.check("none_keeps_the_value", group.propose(b"=7") == b"7")
    for number, (name, prepare, words) in enumerate((
            ("is_no_bytes", lambda value: 7, "make it bytes"),
            ("is_too_long", lambda value: bytes(20 << 20), "larger than the limit"),
            ("needs_a_proposal", group.propose, "can't wait for the group")), 10):
        machine = Balance(None)
        machine.prepare_value = prepare
        error = raised(node.group(machine, number).propose, b"1", PATIENCE)
        suite.check(f"a_value_that_{name}_is_refused", words in str(error), error)


def stuck_machines(node):
    def fail(_argument):
        raise OSError("the volume is gone")

    for number, method in enumerate(("execute", "commit"), 2):
        machine = CountsInFile(tempfile.mkdtemp(dir=SCRATCH))
        group = node.group(machine, number)
        group.propose(b"a", PATIENCE)
        setattr(machine, method, fail)
        error = raised(group.propose, b"a", 2)
        suite.check(f"the_proposer_learns_why_{method}_fails",
                    (error.code, error.cause) == ("TN_ERROR_UNKNOWN", "TN_ERROR_STALLED") and
                    "OSError: the volume is gone" in str(error) and "may still" in str(error),
                    error)
        group.close()
    machine = Counts(None)
    machine.execute = fail
    group = node.group(machine, 2)
    error = raised(group.propose, b"a", 2)
    suite.check("so_does_the_first_one_after_an_opening", "the volume is gone" in str(error), error)
    shown = run([cluster.TENURE, "status", "--groups", "--endpoints", ENDPOINT])
    suite.check("so_does_an_operator", "the volume is gone" in shown[1], shown)
    del machine.execute
    suite.check("the_group_goes_on", group.propose(b"b", PATIENCE) == b"1")


def on_members(node):
    queries, threads, query = [], [], node.group_members
    node.group_members = lambda number: queries.append(number) or query(number)
    group = node.group(Counts(None), 4, members="one",
                       on_members=lambda _members: threads.append(threading.current_thread()))
    wait_for(lambda: threads and query(4).is_settled)
    time.sleep(1)  # a thread that polls would query meanwhile
    suite.check("on_members_does_not_poll", 1 <= len(queries) <= 3, queries)
    group.close()
    suite.check("its_thread_ends_with_the_group", wait_for(lambda: not threads[0].is_alive()))


def backups(node):
    group = node.group(CountsInFile(SCRATCH / "one"), 5)
    group.propose(b"saved", PATIENCE)
    paths = [SCRATCH / "running.backup", SCRATCH / "files.backup"]
    suite.check("a_backup_has_a_slot", group.backup(paths[0], PATIENCE) > 0)
    group.propose(b"saved", PATIENCE)
    error = raised(group.backup, SCRATCH / "missing/backup")
    suite.check("a_wrong_path_is_named", "missing" in str(error), error)
    files = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
    (files / "counts.json").write_text('[1, {"saved": 41}]')
    tenure_node.backup_from_files(paths[1], files, covered=1, number=6)
    tenure_node.restore_backups(paths, SCRATCH / "new", name="new", cluster="copy")
    with open_node("new", cluster="copy") as new:
        groups = [new.group(CountsInFile(tempfile.mkdtemp(dir=SCRATCH)), n) for n in (5, 6)]
        results = [one.propose(b"saved", PATIENCE) for one in groups]
    suite.check("a_new_cluster_begins_with_both", results == [b"2", b"42"], results)
    error = raised(tenure_node.restore_backups, paths, SCRATCH / "new")
    suite.check("a_member_is_not_overwritten", error.code == "TN_ERROR_NOT_EMPTY", error)
    errors = (raised(tenure_node.restore_backups, str(paths[0]), SCRATCH / "other"),
              raised(tenure_node.backup_from_files, paths[1], files, covered=1 << 64))
    suite.check("wrong_arguments_are_refused",
                list(map(type, errors)) == [TypeError, ValueError], errors)


def options_of_the_server():
    error = raised(open_node, "options", election_timeout=2000)
    suite.check("election_timeout_has_a_remedy",
                'table=["names=10s", "leader=2s"]' in str(error), error)
    with open_node("options", table=["names=10s", "leader=2s"]) as node, node.lead("x") as leader:
        suite.check("the_remedy_works", not leader.held(2) and not node.who("x", "names").owned)
    message = str(raised(open_node, "options", backup_keep=3))
    suite.check("another_one_lists_the_options_of_a_node", "tenured" not in message and
                all(word in message for word in ("--backup-keep", " name,", "data_dir")), message)


FILL_THE_DISK = """
import sys, types, tenure, tenure_node
with tenure_node.Node(data_dir=sys.argv[1] + "/data", table="leader=500ms") as node:
    group = node.group(types.SimpleNamespace(execute=lambda value: None))
    group.propose(b"", 60)
    with open(sys.argv[1] + "/other", "wb", buffering=0) as other:
        other.write(bytes(100 << 20))
    try:
        for _ in range(200):
            group.propose(bytes(900_000), 3)
    except tenure.Error as error:
        print(error.cause, error)
"""


def a_full_disk():
    disk = tempfile.mkdtemp(dir=SCRATCH)
    if run([*UNSHARE, "mount", "-t", "tmpfs", "none", disk])[0] != 0:
        suite.skip("a_full_disk_is_called_that", "no namespaces")
        return
    got = run([*UNSHARE, "sh", "-c", 'mount -t tmpfs -o size=100m none "$0" && exec "$@" "$0"',
               disk, sys.executable, "-c", FILL_THE_DISK],
              env=cluster.environment(PYTHONPATH=str(cluster.SOURCE / "python")))
    suite.check("a_full_disk_is_called_that",
                got[1].startswith("TN_ERROR_DISK_FULL") and "is full" in got[1], got)


def main():
    with open_node("one", listen_client=ENDPOINT) as node:
        for step in (prepared_values, stuck_machines, on_members, backups):
            step(node)
    options_of_the_server()
    a_full_disk()


cluster.play(main, suite, SCRATCH)
