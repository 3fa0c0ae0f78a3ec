"""The servers of a client: their probes, and the choice among them."""
from __future__ import annotations

import contextlib
import http.client
import ipaddress
import itertools
import math
import socket
import urllib.parse
from typing import Any, Callable, Iterator

from ._answers import _Settings
from ._connections import _Connection, _Pool, _connect
from ._dialer import _Dialer
from ._errors import _AskAgain, Error, _Transient
from ._login import _Login
from ._sockets import _Tls
from ._threads import now

# A waiter probes a silent member after a quarter of the lease time, within these bounds.
_PROBE_MIN = 0.75
_PROBE_GAP = 0.05  # between the probes of all waiters, so that they don't delay the renewals
_FIT_SECONDS = 1.0  # for so long a server that could grant locks is not probed again
_FIT_PROBES = ("/readyz/majority", "/readyz/non_learner")
_FOR_LOCKS = {b"[-]node", b"[-]latest-data", b"[-]majority", b"[-]data-dir"}  # checks of /readyz


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _servers_of(endpoints: str, tls: _Tls | None, login: _Login | None) -> list[_Server]:
    """If one endpoint has https://, then those on other machines have TLS unless they have http://.
    Else a missing scheme would expose the password."""
    names = [one.strip() for one in endpoints.split(",")]
    has_https = any(one.lower().startswith("https://") for one in names)
    return [_Server(one, tls, login, has_https) for one in names]


class _Server:
    """One server: how to connect to it."""

    def __init__(self, endpoint, tls, login=None, has_https=False):
        try:
            url = urllib.parse.urlsplit(endpoint if "//" in endpoint else f"//{endpoint}")
            is_valid = url.scheme in ("", "http", "https") and url.hostname and url.port
        except ValueError:  # a bad port, or a bad address in brackets
            is_valid = False
        if not is_valid:
            raise ValueError(f'"{endpoint}" is not an endpoint: write HOST:PORT')
        if tls is None and (url.scheme == "https" or has_https and not _is_loopback(url.hostname)):
            tls = _Tls()
        self.endpoint = endpoint
        self._login = login
        self.settings = (_Settings(), -math.inf)  # as the server has stated them, and when
        self._fit_at = -math.inf
        self._last_probe = -math.inf
        self._pool = _Pool(_Dialer(url.hostname, url.port, None if url.scheme == "http" else tls))

    @property
    def pool(self) -> _Pool:
        """That of this process."""
        if not self._pool.is_here():
            self._pool = _Pool(self._pool.dialer.for_child())
        return self._pool

    def connect(self, timeout):
        """A connection that is not made yet."""
        return _Connection(self.pool.dialer, timeout)

    def reuse(self, timeout: float, may_be_balancer: bool,
              lookup_seconds: float = math.inf) -> _Connection:
        """An open connection: see _Pool.borrow(). A load balancer may have dropped the member of
        an idle connection meanwhile, so that member must pass a probe first."""
        connection, idle_seconds = self.pool.borrow(timeout, lookup_seconds)
        _connect(connection, timeout)
        with contextlib.suppress(OSError, http.client.HTTPException):
            if not (may_be_balancer and idle_seconds >= _FIT_SECONDS and
                    self._fails(_FIT_PROBES, min(timeout, _PROBE_MIN), connection)):
                return connection
        return self.pool.borrow(timeout, lookup_seconds)[0]

    def call(self, timeout: float, request: Callable[[_Connection], Any],
             connection: _Connection | None = None) -> Any:
        """Run requests that may be repeated, by default on an idle connection or else a new one.
        If they succeed, the connection goes to the pool."""
        connection = connection or (self.pool.take() or [self.connect(timeout)])[0]
        while True:
            is_kept = connection.sock is not None
            try:
                _connect(connection, timeout)
                result = request(connection)
                self.pool.put(connection)
                return result
            except BaseException as error:
                connection.close()
                if not is_kept or isinstance(error, socket.timeout) or not isinstance(
                        error, (OSError, http.client.HTTPException)):
                    raise

    def is_healthy(self, timeout):
        """Can this server grant locks now? They need no store, and no vote of this member."""
        def ask(connection: _Connection) -> bool:
            connection.request("GET", "/readyz")
            response = connection.getresponse()
            failed = {line.split()[0] for line in response.read().splitlines()
                      if line.startswith(b"[-]")}
            return response.status == 200 or bool(failed) and not failed & _FOR_LOCKS

        try:
            return self.call(timeout, ask)
        except (OSError, http.client.HTTPException):
            return False

    def _fails(self, paths: tuple[str, ...], timeout: float,
               kept: _Connection | None = None) -> bool:
        """Does one of these probes fail? A server that does not know them passes. They carry the
        token, so that the login of a waiter stays fresh. If `kept` is open, they use that
        connection, and close it unless they pass."""
        def fails(connection: _Connection) -> bool:
            for path in paths:
                token = self._login and self._login.token
                connection.request("GET", path, headers={"Authorization": token} if token else {})
                response = connection.getresponse()
                if token:
                    self._login.refresh(token, response)
                response.read()
                if response.status == 503:
                    connection.close()
                    return True
            return False

        if kept is None or kept.sock is None:
            return self.call(timeout, fails)
        usual_timeout = kept.timeout
        try:
            _connect(kept, timeout)
            return fails(kept)
        except BaseException:
            kept.close()
            raise
        finally:
            kept.timeout = usual_timeout

    def is_unfit(self, timeout: float, kept: http.client.HTTPConnection | None = None) -> bool:
        """Does it report that it lacks a majority or a vote? Raises if it is silent."""
        if abs(now() - self._fit_at) < _FIT_SECONDS:
            return False
        # After one of these errors, the request that follows meets the same fault.
        with contextlib.suppress(ConnectionError, http.client.HTTPException):
            if self._fails(_FIT_PROBES, timeout, kept):
                return True
            self._fit_at = now()
        return False

    def reserve_probe(self) -> float:
        """The time for a probe that waiters can't share."""
        self._last_probe = max(now(), self._last_probe + _PROBE_GAP)
        return self._last_probe

    def has_quorum(self, timeout: float) -> bool:
        """For the probes of waiters, which share a recent answer."""
        if abs(now() - self._fit_at) < _PROBE_MIN / 2:
            return True
        with contextlib.suppress(OSError, http.client.HTTPException):
            if not self._fails(_FIT_PROBES, timeout):
                self._fit_at = now()
                return True
        return False

    def serves(self, timeout: float) -> bool:
        """Is it a full member with a quorum, or a server that can't tell?"""
        try:
            return not self._fails(("/serving?exclude=NOSPACE",), timeout)
        except (OSError, http.client.HTTPException):
            return False


