"""Plain locks, which are leases of the members."""
from __future__ import annotations

import contextlib
import http.client
import secrets
import socket
from typing import TYPE_CHECKING, Any, Callable

from ._answers import _answer, _decode, _late_answer
from ._connections import _Connection, _connect, _interruptible
from ._durable import _QueuePlace
from ._errors import Error, _GatewayError, LockTaken, _Transient, _log
from ._holding import Holding
from ._other_kind import _KindCheck
from ._queue import _WRITER
from ._server_claims import _RELEASE_SECONDS, _Home, _ServerClaim
from ._servers import _PROBE_MIN, _Server
from ._sockets import _StreamResponse
from ._threads import _GIVE_UP_SECONDS, _WAIT_MAX, _Thread, now

if TYPE_CHECKING:
    from ._client import Client

_SILENCE = 10.0  # a session has a line at least so often
_SESSION_TRIES = 3  # after so many sessions without a first line, a proxy may be buffering them
_WITHDRAW_SECONDS = 0.5  # for the requests that end one wait
_FORMER_WAITS_MAX = 4  # so many waits at members that a client has left are ended, too

_BALANCER_TRIES = 3  # adoptions without a pause at a single endpoint, which may be a load balancer
_PLACE_TTL = 10  # of the key with which a plain client waits in the queue of a durable lock
_HEAD_SECONDS = 1.0  # at the head of that queue, it first waits so long for the plain lock
_HEAD_SECONDS_MAX = 4.0
_ENDS_A_WAIT = {"forbidden", "held", "reserved", "timeout"}  # of a session, which has no status


class Lock(Holding):
    """A plain lock: see Client.lock()."""


class _Session:
    """One request that waits for a lock with a stream of events. Its first line has the id of the
    wait, by which any member can end it. Closing the connection is not enough behind a proxy."""

    def __init__(self, claim: _LockClaim, former: http.client.HTTPConnection) -> None:
        self.id: str | None = None
        self._claim = claim
        self._former = former  # it keeps the place in the queue until this request has taken it
        self._period = _PROBE_MIN
        self._begun = self._line_at = self._probe_at = now()
        self._reserved: float | None = None  # the time for the probe that is due

    def read(self, response: _StreamResponse) -> dict:
        """Returns the grant. Raises socket.timeout if the request is to be repeated."""
        if response.status != 200:
            _answer(response)
        while line := response.readline():
            event = self._decode(line)
            self._line_at = now()
            if now() >= self._begun + _WAIT_MAX / 2:  # a repetition extends the wait
                raise socket.timeout("timed out")
            if event.get("event") == "granted":
                return event
            if event.get("event") == "queued":
                self.id = event["holding"]
                self._claim._waits = [*self._other_waits()[-_FORMER_WAITS_MAX:], self.id]
                self._former.close()
                self._period = min(max(event.get("remaining_ms", 0) / 4000, _PROBE_MIN), _SILENCE)
                response.stream.when_idle = self._when_idle
        raise ConnectionAbortedError("the member has ended the wait")

    def _other_waits(self) -> list[str]:
        return [one for one in self._claim._waits if one != self.id]

    def _decode(self, line: bytes) -> dict:
        try:
            return _decode(line, 200)
        except Error as error:
            if error.code not in _ENDS_A_WAIT:
                raise _Transient(error.code, str(error)) from None
            self._claim._waits = self._other_waits()
            raise

    def _when_idle(self) -> float:
        dead_at = self._line_at + 1.5 * _SILENCE
        if now() >= dead_at:
            raise socket.timeout("timed out")
        is_single = len(self._claim._client.servers) == 1
        if self._reserved is None and now() >= self._probe_at + self._period:
            self._reserved = self._claim._server.reserve_probe() if is_single else now()
        if self._reserved is not None and now() >= self._reserved:
            self._probe_at, self._reserved = now(), None
            self._claim._leave_if_unfit(self._period)
            if is_single and not self._is_still_queued():
                raise socket.timeout("timed out")
        return min(self._reserved or self._probe_at + self._period, dead_at) - now()

    def _is_still_queued(self) -> bool:
        """A single endpoint may be a load balancer. Any member passes a renewal on to the member
        of the wait, which answers 404. Silence may be that of another member. The connection is
        kept only while its member has a quorum, because it may be the member of the wait."""
        def renew(connection: _Connection) -> bool:
            try:
                self._claim._post(connection, "/v1/renew", {"holding": self.id})
                return False
            except _Transient as error:
                connection.close()
                return error.code in ("busy", "limit")  # no connection is left for the probe
            except Error:
                return True

        try:
            self._claim._server.has_quorum(self._period)
            return self._claim._server.call(self._period, renew)
        except (OSError, http.client.HTTPException):
            return True


