"""A registration: its thread and its requests. _RegistrationRules decides which one comes next."""
from __future__ import annotations

import atexit
import collections
import secrets
import signal
import sys
from typing import TYPE_CHECKING, NoReturn

from ._answers import _answer
from ._calls import _Call
from ._errors import Error, _log
from ._registration_rules import _Health, _Outcome, _Phase, _RegistrationRules, _Step
from ._threads import _GIVE_UP_SECONDS, _Latch, _OfProcess, _Thread, _ended, _per_process, now
from ._transactions import _Transaction
from ._ttl import _TTL_MAX
from ._values import MISSING, Delete, Put, _bytes, _Json, _pair, _quoted, _range
from ._writes import _now_ms, _write

if TYPE_CHECKING:
    from ._client import Client

_NO_REQUEST = (_Step.WAIT, _Step.NOT_STARTED, _Step.CLOSED, _Step.UNKNOWN)
_WARNINGS = {
    _Health.WELL: "the key {key} is registered again",
    _Health.LOST: "the key {key} is changed or gone; writing it again",
    _Health.UNSERVED: "the registration of {key} is not renewed: {error}; trying again",
    _Health.REFUSED: "the registration of {key} is refused: {error}; trying again",
    _Health.SUPERSEDED: "another instance has registered {key}, and keeps it while it runs"}

_keepers = _per_process(set)  # those whose thread runs


