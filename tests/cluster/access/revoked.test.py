#!/usr/bin/env python3
"""A watcher whose certificate is revoked gets no further events, even if it sends no request."""
import pathlib
import shutil
import signal
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import SOURCE, TENURE, Cluster, play, run, start, wait_for  # noqa: E402

suite = tap.Suite()
scratch = pathlib.Path(tempfile.mkdtemp(prefix="revoked-"))


def certificate(name):
    return ["--cert", f"{scratch}/{name}.pem", "--key", f"{scratch}/{name}.key"]


def main():
    if not shutil.which("openssl") or not shutil.which("curl"):
        suite.skip("revoked_watcher", "openssl or curl is not installed")
        return
    run(["sh", SOURCE / "tests/support/certificates.sh", scratch], seconds=120)
    shutil.copy(scratch / "none.crl", scratch / "used.crl")
    cluster = Cluster(1, scratch=scratch)
    server = cluster.start(0, "--client-ca", scratch / "ca.pem", "--client-crl",
                           scratch / "used.crl", "--client-cert", scratch / "second.pem",
                           "--client-key", scratch / "second.key")
    url = f"https://{cluster.endpoint(0)}"

    def put(key):
        return run([TENURE, "put", key, "value", "--endpoints", url, "--ca", scratch / "ca.pem",
                    *certificate("second")])[0] == 0

    def watch(name):
        return start(["curl", "-sN", "--cacert", scratch / "ca.pem", *certificate(name), "-o",
                      scratch / f"{name}.out", f"{url}/v3/watch", "-d",
                      '{"create_request": {"key": "AA==", "range_end": "AA=="}}'])

    def has_got(name, text):
        output = scratch / f"{name}.out"
        return output.exists() and text in output.read_text()

    wait_for(lambda: put("first"))
    watchers = {name: watch(name) for name in ("c", "second")}
    suite.check("both_watchers_begin",
                wait_for(lambda: all(has_got(name, "created") for name in watchers)))
    shutil.copy(scratch / "some.crl", scratch / "used.crl")  # this list revokes c
    server.send_signal(signal.SIGHUP)
    wait_for(lambda: "is reloaded" in cluster.log(0))
    put("secret")
    suite.check("the_valid_watcher_goes_on", wait_for(lambda: has_got("second", "c2VjcmV0")))
    suite.check("the_revoked_watcher_is_disconnected",
                wait_for(lambda: watchers["c"].poll() is not None), cluster.log(0))
    suite.check("the_revoked_watcher_gets_no_later_key", not has_got("c", "c2VjcmV0"))


play(main, suite, scratch)
