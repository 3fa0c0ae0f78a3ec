#!/usr/bin/env python3
"""The renewals of python/tenure.py while no new connection gets an answer. The test plays the
member at the other end of a pair of sockets, and the clock stands still."""
import http.client
import json
import pathlib
import socket
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from python_uses import failure_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-renewals-"))
START = 100.0
suite = tap.Suite()


class Holder:
    """A claim with half of its second left. While it tries new connections, the `answers` arrive on
    its old one."""

    def __init__(self, name, *answers):
        self.answers = list(answers)
        tenure.now = lambda: START
        http.client.HTTPConnection.connect = self.time_out
        claim = tenure._LockClaim(tenure.Client("member.invalid:1"), {"name": name, "table": None},
                                  None, None)
        claim._id, claim._is_adoptable, claim._usual, claim._until = "a", True, 1.0, START + 0.5
        claim._connection.sock, self.member = socket.socketpair()
        self.claim = claim

    def answer(self, status, body):
        text = json.dumps(body)
        self.member.sendall(f"HTTP/1.1 {status} \r\nContent-Length: {len(text)}\r\n\r\n{text}"
                            .encode())

    def time_out(self):
        tenure.now = lambda: START + 0.25
        if self.answers:
            self.answer(*self.answers.pop(0))
        raise socket.timeout("timed out")


def renewed(valid_ms):
    return 200, {"valid_ms": valid_ms, "adoptable": True}


def a_late_answer_counts_from_its_request(name):
    holder = Holder(name, renewed(1000))
    assert holder.claim._renew() and holder.claim._until == START + 1
    holder.answer(*renewed(1000))
    assert holder.claim._renew() and holder.claim._until == START + 1.25


def a_member_with_little_time_is_asked_again(name):
    holder = Holder(name, renewed(1000))
    holder.answer(*renewed(400))
    assert holder.claim._renew() and holder.claim._until == START + 1.25


def a_late_end_is_obeyed(name):
    holder = Holder(name, (409, {"error": "ending", "message": "by an operator"}))
    assert failure_of(holder.claim._renew).code == "ending"


def main():
    python_uses.run(suite, [a_late_answer_counts_from_its_request,
                            a_member_with_little_time_is_asked_again,
                            a_late_end_is_obeyed], "renewal")


cluster.play(main, suite, SCRATCH)
