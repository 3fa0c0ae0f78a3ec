"""Disturbs test programs, so that their races show. For tools/test.py.

    busy-core   a process spins on one of the processors that the programs use
    one-core    all programs share one processor
    pauses      all programs stop at random times, as on a virtual machine whose host is busy

A pause uses SIGSTOP and SIGCONT. Tests use these signals, too. So a parent stops before its
children and continues after them, and a process that a test has stopped gets neither signal.
"""
import concurrent.futures
import contextlib
import dataclasses
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

KINDS = ("busy-core", "one-core", "pauses")
PAUSE_SECONDS_MAX = 0.3
SECONDS_BETWEEN_PAUSES = (0.1, 1.0)
POLL_SECONDS = 0.002
STOP_SIGNALS = (signal.SIGSTOP, signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU)
STOP_MASK = sum(1 << (number - 1) for number in STOP_SIGNALS)
SPIN_WHILE_PARENT_LIVES = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): pass"


@dataclasses.dataclass(frozen=True)
class Process:
    pid: int
    command: str
    state: str
    parent: int
    group: int
    session: int


def read_proc(pid: int, name: str) -> str:
    """Empty if the process has ended."""
    try:
        with open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
            return file.read().decode(errors="replace")
    except OSError:
        return ""


def read_process(pid: int) -> Process | None:
    head, _, tail = read_proc(pid, "stat").rpartition(")")
    if not head:
        return None
    state, parent, group, session = tail.split()[:4]
    return Process(pid, head.partition("(")[2], state, int(parent), int(group), int(session))


def all_processes() -> list[Process]:
    return [process for name in os.listdir("/proc")
            if name.isdigit() and (process := read_process(int(name)))]


def generations(sessions: set[int]) -> Iterator[list[int]]:
    """The leaders and the orphans of these sessions, then their children, and so on."""
    processes = all_processes()
    members = {p.pid: p for p in processes if p.session in sessions}
    generation = [pid for pid, process in members.items() if process.parent not in members]
    while generation:
        yield generation
        generation = [p.pid for p in processes if p.parent in generation]


def is_running(pid: int) -> bool:
    process = read_process(pid)
    return process is not None and process.state not in "TtZX"


def has_stop_pending(pid: int) -> bool:
    masks = re.findall(r"(?m)^(?:Sig|Shd)Pnd:\s*(\w+)", read_proc(pid, "status"))
    return any(int(mask, 16) & STOP_MASK for mask in masks)


def send(pid: int, number: signal.Signals) -> None:
    """The process may have ended, or may have changed its user."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.kill(pid, number)


def pause(sessions: set[int], seconds: float) -> None:
    tree = list(generations(sessions))
    end = time.monotonic() + seconds
    with contextlib.ExitStack() as stopped:
        for generation in tree:
            for pid in generation:
                if not has_stop_pending(pid) and is_running(pid):
                    send(pid, signal.SIGSTOP)
                    stopped.callback(send, pid, signal.SIGCONT)
            while any(map(is_running, generation)):
                if time.monotonic() >= end:
                    return
                time.sleep(POLL_SECONDS)
        time.sleep(max(0.0, end - time.monotonic()))


@contextlib.contextmanager
def pauses(sessions: Callable[[], set[int]]) -> Iterator[None]:
    is_over = threading.Event()

    def work() -> None:
        while not is_over.wait(random.uniform(*SECONDS_BETWEEN_PAUSES)):
            pause(sessions(), random.uniform(0, PAUSE_SECONDS_MAX))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        worker = pool.submit(work)
        try:
            yield
        finally:
            is_over.set()
        worker.result()  # a run must not pass if its pauses have failed


@contextlib.contextmanager
def busy_core(processor: int) -> Iterator[None]:
    # A kernel with autogroups shares a processor among sessions, and each program has its own.
    with subprocess.Popen([sys.executable, "-c", SPIN_WHILE_PARENT_LIVES, str(os.getpid())],
                          start_new_session=True) as spinner:
        try:
            os.sched_setaffinity(spinner.pid, {processor})
            yield
        finally:
            spinner.kill()


@contextlib.contextmanager
def disturbed(kinds: list[str], sessions: Callable[[], set[int]]) -> Iterator[None]:
    """`sessions` returns the session ids of the programs that are running."""
    allowed = os.sched_getaffinity(0)
    processor = random.choice(sorted(allowed))
    with contextlib.ExitStack() as stack:
        if "pauses" in kinds:
            stack.enter_context(pauses(sessions))
        if "busy-core" in kinds:
            stack.enter_context(busy_core(processor))
        if "one-core" in kinds:
            os.sched_setaffinity(0, {processor})  # new threads and processes inherit it
            stack.callback(os.sched_setaffinity, 0, allowed)
        yield
