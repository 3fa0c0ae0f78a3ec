#!/usr/bin/env python3
"""Members are stopped and started one after the other, as an upgrade does it. A command runs under
a lock all the time. Each member that stops gives the lock to another one, and no other client gets
it.
"""
# quiet
# timeout: 120
import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402

suite = tap.Suite()


def token(members):
    """The token of the lock, as any member knows it; 0: the lock is free."""
    status, out, _ = run([TENURE, "who", "job", "--json", "--endpoints", members.endpoints])
    return last_object(out).get("token", 0) if status == 0 else 0


def is_free(members):
    status, _, _ = run([TENURE, "lock", "job", "--wait", "0", "--endpoints", members.endpoints,
                        "--", "true"])
    return status != 3


def restart(members, index):
    """Ends as an operator ends it, and comes back."""
    members.members[index].send_signal(signal.SIGTERM)
    ended = members.members[index].wait(timeout=cluster.PATIENCE) == 0
    free = is_free(members)
    members.start(index)
    return ended and not free and bool(wait_for(lambda: members.is_ready(index)))


def main():
    members = cluster.Cluster(3, lease="10s").start_all().wait_ready()
    held = members.folder / "held"
    command = cluster.start(
        [TENURE, "lock", "job", "--endpoints", members.endpoints, "--", "sh", "-c",
         f"touch {held}; while test -e {held}; do sleep 0.05; done; echo done"])
    local = cluster.start([TENURE, "lock", "local", "--endpoints", members.endpoint(0), "--",
                           "sleep", "300"])
    suite.check("a_command_runs_under_a_lock", wait_for(held.exists))
    first = token(members)
    for index in range(3):
        suite.check(f"member_{index + 1}_is_restarted_and_the_lock_stays",
                    restart(members, index) and command.poll() is None, members.log(index))
    suite.check("a_command_that_knows_one_member_goes_on_when_that_is_back", local.poll() is None)
    local.terminate()
    last = token(members)
    suite.check("the_token_does_not_fall", 0 < first <= last, f"{first}, then {last}")
    held.unlink()
    suite.check("the_command_ends_by_itself", command.wait(timeout=cluster.PATIENCE) == 0)
    suite.check("then_the_lock_is_free", wait_for(lambda: is_free(members)))
    return suite.finish()


try:
    sys.exit(main())
finally:
    cluster.stop_all()
