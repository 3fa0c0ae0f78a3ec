#!/usr/bin/env python3
"""Python's writes in sessions, behind a proxy that loses answers and refuses requests."""
# timeout: 200
import asyncio
import ctypes
import json
import logging
import os
import pathlib
import pickle
import socket
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import gateway  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402
from gateway import Answer  # noqa: E402
from python_store import (COPY, LOST_ANSWERS, NO_PATH, OPEN, NoAnswer, Proxy, Store,  # noqa: E402
                          ends_by_ctrl_c, keys_at, version_of)
from python_uses import Call, failure_of, fork, status_of  # noqa: E402

import tenure.aio  # noqa: E402
from tenure import MISSING  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-sessions-"))
suite = tap.Suite()


def copies_at(proxy):
    """The session and the number of each."""
    bodies = [json.loads(one.data.partition(b"\r\n\r\n")[2])
              for one in proxy.requests if one.path == COPY]
    return [(body["session"], body["number"]) for body in bodies]


def script(proxy, *actions):
    """The next copies meet these actions. The later ones pass."""
    left = list(actions)
    proxy.requests.clear()
    proxy.rule = lambda request: left.pop(0) if left and request.path == COPY else None


def a_lost_answer_is_fetched_again(name, store):
    proxy = Proxy(store.hosts[0])
    for others in ([], store.hosts[1:]):
        for action in LOST_ANSWERS:
            script(proxy, action)
            keys = keys_at(proxy.endpoint, *others)
            revision = keys.put(name, "", if_revision=MISSING)  # a second execution would fail
            assert store.client.get(name).revision == revision, action
            assert len(copies_at(proxy)) == (1 if others else 2), action
            script(proxy, action)
            assert keys_at(proxy.endpoint, *others).delete(name) is True, action


def doubt_lasts_through_refusals_rounds_and_logins(name, store):
    proxy = Proxy(store.hosts[0])
    keys = keys_at(proxy.endpoint, user="ann", password="secret")
    no_leader = Answer(503, {"code": 14, "message": "etcdserver: no leader"})
    old_token = Answer(401, {"code": 16, "message": "etcdserver: invalid auth token"})
    script(proxy, no_leader, old_token, NoAnswer(0, "", True), no_leader, NO_PATH, old_token)
    for_copies, token = proxy.rule, Answer(200, {"token": "the store has no users"})
    proxy.rule = lambda one: token if one.path == "/v3/auth/authenticate" else for_copies(one)
    keys.put(name, "")
    assert len(copies_at(proxy)) == 7 and len(set(copies_at(proxy))) == 1
    assert proxy.count("/v3/auth/authenticate") == 3 and version_of(name, store) == 1
    for last in (Answer(403, {"code": 7, "message": "etcdserver: permission denied"}),
                 Answer(412, {"code": 9, "message": "etcdserver: the session has ended"})):
        script(proxy, NoAnswer(0, "", True), last)
        assert type(failure_of(keys.put, name, "")) is tenure.OutcomeUnknown
    script(proxy, NoAnswer(0, "", True), *[NO_PATH] * 1000)
    error = failure_of(lambda: keys.put(name, "", timeout=3))
    assert type(error) is tenure.OutcomeUnknown and "status 404" in str(error), error
    assert version_of(name, store) == 4 and proxy.count("/v3/kv/txn") == 0


def a_write_without_doubt_falls_back(name, store):
    proxy = Proxy(store.hosts[0])
    keys = keys_at(proxy.endpoint)
    for number, action in enumerate((
            NO_PATH, Answer(501, {"code": 12, "message": "the feature level is too low"}),
            Answer(412, {"code": 9, "message": "etcdserver: the session has ended"}))):
        script(proxy, action)
        keys.put(name, "")
        assert proxy.count(OPEN) == proxy.count("/v3/kv/txn") == 1
        assert version_of(name, store) == number + 1
    script(proxy, Answer(404, {"code": 5, "message": "etcdserver: requested lease not found"}))
    assert failure_of(keys.put, name, "").code == "not_found" and not proxy.count("/v3/kv/txn")


def a_refused_write_is_never_plain(name, store):
    proxy = Proxy(store.hosts[0])
    keys = keys_at(proxy.endpoint)
    hidden = Answer(503, {"code": 14, "message": "etcdserver: no leader"}, passes_on=True)
    script(proxy, hidden, NO_PATH)
    keys.put(name, "")
    assert len(set(copies_at(proxy))) == version_of(name, store) == 1
    script(proxy, hidden, Answer(412, {"code": 9, "message": "etcdserver: the session has ended"}))
    assert failure_of(keys.put, name, "").code == "timeout"
    assert len(copies_at(proxy)) == 2 and proxy.count("/v3/kv/txn") == 0