class _Endpoints:
    """Chooses the server for each request of a Client, in all its threads.

    The servers are used in the user's order. One that has failed goes to the end, until it answers
    again. So a dead server costs its timeout once, and again only if all others fail, too. Known
    witnesses come last of all: a server may have recovered, but a witness never serves."""

    def __init__(self, servers: list[_Server]) -> None:
        self._servers = servers
        self._failed_at: dict[_Server, float] = {}
        self._witnesses: set[_Server] = set()
        self._silences: dict[_Server, tuple[float, float]] = {}  # the seconds, and their end

    def has_failed(self, server: _Server) -> None:
        self._failed_at[server] = now()
        server.pool.retire()

    def has_refused(self, server: _Server, error: Error) -> None:
        if error.code == "witness":
            self._witnesses.add(server)

    def has_answered(self, server: _Server) -> None:
        self._failed_at.pop(server, None)
        self._witnesses.discard(server)
        self._silences.pop(server, None)

    def _was_silent(self, server: _Server, since: float) -> None:
        """A call was ended from outside, before its timeout. A program may do that to each of its
        calls, so their waits add up to a failure."""
        seconds, end = self._silences.pop(server, (0.0, since))
        seconds += now() - max(since, end)
        if seconds < _PROBE_MIN:
            self._silences[server] = seconds, now()
        else:
            self.has_failed(server)

    def each(self, but: _Server | None = None) -> Iterator[_Server]:
        """Each server once. The next one is chosen when it is needed, as a wait can last days."""
        left = [server for server in self._servers if server is not but]
        while left:
            best = min(left, key=lambda server: (server in self._witnesses,
                                                 self._failed_at.get(server, -math.inf)))
            left.remove(best)
            yield best

    def after_failure(self, server: _Server) -> _Server:
        self.has_failed(server)
        return next(self.each(but=server), server)

    def ask(self, request: Callable[[_Server], Any], may_queue: bool = False) -> Any:
        """The result of the first server that serves the request. If none does, this raises
        _Transient with the most useful reason. `may_queue`: a sound server may be silent."""
        failure = None
        again: list[_Server] = []
        for server in self._servers:
            server.pool.retire()
        for server in itertools.chain(self.each(), again):
            began = now()
            try:
                result = request(server)
                self.has_answered(server)
                return result
            except _Transient as error:
                self.has_refused(server, error)
                if isinstance(error, _AskAgain) and server not in again:
                    again.append(server)
                if failure is None or error.code != "witness":  # a server's reason says more
                    failure = error
            except (OSError, http.client.HTTPException) as error:
                if failure is None or failure.code == "witness":
                    failure = _Transient("unreachable", f"{server.endpoint}: {error!r}")
            except BaseException as error:  # gevent's Timeout is no Exception
                if not may_queue and (not isinstance(error, Exception) or
                                      isinstance(error, Error) and error.code == "cancelled"):
                    self._was_silent(server, began)
                raise
            self.has_failed(server)
        raise failure
