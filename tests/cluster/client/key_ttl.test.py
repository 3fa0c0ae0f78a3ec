#!/usr/bin/env python3
"""A key with a TTL in one call: C, Python, asyncio and `tenure`, at tenured and at etcd. Each
client meets the same faults, which a proxy makes. The guide's job runs once in each period."""
# packages: etcd
# needs: program_tenured program_tenure client_writes
# timeout: 200
import asyncio
import concurrent.futures
import contextlib
import json
import math
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path += [str(TESTS / "house"), str(TESTS / "recipes")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, PATIENCE, TENURE, TENURED, wait_for  # noqa: E402
from gateway import Answer  # noqa: E402
from pages import page  # noqa: E402
from python_store import Proxy, encoded, is_write, post  # noqa: E402
from python_uses import tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="key-ttl-"))
GRANT = "/v3/lease/grant"
TOO_LARGE = Answer(400, {"code": 3, "message": "etcdserver: request is too large"})
TIMED_OUT = Answer(503, {"code": 14, "message": "etcdserver: request timed out"}, True)
suite, reporting = tap.Suite(), threading.Lock()


class Server(cluster.Member):
    login = None  # for post()

    def __init__(self, program):
        super().__init__(SCRATCH, pathlib.Path(program).name)
        self.start_as_etcd(program, "s", "--election-timeout", "500", "--bcrypt-cost", "4")
        assert wait_for(lambda: self.tool("get", "none")[0] == 3)
        self.client = tenure.Client(self.endpoint, timeout=PATIENCE)

    def tool(self, *words, typed=""):
        return cluster.run([TENURE, *words], typed=typed,
                           env=cluster.environment(TENURE_ENDPOINTS=self.endpoint))

    def post(self, path, **body):
        return post(self.endpoint, path, body, self.login)

    def leases(self):
        return {one["ID"] for one in self.post("lease/leases").get("leases", [])}

    def lease_of(self, key):
        return self.post("kv/range", key=encoded(key)).get("kvs", [{}])[0].get("lease")

    def ttl_of(self, key):
        lease = self.lease_of(key)
        return lease and int(self.post("lease/timetolive", ID=lease)["grantedTTL"])

    def check(self, name, holds, seen=""):
        with reporting:
            suite.check(f"{self.name}: {name}", holds, seen)


# ---- Each client puts a missing key for 99.5 s, and returns the outcome --------------------------
# It appends the function that cancels the put to `cancels`.


def outcome_of(call):
    try:
        call()
    except tenure.Conflict:
        return "conflict"
    except tenure.OutcomeUnknown:
        return "unknown"
    except (tenure.Error, asyncio.CancelledError):
        return "not_done"
    return "done"


def in_python(endpoints, key, timeout, cancels, **login):
    client = tenure.Client(endpoints, timeout=timeout, **login)
    return outcome_of(lambda: client.put(key, "v", if_revision=tenure.MISSING, ttl=99.5, timeout=0))


def in_asyncio(endpoints, key, timeout, cancels):
    async def put():
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        cancels.append(lambda: loop.call_soon_threadsafe(task.cancel))
        async with tenure.aio.Client(endpoints, timeout=timeout) as client:
            await client.put(key, "v", if_revision=tenure.MISSING, ttl=99.5, timeout=0)
    return outcome_of(lambda: asyncio.run(put()))


def start(words, endpoints, timeout, **variables):
    process = subprocess.Popen(
        words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0,
        env=cluster.environment(TENURE_ENDPOINTS=endpoints, TENURE_TIMEOUT=f"{timeout}s",
                                **variables))
    cluster.started.append(process)
    return process


def in_c(endpoints, key, timeout, cancels, **login):
    words = [BUILD / "tests/client_writes", "put_with_ttl"]
    with start(words, endpoints, timeout, KEY=key, **login) as one:
        cancels.append(lambda: one.stdin.write(b"x"))
        outcome = one.stdout.readline().decode().strip()
    assert one.returncode == 0
    return outcome


def in_the_tool(endpoints, key, timeout, cancels, **login):
    process = start([TENURE, "txn", "--json"], endpoints, timeout, **login)
    cancels.append(lambda: process.send_signal(signal.SIGTERM))
    out, _ = process.communicate(f"if missing {key}\nput {key} v --ttl 99500ms\n".encode())
    return json.loads(out).get("outcome") or {0: "done", 3: "conflict"}[process.returncode]


