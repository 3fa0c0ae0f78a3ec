"""One client of each kind that logs in and then runs for long: holders, waiters and watchers."""
import re
import sys
import threading
import time
import urllib.request

import cluster
import logins
from cluster import PATIENCE, TENURE, wait_for
from python_uses import tenure


def metric(port, pattern):
    """The sum of the samples whose lines begin with the pattern."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE) as answer:
        return sum(map(float, re.findall(f"^{pattern}.* (.*)$", answer.read().decode(), re.M)))


def count_logins(port):
    return metric(port, 'grpc_server_started_total.*"Authenticate"')


class Clients:
    """All of them prefer the first endpoint. `tls` has the options of tenure.Client()."""

    def __init__(self, folder, endpoints, **tls):
        self.folder, self.endpoints, self.tls = folder, endpoints, tls
        self.flags = ["--endpoints", endpoints, "--user", f"root:{logins.PASSWORD}",
                      "--timeout", "20s"]
        if tls:
            self.flags += ["--ca", tls["ca"], "--cert", tls["certificate"], "--key", tls["key"]]
        self.tools, self.locks, self.waiters, self.granted = {}, [], [], []
        for kind, flags in (("lock", []), ("durable_lock", ["--durable"])):
            self.locks.append(getattr(self.client(), kind)(kind, wait=PATIENCE, ttl=9))
            self.locks[-1].acquire()
            self.waiters.append(threading.Thread(target=self.wait, args=(kind,), daemon=True))
            self.waiters[-1].start()
            self.start(f"waiter-{kind}", "lock", *flags, "--ttl=9s", "--wait=1h", kind, "--",
                       "true")
            self.start(f"holder-{kind}", "lock", *flags, "--ttl=9s", "--wait=30s", f"own-{kind}",
                       "--", sys.executable, "-uc", "import time; print('runs'); time.sleep(3600)")
            assert wait_for(lambda: "runs" in self.output(f"holder-{kind}"))
        self.start("keep-alive", "lease", "keep-alive", self.run("lease", "grant", "9s").strip())
        for key in ("busy", "quiet"):
            self.start(key, "watch", key)
            assert wait_for(lambda: self.run("put", key, "first") is not None and self.output(key))
        self.written = 0

    def client(self):
        return tenure.Client(self.endpoints, user="root", password=logins.PASSWORD, **self.tls)

    def wait(self, kind):
        with getattr(self.client(), kind)(kind, ttl=9):
            self.granted.append(kind)

    def run(self, command, *words):
        done = cluster.run([TENURE, command, *self.flags, *words])
        assert done[0] == 0, done
        return done[1]

    def start(self, name, command, *words):
        with open(self.folder / f"{name}.out", "w") as out:
            self.tools[name] = cluster.start([TENURE, command, *self.flags, *words], stdout=out)

    def output(self, name):
        return (self.folder / f"{name}.out").read_text()

    def write_for(self, caller, seconds):
        """Keeps one watcher busy."""
        until = cluster.now() + seconds
        while cluster.now() < until:
            caller.must("kv/put", key=logins.b64("busy"), value=logins.b64(str(self.written)))
            self.written += 1
            time.sleep(0.25)

    def check(self, suite, caller):
        """Ends the locks that have waiters."""
        ended = {name: tool.poll() for name, tool in self.tools.items() if tool.poll() is not None}
        suite.check("all_commands_still_run", not ended, ended)
        suite.check("the_locks_are_held", all(one.held() for one in self.locks) and
                    not self.granted, self.granted)
        for key in ("busy", "quiet"):
            caller.must("kv/put", key=logins.b64(key), value=logins.b64("last"))
            suite.check(f"the_{key}_watch_goes_on", wait_for(lambda: "last" in self.output(key)))
        seen = [int(one) for one in re.findall(r"\d+$", self.output("busy"), re.M)]
        suite.check("it_has_shown_each_write_once", seen == list(range(self.written)), seen)
        for lock in self.locks:
            lock.release()
        for waiter in self.waiters:
            waiter.join(PATIENCE)
        statuses = [tool.wait(PATIENCE) for name, tool in self.tools.items() if "waiter" in name]
        suite.check("each_waiter_gets_its_turn", len(self.granted) == 2 and statuses == [0, 0],
                    (self.granted, statuses))
