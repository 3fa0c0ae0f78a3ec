#!/usr/bin/env python3
"""A member whose disk is full grants plain locks, but can't read the store. The other members
make the check for a durable holder in its place (Y6)."""
# timeout: 300
import contextlib
import http.client
import json
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from logins import b64  # noqa: E402
from three_hosts import NAMES, ThreeHosts  # noqa: E402

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=200)
FLAGS = ("--lease", "5s")
LEASE = 0xabc
PROGRAM = """import sys, tenure
with tenure.Client("127.0.0.1:2379").lock(sys.argv[1], wait=60):
    pass"""


def require(holds):
    if not wait_for(holds):
        raise RuntimeError(three.logs())


class Store:
    @staticmethod
    def must(path, **body):
        status, text = three.ask("a", f"/v3/{path}", body)
        assert status == 200, text
        return json.loads(text)


def ask_c(query, token="", seconds=cluster.PATIENCE):
    """`in_use`, or the status of a refusal. None: there is no result."""
    connection = http.client.HTTPConnection(three.hosts["c"].address, 2379, timeout=seconds)
    with contextlib.closing(connection), contextlib.suppress(TimeoutError):
        connection.request("GET", f"/v1/durable?{query}",
                           headers={"Authorization": token} if token else {})
        response = connection.getresponse()
        return response.status if response.status // 100 == 4 else json.load(response).get("in_use")
    return None


def expect(check, name, wanted, token=""):
    seen = []
    require(lambda: seen.append(ask_c(f"stalled=1&name={name}", token)) or seen[-1] is not None)
    suite.check(check, seen[-1] == wanted, seen)


def start_clients(prefix):
    commands = {"tool": [TENURE, "lock", "--endpoints", "127.0.0.1:2379", "--wait", "60s",
                         f"{prefix}-tool", "--", "true"],
                "python": ["env", f"PYTHONPATH={cluster.SOURCE / 'python'}", sys.executable, "-B",
                           "-c", PROGRAM, f"{prefix}-python"]}
    return {name: three.hosts["c"].start(words, stderr=subprocess.PIPE)
            for name, words in commands.items()}


def expect_success(check, clients):
    for name, client in clients.items():
        said = client.stderr.read()
        suite.check(f"{name}: {check}", client.wait() == 0 and "got no answer" not in said, said)


def put_lock_key(name, lease):
    Store.must("kv/put", key=b64(f"{name}/{lease:x}"), lease=lease)


def main():
    for name in NAMES:
        three.start(name, *FLAGS)
    require(three.await_health)
    three.members["c"].terminate()
    three.members["c"].wait()
    three.fill("c")
    three.start("c", *FLAGS)
    require(lambda: three.put("a") and three.get("c", "/v1/status"))
    for lease in (LEASE, LEASE + 1):
        Store.must("lease/grant", ID=lease, TTL=600)
    put_lock_key("held-tool", LEASE)
    put_lock_key("held-python", LEASE)

    free, waiters = start_clients("free"), start_clients("held")
    expect_success("a free name is locked", free)
    for name, waiter in waiters.items():
        suite.check(f"{name}: a durable holder is found",
                    any("as a durable lock" in line for line in waiter.stderr) and
                    waiter.poll() is None)
    Store.must("lease/revoke", ID=LEASE)
    expect_success("the lock is granted after that holder", waiters)

    for hundred in range(25):
        Store.must("kv/txn", success=[{"request_put": {"key": b64(f"k/0-{hundred}-{i}")}}
                                      for i in range(100)])
    expect("much data below the name is no holder", "k", False)
    put_lock_key("k", LEASE + 1)
    expect("and hides none", "k", True)
    expect("another table takes no part", "k&table=leader", False)

    logins.add_users(Store)
    logins.add_user(Store, "locker", permType="WRITE", key=b64("k"))
    Store.must("auth/enable")
    for user, wanted in (("ann", True), ("locker", True), ("bob", 403)):
        token = Store.must("auth/authenticate", name=user, password=logins.PASSWORD)["token"]
        expect(f"the read has the rights of {user}", "k", wanted, token)
    expect("it needs a login", "k", 401)
    expect("and a valid one", "k", 401, "wrong")
    suite.check("the member itself can't read", ask_c("name=k", seconds=1) is None)


try:
    main()
finally:
    cluster.stop_all()
sys.exit(suite.finish())
