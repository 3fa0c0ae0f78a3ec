#!/usr/bin/env python3
"""tenure.node with threads, tasks, signals, fork() and the end of the interpreter."""
# needs: tenure_shared bin/tenured bin/tenure
# build: plain
import os
import pathlib
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import python_lock_uses  # noqa: E402
import python_uses  # noqa: E402
import tenure.node  # noqa: E402
from python_uses import (Call, failure_of, fork, interrupt, is_interrupted, program,  # noqa: E402
                         signal_when, status_of, tenure)

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-member-"))
suite = tap.Suite()


def open_node(folder, **flags):
    return tenure.node.Node(**{"data_dir": SCRATCH / folder, "log_level": "error", **flags})


class Locks:
    """The locks of one node. Its waiters are threads of the module."""

    def __init__(self, node):
        self.lock = self.rival = node.lock

    def waiting(self, name):
        return max(0, sum(claim.name == name for claim in list(tenure._claims._running)) - 1)


class Echo:
    """Returns the value, or the result that RESULTS has for it."""
    RESULTS = {b"none": None, b"text": "größe", b"array": bytearray(b"a"), b"number": 7,
               b"view": memoryview(b"view"), b"longest": bytes(1 << 20),
               b"long": bytes((1 << 20) + 1)}

    def __init__(self, on_value=lambda value: None):
        self.values, self.on_value = [], on_value

    def execute(self, value):
        self.on_value(value)
        self.values.append(value)
        return self.RESULTS.get(value, value)


def stuck_group(node):
    """A group whose machine fails, and a list that is not empty once it has tried."""
    tries = []
    tenure.node._log.disabled = True
    return node.group(Echo(lambda value: tries.append(value) or 1 / 0)), tries


def locks(name):
    with open_node(name, lease="8s") as node:
        with node.lock("first"):  # after the restart wait
            pass
        for use in python_lock_uses.OF_ALL_LOCKS:
            use(use.__name__[-60:], Locks(node))


def only_the_first_waiter_asks_the_library(name):
    library, askers = tenure.node._library(), set()
    with open_node(name) as node, node.lock(name) as lock:
        lease_open = library.tn_node_lease_open
        library.tn_node_lease_open = lambda *words: (askers.add(threading.current_thread()),
                                                     lease_open(*words))[1]
        calls = [Call(node.lock(name, wait=PATIENCE).acquire) for _ in range(8)]
        assert wait_for(lambda: Locks(node).waiting(name) == len(calls))
        assert isinstance(failure_of(node.lock(name, wait=0.1).acquire), tenure.LockTaken)
        assert len(askers) == 1 and lock.held(), askers


def results_are_converted_or_reported(name):
    with open_node(name) as node:
        machine = Echo()
        group = node.group(machine)
        results = [group.propose(value) for value in (b"none", b"text", b"array", b"view")]
        assert results == [b"", "größe".encode(), b"a", b"view"], results
        assert group.propose(bytearray(b"longest")) == bytes(1 << 20)
        for value, word in ((b"number", "int"), (b"long", "1048577")):
            error = failure_of(group.propose, value)
            assert error.code == "bad_result" and word in str(error), error
        assert group.propose(b"next") == b"next"
        assert sorted(machine.values) == sorted([*Echo.RESULTS, b"next"]), machine.values


def none_is_no_directory_name(name):
    (SCRATCH / name).mkdir()
    os.chdir(SCRATCH / name)
    open_node(name, data_dir=None, peers=None).close()
    open_node(name, data_dir=b"bytes").close()
    assert sorted(os.listdir()) == ["bytes", "default.tenure"], os.listdir()


def a_child_opens_a_node_of_its_own(name):
    """For a moment after each call, the parent has a thread that waits for the next one."""
    open_node(name).close()
    time.sleep(0.01)
    assert status_of(fork(lambda: open_node(name + "-child").close())) == 0


def a_child_gets_errors_and_the_parent_goes_on(name):
    def child():
        for call in (lambda: group.propose(b"child"), lambda: group.read(int), group.checkpoint,
                     node.lock("other").acquire, lambda: node.group(Echo(), 1)):
            assert "parent" in str(failure_of(call))
        assert not group.leads() and not leader.held()
        leader.release()
        group.close()
        node.close()
        with open_node(name + "-child") as own:
            assert own.group(Echo()).propose(b"own") == b"own"

    with open_node(name) as node, node.lead(name) as leader:
        group = node.group(Echo())
        group.propose(b"before")
        assert status_of(fork(child)) == 0
        assert group.propose(b"after") == b"after"
        leader.release()


def a_child_keeps_neither_directory_nor_port(name):
    address = f"127.0.0.1:{cluster.free_ports(1)[0]}"
    ends, keeps = os.pipe()

    def member(then):
        node = open_node(name, listen_client=address)
        fork(lambda: os.close(keeps) or os.read(ends, 1))
        then(node)

    assert status_of(fork(member, lambda node: os._exit(0))) == 0
    member(tenure.node.Node.close)
    open_node(name, listen_client=address).close()


