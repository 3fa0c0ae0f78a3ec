"""A claim is one wait for a lock, and the tenure that follows. Threads and tasks have marks of
their claims."""
from __future__ import annotations

import contextlib
import contextvars
import gc
import json
import math
import signal
import sys
import threading
import weakref
from typing import TYPE_CHECKING, NamedTuple

from ._environment import _variable
from ._errors import LockLost, _check_seconds, _log
from ._threads import (_GIVE_UP_SECONDS, _Latch, _OfProcess, _Thread, _caller, _ended, _last_finish,
                       now, _running)

if TYPE_CHECKING:
    from ._holding import Holding


class _Record:
    """The identity and the token of a claim. A context can live much longer than a claim, so it
    refers to the record, and the record keeps neither the claim nor its caller alive."""

    def __init__(self, claim: _Claim) -> None:
        self.token = 0  # from the grant on
        self.handles: weakref.WeakSet[_Record] = weakref.WeakSet()  # of the blocks that it resumes
        self.thread = weakref.ref(threading.current_thread())  # of the caller
        self.passes_to_threads = False  # new threads begin with a copy of their creator's context
        self._name = claim.name
        self._claim = weakref.ref(claim)
        self._caller = weakref.ref(claim.caller)

    def is_of_caller(self) -> bool:
        return self._caller() is _caller()

    def claim(self) -> _Claim:
        claim = self._claim()
        if claim is None:
            claim = _Claim(self._name, None)
            claim.record = self
            claim.released.set()
        return claim


class _Mark(NamedTuple):
    """A context's claim to one lock."""
    record: _Record
    has_left: bool  # its caller has released it, left its block, or not got the lock


class _Identity:
    """What a lock object has in common with its handles."""


# Tasks and to_thread() calls get a copy of their creator's context. So a value is never changed.
_marks: contextvars.ContextVar[weakref.WeakKeyDictionary[_Identity, _Mark]] = \
    contextvars.ContextVar("tenure", default=weakref.WeakKeyDictionary())
_probe: contextvars.ContextVar[None] = contextvars.ContextVar("tenure.probe")


def _entered_contexts() -> list[contextvars.Context]:
    """The contexts that this thread has entered, the outermost last. Python has no call for that.
    But a token refers to its context, and an entered context to the one outside it."""
    token = _probe.set(None)
    _probe.reset(token)
    contexts: list[contextvars.Context] = []
    while outer := [one for one in gc.get_referents(contexts[-1] if contexts else token)
                    if isinstance(one, contextvars.Context)]:
        contexts.append(outer[0])
    return contexts


def _find_mark(identity: _Identity) -> _Mark | None:
    """The caller's mark of a lock. A thread may begin with a copy of its creator's context, as in
    free-threaded Python 3.14. Marks in that copy count neither for the thread nor for its tasks,
    because a pool's thread outlives the lock. to_thread() enters a further context."""
    mark = _marks.get().get(identity)
    if (mark is None or not mark.record.passes_to_threads or
            mark.record.thread() is threading.current_thread()):
        return mark
    contexts = _entered_contexts()
    if not contexts or contexts[-1].get(_marks, {}).get(identity) is not mark:
        return mark
    return mark if len(contexts) > 1 and isinstance(_caller(), threading.Thread) else None


class _OuterLock(NamedTuple):
    table: str | None  # "": it is durable
    token: int
    place_lease: int
    record: _Record | None = None  # None: it is a lock of `tenure lock`


def _outer_locks(name: str) -> list[_OuterLock]:
    """The locks of this name that the caller holds, also by `tenure lock` around the program."""
    claims = []
    for identity in list(_marks.get()):
        mark = _find_mark(identity)
        while mark is not None and (claim := mark.record.claim()).held():
            claims += [claim] if claim.first is None else [claim, claim.first]
            mark = claim.inherited  # a task may take its creator's shared lock once more
    locks = [_OuterLock(one.table, one.token, one.place_lease, one.record)
             for one in claims if one.name == name]
    with contextlib.suppress(ValueError, TypeError, KeyError):  # `tenure lock` has not written it
        if _variable("LOCK_NAME") == name:
            locks.append(_OuterLock(_variable("LOCK_TABLE") or "",
                                    int(_variable("LOCK_TOKEN") or 0),
                                    int(_variable("LOCK_LEASE") or 0)))
        locks += [_OuterLock(one["table"], int(one.get("token") or 0), int(one.get("lease") or 0))
                  for one in json.loads(_variable("LOCK_OUTER") or "[]") if one["name"] == name]
    return locks


