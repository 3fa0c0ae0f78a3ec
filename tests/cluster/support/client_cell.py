"""The list of the rows of client_trials.test.py, and what a row can do with its client."""
import contextlib
import itertools
import os
import signal

from client_stage import ENDPOINTS, sockets_of
from cluster import PATIENCE, wait_for
from gateway import Gateway

ROWS = []
READS = ("get", "list", "who")
WRITES = ("put", "write")
numbers = itertools.count()


def row(is_quick=False, not_at_etcd=None):
    def add(trial):
        trial.is_quick, trial.not_at_etcd = is_quick, not_at_etcd
        ROWS.append(trial)
        return trial
    return add


class DoesNotApply(Exception):
    pass


class Cell:
    """One client in one row. Its keys and locks are below `prefix`, and `key` has a value.

    A *call* is one of READS or WRITES, or a kind of lock, which is then taken and released."""

    def __init__(self, client, members):
        self.client, self.members, self.stage = client, members, members.stage
        self.host, self.router = self.stage.hosts[client], self.stage.routers[client]
        self.router.connections.clear()
        self.prefix = f"/cell{next(numbers)}/"
        self.key = self.prefix + "key"
        members.put(self.key, "value")
        self.kinds = members.kinds
        self.calls = [*READS, *WRITES, *self.kinds]
        self.drivers = []
        self.install("client")

    def has(self, ability):
        return ability not in self.client.lacks

    def needs(self, ability):
        if not self.has(ability):
            raise DoesNotApply(self.client.lacks[ability])

    def install(self, certificate):
        for name, file in (("ca.pem", "ca.pem"), ("client.pem", f"{certificate}.pem"),
                           ("client.key", f"{certificate}.key")):
            self.host.write(f"/etc/tls/{name}", (self.stage.folder / file).read_text(), 0o600)

    def variables(self, endpoints=ENDPOINTS, **options):
        options = {"ca": "/etc/tls/ca.pem", "cert": "/etc/tls/client.pem",
                   "key": "/etc/tls/client.key", "endpoints": endpoints, **options}
        return {f"TENURE_{name.upper()}": value for name, value in options.items()}

    def open(self, endpoints=ENDPOINTS, variables=None, **options):
        """A new client, which the methods below use."""
        self.driver = self.client(self.host,
                                  {**self.variables(endpoints, **options), **(variables or {})})
        self.drivers.append(self.driver)

    def open_gateway(self, has_tls=True, **options):
        """A new client, whose only endpoint is a gateway to the first member."""
        gateway = Gateway(self.stage.address, self.members.hosts[0].address, self.stage.to_members,
                          self.stage.to_clients if has_tls else None)
        self.open(f"{'https' if has_tls else 'http'}://gateway.test:{gateway.port}", **options)
        return gateway

    def signal(self, number):
        """Returns the ids of the host's processes, which all get the signal."""
        running = self.host.processes()
        for pid in running:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return running

    def close(self):
        assert wait_for(lambda: not self.signal(signal.SIGKILL))
        for driver in self.drivers:
            driver.process.stdin.close()

    def send(self, *words):
        return self.driver.send(*words)

    def name(self):
        return f"{self.prefix}name{next(numbers)}"

    def words_of(self, call, seconds=PATIENCE):
        name = self.name()
        if call in self.kinds:
            return "lock", name, seconds, call
        return call, *{"get": (self.key, seconds), "list": (self.key, seconds),
                       "who": (name, seconds, ",".join(self.kinds)),
                       "put": (name, "value", seconds),
                       "write": (seconds, 0, f"put:{name}:value", f"del:{name}.former:")}[call]

    def who(self, name, seconds=PATIENCE):
        return self.send("who", name, seconds, ",".join(self.kinds)).reply()

    def attempt(self, call, seconds=PATIENCE, count=1):
        """Makes the call in `count` threads. Returns the replies that are not as expected."""
        commands = [self.send(*self.words_of(call, seconds)) for _ in range(count)]
        replies = [command.reply() for command in commands]
        releases = [self.send("unlock", command.id) for command, reply in zip(commands, replies)
                    if call in self.kinds and reply.outcome == "ok"]
        replies += [release.reply() for release in releases]
        if call in ("get", "list"):
            return [reply for reply in replies if reply != ("ok", "value")]
        return [reply for reply in replies if reply.outcome != ("free" if call == "who" else "ok")]

    def succeed(self, *calls, count=1):
        """By default, each call."""
        for call in calls or self.calls:
            failures = self.attempt(call, count=count)
            assert not failures, (call, len(failures), failures[0])

    def hold(self):
        """A lock of each kind."""
        return [self.send(*self.words_of(kind)).expect() for kind in self.kinds]

    def release(self, locks):
        """Fails if one of them was lost."""
        for lock in locks:
            self.send("unlock", lock.id).expect()

    def occupy(self, name, label):
        """Another client takes the durable lock."""
        lease = self.members.must("/v3/lease/grant", {"TTL": 600})["ID"]
        self.members.put(f"{name}/{int(lease):x}", label, lease=lease)

    def watch(self):
        """A watch that has got an event."""
        key = self.name() + "/"
        return self.send("watch", key, self.members.put(key, "first")).expect("put", "first")

    def follows(self, watch):
        self.members.put(watch.words[1], value := f"value{next(numbers)}")
        watch.expect("put", value)

    def sockets(self):
        return sockets_of(self.driver.process.pid)
