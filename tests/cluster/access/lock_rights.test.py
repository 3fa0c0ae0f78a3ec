#!/usr/bin/env python3
"""Plain locks across `auth enable`. src/server/service/access.h has the table of rights."""
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, run, wait_for  # noqa: E402
from logins import Caller, b64  # noqa: E402
from python_uses import Call, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-rights-"))
LONG = {"wait_ms": 60000, "ttl_ms": 600000}
suite = tap.Suite()
threads = concurrent.futures.ThreadPoolExecutor()


def post(caller: Caller, path: str, **body: object) -> tuple[int, dict]:
    status, text = caller.http("POST", f"/v1/{path}", body)
    return status, json.loads(text) if status else {}


def take(caller: Caller, name: str, **more: object) -> dict:
    status, grant = post(caller, "acquire", name=name, **LONG, **more)
    assert status == 200, grant
    return grant


def expect(check: str, wanted: int, caller: Caller, path: str, **body: object) -> None:
    seen = post(caller, path, **body)
    suite.check(check, seen[0] == wanted, seen)


def await_waiters(caller: Caller, name: str, count: int) -> None:
    assert wait_for(lambda: json.loads(caller.http("GET", f"/v1/who?name={name}")[1])
                    .get("waiting") == count)


def await_auth(callers: list[Caller]) -> None:
    """A linearizable read shows that the member has executed the change."""
    for caller in callers:
        assert "name is empty" in caller.settled("POST", "/v3/kv/range", {"key": b64("k")})[1]


def across_enabling(members: cluster.Cluster) -> None:
    anyone = [Caller(port) for port in members.client_ports]
    first, second = anyone[:2]
    first.must("auth/enable")
    former_root = first.log_in("root")
    former_root.must("auth/disable")
    request_id = "r" * 32
    running = take(first, "running", request_id=request_id)
    blocker = take(first, "k-awaited")
    session = http.client.HTTPConnection("127.0.0.1", first.port, timeout=cluster.PATIENCE)
    session.request("POST", "/v1/acquire",
                    json.dumps({"name": "k-awaited", "session": True, **LONG}))
    lines = session.getresponse()
    queued = json.loads(lines.readline())
    waiters = [threads.submit(post, Caller(first.port, token), "acquire", name="k-awaited", **LONG)
               for token in (None, former_root.token)]
    job = cluster.start([TENURE, "lock", "--endpoints", members.endpoint(0), "--user",
                         f"ann:{logins.PASSWORD}", "k-awaited", "--", "true"])
    await_waiters(first, "k-awaited", 4)
    first.must("auth/enable")
    await_auth(anyone)

    expect("a release needs no login", 200, second, "release", holding=blocker["holding"])
    seen = [waiter.result()[0] for waiter in waiters]
    suite.check("a waiter without a valid login gets no lock", seen == [401, 401], seen)
    with contextlib.closing(session), contextlib.suppress(http.client.HTTPException, OSError):
        assert not any(b"granted" in line for line in lines)
    expect("nor does the id of its session", 404, first, "renew", holding=queued["holding"])
    suite.check("a waiter with a password logs in", job.wait(2 * cluster.PATIENCE) == 0)

    expect("a renewal needs no login", 200, second, "renew", holding=running["holding"])
    expect("nor does a repeated acquire of the holder", 200, first, "acquire", name="running",
           request_id=request_id)
    expect("another request does", 401, first, "acquire", name="running", request_id="s" * 32)
    suite.check("an adoption needs no login", wait_for(lambda: post(
        second, "acquire", name="running", adopt=running["holding"], **LONG)[0] == 200))
    expect("but gives no new lock", 404, first, "acquire", name="free", adopt="1" * 32, **LONG)
    expect("also if it is null", 401, first, "acquire", name="free", adopt=None)


def at_each_member(members: cluster.Cluster) -> None:
    for index, port in enumerate(members.client_ports):
        anyone, name = Caller(port), f"k{index}"
        ann, bob, root = (anyone.log_in(user) for user in ("ann", "bob", "root"))
        take(Caller(members.client_ports[0], ann.token), name)
        seen = [post(caller, path, name=name, **more)[0]
                for path, more in (("acquire", {}), ("force-release", {"forward": True}),
                                   ("hand-over", {"forward": True, "to": "n2"}))
                for caller in (anyone, bob, ann)]
        suite.check(f"n{index + 1} refuses by the roles",
                    seen == [401, 403, 409] + [401, 403, 403] * 2, seen)
        seen = post(root, "force-release", name=name, forward=True)
        suite.check(f"n{index + 1} lets root end a lock", seen[0] in (200, 202), seen)


