#!/usr/bin/env python3
"""Lock names of more than 64 bytes, at each route of the HTTP API (api.md#long-names)."""
import hashlib
import http.client
import json
import pathlib
import sys
import tempfile
import urllib.parse

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, Cluster, play, run, wait_for  # noqa: E402

FOLDER = "tenants/6f1c2a34-9b1d-4e0a-8c55-0d7e3f6a1b22/jobs/" + "é" * 480 + "/"
NAME = FOLDER + "a" * 13  # 1024 bytes
SIBLING = FOLDER + "a" * 12 + "b"
WAIT_MS = int(PATIENCE * 1000)

suite = tap.Suite()
scratch = tempfile.mkdtemp(prefix="long-names-")
cluster = Cluster(3, scratch=scratch)


def abbreviation(name):
    return f"{name[:31]}...{hashlib.sha256(name.encode()).hexdigest()}"


def send(member, path, fields):
    connection = http.client.HTTPConnection(cluster.endpoint(member), timeout=PATIENCE)
    if path in ("who", "leases", "watch"):
        connection.request("GET", f"/v1/{path}?{urllib.parse.urlencode(fields)}")
    else:
        connection.request("POST", f"/v1/{path}", json.dumps(fields))
    return connection.getresponse()


def call(member, path, **fields):
    with send(member, path, fields) as response:
        return {"status": response.status, **json.load(response)}


def hold(member, name, **fields):
    return call(member, "acquire", name=name, wait_ms=WAIT_MS, ttl_ms=WAIT_MS, **fields)


def next_event(stream, *kinds):
    return next(line for line in map(json.loads, stream) if line.get("event") in kinds)


def watch(member, **fields):
    stream = send(member, "watch", fields)
    next_event(stream, "synced")
    return stream


def listed(member, **fields):
    page, names = {"next": "0"}, []
    while "next" in page:
        page = call(member, "leases", after=page["next"], limit=1000, **fields)
        names += [lock["name"] for lock in page["leases"] if lock["state"] != "free"]
    return sorted(names)


def check_locking():
    by_name, by_prefix = watch(1, name=SIBLING), watch(2, prefix=FOLDER + "a" * 12 + "b")
    first, second = hold(0, NAME), hold(0, SIBLING)
    suite.check("names_that_differ_in_the_last_byte_are_two_locks",
                (first.get("name"), second.get("name")) == (NAME, SIBLING), f"{first} {second}")
    names = [next_event(stream, "learned")["name"] for stream in (by_name, by_prefix)]
    suite.check("watchers_at_other_members_get_their_name_alone", names == [SIBLING] * 2, names)
    refused = call(1, "acquire", name=NAME)
    suite.check("another_member_refuses_a_held_name_and_names_it",
                refused["error"] == "held" and
                f'"{NAME}" is locked through member n1.' in refused["message"] and
                refused["message"].endswith("wait for it."), refused)
    renewed = call(0, "renew", holding=first["holding"])
    suite.check("a_renewal_has_the_name", renewed["name"] == NAME, renewed)
    escaped = ['"' * 1024, "\\" * 1024, "é" * 512, "😀" * 256]
    grants = [hold(0, name) for name in escaped]
    suite.check("a_grant_has_a_name_that_needs_the_most_escapes",
                [grant.get("name") for grant in grants] == escaped and
                all(call(0, "release", holding=grant["holding"])["released"] for grant in grants),
                grants)
    suite.check("each_member_lists_whole_names_by_a_long_prefix",
                all(listed(member, prefix=FOLDER) == [NAME, SIBLING] and
                    listed(member, prefix=FOLDER + "b") == [] for member in range(3)))
    shown = call(0, "who", name=abbreviation(NAME))
    suite.check("who_and_leases_accept_the_abbreviation",
                (shown["name"], shown["state"]) == (NAME, "owned") and
                listed(0, prefix=abbreviation(NAME)) == [NAME], shown)
    errors = [call(0, "acquire", name=name).get("error") for name in (
        NAME + "a", NAME[:31] + "\x1f" + "a" * 32, abbreviation(NAME), "log/" + "a" * 100)]
    suite.check("too_long_forged_and_reserved_names_are_refused",
                errors == ["bad_request", "bad_request", "reserved", "reserved"], errors)
    told = [call(0, "acquire", name="é\u2764\ufe0f")["message"],
            run([TENURE, "lock", "ab\u200c", "--endpoints", cluster.endpoint(0), "--", "true"])[2]]
    suite.check("an_invisible_character_is_named",
                "U+FE0F as character 3" in told[0] and "U+200C as character 3" in told[1], told)
    answers = [call(0, "hand-over", name=NAME, to="n2")["status"],
               call(0, "force-release", name=abbreviation(SIBLING))["status"],
               *(call(0, "renew", holding=lock["holding"])["error"] for lock in (first, second)),
               *(call(0, "release", holding=lock["holding"])["status"] for lock in (first, second))]
    suite.check("an_operator_ends_them", answers == [202, 202, "ending", "ending", 200, 200],
                answers)
    suite.check("the_log_has_the_abbreviation_of_a_very_long_name", wait_for(
        lambda: f'lock "{abbreviation(NAME)}" of table names: released by' in cluster.log(0)))


def check_restart():
    """n3 misses the name of a lock that n2 grants. The lock of n3 moves when n3 stops."""
    moving, request_id = FOLDER + "moving", "0123456789abcdef"
    old = hold(2, moving, request_id=request_id)
    cluster.members[2].terminate()
    cluster.members[2].wait()
    new = wait_for(lambda: [lock for member in (0, 1) for lock in [
        call(member, "acquire", name=moving, request_id=request_id)] if lock["status"] == 200])
    suite.check("a_lock_moves_with_its_name",
                new and new[0]["name"] == moving and new[0]["token"] > old["token"], new)
    missed = FOLDER + "missed"
    hold(1, missed)
    cluster.start(2)
    cluster.wait_ready()
    suite.check("a_member_without_the_name_lists_the_abbreviation_for_a_long_prefix",
                wait_for(lambda: abbreviation(missed) in listed(2, prefix=missed)) and
                listed(2, prefix="tenants/7") == [])
    names = (line.get("name") for line in map(json.loads, send(2, "watch", {"prefix": missed})))
    suite.check("and_its_watchers_get_it", abbreviation(missed) in names)
    suite.check("the_owner_sends_the_name_when_asked",
                wait_for(lambda: listed(2, prefix=missed, ask=1) == [missed]))


def check_many():
    """More names are used than the number of unused names that a member keeps
    (TN_LONG_NAMES_KEPT)."""
    held = sorted(f"many/{FOLDER}{i}" for i in range(100))
    for name in held:
        hold(0, name)
    watched, unused = FOLDER + "watched", FOLDER + "unused"
    stream = watch(0, name=watched)
    call(0, "who", name=unused)
    for i in range(1500):
        call(0, "who", name=f"{FOLDER}{i}")
    suite.check("names_in_use_stay_and_fill_several_pages", listed(0, prefix="many/") == held and
                "next" in call(0, "leases", prefix="many/", limit=1000))
    shown = [call(0, "who", name=abbreviation(name))["name"] for name in (watched, unused)]
    suite.check("a_watched_name_stays_and_an_unused_one_is_freed",
                shown == [watched, abbreviation(unused)], shown)
    stream.close()


def main():
    cluster.start_all().wait_ready()
    check_locking()
    check_restart()
    check_many()


play(main, suite, scratch)
