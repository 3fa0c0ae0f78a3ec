"""Clients that write, watch and lock while a recipe runs, and the checks of what they observed.

Each client is a thread that runs until the recipe ends. After an error it switches to the next
host. Each key below /live/ is put once, so the store itself lists what the watcher must have
received.
"""
import contextlib
import itertools
import threading
import time

from cluster import now
from store import Client, Failed, below, decoded, encoded

PREFIX = "/live/"
CALL_SECONDS = 5
PAUSE_SECONDS = 0.1
LOCK_SECONDS = 10
CLIENTS_COUNT = 3  # this many writers, and as many lock clients


class Traffic:
    def __init__(self, world):
        self.world = world
        self.numbers = itertools.count()
        self.acknowledged = {}  # the revision of each acknowledged put
        self.watched = {}  # the watcher's copy of the keys, with their revisions
        self.compactions_count = 0  # how often a compaction forced the watcher to list all keys
        self.must_list = True
        self.position = 0  # the revision up to which `watched` is complete
        self.holds = []  # start and end of each period in which a client held the lock
        self.leases = {}  # each lock client's last lease, by thread id
        self.faults = []
        self.last_error = None
        self.threads = [threading.Thread(target=self.repeat, args=(work, index), daemon=True)
                        for work, count in ((self.write, CLIENTS_COUNT), (self.lock, CLIENTS_COUNT),
                                            (self.watch, 1)) for index in range(count)]
        self.turns = {thread: threading.Lock() for thread in self.threads}
        for thread in self.threads:
            thread.start()

    def repeat(self, work, index):
        while True:
            members = list(self.world.members)
            client = Client(self.world, members[index % len(members)], CALL_SECONDS)
            try:
                while True:
                    with self.turns[threading.current_thread()]:
                        work(client)
                    time.sleep(PAUSE_SECONDS)
            except Failed as error:
                self.last_error = error
                index += 1
                time.sleep(0.2)

    def write(self, client):
        key = f"{PREFIX}{next(self.numbers):07}"
        answer = client.call("kv/put", key=encoded(key), value=encoded(client.host.name))
        self.acknowledged[key] = int(answer["header"]["revision"])

    def watch(self, client):
        if self.must_list:
            self.position, self.watched = client.revisions(PREFIX)
            self.must_list = False
        request = {**below(PREFIX), "start_revision": self.position + 1}
        for message in client.stream("watch", create_request=request):
            if message.get("compact_revision"):
                self.compactions_count += 1
                self.must_list = True
            if self.must_list:
                return
            for event in message.get("events", []):
                revision = int(event["kv"]["mod_revision"])
                if revision <= self.position:
                    self.faults.append(f"the watcher got revision {revision} after {self.position}")
                self.watched[decoded(event["kv"]["key"])] = self.position = revision

    def lock(self, client):
        """The lock counts as held only for as long as its lease is certain to last."""
        self.revoke(client)  # left over if the last attempt failed
        certain_until = now() + LOCK_SECONDS - 1
        lease = client.call("lease/grant", TTL=LOCK_SECONDS)["ID"]
        self.leases[threading.get_ident()] = lease
        client.call("lock/lock", name=encoded("/lock"), lease=lease)
        begin = now()
        time.sleep(0.1)
        if begin < certain_until:
            self.holds.append((begin, min(now(), certain_until)))
        self.revoke(client)

    def revoke(self, client):
        """Revokes this thread's last lease, which releases its lock or leaves the queue."""
        if lease := self.leases.get(threading.get_ident()):
            try:
                client.call("lease/revoke", ID=lease)
            except Failed as error:
                if "lease not found" not in str(error):
                    raise
            del self.leases[threading.get_ident()]

    @contextlib.contextmanager
    def paused(self):
        """Pauses all clients between calls. The watcher pauses last, when no more events come."""
        with contextlib.ExitStack() as stack:
            for turn in self.turns.values():
                stack.enter_context(turn)
            yield

    def progress(self):
        return len(self.acknowledged), len(self.holds)

    def keep_only(self, keys):
        """The store is restored to an older state. Only these writes must survive."""
        self.acknowledged = {key: self.acknowledged[key] for key in keys}

    def missing_at(self, client):
        acknowledged = dict(self.acknowledged)
        _, stored = client.revisions(PREFIX)
        return [f"{key} was put at revision {revision}, and is at {stored.get(key)}"
                for key, revision in acknowledged.items() if stored.get(key) != revision][:10]

    def gaps(self, revision, stored):
        """Compares the watcher's copy with the keys that the store had at a revision."""
        watched = {item for item in dict(self.watched).items() if item[1] <= revision}
        return sorted(watched ^ set(stored.items()))[:10]

    def overlaps(self):
        holds = sorted(self.holds)
        return [pair for pair in zip(holds, holds[1:]) if pair[1][0] < pair[0][1]]
