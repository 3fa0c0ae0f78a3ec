#!/usr/bin/env python3
"""Each call of tenure.node works on the thread that has opened the group, on another thread, and in
a task of asyncio: at first, after a checkpoint, and after a restart from that checkpoint.

The names of the calls come from the module. A call without a trial in this file fails the test.
"""
# needs: tenure_shared
# timeout: 300
# build: plain
import asyncio
import concurrent.futures
import inspect
import itertools
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import tenure  # noqa: E402
import tenure.node  # noqa: E402
from machines import Counts, CountsInFile  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-calls-"))
NUMBERS = itertools.count(1)  # of further groups
TRIALS = {}
suite = tap.Suite()


def public_calls():
    blocks = ("__enter__", "__aenter__")
    for name in tenure.node.__all__:
        item = getattr(tenure.node, name)
        if not inspect.isclass(item):
            yield name
        elif not issubclass(item, (tuple, Exception)):
            yield from (f"{name}.{method}" for method in dir(item)
                        if not method.startswith("_") or method in blocks)


def tries(*calls):
    """Marks a function that makes these calls, and asserts their results."""
    return lambda function: TRIALS.setdefault(calls, function)


def refusal(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except tenure.Error as error:
        return error.code
    return None


def new_folder():
    return pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))


def open_node(folder):
    return tenure.node.Node(name="one", data_dir=folder / "data", log_level="error",
                            table=["names=2s", "leader=2s"])


class Program:
    def __init__(self, folder, kind):
        self.node = open_node(folder)
        self.machine = kind(folder)
        self.group = self.node.group(self.machine)

    def count(self):
        return self.machine.counts.get("a", 0)


@tries("Group.propose", "Group.read", "Group.register_client")
def values(program):
    count = program.group.read(program.count, PATIENCE)
    assert int(program.group.propose(b"a", PATIENCE)) == count + 1
    once = {"client": program.group.register_client(PATIENCE), "sequence": 1}
    assert [int(program.group.propose(b"a", PATIENCE, **once)) for _ in "12"] == [count + 2] * 2


@tries("Group.propose_async", "Group.read_async")
async def values_of_tasks(program):
    count = await program.group.read_async(program.count, PATIENCE)
    assert int(await program.group.propose_async(b"a", PATIENCE)) == count + 1


@tries("Group.leads", "Group.leader", "Group.leader_version", "Group.leaderless",
       "Group.hand_over")
def leadership(program):
    group = program.group
    assert wait_for(group.leads) and wait_for(group.leader_version) and group.leader() == "one"
    assert wait_for(lambda: not group.leaderless())
    assert refusal(group.hand_over) == "TN_ERROR_NOT_FOUND"


@tries("Group.compare", "Group.comparison")
def a_comparison_without_another_member(program):
    assert refusal(program.group.compare) == "TN_ERROR_NOT_FOUND"
    found = program.group.comparison()
    assert (found.slot, found.verdict, found.differing) == (0, "unknown", [])


@tries("Group.checkpoint", "Group.backup", "Node.group", "Group.close", "Node.delete_group")
def a_further_group(program):
    """The program's own group gets no checkpoint here."""
    number, folder = next(NUMBERS), new_folder()
    for count in (b"1", b"2"):
        group = program.node.group(type(program.machine)(folder), number)
        assert group.propose(b"a", PATIENCE) == count
        group.checkpoint(PATIENCE)
        assert group.backup(folder / "backup", PATIENCE) > 0
        group.close()
    program.node.delete_group(number)
    assert refusal(program.node.delete_group, number) == "TN_ERROR_NOT_FOUND"


@tries("Node.members", "Node.removed", "Node.is_here", "Node.handle", "Node.member_obstacle",
       "Node.add_member", "Node.remove_member", "Node.cancel_member")
def members(program):
    node = program.node
    assert [one.name for one in node.members()] == ["one"] and not node.removed()
    assert node.is_here() and node.handle() and node.member_obstacle("one") is None
    assert refusal(node.add_member, "two", "no port") == "TN_ERROR_INVALID"
    assert refusal(node.remove_member, "one", PATIENCE) == "TN_ERROR_LAST_VOTER"
    assert refusal(node.cancel_member, "one", PATIENCE) == "TN_ERROR_CONFLICT"


