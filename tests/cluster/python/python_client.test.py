#!/usr/bin/env python3
"""The Python client with threads, tasks, signals, fork() and the end of the interpreter."""
import asyncio
import json
import os
import pathlib
import pickle
import re
import signal
import sys
import tempfile
import threading
import time
import types
import unittest
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import python_lock_uses  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import wait_for  # noqa: E402
from fake_server import FakeServer, granted  # noqa: E402
from python_uses import Call, failure_of, fork, program, status_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-client-"))
suite = tap.Suite()


class Locks:
    def __init__(self, endpoint):
        self.endpoint = endpoint
        self.lock = self.rival = tenure.Client(endpoint).lock

    def who(self, name):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.endpoint}/v1/who?name={name}") as response:
            return json.load(response)

    def waiting(self, name):
        return self.who(name).get("waiting", 0)


class Answers(FakeServer):
    """Its answer to each acquire is answer(body): a status and an object. A grant becomes the line
    of a session, which stays open."""

    def __init__(self, answer):
        def session(_number, body):
            status, line = answer(body)
            return [line, cluster.PATIENCE] if status == 200 else (status, line)

        super().__init__(session)


def a_child_does_not_keep_the_wait_of_a_dead_parent(name, kind):
    ends, keeps = os.pipe()

    def parent():
        os.close(keeps)
        Call(kind.lock(name).acquire)
        assert wait_for(lambda: kind.waiting(name))
        fork(os.read, ends, 1)

    with kind.rival(name):
        assert status_of(fork(parent)) == 0
        assert wait_for(lambda: not kind.waiting(name))


def an_error_can_be_sent_to_another_process(name, kind):
    """An error must survive pickling, or multiprocessing.Pool waits for ever for the worker."""
    with kind.rival(name):
        error = pickle.loads(pickle.dumps(failure_of(kind.lock(name, wait=0).acquire)))
    assert isinstance(error, tenure.LockTaken) and error.code == "held" and name in str(error)


def the_end_of_the_program_releases_its_lock(name, kind):
    assert program("import sys, tenure\n"
                   "tenure.Client(sys.argv[1]).lock(sys.argv[2]).acquire()",
                   kind.endpoint, name) == (0, "", "")
    assert "holder" not in kind.who(name)


def daemon_threads_end_quietly_and_keep_their_locks(name, kind):
    assert program("import sys, tenure, threading, time\n"
                   "lock = tenure.Client(sys.argv[1]).lock(sys.argv[2])\n"
                   "def work():\n"
                   "    with lock:\n"
                   "        time.sleep(1000)\n"
                   "for _ in range(3):\n"
                   "    threading.Thread(target=work, daemon=True).start()\n"
                   "while not lock.held():\n"
                   "    time.sleep(0.01)", kind.endpoint, name) == (0, "", "")
    assert "holder" in kind.who(name)


def a_grant_on_its_way_is_given_back(name, _kind):
    gave_up = threading.Event()
    fake = Answers(lambda body: (gave_up.wait(), (200, granted()))[1])
    lock = tenure.Client(fake.endpoint).lock(name)
    call = Call(lock.acquire)
    assert wait_for(lambda: fake.count("/v1/acquire"))
    lock.release()
    gave_up.set()
    assert call.failure().code == "cancelled"
    assert wait_for(lambda: fake.count("/v1/release") == 1), fake.calls


def only_held_is_reported_as_held(name, _kind):
    """An unknown error counts as the answer of a proxy."""
    for status, word, code in ((503, "of_a_later_version", "busy"), (502, "", "busy"),
                               (409, "of_a_later_version", "unreachable"),
                               (503, "no_quorum", "no_quorum"), (504, "timeout", "timeout")):
        for wait in (0, 0.01):
            fake = Answers(lambda body: (status, {"error": word, "message": "no"}))
            error = failure_of(tenure.Client(fake.endpoint).lock(name, wait=wait).acquire)
            assert type(error) is tenure.Error and error.code == code, (status, wait, vars(error))


def a_wait_without_any_server_is_unreachable(name, _kind):
    client = tenure.Client(f"127.0.0.1:{cluster.free_ports(1)[0]}")
    for take in (client.lock, client.lead, client.durable_lock):
        for wait in (0, 0.01):
            assert failure_of(take(name, wait=wait).acquire).code == "unreachable", (take, wait)


def an_unknown_503_leads_to_the_next_server(name, kind):
    fake = Answers(lambda body: (503, {"error": "of_a_later_version", "message": "no"}))
    with tenure.Client(f"{fake.endpoint},{kind.endpoint}").lock(name, wait=0):
        pass


