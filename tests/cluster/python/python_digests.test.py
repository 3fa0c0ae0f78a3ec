#!/usr/bin/env python3
"""Equal states of Python machines have equal digests in all processes. A state that depends on no
address and on no order of a set has the digest of release 0.6.0."""
# build: plain
import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import json
import os
import pathlib
import subprocess
import sys
import threading
import types

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import tap  # noqa: E402
from tenure.node import _hash  # noqa: E402


@dataclasses.dataclass(frozen=True)
class Box:
    item: object
    hidden: object = dataclasses.field(default=None, repr=False)


class Plain:
    def __init__(self, item):
        self.item = item

    def method(self):
        pass


class Slotted:
    __slots__ = ("item", "unset")
    __init__ = Plain.__init__


class Shown(Plain):
    def __repr__(self):
        return f"it's {self.item}"


class WithAddress(Plain):
    def __repr__(self):
        return f"<{id(self):#x} {id(self)}>"


def cycle(item):
    box = Box([item])
    box.item.append(box)
    return box


def unstable(last):
    """States whose repr() differs between processes."""
    tags = {"mail", "urgent", "{", "}, '", "europe", "billing", last}
    return {
        "dataclass": Box(tags), "nested": {1: [Box({"a": (Box(tags),)})]},
        "sets_in_a_set": Box({frozenset(tags), frozenset("abcde"), Box(frozenset(tags)), None}),
        "deque": collections.deque([tags]), "namespace": types.SimpleNamespace(tags=tags),
        "view": {1: tags}.items(), "user_dict": collections.UserDict(a=tags),
        "proxy": types.MappingProxyType({1: tags}), "exception": ValueError(tags),
        "own_repr": Shown(tags), "cycle": cycle(tags), "object": Box(Plain(tags)),
        "objects_in_a_set": Box(set(map(Plain, tags))), "slots": Box(Slotted(last)),
        "sentinel": Box([object(), last]), "own_address": WithAddress(last),
        "function": functools.partial(cycle, last), "method": Plain(last).method,
        "memoryview": memoryview(last.encode())}


STABLE = [
    1, -2.5, None, True, "{'b', 'a'}", b"0x7f0000000000", {"b": {2, 1}, "a": (1,)}, Plain({"x"}),
    Box({"b": 1, "a": 2}), Box({9, 10}), Box([set(), {"a"}]), Box("{3, 1} at 0x7f0000000000"),
    Box({}, hidden=[set("abc"), threading.Lock()]), Shown("{3, 1}"), Box(10 ** 14), cycle({}),
    collections.deque([1]), bytearray(b"{"), datetime.date(2000, 1, 2), decimal.Decimal("1.0"),
    enum.Enum("Colour", "red").red, range(3)]
STABLE_DIGEST = 11577851044280105158  # computed by release 0.6.0


def digests(last):
    return {name: _hash(state) for name, state in unstable(last).items()}


def is_refused(state):
    try:
        _hash(state)
    except TypeError as error:
        return "plain data" in str(error)
    return False


def main():
    suite = tap.Suite()
    own, changed = digests("a"), digests("b")
    others = [json.loads(subprocess.check_output(
        [sys.executable, __file__, "child"], env={**os.environ, "PYTHONHASHSEED": seed}))
        for seed in "12"]
    for name, digest in own.items():
        suite.check(f"{name}_counts_by_its_contents",
                    digest == others[0][name] == others[1][name] != changed[name])
    suite.check("the_history_of_a_set_does_not_matter",
                _hash(Box(set([0, 8]))) == _hash(Box(set([8, 0]))))
    suite.check("other_digests_are_those_of_0_6_0", _hash(STABLE) == STABLE_DIGEST, _hash(STABLE))
    suite.check("unknown_contents_are_refused", all(map(is_refused, [
        (one for one in "a"), Box(iter([1])), map(str, [1]), threading.Lock()])))
    return suite.finish()


if sys.argv[1:] == ["child"]:
    print(json.dumps(digests("a")))
else:
    sys.exit(main())
