"""A leadership is two plain locks of one name. That of the table "leader" has the fencing token.
That of the first table excludes lock() and durable_lock(), and can be shared with a nested lock().

    waits for "leader" --granted--> tries the first table --granted--> leads
        ^                              | taken: releases "leader"         ^
        |                              v                                  |
        |                           waits for the first table             | granted
        |                              | granted                          |
        '--releases the other lock-- waits again for "leader" ------------'
           after _ONE_LOCK_SECONDS

1. The program leads only while both locks are held. The loss of one ends the other.
2. A claim with only one lock does not wait for long. The holder of the other lock may need this
   one for a nested lock() or lead(), and the two would wait for each other.
3. All waits end at the claim's one time limit.
"""
from __future__ import annotations

import math
from typing import NamedTuple

from ._errors import Error
from ._locks import _ClientClaim, _Grant
from ._native import _duration, _Kind, _LockTable, _Operation
from ._threads import now
from ._waiting import _Waiter

_LEADER_TABLE = "leader"
_ONE_LOCK_SECONDS = 4.0


class _Tables(NamedTuple):
    first: str
    needs_first: bool  # it is not "leader", and no `tenure lock` holds the name there for us
    lease_seconds: float  # the shorter one of the two tables. 0: not known


class _LeaderClaim(_ClientClaim):
    async def _take_all(self, waiter: _Waiter) -> _Grant:
        tables = await self._read_tables(waiter)
        while True:
            leader = await self._take(waiter, self._options, math.inf)
            if leader is not None and tables.needs_first:
                leader = await self._add_first_table(waiter, tables, leader)
            if leader is not None and self._deadline() > now():
                self.first_table = tables.first if tables.needs_first else None
                return leader
            await self._step_back(waiter)

    async def _read_tables(self, waiter: _Waiter) -> _Tables:
        operation = _Operation(_Kind.TABLES, timeout_ns=self._wait_ns(math.inf))
        result = await self._perform(waiter, operation)
        if result.error:
            raise result.failure()
        first = table = _LockTable.from_address(result.table)
        while table.next and table.name.decode() != _LEADER_TABLE:
            table = _LockTable.from_address(table.next)
        name = first.name.decode()
        return _Tables(name, name != _LEADER_TABLE and not first.has_outer,
                       min(first.lease_ns, table.lease_ns) / 1e9)

    async def _add_first_table(self, waiter: _Waiter, tables: _Tables,
                               leader: _Grant) -> _Grant | None:
        """Returns the grant of "leader", which may be a new one. None: begin again."""
        seconds = tables.lease_seconds or max(leader.deadline() - now(), 0.01)
        if (ttl := self._options["ttl"]) is not None:
            seconds = min(seconds, int(ttl.rstrip("ms")) / 1000)
        options = {**self._options, "table": None, "ttl": _duration(seconds)}
        lenders = [one for one in self._outer if not isinstance(one, _LeaderClaim)]
        # In the members' restart wait a try takes the client's timeout, which may pass the limit.
        try_seconds = 0 if self._wait_until - now() > self._access.step else 1
        if (await self._borrow(waiter, lenders, (None, tables.first)) or
                await self._take(waiter, options, try_seconds)):
            return leader
        await self._step_back(waiter)
        if await self._take(waiter, options, math.inf) is None:
            return None
        return await self._take(waiter, self._options, _ONE_LOCK_SECONDS)

    async def _step_back(self, waiter: _Waiter) -> None:
        self._leave_grants(waiter)
        await self.finish(waiter)
        if self.released.is_set or self._tries_once:
            raise Error("slow", f'the lock "{self.name}" has ended before it could be used')
