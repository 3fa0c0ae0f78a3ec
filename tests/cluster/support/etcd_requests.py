"""Random requests in etcd's JSON API, for etcd_differential.test.py.

There are few keys, values and leases, so that requests meet. Revisions are chosen near those that
matter: the store's, and the last compacted one.
"""
import base64
import json
import random
import re

KEYS = [b"a", b"aa", b"b", b"b\0", b"c", b"d", b"\xff"]
ENDS = [b"\0", b"b", b"c", b"d", b"a", b"e"]
VALUES = [b"", b"", b"x", b"y", b"xy", b"10"]
LEASES = [1, 2, 3, -7, 9000000000]
# Longer than any run. Leases that end by themselves would do so at different times.
TTL_SECONDS = [100000, 200000, 9000000000]
LONG_VALUE = "TE9O" * 8000  # a few of them do not fit in one part of an answer
PERMISSIONS = [(b"a", b""), (b"aa", b"c"), (b"b", b""), (b"b\0", b"d"), (b"c", b"e"), (b"d", b"\0")]
OPERATIONS_MAX = 128
RANGE = re.compile(r'"key":"([^"]*)"[^{}]*"range_end":"([^"]*)"')


def encode(text):
    return base64.b64encode(text).decode()


OPEN_END = encode(b"\0")


def pack(message):
    return json.dumps(message, separators=(",", ":"))


def has_empty_range(body):
    """Does a range end before its first key?"""
    ranges = [[base64.b64decode(part) for part in found] for found in RANGE.findall(body)]
    return any(end != b"\0" and end <= key for key, end in ranges)


def covers(deletion, key):
    """Is the key in the range that is deleted?"""
    first, end = (base64.b64decode(deletion.get(name, "")) for name in ("key", "range_end"))
    return first == key if not end else first <= key and (end == b"\0" or key < end)


def overlaps(deletions, puts):
    return any(covers(deletion, key) for deletion in deletions for key in puts)


def is_overlooked(txn, puts, deletions):
    """Does a transaction put and delete a key in a way that tenure refuses and etcd overlooks? One
    inner transaction puts it and a later one deletes it, or the deleted range is open.
    `puts` and `deletions` get the keys and the ranges of all its operations."""
    found = False
    for branch in ("success", "failure"):
        own_puts, own_deletions, inner_puts = [], [], []
        for operation in txn.get(branch, []):
            if "request_put" in operation:
                own_puts.append(base64.b64decode(operation["request_put"]["key"]))
            elif "request_delete_range" in operation:
                own_deletions.append(operation["request_delete_range"])
            elif "request_txn" in operation:
                last_puts, last_deletions = [], []
                found |= is_overlooked(operation["request_txn"], last_puts, last_deletions)
                found |= overlaps(last_deletions, inner_puts)
                inner_puts += last_puts
                own_deletions += last_deletions
        own_puts += inner_puts
        found |= overlaps([one for one in own_deletions if one.get("range_end") == OPEN_END],
                          own_puts)
        puts += own_puts
        deletions += own_deletions
    return found


