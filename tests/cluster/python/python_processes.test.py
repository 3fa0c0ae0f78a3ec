#!/usr/bin/env python3
"""The Python modules under what uWSGI, gevent and eventlet do to a process, without those packages.

A greenlet goes on in a child of fork(). So does a thread that calls fork() itself."""
import logging
import os
import pathlib
import pickle
import select
import signal
import socket
import ssl
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402
from python_uses import Call, failure_of, fork, status_of, tenure, without_hooks  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-processes-"))
FILES = {"ca": SCRATCH / "ca.pem", "certificate": SCRATCH / "client.pem",
         "key": SCRATCH / "client.key"}
suite = tap.Suite()


def client_at(port, files):
    return tenure.Client(f"127.0.0.1:{port}", timeout=PATIENCE, **files)


def use_all_calls(name, client):
    """The value fills the buffers of the socket."""
    value = os.urandom(1 << 20)
    with client.lock(name + "-plain"), client.durable_lock(name) as lock, \
            client.watch(name) as watch:
        while watch.next(PATIENCE).kind is not tenure.LIST_END:
            pass
        client.put(name, value, guard=client.guard(lock))
        assert watch.next(PATIENCE).value == client.get(name).value == value


class Survivor:
    """Forks at the next call of a function by another thread, which then goes on in both processes.
    The child's status is 0 if that thread ends without having sent or logged anything."""

    def __init__(self, owner, name):
        self.child = None
        function = getattr(owner, name)

        def fork_and_call(*arguments, **options):
            if threading.current_thread() is not threading.main_thread():
                setattr(owner, name, function)
                self.child = os.fork()
                if self.child == 0:
                    self.supervise(threading.current_thread())
            return function(*arguments, **options)

        setattr(owner, name, fork_and_call)

    @staticmethod
    def supervise(thread):
        signal.alarm(int(PATIENCE))
        socket.socket.send = socket.socket.sendall = socket.socket.shutdown = lambda *_: os._exit(2)
        logging.Logger.handle = lambda *_: os._exit(3)
        threading.Thread(target=lambda: (thread.join(), os._exit(0))).start()

    def status(self):
        assert wait_for(lambda: self.child)
        return status_of(self.child)


def a_child_makes_its_own_connection(name, port, files):
    balancer = Balancer([port])
    keys = client_at(balancer.endpoint.rpartition(":")[2], files)
    keys.put(name, "")
    assert status_of(fork(keys.get, name)) == 0 and len(balancer.ends) == 2 * 2
    assert keys.get(name) and len(balancer.ends) == 2 * 2


def a_holders_thread_leaves_the_lock_to_the_parent(name, port, files):
    client = client_at(port, files)
    for kind in (client.lock, client.durable_lock):
        survivor = Survivor(type(kind(name)._new_claim()), "_keep")
        with kind(name) as lock:
            assert survivor.status() == 0 and lock.held() and client.who(name)


def a_renewal_ends_in_the_child(name, port, files):
    client = client_at(port, files)
    for kind in (client.lock, client.durable_lock):
        survivor = Survivor(type(kind(name)._new_claim()), "_renew")
        with kind(name, ttl=2) as lock:
            assert survivor.status() == 0 and lock.held()


def on_lost_is_not_called_in_the_child(name, port, files):
    lock = client_at(port, files).durable_lock(name, on_lost=lambda _: os._exit(4))
    claim_class, start = type(lock._new_claim()), threading.Event()
    watch = claim_class._watch
    claim_class._watch = lambda claim, handle: (start.wait(), claim.watch(handle))
    claim_class.watch = watch
    survivor = Survivor(claim_class, "watch")
    with lock:
        start.set()
        assert survivor.status() == 0


def a_wait_ends_in_the_child(name, port, files):
    client = client_at(port, files)
    for kind in (client.lock, client.durable_lock):
        with kind(name):
            waiter = kind(name)
            survivor = Survivor(type(waiter._new_claim()), "_ask")
            call = Call(waiter.acquire)
            assert survivor.status() == 0
        assert call.failure() is None
        waiter.release()


def a_watch_ends_in_the_child(name, port, files):
    keys = client_at(port, files)
    revision = keys.put(name, "")
    survivor = Survivor(socket.socket, "setsockopt")
    with keys.watch(name, revision=revision) as watch:
        assert survivor.status() == 0 and watch.next(PATIENCE).revision == revision


def a_write_is_not_repeated_by_the_child(name, port, files):
    client = client_at(port, files)
    for _ in ("without a session", "with one"):
        survivor = Survivor(client, "_send")
        call = Call(failure_of, client.put, name, "")
        assert survivor.status() == 0 and call.failure() is None


def all_calls_work_without_what_eventlet_replaces(name, port, files):
    look_up = socket.getaddrinfo
    socket.getaddrinfo = lambda host, port, family=0, socktype=0: look_up(host, port, family,
                                                                          socktype)
    del select.poll
    use_all_calls(name, client_at(port, files))


def all_calls_work_without_the_sockets_of_ssl(name, port, files):
    ssl.SSLContext.wrap_socket = ssl.SSLSocket = None
    use_all_calls(name, client_at(port, files))


def a_pickled_client_works(name, port, files):
    use_all_calls(name, pickle.loads(pickle.dumps(client_at(port, files))))


def a_refused_probe_does_not_stop_a_write(name, port, _):
    """A member refuses this Host for all but a POST to /v3/."""
    look_up = socket.getaddrinfo
    socket.getaddrinfo = lambda _, *more, **options: look_up("127.0.0.1", *more, **options)
    keys = tenure.Client(f"store.example:{port}", timeout=PATIENCE)
    assert keys.put(name, "") == keys.get(name).revision


def main():
    assert cluster.certify(SCRATCH)
    (SCRATCH / "secure").mkdir()
    secure = cluster.Cluster(1, lease="2s", scratch=SCRATCH / "secure").start_all(
        f"--client-ca={SCRATCH}/ca.pem", f"--client-cert={SCRATCH}/node.pem",
        f"--client-key={SCRATCH}/node.key")
    server = cluster.Cluster(1, lease="2s", scratch=SCRATCH).start_all().wait_ready()
    both = [without_hooks(a_child_makes_its_own_connection),
            all_calls_work_without_what_eventlet_replaces]
    python_uses.run(suite, [
        *both, a_holders_thread_leaves_the_lock_to_the_parent, a_renewal_ends_in_the_child,
        on_lost_is_not_called_in_the_child, a_wait_ends_in_the_child, a_watch_ends_in_the_child,
        a_write_is_not_repeated_by_the_child, a_refused_probe_does_not_stop_a_write],
        "plain", server.client_ports[0], {})
    python_uses.run(suite, [*both, all_calls_work_without_the_sockets_of_ssl,
                            a_pickled_client_works], "mTLS", secure.client_ports[0], FILES)


cluster.play(main, suite, SCRATCH)
