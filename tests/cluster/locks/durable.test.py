#!/usr/bin/env python3
"""`tenure lock --durable`: a lock in the key-value store, with real processes.

A command holds the lock while every member is killed and started again, one after the other. Then
the next one in line gets it. Without the key the command is ended.
"""
# quiet
import pathlib
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, run, wait_for  # noqa: E402

suite = tap.Suite()


def lock(members, *arguments):
    """Starts a command that prints its token and stays."""
    return cluster.start([TENURE, "lock", "--durable", "--ttl", "4s", "job", "--endpoints",
                          members.endpoints, *arguments, "--", "sh", "-c",
                          "echo $TENURE_LOCK_TOKEN; exec sleep 300"], stdout=subprocess.PIPE)


def keys(members):
    """The keys of those who have the lock or wait for it."""
    _, out, _ = run([TENURE, "get", "--prefix", "--keys-only", "job/", "--endpoints",
                     members.endpoints])
    return out.split()


def outlives(members):
    holder = lock(members)
    token = int(holder.stdout.readline())
    suite.check("the_lock_is_a_key_with_its_lease", len(keys(members)) == 1, keys(members))
    status, _, err = run([TENURE, "lock", "--durable", "--wait", "0", "job", "--endpoints",
                          members.endpoints, "--", "true"])
    suite.check("another_client_is_refused", status == 3 and "locked by another" in err, err)
    suite.check("a_refused_client_leaves_no_key", len(keys(members)) == 1, keys(members))
    waiter = lock(members)
    suite.check("another_one_waits_in_line", wait_for(lambda: len(keys(members)) == 2))
    for index in range(3):
        members.members[index].send_signal(signal.SIGKILL)
        members.members[index].wait()
        members.start(index)
        suite.check(f"member_{index}_is_back", wait_for(lambda i=index: members.is_ready(i)))
    suite.check("the_command_runs_on_though_each_member_was_killed", holder.poll() is None)
    suite.check("both_keys_are_there", len(keys(members)) == 2, keys(members))
    holder.terminate()
    suite.check("its_status_is_that_of_the_signal", holder.wait() == 128 + signal.SIGTERM)
    suite.check("the_next_one_gets_a_larger_token", int(waiter.stdout.readline()) > token)
    return waiter


def is_ended(members, holder):
    """By an operator: the next one gets the lock when the command has ended."""
    status, out, err = run([TENURE, "unlock", "--durable", "--force", "job", "--endpoints",
                            members.endpoints])
    suite.check("an_operator_ends_a_lock", status == 0 and "command has ended" in out, out + err)
    suite.check("its_command_is_ended", holder.wait() == 4, holder.returncode)
    status, out, err = run([TENURE, "lock", "--durable", "--detach", "--wait", "10s", "job",
                            "--endpoints", members.endpoints])
    suite.check("a_detached_lock_stays", status == 0 and len(keys(members)) == 1, out + err)
    status, _, err = run([TENURE, "unlock", "--durable", out.strip(), "--endpoints",
                          members.endpoints])
    suite.check("and_is_unlocked_by_its_id", status == 0 and not keys(members), err)


def loses(members, holder):
    run([TENURE, "del", "--yes", "--prefix", "job/", "--endpoints", members.endpoints])
    suite.check("without_its_key_the_command_is_ended", holder.wait() == 4, holder.returncode)
    status, _, err = run([TENURE, "lock", "--durable", "job", "--endpoints", members.endpoints,
                          "--", TENURE, "lock", "--durable", "job", "--endpoints",
                          members.endpoints, "--", "true"])
    suite.check("a_lock_within_itself_is_refused", status == 3 and "this one runs under" in err,
                err)


def shares_with_etcdctl(members):
    """The lock of etcd's own clients has the same keys."""
    if shutil.which("etcdctl") is None:
        suite.skip("a_lock_of_an_etcd_client_counts", "no etcdctl here")
        return
    other = cluster.start(["etcdctl", "--endpoints", members.endpoints, "lock", "job"],
                          env=cluster.environment(ETCDCTL_API="3"), stdout=subprocess.PIPE)
    suite.check("etcdctl_locks", other.stdout.readline().startswith("job/"))
    status, _, err = run([TENURE, "lock", "--durable", "--wait", "1s", "job", "--endpoints",
                          members.endpoints, "--", "true"])
    suite.check("a_lock_of_an_etcd_client_counts",
                status == 124 and "locked by another" in err, err)
    other.terminate()
    other.wait()


def main():
    members = cluster.Cluster(3).start_all().wait_ready()
    try:
        is_ended(members, outlives(members))
        holder = lock(members)
        holder.stdout.readline()
        loses(members, holder)
        shares_with_etcdctl(members)
    finally:
        cluster.stop_all()
        shutil.rmtree(members.folder, ignore_errors=True)
    return suite.finish()


sys.exit(main())
