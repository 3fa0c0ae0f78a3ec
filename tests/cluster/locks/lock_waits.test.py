#!/usr/bin/env python3
"""A wait of `tenure lock` lasts as long as asked, for each kind of lock."""
# timeout: 180
import pathlib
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
from fake_server import FakeServer, granted  # noqa: E402
from logins import PASSWORD, Caller  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-waits-"))
KINDS = {"own": [], "durable": ["--durable"], "shared": ["--shared"], "limit": ["--limit", "2"]}
ANN = ["--user", f"ann:{PASSWORD}"]
suite = tap.Suite()


def job(endpoints, name, *flags):
    return cluster.start([TENURE, "lock", name, "--endpoints", endpoints, *flags, "--", "sh", "-c",
                          "exit 5"], stderr=subprocess.PIPE)


def check_end(name, jobs, status, text=""):
    ends = {kind: (one.wait(cluster.PATIENCE), one.stderr.read()) for kind, one in jobs.items()}
    suite.check(name, all(got == status and text in err for got, err in ends.values()), ends)


def jobs_at(endpoints, prefix, *flags):
    return {kind: job(endpoints, f"{prefix}-{kind}", *mode, *flags) for kind, mode in KINDS.items()}


def authentication_begins(member, port):
    """The waiter has found authentication off."""
    at, root = member.endpoint(0), Caller(port)
    logins.add_users(root)
    holder = run([TENURE, "lock", "--durable", "--detach", "--ttl", "10m", "k", "--endpoints", at])
    waiter = job(at, "k", "--durable", *ANN)
    wait_for(lambda: "waiting" in run([TENURE, "who", "k", "--endpoints", at])[1])
    root.must("auth/enable")
    root.log_in("root").must("lease/revoke", ID=holder[1].strip())
    check_end("a_waiter_logs_in_when_authentication_begins", {"durable": waiter}, 5)


def server_is_down(member):
    at = member.endpoint(0)
    member.members[0].terminate()
    member.members[0].wait()
    check_end("a_limited_wait_ends_with_124", jobs_at(at, "k", *ANN, "--wait", "300ms"), 124)
    jobs = jobs_at(at, "k", *ANN)
    for one in jobs.values():
        one.stderr.readline()
    member.start(0, "--require-login")
    check_end("the_first_login_waits_for_the_server", jobs, 5)


def logins_are_refused(at):
    """A fake member demands a login, and then can't serve it."""
    for name, status, code, text in (("learner", 412, 9, "rpc not supported for learner"),
                                     ("overloaded", 429, 8, "too many requests"),
                                     ("stopping", 408, 1, "context canceled"),
                                     ("no_leader", 503, 14, "no leader")):
        refusal = {"error": f"etcdserver: {text}", "message": f"etcdserver: {text}", "code": code}
        fake = FakeServer(lambda *_: (401, {"error": "unauthorized"}), other=(status, refusal))
        check_end(f"a_login_goes_to_the_next_member: {name}",
                  jobs_at(f"{fake.endpoint},{at}", f"k-{name}", *ANN), 5)
        fake.stop()


def final_refusals(at):
    check_end("a_wrong_password_is_final", jobs_at(at, "k", "--user", "ann:wrong"), 1,
              "invalid user ID or password")
    check_end("a_missing_user_is_final", jobs_at(at, "k"), 1, "--user")
    check_end("a_missing_permission_is_final", {"durable": job(at, "other", "--durable", *ANN)}, 1,
              "permission denied")


def a_renewal_is_refused():
    """The last attempts have less time than the check of a password takes."""
    over = threading.Event()

    def renew(number):
        if number > 2:
            over.wait(cluster.PATIENCE)
        return 400, {"code": 3, "message": "invalid user ID or password"}

    fakes = [FakeServer(lambda number, _: [granted(valid_ms=2000), 5] if number == 1 else
                        (400, {"error": "unauthorized"}), renew) for _ in range(2)]
    jobs = {at: cluster.start([TENURE, "lock", "k", "--endpoints", at, "--", "sleep", "60"],
                              stderr=subprocess.PIPE)
            for at in (fakes[0].endpoint, f"{fakes[1].endpoint},{fakes[1].endpoint}")}
    check_end("a_holder_reports_the_refusal_and_not_a_later_timeout", jobs, 4,
              "invalid user ID or password")
    over.set()
    for fake in fakes:
        fake.stop()


def quorum_is_lost():
    """The first endpoint is a witness. The waiters' leases end while no member serves."""
    three = cluster.Cluster(3, scratch=tempfile.mkdtemp(dir=SCRATCH))
    three.start(0, "--witness")
    for index in (1, 2):
        three.start(index)
    at = ["--endpoints", three.endpoints]
    holders = [cluster.start([TENURE, "lock", f"q-{kind}", *KINDS["durable" if mode else "own"],
                              "--ttl", "4s", *at],
                             stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
               for kind, mode in KINDS.items()]
    for holder in holders:
        holder.stdout.readline()
    jobs = jobs_at(three.endpoints, "q", "--ttl", "2s", "--timeout", "1s")
    suite.check("waiters_pass_over_a_witness", wait_for(lambda: run(
        [TENURE, "locks", "--endpoints", three.endpoint(1)])[1].count("waiting") == len(KINDS)))
    for index in (1, 2):
        three.members[index].kill()
        three.members[index].wait()
    for one in jobs.values():
        one.stderr.readline()
    for holder in holders:
        holder.wait(cluster.PATIENCE)
    three.start(1)
    check_end("a_wait_outlasts_a_lost_quorum", jobs, 5)


def main():
    member, port = logins.start_member(SCRATCH / "one", "--lease", "1s")
    authentication_begins(member, port)
    server_is_down(member)
    logins_are_refused(member.endpoint(0))
    final_refusals(member.endpoint(0))
    a_renewal_is_refused()
    quorum_is_lost()


cluster.play(main, suite, SCRATCH)
