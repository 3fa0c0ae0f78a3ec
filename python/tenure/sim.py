"""Tests a state machine of tenure.node in tenure's simulator, by libtenure-sim.so.

    def test_counter():
        tenure.sim.run(lambda directory: Counter(), lambda random: b"%d" % random.randrange(9))

tenure/sim.h describes what the simulator finds, and what it can't see. docs/guides/python_files.md
has more.
"""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import functools
import os
import pickle
import random
import signal
import subprocess
import sys
import tempfile
import time
import traceback
import warnings
from typing import Any, Callable

from . import node
from ._errors import _refuse_deferred
from ._library import load
from .node import _completed, _hash, _int, _pointer, _size, _text, _u32, _u64

__all__ = ["Fault", "Report", "run"]

_MACHINE_FAULT = -28
_CHILD_SECONDS = 120

_OPEN = ctypes.CFUNCTYPE(_pointer, _pointer, _text)
_CLOSE = ctypes.CFUNCTYPE(None, _pointer, _pointer)
_DRAW = ctypes.CFUNCTYPE(_size, _pointer, _u64, _pointer, _size)
_DIGEST = ctypes.CFUNCTYPE(_u64, _pointer)
_INVARIANT = ctypes.CFUNCTYPE(_pointer, _pointer)
_SKIP_PREPARATION = ctypes.CFUNCTYPE(_int, _pointer, _pointer, _size)
_Options = node._struct(
    "tn_sim_options", machine=_pointer, open=_OPEN, close=_CLOSE, draw=_DRAW, digest=_DIGEST,
    invariant=_INVARIANT, context=_pointer, directory=_text, seed=_u64, seeds_count=_u32,
    values_count=_u32, no_fork=_u64, skip_preparation=_SKIP_PREPARATION)
_Report = node._struct(
    "tn_sim_report", seed=_u64, slot=_u64, executions=_u64, crashes=_u64, checkpoints=_u64,
    loads=_u64, newcomers=_u64, text=ctypes.c_char * 1024)


class Fault(AssertionError):
    """The machine has a fault. `seed` shows it again, first at `slot`."""

    def __init__(self, text: str, seed: int, slot: int) -> None:
        super().__init__(text)
        self.seed = seed
        self.slot = slot


@dataclasses.dataclass(frozen=True)
class Report:
    """What has happened in all seeds together."""
    executions: int
    crashes: int
    checkpoints: int
    loads: int
    newcomers: int


@functools.lru_cache(maxsize=None)
def _run_seeds() -> Callable[..., int]:
    node._library()
    function = load("libtenure-sim.so.0").tn_sim_run_sized
    function.restype, function.argtypes = _int, [_pointer] * 3
    sizes = [*node._SIZES.values(), (40, ctypes.sizeof(_Options)),
             (41, ctypes.sizeof(_Report))]
    return functools.partial(function, (node._Size * (len(sizes) + 1))(*sizes))


def _attributes(machine: Any) -> dict[str, Any]:
    """Returns the machine's data attributes. Class attributes are included, because the object may
    later replace one by an equal value."""
    names = [name for name in dir(machine) if not name.startswith("__")]
    return {name: value for name in names if not callable(value := getattr(machine, name))}


def _close(machine: Any) -> None:
    if hasattr(machine, "close"):
        _completed(machine.close())


def _execute(machine: Any, value: bytes, slot: int) -> Any:
    result = machine.execute(value)
    if hasattr(machine, "pin_files"):
        with contextlib.suppress(node.RolledBack):
            machine.commit(slot)
    return result


def _has_digest(machine: Any) -> bool:
    return callable(getattr(machine, "digest", None))


