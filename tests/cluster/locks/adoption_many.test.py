#!/usr/bin/env python3
"""A member with 10,000 locks crashes, and one other member adopts all, with the default lease."""
# timeout: 180
import json
import os
import pathlib
import socket
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from lock_calls import call, level  # noqa: E402

LOCKS, CONNECTIONS = 10000, 200
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="adoption-many-"))
suite = tap.Suite()


def post_all(port, route, bodies):
    """Sends one request on each connection at a time. Each answer gets the time of its arrival,
    and the end of the time that it grants. http.client would take longer than the members do."""
    streams = [socket.create_connection(("127.0.0.1", port), cluster.PATIENCE).makefile("rwb")
               for _ in range(CONNECTIONS)]
    answers, began = [], cluster.now()
    for first in range(0, len(bodies), CONNECTIONS):
        sent = cluster.now()
        for stream, body in zip(streams, map(json.dumps, bodies[first:first + CONNECTIONS])):
            stream.write(f"POST /v1/{route} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                         f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            stream.flush()
        for stream in streams:
            answer = json.loads(next(line for line in stream if line.startswith(b"{")))
            assert "holding" in answer, (len(answers), f"{cluster.now() - began:.1f} s", answer)
            answers.append({**answer, "got": cluster.now(),
                            "until": sent + answer["valid_ms"] / 1000})
    return answers


def processor_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def main():
    members = cluster.Cluster(3, None, scratch=SCRATCH).start_all()
    members.wait_ready()
    first, second, third = members.client_ports
    assert cluster.wait_for(lambda: all(level(port) >= 6 for port in members.client_ports))
    wishes = [{"name": f"job{i}", "ttl_ms": 600000} for i in range(LOCKS)]
    locks = post_all(first, "acquire", wishes)
    locks = post_all(first, "renew", [{"holding": lock["holding"]} for lock in locks])
    members.members[0].kill()
    crashed, before = cluster.now(), processor_seconds(members.members[1])
    adopted = post_all(second, "acquire",
                       [{**wish, "adopt": lock["holding"]} for wish, lock in zip(wishes, locks)])
    left = min(old["until"] - new["got"] for old, new in zip(locks, adopted))
    print(f"# adopted in {cluster.now() - crashed:.2f} s; each had at least {left:.2f} s left")
    print(f"# the adopter's processor time: {processor_seconds(members.members[1]) - before:.2f} s")
    suite.check("each_lock_is_adopted_before_its_time_is_over", left > 0, left)
    suite.check("no_other_client_gets_one", call(third, "acquire", name="job0")[0] == 409)


cluster.play(main, suite, SCRATCH)
