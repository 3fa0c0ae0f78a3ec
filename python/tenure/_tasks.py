"""The calls that the tasks of one event loop make to one group of tenure.node.

Up to _CALLS_MAX of them run at once. Further ones wait in order, each until its own deadline.
All waits share one timer, and all results one wake-up of the loop, so that a burst is cheap.
Only wake() may be called by other threads. It waits for nothing, and runs no code of the program.
"""
from __future__ import annotations

import asyncio
import collections
import contextlib
import math

from ._errors import Error
from ._threads import _WAIT_MAX, now
from ._waiting import _resolve

_CALLS_MAX = 64  # each proposal among them needs a once-only id, and each read a thread
_TIMER_SECONDS_MIN = 0.01  # between two searches for deadlines that have passed


class _Tasks:
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._running = 0
        self._queued: collections.OrderedDict[asyncio.Future[None], None] = \
            collections.OrderedDict()
        self._deadlines: dict[asyncio.Future[None], float] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self._woken: collections.deque[asyncio.Future[None]] = collections.deque()
        self._is_scheduled = False  # the loop will call _resolve_woken()

    async def enter(self, until: float) -> None:
        """Wait until a call may run. Unless this raises an exception, call leave() afterwards."""
        if self._running < _CALLS_MAX:
            self._running += 1
            return
        turn = self.loop.create_future()
        self._queued[turn] = None
        try:
            await self.wait(turn, until)
            if turn in self._queued:
                raise Error("TN_ERROR_TIMEOUT", "the time limit passed while the call waited for "
                            "earlier ones, so it has no effect. Give it more time, or start fewer")
        except BaseException:
            if turn in self._queued:
                del self._queued[turn]
            else:  # leave() has chosen this call before the task learnt of its cancellation
                self.leave()
            raise

    def leave(self) -> None:
        if not self._queued:
            self._running -= 1
        elif not self.loop.is_closed():  # else Python is freeing a task that has never ended
            _resolve(self._queued.popitem(last=False)[0])

    async def wait(self, future: asyncio.Future[None], until: float) -> None:
        """Wait for the future, and resolve it at the deadline."""
        self._deadlines[future] = until
        try:
            if until < self._timer_at:
                self._set_timer(until)
            await future
        finally:
            del self._deadlines[future]
            if not self._deadlines:
                self._set_timer(math.inf)

    def wake(self, future: asyncio.Future[None]) -> None:
        """This adds the future, then reads `_is_scheduled`. The loop clears that, then takes the
        futures. So none is left behind."""
        self._woken.append(future)
        if not self._is_scheduled:
            self._is_scheduled = True
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self.loop.call_soon_threadsafe(self._resolve_woken)

    def _resolve_woken(self) -> None:
        self._is_scheduled = False
        while self._woken:
            _resolve(self._woken.popleft())

    def _set_timer(self, until: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._timer_at = None, until
        if until < math.inf:
            self._timer = self.loop.call_later(min(until - now(), _WAIT_MAX), self._expire)

    def _expire(self) -> None:
        moment, earliest = now(), math.inf
        for future, until in list(self._deadlines.items()):
            if until <= moment:
                _resolve(future)
            elif until < earliest:
                earliest = until
        self._set_timer(max(earliest, now() + _TIMER_SECONDS_MIN))
