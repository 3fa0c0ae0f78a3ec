"""Clients that count in a key-value store, and a judge of what they were told.

An increment reads a counter, and then compares and swaps: if the counter is as it was read, it
gets the next number, and that number's own key gets the mark of this increment. So the store itself
shows at the end which increment made which number.

What must hold of each counter, whatever has happened to the members:
  - each increment that was acknowledged has its number, and each number was made once;
  - nobody reads less than what somebody had read, or had made, before this read began.
"""
import base64
import collections
import http.client
import json
import random
import threading
import time

import cluster

COUNTERS = 4
PREFIX = "growth/"

# `value`: the number that was read or made between these two times.
Sight = collections.namedtuple("Sight", "begun ended counter value")


def encode(text):
    return base64.b64encode(text.encode()).decode()


def counter_key(counter):
    return f"{PREFIX}counter/{counter}"


def step_key(counter, value):
    return f"{PREFIX}step/{counter}/{value}"


class Client(threading.Thread):
    """Its ports are those of all members that may exist. It keeps to one until that fails."""

    def __init__(self, ports, seed, number):
        super().__init__(daemon=True)
        self.ports = ports
        self.choose = random.Random(f"{seed} {number}")
        self.number = number
        self.connection = None
        self.sights = []
        self.made = {}    # acknowledged: (counter, value) to its mark
        self.unknown = 0  # increments whose outcome nobody was told
        self.done = threading.Event()

    def call(self, path, body):
        """None: it is not known what became of the request."""
        if self.connection is None:
            self.connection = http.client.HTTPConnection("127.0.0.1",
                                                         self.choose.choice(self.ports), timeout=3)
        try:
            self.connection.request("POST", path, json.dumps(body).encode())
            answer = self.connection.getresponse()
            text = answer.read()
            if answer.status == 200:
                return json.loads(text)
        except (OSError, http.client.HTTPException):
            pass
        self.connection.close()
        self.connection = None
        return None

    def increment(self, counter):
        key = encode(counter_key(counter))
        begun = cluster.now()
        answer = self.call("/v3/kv/range", {"key": key})
        if answer is None:
            return False
        pair = answer.get("kvs", [{}])[0]
        value = int(base64.b64decode(pair.get("value", "MA==")))
        self.sights.append(Sight(begun, cluster.now(), counter, value))
        mark = f"{self.number}.{len(self.sights)}"
        begun = cluster.now()
        answer = self.call("/v3/kv/txn", {
            "compare": [{"key": key, "target": "MOD", "result": "EQUAL",
                         "mod_revision": pair.get("mod_revision", "0")}],
            "success": [
                {"request_put": {"key": key, "value": encode(str(value + 1))}},
                {"request_put": {"key": encode(step_key(counter, value + 1)),
                                 "value": encode(mark)}}]})
        if answer is None:
            self.unknown += 1
            return False
        if answer.get("succeeded"):
            self.sights.append(Sight(begun, cluster.now(), counter, value + 1))
            self.made[counter, value + 1] = mark
        return True

    def run(self):
        while not self.done.is_set():
            known = self.increment(self.choose.randrange(COUNTERS))
            time.sleep(self.choose.uniform(0, 0.02) if known else 0.02)


def read_steps(ask):
    """What the store shows at the end: {counter: value}, {(counter, value): (mark, version)}."""
    counters, steps = {}, {}
    for counter in range(COUNTERS):
        pairs = ask("/v3/kv/range", {"key": encode(counter_key(counter))}).get("kvs", [])
        counters[counter] = int(base64.b64decode(pairs[0]["value"])) if pairs else 0
        first = step_key(counter, "")
        pairs = ask("/v3/kv/range", {"key": encode(first),
                                     "range_end": encode(first[:-1] + "0")}).get("kvs", [])
        for pair in pairs:
            value = int(base64.b64decode(pair["key"]).decode().rsplit("/", 1)[1])
            steps[counter, value] = (base64.b64decode(pair["value"]).decode(),
                                     int(pair["version"]))
    return counters, steps


def find_lost(made, counters, steps):
    """Increments that are not there once."""
    faults = [f"counter {counter}: {value} was acknowledged as {mark}, and there is "
              f"{steps.get((counter, value))}" for (counter, value), mark in made.items()
              if steps.get((counter, value)) != (mark, 1)]
    numbers = {(counter, value) for counter, last in counters.items()
               for value in range(1, last + 1)}
    return faults + [f"counter {counter}: {value} was not made once"
                     for counter, value in sorted(numbers ^ set(steps))]


def find_falls(sights):
    """Values below one that was known before."""
    faults = []
    for counter in range(COUNTERS):
        own = [sight for sight in sights if sight.counter == counter]
        ended = sorted(own, key=lambda sight: sight.ended)
        highest, at = 0, 0
        for sight in sorted(own):
            while ended[at].ended < sight.begun:
                highest = max(highest, ended[at].value)
                at += 1
            if sight.value < highest:
                faults.append(f"{sight}: {highest} was known before")
    return faults


def judge_the_judges(suite):
    """They are seen to accept what is right, and to complain of each kind of wrong."""
    made, counters = {(0, 1): "a", (0, 2): "b"}, {0: 2}
    steps = {(0, 1): ("a", 1), (0, 2): ("b", 1)}
    suite.check("the_judge_accepts_what_is_right", not find_lost(made, counters, steps))
    for name, wrong in (("a_lost_write", {(0, 1): ("a", 1)}),
                        ("a_write_of_another", {**steps, (0, 2): ("c", 1)}),
                        ("a_number_made_twice", {**steps, (0, 1): ("a", 2)}),
                        ("a_number_too_many", {**steps, (0, 3): ("c", 1)})):
        suite.check(f"the_judge_sees_{name}", find_lost(made, counters, wrong))
    right = [Sight(1, 3, 0, 5), Sight(2, 4, 0, 4), Sight(3.5, 5, 0, 5)]
    suite.check("the_judge_accepts_reads_at_the_same_time", not find_falls(right))
    suite.check("the_judge_sees_a_value_that_falls", find_falls([*right, Sight(3.1, 6, 0, 4)]))