def a_wait_too_short_for_a_vote_gets_a_free_lock(name, _kind):
    def answer(body):
        time.sleep(body["wait_ms"] / 1000)
        return (504, {"error": "timeout", "message": ""}) if body["wait_ms"] else (200, granted())

    with tenure.Client(Answers(answer).endpoint).lock(name, wait=0.2):
        pass


def on_lost_may_be_a_coroutine_function(name, _kind):
    fake = Answers(lambda body: (200, granted(valid_ms=2000)))
    fake.renew = lambda number: (409, {"error": "ending", "message": "over"})

    async def main():
        told = asyncio.Queue()
        async with tenure.Client(fake.endpoint).lock(name, on_lost=told.put) as lock:
            assert await told.get() is lock
            while lock.held():
                await asyncio.sleep(0.02)

    assert isinstance(failure_of(asyncio.run, main()), tenure.LockLost)


def a_step_longer_than_the_lock_is_refused_and_keeps_it(name, _kind):
    fake = Answers(lambda body: (200, granted(valid_ms=40000)))
    with tenure.Client(fake.endpoint).lock(name) as lock:
        assert "held for only" in str(failure_of(lock.check, 600)) and lock.held()


def the_first_step_may_take_half_of_the_lease_time(name, _kind):
    """A member grants as little as two thirds of its lease time."""
    fake = Answers(lambda body: (200, granted(valid_ms=13400, ttl_ms=20000)))
    with tenure.Client(fake.endpoint).lock(name) as lock:
        time.sleep(3.5)
        lock.check(10)


def acquire_returns_true(name, kind):
    client = tenure.Client(kind.endpoint)
    assert client.lock(name).acquire() is True
    assert client.durable_lock(f"{name}-durable").acquire() is True


def who_lists_the_holders_of_each_kind(name, kind):
    client = tenure.Client(kind.endpoint)
    name += " ü&?"
    for take, table in ((client.lock, "names"), (client.lead, "leader"),
                        (client.durable_lock, None)):
        with take(name, label="é") as lock:
            assert client.who(name) == [("é", lock.token, table)], client.who(name)
            assert bool(client.who(name, table="leader")) == (table == "leader")
        assert client.who(name) == [], client.who(name)
    for options, count in (({}, 1), ({"limit": 2}, 2), ({"shared": True}, 3)):
        locks = [client.durable_lock(f"{name}{count}", **options) for _ in range(3)]
        for lock in locks:
            Call(lock.acquire)
        assert wait_for(lambda: sum(lock.held() for lock in locks) == count)
        assert [one.token for one in client.who(f"{name}{count}")] == \
            sorted(lock.token for lock in locks if lock.held())
    assert failure_of(lambda: client.who(name, table="none")).code == "not_found"
    cut_off = FakeServer(None, health=(503, "[-]majority"))
    assert failure_of(tenure.Client(cut_off.endpoint).who, name).code == "no_quorum"


def who_does_not_call_the_name_of_a_silent_owner_free(name, _kind):
    """The fake answers each GET with the same object."""
    silent = {"tables": [{"name": "names"}, {"name": "leader"}], "state": "free", "missing": ["b"],
              "in_use": False}
    for fields, unknown in (({}, []), ({"in_use": True, "missing": []}, []),
                            ({"in_use": True}, [None, "names"]),
                            ({"restarting": True}, [None, "names", "leader"]),
                            ({"restart_wait_ms": 900}, [None, "names", "leader"])):
        client = tenure.Client(FakeServer(None, page={**silent, **fields}).endpoint)
        for table in (None, "names", "leader"):
            if table in unknown:
                assert failure_of(lambda: client.who(name, table=table)).code == "no_quorum"
            else:
                assert client.who(name, table=table) == [], (fields, table)
    client = tenure.Client(FakeServer(None, page=silent, unknown_paths=["/v1/plain"]).endpoint)
    for table in (None, "names", "leader"):
        assert failure_of(lambda: client.who(name, table=table)).code == "no_quorum"


