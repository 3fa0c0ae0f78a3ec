#!/usr/bin/env python3
"""The same situations for `tenure lock`, Python and the C client, with plain and durable locks.

Each trial runs once for each of the six clients: see in_step.py. Arguments select the trials or
clients whose names contain them. client_trials.test.py has the situations that need a network.
"""
# needs: program_tenured program_tenure client_job
# timeout: 400
import contextlib
import copy
import functools
import itertools
import os
import pathlib
import re
import secrets
import signal
import socket
import sys
import tempfile
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, now, wait_for  # noqa: E402
from in_step import run_in_step, selected  # noqa: E402
from python_uses import FORK, tenure  # noqa: E402
from relay import Relay  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-trials-"))
LEASE = 4
SLACK = 3  # seconds that a busy machine may add to a promised time
TAKEN, LOST, TIMED_OUT, TERMINATED = 3, 4, 124, 128 + signal.SIGTERM
numbers = itertools.count()
suite = tap.Suite()


class Job:
    """A process that waits for a lock, prints its token, and works until SIGTERM."""

    def __init__(self, name, is_durable, wait, variables):
        self.label = f"job{next(numbers)}"
        self.log = SCRATCH / self.label
        with self.log.open("w", buffering=1) as log:
            self.process = self.start(name, is_durable, wait, cluster.environment(**variables), log)

    def output(self):
        return self.log.read_text()

    def token(self):
        found = re.search(r"^token (\d+)\n", self.output(), re.MULTILINE)
        return found and int(found[1])

    def works(self):
        return self.token() and self.status() is None

    def await_lock(self):
        wait_for(lambda: self.token() or self.status() is not None)
        assert self.works(), self.status()
        return self

    def await_end(self):
        assert wait_for(lambda: self.status() is not None)
        return self.status()

    def stop(self):
        self.process.terminate()
        assert self.await_end() in (TERMINATED, -signal.SIGTERM), self.status()


class Tool(Job):
    def start(self, name, is_durable, wait, environment, log):
        return cluster.start(
            [TENURE, "lock", name, "--label", self.label,
             *(["--durable", "--ttl", f"{LEASE}s"] if is_durable else []),
             *([] if wait is None else ["--wait", f"{wait}s"]),
             "--", "sh", "-c", "echo token $TENURE_LOCK_TOKEN; exec sleep 300"],
            env=environment, stdout=log, stderr=log)

    def status(self):
        return self.process.poll()


class Library(Tool):
    """tenure/client.h, by client_job.c."""

    def start(self, name, is_durable, wait, environment, log):
        table = environment.get("TENURE_TABLE")
        return cluster.start(
            [cluster.BUILD / "tests/client_job", name, str(-1 if wait is None else wait),
             f"label={self.label}", *([f"table={table}"] if table else []),
             *(["durable", f"ttl={LEASE}s"] if is_durable else [])],
            env=environment, stdout=log, stderr=log)


class Python(Job):
    """It ends with the tool's statuses. Like the tool, it stops when it is warned of a loss."""

    def start(self, *arguments):
        process = FORK.Process(target=self.run, args=arguments, daemon=True)
        process.start()
        return process

    def run(self, name, is_durable, wait, environment, log):
        os.environ.clear()
        os.environ.update(environment)
        sys.stdout = sys.stderr = log
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(TERMINATED))
        client, warnings = tenure.Client.from_environment(), []
        options = {"wait": wait, "label": self.label, "on_lost": warnings.append}
        try:
            with (client.durable_lock(name, ttl=LEASE, **options) if is_durable else
                  client.lead(name, **options) if "TENURE_TABLE" in environment else
                  client.lock(name, **options)) as lock:
                print("token", lock.token)
                while not warnings:
                    time.sleep(0.05)
                wait_for(lambda: not lock.held(), LEASE)
        except tenure.LockTaken as error:
            sys.exit(TAKEN if error.code == "held" else TIMED_OUT)
        except tenure.LockLost as error:
            print(error)
        sys.exit(LOST)

    def status(self):
        return self.process.exitcode


class Lock:
    """One name, and the client and the kind with which a trial takes it."""

    def __init__(self, members, client, kind):
        self.members, self.client, self.is_durable = members, client, kind == "durable"
        self.title = f"{client.__name__}, {kind}"
        self.name = f"/app/lock{next(numbers)}"
        self.jobs = []

    def start(self, wait=None, at=None, **variables):
        variables["TENURE_ENDPOINTS"] = at or self.members.endpoints
        self.jobs.append(self.client(self.name, self.is_durable, wait, variables))
        return self.jobs[-1]

    def another(self, members=None):
        """The same client and kind, with another name."""
        other = copy.copy(self)
        other.name, other.members = f"/app/lock{next(numbers)}", members or self.members
        return other

    def hold(self, **options):
        return self.start(**options).await_lock()

    def enqueue(self, **options):
        job = self.start(**options)
        assert wait_for(lambda: job.label in self.waiters())
        return job

    def tool(self, *words):
        status, out, err = cluster.run([TENURE, *words, "--endpoints", self.members.endpoint(2)])
        assert status == 0, err
        return out

    def waiters(self):
        """By their labels."""
        who = cluster.last_object(self.tool("who", self.name, "--json"))
        queue = who.get("durable", {}) if self.is_durable else who
        return {one["label"]: one for one in queue.get("waiters", [])}


