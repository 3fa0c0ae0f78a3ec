#!/usr/bin/env python3
"""The requests by which the API server of Kubernetes uses the store.

`make kubernetes` runs the API server itself. This test needs only tenured.
"""
import base64
import json
import pathlib
import sys
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import tap  # noqa: E402
from cluster import PATIENCE, Cluster, play  # noqa: E402
from etcd_servers import ask  # noqa: E402

PODS, PODS_END = "/registry/pods/", "/registry/pods0"
suite = tap.Suite()
member = Cluster(1)


def encode(text):
    return base64.b64encode(text.encode()).decode()


def call(path, **body):
    return json.loads(ask(f"http://{member.endpoint(0)}/v3/{path}", body)[1])


def revision_of(answer):
    return int(answer["header"]["revision"])


def pairs(answer):
    return [(base64.b64decode(kv["key"]).decode()[len(PODS):],
             base64.b64decode(kv["value"]).decode()) for kv in answer.get("kvs", [])]


def change(key, known, action):
    """Changes a key if its last change was at the revision `known`, else reads it. 0: no key."""
    return call("kv/txn", compare=[{"key": encode(key), "target": "MOD", "result": "EQUAL",
                                    "mod_revision": str(known)}],
                success=[action], failure=[{"request_range": {"key": encode(key)}}])


def put(key, value, **more):
    return {"request_put": {"key": encode(key), "value": encode(value), **more}}


def delete(key):
    return {"request_delete_range": {"key": encode(key)}}


def page(after, revision):
    return call("kv/range", key=encode(PODS + after), range_end=encode(PODS_END), limit="2",
                revision=str(revision))


def test_changes():
    created = change(PODS + "a", 0, put(PODS + "a", "1"))
    again = change(PODS + "a", 0, put(PODS + "a", "2"))
    found = again["responses"][0]["response_range"]
    suite.check("an_object_is_created_once", created.get("succeeded") and
                not again.get("succeeded") and pairs(found) == [("a", "1")], again)
    known = revision_of(created)
    outcomes = [change(PODS + "a", known, action).get("succeeded", False)
                for action in (put(PODS + "a", "3"), put(PODS + "a", "4"), delete(PODS + "a"))]
    suite.check("one_change_is_made_for_one_revision", outcomes == [True, False, False], outcomes)


def test_pages():
    """Returns the revision of the pages."""
    for name in "bcde":
        change(PODS + name, 0, put(PODS + name, "1"))
    first = page("", 0)
    pinned = revision_of(first)
    call("kv/deleterange", key=encode(PODS + "c"))
    call("kv/put", key=encode(PODS + "d"), value=encode("2"))
    second, third = page("b\0", pinned), page("d\0", pinned)
    seen = pairs(first) + pairs(second) + pairs(third)
    suite.check("all_pages_show_the_revision_of_the_first",
                seen == [("a", "3"), ("b", "1"), ("c", "1"), ("d", "1"), ("e", "1")], seen)
    rest = [(one.get("more", False), one.get("count")) for one in (first, second, third)]
    suite.check("each_page_counts_what_is_left", rest == [(True, "5"), (True, "3"), (False, "1")],
                rest)
    return pinned


def watch(start, *others):
    """Begins to watch all pods; yields the responses."""
    create = {"create_request": {"key": encode(PODS), "range_end": encode(PODS_END),
                                 "start_revision": str(start), "prev_kv": True,
                                 "progress_notify": True}}
    body = "".join(json.dumps(one) for one in (create, *others)).encode()
    with urllib.request.urlopen(urllib.request.Request(
            f"http://{member.endpoint(0)}/v3/watch", body), timeout=PATIENCE) as answer:
        for line in answer:
            yield json.loads(line)["result"]


def test_watch(pinned):
    """The API server trusts that after the answer about progress no older event comes."""
    events = []
    for response in watch(pinned + 1, {"progress_request": {}}):
        events += response.get("events", [])
        if not response.get("created") and "events" not in response:
            break
    seen = [(event.get("type", "PUT"), *pairs({"kvs": [event["prev_kv"]]})) for event in events]
    suite.check("a_watch_begins_after_the_pages",
                seen == [("DELETE", ("c", "1")), ("PUT", ("d", "1"))], seen)
    suite.check("progress_is_reported_after_all_events",
                response.get("watch_id") == "-1" and revision_of(response) == pinned + 2, response)


def test_events():
    lease = call("lease/grant", TTL="3600")["ID"]
    for name in "xy":
        change(PODS + name, 0, put(PODS + name, "1", lease=lease))
    held = pairs(page("x", 0))
    call("lease/revoke", ID=lease)
    left = pairs(page("x", 0))
    suite.check("objects_that_share_a_lease_end_with_it", (len(held), len(left)) == (2, 0),
                (held, left))


def compact_once(turn, revision):
    """Of several API servers, one compacts in each turn. The version of a key counts the turns."""
    key = encode("compact_rev_key")
    return call("kv/txn", compare=[{"key": key, "target": "VERSION", "result": "EQUAL",
                                    "version": str(turn)}],
                success=[put("compact_rev_key", str(revision))],
                failure=[{"request_range": {"key": key}}])


def test_compaction(pinned):
    winner, loser = compact_once(0, pinned + 1), compact_once(0, pinned + 1)
    found = loser["responses"][0]["response_range"]["kvs"][0]
    suite.check("one_of_two_api_servers_compacts",
                winner.get("succeeded") and not loser.get("succeeded") and
                found["version"] == "1" and found["value"] == encode(str(pinned + 1)), loser)
    call("kv/compaction", revision=str(pinned + 1))
    late = page("b\0", pinned)
    suite.check("a_page_of_a_compacted_revision_is_refused",
                late.get("code") == 11 and "has been compacted" in late["message"], late)
    ended = next(one for one in watch(pinned) if one.get("canceled") or "events" in one)
    suite.check("a_watch_from_there_is_ended", ended.get("compact_revision") == str(pinned + 1),
                ended)


def main():
    member.start_all().wait_ready()
    test_changes()
    pinned = test_pages()
    test_watch(pinned)
    test_events()
    test_compaction(pinned)


if __name__ == "__main__":
    play(main, suite, member.folder)