def closing_ends_the_calls_of_other_threads(name):
    node = open_node(name)
    group, tries = stuck_group(node)
    holder = node.lead(name)
    holder.acquire()
    calls = [Call(group.propose, b"stuck", 3600), Call(node.lead(name).acquire)]
    assert wait_for(lambda: tries)
    calls.append(Call(group.read, int, 3600))
    assert [call.failure() for call in [Call(node.close), Call(node.close)]] == [None, None]
    codes = [call.failure().code for call in calls]
    assert codes == ["TN_ERROR_UNKNOWN", "TN_ERROR_CLOSED", "TN_ERROR_CLOSED"], codes
    assert not holder.held()


def a_group_closes_under_threads_that_use_it(name):
    def work(group):
        while True:
            group.leads()
            assert group.propose(b"x") == b"x"

    with open_node(name) as node:
        machine = Echo()
        group = node.group(machine)
        calls = [Call(work, group) for _ in range(4)]
        assert wait_for(lambda: len(machine.values) > 20)
        group.close()
        assert {call.failure().code for call in calls} == {"TN_ERROR_CLOSED"}


def an_interrupt_ends_the_wait_of_a_proposal(name):
    with open_node(name) as node:
        group, tries = stuck_group(node)
        signal_when(lambda: tries, interrupt)
        assert is_interrupted(group.propose, b"stuck", 3600)


def a_signal_handler_closes_the_node_at_any_moment(name):
    for _ in range(5):
        node = open_node(name)
        signal_when(lambda: True, node.close)
        while failure_of(node.who, name) is None:
            pass
        node.close()


def callbacks_do_not_wait_for_themselves(name):
    errors, closed = [], threading.Event()

    def on_value(value):
        errors.append(failure_of(group.propose, b"inner").code)
        if value == b"close":
            node.close()
            closed.set()

    with open_node(name) as node:
        group = node.group(Echo(on_value))
        group.propose(b"first")
        errors.append(group.read(lambda: failure_of(group.propose, b"inner", 3600).code))
        failure_of(group.propose, b"close")
        assert closed.wait(PATIENCE) and errors == ["TN_ERROR_WRONG_THREAD"] * 3, errors


def the_program_ends_quietly_under_daemon_threads(name):
    ended = program("import sys, tenure.node, threading, time\n"
                    "class Machine:\n"
                    "    count = 0\n"
                    "    def execute(self, value):\n"
                    "        Machine.count += 1\n"
                    "node = tenure.node.Node(data_dir=sys.argv[1], log_level='error')\n"
                    "group = node.group(Machine())\n"
                    "def propose():\n"
                    "    while True:\n"
                    "        group.propose(b'x')\n"
                    "node.lead('x').acquire()\n"
                    "for work in (propose, propose, node.lead('x').acquire):\n"
                    "    threading.Thread(target=work, daemon=True).start()\n"
                    "while Machine.count < 20:\n"
                    "    time.sleep(0.01)", str(SCRATCH / name))
    assert ended == (0, "", ""), ended


def a_free_lock_is_never_called_taken(name):
    with open_node(name, lease="600s") as node:  # the restart wait is as long
        error = failure_of(node.lock(name, wait=0).acquire)
        assert not isinstance(error, tenure.LockTaken), error


def a_removed_member_says_so(name, members):
    peers = ",".join(f"{member}=127.0.0.1:{port}"
                     for member, port in zip(members.names, members.peer_ports))
    node = open_node(name, name="n3", peers=peers, lease="1s")
    with node, tenure.Client(members.endpoint(0)).lock("taken"):
        assert isinstance(failure_of(node.lock("taken", wait=0).acquire), tenure.LockTaken)
        lock = node.lock("own")
        lock.acquire()
        waiter = Call(node.lock("taken").acquire)
        cluster.await_may_stop(members.endpoint(0), "n3")
        done = cluster.run([cluster.TENURE, "members", "remove", "n3", "--endpoints",
                            members.endpoint(0)])
        assert done[0] == 0, done
        assert waiter.failure().code == "TN_ERROR_REMOVED" and node.removed()
        assert wait_for(lambda: not lock.held()) and "removed" in str(failure_of(lock.check))
        assert failure_of(node.lock("next").acquire).code == "TN_ERROR_REMOVED"
        assert failure_of(lambda: node.group(Echo()).propose(b"x")).code == "TN_ERROR_REMOVED"


def main():
    waits_for_its_vote = fork(locks, "locks")
    python_uses.run(suite, [
        results_are_converted_or_reported, none_is_no_directory_name,
        a_child_gets_errors_and_the_parent_goes_on, a_child_keeps_neither_directory_nor_port,
        python_uses.without_hooks(a_child_opens_a_node_of_its_own),
        closing_ends_the_calls_of_other_threads, a_group_closes_under_threads_that_use_it,
        an_interrupt_ends_the_wait_of_a_proposal, a_signal_handler_closes_the_node_at_any_moment,
        callbacks_do_not_wait_for_themselves, the_program_ends_quietly_under_daemon_threads,
        a_free_lock_is_never_called_taken, only_the_first_waiter_asks_the_library], "node")
    members = cluster.Cluster(3, scratch=SCRATCH)
    members.start(0)
    members.start(1)
    python_uses.run(suite, [a_removed_member_says_so], "node", members)
    suite.check("node: what_holds_for_each_kind_of_lock", status_of(waits_for_its_vote) == 0)


cluster.play(main, suite, SCRATCH)
