#!/usr/bin/env python3
"""A wait of the Python client lasts as long as asked, also while servers fail."""
import asyncio
import contextlib
import logging
import pathlib
import shutil
import signal
import socket
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from python_uses import Call, end_logins, failure_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-waits-"))
suite = tap.Suite()


def each_kind(client, name, **options):
    return [client.lock(name, **options), client.lead(name, **options),
            client.durable_lock(f"{name}-writer", **options),
            client.durable_lock(f"{name}-reader", shared=True, **options),
            client.durable_lock(f"{name}-limit", limit=2, **options)]


def wait_in_each_way(client, name):
    """Calls that wait for each kind of lock, in threads and in tasks."""
    def use(lock):
        with lock:
            pass

    async def use_async(lock):
        async with lock:
            pass

    locks = each_kind(client, name)
    return [*(Call(use, lock) for lock in locks),
            *(Call(asyncio.run, use_async(lock)) for lock in locks)]


def expect_success(calls):
    failures = [call.failure() for call in calls]
    assert failures == [None] * len(calls), failures


class Warnings(logging.Handler):
    """A wait reports a failed round, but not the same failure twice."""

    def __init__(self):
        super().__init__()
        self.messages = []
        logging.getLogger("tenure").addHandler(self)

    def emit(self, record):
        self.messages.append(record.getMessage())

    def count(self, words):
        return sum(words in message for message in self.messages[:])


@contextlib.contextmanager
def starting_members(name, count, lease, *flags):
    signal.signal(signal.SIGALRM, signal.default_int_handler)  # a test that hangs stops them, too
    (SCRATCH / name).mkdir()
    try:
        yield cluster.Cluster(count, lease, flags, SCRATCH / name).start_all()
    finally:
        cluster.stop_all()


@contextlib.contextmanager
def members_of(name, count, *flags):
    with starting_members(name, count, "3s", *flags) as members:
        yield members.wait_ready()


def stop(members, *indexes):
    for index in indexes:
        members.members[index].kill()
        members.members[index].wait()


def enable_logins(members):
    for words in ("user add root:secret", "user grant root root", "auth enable"):
        done = cluster.run([cluster.TENURE, *words.split(), "--endpoints", members.endpoints])
        assert done[0] == 0, done


def a_wait_outlasts_stopped_servers_and_ended_logins(name):
    """One client has not logged in yet. The token of the other one is invalid."""
    with members_of(name, 3, "--bcrypt-cost", "4") as members:
        enable_logins(members)
        clients = [tenure.Client(members.endpoints, user="root", password="secret", timeout=1)
                   for _ in range(2)]
        clients[1].get(name, timeout=cluster.PATIENCE)
        end_logins(members.endpoint(0), "root", "secret")
        stop(members, 0, 1, 2)
        warnings = Warnings()
        calls = [*wait_in_each_way(clients[0], "first"), *wait_in_each_way(clients[1], "second")]
        assert wait_for(lambda: warnings.count("trying again") >= len(calls)), warnings.messages
        members.start(0, "--require-login")
        error = failure_of(clients[0].durable_lock(name, wait=0.3).acquire)  # it has no quorum
        assert type(error) is tenure.Error and all(call.is_alive() for call in calls), error
        members.start(1, "--require-login")
        expect_success(calls)
        wrong = tenure.Client(members.endpoints, user="root", password="wrong")
        assert {failure_of(lock.acquire).code for lock in each_kind(wrong, name)} == \
            {"unauthorized"}


def a_frozen_member_is_unreachable(name):
    with members_of(name, 1) as members:
        client = tenure.Client(members.endpoints)
        cluster.freeze(members.members[0])
        codes = [failure_of(lock.acquire).code for lock in each_kind(client, name, wait=1)]
        members.members[0].send_signal(signal.SIGCONT)
        assert set(codes) == {"unreachable"}, codes


def a_leader_keeps_its_limit_in_the_restart_wait(name):
    with starting_members(name, 3, "10m") as members:
        client = tenure.Client(members.endpoints, timeout=600)
        with client.lock(name, table="leader"):
            pass
        assert Call(client.lead(name, wait=2).acquire).failure().code == "timeout"


def a_wait_outlasts_a_member_that_is_replaced(name):
    """The client knows only that member. It is joining, then a learner, and then votes."""
    with members_of(name, 3) as members:
        Warnings()
        expect_success(wait_in_each_way(tenure.Client(members.endpoints), "before"))
        stop(members, 0)
        shutil.rmtree(members.folder / members.names[0])
        members.start(0)
        expect_success(wait_in_each_way(tenure.Client(members.endpoint(0)), "after"))


def a_holder_keeps_its_lock_when_no_connection_is_left(name):
    with members_of(name, 1, "--client-connections-max", "8") as members:
        client = tenure.Client(members.endpoints)
        with client.lock(name) as lock, contextlib.ExitStack() as others:
            for _ in range(8):
                others.enter_context(
                    socket.create_connection(("127.0.0.1", members.client_ports[0])))
            end = cluster.now() + lock.remaining()
            assert wait_for(lambda: cluster.now() > end)
            lock.check()


def a_waiter_needs_no_second_connection(name):
    with members_of(name, 1, "--client-connections-max", "2") as members:
        client = tenure.Client(members.endpoints)
        with client.durable_lock(name):
            warnings = Warnings()
            error = failure_of(client.durable_lock(name, wait=1).acquire)
            assert isinstance(error, tenure.LockTaken) and not warnings.messages, error


def a_plain_lock_and_a_leader_wait_for_a_durable_lock(name):
    """The data below the name would block a client that stays in the queue."""
    def take_once(lock):
        with lock:
            pass

    with members_of(name, 1, "--election-timeout", "3000") as members:
        client, warnings = tenure.Client(members.endpoints), Warnings()
        with client.durable_lock(name):
            put = [cluster.TENURE, "put", f"{name}/data", "v", "--endpoints", members.endpoints]
            assert cluster.run(put)[0] == 0
            assert isinstance(Call(client.lead(name, wait=0).acquire).failure(), tenure.LockTaken)
            calls = []
            for take in (client.lock, client.lead):
                warnings.messages.clear()
                calls.append(Call(take_once, take(name)))
                assert wait_for(lambda: warnings.count("as a durable lock")), warnings.messages
            assert all(call.is_alive() for call in calls)
        expect_success(calls)


def main():
    python_uses.run(suite, [a_wait_outlasts_stopped_servers_and_ended_logins,
                            a_frozen_member_is_unreachable,
                            a_leader_keeps_its_limit_in_the_restart_wait,
                            a_wait_outlasts_a_member_that_is_replaced,
                            a_holder_keeps_its_lock_when_no_connection_is_left,
                            a_plain_lock_and_a_leader_wait_for_a_durable_lock,
                            a_waiter_needs_no_second_connection], "wait")


cluster.play(main, suite, SCRATCH)
