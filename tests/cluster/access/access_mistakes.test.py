#!/usr/bin/env python3
"""What `tenure cert` and `tenure quota` say to an operator who makes a mistake."""
import json
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="access-mistakes-"))
KEY = logins.ClusterKey(SCRATCH)
suite = tap.Suite()


class Tool:
    def __init__(self, port):
        self.options = ["--cluster-key-file", str(KEY.file), "--endpoints",
                        f"https://127.0.0.1:{port}"]

    def __call__(self, *words):
        return cluster.run([TENURE, *map(str, words), *self.options])

    def must(self, *words):
        status, out, err = self(*words)
        assert status == 0, (words, out, err)
        return out

    def issue(self, user, folder, *options):
        return json.loads(self.must("cert", user, "--out", SCRATCH / folder, "--json",
                                    *options))["id"]

    def check(self, name, status, texts, *words):
        """The command ends with the status, and has all texts on standard error."""
        seen = self(*words)
        suite.check(name, seen[0] == status and all(text in seen[2] for text in texts), seen)
        return seen


def check_files(tool):
    first = tool.issue("bob", "srv1", "--write", "k")
    tool.check("a_replaced_certificate_is_named", 0, ["of bob", "stays valid", f"--revoke {first}"],
               "cert", "ann", "--write", "k", "--out", SCRATCH / "srv1")
    seen = tool.check("root_cannot_be_revoked", 0, ["not recorded", "can't be revoked"],
                      "cert", "root", "--json", "--out", SCRATCH / "root")
    suite.check("a_new_directory_replaces_nothing",
                "replaced" not in seen[2] and json.loads(seen[1])["user"] == "root", seen)
    seen = tool("cert", "root", "--secret", "root")
    suite.check("a_secret_stays_json", json.loads(seen[1]) and "can't be revoked" in seen[2], seen)
    tool.check("a_replaced_root_needs_a_new_key", 0, ["of root", "new cluster key"],
               "cert", "ann", "--out", SCRATCH / "root")
    for name, warns, *options in (("a_first_p12", False, "--browser"), ("a_stale_p12", True),
                                  ("a_replaced_p12", False, "--browser")):
        seen = tool("cert", "ann", "--out", SCRATCH / "web", *options)
        suite.check(f"{name}_gets_{'a' if warns else 'no'}_warning",
                    seen[0] == 0 and ("web/client.p12 still has" in seen[2]) == warns, seen)
    (SCRATCH / "empty").mkdir()
    for folder, stays in (("bad", False), ("empty", True)):
        seen = tool("cert", "ann", "--role", "nosuch", "--out", SCRATCH / folder)
        suite.check(f"a_failure_removes_only_its_own_directory_{folder}",
                    seen[0] == 1 and (SCRATCH / folder).exists() == stays, seen)


def check_forgotten_dashes(tool):
    out = ("--out", SCRATCH / "list")
    tool.check("list_as_a_user_gets_a_warning", 0, ["cert --list", "user delete list"],
               "cert", "list", *out)
    tool.check("revoke_points_to_the_option", 2, ["--revoke ID"], "cert", "revoke", "4d1f")


def check_ids(tool):
    own = tool.issue("cid", "laptop", "--label", "laptop")
    other = tool.issue("dan", "desktop")
    for name, *words in (("a_label", "Laptop"), ("a_user", "cid"), ("a_start", own[:12]),
                         ("a_wrong_digit", own[:-1] + ("1" if own[-1] == "0" else "0")),
                         ("another_users_id", own, "dan")):
        seen = tool("cert", "--revoke", *words)
        suite.check(f"{name}_revokes_nothing_and_names_the_id",
                    seen[0] == 3 and seen[2].startswith("tenure: nothing was revoked") and
                    f"\n{own}  cid" in seen[2] and other not in seen[2], seen)
    suite.check("the_certificate_stays", own in tool.must("cert", "cid", "--list"))
    tool.check("an_unknown_user_has_no_list", 3, ['no user "anne"'], "cert", "anne", "--list")
    tool.must("cert", "--revoke", other)
    tool.check("a_user_without_certificates_has_one", 0, [], "cert", "dan", "--list")
    tool.issue("dan", "brief", "--valid-for", "1s")
    suite.check("the_list_marks_what_has_expired", wait_for(
        lambda: "expired" in tool.must("cert", "dan", "--list")) and [
        json.loads(tool.must("cert", user, "--list", "--json"))["expired"]
        for user in ("cid", "dan")] == [False, True])
    for time in ("30", "1y"):
        tool.check(f"the_error_for_{time}_shows_days", 2, ["30d"], "cert", "x", "--valid-for", time)


def check_quotas(tool):
    tool.must("put", "/full/a", "v" * 100)
    tool.check("a_full_prefix_is_warned_of", 0, ["already reached"], "quota", "set", "/full/", 10)
    tool.check("so_is_an_empty_one", 0, ["no key has this prefix", "--leases-of"],
               "quota", "set", "ann", 1000)
    for size, limit in (("200mb", 200 * 10**6), ("2gib", 2 << 30), ("3KIB", 3072)):
        seen = tool("quota", "set", "/full/", size)
        suite.check(f"{size}_is_a_size", seen[0] == 0 and "already" not in seen[2] and
                    "no key" not in seen[2] and str(limit) in tool.must("quota", "--json"), seen)
    seen = tool("quota", "set", "--leases-of", "bob", 1)
    suite.check("a_user_may_have_no_lease_yet", seen[0] == 0 and "warning" not in seen[2], seen)
    tool.issue("bob", "bob")
    tool.must("lease", "grant", "1h", "--ca", SCRATCH / "bob/cluster-ca.pem",
              "--cert", SCRATCH / "bob/client.pem", "--key", SCRATCH / "bob/client.key")
    tool.check("a_full_user_is_warned_of", 0, ["no new lease"],
               "quota", "set", "--leases-of", "bob", 1)


def check_diskless():
    port = cluster.free_ports(1)[0]
    with open(SCRATCH / "diskless.log", "w") as log:
        cluster.start([cluster.TENURED, "--diskless", "--lease", "1s", *KEY.flags(),
                       "--listen-client", f"127.0.0.1:{port}"], stdout=log, stderr=log)
    tool = Tool(port)
    assert wait_for(lambda: tool("lock", "up", "--wait", "5s", "--detach")[0] == 0)
    folder = SCRATCH / "diskless"
    tool.must("cert", "ann", "--valid-for", "1s", "--out", folder)
    status = [TENURE, "status", "--endpoints", f"https://127.0.0.1:{port}",
              "--ca", folder / "cluster-ca.pem", "--cert", folder / "client.pem",
              "--key", folder / "client.key"]
    suite.check("a_certificate_expires_at_a_diskless_cluster",
                wait_for(lambda: "expired" in "".join(cluster.run(status)[1:])),
                cluster.run(status))


def main():
    members = cluster.Cluster(1, "1s", [*logins.FLAGS, *KEY.flags()], SCRATCH).start_all()
    tool = Tool(members.client_ports[0])
    assert wait_for(lambda: tool("cert", "--list")[0] == 0), members.log(0)
    check_files(tool)
    check_forgotten_dashes(tool)
    check_ids(tool)
    check_quotas(tool)
    check_diskless()


cluster.play(main, suite, SCRATCH)
