#!/usr/bin/env python3
"""The HTTP steps of an adoption, with two servers and a witness, and with derived certificates."""
# timeout: 120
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

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="adoption-"))
KEY = logins.ClusterKey(SCRATCH)
LONG_NAME = "k" * 200
suite = tap.Suite()
members = cluster.Cluster(3, "12s", KEY.flags(), SCRATCH)
A, B, _ = members.client_ports
certificates = {}


def tool(port, *words):
    return cluster.run([cluster.TENURE, *words, "--cluster-key-file", str(KEY.file),
                        "--endpoints", f"https://127.0.0.1:{port}"])


def call(port, route, user="ann", **body):
    status, text = logins.Caller(port, certificate=certificates[user]).http(
        "POST" if body else "GET", f"/v1/{route}", body or None)
    return status, json.loads(text) if status else {}


def hold(port, name, user="ann"):
    status, lock = call(port, "acquire", user, name=name, wait_ms=30000, ttl_ms=600000)
    assert status == 200, lock
    return lock


def adopt(port, lock, user="ann"):
    return call(port, "acquire", user, name=lock["name"], adopt=lock["holding"], ttl_ms=600000)


def check_adopted(title, port, lock):
    status, new = adopt(port, lock)
    suite.check(title, status == 200 and new["holding"] != lock["holding"] and
                new["token"] > lock["token"] and new["name"] == lock["name"] and
                call(port, "renew", holding=new["holding"])[1].get("adoptable"), new)
    return new


def check_status(title, answer, status):
    suite.check(title, answer[0] == status, answer)


def start():
    members.start(0)
    members.start(1)
    members.start(2, "--witness")
    for port in (A, B):
        assert wait_for(lambda port=port: tool(port, "user", "list")[0] == 0, 60), members.log(0)
    for user, prefix in (("ann", "k"), ("bob", "k"), ("eve", "other")):
        certificates[user] = KEY.issue(user, A, "--write", prefix)
    assert wait_for(lambda: all(call(port, "status")[1].get("feature_level", {}).get("used", 0) >= 6
                                for port in (A, B)))


def check_strangers():
    lock = hold(A, "k1")
    check_status("a_malformed_id_is_refused", adopt(B, {**lock, "holding": "12"}), 400)
    check_status("a_wrong_secret_adopts_nothing", adopt(B, {**lock, "holding": "1" * 32}), 404)
    check_status("nor_does_another_certificate", adopt(B, lock, "bob"), 404)
    check_status("not_even_at_the_locks_member", adopt(A, lock, "bob"), 503)
    check_status("an_adoption_needs_the_right_to_lock", adopt(B, lock, "eve"), 403)
    check_status("an_adoption_grants_no_free_name", adopt(B, {**lock, "name": "k0"}), 404)
    check_status("another_certificate_releases_nothing",
                 call(B, "release", "bob", holding=lock["holding"], name="k1"), 404)
    suite.check("the_locks_member_only_renews", adopt(A, lock)[1].get("token") == lock["token"])


def check_ends():
    lock = hold(A, "k2")
    new = check_adopted("a_healthy_member_can_be_displaced", B, lock)
    check_status("a_release_with_the_name_takes_any_id",
                 call(A, "release", holding=lock["holding"], name="k2"), 200)
    suite.check("and_frees_the_name", hold(A, "k2", "bob")["token"] > new["token"])
    check_status("a_late_adoption_leaves_the_next_holder_alone", adopt(B, new), 404)

    for title, port, *words in (("a_forced_release", A, "unlock", "--force"),
                                ("a_forwarded_hand_over", B, "hand-over", "--to", "n2")):
        lock = hold(A, f"k_{title}")
        seen = [tool(port, *words, lock["name"]), adopt(B, lock), adopt(A, lock)]
        suite.check(f"no_adoption_undoes_{title}", [one[0] for one in seen] == [0, 404, 409], seen)

    lock = hold(A, "k3", "bob")
    assert tool(B, "user", "delete", "bob")[0] == 0
    check_status("a_revoked_certificate_adopts_nothing", adopt(B, lock, "bob"), 401)


def check_freeze():
    lock = hold(A, LONG_NAME)
    members.members[0].send_signal(signal.SIGSTOP)
    new = check_adopted("the_lock_of_a_frozen_member_is_adopted", B, lock)
    members.members[0].send_signal(signal.SIGCONT)
    suite.check("the_former_member_shows_the_adopter", wait_for(
        lambda: call(A, f"who?ask=1&name={LONG_NAME}")[1].get("token") == new["token"]))
    suite.check("the_log_has_the_adoption", wait_for(lambda: any(
        LONG_NAME in line and 'adopted for "ann"' in line for line in members.log(1).splitlines())))


def check_crash():
    lock, left = hold(A, "k4"), hold(A, "k5")
    members.members[0].kill()
    members.members[0].wait()
    seen = tool(B, "unlock", "--force", "k4")
    suite.check("a_dead_member_acknowledges_no_forced_release", seen[0] != 0, seen)
    new = check_adopted("the_lock_of_a_dead_member_is_adopted", B, lock)
    members.start(0)
    assert wait_for(lambda: tool(A, "user", "list")[0] == 0, 60)
    assert wait_for(lambda: all(one["self"] or one["connected"]
                                for one in call(A, "members")[1]["members"]))
    check_adopted("a_restarted_member_adopts", A, new)
    seen = tool(B, "unlock", "--force", "k5")
    suite.check("an_operator_is_not_told_that_an_adoptable_lock_is_free",
                "try again" in seen[2] or adopt(B, left)[0] == 404, seen)


def main():
    start()
    check_strangers()
    check_ends()
    check_freeze()
    check_crash()


cluster.play(main, suite, SCRATCH)
