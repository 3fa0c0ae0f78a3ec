#!/usr/bin/env python3
"""A killed `tenure lock` frees its lock early, but only after the last descendant has ended.

A successor waits for less than the time that the killed holder had left. So a lock that passes on
was released, and has not run out.
"""
# timeout: 240
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-killed-"))
LEASE, WAIT = "15s", "9s"
DURABLE = ["--durable", "--ttl", "120s"]
KINDS = {"plain": [], "durable": DURABLE, "shared": [*DURABLE, "--shared"],
         "limit": [*DURABLE, "--limit", "1"]}
# It prints its number and that of a descendant in another session, which ignores SIGTERM.
DEAF = ["--margin", "1s", "--", "sh", "-c",
        "setsid sh -c 'trap \"\" TERM; echo $PPID $$; exec sleep 300' & exec sleep 300"]
suite = tap.Suite()


def lock(name, *words):
    return cluster.start([TENURE, "lock", name, *words], stdout=subprocess.PIPE,
                         stderr=subprocess.DEVNULL)


class Holder:
    def __init__(self, name, *flags):
        self.name = name
        self.kind = ["--durable"] if "--durable" in flags else []
        self.tool = lock(name, *flags, *DEAF)
        self.pids = self.tool.stdout.readline().split()
        self.guardian = guardian_of(self.tool)

    def successor(self, *flags):
        """Its status is 5 if all processes of the holder are gone."""
        gone = " && ".join(f"! test -e /proc/{pid}" for pid in self.pids)
        return lock(self.name, *self.kind, "--wait", WAIT, *flags, "--", "sh", "-c",
                    f"{gone} && exit 5")

    def passes_on(self, check, *flags):
        successor = self.successor(*flags)
        self.tool.kill()
        suite.check(check, successor.wait() == 5, successor.returncode)


def guardian_of(tool):
    return int(pathlib.Path(f"/proc/{tool.pid}/task/{tool.pid}/children").read_text())


def who(name, *flags):
    return run([TENURE, "who", name, *flags])[1]


def is_free(name, *flags, wait=WAIT):
    return run([TENURE, "lock", name, *flags, "--wait", wait, "--", "true"])[0] == 0


def each_kind(here, there):
    for kind, flags in KINDS.items():
        Holder(kind, *flags, *here).passes_on(f"{kind}_passes_on_after_the_last_descendant", *there)
    for kind in ("plain", "durable"):
        flags = [*KINDS[kind], *here]
        tool = lock(f"bare-{kind}", *flags)
        tool.stdout.readline()
        tool.kill()
        suite.check(f"{kind}_without_a_command", is_free(f"bare-{kind}", *flags))
        holder = Holder(f"late-{kind}", *flags)
        cluster.freeze(holder.tool)
        for pid in reversed(holder.pids):
            os.kill(int(pid), signal.SIGKILL)
        wait_for(lambda h=holder: not pathlib.Path(f"/proc/{h.pids[0]}").exists())
        holder.passes_on(f"{kind}_killed_after_the_end_of_its_command", *there)


def waiters(here):
    holder = Holder("queue", *DURABLE, *here)
    for form in (["--", "true"], ["--detach"]):
        waiter = lock("queue", *DURABLE, *here, *form)
        has_waited = wait_for(lambda: "waiting" in who("queue", *here))
        waiter.kill()
        suite.check(f"a_killed_waiter_leaves_the_queue: {form[-1]}", has_waited and wait_for(
            lambda: "waiting" not in who("queue", *here)) and "locked" in who("queue", *here))
    holder.tool.kill()
    holder = Holder("unread", *here)
    waiter = lock("unread", "--label", "sleeper", *here, "--", "true")
    wait_for(lambda: "waiting" in who("unread", *here))
    cluster.freeze(waiter)
    holder.tool.kill()
    has_got_it = wait_for(lambda: "locked by sleeper" in who("unread", *here))
    waiter.kill()
    check_release("a_grant_that_was_never_read_is_released", "unread", has_got_it, here)


def check_release(check, name, has_got_it, here):
    suite.check(check, has_got_it and is_free(name, *here),
                f"it was {'not released' if has_got_it else 'never granted'}: {who(name, *here)}")


