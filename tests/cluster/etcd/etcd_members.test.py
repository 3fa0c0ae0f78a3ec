#!/usr/bin/env python3
"""The only member moves to another machine through etcd's API, and each answer is a fact when it
is given. tests/recipes/etcd_moves.recipe.py does the same with three hosts, and with etcd."""
# quiet
# timeout: 300
import concurrent.futures
import json
import pathlib
import sys
import tempfile
import time
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import growing  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="etcd-members-"))
SECONDS = 90
suite = tap.Suite()
world = growing.Growing(SCRATCH, "ab", "--lease", "1s")


def call(name, path, **body):
    """The answer. That of a refusal has a `message`."""
    url = f"http://127.0.0.1:{world.clients[name]}{path}"
    try:
        return json.load(urllib.request.urlopen(url, json.dumps(body).encode(), 30))
    except urllib.error.HTTPError as refusal:
        return json.load(refusal)
    except OSError as error:
        return {"message": str(error)}


def change(name, verb, **body):
    return call(name, f"/v3/cluster/member/{verb}", **body)


def settled(request, *results):
    """Repeats a request until it succeeds. After a timeout it may have been carried out: then
    its refusal is one of `results`."""
    has_timed_out = False

    def attempt():
        nonlocal has_timed_out
        message = request().get("message", "")
        has_timed_out = has_timed_out or "timed out" in message
        return not message or (has_timed_out and any(result in message for result in results))

    return wait_for(attempt, SECONDS)


def listed(name):
    return {one.get("name", ""): one for one in change(name, "list").get("members", [])}


def roles(name):
    members = (growing.ask(world.clients[name], "/v1/members") or {}).get("members", [])
    return {one["name"]: one["role"] for one in members}


def leader(name):
    return call(name, "/v3/maintenance/status").get("leader")


def early_claims(name):
    """What calls the member a voter while etcd's list, which is read later, has it as a learner."""
    early = set()
    end = time.monotonic() + SECONDS
    is_learner = True
    while is_learner and time.monotonic() < end:
        status = call(name, "/v3/maintenance/status")
        claims = {"members": roles(name).get(name) == "voter",
                  "status": "header" in status and not status.get("isLearner"),
                  "readyz": passes(name, "/readyz/non_learner")}
        entry = listed(name).get(name)
        is_learner = entry is None or entry.get("isLearner", False)
        early |= {what for what, holds in claims.items() if holds and entry and is_learner}
    return sorted(early)


def passes(name, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{world.clients[name]}{path}", timeout=30):
            return True
    except urllib.error.HTTPError:
        return False


def notes(name):
    """What `tenure members` prints below its table."""
    return cluster.run([cluster.TENURE, "members", "--endpoints",
                        f"127.0.0.1:{world.clients[name]}"])[2]


def a_learner_is_promoted():
    urls = [f"http://127.0.0.1:{world.peers['b']}"]
    settled(lambda: change("a", "add", peerURLs=urls, isLearner=True), "already exists")
    new = listed("a")[""]["ID"]
    said = change("a", "promote", ID=new)
    suite.check("a_learner_that_has_not_started_is_not_promoted", "in sync" in str(said), said)
    suite.check("the_log_has_the_reason", wait_for(
        lambda: f"127.0.0.1:{world.peers['b']} is refused: it has not started" in world.log("a")),
        world.logs())
    suite.check("tenure_members_shows_it",
                f"a learner is announced at 127.0.0.1:{world.peers['b']}" in notes("a"), notes("a"))
    said = change("a", "update", ID=new, peerURLs=["http://127.0.0.1:1"])
    suite.check("nor_does_it_get_another_address", "not started yet" in str(said), said)
    world.start("b")
    suite.check("it_becomes_healthy_without_a_vote",
                wait_for(lambda: growing.ask(world.clients["b"], "/health"), SECONDS) and
                wait_for(lambda: roles("a") == {"a": "voter", "b": "learner"}), world.logs())
    suite.check("tenure_members_says_that_it_waits_for_promote", wait_for(
        lambda: "etcdctl member promote" in notes("a") and "announced" not in notes("a"), SECONDS),
        notes("a"))
    said = call("a", "/v3/maintenance/transfer-leadership", targetID=new)
    suite.check("a_learner_does_not_lead", "transferee" in str(said) or "leader" in str(said), said)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        early = pool.submit(early_claims, "b")
        suite.check("promote_succeeds", settled(lambda: change("a", "promote", ID=new),
                                                "only promote a learner member"), world.logs())
    suite.check("Z5_probes_and_lists_agree_on_its_vote", not early.result(), early.result())
    suite.check("then_it_is_the_second_voter", roles("a") == {"a": "voter", "b": "voter"})
    return new


def the_first_member_is_replaced(new):
    old = listed("a")["a"]["ID"]
    suite.check("move_leader_succeeds_when_the_target_leads", wait_for(
        lambda: leader("a") == new or ("message" not in call(
            "a", "/v3/maintenance/transfer-leadership", targetID=new) and leader("a") == new),
        SECONDS), world.logs())
    moved = f"http://localhost:{world.peers['b']}"
    suite.check("update_changes_the_address",
                settled(lambda: change("b", "update", ID=new, peerURLs=[moved])) and
                listed("b")["b"]["peerURLs"] == [moved], listed("b"))
    suite.check("remove_succeeds", settled(lambda: change("b", "remove", ID=old), "not found"),
                world.logs())
    suite.check("then_the_member_is_gone", roles("b") == {"b": "voter"}, roles("b"))
    suite.check("under_the_name_etcd_it_ends_with_status_0", world.running["a"].wait(SECONDS) == 0)
    world.kill("a", "b")
    world.start("b")
    suite.check("the_other_one_goes_on_alone", wait_for(lambda: world.puts("b"), SECONDS),
                world.logs())
    suite.check("it_keeps_the_given_address", listed("b")["b"]["peerURLs"] == [moved], listed("b"))


def main():
    world.found()
    (SCRATCH / "etcd").symlink_to(cluster.TENURED)
    world.start("a", program=str(SCRATCH / "etcd"))
    suite.check("the_first_member_serves", wait_for(lambda: world.puts("a"), SECONDS))
    the_first_member_is_replaced(a_learner_is_promoted())


cluster.play(main, suite, SCRATCH)
