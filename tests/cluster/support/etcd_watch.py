"""Watches that two servers serve alike, for etcd_differential.test.py.

Responses may join or part the events of several revisions, so events are compared as one sequence
for each watcher. A watcher ends with a change made for it: both servers must have sent all events
up to that one.
"""
import json

from etcd_requests import encode, pack

OVER = float("inf")  # in place of a revision: no more events are awaited


class Difference(Exception):
    """What was sent, and both answers."""


class Stream:
    """What one server has sent for a request to watch. Deletions at the compacted revision are left
    out, because etcd 3.4 has lost them."""

    def __init__(self, server, body, compacted):
        self.server = server
        self.compacted = compacted
        self.controls = []  # the responses without events
        self.events = {}  # of each watcher
        self.revisions = {}  # of its last event, or OVER
        self.connection = server.connect()
        self.connection.send(server.own([("watch", body)]))
        self.connection.head()

    def close(self):
        self.connection.close()

    def read(self):
        """Takes one response."""
        text = self.server.common(self.connection.line())
        response = json.loads(text)["result"]
        watcher = response.get("watch_id", "0")
        if "events" not in response:
            self.controls.append(response)
            if response.get("canceled"):
                self.revisions[watcher] = OVER
            return
        if self.revisions.get(watcher) == OVER:
            return
        revisions = [int(event["kv"]["mod_revision"]) for event in response["events"]]
        if revisions[0] <= self.revisions.get(watcher, 0):
            raise Difference(f"watcher {watcher}: a revision comes again or in parts: {text}")
        if revisions[-1] > int(response["header"]["revision"]):
            raise Difference(f"watcher {watcher}: the header has an older revision: {text}")
        self.events.setdefault(watcher, []).extend(
            event for event, revision in zip(response["events"], revisions)
            if revision != self.compacted or "type" not in event)
        self.revisions[watcher] = revisions[-1]

    def read_created(self, count):
        while sum(1 for control in self.controls if control.get("created")) < count:
            self.read()

    def read_controls(self, count):
        while len(self.controls) < count:
            self.read()

    def read_until(self, watcher, revision):
        """All events of a watcher until this revision. Later ones are dropped."""
        while self.revisions.get(watcher, 0) < revision:
            self.read()
        events = self.events.get(watcher, [])
        while events and int(events[-1]["kv"]["mod_revision"]) > revision:
            events.pop()
        self.revisions[watcher] = OVER


class Watch:
    """Some watchers that were created together at both servers.

    `others` are requests that follow in the same stream. They cancel watchers or ask for progress,
    so there must be none for watchers of the past, whose events may come before the answer."""

    def __init__(self, servers, messages, others, compacted):
        self.messages = messages
        self.from_past = any("start_revision" in message for message in messages)
        self.body = "".join([*(pack({"create_request": message}) for message in messages),
                             *map(pack, others)])
        self.streams = [Stream(server, self.body, compacted) for server in servers]
        for stream in self.streams:
            self.read(stream, stream.read_created, len(messages))
            watchers = {control.get("watch_id", "0") for control in stream.controls}
            cancelled = {other["cancel_request"]["watch_id"] for other in others
                         if "cancel_request" in other}
            progress = sum(1 for other in others if "progress_request" in other)
            self.read(stream, stream.read_controls,
                      len(messages) + len(cancelled & watchers) + progress)

    def read(self, stream, read, *arguments):
        try:
            read(*arguments)
        except OSError as error:
            raise Difference("\n".join([
                f"watch {self.body}", f"port {stream.connection.port}: {error}, {arguments}",
                *(f"port {one.connection.port} has sent {one.controls} and events until "
                  f"{one.revisions}" for one in self.streams)])) from error

    def compare(self):
        """Both servers have answered alike until now, in the order of each watcher."""
        etcd, ours = self.streams
        for stream in self.streams:
            stream.controls.sort(key=lambda control: control.get("watch_id", "0"))
        if etcd.controls != ours.controls or etcd.events != ours.events:
            raise Difference("\n".join([
                f"watch {self.body}", f"etcd:    {etcd.controls}",
                f"tenured: {ours.controls}", *first_difference(etcd.events, ours.events)]))

    def finish(self, change):
        """Waits for all events and compares them. `change` does a request at both servers and
        returns the revision."""
        etcd = self.streams[0]
        created = [control for control in etcd.controls if control.get("created")]
        for message, control in zip(self.messages, created):
            filters = message.get("filters", [])
            is_compacted = 0 < int(message.get("start_revision", 0)) < etcd.compacted
            if control.get("canceled") or (len(set(filters)) == 2 and not is_compacted):
                continue  # nothing more comes for it
            watcher = control.get("watch_id", "0")
            key = message["key"] or encode(b"\0")
            last = change("kv/put", pack({"key": key}))
            while last < int(message.get("start_revision", 0)):
                last = change("kv/put", pack({"key": key}))
            if "NOPUT" in filters:
                last = change("kv/deleterange", pack({"key": key}))
            for stream in self.streams:
                self.read(stream, stream.read_until, watcher, last)
        self.compare()
        for stream in self.streams:
            stream.close()


def first_difference(etcd, ours):
    """Lines about the first event that differs."""
    for watcher in sorted({*etcd, *ours}):
        pair = etcd.get(watcher, []), ours.get(watcher, [])
        for at in range(max(map(len, pair))):
            one, other = (events[at] if at < len(events) else None for events in pair)
            if one != other:
                return [f"watcher {watcher}, event {at + 1}:", f"etcd:    {one}",
                        f"tenured: {other}"]
    return []