@tries("Node.found_group", "Node.group_members", "Node.group_obstacle", "Node.change_group",
       "Node.cancel_group", "Node.dissolve_group")
def members_of_a_group(program):
    node, number = program.node, next(NUMBERS)
    assert refusal(node.group_obstacle, number) == "TN_ERROR_NOT_FOUND"
    node.found_group(number, "one", PATIENCE)
    assert node.group_members(number).members[0].name == "one"
    assert refusal(node.change_group, number, "stranger", (), PATIENCE) == "TN_ERROR_NOT_FOUND"
    assert refusal(node.cancel_group, number, PATIENCE) == "TN_ERROR_CONFLICT"
    node.dissolve_group(number, PATIENCE)


@tries("Node.lock", "Node.lead", "Node.who", "NodeLock.__enter__", "NodeLock.acquire",
       "NodeLock.release", "NodeLock.check", "NodeLock.held", "NodeLock.remaining",
       "NodeLock.token")
def locks(program):
    name = f"lock{next(NUMBERS)}"
    with program.node.lead(name) as leader:
        leader.check()
        assert leader.token == program.node.who(name, "leader").token
    lock = program.node.lock(name)
    lock.acquire()
    assert lock.held() and lock.remaining() > 0
    lock.release()
    assert not lock.held()


@tries("NodeLock.__aenter__", "Node.__aenter__")
async def blocks_of_tasks(program):
    async with program.node.lock(f"lock{next(NUMBERS)}") as lock:
        assert lock.held()
    async with open_node(new_folder()) as node:
        assert node.members()
    assert refusal(node.members) == "TN_ERROR_CLOSED"


@tries("backup_from_files", "restore_backups", "Node.__enter__", "Node.close")
def a_further_node(_program):
    """Its group loads files when it opens. The directory is free when close() returns."""
    files, folder = new_folder(), new_folder()
    (files / "counts.json").write_text('[1, {"a": 41}]')
    tenure.node.backup_from_files(folder / "backup", files, covered=1)
    tenure.node.restore_backups([folder / "backup"], folder / "data", name="one")
    program = Program(folder, CountsInFile)
    assert program.count() == 41
    program.node.close()
    with open_node(folder) as node:
        assert node.members()


@tries("Node.is_ready", "Node.stop")
def a_stop(_program):
    with open_node(new_folder()) as node:
        assert wait_for(node.is_ready)
        node.stop()
        assert not node.is_ready()


def directly(trial, program):
    return asyncio.run(trial(program)) if inspect.iscoroutinefunction(trial) else trial(program)


def on_another_thread(trial, program):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(directly, trial, program).result()


def in_a_task(trial, program):
    async def task():
        return await trial(program) if inspect.iscoroutinefunction(trial) else trial(program)

    asyncio.run(task())


def try_all(program, situation):
    for caller in (directly, on_another_thread, in_a_task):
        failures = []
        for trial in TRIALS.values():
            try:
                caller(trial, program)
            except Exception as error:
                failures.append(f"{trial.__name__}: {error!r}")
        yield f"{situation}_{caller.__name__}", not failures, failures


def a_life(kind, opener):
    """Returns the arguments of its checks."""
    folder, name = new_folder(), f"{kind.__name__}_of_{opener}"
    program = Program(folder, kind)
    checks = list(try_all(program, f"{name}_at_first"))
    program.group.checkpoint(PATIENCE)
    checks += try_all(program, f"{name}_after_a_checkpoint")
    count = program.count()
    program.node.close()
    program = Program(folder, kind)
    checks += try_all(program, f"{name}_after_a_restart")
    checks.append((f"{name}_has_each_value_once", program.count() == count * 3 // 2 > 0))
    program.node.close()
    return checks


def main():
    untried = set(public_calls()) ^ set(itertools.chain(*TRIALS))
    suite.check("each_call_has_a_trial", not untried, untried)
    # The main thread leaves its waits to other threads, so it is a case of its own.
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        lives = [pool.submit(a_life, kind, "a_worker") for kind in (Counts, CountsInFile)]
        checks = [a_life(kind, "the_main_thread") for kind in (Counts, CountsInFile)]
        for check in itertools.chain(*checks, *(life.result() for life in lives)):
            suite.check(*check)


cluster.play(main, suite, SCRATCH)