class Members(cluster.Cluster):
    def signal(self, number, *indexes):
        for index in indexes:
            self.members[index].send_signal(number)
            if number != signal.SIGSTOP:
                self.members[index].wait()

    def repair(self):
        for index, process in self.members.items():
            process.send_signal(signal.SIGCONT)
            if process.poll() is not None:
                self.start(index)
        self.wait_ready()


class WithWitness(Members):
    """A server, a witness and a server, whose links can be cut. Elections have the long lease."""

    def __init__(self):
        super().__init__(3, lease=None, scratch=tempfile.mkdtemp(dir=SCRATCH), flags=[
            f"--table=names={LEASE}s", f"--table=leader={LEASE}s", "--table=store=1s"])
        self.relay = Relay()
        for one, closed in enumerate(cluster.free_ports(3)):
            self.peers_of[one] = [self.relay.add((one, other), port) if other != one else closed
                                  for other, port in enumerate(self.peer_ports)]
        self.relay.start()
        for index in range(3):
            self.start(index, *["--witness"] * (index == 1))
        assert wait_for(lambda: all(map(self.has_own_addresses, range(3))))
        self.relay.cut({0})
        self.relay.heal(drop=True)
        self.wait_ready()

    def has_own_addresses(self, index):
        """Until then, the other members may reach each other through the founder's relays."""
        out = cluster.run([TENURE, "members", "--endpoints", self.endpoint(index)])[1]
        return all(f":{self.peers_of[one][one]}" in out for one in range(3))

    def close(self):
        self.signal(signal.SIGKILL, 0, 1, 2)
        self.relay.stop()


class HttpProxy(Balancer):
    """Like a proxy for HTTP, it does not close a request at the member when the client leaves."""

    def carry(self, source, target):
        with contextlib.suppress(OSError):
            if source.getpeername()[1] in self.ports:
                super().carry(source, target)
            while data := source.recv(65536):
                target.sendall(data)


