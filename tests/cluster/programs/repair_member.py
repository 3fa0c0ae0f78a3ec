"""A member with many groups, for support/repair_cluster.py. Each line of input is a call of a
function below, and gets one line of JSON. Each group counts its values.

Arguments: the options of the node, and the members of each group, both as JSON."""
import json
import sys
import threading
import time

import tenure.node

OPTIONS, PLACES = json.loads(sys.argv[1]), json.loads(sys.argv[2])
PADDING = bytes(OPTIONS.pop("state_bytes"))
LOG_BYTES = OPTIONS.pop("checkpoint_log_bytes")
node = tenure.node.Node(**OPTIONS, admission_wait=None)
opened, closed, problems, acknowledged = {}, set(), [], {}
stopping, loaders = threading.Event(), []


class Counts:
    format = b"1"

    def __init__(self):
        self.counts = {}

    def execute(self, value):
        word = value.decode()
        self.counts[word] = self.counts.get(word, 0) + 1
        return str(self.counts[word])

    def save(self):
        if not self.format:
            raise OSError("the archive is offline")
        return self.format + PADDING + json.dumps(self.counts).encode()

    def load(self, saved):
        if saved[:1] != b"1":
            raise ValueError("the format is unknown")
        self.counts = json.loads(saved[1 + len(PADDING):])


def keep_open(number):
    """What the guide demands of a program. A state that cannot be loaded leaves it closed."""
    if number in opened and (number in closed or node.group_members(number).has_left):
        opened.pop(number)[0].close()
    if number not in opened and number not in closed:
        machine = Counts()
        opened[number] = node.group(machine, number, members=PLACES[number],
                                    checkpoint_log_bytes=LOG_BYTES), machine


def keep_all_open():
    while True:
        for number in range(len(PLACES)):
            try:
                keep_open(number)
            except tenure.Error as error:
                print(f"group {number}: {error}", file=sys.stderr)
        time.sleep(0.1)


def add(number, word, timeout=60):
    """A value may be committed after its timeout, so a caller that repeats it would count twice."""
    return int(opened[number][0].propose(word.encode(), timeout))


def read(number):
    group, machine = opened[number]
    return group.read(lambda: dict(machine.counts), 2)


def save_as(name):
    Counts.format = name.encode()


def set_closed(*numbers):
    closed.clear()
    closed.update(numbers)


def load_groups(numbers, must_serve):
    """No acknowledged count may come again. A group that must serve also skips none."""
    while not stopping.wait(0.01):
        for number in numbers:
            last = acknowledged.get(number, 0)
            try:
                acknowledged[number] = count = add(number, OPTIONS["name"], 60 if must_serve else 1)
                if count <= last or (must_serve and count > last + 1):
                    problems.append(f"group {number}: {count} after {last}")
            except (tenure.Error, KeyError) as error:
                problems.extend([f"group {number}: {error!r}"] * must_serve)
            if stopping.wait(0.01):
                return


def start_load(numbers, must_serve):
    loaders.append(threading.Thread(target=load_groups, args=(numbers, must_serve), daemon=True))
    loaders[-1].start()


def stop_load():
    stopping.set()
    for loader in loaders:
        loader.join()


def progress():
    return {"acknowledged": dict(acknowledged), "problems": problems}


threading.Thread(target=keep_all_open, daemon=True).start()
for line in sys.stdin:
    function, *arguments = json.loads(line)
    try:
        result = globals()[function](*arguments)
    except (tenure.Error, KeyError) as failure:
        print(f"{function}{arguments}: {failure!r}", file=sys.stderr)
        result = None
    print(json.dumps(result), flush=True)