def the_variables_of_the_tool_are_read(name, _kind):
    fake = Answers(lambda body: (200, granted()))
    fake.other = 200, {"token": "t"}
    (SCRATCH / "password").write_bytes(b"\xef\xbb\xbfin file\r\nanother\n")

    def client_with(options, **variables):
        os.environ.clear()
        os.environ.update({"TENURE_ENDPOINTS": fake.endpoint, "TENURE_CA": ""}, **variables)
        return tenure.Client.from_environment(**options)

    for user, options, password in (("ann:a:b", {}, "a:b"), ("ann", {}, "in file"),
                                    ("ann:a", {"password": "given"}, "given")):
        fake.refusals = iter([(401, {"error": "unauthorized", "message": "log in"})])
        with client_with(options, TENURE_USER=user,
                         TENURE_PASSWORD_FILE=f"{SCRATCH}/password").lock(name):
            assert fake.bodies("/v3/auth/authenticate")[-1] == {"name": "ann", "password": password}
    assert client_with({}, TENURE_TIMEOUT="1m1.5s500ms").timeout == 62
    assert client_with({"timeout": 1}, TENURE_TIMEOUT="2s").timeout == 1
    for variable in ("TENURE_TIMEOUT", "TENURE_USER", "TENURE_KEY", "TENURE_CLUSTER_KEY_FILE"):
        with unittest.TestCase().assertRaisesRegex(ValueError, variable):
            client_with({}, **{variable: "5"})
    for endpoint in ("127.0.0.1:x", "127.0.0.1:65536", "[::1:7"):
        with unittest.TestCase().assertRaisesRegex(ValueError, "write HOST:PORT"):
            client_with({}, TENURE_ENDPOINTS=endpoint)


def a_loss_reports_the_refusal_and_not_a_later_timeout(name, _kind):
    over = threading.Event()

    def renew(number):
        if number > 1:
            over.wait(cluster.PATIENCE)
        return 403, {"error": "forbidden", "message": "permission denied"}

    fake = Answers(lambda body: (403, {"error": "forbidden"}) if fake.count("/v1/renew") else
                   (200, granted(valid_ms=1500)))
    fake.renew = renew
    lock = tenure.Client(fake.endpoint).lock(name)
    lock.acquire()
    assert wait_for(lambda: not lock.held())
    loss = failure_of(lock.check)
    over.set()
    assert "permission denied" in str(loss), loss


def wrong_types_get_advice(name, kind):
    client = tenure.Client(kind.endpoint)
    for advice, call in (("with commas", lambda: tenure.Client([kind.endpoint])),
                         ("timeout='5s'", lambda: tenure.Client(timeout="5s")),
                         ("wait='5s'", lambda: client.lock(name, wait="5s").acquire()),
                         ("wait='5s'", lambda: client.durable_lock(name, wait="5s").acquire()),
                         ("ttl='5s'", lambda: client.lock(name, ttl="5s")),
                         ("ttl='5s'", lambda: client.durable_lock(name, ttl="5s"))):
        with unittest.TestCase().assertRaisesRegex(TypeError, advice):
            call()


def a_steady_client_needs_as_few_requests_as_the_c_client(name, kind):
    """On a busy machine some locks probe again or renew, so the least count is compared."""
    requests = []

    class Counter(Balancer):
        def carry(self, source, target):
            def recv(size):
                data = source.recv(size)
                requests.extend(re.findall(rb" HTTP/1.1\r\n", data))
                return data

            super().carry(types.SimpleNamespace(recv=recv), target)

    endpoint = Counter([int(kind.endpoint.rpartition(":")[2])]).endpoint
    client = tenure.Client(f"{endpoint},{kind.endpoint}")

    def count_requests(lock):
        requests.clear()
        with lock(name):
            pass
        return len(requests)

    counts = [min(count_requests(lock) for _ in range(20))
              for lock in (client.lock, client.durable_lock)]
    assert counts == [3, 5], counts


def main():
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # as many programs for the shell do
    server = cluster.Cluster(1, lease="8s", scratch=SCRATCH).start_all().wait_ready()
    python_uses.run(suite, [
        *python_lock_uses.OF_CLIENTS, a_child_does_not_keep_the_wait_of_a_dead_parent,
        the_end_of_the_program_releases_its_lock, an_error_can_be_sent_to_another_process,
        acquire_returns_true, who_lists_the_holders_of_each_kind,
        who_does_not_call_the_name_of_a_silent_owner_free,
        wrong_types_get_advice, daemon_threads_end_quietly_and_keep_their_locks],
        "lock", Locks(server.endpoints))
    python_uses.run(suite, [a_steady_client_needs_as_few_requests_as_the_c_client], "alone",
                    Locks(server.endpoints))
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)  # for the fake server
    python_uses.run(suite, [
        a_grant_on_its_way_is_given_back, only_held_is_reported_as_held,
        an_unknown_503_leads_to_the_next_server, a_wait_too_short_for_a_vote_gets_a_free_lock,
        a_loss_reports_the_refusal_and_not_a_later_timeout,
        a_wait_without_any_server_is_unreachable,
        the_first_step_may_take_half_of_the_lease_time, the_variables_of_the_tool_are_read,
        on_lost_may_be_a_coroutine_function, a_step_longer_than_the_lock_is_refused_and_keeps_it],
        "fake server", Locks(server.endpoints))


cluster.play(main, suite, SCRATCH)
