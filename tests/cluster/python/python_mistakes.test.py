#!/usr/bin/env python3
"""The Python modules report a truth test of a lock, and a callback that would never run."""
# needs: tenure_shared program_tenured program_tenure
# build: plain
import functools
import os
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from python_uses import failure_of, tenure  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

import tenure.node  # noqa: E402
import tenure.sim  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-mistakes-"))
METHODS = ("execute", "save", "load", "commit", "covered", "pin_files", "unpin_files", "load_files",
           "prepare_value", "digest")
case = unittest.TestCase()
suite = tap.Suite()


async def coroutine(*_):
    pass


async def async_generator(*_):
    yield


def generator(*_):
    yield from ()


class AsyncCallable:
    __call__ = coroutine


DEFERRED = (coroutine, async_generator, generator, functools.partial(coroutine), AsyncCallable())


def open_node(name):
    return tenure.node.Node(name="one", data_dir=SCRATCH / name, log_level="error",
                            table=["names=2s", "leader=2s"])


def machine(**methods):
    return type("Machine", (), {"execute": lambda *_: None, **methods})()


def a_truth_test_takes_no_lock(name, client):
    with open_node(name) as node:
        for kind in (client.lock, client.lead, client.durable_lock, node.lock, node.lead):
            for lock in (kind(name), kind(f"{name}2", wait=0), kind(f"{name}3", wait=60)):
                case.assertRaisesRegex(TypeError, "write `with lock:`", bool, lock)
                with lock as handle:
                    assert lock and handle
                assert lock and handle


def methods_that_would_not_run_are_refused(name, _client):
    plain = dict.fromkeys(METHODS, lambda *_: 0)
    with open_node(name) as node:
        for method in METHODS:
            for function in DEFERRED:
                one = machine(**{**plain, method: function})
                if (method, function) == ("pin_files", generator):  # its paths are iterated
                    del type(one).save
                    node.group(one).close()
                else:
                    case.assertRaisesRegex(TypeError, rf"^{method}\(\)", node.group, one)


def methods_for_files_are_refused_without_the_others(name, _client):
    with open_node(name) as node:
        for methods in (["commit"], ["covered"], ["commit", "covered", "save", "load"]):
            one = machine(**dict.fromkeys(methods, lambda *_: 0))
            for call in (lambda: node.group(one),
                         lambda: tenure.sim.run(lambda _: one, lambda _: b"")):
                case.assertRaisesRegex(TypeError, rf"with {methods[0]}\(\).*pin_files\(\)", call)
        node.group(machine(commit="a field", covered=0)).close()


def callbacks_that_would_not_run_are_refused(name, client):
    with open_node(name) as node:
        for function in DEFERRED:
            for option in ("on_members", "on_comparison", "on_leadership"):
                with case.assertRaisesRegex(TypeError, option):
                    node.group(machine(), **{option: function})
            for option in ("make", "draw", "digest", "invariant", "skip_preparation"):
                with case.assertRaisesRegex(TypeError, option):
                    tenure.sim.run(**{"make": lambda _: machine(), "draw": lambda _: b"",
                                      option: function})
    for function in (generator, async_generator, "no function"):
        case.assertRaisesRegex(TypeError, "on_lost", client.lock(name, on_lost=function).acquire)


def a_wrapped_coroutine_does_not_count_as_executed(name, _client):
    with open_node(name) as node, case.assertLogs("tenure") as logs:
        group = node.group(machine(execute=lambda *_: coroutine()))
        group.register_client()
        assert failure_of(group.propose, b"x", 2).code == "TN_ERROR_UNKNOWN"
    assert "`async def`" in logs.output[0]


def main():
    server = cluster.Cluster(1, lease="8s", scratch=SCRATCH).start_all().wait_ready()
    python_uses.run(suite, [
        a_truth_test_takes_no_lock, methods_that_would_not_run_are_refused,
        methods_for_files_are_refused_without_the_others,
        callbacks_that_would_not_run_are_refused, a_wrapped_coroutine_does_not_count_as_executed],
        "mistakes", tenure.Client(server.endpoints))


cluster.play(main, suite, SCRATCH)
