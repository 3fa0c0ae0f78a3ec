#!/usr/bin/env python3
"""`tenure lock --wait 0` when the members take long to decide the attempt."""
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURE, run  # noqa: E402
from fake_server import FakeServer  # noqa: E402

BEYOND_DEFAULT_TIMEOUT = 6  # seconds


def try_once(*lines):
    server = FakeServer(lambda *_: iter([{"event": "queued"}, *lines]))
    status, out, err = run([TENURE, "lock", "x", "--endpoints", server.endpoint, "--wait", "0",
                            "--", "true"], 60)
    server.stop()
    return status, out + err


def main():
    suite = tap.Suite()
    status, text = try_once({"event": "failed", "error": "undecided", "message": "none has won"})
    suite.check("an_undecided_try_has_its_own_status_and_a_message",
                status == 75 and "none has won" in text, f"status {status}: {text}")
    status, text = try_once(BEYOND_DEFAULT_TIMEOUT, {"event": "failed", "error": "held"})
    suite.check("a_try_waits_for_the_decision_of_a_healthy_member", status == 3,
                f"status {status}: {text}")
    return suite.finish()


sys.exit(main())
