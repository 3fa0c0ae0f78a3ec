"""Watches of a key or a prefix."""
from __future__ import annotations

import contextlib
import copy
import http.client
import math
import queue
import signal
import socket
import threading
import weakref
from typing import Any, Iterable, Iterator

from ._answers import _answer, _decode
from ._calls import _PAUSE_MAX, _PAUSE_MIN, _Call, _reason
from ._connections import _interruptible
from ._errors import _AskAgain, Compacted, Error, _Transient, _check_seconds, _log, _printable
from ._servers import _Server
from ._sockets import _Limit, _StreamResponse
from ._threads import _SIGNAL_DELAY_MAX, _WAIT_MAX, _Latch, _Thread, now
from ._values import DELETE, LIST_BEGIN, LIST_END, PUT, Event, _Json, _pair, _revision

_FAILURES = (OSError, http.client.HTTPException, _Transient)  # another attempt may succeed
_DOUBLINGS_MAX = 8

_SEARCH_KEYS = 1000  # a watch's checks search at most so many keys for each `timeout`, on average


class _Follower:
    """The thread of a watch. It hands over one page or one message at a time, and waits until the
    program has read it. A failover goes on between the program's calls.

        list --> open a stream at `_next` --> check <--> listen
         ^          ^---- it fails, or is overdue ----------|
         '--------------- a compaction, or the store has gone back or is another one

    Silence on a stream proves nothing. So a *check* reads the range linearizably at the same
    endpoint: on each new stream, and after each silent `timeout`. If a key has changed at `_next`
    or later, or the number of keys is not as delivered, the stream must soon send something. Else
    it is *overdue*. src/client/protocol/watch_client.h has the reasons, and these invariants:

    W1  `_next` passes a revision only if all changes up to it were delivered.
    W2  Only a linearizable read can show that the store has gone back.
    W3  A new stream delivers nothing before such a read has succeeded.
    W4  All pages, messages and reads that count are from one cluster.
    """

    def __init__(self, call: _Call, keys: _Json, revision: int) -> None:
        self.call = call  # without a time limit
        self.items: queue.SimpleQueue[Event | Exception | None] = queue.SimpleQueue()
        self.drained = _Latch()  # the program sets it when it finds `items` empty
        self._arrival = _Latch()  # set after each new item
        self.failure: Error | None = None  # it has ended the thread
        self.current_at = -math.inf  # the time of the last proof that no change was missing
        self._keys = keys
        self._reports_compactions = revision != 0
        self._next = revision  # the first revision that is not delivered. 0: list the keys
        self._reported = 0  # the highest revision that the store has reported
        self._cluster = 0  # the id of the store's cluster. 0: not known yet
        self._count: int | None = None  # of the keys at the revision before `_next`, if known
        self._check_at = self._search_at = 0.0
        self._overdue_at = math.inf
        self._due_revision = 0  # of the check that has set `_overdue_at`
        self._failures = 0  # streams that have failed since the last proof
        self._replacements = 0  # those among them that were overdue
        self._has_warned = False  # since the last proof

    def run(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGPIPE])  # if the program has enabled it
        try:
            while not self.call.stop.is_set:
                try:
                    if self._next == 0:
                        self._list()
                    self._follow()
                except Compacted as error:
                    self._begin_anew(error)
        except Error as error:
            self.failure = error
        except Exception as error:  # as after an answer that lacks a field
            _log.exception("the watch has ended by an error")
            self.failure = Error("store", f"the watch has ended by {error!r}")
        finally:
            self.current_at = -math.inf
            self._put(None)

    def close(self) -> None:
        if self.call.is_here():
            self.call.stop.set()
            self._put(None)

    def next_arrival(self) -> _Latch:
        """A latch that the next new item sets. The program reads `items` after this call."""
        if self._arrival.is_set:
            self._arrival = _Latch()
        return self._arrival

    def _put(self, item: Event | Exception | None) -> None:
        self.items.put(item)
        if not (arrival := self._arrival).is_set:
            arrival.set()

    def _deliver(self, items: Iterable[Event | Exception]) -> None:
        """The thread stores `drained`, then reads `items`. The program does the reverse."""
        for item in items:
            self._put(item)
        while True:
            self.drained = _Latch()
            if self.call.stop.is_set:
                raise Error("cancelled", "the watch is closed")
            if self.items.empty():
                return
            with self.call.stop.calling(self.drained.set):
                self.drained.wait()

    def _begin_anew(self, error: Compacted) -> None:
        has_lost_changes = self._next != 0
        self._next, self._reported, self._cluster, self.current_at = 0, 0, 0, -math.inf
        _log.info("the watch lists its keys anew: %s", error)
        if self._reports_compactions and has_lost_changes:
            self._deliver([error])

    def _expect_same_cluster(self, answer: _Json) -> None:
        """W4"""
        cluster = int(answer.get("header", {}).get("cluster_id", 0))
        self._cluster = self._cluster or cluster
        if cluster not in (0, self._cluster):
            raise Compacted("compacted", "the store is now that of another cluster: it was "
                            "restored or replaced, or the endpoints belong to different clusters")

    def _list(self) -> None:
        revision = count = 0
        for page in self.call.pages(self._keys):
            self._expect_same_cluster(page)
            if revision == 0:
                revision, read_at = _revision(page), now()
                self._deliver([Event(LIST_BEGIN, "", b"", revision)])
            self._deliver(Event(PUT, *_pair(item)) for item in page.get("kvs", []))
            count += len(page.get("kvs", []))
        self._next, self._reported, self._count = revision + 1, revision, count
        self._plan_search(count)
        self._mark_current(read_at)
        self._deliver([Event(LIST_END, "", b"", revision)])

    def _mark_current(self, at: float) -> None:
        self.current_at, self._overdue_at = at, math.inf
        self._failures, self._replacements, self._has_warned = 0, 0, False

    def _follow(self) -> None:
        """The end of one stream, as at a member that stops, is routine, and gets no warning."""
        endpoints, count = self.call.client._endpoints, len(self.call.client.servers)
        server = next(endpoints.each())
        while not self.call.stop.is_set:
            began = now()
            try:
                self._stream(server, self.call.step / (count if self._failures < count else 1))
            except _FAILURES as error:
                if self.call.stop.is_set or not self.call.is_here():  # the server has not failed
                    return
                is_end = (isinstance(error, _AskAgain) or
                          not isinstance(error, (socket.timeout, Error)))
                if (self._failures > 0 or not is_end) and not self._has_warned:
                    self._has_warned, self.current_at = True, -math.inf
                    _log.warning("the watch may be out of date: %s; trying again",
                                 _reason(server, error))
                if isinstance(error, Error):
                    endpoints.has_refused(server, error)
            server = endpoints.after_failure(server)
            pause = min(_PAUSE_MIN * 2 ** min(self._failures, _DOUBLINGS_MAX), _PAUSE_MAX / count)
            self._failures += 1
            self.call.stop.wait(began + pause - now())

    def _stream(self, server: _Server, seconds: float) -> None:
        """Ends only by an exception. The stream has so many seconds for each step of its start."""
        def read(response: Any) -> None:
            if response.status != 200:
                _answer(response)
            for line in self._lines(response):
                if self._receive(server, line):
                    response.stream.when_idle = when_idle
            raise ConnectionAbortedError("the member has ended the stream")

        def when_idle() -> float:
            if now() >= self._overdue_at:
                self._count, self._replacements = None, self._replacements + 1
                server.pool.dialer.distrust(connection.address)
                raise _Transient("unreachable", "its stream is silent")
            if now() >= self._check_at:
                self._check(server)
            return float(min(self._overdue_at, self._check_at) - now())

        self.call.expect_here("watch")
        self._overdue_at = math.inf
        request = {**self._keys, "start_revision": self._next, "progress_notify": True}
        connection = server.connect(seconds)
        connection.response_class = _StreamResponse
        with contextlib.closing(connection), _interruptible(connection, self.call.stop):
            self.call.client._post(connection, "/v3/watch", {"create_request": request}, read=read)

    def _lines(self, response: http.client.HTTPResponse) -> Iterator[bytes]:
        """A stream is not overdue while the parts of a long line arrive."""
        parts: list[bytes] = []
        while data := response.read1(1 << 16):
            *ends, rest = data.split(b"\n")
            for end in ends:
                line, parts = b"".join([*parts, end]), []
                yield line
            parts.append(rest)
            if rest and self._overdue_at != math.inf:
                self._overdue_at = now() + self._grace()

    def _receive(self, server: _Server, line: bytes) -> bool:
        """Returns whether the message confirms the stream. All changes of one revision are in one
        message. "created" precedes the stored changes, so its revision is no progress."""
        try:
            result = _decode(line, 200).get("result", {})
        except Error as error:
            result = {"canceled": True, "cancel_reason": str(error)}
        if (oldest := int(result.get("compact_revision", 0))) > 0:
            raise Compacted("compacted", f"the watch is at revision {self._next}, but changes "
                                         f"before revision {oldest} are no longer stored")
        if result.get("canceled"):
            # A read logs in again, or raises the refusal if that is final.
            self.call.read_at({**self._keys, "count_only": True}, server, _Limit(self.call.step))
            raise _Transient("store", _printable(result.get("cancel_reason", "it ends the stream")))
        self._expect_same_cluster(result)
        self._reported = max(self._reported, _revision(result))
        if result.get("created"):
            self._check(server)  # W3
        elif result.get("events"):
            self._deliver_changes(result["events"])
        else:  # progress. An isolated member reports it, too, so it does not delay the check
            self._next = max(self._next, _revision(result) + 1)  # W1
            if self._overdue_at != math.inf and self._next > self._due_revision:
                self._count = None
                self._mark_current(now())
        return bool(result.get("created"))

    def _deliver_changes(self, changes: list[_Json]) -> None:
        events = [Event(DELETE if one.get("type") == "DELETE" else PUT, *_pair(one["kv"]))
                  for one in changes]
        if self._count is not None:
            self._count += sum(int(one["kv"].get("version", 0)) == 1 for one in changes)
            self._count -= sum(event.kind is DELETE for event in events)
        self._next = events[-1].revision + 1  # W1
        self._mark_current(now())
        self._plan_check()
        self._deliver(events)

    def _plan_check(self) -> None:
        """A little early, so that the check ends within twice the timeout of the last proof."""
        self._check_at = now() + self.call.step * 7 / 8

    def _plan_search(self, count: int) -> None:
        self._search_at = now() + count // _SEARCH_KEYS * self.call.step

    def _grace(self) -> float:
        """How long a stream may stay silent while a change is due. Each replacement makes the
        server begin a long search or a big message again, so the time doubles."""
        return self.call.step / 4 * (1 << min(self._replacements, _DOUBLINGS_MAX))

    def _check(self, server: _Server) -> None:
        """Asks the store whether the stream has missed a change. A deletion shows in `count`, which
        covers the whole range, also if the request filters by revision."""
        began, limit = now(), _Limit(self.call.step)
        self._plan_check()
        fields: _Json = {"count_only": True}
        if self._count is not None and began >= self._search_at:
            fields = {"min_mod_revision": self._next, "limit": 1, "keys_only": True}
            self._plan_search(self._count)
        answer = self.call.read_at({**self._keys, **fields}, server, limit)
        self._expect_same_cluster(answer)
        revision, count = _revision(answer), int(answer.get("count", 0))
        if revision < self._reported:  # W2
            raise Compacted("compacted", f"the store has gone back from revision {self._reported} "
                                         f"to {revision}: it was restored, or has begun anew")
        self._reported = revision
        self.call.client._endpoints.has_answered(server)
        if revision >= self._next and self._count is None:
            self._count = self._count_delivered(server, limit, count)
            return self._check(server)
        if revision < self._next or count == self._count and not answer.get("kvs"):
            self._mark_current(began)
        elif self._overdue_at == math.inf:
            self._overdue_at, self._due_revision = now() + self._grace(), revision

    def _count_delivered(self, server: _Server, limit: _Limit, present: int) -> int:
        """After a compaction only the `present` count is left. If that is wrong, a later check
        replaces the stream, and counts again."""
        if self._next == 1:
            return 0
        try:
            body = {**self._keys, "count_only": True, "revision": self._next - 1}
            return int(self.call.read_at(body, server, limit).get("count", 0))
        except Compacted:
            return present


