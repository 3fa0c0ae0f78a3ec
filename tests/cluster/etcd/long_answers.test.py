#!/usr/bin/env python3
"""Writes with large responses, at a follower. Their clients read slowly while the store changes."""
import http.client
import json
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="long-answers-"))
KEYS = 12
VALUE = text("v" * 100_000)
ALL = {"key": text("k"), "range_end": text("l")}
suite = tap.Suite()


def begin(port, path, **body):
    """Returns the answer, with its body unread."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    connection.request("POST", f"/v3/{path}", json.dumps(body))
    return connection.getresponse()


def ask(port, path, **body):
    return json.load(begin(port, path, **body))


def must(port, path, **body):
    answer = ask(port, path, **body)
    if "header" not in answer:
        raise RuntimeError(f"{path} has failed: {answer}")
    return answer


def key(number):
    return text(f"k{number:02}")


def fill(port):
    for number in range(KEYS):
        must(port, "kv/put", key=key(number), value=VALUE)


def execute(port, path, **body):
    """Fills the store and begins the command."""
    fill(port)
    return begin(port, path, **body)


def forget_all(port):
    revision = must(port, "kv/deleterange", **ALL)["header"]["revision"]
    ask(port, "kv/compaction", revision=revision)


def keys_of(pairs):
    """The keys of those pairs whose value is complete."""
    return [pair["key"] for pair in pairs if pair.get("value") == VALUE]


def main():
    # A leader change may lose a response, so the election timeout is long enough for a busy
    # machine.
    three = cluster.Cluster(3, flags=("--election-timeout", "8000"), scratch=SCRATCH)
    three.start_all().wait_ready()
    for port in three.client_ports:
        cluster.wait_for(lambda: "header" in ask(port, "kv/put", key=key(0)))
    states = {port: must(port, "maintenance/status") for port in three.client_ports}
    follower, other = [port for port, state in states.items()
                       if state.get("leader") != state["header"]["member_id"]][:2]
    keys = [key(number) for number in range(KEYS)]

    inner = [{"request_delete_range": {"key": key(0), "range_end": key(2), "prev_kv": True}},
             {"request_delete_range": {"key": text("none"), "prev_kv": True}},
             {"request_put": {"key": key(2), "prev_kv": True}}]
    reads = [{"request_range": ALL}] * 60
    slow = execute(follower, "kv/txn",
                   success=[*reads, {"request_txn": {"success": inner}}, reads[0]])
    first = slow.read(1000)
    forget_all(other)
    suite.check("others_are_served_meanwhile", "count" not in must(follower, "kv/range", **ALL))
    answer = json.loads(first + slow.read())
    suite.check("a_transaction_that_writes_reads_more_than_64_mib", "responses" in answer,
                answer.get("message"))
    *before, changes, after = answer["responses"]
    deletion, nothing, put = changes["response_txn"]["responses"]
    suite.check("its_ranges_see_the_changes_before_them",
                [keys_of(one["response_range"]["kvs"]) for one in (*before, after)]
                == [keys] * 60 + [keys[3:]])
    suite.check("its_changes_have_the_former_pairs",
                keys_of(deletion["response_delete_range"]["prev_kvs"]) == keys[:2]
                and list(nothing["response_delete_range"]) == ["header"]
                and keys_of([put["response_put"]["prev_kv"]]) == [keys[2]])

    answer = json.load(execute(follower, "kv/deleterange", **ALL, prev_kv=True))
    suite.check("a_deletion_has_all_its_pairs",
                answer["deleted"] == str(KEYS) and keys_of(answer["prev_kvs"]) == keys)

    unread = execute(follower, "kv/txn", success=[inner[2], *reads])
    member = three.members[three.client_ports.index(follower)]
    member.terminate()
    suite.check("a_member_stops_in_the_middle_of_an_answer",
                unread.status == 200 and member.wait(cluster.PATIENCE) == 0)


cluster.play(main, suite, SCRATCH)
