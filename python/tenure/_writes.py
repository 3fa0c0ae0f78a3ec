"""The requests of one write: its opening, its probes and its copies. _WriteClient decides which one
comes next. The rules are in docs/internals/once_only_writes.md."""
from __future__ import annotations

import contextlib
import functools
import http.client
import json
import math
import os
import secrets
import socket
import weakref

from ._answers import _decode, _is_from_server
from ._calls import _Call, _reason, _store_answer
from ._connections import _cancellable, _Connection, _connect
from ._errors import _AskAgain, Error, _LoginNeeded, OutcomeUnknown, _Transient
from ._login import _Login
from ._servers import _Server
from ._sockets import _Limit
from ._threads import _per_process, now
from ._values import _Json
from ._write_client import _Outcome, _Step, _WriteClient

# The refusals after which a write had no effect, as in src/client/calls/verdict.c: by gRPC's
# number, by a part of etcd's message, and by the name and status of tenure's own API.
_NOT_DONE_NUMBERS = {3, 5, 6, 7, 8, 9, 11, 12, 16}
_NOT_DONE_TEXTS = ("no leader", "not leader", "not supported for learner", "corrupt cluster",
                   "user name is empty", "revision in header is old")
_NOT_DONE_ERRORS = {"bad_request": 400, "tls": 400, "unauthorized": 401, "forbidden": 403,
                    "not_found": 404, "slow": 408, "too_large": 413, "limit": 429,
                    "not_offered": 501, "joining": 503, "witness": 503}
_STATUS_OF_NUMBER = {2: 500, 4: 504, 12: 501, 13: 500, 14: 503, 15: 500}  # the others have 4xx

_PATHS = {_Step.OPEN: "/v3/session/open", _Step.FIRST: "/v3/session/txn",
          _Step.LATER: "/v3/session/txn", _Step.PLAIN: "/v3/kv/txn"}
_BROKEN = (OSError, http.client.HTTPException)  # a connection has failed, or was silent


class _Idle:
    """The sessions of a client that no call uses (O9). A call owns the one that it has popped."""

    def __init__(self) -> None:
        self._writers: list[_WriteClient] = []
        self._no_opening_until = -math.inf

    def take(self) -> _WriteClient:
        try:
            writer = self._writers.pop()
        except IndexError:
            writer = _WriteClient()
        writer.no_opening_until = self._no_opening_until
        return writer

    def put(self, writer: _WriteClient) -> None:
        self._no_opening_until = max(self._no_opening_until, writer.no_opening_until)
        self._writers.append(writer)


# The _Idle of each client. It is no attribute, so neither a pickled client nor a child of fork()
# has it. The hook is for a child that has its parent's process id, as in a new PID namespace.
_idle = _per_process(weakref.WeakKeyDictionary)
os.register_at_fork(after_in_child=lambda: _idle().clear())


def _read_probe(response: http.client.HTTPResponse) -> _Json:
    """A member's refusal shows that it lives, too, and says nothing about the write. As in C, the
    write is not sent after the answer of a proxy, or of a member that is stopping."""
    text = response.read()
    try:
        return _decode(text, response.status)
    except (_AskAgain, _LoginNeeded):
        raise
    except Error:
        with contextlib.suppress(ValueError, AttributeError):  # it is no error object
            if _is_from_server(json.loads(text), response.status):
                return {}
        raise


def _is_not_done(text: bytes, status: int) -> bool:
    """Has the server itself refused the write, before it could have an effect? A proxy may make
    its error after it has passed the write on. So an error counts only with its proper status."""
    try:
        error = json.loads(text)
        name, number, message = error.get("error"), error.get("code"), str(error["message"])
        if _NOT_DONE_ERRORS.get(name) == status:
            return True
        if number is None:
            return status == 503 and name is not None and "cause" in error
    except (ValueError, AttributeError, KeyError, TypeError):  # it is no error object
        return False
    if number not in range(1, 17) or status // 100 != 4 and status != _STATUS_OF_NUMBER.get(number):
        return False
    if "send message larger than max" in message:  # etcd's gateway has dropped the response
        return False
    return ("cause" in error or number in _NOT_DONE_NUMBERS or
            any(part in message for part in _NOT_DONE_TEXTS))


def _is_refusal_of_proxy(text: bytes, status: int) -> bool:
    """A proxy would refuse each copy alike. The four other statuses may pass."""
    if status // 100 != 4 or status in (401, 404, 408, 429):
        return False
    with contextlib.suppress(ValueError, AttributeError):  # it is no error object
        return json.loads(text).get("code") not in range(1, 17)
    return True


