#!/usr/bin/env python3
"""A learner of etcd's MemberAdd that is removed right after it has joined leaves nothing behind."""
import http.client
import json
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run, wait_for  # noqa: E402

ROUNDS = 8
members = cluster.Cluster(3)
suite = tap.Suite()
peer_port, client_port = cluster.free_ports(2)
URL = f"http://127.0.0.1:{peer_port}"


def call(method, **request):
    connection = http.client.HTTPConnection(members.endpoint(0), timeout=cluster.PATIENCE)
    connection.request("POST", f"/v3/cluster/member/{method}", json.dumps(request))
    answer = json.load(connection.getresponse())
    connection.close()
    return answer


def listed():
    return [one for one in call("list", linearizable=True)["members"] if URL in one["peerURLs"]]


def join_and_leave(name):
    """Returns what the cluster lists at the learner's address after the removal."""
    added = call("add", peerURLs=[URL], isLearner=True)
    assert "member" in added, added
    peers = [f"{other}=http://127.0.0.1:{port}"
             for other, port in zip(members.names, members.peer_ports, strict=True)]
    with open(members.folder / f"{name}.log", "a") as log:
        learner = cluster.start([TENURED, "--name", name, "--data-dir", members.folder / name,
                                 *members.flags, "--listen-client", f"127.0.0.1:{client_port}",
                                 "--initial-cluster", ",".join([*peers, f"{name}={URL}"]),
                                 "--initial-cluster-state", "existing"], stderr=log)
    assert wait_for(lambda: listed()[0].get("name") == name), listed()
    removed = call("remove", ID=added["member"]["ID"])
    assert "members" in removed, removed
    learner.kill()
    learner.wait()
    return listed()


def main():
    members.start_all().wait_ready()
    assert run([TENURE, "put", "key", "1", "--endpoints", members.endpoints])[0] == 0
    for number in range(ROUNDS):
        left = join_and_leave(f"learner{number}")
        if not suite.check(f"removal {number + 1} frees the address", left == [], left):
            return


cluster.play(main, suite, members.folder)