@dataclasses.dataclass
class _Program:
    """The caller's functions that a child process needs, too."""
    make: Callable[[str], Any]
    digest: Callable[[Any], Any] | None

    def state(self, machine: Any) -> Any:
        """Returns what is compared in addition to the machine's own digest()."""
        if self.digest is not None:
            return self.digest(machine)
        return None if _has_digest(machine) else _attributes(machine)

    def prepared(self, values: list[bytes], skips: Callable[[bytes], Any]) -> list[bytes]:
        """Returns the log that results if a new machine prepares and executes these values."""
        log: list[bytes] = []
        with tempfile.TemporaryDirectory() as directory:
            machine = self.make(directory)
            for value in values:
                try:
                    log.append(value if skips(value) else node._prepared(machine, value))
                except Exception:  # the machine refuses the value
                    continue
                _execute(machine, log[-1], len(log))
            _close(machine)
        return log

    def outcomes(self, values: list[bytes]) -> list[int]:
        """Executes the values in a new machine. Returns a hash of each result and state."""
        found = []
        with tempfile.TemporaryDirectory() as directory:
            machine = self.make(directory)
            for slot, value in enumerate(values, 1):
                result = _execute(machine, value, slot)
                is_bytes = not isinstance(result, (str, type(None)))
                own = machine.digest() if _has_digest(machine) else None
                found.append(
                    _hash((bytes(result) if is_bytes else result, self.state(machine), own)))
            _close(machine)
        return found

    def outcomes_in_new_interpreter(self, values: list[bytes]) -> list[int] | None:
        """Runs outcomes() in a new interpreter, where sets of strings have another order. Returns
        None if that interpreter can't import the functions."""
        try:
            task = pickle.dumps(sys.path) + pickle.dumps((self, values))
        except (pickle.PicklingError, AttributeError, TypeError):
            return None
        code = ("import pickle, sys; sys.path = pickle.load(sys.stdin.buffer); out = sys.stdout; "
                "sys.stdout = sys.stderr; program, values = pickle.load(sys.stdin.buffer); "
                "print(*program.outcomes(values), file=out)")
        seed = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
        child = subprocess.run([sys.executable, "-c", code], input=task, capture_output=True,
                               env={**os.environ, "PYTHONHASHSEED": seed}, check=False,
                               timeout=_CHILD_SECONDS)
        hashes = child.stdout.split()[-len(values):]
        return list(map(int, hashes)) if child.returncode == 0 else None

    def outcomes_in_fork(self, values: list[bytes], seconds: int) -> list[int]:
        """Returns no outcomes if the child fails, or takes longer than `seconds`."""
        with tempfile.TemporaryFile("w+") as file:
            if (child := os.fork()) == 0:
                try:
                    signal.signal(signal.SIGALRM, signal.SIG_DFL)
                    signal.alarm(seconds)
                    print(*self.outcomes(values), file=file, flush=True)
                except BaseException:
                    traceback.print_exc()
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            file.seek(0)
            return list(map(int, file.read().split()))


class _Member(node._Adapter):
    """One simulated member. An exception of its machine ends the run."""

    def __init__(self, machine: Any, simulation: _Simulation) -> None:
        super().__init__(machine, None)
        self._simulation = simulation

    def failed(self, message: str, fault: BaseException, is_first: bool = True) -> None:
        self._simulation.fail(message, fault)

    def digest(self, _group: int, _pinned: None, result: Any) -> int:
        try:
            result[0] = _hash(self.machine.digest())
            return 0
        except BaseException as fault:
            self._simulation.fail("the machine's digest() has raised an exception", fault)
            return _MACHINE_FAULT

    def reply_failed(self, execution: Any, fault: Exception) -> None:
        self._simulation.fail(f"slot {execution.slot} has a bad result", fault)

    def prepare_failed(self, value: bytes | None, fault: BaseException) -> None:
        """An ordinary exception only refuses the value."""
        self._simulation.refusal = fault
        if not isinstance(fault, Exception):
            self._simulation.fail("prepare_value() was interrupted", fault)


class _Simulation:
    """The functions of struct tn_sim_options. A member's `data` is its key in `members`."""

    def __init__(self, program: _Program, draw: Callable[[random.Random], Any],
                 invariant: Callable[[Any], Any] | None) -> None:
        self.members: dict[int, _Member] = {}
        self.fault: BaseException | None = None
        self.refusal: BaseException | None = None  # the last exception of prepare_value()
        self.failure = ""
        self._program = program
        self._draw = draw
        self._invariant = invariant
        self._sentence = ctypes.create_string_buffer(b"")

    def fail(self, message: str, fault: BaseException) -> None:
        if self.fault is None:
            self.fault, self.failure = fault, f"{message}: {fault!r}"

    def guarded(self, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any) -> Any:
            try:
                return function(*arguments)
            except BaseException as fault:
                self.fail(f"{name} has raised an exception", fault)
                return 0
        return call

    def value(self, seed: int) -> bytes:
        value: bytes = node._as_bytes(self._draw(random.Random(seed)), "a drawn value")
        return value

    def open(self, _context: None, directory: bytes) -> int:
        member = _Member(self._program.make(os.fsdecode(directory)), self)
        self.members[id(member)] = member
        return id(member)

    def close(self, _context: None, data: int) -> None:
        _close(self.members.pop(data).machine)

    def draw(self, _context: None, seed: int, room: int, capacity: int) -> int:
        value = self.value(seed)
        ctypes.memmove(room, value, min(len(value), capacity))
        return len(value)

    def digest(self, data: int) -> int:
        return _hash(self._program.state(self.members[data].machine))

    def invariant(self, data: int) -> int | None:
        """Checks the invariant. Also ends the run if any other function has raised an exception."""
        def check() -> None:
            machine = self.members[data].machine
            if self._invariant is not None and _completed(self._invariant(machine)) is False:
                raise AssertionError("it has returned False")

        self.guarded("the invariant", check)()
        self._sentence = ctypes.create_string_buffer(self.failure.encode(errors="replace"))
        return ctypes.addressof(self._sentence) if self.fault is not None else None