def unanswered(port, here):
    """The member grants the lock, but the tool gets no byte of the answer, not even an id."""
    for ending in (signal.SIGKILL, signal.SIGINT):
        name = f"unanswered-{ending.name}"
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(cluster.PATIENCE)
            proxy = f"127.0.0.1:{listener.getsockname()[1]}"
            tool = lock(name, "--label", "deaf", "--timeout", "60s", "--endpoints", proxy, "--",
                        "true")
            near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            threading.Thread(target=carry, args=(near, far), daemon=True).start()
            threading.Thread(target=pass_on, args=(listener.dup(), port), daemon=True).start()
            has_got_it = wait_for(lambda n=name: "locked by deaf" in who(n, *here))
            tool.send_signal(ending)
            check_release(f"an_acquire_without_an_answer_is_released: {ending.name}", name,
                          has_got_it, here)


def carry(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def pass_on(listener, port):
    listener.settimeout(None)
    while True:
        ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
        for pair in (ends, ends[::-1]):
            threading.Thread(target=carry, args=pair, daemon=True).start()


def at_least(here):
    for kind in ("plain", "durable"):
        flags = [*KINDS[kind], *here]
        holder = Holder(f"long-{kind}", *flags, "--at-least", "1h")
        holder.tool.kill()
        suite.check(f"{kind}_runs_out_within_at_least",
                    wait_for(lambda h=holder: not cluster.is_alive(h.guardian))
                    and not is_free(holder.name, *flags, wait="0"))
    begun = cluster.now()
    Holder("short", *here, "--at-least", "3s").passes_on("a_short_at_least_passes_on", *here)
    suite.check("but_not_before_its_end", cluster.now() >= begun + 3)


def server_hangs(members, here):
    holder = Holder("hangs", *here)
    cluster.freeze(members.members[0])
    holder.tool.kill()
    suite.check("without_an_answer_the_command_and_the_guardian_end", wait_for(
        lambda: not any(cluster.is_alive(pid) for pid in (*holder.pids, holder.guardian))))
    members.members[0].send_signal(signal.SIGCONT)
    members.wait_ready()  # the others have dropped it, and it can move no lock without them


def server_stops(members, there):
    """One tool follows its lock, and the stopped ones do not."""
    everywhere = ["--endpoints", members.endpoints]
    holders = [Holder("followed", *everywhere), Holder("moved", *everywhere),
               Holder("kept", *DURABLE, *everywhere)]
    for holder in holders[1:]:
        cluster.freeze(holder.tool)
    members.members[0].terminate()
    members.members[0].wait()
    for holder in holders:
        holder.passes_on(f"after_its_member_has_stopped: {holder.name}", *there)


def with_a_login(port):
    root = logins.Caller(port, certificate=SCRATCH / "client")
    logins.add_users(root)
    root.must("auth/enable")
    (SCRATCH / "password").write_text(logins.PASSWORD)
    tls = ["--endpoints", f"127.0.0.1:{port}", "--ca", SCRATCH / "ca.pem", "--cert",
           SCRATCH / "client.pem", "--key", SCRATCH / "client.key"]
    from_file = [*tls, "--user", "ann", "--password-file", SCRATCH / "password"]
    for kind in ("plain", "durable"):
        holder = Holder(f"k-{kind}", *KINDS[kind], *from_file)
        holder.passes_on(f"{kind}_with_tls_and_a_login", *from_file)
        holder = Holder(f"k2-{kind}", *KINDS[kind], *tls, "--user", f"ann:{logins.PASSWORD}")
        root.log_in("root").must("auth/user/changepw", name="ann", password=logins.PASSWORD)
        holder.passes_on(f"{kind}_after_its_token_has_ended", *from_file)


def main():
    members = cluster.Cluster(3, lease=LEASE, scratch=SCRATCH)
    members.start_all()
    secured = cluster.certify(SCRATCH) and logins.start_member(
        SCRATCH / "tls", "--lease", LEASE, "--require-login", *logins.tls_flags(SCRATCH))
    members.wait_ready()
    here, there = (["--endpoints", members.endpoint(i)] for i in (0, 1))
    each_kind(here, there)
    waiters(here)
    unanswered(members.client_ports[0], here)
    at_least(here)
    server_hangs(members, here)
    server_stops(members, there)
    if secured:
        with_a_login(secured[1])
    else:
        suite.skip("with_tls_and_a_login", "openssl has made no certificates")


cluster.play(main, suite, SCRATCH)
