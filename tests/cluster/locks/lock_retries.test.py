#!/usr/bin/env python3
"""The requests by which `tenure lock` and Python keep and release a lock through one address, when
members answer 503 or 404, slowly or not at all. The server is a script. one_address.test.py has
real members.

The script must answer in time, and a tool that starts or ends takes the processor from it. So the
holders start one after another, and none starts or ends while a fault is judged."""
import http.server
import json
import pathlib
import socket
import subprocess
import sys
import tempfile
import threading
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from fake_server import FakeServer, granted  # noqa: E402
from python_uses import tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-retries-"))
LEASE_MS = 4000
suite = tap.Suite()


class Connection(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, body):
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        self.answer(404, {"error": "not_found"})

    def do_POST(self):
        members = self.server
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        time.sleep(LEASE_MS / 1000 if self in members.hanging else members.delay)
        if self not in members.seen:
            members.seen.add(self)
            if members.next_cut_off > 0:
                members.next_cut_off -= 1
                members.cut_off.add(self)
        if self in members.cut_off:
            self.answer(503, {"error": "no_quorum", "message": "its member does not answer"})
        elif self.path == "/v1/acquire":
            self.grant(body)
        elif body.get("holding") != members.holding:
            self.answer(404, {"error": "no_holding", "message": "no such lock"})
        else:
            members.served.append((self.path, members.holding))
            self.answer(200, {"valid_ms": LEASE_MS})

    def grant(self, body):
        self.server.request_ids.append(body["request_id"])
        grant = granted(LEASE_MS, holding=self.server.holding)
        if not body.get("session"):
            self.answer(200, grant)
            return
        self.server.sessions.append(self.request)  # before the client can have its grant
        line = json.dumps(grant).encode() + b"\n"
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))


class Members(http.server.ThreadingHTTPServer):
    """Members with one lock. A connection to a member that is cut off gets 503 for ever."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Connection)
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        self.holding = "a" * 32
        self.delay, self.hanging = 0.0, set()
        self.seen, self.cut_off, self.next_cut_off = set(), set(), 0
        self.request_ids, self.sessions, self.served = [], [], []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """A client that is killed resets its connections."""

    def move(self):
        self.holding = "b" * 32

    def fail(self):
        """All present connections lead to members that are cut off, and so do the next two."""
        self.cut_off, self.next_cut_off = set(self.seen), 2

    def slow_down(self):
        self.delay = 0.15 * LEASE_MS / 1000

    def hang(self):
        """The present connections lead to a member that is paused."""
        self.hanging = set(self.seen)

    def move_and_fail(self):
        self.move()
        self.fail()


class Tool:
    def __init__(self, members):
        self.process = cluster.start(
            [TENURE, "lock", "x", "--endpoints", members.endpoint, "--", "sh", "-c",
             "echo $$; exec sleep 60"], stdout=subprocess.PIPE)
        self.command = int(self.process.stdout.readline())

    def holds(self):
        return cluster.is_alive(self.command)  # the tool outlives it, to release the lock

    def release(self):
        self.process.terminate()
        self.process.wait(cluster.PATIENCE)


class KilledTool(Tool):
    def release(self):
        self.process.kill()


class Python:
    def __init__(self, members):
        self.lock = tenure.Client(members.endpoint).lock("x", wait=cluster.PATIENCE)
        self.lock.acquire()
        self.holds, self.release = self.lock.held, self.lock.release


def check_keeping(faults):
    """The holders share one wait, which outlasts their leases."""
    trials = [(f"{kind.__name__} {name}", fault, members := Members(), kind(members))
              for kind in (Tool, Python) for name, fault in faults.items()]
    for _, fault, members, _ in trials:
        fault(members)
    time.sleep(1.1 * LEASE_MS / 1000)
    for name, _, members, holder in trials:
        suite.check(name, holder.holds() and len(set(members.request_ids)) == 1, members.served)
    for *_, holder in trials:
        holder.release()


def releases(kind, fault):
    members = Members()
    holder = kind(members)
    fault(members)
    holder.release()
    return wait_for(lambda: ("/v1/release", members.holding) in members.served, 5), members.served


def opens_a_new_session():
    members = Members()
    holder = Tool(members)
    members.sessions[0].shutdown(socket.SHUT_RDWR)
    has_two = wait_for(lambda: len(members.sessions) == 2, LEASE_MS / 1000)
    holds = holder.holds()
    holder.release()
    return has_two and holds and len(set(members.request_ids)) == 1, members.request_ids


def renews_a_late_grant_before_its_use():
    """The grant arrives when half of its time is over."""
    server = FakeServer(lambda *_: [2, granted(LEASE_MS, ttl_ms=60000), cluster.PATIENCE])
    with tenure.Client(server.endpoint).lock("x", wait=cluster.PATIENCE) as lock:
        return lock.remaining() > LEASE_MS / 1000, server.calls


def adopts_after(renewal):
    """The outcome of each adoption stays unknown, so only a release with the name can end it."""
    grant = granted(LEASE_MS, adoptable=True)
    server = FakeServer(lambda _, body: (503, {}) if "adopt" in body else [grant, cluster.PATIENCE],
                        renew=lambda _: renewal)
    lock = tenure.Client(server.endpoint).lock("x", wait=cluster.PATIENCE)
    lock.acquire()
    wait_for(lambda: server.count("/v1/release"))
    acquire, release = server.bodies("/v1/acquire")[-1], server.bodies("/v1/release")[0]
    return (acquire.get("adopt"), release.get("name")) == (grant["holding"], "x"), server.calls


def main():
    faults = {"503": Members.fail, "404": Members.move, "both": Members.move_and_fail}
    check_keeping({"waits for slow answers": Members.slow_down,
                   "goes on after a timeout": Members.hang,
                   **{f"keeps its lock after {name}": fault for name, fault in faults.items()}})
    for name, fault in faults.items():
        for kind in (Tool, KilledTool, Python):
            suite.check(f"{kind.__name__} releases its lock after {name}", *releases(kind, fault))
    suite.check("Tool opens a new session", *opens_a_new_session())
    suite.check("Python renews a late grant before its use", *renews_a_late_grant_before_its_use())
    for name, renewal in (("404", (404, {"error": "no_holding"})),
                          ("little time", (200, {"valid_ms": 0, "adoptable": True}))):
        suite.check(f"Python asks for an adoption after {name}", *adopts_after(renewal))


cluster.play(main, suite, SCRATCH)
