#!/usr/bin/env python3
"""Forks, interrupts and exits while the Python client takes locks under TLS. An argument
selects the trials whose names contain it."""
# build: plain
# timeout: 900
import pathlib
import random
import signal
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from python_uses import Call, fork, status_of, tenure, without_hooks  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-stress-"))
ENDPOINT = f"127.0.0.1:{cluster.free_ports(1)[0]}"
FILES = {"ca": f"{SCRATCH}/ca.pem", "certificate": f"{SCRATCH}/client.pem",
         "key": f"{SCRATCH}/client.key"}
ROUNDS = 500
suite = tap.Suite()

EXIT = """
import random, socket, ssl, sys, threading, time
context = ssl.create_default_context(cafile=sys.argv[3])
context.load_cert_chain(sys.argv[4], sys.argv[5])
context.check_hostname = False
import tenure
endpoint, name = sys.argv[1:3]
client = tenure.Client(endpoint, ca=sys.argv[3], certificate=sys.argv[4], key=sys.argv[5])
has_locked = threading.Event()

def shake_hands():
    while True:
        context.wrap_socket(socket.create_connection(endpoint.split(":"))).close()

def lock(take):
    while True:
        with take(f"{name}.{take.__name__}"):
            has_locked.set()

for work in (shake_hands, *[lambda take=take: lock(take)
                            for take in (client.lock, client.durable_lock) * 2]):
    threading.Thread(target=work, daemon=True).start()
has_locked.wait()
time.sleep(random.random() / 50)
"""


def busy_locks(client, name):
    """Returns a function that ends the threads, and checks them."""
    is_over = threading.Event()

    def work(take):
        while not is_over.is_set():
            with take(f"{name}.{take.__name__}") as lock:
                lock.check()

    def end():
        is_over.set()
        assert [call.failure() for call in calls] == [None] * len(calls)

    calls = [Call(work, take) for take in (client.lock, client.durable_lock) * 2]
    return end


def each_child_locks_with_its_parents_client(name):
    signal.alarm(0)
    client = tenure.Client(ENDPOINT, timeout=cluster.PATIENCE, **FILES)

    def child():
        with client.lock(f"{name}.child"):
            assert not held.held()

    with client.lock(name) as held:
        end = busy_locks(client, name)
        assert all(status_of(fork(child)) == 0 for _ in range(ROUNDS))
        end()


def each_child_of_an_idle_parent_locks(name):
    """Python itself can't fork without its hooks while other threads run Python code."""
    signal.alarm(0)
    client = tenure.Client(ENDPOINT, timeout=cluster.PATIENCE, **FILES)
    client.put(name, "")

    def child():
        with client.durable_lock(name):
            pass

    assert all(status_of(fork(child)) == 0 for _ in range(ROUNDS))


def no_interrupt_is_lost_or_leaves_a_lock(name):
    """Python can run a handler before the first instruction of __exit__(), as with any `with`. The
    program's own release() makes up for that."""
    signal.alarm(0)
    client = tenure.Client(ENDPOINT, timeout=cluster.PATIENCE, **FILES)
    end = busy_locks(client, name)
    signal.signal(signal.SIGALRM, lambda *_: python_uses.interrupt())

    def until_interrupted(lock):
        signal.setitimer(signal.ITIMER_REAL, random.uniform(0.0001, 0.01))
        for _ in range(10000):
            with lock:
                client.put(name, "")

    for number in range(ROUNDS):
        take = (client.lock, client.durable_lock, client.lead)[number % 3]
        lock = take(f"{name}.{take.__name__}", wait=cluster.PATIENCE)
        try:
            until_interrupted(lock)
            raise AssertionError("the interrupt was lost")
        except KeyboardInterrupt as interrupt:
            last = interrupt.__traceback__
            while last.tb_next.tb_frame.f_code.co_name != "<lambda>":
                last = last.tb_next
            if last.tb_frame.f_code.co_name == "__exit__":
                lock.release()
    end()
    for kind in ("lock", "durable_lock", "lead"):
        assert wait_for(lambda: not client.who(f"{name}.{kind}")), kind


def each_exit_is_quiet_beside_a_busy_ssl(name):
    signal.alarm(0)
    for number in range(ROUNDS):
        outcome = python_uses.program(EXIT, ENDPOINT, f"{name}{number}", *FILES.values())
        assert outcome == (0, "", ""), outcome


def main():
    assert cluster.certify(SCRATCH)
    with open(SCRATCH / "log", "w") as log:
        cluster.start([cluster.TENURED, "--data-dir", "data", "--lease", "10s",
                       "--listen-client-urls", f"https://{ENDPOINT}", "--client-cert-auth",
                       "--advertise-client-urls", f"https://{ENDPOINT}",
                       "--trusted-ca-file", "ca.pem", "--cert-file", "node.pem",
                       "--key-file", "node.key"], cwd=SCRATCH, stderr=log)
    assert status_of(fork(lambda: tenure.Client(ENDPOINT, **FILES).lock("ready").acquire())) == 0
    trials = [each_child_locks_with_its_parents_client, no_interrupt_is_lost_or_leaves_a_lock,
              without_hooks(each_child_of_an_idle_parent_locks),
              each_exit_is_quiet_beside_a_busy_ssl]
    python_uses.run(suite, [one for one in trials if "".join(sys.argv[1:]) in one.__name__], "TLS")


cluster.play(main, suite, SCRATCH)
