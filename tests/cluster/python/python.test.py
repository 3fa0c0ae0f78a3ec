#!/usr/bin/env python3
"""The Python client as a client of real members, and of a fake one where a test needs an answer
that members do not give on demand. Only states and their order are asserted."""
# timeout: 120
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
import tenure  # noqa: E402
from cluster import wait_for  # noqa: E402
from fake_server import FakeServer, granted  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-"))
suite = tap.Suite()


def failure_of(call):
    """The error that a call raises; None without one."""
    try:
        call()
    except tenure.Error as error:
        return error
    return None


def locking(endpoints):
    client = tenure.Client(endpoints)
    with client.lock("a") as lock:
        first = lock.token
        suite.check("a_lock_is_held_and_has_a_token", lock.held() and first > 0, first)
        error = failure_of(client.lock("a", wait=0).acquire)
        suite.check("another_client_is_refused", isinstance(error, tenure.LockTaken), repr(error))
    suite.check("a_released_lock_is_not_held", not lock.held() and
                isinstance(failure_of(lock.check), tenure.LockLost))
    error = failure_of(client.lock("a", table="none").acquire)
    suite.check("a_wrong_table_is_an_error_at_once",
                error is not None and error.code == "not_found", repr(error))
    with client.lead("office", wait=5) as leader:
        suite.check("a_leader_is_elected", leader.held())


def example(members):
    """examples/leader.py: when the leader is killed, the other process leads."""
    started = {}
    for number in (1, 2):
        path = SCRATCH / f"leader{number}"
        with open(path, "w") as output:
            started[path] = cluster.start(
                [sys.executable, str(cluster.SOURCE / "examples/leader.py"), members.endpoints],
                stdout=output, env=cluster.environment(PYTHONPATH=str(cluster.SOURCE / "python")))
    first = wait_for(lambda: next((path for path in started if path.read_text()), None))
    second = next(path for path in started if path != first)
    suite.check("one_process_of_the_example_leads", first and not second.read_text())
    started[first].kill()
    suite.check("after_it_was_killed_the_other_one_leads",
                wait_for(second.read_text).startswith("leading, token"), second.read_text())
    started[second].kill()


def lost_lock(members):
    """No server answers any more: the program is told, before another client can get the lock."""
    told = []

    def use_lock():
        client = tenure.Client(members.endpoints, timeout=1)
        with client.lock("lost", on_lost=lambda lock: told.append(lock.held())) as lock:
            for process in members.members.values():
                if process.poll() is None:
                    process.kill()
                    process.wait()
            suite.check("what_was_granted_stays_valid", lock.held())
            wait_for(lambda: not lock.held())

    error = failure_of(use_lock)
    suite.check("a_lost_lock_is_raised_at_the_end_of_the_block",
                isinstance(error, tenure.LockLost), repr(error))
    suite.check("on_lost_ran_while_the_lock_was_held", told == [True], told)


def counted_time():
    """The time of a lock counts from before the request, also if the answer was slow."""
    answered = []

    def session(_number, _body):
        yield 0.3
        answered.append(cluster.now())
        yield granted(valid_ms=20000)

    fake = FakeServer(session, renew=lambda number: (409, {"error": "ending", "message": "over"}))
    lock = tenure.Client(fake.endpoint).lock("x")
    before = cluster.now()
    lock.acquire()
    end = lock.remaining() + cluster.now()
    suite.check("time_counts_from_before_the_request", before + 19.9 < end < answered[0] + 19.8,
                f"{before} {end} {answered}")
    lock.release()
    suite.check("a_release_reaches_the_server",
                fake.bodies("/v1/release") == [{"holding": "a" * 32}], fake.calls)
    fake.stop()


def late_answers():
    """A grant whose time is over when it arrives is no lock."""
    def session(number, _body):
        yield 0.1
        yield granted(valid_ms=50 if number == 1 else 60000)

    def renew(_number):
        """The client tries to renew the first grant if its check was answered without a wait."""
        is_over = fake.count("/v1/acquire") == 1
        return (409, {"error": "ending"}) if is_over else (200, {"valid_ms": 60000})

    fake = FakeServer(session, renew)
    with tenure.Client(fake.endpoint).lock("x") as lock:
        suite.check("a_grant_that_came_too_late_is_not_used",
                    fake.count("/v1/acquire") == 2 and lock.held(), fake.calls)
    steps = [path for path, _ in fake.calls if path in ("/v1/acquire", "/v1/release")]
    ids = {body["request_id"] for body in fake.bodies("/v1/acquire")}
    suite.check("it_is_released_and_its_request_id_is_not_used_again",
                steps == ["/v1/acquire", "/v1/release"] * 2 and len(ids) == 2, fake.calls)
    fake.stop()


def secure():
    if not cluster.certify(SCRATCH):
        suite.skip("certificates", "openssl is missing")
        return
    file = {name: str(SCRATCH / name) for name in
            ("ca.pem", "stranger.pem", "node.pem", "node.key", "client.pem", "client.key")}
    folder = SCRATCH / "one"
    folder.mkdir()
    one = cluster.Cluster(1, lease="3s", scratch=folder, flags=[
        "--client-ca", file["ca.pem"], "--client-cert", file["node.pem"],
        "--client-key", file["node.key"]])
    one.start_all()
    identity = {"certificate": file["client.pem"], "key": file["client.key"]}
    client = tenure.Client(one.endpoint(0), ca=file["ca.pem"], **identity)
    with client.lock("tls", wait=cluster.PATIENCE) as lock:
        suite.check("certificates_are_used", lock.held())
    for name, options in (("a_server_of_another_authority", {"ca": file["stranger.pem"]}),
                          ("the_system_s_authorities_do_not_count", {})):
        client = tenure.Client(one.endpoint(0), **options, **identity)
        error = failure_of(client.lock("tls", wait=0).acquire)
        suite.check(f"{name}: refused", "is not accepted" in str(error), repr(error))
    client = tenure.Client(one.endpoint(0), ca=file["ca.pem"], **identity)
    for name, change in (("does_not_match", lambda key: os.replace(SCRATCH / "stranger.key", key)),
                         ("is_missing", os.remove)):
        change(file["client.key"])
        with client.lock("tls", wait=5) as lock:
            suite.check(f"the_former_key_is_used_while_the_new_one_{name}", lock.held())


def main():
    # No proxy of the environment is asked.
    os.environ.update(http_proxy="http://127.0.0.1:1", https_proxy="http://127.0.0.1:1")
    members = cluster.Cluster(3, lease="2s", scratch=SCRATCH).start_all().wait_ready()
    locking(members.endpoints)
    example(members)
    lost_lock(members)
    counted_time()
    late_answers()
    secure()


cluster.play(main, suite, SCRATCH)