def _compare_processes(program: _Program, values: list[bytes], seed: int) -> None:
    began = time.monotonic()
    own = program.outcomes(values)
    # A child of fork() may wait for ever for a thread of the engine, which only its parent has.
    has_threads = len(os.listdir("/proc/self/task")) > 1
    seconds = 3 + int(10 * (time.monotonic() - began)) if has_threads else _CHILD_SECONDS
    others = (program.outcomes_in_new_interpreter(values)
              or program.outcomes_in_fork(values, seconds))
    if not others:
        text = ("the machine did not finish in a child of fork(). If it can't run there, define it "
                "and its digest in a module that a new interpreter can import")
        if not has_threads:
            raise Fault(f"Seed {seed}: {text}.", seed, 0)
        warnings.warn(f"A dependence on the process was not checked: {text}.", stacklevel=3)
        return
    for slot, (value, outcome) in enumerate(zip(values, own), 1):
        if others[slot - 1:slot] != [outcome]:
            raise Fault(f"Seed {seed}: two members differ after slot {slot}, whose value is "
                        f"{value[:100]!r}. Both had executed each value from the beginning. The "
                        "second one ran in another process. Look for a use of os.getpid(), hash() "
                        "or the order of a set.", seed, slot)


def run(make: Callable[[str], Any], draw: Callable[[random.Random], Any],
        digest: Callable[[Any], Any] | None = None, invariant: Callable[[Any], Any] | None = None,
        *, seed: int = 1, seeds: int = 100, values: int = 200,
        skip_preparation: Callable[[bytes], Any] = lambda value: False) -> Report:
    """Replicate a machine in a simulated cluster with faults. Raises Fault at the first difference.

    make(directory) returns the machine of a member that starts. The directory is that member's, and
    keeps its files over a restart. The machine's close() is called at a crash, if it has one.
    draw(random) returns a value as bytes. It gets a random.Random.
    digest(machine) returns the whole state as plain data, also of values that are not committed
    yet. The machine's own digest() is compared, too. Without either, all its attributes are.
    invariant(machine) raises an exception, or returns False, if the state is wrong.
    skip_preparation(value) returns True if the program proposes that value without preparation.
    """
    __tracebackhide__ = True  # pytest shows the caller's line
    if seed < 1 or seeds < 1 or values < 1:
        raise ValueError("seed, seeds and values must be at least 1")
    for name, function in (("make", make), ("draw", draw), ("digest", digest),
                           ("invariant", invariant), ("skip_preparation", skip_preparation)):
        _refuse_deferred(name, function)
    program = _Program(make, digest)
    simulation = _Simulation(program, draw, invariant)
    with tempfile.TemporaryDirectory() as directory:
        sample = make(directory)
        machine = node._machine_struct(sample, simulation.members.__getitem__)
        _close(sample)
    if digest is None and not _has_digest(sample) and hasattr(sample, "pin_files"):
        raise TypeError("a machine with files needs a digest: its attributes have its directory")
    options = _Options(
        machine=ctypes.addressof(machine), invariant=_INVARIANT(simulation.invariant),
        **{name: kind(simulation.guarded(shown, getattr(simulation, name)))
           for name, shown, kind in (("open", "a start", _OPEN), ("close", "close()", _CLOSE),
                                     ("draw", "draw()", _DRAW), ("digest", "digest()", _DIGEST))},
        skip_preparation=_SKIP_PREPARATION(simulation.guarded(
            "skip_preparation()",
            lambda _context, value, count: bool(skip_preparation(ctypes.string_at(value, count))))),
        seed=seed, seeds_count=seeds, values_count=values, no_fork=1)
    if digest is None and _has_digest(sample):
        options.digest = _DIGEST(0)  # NULL
    report = _Report()
    error = _run_seeds()(ctypes.byref(options), ctypes.byref(report))
    if simulation.fault is not None and not isinstance(simulation.fault, Exception):
        raise simulation.fault  # such as Ctrl-C
    if simulation.fault is not None:
        raise Fault(f"Seed {report.seed}, near slot {report.slot}: {simulation.failure}",
                    report.seed, report.slot) from simulation.fault
    if error == _MACHINE_FAULT:
        cause = simulation.refusal if b"prepare_value() has refused" in report.text else None
        raise Fault(report.text.decode(errors="replace"), report.seed, report.slot) from cause
    node._expect(error, report.text)
    log = [simulation.value(seed * values + i) for i in range(values)]
    if hasattr(sample, "prepare_value"):
        log = program.prepared(log, skip_preparation)
    _compare_processes(program, log, seed)
    return Report(*(getattr(report, field.name) for field in dataclasses.fields(Report)))
