#!/usr/bin/env python3
"""tenure.node: on_leadership, and readiness."""
# needs: tenure_shared
# build: plain
import os
import pathlib
import queue
import sys
import tempfile
import threading
import time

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

import tenure.node  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-leadership-"))
suite = tap.Suite()


class Machine:
    def __init__(self):
        self.mutex = threading.Lock()

    def execute(self, _value):
        with self.mutex:
            pass


def open_nodes(*names):
    peers = ",".join(f"{name}=127.0.0.1:{port}"
                     for name, port in zip(names, cluster.free_ports(len(names))))
    return [tenure.node.Node(name=name, peers=peers, data_dir=SCRATCH / name, bootstrap=True,
                             table=["leader=1s"]) for name in names]


def two_members():
    nodes, changes = open_nodes("a", "b"), [[], []]
    groups = [node.group(Machine(), on_leadership=own.append) for node, own in zip(nodes, changes)]
    wait_for(lambda: any(changes))
    first = 0 if changes[0] else 1
    version = groups[first].leader_version()
    groups[first].hand_over("ab"[1 - first])
    wait_for(lambda: len(changes[first]) == 2 and changes[1 - first])
    suite.check("a_hand_over_is_a_loss_and_a_gain",
                changes[first] == [(True, version), (False, version)] and
                changes[1 - first] == [(True, groups[1 - first].leader_version())], changes)
    nodes[first].close()
    suite.check("a_loss_needs_no_majority", wait_for(lambda: not changes[1 - first][-1].leads))
    nodes[1 - first].close()


def closing():
    changes = queue.Queue()

    def report_slowly(change):
        time.sleep(0.1)
        changes.put(change.leads)

    def close_node(change):
        node.close()
        changes.put(change.leads)

    node, = open_nodes("c")
    for what in ("group", "node"):
        group = node.group(Machine(), on_leadership=report_slowly)
        gain = changes.get(timeout=PATIENCE)
        (group if what == "group" else node).close()
        suite.check(f"closing_the_{what}_waits_for_the_loss", gain and not changes.get_nowait())
    node, = open_nodes("d")
    node.group(Machine(), on_leadership=close_node)
    suite.check("the_callback_may_close_its_node",
                [changes.get(timeout=PATIENCE) for _ in range(2)] == [True, False])
    node.close()


def readiness():
    node, = open_nodes("e")
    machine = Machine()
    group = node.group(machine)
    group.propose(b"x", PATIENCE)
    wait_for(node.is_ready)
    group.close()
    with machine.mutex:
        group = node.group(machine)
        suite.check("a_member_that_replays_is_not_ready", not node.is_ready())
        suite.check("queries_do_not_wait_for_the_machine",
                    len(node.members()) == 1 and not group.leads() and not group.comparison().slot)
    suite.check("it_is_ready_after_the_replay", wait_for(node.is_ready))
    node.close()
    suite.check("a_closed_node_is_not_ready", not node.is_ready())


def main():
    two_members()
    closing()
    readiness()


cluster.play(main, suite, SCRATCH)
