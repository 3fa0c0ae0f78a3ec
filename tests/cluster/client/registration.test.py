#!/usr/bin/env python3
"""Registrations of the C client, at three members of tenured and of etcd, both at once."""
# packages: etcd
# needs: program_tenured client_registrar
import base64
import concurrent.futures
import contextlib
import json
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from etcd_servers import Store  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="registration-"))
TTL = 3
suite = tap.Suite()


def encode(text):
    return base64.b64encode(text.encode()).decode()


class Servers(Store):
    token = ""

    def start_all(self):
        for index in range(3):
            self.start(index)
        assert wait_for(self.are_healthy)

    def kill_all(self):
        for index in range(3):
            self.kill(index)

    def call(self, path, **body):
        def answer():
            request = urllib.request.Request(
                f"http://{self.hosts[0]}/v3/{path}", json.dumps(body).encode(),
                {"Authorization": self.token} if self.token else {})
            with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=3) as reply:
                return json.load(reply)
            return None
        return wait_for(answer)

    def pair(self, key):
        return self.call("kv/range", key=encode(key)).get("kvs", [{}])[0]

    def has(self, key, value):
        pair = self.pair(key)
        return "lease" in pair and pair.get("value", "") == encode(value)

    def follower(self):
        statuses = [json.loads(self.ask(host, "/v3/maintenance/status", {})[1])
                    for host in self.hosts]
        return next(index for index, status in enumerate(statuses)
                    if status["leader"] != status["header"]["member_id"])


class Registrar:
    def __init__(self, servers, key, value, option=f"ttl={TTL}s", first=0, **variables):
        hosts = servers.hosts[first:] + servers.hosts[:first]
        self.log = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)) / "warnings"
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [cluster.BUILD / "tests/client_registrar", key, value, option], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                env=cluster.environment(TENURE_ENDPOINTS=",".join(hosts), **variables))
        cluster.started.append(self.process)
        self.result = self.process.stdout.readline().strip()

    def does(self, command):
        print(command, file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip() == "ok"

    def warned(self, words):
        return self.log.read_text().count(words)


def repairs(servers):
    """a key is repaired after a deletion, a put and a revocation, and follows an update"""
    one = Registrar(servers, "/r", "")
    assert one.result == "ok" and servers.has("/r", "") and one.does("active"), one.result
    lease = servers.pair("/r")["lease"]
    for path, body in [("kv/deleterange", {"key": encode("/r")}),
                       ("kv/put", {"key": encode("/r")}),
                       ("kv/put", {"key": encode("/r"), "value": encode("x"), "lease": lease}),
                       ("lease/revoke", {"ID": lease})]:
        servers.call(path, **body)
        assert wait_for(lambda: servers.has("/r", "")), path
        # If the answer to the write is late, only the next check ends the trouble.
        assert wait_for(lambda: one.log.read_text().endswith("is in order again\n")), path
    assert one.does("update two") and wait_for(lambda: servers.has("/r", "two"))
    assert one.does("fork") and servers.has("/r", "two") and servers.pair("/r")["lease"] == lease
    servers.call("kv/put", key=encode("/r"))
    assert one.does("close") and not servers.pair("/r")
    assert one.warned("is in order again") >= 3, one.log.read_text()
    assert "ttl" in Registrar(servers, "/r", "", "ttl=25h").result


def successors(servers):
    """a successor's key is left alone, until that instance closes"""
    old, older, new = (Registrar(servers, "/s", value) for value in ("old", "older", "new"))
    pair = servers.pair("/s")
    assert old.does("update kept") and wait_for(lambda: not old.does("active"))
    assert older.does("close") and servers.has("/s", "new") and servers.pair("/s") == pair
    assert new.does("close") and wait_for(lambda: servers.has("/s", "kept"))
    assert old.warned("was taken over") == 1 and old.does("close")


def frozen_member(servers):
    """the lease outlives a frozen member, nothing is written, and a crashed program's key ends"""
    frozen = servers.follower()
    one, crashed = (Registrar(servers, key, "v", first=frozen) for key in ("/f", "/crashed"))
    pair = servers.pair("/f")
    crashed.process.kill()
    cluster.freeze(servers.processes[frozen])
    time.sleep(TTL + 1)
    servers.processes[frozen].send_signal(signal.SIGCONT)
    assert servers.pair("/f") == pair and one.does("close")
    assert wait_for(lambda: not servers.pair("/crashed"))


def outages(servers):
    """an outage removes no key and keeps an update, and a new store gets the key again"""
    one = Registrar(servers, "/o", "v")
    created = servers.pair("/o")["create_revision"]
    servers.kill_all()
    assert one.does("update later") and wait_for(lambda: not one.does("active"))
    assert one.warned("\n") == 1 and one.warned("is not served") == 1
    servers.start_all()
    assert wait_for(lambda: servers.has("/o", "later") and one.does("active"))
    assert servers.pair("/o")["create_revision"] == created
    servers.kill_all()
    for name in servers.names:
        shutil.rmtree(servers.folder / name)
    servers.start_all()
    assert wait_for(lambda: servers.has("/o", "later"))


def rights(servers):
    """a registration logs in when that is turned on, and outlives the loss of its rights"""
    permission = {"name": "app", "perm": {"permType": "READWRITE", "key": encode("/a")}}
    for name in ("root", "app"):
        servers.call("auth/user/add", name=name, password="secret")
        servers.call("auth/role/add", name=name)
        servers.call("auth/user/grant", user=name, role=name)
    one = Registrar(servers, "/a", "v", TENURE_USER="app:secret")
    servers.call("auth/enable")
    servers.token = servers.call("auth/authenticate", name="root", password="secret")["token"]
    assert one.does("update permitted") and wait_for(lambda: one.warned("is refused"))
    servers.call("auth/role/grant", **permission)
    assert wait_for(lambda: servers.has("/a", "permitted"))
    assert one.does("close") and not servers.pair("/a")


TRIALS = [repairs, successors, frozen_member, outages, rights]


def main():
    futures = {}
    for name, program in (("tenured", cluster.TENURED), ("etcd", "etcd")):
        (SCRATCH / name).mkdir()
        servers = Servers(program, SCRATCH / name, ["--bcrypt-cost", "4"])
        thread = concurrent.futures.ThreadPoolExecutor(1)
        futures[f"{name} starts"] = thread.submit(servers.start_all)
        for trial in TRIALS:
            futures[f"{name}: {trial.__doc__}"] = thread.submit(trial, servers)
    for title, future in futures.items():
        error = future.exception()
        suite.check(title, not error, error and "".join(traceback.format_exception(error)))


cluster.play(main, suite, SCRATCH)