class _LockClaim(_ServerClaim):
    """A claim by the calls below /v1/. The holder's steps are those of `tenure lock`:

        renewing --a failure, silence, or less than half of the usual time--> needs a member
           ^-------------a member has adopted the lock, or has got it by a move------'

    All members may be slow, and a new connection takes several round trips. So the one to the
    lock's member stays open meanwhile, and the late answer of a renewal counts.

    A lock that is not adoptable can only follow a move.

    All its requests have one request_id, so a repetition takes over the wait or the lock. The id
    of a wait becomes that of its lock. So it is released only when the request_id is given up."""

    IS_PLAIN = True
    _may_join = True  # the queue of the durable lock

    def __init__(self, client: Client, body: dict, wait: float | None,
                 on_lost: Callable[[Holding], Any] | None) -> None:
        super().__init__(client, body["name"], wait, on_lost)
        self.table = body["table"]
        self._body = {**body, "request_id": secrets.token_hex(16)}
        self._id: str | None = None  # of the lock at _server
        self._unanswered: _Server | None = None  # it may have granted the lock
        self._waits: list[str] = []  # the ids of the last waits, which may still be queued
        self._is_adoptable = False
        self._needs_member = False
        self._home: _Home | None = None
        self._may_be_adopted = False  # then a member may have it under an unknown id
        self._answer_seconds = 0.0  # how long the last answer has taken
        self._silence_seconds = 0.0  # the timeout of the last probe since then that got no answer
        self._reaches_store = True  # in the last check. Else no server may serve the queue
        self._place: _QueuePlace | None = None
        self._head_seconds = _HEAD_SECONDS

    def _is_queued(self) -> bool:
        return bool(self._waits)

    def _ask(self) -> None:
        self._id = None
        try:
            grant, sent = self._wait_at_server()
        except Error as error:
            if error.code not in ("held", "timeout"):
                raise
            is_over = self._wait_until - now() < 1
            if not is_over or not self._server.is_healthy(self._client.timeout):
                raise _Transient(error.code, str(error)) from None
            if error.code == "held":
                raise self._taken(str(error)) from None
            grant, sent = self._try_at_last(str(error))
        self._id, self.token = grant["holding"], grant["token"]
        self._until = sent + grant["valid_ms"] / 1000
        self._ttl = grant["ttl_ms"] / 1000
        self._usual = max(self._time_left(), grant.get("remaining_ms", 0) / 1000)
        self._is_adoptable, self._needs_member = grant.get("adoptable", False), False
        self._answer_seconds = min(now() - sent, self._usual / 10)  # it may include a wait
        self._silence_seconds = 0.0

    def _wait_at_server(self) -> tuple[dict, float]:
        """A free lock takes one request, whose connection is kept for the renewals. Otherwise wait
        in a session. After silence, ask again on a new connection, which takes over the place in
        the queue."""
        if not self._tries_once and (grant := self._try_first()) is not None:
            return grant
        former, timeout = self._server.connect(0), self._client.timeout
        silent = 0  # requests in a row that have got no first line
        try:
            while True:
                wait = min(max(0.001, self._wait_until - now()), _WAIT_MAX)
                session = _Session(self, former)
                is_sessionless = self._tries_once or silent >= _SESSION_TRIES
                try:
                    if is_sessionless:
                        return self._acquire(0 if self._tries_once else wait, timeout)
                    return self._wait_in_session(wait, session)
                except socket.timeout:
                    self._leave_if_unfit(_PROBE_MIN)
                    if (is_sessionless or now() >= self._wait_until) and \
                            not self._server.is_healthy(timeout):
                        raise
                silent = 0 if session.id else silent - 1 if is_sessionless else silent + 1
                former.close()
                former, self._connection = self._connection, self._server.connect(timeout)
        except Exception as error:
            if self._tries_once and getattr(error, "code", "") == "held":
                self._return_connection()
            self._connection.close()
            raise
        finally:
            former.close()

    def _try_first(self) -> tuple[dict, float] | None:
        try:
            return self._acquire(0, _PROBE_MIN)
        except socket.timeout:
            self._leave_if_unfit(_PROBE_MIN)
            self._use(self._server)
        except Error as error:
            if error.code not in ("held", "no_quorum", "undecided"):
                raise
        return None

    def _wait_in_session(self, wait: float, session: _Session) -> tuple[dict, float]:
        """The request is repeated after the grant. That detaches the lock from the stream, and its
        time no longer allows for the drift of the whole wait. Else the first grant counts."""
        stream = self._connection
        stream.response_class = _StreamResponse
        grant = self._acquire(wait, _PROBE_MIN, session.read, session=True)
        self._connection = self._server.connect(self._client.timeout)
        with contextlib.closing(stream), \
                contextlib.suppress(OSError, http.client.HTTPException, Error):
            grant = self._call("/v1/acquire", {**self._body, "wait_ms": 0}, _PROBE_MIN)
        return grant

    def _leave_if_unfit(self, timeout: float) -> None:
        """A waiter gives up its place only for a server that has answered a probe."""
        self.expect_here("wait")
        if len(self._client.servers) == 1 or self._server.has_quorum(timeout):
            return
        for server in self._endpoints.each(but=self._server):
            self._stop_if_released()
            if server.has_quorum(timeout):
                raise _Transient("unreachable",
                                 f"{self._server.endpoint} does not answer, or has no quorum")
            self._endpoints.has_failed(server)

    def _try_at_last(self, message: str) -> tuple[dict, float]:
        """The error "timeout" does not show that the lock has a holder: the wait may have been too
        short for a vote. A single try shows it."""
        try:
            return self._acquire(0, self._client.timeout)
        except socket.timeout:
            raise _Transient("timeout", f'the members have not decided about "{self.name}" in '
                                        "time: try again") from None
        except Error as error:
            if error.code == "held":
                raise self._taken(message) from None
            raise

    def _acquire(self, wait: float, patience: float, read: Callable = _answer,
                 **more: bool) -> tuple[dict, float]:
        """A kept connection may end just as it is used. The try is then repeated on a new one,
        where its request_id returns the same lock if the first try has got it."""
        self._stop_if_released()
        body = {**self._body, "wait_ms": int(wait * 1000), **more}
        may_repeat = wait == 0 and self._connection.sock is not None
        try:
            with _interruptible(self._connection, self.released):
                self._unanswered = self._server
                grant = self._post(self._connection, "/v1/acquire", body, patience, read)
        except Error as error:
            if not isinstance(error, _GatewayError):
                self._unanswered = None
            raise
        except (OSError, http.client.HTTPException) as error:
            if not may_repeat or isinstance(error, socket.timeout):
                raise
            self._connection.close()
            return self._acquire(wait, patience, read, **more)
        self._unanswered = None
        return grant

    def _warn_of_long_ttl(self) -> None:
        """A grant shows the lease time only roughly: a sound member grants over half of it."""
        if self._body["ttl_ms"] is None or self._client._has_warned_of_ttl:
            return
        try:
            self._learn_settings(self._step() / 2)
        except (OSError, http.client.HTTPException, Error) as error:
            _log.debug('the lease time of "%s" is not known: %r', self.name, error)
        stated = (seconds for table, seconds in zip(self._settings.tables,
                                                    self._settings.lease_times)
                  if self.table in (None, table))
        if self._ttl > next(stated, 2 * self._usual):
            self._client._has_warned_of_ttl = True
            _log.warning('the ttl of "%s" is longer than the lease time. If renewals fail, the '
                         "lock ends within the lease time. To keep it for the whole ttl, use "
                         "durable_lock()", self.name)

    def _finds_other_kind(self) -> bool:
        self._warn_of_long_ttl()
        if "" in self._outer_tables:
            if _KindCheck(self).finds_other_holder():  # two such claims would wait for each other
                raise LockTaken("held", f'"{self.name}" has other holders than the caller, so it '
                                        "can't be locked exclusively. Lock it outside of the "
                                        "durable lock")
            return False
        check = _KindCheck(self)
        is_in_use = check.finds_keys(self.table)
        self._reaches_store = check._silent_rounds() == 0
        return is_in_use

    def _queue_again(self) -> bool:
        self._give_back()
        if not self._may_join or not self._reaches_store or not self._reach_head():
            return False
        try:
            self._take()
            return True
        except LockTaken:
            self._head_seconds = min(2 * self._head_seconds, _HEAD_SECONDS_MAX)
            return False

    def _ask_at(self, server: _Server) -> None:
        """At the head of the queue, the wait for a plain holder is limited. A durable lock that is
        nested in that holder's may be queued after this claim."""
        wait_until = self._wait_until
        if self.place_lease != 0:
            self._wait_until = min(wait_until, now() + self._head_seconds)
        try:
            super()._ask_at(server)
        finally:
            self._wait_until = wait_until

    def _reach_head(self) -> bool:
        self.expect_here("wait")
        place = self._place = _QueuePlace(self._client, self.name, self._wait_until - now(), None,
                                          _WRITER, _PLACE_TTL, self._body["label"] or "")
        _Thread(place._run).start()
        with self.released.calling(place.release):
            place.decided.wait()
        self._stop_if_released()
        if place.failure is not None:
            _log.debug('the lock "%s" has no place in the queue: %r', self.name, place.failure)
            self._may_join = False
            return False
        self.place_lease = place._lease
        return True

    def _leave_queue(self) -> None:
        if self._place is not None:
            self._place.release()
            self._place.finished.wait(_GIVE_UP_SECONDS)
        self._place, self.place_lease = None, 0

    def _renew(self) -> bool:
        if self._return_home() if self._needs_member else self._renew_at_server():
            return True
        return self._find_member(self._adoption_step if self._is_adoptable else self._step)

    def _renew_at_server(self, sent: float | None = None) -> bool:
        """Send a renewal, or read the answer of the one that was `sent`."""
        began, self._needs_member = sent or now(), False
        try:
            if sent is None:
                patience = self._patience(10) if self._is_adoptable else None
                self._apply(*self._call("/v1/renew", {"holding": self._id}, self._step(),
                                        patience=patience, may_be_late=self._is_adoptable))
            else:
                with self._connection.getresponse() as response:
                    self._apply(_late_answer(response), sent)
            return True
        except Exception as error:
            code = getattr(error, "code", "")
            if code == "ending" or self._is_adoptable and code in ("forbidden", "unauthorized"):
                self._connection.close()  # a new one may have a renewed certificate
                raise
            self._note_failure(error)
            # A late answer is read once. If it trickles, each byte would interrupt an adoption.
            is_late = isinstance(error, socket.timeout) and sent is None
            sock = self._connection.sock
        if (is_late or self._needs_member) and sock is not None and sock.fileno() >= 0:
            self._home = _Home(self._server, self._connection, began if is_late else None)
            self._connection = self._server.connect(self._client.timeout)
        self._needs_member = self._is_adoptable
        return False

    def _return_home(self) -> bool:
        """Renew at the lock's member after all, unless it is still silent."""
        home = self._home
        if home is None or home.sent is not None and not home.has_late_answer():
            return False
        self._connection.close()
        self._server, self._connection, self._home = home.server, home.connection, None
        return self._renew_at_server(home.sent)

    def _leave_home(self) -> None:
        if self._home is not None:
            self._home.connection.close()
            self._home = None

    def _apply(self, answer: dict, sent: float) -> None:
        """Use the time of a renewal, a move or an adoption, and raise if it is too short. The token
        that the program has stays valid, because the old time is not over."""
        valid, holding = answer["valid_ms"] / 1000, answer.get("holding", self._id)
        if valid > self._usual or holding != self._id and sent + valid > self._until:
            self._usual = valid  # another member may have another lease time
        self._id, self._is_adoptable = holding, answer.get("adoptable", False)
        self._answer_seconds, self._silence_seconds = now() - sent, 0.0
        self._extend(sent + valid)
        self._needs_member = self._is_adoptable and valid < self._usual / 2
        if self._needs_member:
            raise _Transient("no_quorum", f"{self._server.endpoint} {self.NO_TIME}")

    def _patience(self, parts: int) -> float:
        """A member counts as silent after that part of the usual time, unless answers are slow."""
        wanted = max(self._usual / parts, 2 * self._answer_seconds, 1.5 * self._silence_seconds)
        return min(max(wanted, 0.02), max(self._step(), self._shortest_step()))

    def _shortest_step(self) -> float:
        """The time is not divided into steps below three round trips, as they might all fail."""
        return min(3 * self._answer_seconds, self._usual / 10, self._time_left(),
                   self._client.timeout)

    def _adoption_step(self) -> float:
        """A member that was just cut off answers the probe, but gets no votes. A load balancer may
        choose it again and again, so each attempt gets less time there."""
        parts = 2 if len(self._client.servers) > 1 else 4
        vote = min(self._usual / 20 + 2 * self._answer_seconds, self._time_left())
        return min(max(vote, self._patience(20), (self._time_left() - self._margin) / parts),
                   self._client.timeout)

    def _find_member(self, timeout: Callable[[], float]) -> bool:
        """Ask each server for the lock, the present one last. Returns whether one serves it now."""
        home, self._needs_member = self._server, self._is_adoptable
        self._endpoints.has_failed(home)
        servers = [*self._endpoints.each(but=home), home]
        is_balanced = self._is_adoptable and len(servers) == 1
        for server in servers * (_BALANCER_TRIES if is_balanced else 1):
            self._use(server)
            is_slow = has_answered = False
            try:
                if self._is_adoptable:
                    self._probe()
                    has_answered = True
                self._repeat_acquire(timeout)
                return True
            except (OSError, http.client.HTTPException) as error:
                self._endpoints.has_failed(server)
                is_slow = isinstance(error, socket.timeout) and not has_answered
            except Error as error:
                self._endpoints.has_refused(server, error)
                if self._is_adoptable and not isinstance(error, _Transient):
                    self._needs_member = False  # a renewal may show the reason
                    self._leave_home()
                    self._use(home)
                    raise
                if self._is_adoptable and error.code != "witness":
                    self._note_failure(error)
            if (is_slow or self._home and self._home.has_late_answer()) and self._return_home():
                return True
        self._connection.close()
        return False

    def _repeat_acquire(self, timeout: Callable[[], float]) -> None:
        body = {**self._body, "wait_ms": 0}
        if self._is_adoptable:
            body["adopt"], self._may_be_adopted = self._id, True
        grant = self._call("/v1/acquire", body, timeout())
        self._leave_home()
        self._apply(*grant)

    def _probe(self) -> None:
        """An adoption needs time for a vote, which a silent member must not cost. A load balancer
        may choose that member again, so it gets less time. Each timeout adds half to the next."""
        patience = self._patience(10 if len(self._client.servers) > 1 else 40)
        if self._home is not None and self._time_left() > self._margin:
            # A late renewal is read only between the steps, and must be read before on_lost is due.
            # A member that needs over half of that time can't answer both probe and adoption in it.
            shortest = self._shortest_step() if self._on_lost is None else 0.0
            patience = min(patience, max((self._time_left() - self._margin) / 2, shortest, 0.02))
        try:
            _connect(self._connection, patience)
            self._stop_if_renewed()
            self._connection.request("GET", "/livez")
            self._connection.getresponse().read()
            self._stop_if_renewed()
        except socket.timeout:
            self._silence_seconds = patience
            raise

    def _stop_if_renewed(self) -> None:
        if self._home is not None and self._home.has_late_answer():
            raise InterruptedError("the lock's member has answered first")

    def _release_at_server(self, patience: float | None = None) -> None:
        """With the name, a release also ends an adoption whose answer was lost."""
        name = {"name": self.name, "table": self.table} if self._may_be_adopted else {}
        self._call("/v1/release", {"holding": self._id, **name}, self._client.timeout,
                   patience=patience)

    def _release_step(self, end: float) -> float:
        """An adoption goes on when the client leaves, and then blocks the name. So a member that
        has answered the probe gets most of the time."""
        most = 0.75 * (end - now()) if self._is_adoptable else 0.0
        return min(max(most, _RELEASE_SECONDS / len(self._client.servers)), self._client.timeout)

    def _unlock(self) -> None:
        """If the release fails, another member may have the lock, or adopt it."""
        try:
            self._release_at_server(max(self._patience(10), _PROBE_MIN)
                                    if self._is_adoptable and now() < self._until else None)
        except (OSError, http.client.HTTPException, Error) as error:
            if now() >= self._until:
                raise
            end = now() + _RELEASE_SECONDS
            if not self._find_member(lambda: self._release_step(end)):
                raise _Transient("unreachable", f"no server returns the lock: {error!r}") from None
            self._release_at_server()

    def _withdraw(self, wait_id: str) -> bool:
        """End a wait, or the lock that it has just got. Returns whether a member has done so."""
        end = now() + _WITHDRAW_SECONDS
        server = next(self._endpoints.each())
        for attempts_left in (2, 1):
            with contextlib.closing(server.connect(max(0.1, (end - now()) / attempts_left))) as one:
                try:
                    self._post(one, "/v1/release", {"holding": wait_id})
                    return True
                except (OSError, http.client.HTTPException, _Transient) as error:
                    _log.debug('the wait for the lock "%s" is not ended: %r', self.name, error)
                except Error:  # it has ended already
                    break
            server = next(self._endpoints.each(but=server), server)
        return False

    def _give_back(self) -> None:
        """A grant may have been on its way when a request without an id was given up. The same
        request returns that lock, or else ends the wait."""
        self._leave_queue()  # first, so that the next plain holder does not find the key
        self._leave_home()
        waits = [one for one in reversed(self._waits) if one != self._id]
        try:
            if self._id is None and waits and self._withdraw(waits.pop(0)):
                self._unanswered = None
            if self._unanswered is not None and (self.released.is_set or self._id is None):
                self._use(self._unanswered)
                grant, _ = self._call("/v1/acquire", {**self._body, "wait_ms": 0},
                                      self._client.timeout if self.released.is_set else
                                      _WITHDRAW_SECONDS)
                self._id = grant["holding"]
            if self._id is not None:
                self._repeat_release(self._unlock, 1)
        except (OSError, http.client.HTTPException, Error) as error:
            _log.debug('the lock "%s" is not released, and ends by itself: %r', self.name, error)
        finally:
            self._id, self._waits, self._may_be_adopted = None, [], False
            self._connection.close()
        for wait_id in waits:  # at the members that this claim has left
            self._withdraw(wait_id)
        self._body["request_id"] = secrets.token_hex(16)
