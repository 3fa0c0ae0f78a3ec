"""A leadership is two plain locks of one name. That of the table "leader" has the fencing token.
That of the first table excludes lock() and durable_lock(), and can be shared with a nested lock().

    waits for "leader" --granted--> tries the first table --granted--> leads
        ^                              | must wait: releases "leader"     ^
        |                              v                                  |
        |                           waits for the first table             | granted
        |                              | granted                          |
        '--releases the other lock-- waits again for "leader" ------------'
           after _ONE_LOCK_SECONDS

1. The program leads only while both locks are held. The loss of one ends the other.
2. A claim with only one lock does not wait for long. The holder of the other lock may need this
   one for a nested lock() or lead(), and the two would wait for each other.
3. All waits end at the claim's one time limit, and _give_back() ends both locks in each state.
"""
from __future__ import annotations

import contextlib
import itertools
import logging
import math
from typing import TYPE_CHECKING, Any, Callable

from ._answers import _Settings, _with_query
from ._errors import Error
from ._plain import _LockClaim
from ._threads import _Latch, _Thread, now

if TYPE_CHECKING:
    from ._client import Client
    from ._holding import Holding

_LEADER_TABLE = "leader"
_ONE_LOCK_SECONDS = 4.0
_POLL_SECONDS = 0.01


def _wait_for_either(one: _Latch, other: _Latch, timeout: float | None = None) -> bool:
    woken = _Latch()
    with one.calling(woken.set), other.calling(woken.set):
        return woken.wait(timeout)


def _leader_lease_time(settings: _Settings) -> float:
    return dict(zip(settings.tables, settings.lease_times)).get(_LEADER_TABLE, math.inf)


def _is_one_leader(clients: dict[str, Any], settings: _Settings) -> bool:
    """`clients` has the `holder` of /v1/who for each table in which the name is locked. The rule is
    that of src/client/locks/leader_locks.h."""
    if not settings.tables or len({settings.tables[0], _LEADER_TABLE} & clients.keys()) != 2:
        return False
    first, leader = clients[settings.tables[0]], clients[_LEADER_TABLE]
    return bool(first.get("label") == leader.get("label") and
                first.get("remaining_ms", 0) / 1000 <= _leader_lease_time(settings))


class _NestingClaim(_LockClaim):
    """A plain lock. If lock() and lead() are nested, the inner claim *borrows* the lock that the
    outer one has in the first table. Borrowers take turns, and send no request.

    A borrower sets `_lender`, and then calls the lender's held(). A lender ends held(), and then
    reads `_lender`. So it leaves a borrowed lock to expire, or the borrower does not use it."""

    def __init__(self, client: Client, body: dict[str, Any], wait: float | None,
                 on_lost: Callable[[Holding], Any] | None) -> None:
        super().__init__(client, body, wait, on_lost)
        self._outer: _NestingClaim | None = None  # it has this claim among its borrowers
        self._lender: _NestingClaim | None = None  # the same, when this claim's turn has come
        self._borrowers: list[_NestingClaim] = []  # the oldest first

    def _obtain(self) -> None:
        self._outer = self._find_outer()
        if self._outer is None or not self._borrow(self._outer):
            super()._obtain()

    def _find_outer(self) -> _NestingClaim | None:
        """A common endpoint shows that both claims are of one cluster."""
        own = {server.endpoint for server in self._client.servers}
        for outer in (one.record.claim() for one in self._outer_locks if one.record is not None):
            if (isinstance(outer, _NestingClaim) and outer._lender is None and
                    isinstance(outer, _FirstTableClaim) != isinstance(self, _FirstTableClaim) and
                    len({outer.table, self.table} - {None}) == 1 and
                    any(server.endpoint in own for server in outer._client.servers)):
                return outer
        return None

    def _borrow(self, lender: _NestingClaim) -> bool:
        """Returns False if the lender's lock has ended."""
        lender._borrowers.append(self)
        for earlier in itertools.takewhile(lambda one: one is not self, lender._borrowers[:]):
            if not _wait_for_either(earlier.finished, self.released, self._wait_until - now()):
                raise self._taken(f'"{self.name}" is locked by another thread or task')
            self._stop_if_released()
        self._lender = lender
        if not lender.held():
            self._lender = None
            return False
        self.token, self._margin = lender.token, lender._margin
        return True

    def held(self, seconds: float = 0.0) -> bool:
        if self._lender is not None:
            self._lender.held(seconds)  # it renews in time for such steps
        return super().held(seconds)

    def _deadline(self) -> float:
        return self._until if self._lender is None else self._lender._until

    def _reason_of_loss(self) -> str:
        if self._lender is None:
            return self._trouble
        return "its outer lock was released" if self._lender.released.is_set else \
            self._lender._trouble

    def _try_renewal(self) -> bool:
        return self._lender is None and super()._try_renewal()

    def _give_back(self) -> None:
        if any(one._lender is self and not one.released.is_set for one in self._borrowers[:]):
            self._id, self._waits = None, []
        if self._outer is not None:
            with contextlib.suppress(ValueError):  # it has left before
                self._outer._borrowers.remove(self)
        super()._give_back()


