"""The decisions of a client that writes to the store, without I/O: rules O10 to O14 of
docs/internals/once_only_writes.md.

This is src/client/protocol/write_client.h in Python. That file explains the states and has the
invariants. Both pass tests/unit/client/protocol/write_trials.txt.
"""
from __future__ import annotations

import enum
import math

_FRESH_MS = 100  # O13: for so long after an answer in the session, a first copy needs no probe
_NO_OPENING_MS = 60_000  # O12: for so long no session is opened after a server has offered none
_NUMBER_END = 2**63 - 2**32  # O10: a session with this number is dropped


class _Outcome(enum.Enum):
    """How a step has ended."""
    RESULT = enum.auto()
    NEVER_SENT = enum.auto()
    PASSING = enum.auto()  # a refusal, but another member may serve the request
    FINAL = enum.auto()  # a refusal that each member would repeat, or a proxy's refusal of a copy
    NO_LEASE = enum.auto()  # "lease not found", which only an execution reports
    NO_PATH = enum.auto()  # 501, or a 404 that is not about a lease
    ENDED = enum.auto()  # the session has ended
    SILENCE = enum.auto()  # also a closed connection, "timed out", or a proxy's error
    CANCELLED = enum.auto()
    LOGIN = enum.auto()  # a refusal of the token


class _Step(enum.Enum):
    """A request, the end of an endpoint's turn, or the end of the write."""
    OPEN = enum.auto()
    PROBE = enum.auto()
    FIRST = enum.auto()  # a copy within the endpoint's share of the round
    LATER = enum.auto()  # a copy in doubt. It gets as long as a plain write
    PLAIN = enum.auto()

    NEXT = enum.auto()
    LOG_IN = enum.auto()

    DONE = enum.auto()
    NOT_DONE = enum.auto()
    UNKNOWN = enum.auto()


class _WriteClient:
    """A session, and one write at a time. The caller reports events, and gets the next step."""

    def __init__(self) -> None:
        self.session: str | None = None
        self.number = 0  # of the session's last copy
        self.no_opening_until = -math.inf  # in milliseconds, as all times here
        self._fresh_until = -math.inf
        self._gap = 0  # the present write skips so many numbers
        self._is_bound = False  # a member has refused a copy of the present write
        self._sending = _Step.FIRST  # how the write is sent next. LATER: it is in doubt
        self._step = _Step.DONE  # the last one that was returned

    def begin(self, random: int) -> None:
        """A write begins. The former one must have ended. `random` is 32 bits from the kernel."""
        self._gap, self._is_bound = random, False
        self._sending, self._step = _Step.FIRST, _Step.NEXT

    def turn(self, now_ms: float) -> _Step:
        """An endpoint's turn begins: the first one, or one after NEXT or LOG_IN."""
        if self._sending is not _Step.FIRST:
            return self._take(_Step.PROBE)
        if self.number >= _NUMBER_END and not self._is_bound:
            self.session = None
        if self.session is None:
            return self._take(self._fall_back() if now_ms < self.no_opening_until else _Step.OPEN)
        return self._take(_Step.FIRST if now_ms < self._fresh_until else _Step.PROBE)

    def opened(self, session: str) -> _Step:
        """The step OPEN has its result."""
        self.session, self.number = session, 0
        return self._take(_Step.FIRST)

    def report(self, outcome: _Outcome, now_ms: float) -> _Step:
        """The present step has ended in any other way."""
        if outcome is _Outcome.CANCELLED:
            return self.give_up()
        if self._step is _Step.PROBE:
            return self._take(self._sending if outcome is _Outcome.RESULT else _Step.NEXT)
        if self._step in (_Step.FIRST, _Step.LATER):
            is_answer = outcome in (_Outcome.RESULT, _Outcome.NO_LEASE, _Outcome.FINAL)
            self._fresh_until = now_ms + _FRESH_MS if is_answer else -math.inf
        if outcome is _Outcome.RESULT:
            return self._take(_Step.DONE)
        if outcome is _Outcome.LOGIN:
            return self._take(_Step.LOG_IN)
        if outcome in (_Outcome.NEVER_SENT, _Outcome.PASSING):
            self._is_bound |= self._step is _Step.FIRST and outcome is _Outcome.PASSING
            return self._take(_Step.NEXT)
        return self._take(self._after_failure(outcome, now_ms))

    def give_up(self) -> _Step:
        """The time is up, the call is cancelled, or a login has failed."""
        may_be_done = self.is_in_doubt() or self._step in (_Step.FIRST, _Step.PLAIN)
        self._fresh_until = -math.inf
        return self._take(_Step.UNKNOWN if may_be_done else _Step.NOT_DONE)

    def is_in_doubt(self) -> bool:
        """Between two turns: may a copy have been executed?"""
        return self._sending is _Step.LATER

    def has_ended(self) -> bool:
        return self._step in (_Step.DONE, _Step.NOT_DONE, _Step.UNKNOWN)

    def _take(self, step: _Step) -> _Step:
        if step is _Step.FIRST and not self._is_bound:  # O10
            self.number += 1 + self._gap
        self._step = step
        return step

    def _fall_back(self) -> _Step:
        """O12: drop the session, and write plainly at the same endpoint."""
        self.session, self._sending = None, _Step.PLAIN
        return _Step.PROBE

    def _after_failure(self, outcome: _Outcome, now_ms: float) -> _Step:
        """The outcome is SILENCE, FINAL, NO_LEASE, NO_PATH or ENDED."""
        if self._step is _Step.OPEN:
            if outcome is _Outcome.NO_PATH:
                self.no_opening_until = now_ms + _NO_OPENING_MS
            probe = self._fall_back()
            return _Step.NEXT if outcome is _Outcome.SILENCE else probe
        if self._step is _Step.PLAIN:
            return _Step.UNKNOWN if outcome is _Outcome.SILENCE else _Step.NOT_DONE
        if outcome is _Outcome.NO_LEASE:  # it is the result of all copies
            return _Step.NOT_DONE
        if outcome is _Outcome.ENDED:
            self.session = None
        if self._step is _Step.LATER:  # O11: no refusal proves anything about the earlier copies
            return _Step.UNKNOWN if outcome in (_Outcome.FINAL, _Outcome.ENDED) else _Step.NEXT
        if outcome is _Outcome.SILENCE:
            self._sending = _Step.LATER
            return _Step.NEXT
        if outcome is _Outcome.FINAL:
            return _Step.NOT_DONE
        if self._is_bound:
            return _Step.NOT_DONE if outcome is _Outcome.ENDED else _Step.NEXT
        return self._fall_back()
