#!/usr/bin/env python3
"""How the probes, the status and the metrics of tenured report a damaged log.

One member cannot repair its log while the others are down. Later two members are repaired in turn,
and the store survives a restart of all three.
"""
import base64
import json
import os
import pathlib
import sys
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

suite = tap.Suite()
members = cluster.Cluster(3)
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(index, path, body=None):
    """The HTTP status and body of the response. The status is 0 if there is no response."""
    try:
        with direct.open(f"http://{members.endpoint(index)}{path}", body, timeout=5) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()
    except OSError:
        return 0, ""


def put(index, value):
    body = json.dumps({"key": "ZGlzaw==", "value": base64.b64encode(value).decode()}).encode()
    return wait_for(lambda: ask(index, "/v3/kv/put", body)[0] == 200)


def stop(*indexes):
    for index in indexes:
        members.members[index].terminate()
    for index in indexes:
        members.members[index].wait(cluster.PATIENCE)


def rot(index, value):
    """Flips a bit of the value in the member's log. Returns False if the log lacks the value."""
    for path in sorted((members.folder / members.names[index]).glob("*.wal")):
        place = path.read_bytes().find(value)
        if place >= 0:
            with open(path, "r+b") as segment:
                os.pwrite(segment.fileno(), bytes([value[0] ^ 8]), place)
            return True
    return False


def main():
    members.start_all().wait_ready()
    written = [put(index, b"first") for index in range(3)]
    written += [put(number % 3, b"grain-%d." % number) for number in range(40)]
    stop(0, 1, 2)
    suite.check("the_log_has_a_value_to_spoil", all(written) and rot(1, b"grain-3."))

    members.start(1)
    suite.check("readyz_names_the_damage",
                wait_for(lambda: "the log is damaged" in ask(1, "/readyz")[1]), ask(1, "/readyz"))
    suite.check("the_metric_shows_it", "\ntenure_disk_fault 1\n" in ask(1, "/metrics")[1])
    suite.check("the_member_is_alive", ask(1, "/livez")[0] == 200)
    members.start(0)
    members.start(2)

    for index in (1, 2):
        if index == 2:
            stop(2)
            suite.check("the_second_log_has_a_value_to_spoil", rot(2, b"grain-9."))
            members.start(2)
        is_ready = wait_for(lambda at=index: ask(at, "/readyz")[0] == 200)
        suite.check(f"member_{index}_is_ready_only_with_its_repair_on_the_disk",
                    is_ready and "log is repaired" in members.log(index), members.log(index))
    suite.check("the_metric_falls", "\ntenure_disk_fault 0\n" in ask(1, "/metrics")[1])

    stop(0, 1, 2)
    members.start_all()
    suite.check("the_store_outlasts_a_restart_of_all", put(0, b"last"))
    counts = [members.log(index).count("the log is damaged") for index in range(3)]
    suite.check("only_the_flags_of_etcd_bring_its_lines", "ready to serve" not in members.log(0))
    suite.check("no_repaired_log_is_damaged_again", counts == [0, 1, 1], counts)


cluster.play(main, suite, members.folder)
