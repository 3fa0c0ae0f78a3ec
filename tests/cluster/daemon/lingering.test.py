#!/usr/bin/env python3
"""What a member that stops does with its clients' connections, and how tenure bench goes on."""
# needs: program_tenured program_tenure
import http.client
import json
import pathlib
import socket
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lingering-"))
LINGER = 0.5  # TN_LINGER_NS
PUT = json.dumps({"key": "bGF0ZQ==", "value": "eA=="})
HTTP2 = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
GOAWAY_BEFORE_ANY_STREAM = bytes([0, 0, 8, 7, 0]) + bytes(12)
WITNESS = 2
suite = tap.Suite()


def tool(members, *words):
    return cluster.run([cluster.TENURE, *words, "--endpoints", members.endpoints])


def start(members, index):
    members.start(index, *(["--witness"] if index == WITNESS else
                           ["--audit-log", SCRATCH / f"audit{index}"]))


def probed(port):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=cluster.PATIENCE)
    connection.request("GET", "/version")
    connection.getresponse().read()
    return connection


def answer_of(connection):
    answer = connection.getresponse()
    return answer.status, answer.getheader("Connection"), json.load(answer).get("cause")


def listens(port):
    with socket.socket() as one:
        return one.connect_ex(("127.0.0.1", port)) == 0


def use_while_stopping(members, index):
    """What the clients see. None: this machine has delayed them for longer than a member waits."""
    port = members.client_ports[index]
    idle = probed(port)
    time.sleep(LINGER)
    began = cluster.now()
    with socket.create_connection(("127.0.0.1", port), cluster.PATIENCE) as new:
        write, own, half, silent = (probed(port) for _ in range(4))
        half.request("POST", "/v3/kv/put", PUT[:5], {"Content-Length": len(PUT)})
        members.members[index].terminate()
        seen = {"idle": idle.sock.recv(1), "listens": listens(port)}
        try:
            write.request("POST", "/v3/kv/put", PUT)
            own.request("POST", "/v1/members/remove", '{"name": "n1"}')
            half.send(PUT[5:].encode())
            new.sendall(HTTP2)
            seen.update(write=answer_of(write), own=answer_of(own), half=answer_of(half))
            was_in_time = cluster.now() - began < LINGER
            seen["http2"] = new.recv(4096)
        except ConnectionError as error:
            seen["error"] = error
            was_in_time = cluster.now() - began < LINGER
        seen["status"] = members.members[index].wait(cluster.PATIENCE)
    for connection in (idle, write, own, half, silent):
        connection.close()
    return seen if was_in_time else None


def stop(members, index, role):
    for _ in range(10):
        seen = use_while_stopping(members, index)
        start(members, index)
        members.wait_ready()
        if seen:
            break
    else:
        suite.skip(role, "this machine is too slow")
        return
    refusal = (503, "close", "stopping")
    suite.check(f"{role}: the_listener_and_an_idle_connection_close_first",
                seen["idle"] == b"" and not seen["listens"], seen)
    for name in ("write", "own", "half"):
        suite.check(f"{role}: a_late_request_is_refused_with_a_cause: {name}",
                    seen.get(name) == refusal, seen)
    suite.check(f"{role}: a_client_that_stays_silent_does_not_hold_the_stop", seen["status"] == 0)
    if role != "witness":  # it is mute
        suite.check(f"{role}: http2_gets_goaway",
                    GOAWAY_BEFORE_ANY_STREAM in seen.get("http2", b""), seen)


def bench(members, operation, *flags):
    run = cluster.start([cluster.TENURE, "bench", operation, "--clients", "4", "--rate", "100",
                         "--count", "300", "--json", "--timeout", "30s", *flags, "--endpoints",
                         members.endpoints], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert cluster.wait_for(lambda: tool(members, "get", "tenure-bench/", "--prefix")[1])
    members.members[1].terminate()
    out, err = run.communicate(timeout=3 * cluster.PATIENCE)
    result = cluster.last_object(out)
    suite.check(f"bench_{operation}_goes_on_at_another_member", run.returncode == 0
                and (result["requests"], result["failed"]) == (300, 0), out + err)
    members.members[1].wait(cluster.PATIENCE)
    start(members, 1)
    members.wait_ready()


def bench_kubernetes(members):
    """The first member also has the leases, the compactions and the lists."""
    run = cluster.start([cluster.TENURE, "bench", "kubernetes", "--factor", "0.05", "--duration",
                         "4s", "--json", "--timeout", "30s", "--endpoints", members.endpoints],
                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert cluster.wait_for(lambda: tool(members, "get", "tenure-bench/events/", "--prefix",
                                         "--keys-only")[1])
    members.members[0].terminate()
    out, err = run.communicate(timeout=3 * cluster.PATIENCE)
    result = cluster.last_object(out)
    suite.check("bench_kubernetes_goes_on_at_another_member", run.returncode == 0
                and (result["failed"], result["events"]) == (0, 3 * result["writes"]), out + err)


def main():
    members = cluster.Cluster(3, scratch=SCRATCH)
    for index in range(3):
        start(members, index)
    members.wait_ready()
    stop(members, 1, "voter")
    stop(members, WITNESS, "witness")
    found = tool(members, "get", "late", "--prefix")
    suite.check("no_refused_write_was_done", found[:2] == (0, ""), found)
    bench(members, "txn")
    bench(members, "watch", "--watchers", "6")
    bench_kubernetes(members)


cluster.play(main, suite, SCRATCH)