def _outcome_of(step: _Step, error: Error, text: bytes, status: int) -> _Outcome:
    """What an answer without a result says about its request."""
    if step is not _Step.PLAIN and (
            status == 501 or status == 404 and b"lease not found" not in text):
        return _Outcome.NO_PATH
    if not _is_not_done(text, status):  # a proxy that refuses an opening may pass a plain write
        is_final = (status < 500 if step is _Step.OPEN else
                    step is not _Step.PLAIN and _is_refusal_of_proxy(text, status))
        return _Outcome.FINAL if is_final else _Outcome.SILENCE
    if status == 404 and b"lease not found" in text:
        return _Outcome.NO_LEASE
    if step is not _Step.PLAIN and str(error).endswith("the session has ended"):
        return _Outcome.ENDED
    if isinstance(error, _LoginNeeded):
        return _Outcome.LOGIN
    return _Outcome.PASSING if isinstance(error, _Transient) else _Outcome.FINAL


def _opening(text: bytes, status: int) -> _Json:
    answer = _decode(text, status)
    if not isinstance(answer.get("session"), str):
        raise Error("store", "the answer has no session")
    return answer


def _unknown(reason: str) -> OutcomeUnknown:
    return OutcomeUnknown("unknown", f"{reason}. The write may have been done, or may be done yet: "
                                     "read the key to find out")


def _now_ms() -> float:
    return float(now() * 1000)


