#!/usr/bin/env python3
"""A burst of TLS handshakes does not delay the requests on connections that are open."""
import contextlib
import pathlib
import select
import signal
import socket
import ssl
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="handshakes-"))
(PORT,) = cluster.free_ports(1)
HANDSHAKES = 200
REQUESTS = 20
REQUEST = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"
suite = tap.Suite()


def connect():
    return socket.create_connection(("127.0.0.1", PORT), PATIENCE)


def open_connection(context):
    with contextlib.suppress(ConnectionRefusedError):
        connection = context.wrap_socket(connect(), server_hostname="127.0.0.1")
        connection.sendall(REQUEST)
        if connection.recv(4096).startswith(b"HTTP/1.1 200"):
            return connection
    return None


def client_hello(context):
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="127.0.0.1").do_handshake()
    return outgoing.read()


def is_stopped(process):
    return all(task.read_text().rsplit(") ", 1)[1][0] == "T"
               for task in pathlib.Path(f"/proc/{process.pid}/task").glob("*/stat"))


def order_of_answers(member, messages):
    """The member finds all messages at once. epoll lists sockets in the order of their input."""
    member.send_signal(signal.SIGSTOP)
    assert wait_for(lambda: is_stopped(member))
    with select.epoll() as poll:
        for connection, message in messages:
            poll.register(connection, select.EPOLLIN | select.EPOLLONESHOT)
            connection.sendall(message)
        member.send_signal(signal.SIGCONT)
        order = []
        while len(order) < len(messages) and (events := poll.poll(PATIENCE)):
            order += [descriptor for descriptor, _ in events]
    return order


def main():
    assert cluster.certify(SCRATCH)
    with open(SCRATCH / "log", "w") as log:
        member = cluster.start([cluster.TENURED, "--data-dir", "data", "--listen-client-urls",
                                f"https://127.0.0.1:{PORT}", "--cert-file", "node.pem",
                                "--key-file", "node.key"], cwd=SCRATCH, stderr=log)
    context = ssl.create_default_context(cafile=SCRATCH / "ca.pem")
    assert wait_for(lambda: open_connection(context)), (SCRATCH / "log").read_text()
    hellos = [(connect(), client_hello(context)) for _ in range(HANDSHAKES)]
    requests = [(open_connection(context), REQUEST) for _ in range(REQUESTS)]
    order = order_of_answers(member, hellos + requests)
    suite.check("each_handshake_and_request_is_answered", len(order) == HANDSHAKES + REQUESTS,
                len(order))
    last = max(order.index(connection.fileno()) for connection, _ in requests)
    suite.check("requests_pass_the_handshakes_that_came_before_them", last < 2 * REQUESTS,
                f"the last request got answer number {last + 1}")


cluster.play(main, suite, SCRATCH)
