"""Machines for the tests of tenure.node: sound ones, and some with a planted fault."""
import json
import os
import pathlib
import time

import tenure.node


def draw(random):
    return random.choice([b"a", b"b", b"c", b"d", b"-a", b"-b"])


class Counts:
    """Counts each word. "-WORD" forgets it."""

    def __init__(self, _directory):
        self.counts = {}

    def digest(self):
        return self.counts

    def execute(self, value):
        word = value.decode().strip()
        if word.startswith("-"):
            return str(self.counts.pop(word[1:], 0))
        self.counts[word] = self.counts.get(word, 0) + 1
        return str(self.counts[word])

    def save(self):
        return json.dumps(self.counts).encode()

    def load(self, state):
        self.counts = json.loads(state)


class CountsInFile:
    digest, execute = Counts.digest, Counts.execute
    loads = rollbacks = 0

    def __init__(self, directory):
        self.path = pathlib.Path(directory, "counts.json")
        self.read()

    def read(self):
        text = self.path.read_text() if self.path.exists() else "[0, {}]"
        self.slot, self.counts = json.loads(text)

    def commit(self, slot):
        if self.rollbacks:
            self.rollbacks -= 1
            self.read()
            raise tenure.node.RolledBack
        self.path.with_suffix(".next").write_text(json.dumps([slot, self.counts]))
        self.path.with_suffix(".next").replace(self.path)
        self.slot = slot

    def covered(self):
        return self.slot

    def pin_files(self):
        return [self.path] if self.slot else []

    def load_files(self, directory):
        os.replace(os.path.join(directory, self.path.name), self.path)
        self.loads += 1
        self.read()


class Balance:
    """Proposes the new balance, "=N", in place of an amount. It refuses an overdraft."""

    def __init__(self, _directory):
        self.balance = 0

    def prepare_value(self, value):
        if value.startswith(b"="):
            return None
        if self.balance + int(value) < 0:
            raise ValueError(f"the balance is only {self.balance}")
        return b"=%d" % (self.balance + int(value))

    def execute(self, value):
        assert value.startswith(b"="), "the value was not prepared"
        self.load(value[1:])
        return self.save()

    def save(self):
        return b"%d" % self.balance

    def load(self, state):
        self.balance = int(state)


class Clock(Counts):
    def execute(self, value):
        return super().execute(value) + str(int(time.time()))


class Process(Counts):
    def execute(self, value):
        return super().execute(value) + str(os.getpid())


class OrderOfSet(Counts):
    def execute(self, value):
        super().execute(value)
        return "".join(set("abcdefghijklmnop"))


class Forgets(Counts):
    def save(self):
        return json.dumps({**self.counts, "d": 0}).encode()


class Merges(Counts):
    def load(self, state):
        self.counts.update(json.loads(state))


class Raises(Counts):
    def execute(self, value):
        return str(self.counts[value])


class Ahead(CountsInFile):
    def commit(self, slot):
        if slot % 4 == 0:
            super().commit(slot)
        self.slot = slot

    def pin_files(self):
        super().commit(self.slot)
        return [self.path]


class WrongPath(CountsInFile):
    def pin_files(self):
        return [self.path.with_name("other")]


class NoSlot(CountsInFile):
    def covered(self):
        pass


class NoDigest(Counts):
    def digest(self):
        pass


# Each faulty machine, with words that its report must contain.
FAULTY = [(Clock, "the clock"), (Process, "another process"), (OrderOfSet, "order of a set"),
          (Forgets, "leaves something out"), (Merges, "replace the whole state"),
          (Raises, "KeyError"), (Ahead, "before a crash"), (WrongPath, "other: it does not exist"),
          (NoSlot, "covered() has returned None"), (NoDigest, "no value has changed the digest")]