def a_refusal_of_a_proxy_ends_the_write(name, store):
    proxy = Proxy(store.hosts[0])
    keys = keys_at(proxy.endpoint)
    for status, code in ((413, "too_large"), (403, "forbidden")):
        script(proxy, Answer(status, "<html>"))
        assert failure_of(keys.put, name, "").code == code and len(copies_at(proxy)) == 1
    script(proxy, NoAnswer(0, "", True), Answer(413, "<html>"))
    assert type(failure_of(keys.put, name, "")) is tenure.OutcomeUnknown
    script(proxy, *[Answer(status, "<html>") for status in (408, 429)])
    keys.put(name, "")
    assert len(copies_at(proxy)) == 3 and version_of(name, store) == 2


def a_put_in_doubt_gets_another_lease_if_its_own_was_not_found(name, store):
    proxy = Proxy(store.hosts[0])
    script(proxy, Answer(502, "<html>"),
           Answer(404, {"code": 5, "message": "etcdserver: requested lease not found"}))
    keys_at(proxy.endpoint).put(name, "", ttl=600)
    first, second, third = copies_at(proxy)
    assert first == second < third and proxy.count("/v3/lease/grant") == 2
    assert version_of(name, store) == 1


def a_first_copy_has_a_share_and_a_later_one_the_rest(name, store):
    proxy = Proxy(store.hosts[0])
    script(proxy, gateway.Late(3 * PATIENCE), gateway.Late(1.5))
    keys_at(*[proxy.endpoint] * 10, timeout=10).put(name, "")
    assert len(copies_at(proxy)) == 2 and len(set(copies_at(proxy))) == 1
    script(proxy, gateway.Late(3 * PATIENCE))
    with socket.create_server(("127.0.0.1", 0)) as silent:  # it leaves time to return
        keys_at(proxy.endpoint, f"127.0.0.1:{silent.getsockname()[1]}", timeout=8).put(
            name, "", timeout=0)
    assert len(copies_at(proxy)) == 2


def each_call_has_a_session_of_its_own(name, store):
    def put_many():
        for _ in range(10):
            client.put(name, "")

    def forks_without_hooks():
        os.fork = ctypes.PyDLL(None).fork
        put_many()
        assert status_of(fork(put_many)) == 0
        put_many()

    def has_the_id_of_its_parent():
        os.getpid = lambda parent=os.getpid(): parent
        put_many()
        assert status_of(fork(put_many)) == 0
        put_many()

    proxy = Proxy(store.hosts[0])
    client = tenure.Client(proxy.endpoint, timeout=PATIENCE)
    put_many()
    numbers = [0] + [number for _, number in copies_at(proxy)]
    gaps = {later - earlier for earlier, later in zip(numbers, numbers[1:])}
    assert len(gaps) > 1 and 1 <= min(gaps) and max(gaps) <= 2**32, numbers
    pickle.loads(pickle.dumps(client)).put(name, "")
    for child in (forks_without_hooks, has_the_id_of_its_parent):
        assert status_of(fork(child)) == 0
    assert not any([call.failure() for call in [Call(put_many) for _ in range(8)]])
    assert len(set(copies_at(proxy))) == version_of(name, store) == 151
    assert proxy.count(OPEN) <= 14


def an_interrupted_write_lends_no_result_to_the_next(name, store):
    async def cancel(client):
        task = asyncio.create_task(client.put(name, "first"))
        assert await asyncio.to_thread(wait_for, is_executed)
        task.cancel()
        await asyncio.wait([task])
        return await client.put(name, "second")

    def is_executed():
        pair = store.client.get(name)
        return pair is not None and pair.text == "first"

    def withhold_the_first_answer(request):
        if request.path == COPY and len(copies_at(proxy)) == 1:
            proxy.clients[-1].is_dead = True

    proxy = Proxy(store.hosts[0])
    proxy.rule = withhold_the_first_answer
    keys = keys_at(proxy.endpoint)
    assert ends_by_ctrl_c(lambda: keys.put(name, "first"), is_executed)
    revision = keys.put(name, "second")
    assert store.client.get(name) == (name, b"second", revision)
    proxy.requests.clear()
    revision = asyncio.run(cancel(tenure.aio.Client(proxy.endpoint, timeout=PATIENCE)))
    assert store.client.get(name) == (name, b"second", revision) and version_of(name, store) == 4


USES = [
    a_lost_answer_is_fetched_again, doubt_lasts_through_refusals_rounds_and_logins,
    a_write_without_doubt_falls_back, a_first_copy_has_a_share_and_a_later_one_the_rest,
    a_refused_write_is_never_plain, a_refusal_of_a_proxy_ends_the_write,
    a_put_in_doubt_gets_another_lease_if_its_own_was_not_found,
    each_call_has_a_session_of_its_own, an_interrupted_write_lends_no_result_to_the_next]


def main():
    logging.getLogger("tenure").addHandler(logging.NullHandler())
    store = Store(cluster.TENURED, SCRATCH / "store", []).begin()
    assert wait_for(store.are_healthy)
    store.connect()
    python_uses.run(suite, USES, "tenured", store)


cluster.play(main, suite, SCRATCH)
