"""The check by which plain and durable locks of one name exclude each other."""
from __future__ import annotations

import contextlib
import functools
import http.client
import secrets
import socket
from typing import Callable

from ._answers import _base64, _kind_answer, _members_answer, _with_query
from ._connections import _connect
from ._errors import Error, _Transient, _log
from ._queue import _durable_holders, _keys_below
from ._server_claims import _ServerClaim
from ._sockets import _StreamResponse
from ._threads import _GIVE_UP_SECONDS, now

# The check for the other kind of lock. src/common/locks/other_kind.h explains its rules and these
# times.
_CHECK_TTL = 0.2
_CHECK_QUEUE = 0.5
_CHECK_REFUSALS_MAX = 20
_CHECK_PAUSE = 0.05  # from one request to the next
_CHECK_RESTART_PAUSE = 0.2  # the same during the members' restart wait
_CHECK_PATIENCE = 1.0  # for one request. It doubles after each round of silent servers
_CHECK_PATIENCE_MAX = 8.0
_CHECK_ROUNDS_MAX = 4  # of silent servers. Then a plain lock is released, for other clients
_CHECK_SILENCE = 5.0  # but no sooner than this
_CHECK_LABEL = "check of a durable lock"
_DENIALS = ("unauthorized", "forbidden")


class _KindCheck:
    """One check for the other kind of lock, by a claim that has its lock.
    src/common/locks/other_kind.h has the rules. The check shares the claim's connection, and the
    lock is renewed between two requests. If one takes a third of the lock's time, the claim renews
    on a new connection."""

    def __init__(self, claim: _ServerClaim) -> None:
        self._claim = claim
        self._server, self._connection = claim._server, claim._connection
        self._failures, self._silent_since = 0, now()  # since the plain lock was last found held
        self._refusals = 0  # since the check of another client has last held that lock
        self._token, self._token_since = 0, 0.0  # of the plain lock's holder
        self._has_announced = False  # that it waits for the end of the restart wait
        self._request_id = secrets.token_hex(16)

    def finds_keys(self, table: str | None) -> bool:
        """For a plain lock."""
        return self._run(functools.partial(self._read_keys, table))

    def finds_other_holder(self) -> bool:
        """For a plain lock that is nested in a durable one."""
        return self._run(self._read_holders)

    def finds_plain_lock(self) -> bool:
        """For a durable lock."""
        return self._run(self._ask_acceptors)

    def _run(self, ask: Callable[[], bool | None]) -> bool:
        """ask() returns whether the other kind has the name, or None if that is still open."""
        claim = self._claim
        try:
            while now() < claim._until:
                claim._stop_if_released()
                asked = now()
                try:
                    if (is_in_use := ask()) is not None:
                        return is_in_use
                except (OSError, http.client.HTTPException, _Transient) as error:
                    self._fail_over(error)
                    claim.released.wait(asked + _CHECK_PAUSE - now())
                    if self._blocks_other_clients():
                        claim._give_back()
                        claim._until = 0.0
            return False  # the lock has ended, and is not used
        finally:
            if self._connection is not claim._connection:
                self._connection.close()

    def _renew_if_due(self) -> None:
        claim = self._claim
        if claim._renew_at <= now() < claim._until and not claim._try_renewal():
            claim._until = 0.0

    def _silent_rounds(self) -> int:
        return self._failures // len(self._claim._client.servers)

    def _blocks_other_clients(self) -> bool:
        """Even the longest timeout has brought no answer. Another member's client may get one."""
        return (self._claim.IS_PLAIN and now() < self._claim._wait_until and
                self._silent_rounds() >= _CHECK_ROUNDS_MAX and
                now() >= self._silent_since + _CHECK_SILENCE)

    def _fail_over(self, error: Exception) -> None:
        claim = self._claim
        self._connection.close()
        self._failures += 1
        if (self._silent_rounds() and now() >= self._silent_since + claim._client.timeout
                if claim._tries_once else now() >= claim._wait_until):
            raise Error("timeout", f'"{claim.name}" may have a holder of the other kind of lock: '
                                   f"the check has failed at {self._server.endpoint}: {error}")
        self._server = claim._endpoints.after_failure(self._server)
        self._connection = self._server.connect(claim._client.timeout)

    def _skip(self) -> bool:
        """The only exception to the rule that silence does not mean "free" (Y6)."""
        if self._claim._has_met_other_kind:
            raise _Transient("no_quorum", "the store is stalled")
        _log.warning('"%s" is locked, but may also have a holder of the other kind of lock: the '
                     "check for one got no answer (the store is stalled)", self._claim.name)
        return False

    def _await_restart_end(self) -> None:
        """A plain lock from before the restart may still be in use. A try waits, too."""
        claim = self._claim
        if now() >= claim._wait_until and not claim._tries_once:
            raise Error("timeout", f'"{claim.name}" could not be locked in time. Members that have '
                                   "just started do not vote for one lease time")
        if not self._has_announced:
            _log.warning('"%s" waits for the end of the members\' restart wait, which lasts one '
                         "lease time", claim.name)
        self._has_announced, self._failures, self._silent_since = True, 0, now()
        claim.released.wait(_CHECK_RESTART_PAUSE)

    def _call(self, path: str, body: dict | None = None, wait: float = 0.0,
              read: Callable = _kind_answer) -> dict:
        """The answer is empty if the request is not offered. A denial ends the claim."""
        self._renew_if_due()
        claim, connection = self._claim, self._connection
        patience = min(_CHECK_PATIENCE * 2 ** min(self._silent_rounds(), 10), _CHECK_PATIENCE_MAX)
        end, late_at = now() + wait + patience, now() + claim._time_left() / 3

        def when_idle() -> float:
            if now() >= min(end, claim._until) or claim.released.is_set:
                raise socket.timeout("timed out")
            if now() >= late_at:
                if claim._connection is connection:
                    claim._connection = claim._server.connect(claim._client.timeout)
                self._renew_if_due()
            return min(end, max(late_at, claim._renew_at), now() + _GIVE_UP_SECONDS / 2) - now()

        connection.response_class = functools.partial(_StreamResponse, when_idle=when_idle)
        try:
            _connect(connection, min(patience, claim._step()))
            return claim._post(connection, path, body, read=read)[0]
        except (OSError, http.client.HTTPException):
            connection.close()
            raise
        except Error as error:
            if isinstance(error, _Transient) or error.code in ("held", "timeout"):
                raise
            if error.code in _DENIALS:
                raise Error(error.code, f'"{claim.name}" may have a holder of the other kind of '
                                        f"lock, and the check for one is denied: {error}") from None
            return {}
        finally:
            del connection.response_class

    def _ask_about_name(self, path: str, **more: str | None) -> dict:
        return self._call(_with_query(path, name=self._claim.name, **more))

    def _read_keys(self, table: str | None) -> bool:
        """No durable client holds the name while the claim's own key is the first in the queue."""
        claim = self._claim
        if claim.place_lease != 0:
            key = _base64(f"{claim.name}/{claim.place_lease:x}".encode())
            if self._call("/v3/kv/range", {"key": key}).get("kvs"):
                return False
        answer = {"stalled": False}  # an answer with this field has no result of a read
        if self._failures:
            path = _with_query("/v1/durable", name=claim.name, table=table, stalled="1")
            answer = self._call(path, read=_members_answer)
        if answer.get("stalled"):
            return self._skip()
        if "stalled" in answer:
            answer = self._ask_about_name("/v1/durable", table=table)
        claim._has_met_other_kind |= answer.get("in_use", False)
        return answer.get("in_use", claim._has_met_other_kind)

    def _read_holders(self) -> bool:
        """A waiter does not count, because it finds the plain lock when its turn comes."""
        claim = self._claim
        if not self._read_keys(claim.table):
            return False
        prefix = claim.name.encode() + b"/"
        queue = self._call("/v3/kv/range", {**_keys_below(prefix), "sort_target": "CREATE",
                                            "sort_order": "ASCEND"})
        if not queue:
            raise Error("forbidden", f'"{claim.name}" may have other holders than the caller, and '
                                     "its keys can't be read: give the Client a login for them")
        own = {one.token for one in claim._outer_locks if one.table == ""}
        return any(one.token not in own for one in _durable_holders(prefix, queue.get("kvs", [])))

    def _ask_acceptors(self) -> bool | None:
        """Unless they show the name as free, the plain lock decides."""
        answer = self._ask_about_name("/v1/plain")
        if answer.get("restarting"):
            self._await_restart_end()
            return None
        if answer.get("in_use") is False:
            return False
        self._claim._has_met_other_kind |= answer.get("in_use", False)
        return self._try_plain_lock()

    def _try_plain_lock(self) -> bool | None:
        claim = self._claim
        if (is_in_use := self._lock_and_unlock(0)) is not None:
            return is_in_use
        claim._has_met_other_kind = True
        self._failures, self._silent_since = 0, now()
        if self._finds_holder() or self._refusals > _CHECK_REFUSALS_MAX:
            return True
        if now() < claim._wait_until or claim._tries_once:
            return self._lock_and_unlock(_CHECK_QUEUE)
        if self._token == 0:
            raise claim._taken(f'"{claim.name}" is locked by another client')
        return True

    def _finds_holder(self) -> bool:
        """The token is 0 if no holder is known. An owner that has no client for the name may keep
        it for itself, as with --want."""
        who = self._ask_about_name("/v1/who", ask="1")
        token = who.get("token", 0)
        if who.get("holder", {}).get("label") == _CHECK_LABEL:
            token, self._refusals = 0, 0
        elif "holder" not in who and (who.get("missing") or who.get("waiting")):
            token = 0
        self._refusals += 1
        if token == 0 or token != self._token:
            self._token, self._token_since = token, now()
            return False
        return now() >= self._token_since + 2 * _CHECK_TTL

    def _lock_and_unlock(self, wait: float) -> bool | None:
        """Returns whether the name counts as in use; None: the plain lock is held, perhaps by
        another check. If the release fails, the lock expires."""
        claim = self._claim
        try:
            grant = self._call("/v1/acquire", {
                "name": claim.name, "label": _CHECK_LABEL, "request_id": self._request_id,
                "ttl_ms": int(_CHECK_TTL * 1000), "wait_ms": int(wait * 1000)}, wait)
        except Error as error:
            if error.code == ("timeout" if wait else "held"):
                return None
            if error.code not in _DENIALS or isinstance(error, _Transient):
                raise _Transient(error.code, str(error)) from None
            if not claim._has_met_other_kind:
                raise
            grant = {}  # the next query may show the name as free
        if not grant:
            claim.released.wait(_CHECK_QUEUE if claim._has_met_other_kind else 0)
            return claim._has_met_other_kind
        with contextlib.suppress(OSError, http.client.HTTPException, Error):
            self._call("/v1/release", {"holding": grant["holding"]})
        return False
