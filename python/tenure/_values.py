"""The arguments and results of calls."""
from __future__ import annotations

import dataclasses
import enum
from typing import List, NamedTuple

from ._errors import _printable
from ._native import _Pair

MISSING = 0  # as `if_revision`: the key does not exist


class Holder(NamedTuple):
    """A client that has a lock: see Client.who()."""
    label: str
    token: int
    table: str | None  # None: the lock is durable


class Pair(NamedTuple):
    key: str
    value: bytes
    revision: int  # of the key's last change

    @property
    def text(self) -> str:
        return _text(self.value)


class Listing(List[Pair]):
    """Pairs in the order of their keys' bytes."""
    revision = 0  # of the store, at which all of them were read
    has_more = False  # the limit has left keys out


class Kind(enum.Enum):
    PUT = 1
    DELETE = 2  # the value is empty
    LIST_BEGIN = 3  # discard your copy of the keys: a PUT follows for each present key
    LIST_END = 4  # your copy is complete, and changes follow


PUT, DELETE, LIST_BEGIN, LIST_END = Kind.PUT, Kind.DELETE, Kind.LIST_BEGIN, Kind.LIST_END


class Event(NamedTuple):
    """LIST_BEGIN and LIST_END have an empty key, and the revision of the list."""
    kind: Kind
    key: str
    value: bytes
    revision: int

    @property
    def text(self) -> str:
        return _text(self.value)

    @property
    def more(self) -> bool:
        """Do further events of this transaction or list follow?"""
        return isinstance(self, _EventWithMore)


class _EventWithMore(Event):
    """An event is a tuple of four, so `more` is no field."""
    __slots__ = ()

    def __repr__(self) -> str:
        return f"{repr(Event(*self))[:-1]}, more=True)"


@dataclasses.dataclass(frozen=True)
class Put:
    """For Client.write(). The fields are the arguments of Client.put()."""
    key: str | bytes
    value: str | bytes
    if_revision: int | None = None
    ends_with_guard: bool = False
    ttl: float | None = None


@dataclasses.dataclass(frozen=True)
class Delete:
    """For Client.write(). The fields are the arguments of Client.delete()."""
    key: str | bytes
    if_revision: int | None = None
    prefix: bool = False
    ends_locks: bool = False


@dataclasses.dataclass(frozen=True)
class Guard:
    """One grant of a durable lock: see Client.guard()."""
    name: str
    token: int  # the revision that has created the holder's key
    _key: bytes  # the holder's
    _lease: int


def _text(data: bytes) -> str:
    return data.decode(errors="surrogateescape")


def _bytes(name: str, given: object) -> bytes:
    if isinstance(given, str):
        return given.encode(errors="surrogateescape")
    if isinstance(given, (bytes, bytearray, memoryview)):
        return bytes(given)
    raise TypeError(f"the {name} is of type {type(given).__name__}: give a str or bytes")


def _quoted(key: bytes) -> str:
    return f'"{_printable(_text(key))}"'


def _check_number(option: str, value: int | None, least: int) -> None:
    if value is not None and (isinstance(value, bool) or not isinstance(value, int)):
        raise TypeError(f"{option}={value!r}: write a whole number, or None")
    if value is not None and not least <= value < 2 ** 63:
        raise ValueError(f"{option}={value}: write a number from {least} to 2**63 - 1, or None")


def _check_prefix(prefix: object) -> None:
    if not isinstance(prefix, bool):
        raise TypeError(f"prefix={prefix!r}: give the prefix as the key, with prefix=True")


def _fields(pair: _Pair) -> tuple[str, bytes, int]:
    return (pair.key[:pair.key_bytes].decode(errors="surrogateescape"),
            pair.value[:pair.value_bytes], pair.revision)