class Requests:
    """One sequence of requests. Its owner keeps `revision`, `compacted` and `chosen` up to date."""

    def __init__(self, seed, members):
        self.random = random.Random(seed)
        self.serializable = members == 1  # others may lack the last changes
        self.revision = 1
        self.compacted = 0
        self.chosen = []  # the ids that the servers chose for leases, as the requests name them
        self.kinds = [
            (30, self.put), (12, self.delete_range), (25, self.range), (25, self.txn),
            (2, self.grant), (1, self.revoke), (2, self.time_to_live), (1, self.keep_alive),
            (0.5, self.leases),
        ]
        self.weights = [weight for weight, _ in self.kinds]

    def next(self):
        """A path and a body."""
        _, make = self.random.choices(self.kinds, self.weights)[0]
        path, body = make()
        if self.one_in(20):  # the other names of the fields
            body = re.sub("_([a-z])", lambda found: found[1].upper(), body)
        if self.one_in(20):  # numbers without quotes
            body = re.sub(r'"(-?\d{1,15})"', r"\1", body)
        return path, body

    def one_in(self, count):
        return self.random.random() * count < 1

    def some(self, message, name, one_in, value):
        """Sets a field of a message now and then."""
        if self.one_in(one_in):
            message[name] = value() if callable(value) else value

    def key(self):
        return "" if self.one_in(200) else encode(self.random.choice(KEYS))

    def value(self):
        return LONG_VALUE if self.one_in(500) else encode(self.random.choice(VALUES))

    def range_end(self):
        return encode(self.random.choice(ENDS))

    def near_revision(self):
        """Around what is compacted, between, around the present, or wrong."""
        step = self.random.randint(-2, 2)
        return str(self.random.choice([
            self.compacted + step, self.random.randint(self.compacted, self.revision),
            self.revision - abs(step), self.revision - abs(step), self.revision + step]))

    def lease(self):
        return str(self.random.choice(LEASES + self.chosen))

    # ---- Keys ------------------------------------------------------------------------------------

    def put_message(self):
        message = {"key": self.key()}
        self.some(message, "value", 1.2, self.value)
        self.some(message, "lease", 5, self.lease)
        self.some(message, "prev_kv", 3, True)
        if self.one_in(8):
            message["ignore_value"] = True
            if not self.one_in(8):
                message.pop("value", None)
        if self.one_in(8):
            message["ignore_lease"] = True
            if not self.one_in(8):
                message.pop("lease", None)
        return message

    def delete_message(self):
        message = {"key": self.key()}
        self.some(message, "range_end", 4, self.range_end)
        self.some(message, "prev_kv", 2, True)
        return message

    def range_message(self):
        message = {"key": self.key()}
        self.some(message, "range_end", 1.3, self.range_end)
        self.some(message, "limit", 4, lambda: str(self.random.randint(-1, 4)))
        self.some(message, "revision", 4, self.near_revision)
        self.some(message, "sort_order", 4, lambda: self.random.choice(
            ["NONE", "ASCEND", "DESCEND", 2]))
        self.some(message, "sort_target", 4, lambda: self.random.choice(
            ["KEY", "VERSION", "CREATE", "MOD", "VALUE", 3]))
        self.some(message, "serializable", 4, self.serializable)
        self.some(message, "keys_only", 8, True)
        self.some(message, "count_only", 10, True)
        for name in ("min_mod_revision", "max_mod_revision", "min_create_revision",
                     "max_create_revision"):
            self.some(message, name, 12, self.near_revision)
        if "limit" in message and "sort_target" in message:  # without an order etcd limits first
            message["sort_order"] = self.random.choice(["ASCEND", "DESCEND"])
        return message

    def put(self):
        return "kv/put", pack(self.put_message())

    def delete_range(self):
        return "kv/deleterange", pack(self.delete_message())

    def range(self):
        message = self.range_message()
        self.some(message, "sort_order", 300, 9)
        return "kv/range", pack(message)

    def compaction(self):
        message = {"revision": self.near_revision()}
        self.some(message, "physical", 2, True)
        return "kv/compaction", pack(message)

    # ---- Transactions ----------------------------------------------------------------------------

    def compare(self):
        target, name, value = self.random.choice([
            ("VERSION", "version", lambda: str(self.random.randint(-1, 3))),
            ("CREATE", "create_revision", self.near_revision),
            ("CREATE", "create_revision", lambda: "0"),
            ("MOD", "mod_revision", self.near_revision),
            ("VALUE", "value", self.value),
            ("LEASE", "lease", lambda: str(self.random.choice([0, *LEASES])))])
        message = {"key": self.key(), "target": target, name: value()}
        self.some(message, "result", 1.3, lambda: self.random.choice(
            ["EQUAL", "GREATER", "LESS", "NOT_EQUAL", 1]))
        self.some(message, "range_end", 4, self.range_end)
        if self.one_in(50):
            message.pop(self.random.choice(list(message)))
        return message

    def operation(self, depth):
        if depth < 3 and self.one_in(6):
            return {"request_txn": self.txn_message(depth + 1)}
        return self.random.choice([
            lambda: {"request_range": self.range_message()},
            lambda: {"request_put": self.put_message()},
            lambda: {"request_put": self.put_message()},
            lambda: {"request_delete_range": self.delete_message()}])()

    def operations(self, depth):
        if self.one_in(500):  # as many as may be, and a few more or less
            count = OPERATIONS_MAX + self.random.randint(-3, 1)
            return [self.operation(depth),
                    *({"request_delete_range": {"key": self.key()}} for _ in range(count - 1))]
        if self.one_in(500):
            return [{}]
        return [self.operation(depth) for _ in range(self.random.choice([0, 1, 1, 1, 2, 3]))]

    def txn_message(self, depth=0):
        message = {}
        self.some(message, "compare", 1.3, lambda: [
            self.compare() for _ in range(self.random.choice([0, 1, 1, 1, 2, 3]))])
        self.some(message, "success", 1.2, lambda: self.operations(depth))
        self.some(message, "failure", 1.2, lambda: self.operations(depth))
        return message

    def txn(self):
        message = self.txn_message()
        while is_overlooked(message, [], []):
            message = self.txn_message()
        return "kv/txn", pack(message)

    # ---- Users -----------------------------------------------------------------------------------

    def of_user(self):
        """A request of ann, who may not do everything. etcd 3.4 checks no transaction within
        another one, checks `prev_kv` and leases only for a put, and refuses some ranges without
        keys."""
        make = self.random.choice([self.put, self.delete_range, self.range, self.txn])
        path, body = make()
        while ("request_txn" in body or has_empty_range(body) or
               (path == "kv/txn" and '"lease":' in body)):
            path, body = make()
        return f"ann:{path}", body if path == "kv/put" else body.replace(',"prev_kv":true', "")

    def permission(self):
        """Gives ann a permission, or takes one away. Each key has only one range: otherwise etcd
        3.4 keeps the old permission for the same range beside the new one."""
        key, end = self.random.choice(PERMISSIONS)
        message = {"key": encode(key), "range_end": encode(end)}
        if self.one_in(2):
            return "auth/role/revoke", pack({"role": "r", **message})
        message["permType"] = self.random.choice(["READ", "WRITE", "READWRITE"])
        return "auth/role/grant", pack({"name": "r", "perm": message})

    # ---- Leases ----------------------------------------------------------------------------------

    def grant(self):
        ttl = "9000000001" if self.one_in(20) else str(self.random.choice(TTL_SECONDS))
        return "lease/grant", pack({"TTL": ttl, "ID": self.lease()})

    def revoke(self):
        path = self.random.choice(["lease/revoke", "kv/lease/revoke"])
        return path, pack({"ID": self.lease()})

    def time_to_live(self):
        message = {"ID": self.lease()}
        self.some(message, "keys", 1.5, True)
        return "lease/timetolive", pack(message)

    def keep_alive(self):
        count = self.random.choice([0, 1, 1, 2, 3])
        return "lease/keepalive", "".join(pack({"ID": self.lease()}) for _ in range(count))

    def leases(self):
        return "lease/leases", self.random.choice(["{}", ""])

    # ---- Watches ---------------------------------------------------------------------------------

    def watcher(self):
        message = {"key": self.key()}
        self.some(message, "range_end", 1.3, self.range_end)
        self.some(message, "start_revision", 2, lambda: str(max(0, int(self.near_revision()))))
        self.some(message, "prev_kv", 2, True)
        self.some(message, "filters", 4, lambda: self.random.choice([
            ["NOPUT"], ["NODELETE"], ["NOPUT", "NODELETE"], []]))
        self.some(message, "fragment", 3, True)
        self.some(message, "watch_id", 6, lambda: str(self.random.randint(0, 3)))
        return message

    def watchers(self):
        """Messages that create watchers, and others that follow in the same stream."""
        watchers = [self.watcher() for _ in range(self.random.choice([1, 1, 2, 3]))]
        if any(0 < int(watcher.get("start_revision", 0)) < self.compacted for watcher in watchers):
            for watcher in watchers:  # only etcd keeps the id of a watcher that has ended
                watcher.pop("watch_id", None)
        if any("start_revision" in watcher for watcher in watchers):
            return watchers, []
        others = [{"cancel_request": {"watch_id": str(self.random.randint(0, 3))}},
                  {"progress_request": {}}]
        return watchers, self.random.sample(others, self.random.choice([0, 0, 1, 2]))

    # ---- What is wrong ---------------------------------------------------------------------------

    def malformed(self):
        """A request that only reads, with a fault in its JSON. What the two servers accept may
        differ, so it must not change anything."""
        message = self.range_message()
        message.pop("sort_target", None)  # a wrong one ends an etcd 3.4
        path, body = self.random.choice([
            ("kv/range", pack(message)),
            ("kv/txn", pack({"compare": [self.compare()],
                             "success": [{"request_range": message}]})),
            self.time_to_live()])
        return path, self.random.choice([self.cut, self.swap, self.retype, self.other])(body)

    def other(self, _body):
        return self.random.choice(["", "{}", "[]", "1", "{}{}", " {} ", "{} x"])

    def cut(self, body):
        at = self.random.randrange(len(body))
        return body[:at] + body[at + self.random.choice([1, 1, 1, 2, len(body)]):]

    def swap(self, body):
        at = self.random.randrange(len(body))
        return body[:at] + self.random.choice('"{}[],:=/-_ 0Aa1.e\\\n') + body[at + 1:]

    def retype(self, body):
        """Another value in place of one of the message's."""
        message = json.loads(body)
        name = self.random.choice(list(message))
        message[self.random.choice([name, name, name, "unknown"])] = self.random.choice([
            None, True, 1, -1, 1.0, 1.5, 1e30, "", "1", "-1", " 1", "1.0", "01", "true", "YQ",
            "YQ==", "YQ=", "Y Q==", "-_-_", "YR==", [], {}, ["YQ=="], "9223372036854775808"])
        return pack(message)