def clients(members: cluster.Cluster) -> None:
    def lock(user: str | None) -> None:
        with tenure.Client(members.endpoints, user=user,
                           password=user and logins.PASSWORD).lock("k-client", wait=30):
            pass

    for user, code, text in (("ann", None, ""), ("bob", "forbidden", 'write the key "k-client"'),
                             (None, "unauthorized", "give --user")):
        login = ["--user", f"{user}:{logins.PASSWORD}"] if user else []
        status, _, err = run([TENURE, "lock", "--endpoints", members.endpoints, *login,
                              "k-client", "--", "true"])
        suite.check(f"the tool as {user}", (status == 0) == (code is None) and text in err, err)
        failure = Call(lock, user).failure()
        suite.check(f"Python as {user}", getattr(failure, "code", failure) == code, repr(failure))
    client = tenure.Client(members.endpoints, user="ann", password="wrong")
    for take_lock in (client.lock, client.durable_lock, client.lead):
        failure = Call(take_lock("k-client", wait=30).acquire).failure()
        suite.check(f"{take_lock.__name__}() with a wrong password",
                    getattr(failure, "code", None) == "unauthorized", (failure, vars(failure)))


def a_denied_status_is_not_taken_for_etcd(members: cluster.Cluster) -> None:
    """A member refuses a GET with a foreign Host, if a web page may have sent it."""
    def client(replaces: dict[bytes, bytes]) -> tenure.Client:
        proxy = Balancer(members.client_ports, replaces=replaces)
        return tenure.Client(proxy.endpoint, user="ann", password=logins.PASSWORD)

    foreign_host = {b"Host: 127.0.0.1": b"Host: proxy.example"}
    with client(foreign_host).durable_lock("k-named", wait=30) as lock:
        suite.check("a durable lock works under any name of the member", lock.held())
    page = client(foreign_host | {b"Sec-Tenure-Client:": b"X-Other:"})
    failure = Call(page.durable_lock("k-proxied", wait=30).acquire).failure()
    suite.check("a durable lock fails if the member denies its status",
                getattr(failure, "code", None) == "forbidden", repr(failure))


def a_waiter_loses_its_right(anyone: Caller) -> None:
    root = anyone.log_in("root")
    logins.add_user(root, "eve", permType="WRITE", key=b64("lost"))
    held = take(root, "lost")
    waiter = threads.submit(post, anyone.log_in("eve"), "acquire", name="lost", **LONG)
    await_waiters(anyone, "lost", 1)
    root.must("auth/user/revoke", name="eve", role="eve")
    post(root, "release", holding=held["holding"])
    suite.check("a waiter that has lost its right gets no lock", waiter.result()[0] == 403,
                waiter.result())


def start_without_store(members: cluster.Cluster, index: int) -> Caller:
    """The member never loads its copy, which stands for a long load."""
    (members.folder / members.names[index] / "store-differs").touch()
    members.start(index)
    caller = Caller(members.client_ports[index])
    assert wait_for(lambda: re.search('"restart_wait_ms": ?0', caller.http("GET", "/v1/status")[1]))
    return caller


def stop(members: cluster.Cluster, index: int) -> None:
    members.members[index].terminate()
    members.members[index].wait()


def a_member_that_lags(members: cluster.Cluster) -> None:
    first = Caller(members.client_ports[0])
    first.log_in("root").must("auth/disable")
    assert wait_for(lambda: not (members.folder / "n3/auth-enabled").exists())
    stop(members, 2)
    third = start_without_store(members, 2)
    expect("without authentication no lock waits for the store", 200, third, "acquire",
           name="lagging", **LONG)
    first.must("auth/enable")
    suite.check("other members report that it is on",
                wait_for(lambda: post(third, "acquire", name="lagging")[0] == 503))
    expect("so no lock is ended there", 503, third, "force-release", name="lagging")
    first.log_in("root").must("auth/disable")
    suite.check("and that it is off",
                wait_for(lambda: post(third, "acquire", name="lagging")[0] == 409))


def alone_after_a_start() -> None:
    member, port = logins.start_member(SCRATCH / "alone", "--lease", "1s")
    logins.add_users(Caller(port))
    Caller(port).must("auth/enable")
    backup, restored = SCRATCH / "backup", SCRATCH / "restored"
    for words in (["backup", backup, "--endpoints", member.endpoints, "--user",
                   f"root:{logins.PASSWORD}"],
                  ["restore", backup, "--name", "n1", "--data-dir", restored / "n1"]):
        restored.mkdir(exist_ok=True)
        status, _, err = run([TENURE, *map(str, words)])
        assert status == 0, err
    for check, member.folder in (("a start", member.folder), ("a restore", restored)):
        stop(member, 0)
        expect(f"after {check}, a store that is not loaded grants no lock", 503,
               start_without_store(member, 0), "acquire", name="job", **LONG)


def main() -> None:
    members = cluster.Cluster(3, lease="3s", flags=logins.FLAGS, scratch=SCRATCH)
    members.start_all().wait_ready()
    logins.add_users(Caller(members.client_ports[0]))
    across_enabling(members)
    at_each_member(members)
    clients(members)
    a_denied_status_is_not_taken_for_etcd(members)
    a_waiter_loses_its_right(Caller(members.client_ports[0]))
    a_member_that_lags(members)
    cluster.stop_all()
    alone_after_a_start()


cluster.play(main, suite, SCRATCH)
