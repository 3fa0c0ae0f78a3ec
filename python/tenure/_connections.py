"""The connections to one endpoint.

Each endpoint has a _Pool of idle connections, and a _Dialer that makes new ones. A lookup or a
handshake outlives the call that has begun it. A new lock and who() wait for one of a few
handshakes (_Pool.borrow). Renewals, adoptions and releases connect at once (_Server.connect).
"""
from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401 (a child hangs if it is forked while a thread imports this)
import http.client
import math
import socket
import threading
import weakref
from typing import Any, Callable, Iterator

from ._dialer import _HANDSHAKES_MAX, _Dialer, _Handshake, _pop_all
from ._errors import Error
from ._sockets import _Limit
from ._threads import _Latch, _OfProcess, _exiting, now

_IDLE_MAX = 128  # a client keeps so many connections to a server between its calls
_IDLE_SECONDS = 50.0  # and uses one for so long. A member closes it after 60 s


class _Connection(http.client.HTTPConnection, _OfProcess):
    """Proxies in the environment are not used. Silence or an overloaded server makes the client
    distrust the address, and its idle connections."""

    def __init__(self, dialer: _Dialer, timeout: float) -> None:
        super().__init__(dialer.host, dialer.port, timeout)
        _OfProcess.__init__(self)
        if dialer.tls is not None:
            self.default_port = http.client.HTTPS_PORT
        self.address: tuple = ()
        self.limit: _Limit | None = None  # of all steps together. None: each has the timeout
        self._parts: list[bytes] = []  # of the request that is being made
        self._dialer = dialer

    def connect(self) -> None:
        self._dialer.resolve(self.timeout)
        self.attach(self._dialer.dial(self.timeout))

    def attach(self, handshake: _Handshake) -> None:
        if not self.is_here():  # the parent makes this connection, too, and sends its request
            handshake.sock.close()
            self.expect_here("call")
        self.sock, self.address = handshake.sock, handshake.address
        self.sock.settimeout(self.timeout)

    def request(self, *arguments: Any, **options: Any) -> None:
        """The head and the body go in one system call."""
        try:
            super().request(*arguments, **options)
            if self.sock is None:
                self.connect()
            self.sock.begin_step(self.limit)
            super().send(b"".join(self._parts))
        finally:
            self._parts.clear()

    def putrequest(self, *arguments: Any, **options: Any) -> None:
        """No web page can send this header, so a member accepts the request under any name."""
        super().putrequest(*arguments, **options)
        self.putheader("Sec-Tenure-Client", "1")

    def send(self, data: Any) -> None:
        self._parts.append(data)

    def getresponse(self) -> http.client.HTTPResponse:
        self.sock.begin_step(self.limit)
        try:
            response = super().getresponse()
        except socket.timeout:
            self._dialer.distrust(self.address)
            raise
        if response.status in (429, 502, 503):
            self._dialer.distrust(self.address)
        return response


