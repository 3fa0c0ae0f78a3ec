#!/usr/bin/env python3
"""Clients that know one address for all members keep their locks through a rolling restart, and
release them there. Each new connection goes to another member."""
# timeout: 240
import pathlib
import select
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, run  # noqa: E402
from python_uses import tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="one-address-"))
LEASE_SECONDS = 5
suite = tap.Suite()


def start_job(at, name, *flags):
    with open(SCRATCH / "jobs.log", "a") as log:
        return cluster.start([TENURE, "lock", name, "--endpoints", at, *flags, "--", "sh", "-c",
                              "echo; exec sleep 200"], stdout=subprocess.PIPE, stderr=log)


def hold(at, name, *flags):
    job = start_job(at, name, *flags)
    job.stdout.readline()
    return job


def is_free(at, name):
    """The wait is too short for a lock to expire."""
    return run([TENURE, "lock", name, "--endpoints", at, "--wait", "1500ms", "--", "true"])[0] == 0


def releases(at):
    for turn in range(3):
        holding = run([TENURE, "lock", "detached", "--detach", "--endpoints", at])[1].strip()
        status, _, err = run([TENURE, "unlock", holding, "--endpoints", at])
        suite.check(f"a_detached_lock_is_released: {turn}",
                    status == 0 and is_free(at, "detached"), err)
        hold(at, "killed").kill()
        suite.check(f"the_guardian_releases_the_lock: {turn}", is_free(at, "killed"))


def rolling_restart(members, balancer):
    at = balancer.endpoint
    jobs = {f"tool-{turn}": hold(at, f"tool-{turn}") for turn in range(3)}
    jobs["durable"] = hold(at, "durable", "--durable")
    locks = [tenure.Client(at).lock(f"python-{turn}") for turn in range(3)]
    for lock in locks:
        lock.acquire()
    standbys = [start_job(at, name) for name in ("tool-0", "python-0")]

    def check(after):
        log = "\n".join([(SCRATCH / "jobs.log").read_text(), *map(members.log, range(3))])
        ended = [name for name, job in jobs.items() if job.poll() is not None]
        ended += [lock.name for lock in locks if not lock.held()]
        suite.check(f"all_locks_are_kept_after_{after}", not ended, f"{ended}\n{log}")

    balancer.cut()
    time.sleep(LEASE_SECONDS)
    check("all_connections_were_cut")
    for index, member in list(members.members.items()):
        member.terminate()
        member.wait()
        time.sleep(1)
        members.start(index)
        members.wait_ready()
        time.sleep(LEASE_SECONDS + 1)  # the restart wait, and longer than a lock lasts unrenewed
        check(f"the_restart_of_{members.names[index]}")
    suite.check("no_standby_has_begun_or_ended", not select.select(
        [standby.stdout for standby in standbys], [], [], 0)[0])
    for job in jobs.values():
        job.terminate()
    for lock in locks:
        lock.release()
    suite.check("the_standbys_take_over", all(one.stdout.readline() for one in standbys))
    suite.check("the_other_locks_are_released", all(
        is_free(at, f"{kind}-{turn}") for kind in ("tool", "python") for turn in (1, 2)))


def main():
    members = cluster.Cluster(3, lease=f"{LEASE_SECONDS}s", scratch=SCRATCH)
    members.start_all().wait_ready()
    balancer = Balancer(members.client_ports)
    releases(balancer.endpoint)
    rolling_restart(members, balancer)


cluster.play(main, suite, SCRATCH)