class _FirstTableClaim(_NestingClaim):
    """A leader's lock in the first table. It has its own thread."""

    LOSS_LEVEL = logging.DEBUG  # the leader reports it
    _may_join = False  # after a crash, its key in the durable queue would delay the next leader

    def _warn_of_long_ttl(self) -> None:
        """The program has not chosen it."""

    def must_wait(self) -> bool:
        return self._is_queued() or self._has_met_other_kind


class _LeaderClaim(_LockClaim):
    """A leadership. The claim's own lock is that of the table "leader"."""

    _may_join = False
    first: _FirstTableClaim | None = None

    def _ask(self) -> None:
        self._learn_settings(self._waiting_step())
        if not self._settings.tables:  # a proxy may not pass the status on
            who, _ = self._call(_with_query("/v1/who", name=self.name), None, self._waiting_step())
            self._settings = _Settings(tables=(who["table"],))
        super()._ask()

    def _obtain(self) -> None:
        super()._obtain()
        table = self._settings.tables[0]
        if table == self.table or any(one.record is None and one.table == table
                                      for one in self._outer_locks):  # of `tenure lock`
            return
        while not self._try_first_table(first := self._claim_first_table(table)):
            if now() >= self._wait_until:
                raise Error("slow", f'the lock "{self.name}" has ended before it could be used')
            super()._give_back()
            _wait_for_either(first.decided, self.released)
            self._raise_failure_of(first)
            if not self._obtain_soon():
                self._give_back()
                super()._obtain()
        self._margin = min(self._margin, first._margin)

    def _claim_first_table(self, table: str) -> _FirstTableClaim:
        if self.first is not None and self.first.held():
            return self.first
        self._release_first_table()
        ttl = min(self._ttl, _leader_lease_time(self._settings))
        wait = 0 if self._tries_once else max(self._wait_until - now(), 0.001)
        first = self.first = _FirstTableClaim(
            self._client, {**self._body, "table": table, "ttl_ms": round(ttl * 1000)}, wait, None)
        first._outer_locks, first._outer_tables = self._outer_locks, self._outer_tables
        _Thread(first._run).start()
        return first

    def _try_first_table(self, first: _FirstTableClaim) -> bool:
        """Returns whether both locks are held. The claim renews its own lock meanwhile."""
        end = now() + _ONE_LOCK_SECONDS
        while not first.decided.wait(_POLL_SECONDS):
            self._stop_if_released()
            if now() < self._wait_until and (first.must_wait() or now() >= end):
                return False
            if self._renew_at <= now() < self._until and not self._try_renewal():
                self._until = 0.0
        self._raise_failure_of(first)
        return self._has_time_to_work() and first.held()

    def _raise_failure_of(self, first: _FirstTableClaim) -> None:
        self._stop_if_released()
        if first.failure is not None:
            raise first.failure

    def _obtain_soon(self) -> bool:
        """A failure that lasts ends the next wait, too."""
        limit = self._wait_until
        self._wait_until = min(limit, now() + _ONE_LOCK_SECONDS)
        try:
            super()._obtain()
            return True
        except Error:
            if self._wait_until == limit:
                raise
            return False
        finally:
            self._wait_until = limit

    def held(self, seconds: float = 0.0) -> bool:
        if self.first is not None:
            self.first.held(seconds)  # it renews in time for such steps
        return super().held(seconds)

    def _deadline(self) -> float:
        if self.first is None:
            return self._until
        return min(self._until, self.first._deadline() if self.first._is_granted else 0.0)

    def _reason_of_loss(self) -> str:
        if self.first is not None and self.first._deadline() < self._until:
            return self.first._reason_of_loss()
        return self._trouble

    def _release_first_table(self) -> None:
        if self.first is not None:
            self.first.finished.wait(self.first.release())

    def _give_back(self) -> None:
        """In this order, the next leader finds both locks free."""
        self._release_first_table()
        super()._give_back()