class SlowRenewals(Balancer):
    """It passes each request on at once, and the answer to a renewal `delay` seconds after that."""
    delay = 0

    def __init__(self, ports):
        self.due = {}  # by the connection to a member
        super().__init__(ports)

    def carry(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if b"POST /v3/lease/keepalive" in data:
                    self.due[target] = now() + self.delay
                time.sleep(max(0, self.due.get(source, 0) - now()))
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


def outlast_lease():
    time.sleep(LEASE + 0.5)


def others_are_refused_and_a_waiter_follows(lock, _members):
    holder = lock.hold()
    assert lock.start(wait=0).await_end() == TAKEN
    assert lock.start(wait=0.5).await_end() == TIMED_OUT
    assert wait_for(lambda: not lock.waiters(), LEASE / 2)
    waiter = lock.enqueue()
    yield outlast_lease
    assert holder.works() and not waiter.token()
    holder.stop()
    assert waiter.await_lock().token() > holder.token()


def a_dead_endpoint_is_tried_once(lock, members):
    def count_connections():
        for count in itertools.count():
            try:
                silent.accept()[0].close()
            except BlockingIOError:
                return count

    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.setblocking(False)
        endpoints = f"127.0.0.1:{silent.getsockname()[1]},{members.endpoints}"
        holder = lock.start(at=endpoints)
        yield
        holder.await_lock()
        assert count_connections() > 0
        yield outlast_lease
        holder.stop()
        assert count_connections() == 0
        if lock.client is Library:  # unlike the tool, a program takes several locks
            lock.hold(at=endpoints, TN_LOCKS_BEFORE="3", TENURE_TIMEOUT="2s").stop()
            assert count_connections() == 1
        if lock.client is Python:
            client = tenure.Client(endpoints, timeout=2)
            for take in [client.lock, client.durable_lock][::-1 if lock.is_durable else 1] * 2:
                with take(lock.name):
                    assert client.who(lock.name)
            assert count_connections() == 1


def a_waiter_that_gives_up_behind_a_proxy_is_not_granted_the_lock(lock, members):
    proxy = HttpProxy(members.client_ports)
    holder = lock.hold(at=proxy.endpoint)
    waiters = [lock.enqueue(at=proxy.endpoint) for _ in range(2)]
    yield outlast_lease  # they may have repeated their requests at other members
    for waiter in waiters:
        waiter.stop()
    assert wait_for(lambda: not lock.waiters(), LEASE / 2), lock.waiters()
    holder.stop()
    lock.hold(at=proxy.endpoint, wait=LEASE / 2)


def an_operator_ends_a_lock(lock, _members):
    holder, waiter = lock.hold(), lock.enqueue()
    lock.tool("unlock", "--force", lock.name, *["--durable"] * lock.is_durable)
    yield
    assert holder.await_end() == LOST and "operator" in holder.output()
    waiter.await_lock()


def a_standby_takes_over_from_a_silent_machine(lock, members):
    """The machine has the holder, and the member at which the standby waits."""
    holder, standby = lock.hold(), lock.enqueue()
    yield lambda: members.signal(signal.SIGSTOP, 0)
    os.kill(holder.process.pid, signal.SIGSTOP)
    promised = now() + LEASE + 2
    yield
    assert wait_for(standby.token, promised + SLACK - now())


def a_standby_leaves_a_silent_member(lock, members):
    """The holder is at another member, and releases the lock."""
    holder, standby = lock.hold(at=members.endpoint(1)), lock.enqueue()
    yield lambda: members.signal(signal.SIGSTOP, 0)
    holder.process.terminate()
    promised = now() + LEASE + 2
    yield
    assert wait_for(standby.token, promised + SLACK - now())


def a_standby_behind_a_balancer_leaves_a_silent_member(lock, members):
    """The balancer sends new connections to other members, but keeps the open ones."""
    balancer = Balancer(members.client_ports[:1])
    holder, standby = lock.hold(at=members.endpoint(1)), lock.enqueue(at=balancer.endpoint)
    yield
    balancer.ports = members.client_ports[1:]
    yield lambda: members.signal(signal.SIGSTOP, 0)
    holder.process.terminate()
    promised = now() + LEASE + 2
    yield
    assert wait_for(standby.token, promised + SLACK - now())


def outlasts(lock, fault):
    """The first member has granted two locks. One holder knows all members, and one a balancer."""
    balancer, balanced = Balancer(lock.members.client_ports[:1]), lock.another()
    holder, waiter = lock.hold(), lock.enqueue()
    place = lock.waiters()[waiter.label].get("token")
    second = balanced.hold(at=balancer.endpoint)
    balancer.ports = lock.members.client_ports
    yield fault
    yield outlast_lease
    assert holder.works() and second.works() and not waiter.token()
    assert balanced.start(wait=0, at=lock.members.endpoint(2)).await_end() == TAKEN
    holder.stop()
    yield
    assert waiter.await_lock().token() > holder.token()
    assert waiter.token() == place or not lock.is_durable


def a_lock_outlasts_the_stop_of_its_member(lock, members):
    yield from outlasts(lock, lambda: members.signal(signal.SIGTERM, 0))


def a_lock_outlasts_the_crash_of_its_member(lock, members):
    yield from outlasts(lock, lambda: members.signal(signal.SIGKILL, 0))


def a_lock_outlasts_a_crash_with_an_immediate_restart(lock, members):
    yield from outlasts(lock, lambda: (members.signal(signal.SIGKILL, 0), members.start(0)))


def a_lock_outlasts_the_freeze_of_its_member(lock, members):
    yield from outlasts(lock, lambda: members.signal(signal.SIGSTOP, 0))


def a_lock_outlasts_renewals_that_are_answered_after_their_timeout(lock, members):
    """One holder has three slow endpoints, and one a slow balancer. No attempt to renew a durable
    lock waits for much more than a quarter of the TTL."""
    proxies = [SlowRenewals([port]) for port in members.client_ports]
    balancer = SlowRenewals(members.client_ports)
    holders = [lock.hold(at=",".join(proxy.endpoint for proxy in proxies)),
               lock.another().hold(at=balancer.endpoint)]
    for proxy in (*proxies, balancer):
        proxy.delay = 0.26 * LEASE
    yield outlast_lease
    yield outlast_lease
    assert all(holder.works() for holder in holders)
    lock.tool("unlock", "--force", lock.name, *["--durable"] * lock.is_durable)
    yield
    assert holders[0].await_end() == LOST


def a_lock_and_a_leader_outlast_a_partition_with_a_witness(lock, _members):
    """The clients still reach the member that is cut off."""
    members = yield WithWitness
    leader = lock.another(members).hold(**{} if lock.is_durable else {"TENURE_TABLE": "leader"})
    yield from outlasts(lock.another(members), lambda: members.relay.cut({0}))
    assert leader.works()
    yield members.close


def a_forced_release_outlasts_the_crash_of_the_member(lock, members):
    """The holder is paused, so it finds its member dead at the next renewal."""
    holder, waiter = lock.hold(), lock.enqueue(at=members.endpoint(1))
    yield
    os.kill(holder.process.pid, signal.SIGSTOP)
    lock.tool("unlock", "--force", lock.name, *["--durable"] * lock.is_durable)
    yield lambda: members.signal(signal.SIGKILL, 0)
    os.kill(holder.process.pid, signal.SIGCONT)
    yield
    assert holder.await_end() == LOST
    assert waiter.await_lock().token() > holder.token()


def a_loss_names_the_member_that_is_silent(lock, members):
    holder = lock.hold(at=members.endpoint(0))
    yield lambda: members.signal(signal.SIGSTOP, 0)
    assert holder.await_end() == LOST
    reason = holder.output().splitlines()[-1]
    assert members.endpoint(0) in reason and "answer" in reason


def a_loss_names_the_lack_of_a_quorum(lock, members):
    holder = lock.hold(at=members.endpoint(0))
    yield lambda: members.signal(signal.SIGKILL, 1, 2)
    assert holder.await_end() == LOST
    # The store leaves a renewal unanswered while it waits for a quorum.
    reasons = "quorum|majority|leader|answer" if lock.is_durable else "quorum|majority"
    assert re.search(reasons, holder.output().splitlines()[-1])


def start_server_with_tls():
    """Returns a function that runs the tool there as root, and the server's endpoint."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
    key = folder / "cluster.key"
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))
    server = cluster.Cluster(1, lease=f"{LEASE}s", scratch=folder)
    server.start_all("--derived-tls", "require", "--cluster-key-file", key)

    def succeeds(*words):
        return cluster.run([TENURE, *words], cwd=SCRATCH, env=cluster.environment(
            TENURE_ENDPOINTS=f"https://{server.endpoints}", TENURE_CLUSTER_KEY_FILE=key))[0] == 0

    assert wait_for(lambda: succeeds("lock", "ready", "--", "true") and succeeds("cert", "--list"))
    return succeeds, server.endpoints


def a_renewed_certificate_keeps_the_lock(lock, _members):
    succeeds, endpoint = yield start_server_with_tls
    folder = SCRATCH / f"user{next(numbers)}"
    assert succeeds("cert", folder.name, "--write", "/app/", "--valid-for", f"{2 * LEASE}s")
    holder = lock.hold(at=endpoint, TENURE_CA=f"{folder}/cluster-ca.pem",
                       TENURE_CERT=f"{folder}/client.pem", TENURE_KEY=f"{folder}/client.key")
    assert succeeds("cert", folder.name, "--valid-for", "1h")
    yield lambda: time.sleep(2 * LEASE + 1)
    yield outlast_lease
    assert holder.works()


TRIALS = [
    others_are_refused_and_a_waiter_follows,
    a_dead_endpoint_is_tried_once,
    a_waiter_that_gives_up_behind_a_proxy_is_not_granted_the_lock,
    an_operator_ends_a_lock,
    a_standby_takes_over_from_a_silent_machine,
    a_standby_leaves_a_silent_member,
    a_standby_behind_a_balancer_leaves_a_silent_member,
    a_lock_outlasts_the_stop_of_its_member,
    a_lock_outlasts_the_crash_of_its_member,
    a_lock_outlasts_a_crash_with_an_immediate_restart,
    a_lock_outlasts_the_freeze_of_its_member,
    a_lock_outlasts_renewals_that_are_answered_after_their_timeout,
    a_lock_and_a_leader_outlast_a_partition_with_a_witness,
    a_forced_release_outlasts_the_crash_of_the_member,
    a_loss_names_the_member_that_is_silent,
    a_loss_names_the_lack_of_a_quorum,
    a_renewed_certificate_keeps_the_lock,
]
CLIENTS = [Tool, Python, Library]


def report(trial, lock, end):
    outputs = "".join(f"{job.label}: {job.output()}\n" for job in lock.jobs)
    suite.check(f"{lock.title}: {trial.__name__}", isinstance(end, StopIteration),
                "".join(traceback.format_exception(None, end, end.__traceback__)) + outputs)


def main():
    members = Members(3, lease=f"{LEASE}s", scratch=SCRATCH).start_all()
    for trial in selected(TRIALS):
        members.repair()
        locks = [Lock(members, client, kind)
                 for client in selected(CLIENTS) for kind in ("plain", "durable")]
        locks[0].tool("put", "store", "has a leader")
        try:
            run_in_step({lock: trial(lock, members) for lock in locks},
                        functools.partial(report, trial))
        finally:
            for job in itertools.chain(*(lock.jobs for lock in locks)):
                job.process.kill()


cluster.play(main, suite, SCRATCH)
