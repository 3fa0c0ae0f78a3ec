"""The calls for keys. Those of asyncio run the same functions in another thread."""
from __future__ import annotations

import math
from typing import Iterable

from ._calls import _Call
from ._durable import DurableLock
from ._errors import Compacted
from ._transactions import _guard_of, _Transaction
from ._ttl import _write_with_ttl
from ._values import (Delete, Guard, Listing, Pair, Put, _check_number, _check_prefix, _Json, _pair,
                      _range, _revision)
from ._watch import Watch, _Follower
from ._writes import _write


def _get(call: _Call, key: str | bytes) -> Pair | None:
    items = call.read(_range(key)).get("kvs")
    return _pair(items[0]) if items else None


def _list(call: _Call, prefix: str | bytes, limit: int | None) -> Listing:
    _check_number("limit", limit, 1)
    keys = _range(prefix, True)
    while True:
        listing = Listing()
        try:
            for page in call.pages(keys, limit or math.inf):
                listing.extend(map(_pair, page.get("kvs", [])))
                listing.revision = listing.revision or _revision(page)
                listing.has_more = page.get("more", False)
            return listing
        except Compacted as error:
            call.check_time(error)


def _commit(call: _Call, transaction: _Transaction) -> _Json:
    answer = (_write_with_ttl(call, transaction.body, transaction.puts_by_ttl)
              if transaction.puts_by_ttl else _write(call, transaction.body))
    if not answer.get("succeeded"):
        raise transaction.failure(answer)
    return answer


def _deleted(answer: _Json, is_prefix: bool) -> int:
    """The result of delete()."""
    (response,) = answer["responses"]
    count = int(response["response_delete_range"].get("deleted", 0))
    return count if is_prefix else count > 0


class _KeyCalls:
    """The calls of Client for keys."""

    def _begin_call(self, timeout: float | None) -> _Call:
        raise NotImplementedError

    def get(self, key: str | bytes, *, timeout: float | None = None) -> Pair | None:
        """Read a key, linearizably. None: it does not exist."""
        return _get(self._begin_call(timeout), key)

    def list(self, prefix: str | bytes, *, limit: int | None = None,
             timeout: float | None = None) -> Listing:
        """Read the keys that begin with `prefix`, or the first `limit` of them, at one revision."""
        return _list(self._begin_call(timeout), prefix, limit)

    def put(self, key: str | bytes, value: str | bytes, *, if_revision: int | None = None,
            guard: Guard | DurableLock | None = None, ends_with_guard: bool = False,
            ttl: float | None = None, timeout: float | None = None) -> int:
        """Set a key, and return its new revision.

        if_revision      raise Conflict unless the key has this revision, or is MISSING
        guard            raise LockLost unless this grant of a lock still holds. It is a Guard, or
                         a lock that guard() accepts
        ends_with_guard  the key is deleted when the guard's lock is released or expires.
                         Each later put of the key must repeat this, or the key stays for ever
        ttl              the key is deleted after so many seconds, rounded up to whole ones
        """
        put = Put(key, value, if_revision, ends_with_guard, ttl)
        return self.write([put], guard, timeout=timeout)

    def delete(self, key: str | bytes, *, prefix: bool = False, if_revision: int | None = None,
               guard: Guard | DurableLock | None = None, timeout: float | None = None) -> int:
        """Delete a key, and return whether it has existed. With `prefix`, delete all keys that
        begin with it, and return their number. The other options are those of put()."""
        transaction = _Transaction([Delete(key, if_revision, prefix)], guard)
        return _deleted(_commit(self._begin_call(timeout), transaction), prefix)

    def write(self, writes: Iterable[Put | Delete], guard: Guard | DurableLock | None = None, *,
              timeout: float | None = None) -> int:
        """Make all of these writes, or none. Returns the store's revision after them."""
        transaction = _Transaction(writes, guard)
        return _revision(_commit(self._begin_call(timeout), transaction))

    def guard(self, lock: DurableLock) -> Guard:
        """The caller's grant of a durable lock, for `guard=`. It never stands for a later grant.
        The store checks it in the transaction of each write. Raises LockLost if it is over.

        `lock` is the handle of a `with` block, or a lock that this thread or task has acquired or
        inherited. Any other caller gets a ValueError."""
        return _guard_of(lock)

    def watch(self, key: str | bytes, *, prefix: bool = False,
              revision: int | None = None) -> Watch:
        """Watch a key, or with `prefix` all keys that begin with it. The watch lists the present
        keys, and then reports each later change. With `revision` it reports the changes from that
        revision on instead. This call does not wait: the watch raises the cluster's errors."""
        _check_number("revision", revision, 0)
        _check_prefix(prefix)
        return Watch(_Follower(self._begin_call(math.inf), _range(key, prefix), revision or 0))