class _Write:
    """One write. A request that fails is reported to `writer` before its exception is raised. So
    whatever tries again, as _Server.call() does with a new connection, begins a new turn."""

    def __init__(self, call: _Call, writer: _WriteClient, transaction: _Json) -> None:
        self._call, self._writer, self._transaction = call, writer, transaction
        self._client, self._login = call.client, call.client._login
        self._server = call.client.servers[0]  # of the present turn
        self._share = _Limit(0)  # of that turn. It is hard: a member that trickles is passed over
        self._may_reconnect = False  # _Server.call() would replace a connection that ends now
        self._token: str | None = None  # of the last request
        self._answer: _Json = {}  # the last result
        self._error = Error("", "")  # of the last answer without a result

    def run(self) -> _Json:
        self._writer.begin(secrets.randbits(32))
        try:
            return self._call._repeat(self._attempt)
        except Error as error:
            if self._writer.has_ended() or self._writer.give_up() is _Step.NOT_DONE:
                raise
            raise _unknown(str(error)) from None

    def _attempt(self, server: _Server, share: _Limit) -> _Json:
        seconds = share.left()
        if self._writer.is_in_doubt() and len(self._client.servers) > 1:
            # If the last endpoint is frozen, time must remain to return to a slow first one.
            seconds = min(seconds, (self._call._end - now()) * 3 / 4)
        self._server, self._share, self._may_reconnect = server, _Limit(seconds), True
        return self._call._use(server, self._share, self._use)

    def _use(self, connection: _Connection) -> _Json:
        """An endpoint's turn, and a second one if it asks for a login."""
        try:
            if self._login is not None and self._login.token is None:
                self._log_in(self._login, connection, None)
            step = self._turn(connection)
            if step is _Step.LOG_IN and self._login is not None:
                self._share = _Limit(min(self._share.seconds, self._call._end - now()))
                self._log_in(self._login, connection, self._token)
                step = self._turn(connection)
        finally:
            self._may_reconnect = False
        if step is _Step.DONE:
            return self._answer
        error = self._error
        if isinstance(error, _LoginNeeded) and step is not _Step.NEXT:
            error = self._client._failed_login(error)
        if step is _Step.UNKNOWN:
            raise self._unknown_here(error)
        if step is _Step.NEXT and not isinstance(error, _Transient):
            error = _Transient("busy", _reason(self._server, error))
        if step is _Step.NOT_DONE and isinstance(error, _Transient):  # no further round may follow
            error = Error("timeout", _reason(self._server, error))
        raise error

    def _log_in(self, login: _Login, connection: _Connection, refused: str | None) -> None:
        try:
            with self._call._limited(connection, self._share):
                _cancellable(login.renew, connection, self._call._cut)(connection, refused)
        except _LoginNeeded as error:  # of a proxy
            raise self._client._failed_login(error) from None

    def _turn(self, connection: _Connection) -> _Step:
        """Returns the first step that is no request."""
        step = self._writer.turn(_now_ms())
        while step is _Step.PROBE or step in _PATHS:
            step = self._probe(connection) if step is _Step.PROBE else self._send(step, connection)
        return step

    def _probe(self, connection: _Connection) -> _Step:
        """It finds a dead connection, and a frozen or stopping member."""
        try:
            self._call._post(connection, "/version", None, self._share, _read_probe)
        except (*_BROKEN, _Transient):
            self._report(_Outcome.SILENCE)
            raise
        return self._report(_Outcome.RESULT)

    def _send(self, step: _Step, connection: _Connection) -> _Step:
        is_sent = False

        def send() -> _Outcome:
            nonlocal is_sent
            if step is not _Step.LATER and now() >= self._call._send_by:
                raise socket.timeout("timed out")
            self._token = None if self._login is None else self._login.token
            body, is_sent = self._body(step), True
            outcome: _Outcome = self._client._send(connection, _PATHS[step], body, None,
                                                   functools.partial(self._read, step),
                                                   self._token)[0]
            return outcome

        try:
            _connect(connection, max(self._share.left(), 0.001))  # a proxy may have closed it
            with self._call._limited(connection, self._limit(step)):
                outcome = _cancellable(send, connection, self._call._cut)()
        except (*_BROKEN, Error) as error:  # an Error: the call is cancelled, or is the parent's
            if not is_sent:
                self._report(_Outcome.NEVER_SENT)
            elif isinstance(error, _BROKEN):
                self._after_silence(step, error)
            raise
        if step is _Step.OPEN and outcome is _Outcome.RESULT:
            return self._writer.opened(self._answer["session"])
        return self._report(outcome)

    def _after_silence(self, step: _Step, error: Exception) -> None:
        """Raises, unless the connection's own error is to be raised."""
        if step is _Step.OPEN and self._may_reconnect and not isinstance(error, socket.timeout):
            self._report(_Outcome.NEVER_SENT)  # the connection may have ended while it was idle
        elif self._report(_Outcome.SILENCE) is _Step.UNKNOWN:
            raise self._unknown_here(error) from None
        elif now() < self._call._end:  # O11: the other endpoints come first
            raise _AskAgain("unreachable", _reason(self._server, error)) from None

    def _body(self, step: _Step) -> _Json:
        if step in (_Step.FIRST, _Step.LATER):
            return {**self._transaction, "session": self._writer.session,
                    "number": self._writer.number}
        return {} if step is _Step.OPEN else self._transaction

    def _limit(self, step: _Step) -> _Limit:
        """O14: a first copy has the rest of the share, but only its silence counts."""
        if step is _Step.OPEN:
            return self._share
        end = self._call._end
        return _Limit(self._share.left() if step is _Step.FIRST else
                      min(end - now(), self._call.step), end)

    def _read(self, step: _Step, response: http.client.HTTPResponse) -> _Outcome:
        text, decode = response.read(), _opening if step is _Step.OPEN else _store_answer
        try:
            self._answer = decode(text, response.status)
            return _Outcome.RESULT
        except Error as error:
            self._error = error
            outcome = _outcome_of(step, error, text, response.status)
        if outcome is _Outcome.FINAL and isinstance(self._error, _Transient):  # of a proxy
            self._error = Error("too_large" if response.status == 413 else "forbidden",
                                _reason(self._server, self._error))
        if outcome is _Outcome.NO_PATH:
            self._error = Error("store", "it has no sessions, so it can't report the result")
        return _Outcome.FINAL if outcome is _Outcome.LOGIN and self._login is None else outcome

    def _report(self, outcome: _Outcome) -> _Step:
        return self._writer.report(outcome, _now_ms())

    def _unknown_here(self, error: Exception) -> OutcomeUnknown:
        self._client._endpoints.has_failed(self._server)  # it would take the next write, too
        return _unknown(_reason(self._server, error))


def _write(call: _Call, transaction: _Json) -> _Json:
    """A session is kept only if its write has ended. An exception such as KeyboardInterrupt can
    come between any two instructions, so after it the session's state is not to be trusted."""
    idle = _idle().setdefault(call.client._endpoints, _Idle())
    writer = idle.take()
    try:
        answer = _Write(call, writer, transaction).run()
    except Error:
        idle.put(writer)
        raise
    idle.put(writer)
    return answer