class _Keeper(_OfProcess):
    """The thread of a registration. Only that thread changes `_rules`. The others use latches,
    so a signal handler may call them.

    update() and close() store their request, then set `_wake`. The thread stores a new `_wake`,
    then reads the requests. So it never sleeps while there is one.
    """

    def __init__(self, client: Client, key: str | bytes, value: str | bytes, ttl: float,
                 timeout: float | None) -> None:
        super().__init__()
        client._expect_open()
        if isinstance(ttl, bool) or not hasattr(ttl, "__float__"):
            raise TypeError(f"ttl={ttl!r}: write a number of seconds, such as ttl=10")
        if not 0 < ttl <= _TTL_MAX:
            raise ValueError(f"ttl={ttl!r}: write a number of seconds above 0 and up to {_TTL_MAX}")
        self.started = _Latch()  # register() may return
        self.finished = _Latch()  # the thread has ended
        self._closing, self._wake = _Latch(), _Latch()
        self._client = client
        self._key = _bytes("key", key)
        self._value = self._checked(value)
        self._updates: collections.deque[tuple[bytes, _Latch]] = collections.deque()
        self._lease = str(secrets.randbits(63) | 1)
        self._revision = MISSING  # of the key, at the last read
        self._error: Exception | None = None  # of the last failed request, but no cleanup's
        self._call = _Call(client, timeout, self._closing)  # of the start, and then of the close
        self._rules = _RegistrationRules(float(ttl) * 1000, _now_ms())

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"the registration of {_quoted(self._key)} belongs to this process, and "
                        "can't be copied: let the other process register a key of its own")

    def start(self) -> None:
        _Thread(self._run).start()

    def expect_started(self) -> None:
        self.expect_here("registration")
        if self._closing.is_set:
            raise _ended("cancelled", f"the registration of {_quoted(self._key)} was given up")
        if self._rules.step is _Step.NOT_STARTED and self._error is not None:
            raise self._error

    def is_registered(self) -> bool:
        return self.is_here() and not self._closing.is_set and _now_ms() < self._rules.active_until

    def update(self, value: str | bytes) -> tuple[_Latch, float]:
        """Returns a latch that is set after the first attempt, and how long to wait for it."""
        self.expect_here("registration")
        tried = _Latch()
        self._updates.append((self._checked(value), tried))
        if self._closing.is_set:
            raise Error("closed", f"the registration of {_quoted(self._key)} is closed: register "
                                  "the key again")
        self._wake.set()
        return tried, self._call.step

    def close(self) -> float:
        """Returns how many seconds to wait for `finished`."""
        if not self.is_here() or sys.is_finalizing():  # the thread runs no more
            return 0.0
        self._closing.set()
        self._wake.set()
        return 2 * self._call.step

    def _checked(self, value: str | bytes) -> bytes:
        _Transaction([Put(self._key, value)], None)  # raises as put() does
        return _bytes("value", value)

    def _run(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGPIPE])  # if the program has enabled it
        _keepers().add(self)
        try:
            self._take_steps()
            if self._rules.step is _Step.WAIT and self._rules.check_at <= _now_ms():
                self._check()  # the start was so slow that the lease may have expired
            self.started.set()
            while self._rules.step is _Step.WAIT and self.is_here():
                self._turn()
        finally:
            _keepers().discard(self)
            for latch in (self.started, self.finished, *self._take_updates()):
                latch.set()

    def _turn(self) -> None:
        self._wake = _Latch()
        updates = self._take_updates()
        if self._closing.is_set:
            self._call = _Call(self._client, None)
            self._rules.close()
            self._take_steps()
        elif self._rules.check_at <= _now_ms():
            self._check()
        else:
            self._wake.wait((self._rules.check_at - _now_ms()) / 1000)
        for tried in updates:
            tried.set()

    def _take_updates(self) -> list[_Latch]:
        latches = []
        while self._updates:
            self._value, tried = self._updates.popleft()
            self._rules.update()
            latches.append(tried)
        return latches

    def _check(self) -> None:
        self._rules.check(_now_ms())
        self._take_steps()

    def _take_steps(self) -> None:
        rules = self._rules
        while rules.step not in _NO_REQUEST:
            health = rules.health
            rules.report(self._outcome(rules.step), _now_ms())
            if rules.health is not health and not self._closing.is_set:
                self._warn(_WARNINGS[rules.health])
        if rules.step is _Step.UNKNOWN:
            self._warn("the key {key} may stay until it expires: {error}")

    def _warn(self, text: str) -> None:
        if self.is_here():
            _log.warning("%s", text.format(key=_quoted(self._key), error=self._error))

    def _outcome(self, step: _Step) -> _Outcome:
        try:
            self.expect_here("registration")
            return self._request(step, self._call_for(step))
        except Exception as error:  # also a malformed answer must not end the registration
            if step is not _Step.REVOKE or self._rules.phase is _Phase.CLOSE:
                self._error = error
            code = error.code if isinstance(error, Error) else "unknown"
            if code == "not_found" and "lease not found" in str(error):
                return _Outcome.NO_LEASE
            if code == "conflict" or code == "cancelled" and step is _Step.GRANT:
                return _Outcome.CONFLICT  # a cancelled grant may be done, so it is to be revoked
            is_failure = code in ("timeout", "unknown", "cancelled")
            return _Outcome.FAILURE if is_failure else _Outcome.REFUSAL

    def _call_for(self, step: _Step) -> _Call:
        if self._rules.phase is _Phase.START:
            return self._call.for_cleanup() if step is _Step.REVOKE else self._call.before_cleanup()
        if self._rules.phase is _Phase.CLOSE:
            return self._call
        seconds = min(self._call.step, self._rules.round_ms / 1000)
        return _Call(self._client, seconds, self._closing, tries_once=True)

    def _request(self, step: _Step, call: _Call) -> _Outcome:
        if step is _Step.READ:
            return self._compare(call.read(_range(self._key)).get("kvs"))
        if step is _Step.RENEW:
            answer = call.request("/v3/lease/keepalive", {"ID": self._lease}, _answer)
            return _Outcome.OK if int(answer["result"].get("TTL", 0)) > 0 else _Outcome.NO_LEASE
        if step is _Step.GRANT:
            call.request("/v3/lease/grant", {"ID": self._lease, "TTL": self._rules.ttl_ms // 1000})
        elif step is _Step.REVOKE:
            call.request("/v3/lease/revoke", {"ID": self._lease})
        elif step is _Step.PUT:
            _write(call, self._transaction(step))
        elif not call.request("/v3/kv/txn", self._transaction(step)).get("succeeded"):
            return _Outcome.CONFLICT
        return _Outcome.OK

    def _transaction(self, step: _Step) -> _Json:
        if step is _Step.DELETE:
            return _Transaction([Delete(self._key, self._revision)], None).body
        put = Put(self._key, self._value, None if step is _Step.PUT else self._revision)
        body = _Transaction([put], None).body
        body["success"][0]["request_put"]["lease"] = self._lease
        return body

    def _compare(self, items: list[_Json] | None) -> _Outcome:
        if not items:
            self._revision = MISSING
            return _Outcome.MISSING
        _, value, self._revision = _pair(items[0])
        lease = str(items[0].get("lease", 0))
        if lease != self._lease:
            return _Outcome.UNLEASED if lease == "0" else _Outcome.SUCCESSOR
        return _Outcome.SAME if value == self._value else _Outcome.OTHER_VALUE


class Registration:
    """A key that stays in the store while the program runs: see Client.register(). Any thread and
    a signal handler may use it. Dropping the object does not end it."""

    def __init__(self, keeper: _Keeper) -> None:
        self._keeper = keeper

    @property
    def registered(self) -> bool:
        """The last read or write has shown the key with this registration's lease, and that lease
        can't have expired since. This sends no request."""
        return self._keeper.is_registered()

    def update(self, value: str | bytes) -> None:
        """Change the value, but never a successor's. This waits for one attempt, and at most for
        the client's timeout. A value that can't be written now is written later."""
        tried, seconds = self._keeper.update(value)
        tried.wait(seconds)

    def close(self) -> None:
        """Remove the key, unless it is a successor's. If no member confirms that, this warns, and
        the key ends with its TTL."""
        self._keeper.finished.wait(self._keeper.close())

    def __enter__(self) -> Registration:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _register(keeper: _Keeper) -> Registration:
    try:
        keeper.start()
        keeper.started.wait()
        keeper.expect_started()
        return Registration(keeper)
    except BaseException:  # also what a signal handler raises
        keeper.finished.wait(min(keeper.close(), _GIVE_UP_SECONDS))
        raise


@atexit.register
def _close_all() -> None:
    for keeper, end in [(keeper, now() + keeper.close()) for keeper in list(_keepers())]:
        keeper.finished.wait(end - now())
