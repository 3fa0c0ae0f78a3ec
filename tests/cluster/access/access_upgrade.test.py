#!/usr/bin/env python3
"""`tenure cert` and `tenure quota` while a member of 0.4.0 keeps the cluster below feature level 5.

Usage: access_upgrade.test.py [FOLDER of a build of 0.4.0]"""
import json
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house"),
                str(HERE.parents[1] / "releases")]
import cluster  # noqa: E402
import logins  # noqa: E402
import releases  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from logins import Caller, b64  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="access-upgrade-"))
OLD = releases.build_of(sys.argv[1] if len(sys.argv) > 1 else "28f725be",
                        ("bin/tenured",)) / "bin/tenured"
NEW = cluster.TENURED
KEY = logins.ClusterKey(SCRATCH)
suite = tap.Suite()
members = cluster.Cluster(2, "1s", [*logins.FLAGS, *KEY.flags()], SCRATCH)


def tool(index, *words):
    return cluster.run([TENURE, *map(str, words), "--cluster-key-file", str(KEY.file),
                        "--endpoints", f"https://127.0.0.1:{members.client_ports[index]}"])


def start(index, program):
    cluster.TENURED = str(program)
    members.start(index)


def puts(folder):
    """The HTTP status of a write with this certificate, at each member."""
    return [Caller(port, certificate=SCRATCH / folder / "client").settled(
        "POST", "/v3/kv/put", {"key": b64("k")})[0] for port in members.client_ports]


def check_below_level(index, age):
    seen = tool(index, "cert", "ann", "--write", "k", "--out", SCRATCH / age, "--json")
    suite.check(f"the_{age}_member_issues_a_certificate_without_a_record",
                seen[0] == 0 and "id" not in json.loads(seen[1]) and
                "not recorded" in seen[2] and "feature level 5" in seen[2], seen)
    suite.check(f"the_certificate_of_the_{age}_member_works", puts(age) == [200, 200])
    for name, *words in (
            ("cert_list", "cert", "--list"),
            ("cert_revoke", "cert", "ann", "--revoke", "without-id"),
            ("valid_for", "cert", "ann", "--valid-for", "1d", "--out", SCRATCH / "brief"),
            ("quota_set", "quota", "set", "k", "1"), ("quota_remove", "quota", "remove", "k"),
            ("a_quota_of_leases", "quota", "set", "--leases-of", "ann", "1"),
            ("a_new_secret", "auth", "new-secret"),
            ("revoking_leases", "lease", "revoke", "--leases-of", "ann")):
        seen = tool(index, *words)
        suite.check(f"{name}_at_the_{age}_member_asks_for_the_upgrade",
                    seen[0] == 1 and "needs feature level 5: upgrade all members" in seen[2], seen)
    suite.check(f"the_refusals_of_the_{age}_member_change_nothing", puts(age) == [200, 200])


def main():
    start(0, OLD)
    start(1, NEW)
    assert wait_for(lambda: all(tool(index, "put", "up", "1")[0] == 0 for index in (0, 1)))
    check_below_level(0, "old")
    check_below_level(1, "new")
    seen = tool(0, "quota", "list")
    suite.check("quota_list_at_the_old_member_asks_for_the_upgrade",
                seen[0] == 1 and "upgrade all members" in seen[2], seen)
    members.members[0].terminate()
    members.members[0].wait()
    start(0, NEW)
    assert wait_for(lambda: all(tool(index, "quota", "set", "q", "1")[0] == 0 for index in (0, 1)))
    suite.check("the_certificates_outlast_the_upgrade", puts("old") + puts("new") == [200] * 4)
    seen = tool(0, "cert", "ann", "--revoke", "without-id")
    suite.check("and_are_revoked_together",
                seen[0] == 0 and puts("old") + puts("new") == [403] * 4, seen)


cluster.play(main, suite, SCRATCH)
