#!/usr/bin/env python3
"""A member that lags refuses nothing that another member has acknowledged.

The third member is frozen while the first one takes a change. Its request waits in its socket, so
it reads that together with the news of the change."""
# needs: bin/tenured
import http.client
import json
import pathlib
import signal
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from logins import Caller  # noqa: E402

ROUNDS = 5
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="current-members-"))
suite = tap.Suite()
servers = cluster.Cluster(3, lease="2s", scratch=SCRATCH)


def send(index, path, body=None):
    connection = http.client.HTTPConnection(servers.endpoint(index), timeout=cluster.PATIENCE)
    connection.request("GET" if body is None else "POST", path, body and json.dumps(body))
    return connection


def answer(connection):
    response = connection.getresponse()
    result = response.status, json.loads(response.read())
    connection.close()
    return result


def ask(index, path, body=None):
    return answer(send(index, path, body))


def must(path, body):
    status, reply = ask(0, path, body)
    if status != 200:
        raise RuntimeError(f"{path}: {reply}")
    return reply


def ask_lagging(change):
    """`change` returns the path and the body of the request for the lagging member."""
    cluster.freeze(servers.members[2])
    connection = send(2, *change())
    servers.members[2].send_signal(signal.SIGCONT)
    return answer(connection)


def announce(name):
    must("/v1/members/add", {"name": name, "address": "127.0.0.1:1"})


def await_three():
    if not cluster.wait_for(
            lambda: all(len(ask(i, "/v1/members")[1]["members"]) == 3 for i in range(3))):
        raise RuntimeError("the announced member does not leave")


def removal(number):
    announce(f"r{number}")
    return "/v1/members/remove", {"name": f"r{number}", "wait": True}


def cancellation(number):
    announce(f"c{number}")
    return "/v1/members/cancel", {"name": f"c{number}"}


def removal_by_etcd(number):
    announce(f"e{number}")
    members = must("/v3/cluster/member/list", {"linearizable": True})["members"]
    return "/v3/cluster/member/remove", {
        "ID": next(one["ID"] for one in members if one.get("name") == f"e{number}")}


def dissolution(number):
    must("/v1/groups/found", {"group": number, "members": "n1,n2"})
    return "/v1/groups/dissolve", {"group": number}


def listing(number):
    must("/v1/groups/found", {"group": 100 + number, "members": "n1,n2"})
    return (f"/v1/groups/members?limit=1&after={100 + number}",)


def check_lag():
    for change in (removal, cancellation, removal_by_etcd, dissolution, listing):
        wrong = []
        for number in range(1, ROUNDS + 1):
            status, reply = ask_lagging(lambda change=change, number=number: change(number))
            is_missing = change is listing and [
                one["group"] for one in reply.get("groups", [])] != [100 + number]
            if status == 404 or is_missing or (status != 200 and reply.get("error") != "busy"):
                wrong.append(reply)
                break
            await_three()
        suite.check(f"{change.__name__}: a member that lags does not refuse", not wrong, wrong)
        for one in ask(0, "/v1/members")[1]["members"][3:]:
            must("/v1/members/cancel", {"name": one["name"]})
        await_three()


def check_unknown_name():
    hand_over = "/v1/hand-over", {"name": "job", "to": "nobody"}
    for request in (hand_over, ("/v1/members/remove", {"name": "nobody"}),
                    ("/v3/cluster/member/remove", {"ID": "7"})):
        status, reply = ask(2, *request)
        suite.check(f"{request[0]}: an unknown member is refused for good",
                    status == 404 and "cause" not in reply, reply)
    for index in (0, 1):
        servers.members[index].kill()
    cluster.wait_for(lambda: sum(one["connected"] for one in
                                 ask(2, "/v1/members")[1]["members"]) == 1)
    reply = ask(2, *hand_over)[1]
    suite.check("without a quorum, the client is sent to another member",
                reply.get("cause") == "lagging", reply)


def main():
    servers.start_all().wait_ready()
    Caller(servers.client_ports[0]).must("kv/put", key="aw==")  # waits for the store's first leader
    check_lag()
    check_unknown_name()


cluster.play(main, suite, SCRATCH)
