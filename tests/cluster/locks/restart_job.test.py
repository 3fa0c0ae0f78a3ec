#!/usr/bin/env python3
"""Jobs under `tenure lock` survive a restart of their local member. The members are on separate
hosts, and each serves clients only at 127.0.0.1."""
import pathlib
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, TENURED, now, stop_all, wait_for  # noqa: E402

LEASE_SECONDS = 5

# Counts connection attempts in place of a stopped member. An exponential backoff up to 2 s allows
# at most 13 attempts in 8 s.
COUNT_CALLS = """
import signal, socket, sys
signal.alarm(8)
listener = socket.create_server(("", 2380))
calls = 0
while calls < 15:
    connection, (caller, _) = listener.accept()
    connection.close()
    calls += caller == sys.argv[1]
"""


def start_member(host, machines):
    peers = ",".join(f"{other.name}={other.address}:2380" for other in machines)
    return host.start([TENURED, "--name", host.name, "--data-dir", "/var/lib/tenure",
                       "--peers", peers, "--cluster-key-file", "/etc/cluster.key",
                       "--lease", f"{LEASE_SECONDS}s"], log="tenured.log")


def log_of(host):
    return host.path("tenured.log").read_text()


def start_job(host, name):
    """The job runs for as long as the file with its name is there."""
    script = f"touch {name}; while test -e {name}; do sleep 0.1; done"
    return host.start([TENURE, "lock", name, "--", "sh", "-c", script], log="jobs.log")


def main():
    hosts.enter()
    suite = tap.Suite()
    network = hosts.Network()
    machines = [network.add(name) for name in ("n1", "n2", "n3")]
    for host in machines:
        host.write("/etc/cluster.key", "a secret of more than sixteen bytes\n", 0o600)
    own = machines[0]
    member = [start_member(host, machines) for host in machines][0]

    # New members do not vote for one lease time, so this lock is acquired only after a delay.
    wait_for(lambda: log_of(own).count(": connected") == 2)
    time.sleep(LEASE_SECONDS / 8)
    job = start_job(own, "billing")
    suite.check("the_job_begins", wait_for(own.path("billing").exists), log_of(own))
    member.terminate()
    member.wait(PATIENCE)
    stopped = now()
    time.sleep(LEASE_SECONDS / 8)
    member = start_member(own, machines)

    wait_for(lambda: job.poll() is not None, stopped + LEASE_SECONDS - now())
    logs = "\n".join([own.path("jobs.log").read_text(), *map(log_of, machines)])
    suite.check("the_lock_moves_though_no_member_has_an_address_for_clients",
                "moves to another member" in log_of(own), logs)
    suite.check("the_job_outlasts_a_restart_right_after_its_grant", job.poll() is None, logs)
    status, _, _ = machines[1].run([TENURE, "lock", "billing", "--wait", "0", "--", "true"])
    suite.check("no_other_host_gets_the_lock", status == 3, status)
    own.path("billing").unlink()
    suite.check("the_job_ends_by_itself", job.wait(PATIENCE) == 0, logs)

    member.terminate()
    member.wait(PATIENCE)
    status, _, err = own.run([sys.executable, "-c", COUNT_CALLS, machines[1].address])
    suite.check("a_member_that_has_stopped_is_dialled_often", status == 0, f"{status} {err}")
    return suite.finish()


if __name__ == "__main__":
    try:
        sys.exit(main())
    finally:
        stop_all()