class Watch:
    """The events of Client.watch(), as an iterator for one thread at a time. `with` closes it.

    Each change comes once and in order, also when members fail. Within twice the client's timeout
    the watch leaves a frozen or isolated member, and a stream that does not bring the present state
    of a key. While it may be out of date, it retries, and logs a warning.

    If its next changes are compacted, the store has gone back, or another cluster answers, the
    watch lists the keys anew from LIST_BEGIN on. A watch that began at a revision raises Compacted
    before that. Any other Error is final, and each further call repeats it.
    """

    def __init__(self, follower: _Follower) -> None:
        self._follower = follower
        weakref.finalize(self, follower.close).atexit = False
        _Thread(follower.run).start()

    @property
    def in_touch(self) -> bool:
        """Has the watch had proof of being current within twice the client's timeout, and not
        warned since? It gets no proof while events are left unread. Any thread may read this."""
        call = self._follower.call
        return (call.is_here() and not call.stop.is_set and
                bool(now() < self._follower.current_at + 2 * call.step))

    def next(self, timeout: float | None = None) -> Event | None:
        """The next event, or None if none has come within `timeout` seconds. After close() this
        raises the Error "cancelled"."""
        _check_seconds("timeout", timeout)
        self._follower.call.expect_here("watch")
        follower, end = self._follower, math.inf if timeout is None else now() + float(timeout)
        is_main = threading.current_thread() is threading.main_thread()
        longest = _SIGNAL_DELAY_MAX if is_main else _WAIT_MAX  # see _Latch.wait()
        while not follower.call.stop.is_set:
            if follower.failure is not None:
                raise copy.copy(follower.failure)  # a traceback would keep this watch alive
            item = None
            with contextlib.suppress(queue.Empty):
                item = follower.items.get(timeout=max(0, min(end - now(), longest)))
            follower.call.expect_here("watch")
            if follower.items.empty():
                follower.drained.set()
            if isinstance(item, Exception):
                raise item
            if item is not None or not now() < end:
                return item
        raise Error("cancelled", "the watch is closed")

    def close(self) -> None:
        """End the watch, and the iteration. Any thread or a signal handler may call this."""
        self._follower.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        try:
            while (event := self.next()) is None:
                pass
            return event
        except Error as error:
            if error.code == "cancelled":
                raise StopIteration from None
            raise

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
