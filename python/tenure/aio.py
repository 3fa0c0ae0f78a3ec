"""The client for asyncio.

    async with tenure.aio.Client("db1:2379,db2:2379,db3:2379") as client:
        async with client.durable_lock("report") as lock:
            await client.put("reports/latest", "done", guard=lock)
        async for event in client.watch("reports/", prefix=True):
            print(event.kind, event.key, event.text)

Each call runs the code of tenure.Client in a thread of this package, which is not of the loop's
executor. Cancelling a task cuts the connection of its call. After that nothing more is sent, but a
write that was already sent may have been done.
"""
from __future__ import annotations

import builtins
import math
from typing import Any, Callable, Iterable, TypeVar

from . import _client, _keys, _watch
from ._calls import _Call
from ._durable import DurableLock
from ._environment import _options_of_environment
from ._errors import Error, _check_seconds
from ._plain import Lock
from ._queue import Holder
from ._registration import _Keeper
from ._threads import _GIVE_UP_SECONDS, _WAIT_MAX, now
from ._transactions import _Transaction
from ._values import Delete, Event, Guard, Listing, Pair, Put, _revision
from ._workers import _in_worker

__all__ = ["Client", "Registration", "Watch"]

_Result = TypeVar("_Result")
_Lock = TypeVar("_Lock", Lock, DurableLock)


def _for_tasks(lock: _Lock) -> _Lock:
    lock._is_for_tasks = True
    return lock


class Client:
    """tenure.Client, with `await` for each call that waits. Locks are for `async with`. The tasks
    of any number of event loops may use it."""

    def __init__(self, endpoints: str = "127.0.0.1:2379", **options: Any) -> None:
        self._client = _client.Client(endpoints, **options)

    @classmethod
    def from_environment(cls, **options: Any) -> Client:
        return cls(**_options_of_environment(options))

    @property
    def timeout(self) -> float:
        return float(self._client.timeout)

    async def close(self) -> None:
        self._client.close()

    async def __aenter__(self) -> Client:
        self._client.__enter__()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def lock(self, name: str, **options: Any) -> Lock:
        lock: Lock = self._client.lock(name, **options)
        return _for_tasks(lock)

    def lead(self, name: str, **options: Any) -> Lock:
        lock: Lock = self._client.lead(name, **options)
        return _for_tasks(lock)

    def durable_lock(self, name: str, **options: Any) -> DurableLock:
        return _for_tasks(self._client.durable_lock(name, **options))

    async def register(self, key: str | bytes, value: str | bytes, *, ttl: float = 10,
                       timeout: float | None = None) -> Registration:
        """If the task is cancelled, a key that was already written is removed."""
        keeper = _Keeper(self._client, key, value, ttl, timeout)
        try:
            keeper.start()
            await keeper.started.wait_async()
            keeper.expect_started()
            return Registration(keeper)
        except BaseException as reason:
            seconds = min(keeper.close(), _GIVE_UP_SECONDS)
            if not isinstance(reason, GeneratorExit):  # a closed coroutine can't wait
                await keeper.finished.wait_async(seconds)
            raise

    async def who(self, name: str, *, table: str | None = None) -> builtins.list[Holder]:
        self._client._expect_open()
        return await _in_worker(lambda stop: self._client._who(name, table, stop))

    async def get(self, key: str | bytes, *, timeout: float | None = None) -> Pair | None:
        return await self._call(timeout, _keys._get, key)

    async def list(self, prefix: str | bytes, *, limit: int | None = None,
                   timeout: float | None = None) -> Listing:
        return await self._call(timeout, _keys._list, prefix, limit)

    async def put(self, key: str | bytes, value: str | bytes, *, if_revision: int | None = None,
                  guard: Guard | DurableLock | None = None, ends_with_guard: bool = False,
                  ttl: float | None = None, timeout: float | None = None) -> int:
        put = Put(key, value, if_revision, ends_with_guard, ttl)
        return await self.write([put], guard, timeout=timeout)

    async def delete(self, key: str | bytes, *, prefix: bool = False,
                     if_revision: int | None = None, guard: Guard | DurableLock | None = None,
                     timeout: float | None = None) -> int:
        transaction = _Transaction([Delete(key, if_revision, prefix)], guard)
        return _keys._deleted(await self._call(timeout, _keys._commit, transaction), prefix)

    async def write(self, writes: Iterable[Put | Delete], guard: Guard | DurableLock | None = None,
                    *, timeout: float | None = None) -> int:
        transaction = _Transaction(writes, guard)  # here, because the grant is that of this task
        return _revision(await self._call(timeout, _keys._commit, transaction))

    def guard(self, lock: DurableLock) -> Guard:
        return self._client.guard(lock)

    def watch(self, key: str | bytes, *, prefix: bool = False,
              revision: int | None = None) -> Watch:
        return Watch(self._client.watch(key, prefix=prefix, revision=revision))

    async def _call(self, timeout: float | None, function: Callable[..., _Result],
                    *arguments: Any) -> _Result:
        """The time counts from when a thread has the call, so a burst of calls does not fail."""
        self._client._expect_open()
        return await _in_worker(
            lambda stop: function(_Call(self._client, timeout, stop), *arguments))


class Registration:
    """tenure.Registration, for `async with`. Its thread also renews it while the event loop is
    blocked, and completes an update or a close whose task is cancelled."""

    def __init__(self, keeper: _Keeper) -> None:
        self._keeper = keeper

    @property
    def registered(self) -> bool:
        return self._keeper.is_registered()

    async def update(self, value: str | bytes) -> None:
        tried, seconds = self._keeper.update(value)
        await tried.wait_async(seconds)

    async def close(self) -> None:
        await self._keeper.finished.wait_async(self._keeper.close())

    async def __aenter__(self) -> Registration:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is GeneratorExit:  # a closed coroutine can't wait
            self._keeper.close()
        else:
            await self.close()


class Watch:
    """tenure.Watch, for `async for` and `async with`. A cancelled wait loses no event."""

    def __init__(self, watch: _watch.Watch) -> None:
        self._watch = watch

    @property
    def in_touch(self) -> bool:
        return self._watch.in_touch

    async def next(self, timeout: float | None = None) -> Event | None:
        """The next event, or None if none has come within `timeout` seconds."""
        _check_seconds("timeout", timeout)
        end = math.inf if timeout is None else now() + float(timeout)
        while True:
            arrival = self._watch._follower.next_arrival()
            event = self._watch.next(0)
            if event is not None or not now() < end:
                return event
            await arrival.wait_async(min(end - now(), _WAIT_MAX))

    async def close(self) -> None:
        self._watch.close()

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> Event:
        try:
            while (event := await self.next()) is None:
                pass
            return event
        except Error as error:
            if error.code == "cancelled":
                raise StopAsyncIteration from None
            raise

    async def __aenter__(self) -> Watch:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