class _Pool(_OfProcess):
    """The idle connections to one server, the oldest first. None has a request outstanding."""

    def __init__(self, dialer: _Dialer) -> None:
        super().__init__()
        self.dialer = dialer
        self._is_closed = False
        self._idle: list[tuple[_Connection, float]] = []  # and since when
        self._changed = threading.Condition()  # guards _idle and the next two
        self._handshakes = 0  # that borrow() runs now
        self._connected_at = -math.inf  # when the last of them has succeeded
        weakref.finalize(self, self._close, self._idle, self.dialer.unfinished)

    def __reduce__(self) -> tuple:
        """The pickled copy of a client has no connections."""
        return _Pool, (_Dialer(self.dialer.host, self.dialer.port, self.dialer.tls),)

    def put(self, connection: _Connection) -> None:
        with self._changed:
            if (connection.sock is None or not connection.is_here() or
                    len(self._idle) >= _IDLE_MAX or self._is_closed or _exiting.is_set):
                connection.close()
            else:
                self._idle.append((connection, now()))
                self._changed.notify()

    def close(self) -> None:
        """Keep no connection from now on. borrow() still makes new ones."""
        with self._changed:
            self._is_closed = True
            self._close(self._idle, self.dialer.unfinished)

    def retire(self) -> None:
        """Close the connections that are too old, or were idle during a fault of their address."""
        def is_usable(connection: _Connection, since: float) -> bool:
            return since > max(now() - _IDLE_SECONDS,
                               self.dialer.distrusted_at.get(connection.address, -math.inf))

        with self._changed:
            for one in [one for one in self._idle if not is_usable(*one)]:
                self._idle.remove(one)
                one[0].close()

    def take(self) -> tuple[_Connection, float] | None:
        """The latest connection that is still open and has the present certificates, and its idle
        seconds. Input on an idle connection can only be its end."""
        context = self.dialer.tls and self.dialer.tls.context()
        with self._changed:
            self.retire()
            for connection, since in _pop_all(self._idle):
                if not connection.sock.has_input() and (
                        context is None or connection.sock.context is context):
                    return connection, now() - since
                connection.close()
        return None

    def borrow(self, timeout: float, lookup_seconds: float) -> tuple[_Connection, float]:
        """As take(), or else a new connection. Only a few handshakes run at once. The wait for
        them does not count towards the timeout while they succeed."""
        if taken := self.take():
            return taken
        self.dialer.resolve(lookup_seconds)
        began = now()

        def time_left() -> float:
            return max(began, self._connected_at) + timeout - now()

        with self._changed:
            while not (taken := self.take()) and self._handshakes >= _HANDSHAKES_MAX:
                if time_left() <= 0:
                    raise socket.timeout("timed out")
                self._changed.wait(time_left())
            if taken:
                self._changed.notify()  # it may have been woken for a handshake
                return taken
            self._handshakes += 1
        try:
            connection = _Connection(self.dialer, timeout)
            connection.attach(self.dialer.dial(time_left(), may_continue=True))
            self._connected_at = now()
            return connection, 0.0
        finally:
            with self._changed:
                self._handshakes -= 1
                self._changed.notify()

    @staticmethod
    def _close(idle: list[tuple[_Connection, float]], unfinished: list[_Handshake]) -> None:
        for connection, _ in _pop_all(idle):
            connection.close()
        for handshake in _pop_all(unfinished):
            handshake.sock.close()


def _connect(connection: http.client.HTTPConnection, timeout: float) -> None:
    """Make the connection unless it is open, and set the time limit of its steps."""
    connection.timeout = timeout
    if connection.sock is None:
        connection.connect()
    connection.sock.settimeout(timeout)


@contextlib.contextmanager
def _interruptible(connection: http.client.HTTPConnection, stop: _Latch) -> Iterator[None]:
    """Connect, and let `stop` end the calls on this connection."""
    if connection.sock is None:
        connection.connect()
    sock, mutex = connection.sock, threading.RLock()
    users = [sock.keep_open()]  # so that no other file gets the descriptor's number

    def shut_down() -> None:
        with mutex, contextlib.suppress(OSError):
            if users:  # else another claim may have the connection by now
                sock.shut_down()

    try:
        with stop.calling(shut_down):
            yield
    finally:
        with mutex:
            sock.close(users.pop())


def _expect_not_cancelled(stop: _Latch) -> None:
    if stop.is_set:
        raise Error("cancelled", "the call was cancelled") from None


def _cancellable(step: Callable[..., Any], connection: _Connection,
                 stop: _Latch | None) -> Callable[..., Any]:
    """The step sends nothing on that connection once `stop` is set. It then raises the Error
    "cancelled", because the server has not failed."""
    if stop is None:
        return step

    def run(*arguments: Any) -> Any:
        _expect_not_cancelled(stop)
        try:
            with _interruptible(connection, stop):
                return step(*arguments)
        except (OSError, http.client.HTTPException):
            _expect_not_cancelled(stop)
            raise

    return run