def meet_faults(server, put):
    def attempt(name, expected, rule, key=None, timeout=PATIENCE):
        """Only a put that may be done leaves a lease, which is that of its key."""
        key, before = key or f"{put.__name__}/{name}", server.leases()
        proxy.rule = rule
        cancels.clear()
        outcome = put(f"{proxy.endpoint},{spare.endpoint}", key, timeout, cancels)
        is_written = expected in ("done", "unknown")
        left = {server.lease_of(key)} if is_written else set()
        is_right = (outcome == expected and wait_for(lambda: server.leases() - before == left) and
                    (server.ttl_of(key) == 100 if is_written else
                     expected == "conflict" or server.client.get(key) is None))
        server.check(f"{put.__name__}: {name}", is_right, (outcome, server.leases() - before, left))

    def at_first(is_meant, action):
        actions = [action]
        return lambda request: actions.pop()(request) if actions and is_meant(request) else None

    def end_lease(request):
        time.sleep(1)  # the shortest TTL
        put_request = json.loads(request.data.partition(b"\r\n\r\n")[2])["success"][0]
        server.post("lease/revoke", ID=put_request["request_put"]["lease"])

    def hang_after_the_grant(is_cancelled):
        def rule(request):
            if request.path in ("/v3/session/open", "/version"):
                if is_cancelled and cancels:
                    cancels.pop()()
                over.wait(PATIENCE)
        return rule

    proxy, spare = Proxy(server.endpoint), Proxy(server.endpoint)
    cancels, over = [], threading.Event()
    spare.rule = lambda request: proxy.rule(request)
    attempt("a_put", "done", lambda request: None)
    attempt("a_failed_condition", "conflict", lambda request: None, key=f"{put.__name__}/a_put")
    attempt("a_repeated_grant", "done",
            at_first(lambda one: one.path == GRANT, lambda _: TIMED_OUT))
    attempt("a_failed_grant", "not_done", lambda one: TIMED_OUT if one.path == GRANT else None)
    attempt("a_refused_write", "not_done", lambda one: TOO_LARGE if is_write(one) else None)
    attempt("an_unknown_write", "unknown", lambda one: TIMED_OUT if is_write(one) else None,
            timeout=2)
    attempt("a_lease_that_ends_first", "done", at_first(is_write, end_lease))
    attempt("a_timeout", "not_done", hang_after_the_grant(False), timeout=2)
    if put is not in_python:
        attempt("a_cancellation", "not_done", hang_after_the_grant(True))
    over.set()


# ---- Several keys, guards, and arguments ---------------------------------------------------------


def has_several_ttls(server):
    keys = [f"several/{one}" for one in "abcd"]
    holds = ([server.ttl_of(key) for key in keys] == [100, 200, 100, None] and
             server.lease_of(keys[0]) == server.lease_of(keys[2]))
    server.client.delete("several/", prefix=True)
    return holds


def in_one_write(server):
    client, environment = server.client, cluster.environment(TENURE_ENDPOINTS=server.endpoint)
    for case in ("earlier_headers", "several_ttls"):
        assert cluster.run([BUILD / "tests/client_writes", case], env=environment)[0] == 0
    server.check("c_writes_several_ttls", has_several_ttls(server))
    with client.durable_lock("ttl-guard") as lock:
        guard = client.guard(lock)
        client.write([tenure.Put(f"several/{key}", "", ttl=ttl)
                      for key, ttl in zip("abcd", (100, 200, 100, None))], guard)
    server.check("python_writes_several_ttls", has_several_ttls(server))
    before = server.leases()
    with contextlib.suppress(tenure.LockLost):
        client.put("late", "", ttl=100, guard=guard)
    server.check("a_lost_guard_leaves_no_lease",
                 server.leases() <= before and not client.get("late"))
    steps = ("if mod none > 0\nput none x --ttl 300s\nelse\nput several/a x --ttl 100s\n"
             "put several/b x --ttl 200s\nput several/c x --ttl 100s\nput several/d x\n")
    for words in ([], ["lock", "--durable", "ttl-guard", "--", TENURE]):
        before = server.leases()
        seen = server.tool(*words, "txn", *(["--guard"] if words else []), typed=steps)
        server.check(f"only_the_executed_branch_keeps_leases, guard={bool(words)}", seen[0] == 3 and
                     len(server.leases() - before) == 2 and has_several_ttls(server), seen)
    seen = server.tool("lock", "--durable", "ttl-guard", "--", TENURE, "put", "--guard", "week",
                       "v", "--ttl", "168h")
    server.check("a_guarded_put_has_its_ttl", server.ttl_of("week") == 7 * 86400, seen)


