#!/usr/bin/env python3
"""The options of a Python group that decide when it makes checkpoints, and what log it keeps."""
# needs: tenure_shared
# timeout: 180
# build: plain
import ctypes
import math
import os
import pathlib
import sys
import tempfile
import time
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import tenure.node  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-checkpoints-"))
NO_BOUND = (1 << 64) - 1
suite = tap.Suite()


class Machine:
    saves = 0

    def execute(self, value):
        time.sleep(0.002)

    def save(self):
        self.saves += 1
        return b""

    def load(self, state):
        pass


def options_in_c(node, number, **options):
    """What tn_group_open() gets. The group is opened, and makes a checkpoint."""
    library, seen = tenure.node._library(), []
    open_group = library.tn_group_open

    def spy(handle, given, *rest):
        given_options = ctypes.cast(given, ctypes.POINTER(tenure.node._GroupOptions)).contents
        seen.extend(getattr(given_options, name) for name in
                    ("checkpoint_log_bytes", "checkpoint_replay_ns", "log_keep_slots"))
        return open_group(handle, given, *rest)

    with unittest.mock.patch.object(library, "tn_group_open", spy):
        group = node.group(Machine(), number, **options)
    group.propose(b"v", None)
    group.checkpoint(None)
    group.close()
    return seen


def options_reach_the_library(node):
    for number, (name, given, expected) in enumerate((
            ("none_is_the_default", (None, None, None), [0, 0, 0]),
            ("numbers_are_passed_on", (1 << 33, 2.5, 7), [1 << 33, 2_500_000_000, 7]),
            ("infinity_is_no_bound", (math.inf,) * 3, [NO_BOUND] * 3))):
        seen = options_in_c(node, number, **dict(zip(
            ("checkpoint_log_bytes", "checkpoint_replay", "log_keep_slots"), given)))
        suite.check(name, seen == expected, seen)


def bad_options_are_refused(node):
    for option, values in (("checkpoint_log_bytes", (0, -1, 1 << 64, 1.5, "1G", True)),
                           ("log_keep_slots", (0, -1, 1 << 64, math.nan)),
                           ("checkpoint_replay", (0, -1, math.nan, "10s"))):
        accepted = []
        for value in values:
            try:
                node.group(Machine(), 9, **{option: value}).close()
                accepted.append(value)
            except (TypeError, ValueError) as error:
                if f"{option}={value!r}: " not in str(error):
                    accepted.append((value, error))
        suite.check(f"a_bad_{option}_is_refused", not accepted, accepted)


def bounds_decide(node):
    """The group without a bound is the oldest, and gets each value first."""
    machines = [Machine() for _ in range(3)]
    groups = [node.group(machine, 10 + index, checkpoint_log_bytes=space, checkpoint_replay=replay)
              for index, (machine, (space, replay)) in enumerate(zip(
                  machines, ((math.inf, math.inf), (4096, math.inf), (math.inf, 0.001))))]

    def have_saved():
        for group in groups:
            group.propose(b"v" * 1000, None)
        return machines[1].saves > 0 and machines[2].saves > 0

    cluster.wait_for(have_saved, 120)
    suite.check("a_low_bound_on_space_makes_a_checkpoint_due", machines[1].saves > 0)
    suite.check("a_low_bound_on_replay_makes_a_checkpoint_due", machines[2].saves > 0)
    suite.check("without_bounds_none_is_due", machines[0].saves == 0, machines[0].saves)


def main():
    port, = cluster.free_ports(1)
    with tenure.node.Node(name="a", peers=f"a=127.0.0.1:{port}", data_dir=SCRATCH / "a") as node:
        options_reach_the_library(node)
        bad_options_are_refused(node)
        bounds_decide(node)


cluster.play(main, suite, SCRATCH)
