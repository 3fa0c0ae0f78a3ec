#!/usr/bin/env python3
"""The two commands that the Helm chart relies on: `members check` and `cert --secret`."""
import base64
import json
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, Cluster, play, run, start, wait_for  # noqa: E402
from logins import ClusterKey  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="members-check-"))
KEY = ClusterKey(SCRATCH)
MEMBERS = Cluster(3, flags=KEY.flags(), scratch=SCRATCH)
AT_N1 = f"--endpoints=https://{MEMBERS.endpoint(0)}"
AS_ROOT = [AT_N1, f"--cluster-key-file={KEY.file}"]
suite = tap.Suite()


def expect(name, words, status, text):
    seen = run([TENURE, *words, *AS_ROOT], 2 * PATIENCE, cwd=SCRATCH)
    suite.check(name, seen[0] == status and text in seen[1] + seen[2], seen)


def the_check():
    expect("it_fails_if_no_member_answers", ["members", "check"], 1, "no member answers")
    waiter = start([TENURE, "members", "check", "--within=1m", *AS_ROOT], stdout=subprocess.PIPE)
    MEMBERS.start_all()
    out = waiter.communicate(timeout=3 * PATIENCE)[0]
    suite.check("it_waits_for_a_new_cluster", (waiter.returncode, out) ==
                (0, "3 of 3 members are up\n"), out)
    expect("names_of_future_members_pass", ["members", "check", "n4,n3,n2,n1", "--json"], 0,
           '{"up":3}')
    expect("a_member_that_is_not_named_fails", ["members", "check", "n1,n2,n33,n"], 1,
           "tenure: n3 is still a member: first run tenure members remove n3\n")
    MEMBERS.members[2].kill()
    wait_for(lambda: "not connected" in run([TENURE, "members", *AS_ROOT])[1])
    expect("a_member_that_is_down_fails", ["members", "check", "--within=1s"], 1,
           "tenure: n3 is down (not connected)\n")


def the_secret():
    assert wait_for(lambda: run([TENURE, "user", "list", *AS_ROOT])[0] == 0)  # the store is open
    status, out, err = run([TENURE, "cert", "app", "--write=/app/", "--secret=app-tls", *AS_ROOT],
                           cwd=SCRATCH)
    suite.check("a_secret_writes_no_files", status == 0 and not (SCRATCH / "app").exists(), err)
    secret = json.loads(out)
    for name, content in secret.pop("data").items():
        (SCRATCH / name).write_bytes(base64.b64decode(content, validate=True))
    suite.check("it_is_an_object_of_kubernetes", secret == {
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "app-tls"}}, secret)
    statuses = [run([TENURE, "put", key, "1", AT_N1, "--ca=cluster-ca.pem", "--cert=client.pem",
                     "--key=client.key"], cwd=SCRATCH)[0] for key in ("/app/1", "/other")]
    suite.check("its_files_have_the_rights_of_the_user", statuses == [0, 1], statuses)
    for option in ("--out=app", "--browser"):
        expect(f"it_refuses_{option}", ["cert", "app", "--secret=app", option], 2, "leave out")


def main():
    the_check()
    the_secret()


play(main, suite, SCRATCH)
