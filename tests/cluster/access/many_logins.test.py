#!/usr/bin/env python3
"""1,000 clients with passwords keep their locks through a rolling restart and new secrets.

Lease times and the cost of bcrypt are the defaults. Further options go to the members.

Many users (--users) lose locks if a secret changes after a restart: see "Users and permissions" in
docs/reference/etcd_compatibility.md."""
# timeout: 900
import argparse
import contextlib
import logging
import multiprocessing
import pathlib
import resource
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house"),
                str(HERE.parents[2] / "python")]
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
import tenure  # noqa: E402
from cluster import TENURE, TENURED, wait_for  # noqa: E402
from logins import PASSWORD, Caller, b64  # noqa: E402

parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
parser.add_argument("--users", type=int, default=3, help="so many users share the clients")
parser.add_argument("--old", default=TENURED, help="the tenured that runs until a restart")
parser.add_argument("--events", default="new_secret,restart,new_secret,new_key")
OPTIONS, FLAGS = parser.parse_known_args(sys.argv[1:] or ["--require-login"])
CLIENTS, COMMANDS, PROCESSES = 1000, 20, 4
LOCK_SECONDS = 10  # a lock that is not renewed has ended after this time
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="many-logins-"))
suite = tap.Suite()
members = cluster.Cluster(3, None, [*logins.ClusterKey(SCRATCH).flags("allow"), *FLAGS], SCRATCH)


def user_of(number):
    return f"user{number % OPTIONS.users}"


def kind_of(number):
    return "durable" if number // PROCESSES % 2 else "plain"


def hold_locks(numbers, pipe):
    """Each lock has a client of its own. Answers each message with the locks that are lost."""
    sys.setswitchinterval(1)  # else each thread that waits for the GIL wakes 200 times a second
    logging.disable()
    locks = {}
    for number in numbers:
        client = tenure.Client(members.endpoints, user=user_of(number), password=PASSWORD)
        make = client.durable_lock if kind_of(number) == "durable" else client.lock
        locks[number] = make(f"k{number}", wait=cluster.PATIENCE)
        locks[number].acquire()
    while pipe.recv():
        pipe.send([number for number, lock in locks.items() if not lock.held()])


def start_holders(numbers):
    ours, theirs = multiprocessing.Pipe()
    multiprocessing.get_context("fork").Process(target=hold_locks, args=(numbers, theirs),
                                                daemon=True).start()
    theirs.close()
    return ours


def start_command(number):
    began = SCRATCH / f"k{number}"
    command = cluster.start([
        TENURE, "lock", began.name, *(["--durable"] if kind_of(number) == "durable" else []),
        "--endpoints", members.endpoints, "--user", f"{user_of(number)}:{PASSWORD}", "--",
        "sh", "-c", f"touch {began}; exec sleep 900"])
    assert wait_for(began.exists)
    return command


def check_locks(name, commands, pipes):
    lost = [number for number, command in enumerate(commands) if command.poll() is not None]
    for pipe in pipes:
        pipe.send(True)
        lost += pipe.recv()
    kinds = [kind_of(number) for number in lost]
    suite.check(name, not lost,
                f"lost: {kinds.count('plain')} plain, {kinds.count('durable')} durable; "
                f"{sum(number < COMMANDS for number in lost)} of them by tenure lock")


def restart_each(*flags):
    cluster.TENURED = TENURED
    for index, port in enumerate(members.client_ports):
        members.members[index].terminate()
        members.members[index].wait()
        members.start(index, *flags)
        assert wait_for(lambda port=port: Caller(port).http("GET", "/readyz")[0] == 200)


@contextlib.contextmanager
def ends_all_tokens():
    ann = Caller(members.client_ports[0]).log_in("ann")
    yield
    assert wait_for(lambda: "invalid auth token" in ann.settled("POST", "/v3/kv/range",
                                                                {"key": b64("k")})[1])


def new_secret():
    with ends_all_tokens():
        seen = cluster.run([TENURE, "auth", "new-secret", "--endpoints", members.endpoints,
                            "--user", f"root:{PASSWORD}"])
        assert seen[0] == 0, seen


def new_key():
    """The members pick a secret by themselves, and remember no password at that time."""
    key = logins.ClusterKey(pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)))
    with ends_all_tokens():
        restart_each("--second-key-file", str(key.file))


def main():
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    cluster.TENURED = OPTIONS.old
    anyone = Caller(members.start_all().client_ports[0])
    logins.add_users(anyone)
    for user in map(user_of, range(OPTIONS.users)):
        anyone.must("auth/user/add", name=user, password=PASSWORD)
        anyone.must("auth/user/grant", user=user, role="app")
    anyone.must("auth/enable")
    pipes = [start_holders(range(COMMANDS + one, CLIENTS, PROCESSES)) for one in range(PROCESSES)]
    commands = [start_command(number) for number in range(COMMANDS)]
    check_locks("each_client_has_its_lock", commands, pipes)
    for number, event in enumerate(OPTIONS.events.split(","), 1):
        {"restart": restart_each, "new_secret": new_secret, "new_key": new_key}[event]()
        time.sleep(LOCK_SECONDS + 1)
        check_locks(f"also_after_event_{number}_{event}", commands, pipes)


cluster.play(main, suite, SCRATCH)
