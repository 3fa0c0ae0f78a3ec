#!/usr/bin/env python3
"""A holder loses its right to a lock while its repeated acquire waits for votes. It gets no grant,
but the lock stays, because the holder may still use its former time.

One member is frozen, and one is in its restart wait. So the store has a majority, and locks have
none."""
# timeout: 120
import concurrent.futures
import json
import pathlib
import signal
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="adoption-access-"))
KEY = logins.ClusterKey(SCRATCH)
RESTARTED, ADOPTER, FROZEN = range(3)
suite = tap.Suite()
members = cluster.Cluster(3, "30s", KEY.flags(), SCRATCH)


def tool(index, *words):
    return cluster.run([cluster.TENURE, *words, "--cluster-key-file", str(KEY.file),
                        "--endpoints", f"https://{members.endpoint(index)}"])


def call(index, certificate, route, **body):
    status, text = logins.Caller(members.client_ports[index], certificate=certificate).http(
        "POST" if body else "GET", f"/v1/{route}", body or None)
    return status, json.loads(text)


def main():
    members.start_all()
    assert wait_for(lambda: all(tool(index, "user", "list")[0] == 0 for index in range(3)), 60)
    ann, bob = (KEY.issue(user, members.client_ports[RESTARTED], "--write", "k")
                for user in ("ann", "bob"))
    assert wait_for(lambda: all(call(index, bob, "status")[1]["feature_level"]["used"] >= 6
                                for index in range(3)))
    role = tool(ADOPTER, "user", "roles", "ann")[1].strip()
    _, lock = call(RESTARTED, ann, "acquire", name="k", wait_ms=60000)
    members.members[RESTARTED].kill()
    members.members[RESTARTED].wait()
    members.start(RESTARTED)
    cluster.freeze(members.members[FROZEN])
    assert wait_for(lambda: tool(ADOPTER, "put", "key", "value")[0] == 0)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        repeated = pool.submit(call, ADOPTER, ann, "acquire", name="k", adopt=lock["holding"])
        assert wait_for(lambda: call(ADOPTER, bob, "status")[1]["clients"]["holding"])
        revoked = tool(ADOPTER, "user", "revoke", "ann", role)
        members.members[FROZEN].send_signal(signal.SIGCONT)
        assert revoked[0] == 0, revoked
    suite.check("the_grant_is_withheld", repeated.result()[0] == 403, repeated.result())
    rival = call(ADOPTER, bob, "acquire", name="k")
    suite.check("the_lock_is_not_released", rival[1].get("error") == "held", rival)


cluster.play(main, suite, SCRATCH)
