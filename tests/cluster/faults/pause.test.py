#!/usr/bin/env python3
"""A member's process is stopped (SIGSTOP) for some seconds. Tests which locks it keeps, what the
members log, and what the commands print meanwhile."""
import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402

PAUSE_SECONDS = 3.5

suite = tap.Suite()
members = cluster.Cluster(3, lease=None, flags=("--table", "names=10s", "--table", "leader=1s"))


def tenure(index, *words):
    return run([TENURE, *words, "--endpoints", members.endpoint(index)])


def a_lock_outlasts_a_pause():
    # A member measures a pause from the timer that it missed. This lock ensures that a timer is
    # always due soon.
    cluster.acquire(members.endpoint(0), "timer", table="leader")
    asked_at = cluster.now()
    lock = cluster.acquire(members.endpoint(0), "kept")
    cluster.freeze(members.members[0])
    until = cluster.now() + PAUSE_SECONDS
    wait_for(lambda: cluster.now() > until)
    members.members[0].send_signal(signal.SIGCONT)
    suite.check("the_log_names_the_pause",
                wait_for(lambda: "this process did not run for" in members.log(0)), members.log(0))
    seen = last_object(tenure(0, "who", "kept", "--json")[1])
    is_kept = seen.get("token") == lock["token"] and "holder" in seen
    may_have_run_out = cluster.now() >= asked_at + lock["valid_ms"] / 1000
    suite.check("a_lock_outlasts_a_shorter_pause", is_kept or may_have_run_out, f"{lock}\n{seen}")


def leader_lines(index):
    return [line.split(": ", 1)[1] for line in members.log(index).splitlines()
            if " leads the store" in line]


def logged_leader(among):
    """The leader that these members have all logged last, or None if they differ."""
    named = {lines[-1].split()[1] if lines else None for lines in map(leader_lines, among)}
    return named.pop() if len(named) == 1 else None


def a_new_leader_is_logged():
    """Leaves a member stopped, and returns its index."""
    wait_for(lambda: all(tenure(index, "put", "key", "value")[0] == 0 for index in range(3)))
    first = wait_for(lambda: logged_leader(range(3)))
    suite.check("all_members_log_the_leader", first is not None, members.log(0))
    stopped = members.names.index(first or "n1")
    others = [index for index in range(3) if index != stopped]
    cluster.freeze(members.members[stopped])
    suite.check("the_others_log_its_successor",
                wait_for(lambda: logged_leader(others) not in (None, first)),
                members.log(others[0]))
    return stopped


def a_timeout_names_its_option(stopped):
    for words, wanted in ((["get", "key"], 124), (["put", "key", "1"], 124), (["status"], 124),
                          (["who", "kept"], 124), (["members"], 124),
                          (["backup", str(members.folder / "saved")], 124),
                          (["lock", "--wait", "0", "new"], 124),
                          (["lock", "--wait", "0", "--durable", "new"], 124),
                          (["watch", "key"], 1), (["locks", "--watch"], 1)):
        status, _, err = tenure(stopped, *words, "--timeout", "100ms")
        suite.check(f"{words[0]}_names_the_option_of_its_timeout",
                    status == wanted and "raise --timeout" in err, f"{status}: {err}")


def a_waiter_that_retries_names_no_option(stopped):
    for name, flags in (("plain", []), ("durable", ["--durable"])):
        log = members.folder / f"waiter-{name}"
        with log.open("w") as err:
            waiter = cluster.start([TENURE, "lock", *flags, "new", "--timeout", "100ms",
                                    "--endpoints", members.endpoint(stopped)], stderr=err)
        retries = wait_for(lambda: "trying again" in log.read_text())
        waiter.terminate()
        waiter.wait(cluster.PATIENCE)
        suite.check(f"a_{name}_waiter_that_retries_names_no_option",
                    retries and "raise --timeout" not in log.read_text(), log.read_text())


def main():
    members.start_all().wait_ready()
    a_lock_outlasts_a_pause()
    stopped = a_new_leader_is_logged()
    a_timeout_names_its_option(stopped)
    a_waiter_that_retries_names_no_option(stopped)
    members.members[stopped].kill()
    members.members[stopped].wait()
    status, _, err = tenure(stopped, "get", "key")
    suite.check("a_refused_connection_does_not", status == 1 and "--timeout" not in err, err)


cluster.play(main, suite, members.folder)
