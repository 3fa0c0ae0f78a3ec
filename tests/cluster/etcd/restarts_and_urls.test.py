#!/usr/bin/env python3
"""Two of etcd's options across restarts: auto-compaction, and several advertised client URLs."""
import contextlib
import http.client
import json
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402

suite = tap.Suite()
folder = pathlib.Path(tempfile.mkdtemp(prefix="restarts-"))


def call(endpoint, path, **request):
    """The answer; empty if there is none."""
    connection = http.client.HTTPConnection(endpoint, timeout=cluster.PATIENCE)
    with contextlib.closing(connection), contextlib.suppress(OSError):
        connection.request("POST", f"/v3/{path}", json.dumps(request))
        return json.load(connection.getresponse())
    return {}


def test_compaction():
    """Each run is shorter than the retention."""
    server = cluster.Cluster(1, scratch=tempfile.mkdtemp(dir=folder),
                             flags=["--auto-compaction-retention", "2s"])

    def run_compacts():
        server.start(0)
        wait_for(lambda: "header" in call(server.endpoints, "kv/put", key="YQ=="))
        is_compacted = wait_for(lambda: "compacted" in str(
            call(server.endpoints, "kv/range", key="YQ==", revision=1)), 1.2)
        cluster.stop_all()
        return is_compacted

    suite.check("a_member_that_restarts_often_compacts", any(run_compacts() for _ in range(20)))


def test_client_urls():
    members = cluster.Cluster(3, scratch=tempfile.mkdtemp(dir=folder))
    urls = {name: [f"http://{name}.example:1", f"http://{members.endpoint(index)}"]
            for index, name in enumerate(members.names)}

    def lists(count):
        answers = [call(members.endpoint(index), "cluster/member/list") for index in range(count)]
        return [{one["name"]: one.get("clientURLs") for one in answer.get("members", ())}
                for answer in answers]

    def start_and_check(name, count):
        for index in range(count):
            members.start(index, "--advertise-client-urls",
                          ",".join(reversed(urls[members.names[index]])))
        suite.check(name, wait_for(lambda: lists(count) == [urls] * count), lists(count))
        cluster.stop_all()

    start_and_check("each_member_lists_all_urls_with_loopback_last", 3)
    urls["n1"].pop()
    start_and_check("also_after_a_change_and_of_a_member_that_is_down", 2)


def main():
    test_compaction()
    test_client_urls()


cluster.play(main, suite, folder)
