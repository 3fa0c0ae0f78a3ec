"""A client of etcd's JSON API, and the store that each recipe works on: 100,000 keys with history,
leases and users."""
import base64
import http.client
import json

KEYS_COUNT = 100_000
REWRITTEN_COUNT = 10_000  # the first keys have two versions
DELETED_COUNT = 2_500  # further keys that are only in the history
LEASES = range(1001, 1021)  # each is attached to every 1000th key
LEASE_SECONDS = 7200
USERS = ("reader1", "reader2", "reader3")
PREFIX = "/data/"
PASSWORD = "secret"


class Failed(Exception):
    """A request got an error, or no answer."""


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def decoded(text):
    return base64.b64decode(text).decode()


def below(prefix):
    return {"key": encoded(prefix), "range_end": encoded(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


class Client:
    """A program on one host that uses the member of that host."""

    def __init__(self, world, host, seconds=60):
        self.world = world
        self.host = host
        self.seconds = seconds
        self.connection = None
        self.token = None

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = self.token = None

    def send(self, path, body):
        """Returns the answer, with its body unread."""
        if self.world.user and not self.token and path != "auth/authenticate":
            self.token = self.call("auth/authenticate", name=self.world.user,
                                   password=PASSWORD)["token"]
        if not self.connection:
            self.connection = http.client.HTTPConnection("localhost", 2379)
            self.connection.sock = self.world.connect(self.host, self.seconds)
            self.connection.auto_open = False
        self.connection.request("POST", f"/v3/{path}", json.dumps(body).encode(),
                                {"Authorization": self.token} if self.token else {})
        return self.connection.getresponse()

    def call(self, path, **body):
        try:
            answer = self.send(path, body)
            text = answer.read()
            if answer.status == 200:
                return json.loads(text)
            problem = text.decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            problem = repr(error)
        self.close()
        raise Failed(f"{path} at {self.host.name}: {problem}")

    def stream(self, path, **body):
        """Yields the messages of a stream. It always ends by raising Failed."""
        try:
            for line in self.send(path, body):
                message = json.loads(line)
                if "result" not in message:
                    raise Failed(f"{path} at {self.host.name}: {message}")
                yield message["result"]
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Failed(f"{path} at {self.host.name}: {error!r}") from error
        finally:
            self.close()
        raise Failed(f"{path} at {self.host.name} has ended")

    def revisions(self, prefix):
        """The revision of the store, and that of each key below the prefix."""
        answer = self.call("kv/range", **below(prefix), keys_only=True)
        return int(answer["header"]["revision"]), {
            decoded(one["key"]): int(one["mod_revision"]) for one in answer.get("kvs", [])}


def key_of(number):
    return encoded(f"{PREFIX}{number:06}")


def value_of(number, version):
    return encoded(f"version {version} of {number} ".ljust(64, "."))


def lease_of(number):
    return LEASES[number // 1000 % len(LEASES)] if number % 1000 == 0 else 0


class Content:
    """The data that the store was filled with. `patiently` retries a function until it succeeds."""

    def __init__(self, client, patiently):
        self.revisions = []  # each key's revision after the last put
        self.first_revision = None  # a revision at which key 0 has its first version

        def once(path, done, **body):
            try:
                client.call(path, **body)
            except Failed as error:
                if done not in str(error):  # else an earlier attempt succeeded without a response
                    raise

        for lease in LEASES:
            patiently(lambda: once("lease/grant", "already exists", ID=lease, TTL=LEASE_SECONDS))
        patiently(lambda: once("auth/role/add", "already exists", name="readers"))
        patiently(lambda: client.call("auth/role/grant", name="readers", perm=below(PREFIX)))
        for user in USERS:
            patiently(lambda: once("auth/user/add", "already exists", name=user, password=PASSWORD))
            patiently(lambda: client.call("auth/user/grant", user=user, role="readers"))
        self.put(client, patiently, KEYS_COUNT + DELETED_COUNT, 1)
        self.first_revision = self.revisions[0]
        self.put(client, patiently, REWRITTEN_COUNT, 2)
        patiently(lambda: client.call("kv/deleterange",
                                      **{**below(PREFIX), "key": key_of(KEYS_COUNT)}))

    def put(self, client, patiently, count, version):
        """Puts 2,500 keys per request. Nested transactions keep that within the default limits."""
        for first in range(0, count, 2500):
            inner = [{"request_txn": {"success": [
                {"request_put": {"key": key_of(n), "value": value_of(n, version),
                                 "lease": lease_of(n)}} for n in range(start, start + 100)]}}
                     for start in range(first, first + 2500, 100)]
            answer = patiently(lambda: client.call("kv/txn", success=inner))
            self.revisions[first:first + 2500] = [answer["header"]["revision"]] * 2500

    def differences(self, client, is_whole, has_history):
        """Compares one member's store with what was put. Without `is_whole`, it counts the keys
        and reads 1,000 of them."""
        found = []
        count = client.call("kv/range", **below(PREFIX), count_only=True).get("count")
        if count != str(KEYS_COUNT):
            return [f"{count} keys in place of {KEYS_COUNT}"]
        step = 20_000 if is_whole else 1000
        for first in range(0, KEYS_COUNT if is_whole else step, step):
            page = client.call("kv/range", key=key_of(first), range_end=key_of(first + step))["kvs"]
            for n, one in enumerate(page, first):
                if ((one["key"], one["value"], int(one.get("lease", 0)))
                        != (key_of(n), value_of(n, 2 if n < REWRITTEN_COUNT else 1), lease_of(n))
                        or one["mod_revision"] != self.revisions[n]):
                    found.append(f"key {n} is {one}")
        leases = {int(one["ID"]) for one in client.call("lease/leases").get("leases", [])}
        found += [f"lease {lease} is missing" for lease in LEASES if lease not in leases]
        found += [f"user {user} has lost its role" for user in USERS
                  if client.call("auth/user/get", name=user).get("roles") != ["readers"]]
        if has_history:
            old = client.call("kv/range", key=key_of(0), revision=self.first_revision)
            if old["kvs"][0]["value"] != value_of(0, 1):
                found.append(f"the history has {old}")
        return found[:10]
