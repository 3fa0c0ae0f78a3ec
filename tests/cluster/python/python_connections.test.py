#!/usr/bin/env python3
"""A Python client keeps its connections between locks. A balancer counts and disturbs them."""
import contextlib
import gc
import os
import pathlib
import pickle
import re
import socket
import sys
import tempfile
import warnings

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import wait_for  # noqa: E402
from python_uses import Call, fork, status_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-connections-"))
suite = tap.Suite()


class Source:
    """A socket's input, which ends where ends_at(socket, data) is true."""

    def __init__(self, end, ends_at):
        self.end, self.ends_at = end, ends_at

    def recv(self, size):
        data = self.end.recv(size)
        if self.ends_at(self.end, data):
            self.end.shutdown(socket.SHUT_RDWR)
            return b""
        return data


class FaultyBalancer(Balancer):
    def __init__(self, ports):
        self.doomed, self.loses_a_grant, self.lost_tokens = [], False, []
        super().__init__(ports)

    def cut_at_the_next_request(self):
        self.doomed = self.ends[::2]

    def carry(self, source, target):
        super().carry(Source(source, self.ends_at), target)

    def ends_at(self, source, data):
        if self.loses_a_grant and (token := re.search(rb'"granted".*"token": ?(\d+)', data)):
            self.loses_a_grant = False
            self.lost_tokens.append(int(token[1]))
            return True
        return source in self.doomed


def made(balancer):
    return len(balancer.ends) // 2


def still_open(balancer):
    return sum(end.fileno() >= 0 for end in balancer.ends[::2])


def take(kind, name, **options):
    with kind(name, **options) as lock:
        return lock.token


def after_one_lock(name, port, others="", **options):
    """A plain lock needs two connections: one for its session, and one for its requests."""
    balancer = FaultyBalancer([port])
    client = tenure.Client(balancer.endpoint + others, **options)
    take(client.lock, name)
    assert still_open(balancer) > 0
    return balancer, client


def least_made_by(balancer, work):
    """A session is closed if its last line comes late, as on a busy machine."""
    counts = []
    for _ in range(5):
        before = made(balancer)
        work()
        counts.append(made(balancer) - before)
    return min(counts)


def all_kinds_and_their_probes_use_the_same_connections(name, port):
    def take_each_kind():
        for kind in (client.lock, client.durable_lock):
            take(kind, name)
            take(kind, name, wait=0)

    for others in ("", f",127.0.0.1:{port}"):
        balancer, client = after_one_lock(name, port, others)
        assert least_made_by(balancer, take_each_kind) == 0 and still_open(balancer) <= 2


def threads_never_share_a_connection(name, port):
    balancer, client = after_one_lock(name, port)
    calls = [Call(lambda own: [take(client.lock, own) for _ in range(20)], f"{name}{number}")
             for number in range(4)]
    assert [call.failure() for call in calls] == [None] * 4 and still_open(balancer) <= 2 * 4


def a_child_and_a_copy_make_their_own(name, port):
    balancer, client = after_one_lock(name, port)
    client.get(name)
    before = made(balancer)
    assert status_of(fork(client.get, name)) == 0
    pickle.loads(pickle.dumps(client)).get(name)
    client.get(name)
    assert made(balancer) == before + 2


def a_closed_connection_is_replaced(name, port):
    """The second time, the connections end only when they get a request."""
    balancer, client = after_one_lock(name, port)
    for end in (balancer.cut, balancer.cut_at_the_next_request):
        for kind in (client.lock, client.durable_lock):
            end()
            take(kind, name, wait=0)


def a_try_whose_answer_is_lost_gets_one_lock(name, port):
    balancer, client = after_one_lock(name, port)
    balancer.loses_a_grant = True
    assert [take(client.lock, name, wait=0)] == balancer.lost_tokens and not client.who(name)


def a_silent_member_behind_a_balancer_is_left(name, port):
    """The silence ends all idle connections, so the wait goes on with a new one."""
    balancer, client = after_one_lock(name, port, timeout=1)
    balancer.swallows, connect = b"HTTP", balancer.connect

    def connect_to_a_sound_member():
        balancer.swallows = None
        return connect()

    balancer.connect = connect_to_a_sound_member
    take(client.durable_lock, name, wait=cluster.PATIENCE)


def a_frozen_member_is_left(name, port):
    balancer, client = after_one_lock(name, port, f",127.0.0.1:{port}", timeout=1)
    balancer.swallows = b"HTTP"
    take(client.lock, name, wait=0)
    assert wait_for(lambda: still_open(balancer) == 0)


def the_connections_end_with_the_client(name, port):
    balancer, client = after_one_lock(name, port)
    with contextlib.ExitStack() as locks:
        for number in range(20):
            locks.enter_context(client.lock(f"{name}{number}"))
    assert still_open(balancer) > 0
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        del client
        assert wait_for(lambda: gc.collect() >= 0 and still_open(balancer) == 0)
    assert not caught, caught[0]


def only_a_renewed_certificate_needs_a_handshake(name, port):
    balancer, client = after_one_lock(name, port, ca=SCRATCH / "ca.pem", key=SCRATCH / "client.key",
                                      certificate=SCRATCH / "client.pem")
    assert least_made_by(balancer, lambda: take(client.lock, name)) == 0
    client.get(name)
    before = made(balancer)
    os.utime(SCRATCH / "client.pem")
    assert wait_for(lambda: client.get(name) or made(balancer) > before)
    assert made(balancer) == before + 1


def main():
    assert cluster.certify(SCRATCH)
    (SCRATCH / "secure").mkdir()
    secure = cluster.Cluster(1, lease="8s", scratch=SCRATCH / "secure").start_all(
        f"--client-ca={SCRATCH}/ca.pem", f"--client-cert={SCRATCH}/node.pem",
        f"--client-key={SCRATCH}/node.key")
    server = cluster.Cluster(1, lease="8s", scratch=SCRATCH).start_all().wait_ready()
    take(tenure.Client(server.endpoints).durable_lock, "opens the store")
    python_uses.run(suite, [
        all_kinds_and_their_probes_use_the_same_connections, threads_never_share_a_connection,
        a_child_and_a_copy_make_their_own, a_closed_connection_is_replaced,
        a_try_whose_answer_is_lost_gets_one_lock, a_silent_member_behind_a_balancer_is_left,
        a_frozen_member_is_left, the_connections_end_with_the_client],
        "plain", server.client_ports[0])
    python_uses.run(suite, [only_a_renewed_certificate_needs_a_handshake], "mTLS",
                    secure.client_ports[0])


cluster.play(main, suite, SCRATCH)