class _Claim(_OfProcess):
    """One wait for a lock, and the tenure that follows it.

    The claim's thread does all I/O: _obtain(), _keep(), _give_back(). Callers only set and wait for
    latches, so a signal or a cancelled task cannot leave a step half done.

        waiting --granted--> held --released, or its time is over--> giving back --> finished
           '--failed, or released-------------------------------------^

    1. held() is false before _give_back() begins, and never becomes true again.
    2. held() is false in each process but the one that has made the claim, and only that process
       sends requests for it.
    """

    TIME_OVER = "its time is over"
    table: str | None = None  # of the lock. None: the default table. "": the lock is durable
    place_lease = 0  # of a plain lock's key in the queue of the durable lock. 0: it has none
    first: _Claim | None = None  # a leader's claim to the name in the first table
    release_seconds = 10.0  # how long release() waits for _give_back()

    def __init__(self, name: str, wait: float | None) -> None:
        _check_seconds("wait", wait)
        super().__init__()
        self.name = name
        self.token = 0
        self.caller = _caller()
        self.record = _Record(self)
        self.inherited: _Mark | None = None  # of the caller's context, before this claim
        self.is_accepted = False  # acquire() has returned, or the block has begun
        self.in_block = False
        self.may_have_workers = True  # until a later claim takes its place
        self.failure: Exception | None = None  # why the lock was not granted
        self.decided = _Latch()   # acquire() may return
        self.released = _Latch()  # by the program
        self.finished = _Latch()  # the thread has ended
        self._tries_once = wait == 0
        self._wait_until = math.inf if wait is None else now() + wait
        self._is_granted = False
        self._longest_step = 0.0  # the most seconds that held() was asked for
        self._trouble = self.TIME_OVER

    def __reduce__(self) -> tuple:
        raise TypeError(f'the lock "{self.name}" was acquired in this process, and can\'t be '
                        "copied: for guarded writes, pass the other one client.guard(lock)")

    def start(self, lock: Holding) -> None:
        _Thread(self._run).start()

    def is_over(self) -> bool:
        return self.is_accepted and not self.held()

    def is_acquired_for(self, mark: _Mark) -> bool:
        """Has a helper thread called acquire() for that context? Either it ran in a copy of the
        context, or it has ended, so that the lock can't be its own."""
        return self.is_accepted and not self.in_block and \
            isinstance(self.caller, threading.Thread) and \
            (self.inherited is mark or not self.caller.is_alive())

    def held(self, seconds: float = 0.0) -> bool:
        self._longest_step = max(self._longest_step, seconds)
        return self.remaining() > max(seconds, 0.0)

    def remaining(self) -> float:
        if not self.is_here() or not self._is_granted:
            return 0.0
        left = self._deadline() - now()
        return 0.0 if self.released.is_set else max(0.0, left)

    def loss(self) -> LockLost:
        reason = ("it belongs to the parent process" if not self.is_here() else
                  "it was released" if self.released.is_set else self._reason_of_loss())
        return LockLost("lost", f'the lock "{self.name}" is not held any more: {reason}')

    def cancellation(self) -> BaseException:
        return _ended("cancelled", f'the wait for the lock "{self.name}" was given up')

    def release(self) -> float:
        """End the wait or the tenure. Returns how many seconds to wait for `finished`."""
        if not self.is_here() or sys.is_finalizing():  # the thread runs no more
            self.released.is_set = True
            return 0.0
        seconds = 0.0 if self.released.is_set else _GIVE_UP_SECONDS
        seconds = self.release_seconds if self.held() else seconds
        self.released.set()
        self.decided.set()
        return seconds

    def _run(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGPIPE])  # if the program has enabled it
        _running.add(self)
        self.record.passes_to_threads = _marks.get(None) is not None  # this thread shows it
        try:
            try:
                self._obtain()
                self.record.token = self.token
                self._is_granted = True
                self.decided.set()
                self._keep()
            finally:
                self._is_granted = False
                if self.is_here():
                    self._give_back()
        except Exception as error:
            if self.decided.is_set and not self.released.is_set and self.is_here():
                _log.exception('the lock "%s" has ended by an error', self.name)
            self.failure = error
        finally:
            _running.discard(self)
            if self.released.is_set:
                _last_finish[0] = now()
            self.finished.set()
            self.decided.set()

    def _reason_of_loss(self) -> str:
        return self._trouble

    def _obtain(self) -> None:
        """Return when the lock is granted, or raise. End soon when `released` is set."""
        raise NotImplementedError

    def _deadline(self) -> float:
        """On _CLOCK: no other client gets the lock before."""
        raise NotImplementedError

    def _keep(self) -> None:
        """Return when the lock is released or lost."""
        raise NotImplementedError

    def _give_back(self) -> None:
        """Undo all that _obtain() has done, also if it has failed."""
        raise NotImplementedError
