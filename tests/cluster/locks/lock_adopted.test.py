#!/usr/bin/env python3
"""Jobs of `tenure lock` whose member crashes, in a cluster of two servers and a witness.
The simulator's job.keeps has the other outages, and the timing."""
import pathlib
import shlex
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402
from lock_calls import level  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-adopted-"))
LEASE, BEFORE_EXPIRY = "12s", "6s"
FIRST, SECOND, WITNESS = range(3)
suite = tap.Suite()
members = cluster.Cluster(3, lease=LEASE, scratch=SCRATCH)
ALL = ",".join(map(members.endpoint, (FIRST, WITNESS, SECOND)))


def tenure(*arguments):
    return run([TENURE, *arguments[:2], "--endpoints", members.endpoint(SECOND), *arguments[2:]])


def hold(name, then="true", at=ALL):
    """The job waits for the file "end", and then runs a command. Returns it with its token."""
    job = cluster.start([TENURE, "lock", name, "--json", "--endpoints", at, "--", "sh", "-c",
                         f"echo $TENURE_LOCK_TOKEN; until [ -e end ]; do sleep 0.2; done; {then}"],
                        cwd=SCRATCH, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    token = int(job.stdout.readline())
    assert members.owner(name, [FIRST]) == FIRST
    return job, token


def is_adopted(name):
    return wait_for(lambda: "holder" in last_object(tenure("who", name, "--json")[1])
                    and members.owner(name, [SECOND]) == SECOND)


def is_released(name):
    return tenure("lock", name, "--wait", BEFORE_EXPIRY, "--", "true")[0] == 0


def main():
    for index in (FIRST, SECOND):
        members.start(index)
    members.start(WITNESS, "--witness")
    members.wait_ready()
    assert wait_for(lambda: all(level(port) >= 6 for port in members.client_ports))
    kept, token = hold("kept")
    outer, _ = hold("outer", shlex.join([str(TENURE), "lock", "outer", "--wait", BEFORE_EXPIRY,
                                         "--endpoints", ALL, "--", "true"]))
    single, _ = hold("single", "sleep 200", members.endpoint(FIRST))
    killed, _ = hold("killed")
    cluster.freeze(killed)
    members.members[FIRST].kill()
    members.members[FIRST].wait()

    killed.kill()
    suite.check("the_guardian_releases_the_lock_of_a_dead_member", is_released("killed"))

    suite.check("the_other_server_adopts", is_adopted("kept") and is_adopted("outer"))
    suite.check("the_token_rises", last_object(tenure("who", "kept", "--json")[1])["token"] > token)
    suite.check("the_name_stays_locked",
                tenure("lock", "kept", "--wait", "0", "--", "true")[0] == 3)
    (SCRATCH / "end").touch()
    out, err = kept.communicate(timeout=cluster.PATIENCE)
    suite.check("the_job_keeps_its_token_and_notices_nothing",
                kept.returncode == 0 and last_object(out)["token"] == token and not err, out + err)
    suite.check("its_end_frees_the_name", is_released("kept"))

    _, err = outer.communicate(timeout=cluster.PATIENCE)
    suite.check("a_nested_lock_is_still_refused",
                outer.returncode == 3 and "runs under" in err, err)

    _, err = single.communicate(timeout=cluster.PATIENCE)
    suite.check("a_job_with_one_endpoint_is_advised_to_list_the_others",
                single.returncode == 4 and "lists the other members" in err, err)


cluster.play(main, suite, SCRATCH)