def wrong_arguments(server):
    seen = cluster.run([TENURE, "put", "stays", "v"],
                       env=cluster.environment(TENURE_ENDPOINTS=server.endpoint, TENURE_TTL="5s"))
    server.check("the_variable_of_locks_sets_no_ttl",
                 seen[0] == 0 and server.lease_of("stays") is None, seen)
    for words in (["--lease", "7"], ["--ends-with-guard"]):
        seen = server.tool("put", "wrong", "v", "--ttl", "5s", *words)
        server.check(f"ttl_with {words[0]}", seen[0] == 2 and "leave one" in seen[2], seen)
    for step in ("put wrong v --ttl 0", "put wrong v --ttl soon", "del wrong --ttl 5s"):
        seen = server.tool("txn", typed=step)
        server.check(step, seen[0] == 2 and "line 1" in seen[2], seen)
    for options in ({"ttl": 0}, {"ttl": -1}, {"ttl": math.inf}, {"ttl": math.nan}, {"ttl": "5s"},
                    {"ttl": True}, {"ttl": 5, "ends_with_guard": True}):
        try:
            message = str(server.client.put("wrong", "v", **options))
        except (TypeError, ValueError) as error:
            message = str(error)
        server.check(f"python refuses {options}", "ttl" in message, message)


def rights_and_quotas(server):
    def expect(name, outcome, prefix):
        for put, login in ((in_c, {"TENURE_USER": "ann:pw"}),
                           (in_the_tool, {"TENURE_USER": "ann:pw"}),
                           (in_python, {"user": "ann", "password": "pw"})):
            before = server.leases()
            seen = put(server.endpoint, prefix + put.__name__, PATIENCE, [], **login)
            server.check(f"{put.__name__}: {name}", seen == outcome and
                         len(server.leases() - before) == (outcome == "done"), seen)

    for words in ("user add root:pw", "user grant root root", "user add ann:pw", "role add app",
                  "role grant app readwrite /app/ --prefix", "user grant ann app", "auth enable"):
        assert server.tool(*words.split())[0] == 0
    server.client = tenure.Client(server.endpoint, timeout=PATIENCE, user="root", password="pw")
    server.login = {"name": "root", "password": "pw"}
    expect("the_right_to_the_key_is_enough", "done", "/app/")
    expect("a_denied_put_leaves_no_lease", "not_done", "/other/")
    if server.name == "tenured":
        server.post("quota/set", user="ann", limit=3)
        expect("the_limit_of_leases_holds", "not_done", "/app/more/")


# ---- The guide -----------------------------------------------------------------------------------


def the_job_runs_once_in_each_period(server):
    """The workers' clock is the test's. One worker loses the answers to its writes."""
    def work(client):
        names["run_once_per_period"](client, "report", 3600, lambda: runs.append(hour))

    names, runs, proxy = {"tenure": tenure}, [], Proxy(server.endpoint)
    exec(page("guides/python.md").block("def run_once_per_period"), names)
    names["time"] = type("Clock", (), {"time": lambda: hour * 3600 + 5})
    proxy.rule = lambda request: TIMED_OUT if is_write(request) else None
    unlucky = tenure.Client(proxy.endpoint, timeout=1)
    workers = [tenure.Client(server.endpoint, timeout=PATIENCE) for _ in range(4)]
    with concurrent.futures.ThreadPoolExecutor(len(workers)) as pool:
        for hour in range(5):
            if hour == 3:
                work(unlucky)
            list(pool.map(work, workers * 2))
        work(unlucky)
    server.check("the_job_runs_once_in_each_period", runs == list(range(5)) and
                 server.ttl_of("/app/jobs/report/4") == 5 * 3600, runs)


def play(server):
    assert server.tool("put", "brief", "v", "--ttl", "1s")[0] == 0
    for put in (in_c, in_python, in_asyncio, in_the_tool):
        meet_faults(server, put)
    in_one_write(server)
    wrong_arguments(server)
    the_job_runs_once_in_each_period(server)
    server.check("a_key_expires", wait_for(lambda: server.client.get("brief") is None))
    rights_and_quotas(server)  # the last: it turns authentication on


def main():
    if not shutil.which("etcd"):
        suite.skip("the same against etcd", "no etcd here")
    servers = [Server(program) for program in filter(None, (TENURED, shutil.which("etcd")))]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(play, servers))


cluster.play(main, suite, SCRATCH)
