"""Watches of a key or a prefix."""
from __future__ import annotations

import ctypes
import math
import threading

from ._access import _Access
from ._errors import Error, _check_seconds, _log
from ._native import (_COMPACTED, _SIZES, _TIMEOUT, _WHY_BYTES, _api, _CallPointer, _failure, _Kind,
                      _Operation, _Result, _WatchEvent, _WatchPointer, _Why)
from ._threads import now
from ._values import (PUT, Event, Kind, Pair, _bytes, _check_number, _check_prefix, _EventWithMore,
                      _fields)
from ._waiting import _BLOCKING, _Call, _run, _Waiter

_KINDS = {kind.value: kind for kind in Kind}


class _Stream:
    """A watch of the library. A reader keeps `_watch` alive while it uses the watch."""

    def __init__(self, access: _Access, key: str | bytes, prefix: bool,
                 revision: int | None) -> None:
        _check_number("revision", revision, 0)
        _check_prefix(prefix)
        key = _bytes("key", key)
        operation = _Operation(_Kind.WATCH, key=key, key_bytes=len(key), is_prefix=prefix,
                               revision=revision or 0, timeout_ns=access.limit_ns(None))
        client, call, why = access.handle(), _CallPointer(), _Why()
        if error := _api().client_call_sized(_SIZES, client.pointer, operation, None,
                                             ctypes.byref(call), why, _WHY_BYTES):
            raise _failure(error, why.value)
        result = _Result.from_address(_api().call_result(call))
        result.call = call
        if result.error:
            raise result.failure()
        watch = _WatchPointer()  # the call is larger than the watch, and is not kept
        result.watch, watch.value = None, result.watch
        self._watch: _WatchPointer | None = watch
        self._client = client
        self._reports_compactions = bool(revision)
        self._reading = threading.RLock()  # the library frees an event at the next read
        # While this is set, each PUT goes into it. Only the last that is ready is returned.
        self.listed: dict[str, Pair] | None = None
        client.process.start_reporter()

    def is_in_touch(self) -> bool:
        return bool(_api().watch_in_touch(self._watch))

    def close(self) -> None:
        watch, self._watch = self._watch, None
        _api().watch_cancel(watch)

    async def next(self, waiter: _Waiter, timeout: float | None) -> Event | None:
        _check_seconds("timeout", timeout)
        end = math.inf if timeout is None else now() + float(timeout)
        while (event := self.read()) is None and (left := end - now()) > 0:
            await self.await_event(waiter).end_within(left)
        return event

    async def next_until_closed(self, waiter: _Waiter) -> Event | None:
        try:
            return await self.next(waiter, None)
        except Error as error:
            if error.code != "cancelled":
                raise
            return None

    def await_event(self, waiter: _Waiter) -> _Call:
        """A call that ends when read() may have a result."""
        watch = self._open_watch()  # another thread's close() must not free it before the call
        return _Call(self._client, waiter, _Operation(_Kind.AWAIT_WATCH, watch=watch))

    def _open_watch(self) -> _WatchPointer:
        if (watch := self._watch) is None:
            raise Error("cancelled", "the watch is closed")
        return watch

    def read(self) -> Event | None:
        """None: no event is ready."""
        watch, address, text = self._open_watch(), ctypes.c_void_p(), _Why()
        self._client.process.expect_here("watch")
        with self._reading:
            listed, kind = self.listed, None
            while not (error := _api().watch_next(watch, 0, address, text, _WHY_BYTES)):
                event = _WatchEvent.from_address(address.value or 0)
                kind, fields, more = _KINDS[event.kind], _fields(event.pair), event.more
                if listed is None or kind is not PUT:
                    break
                listed[fields[0]] = Pair._make(fields)
            if kind is not None and error in (0, _TIMEOUT):
                return tuple.__new__(_EventWithMore if more else Event, (kind, *fields))
            if error == _TIMEOUT:
                return None
            why, code = text.value, _api().watch_code(watch)
        if error == _COMPACTED:
            _log.info("the watch lists its keys anew: %s", why.decode(errors="replace"))
            if not self._reports_compactions:
                return None
        del watch  # a traceback must not keep it
        raise _failure(error, why, code)


class Watch:
    """The events of Client.watch(), as an iterator for one thread at a time. `with` closes it.

    Each change comes once and in order, also when members fail. Within twice the client's timeout
    the watch leaves a frozen or isolated member, and a stream that does not bring the present state
    of a key. While it may be out of date, it retries, and logs a warning.

    If its next changes are compacted, the store has gone back, or another cluster answers, the
    watch lists the keys anew from LIST_BEGIN on. A watch that began at a revision raises Compacted
    before that. Any other Error is final, and each further call repeats it.
    """

    def __init__(self, stream: _Stream) -> None:
        self._stream = stream

    @property
    def in_touch(self) -> bool:
        """Is the reader up to date? This is false at most twice the client's timeout after a change
        that is still unread, or after the loss of the cluster. Any thread may read it."""
        return self._stream.is_in_touch()

    def next(self, timeout: float | None = None) -> Event | None:
        """The next event, or None if none has come within `timeout` seconds. After close() this
        raises the Error "cancelled"."""
        _check_seconds("timeout", timeout)
        # An event that is ready needs no coroutine.
        return self._stream.read() or _run(self._stream.next(_BLOCKING, timeout))

    def close(self) -> None:
        """End the watch, and the iteration. Any thread or a signal handler may call this."""
        self._stream.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        try:
            event = self._stream.read() or _run(self._stream.next(_BLOCKING, None))
        except Error as error:
            if error.code != "cancelled":
                raise
            event = None
        if event is None:
            raise StopIteration
        return event

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
