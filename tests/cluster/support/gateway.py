"""An API gateway in front of the members. It ends TLS, so a test can read and answer requests."""
import contextlib
import json
import re
import select
import socket
import ssl
import threading
import time
from typing import NamedTuple


class Request(NamedTuple):
    path: str
    data: bytes  # with the head
    certificate: str  # the serial number of the client's; empty without TLS


class Answer(NamedTuple):
    """The gateway's own answer to a request, after which it closes the connection. With
    `passes_on` the member executes the request first."""
    status: int
    body: object  # JSON, unless it is a str
    passes_on: bool = False

    def encode(self):
        is_page = isinstance(self.body, str)
        text = self.body if is_page else json.dumps(self.body)
        return (f"HTTP/1.1 {self.status} Refused\r\nContent-Length: {len(text)}\r\n"
                f"Content-Type: {'text/html' if is_page else 'application/json'}\r\n"
                f"Connection: close\r\n\r\n{text}").encode()


class Late(NamedTuple):
    """The member gets the request after so many seconds."""
    seconds: float


class CutAfter(NamedTuple):
    """The connection ends after the line of the member's answer that has this text."""
    text: bytes


class Gateway:
    """New connections go to the address `member`, by the TLS context `to_member`. Without the
    context `to_clients`, clients use no TLS. `rule(request)` returns one of the three classes
    above, or None to pass the request on."""

    def __init__(self, address, member, to_member, to_clients):
        self.member, self.to_member, self.to_clients = member, to_member, to_clients
        self.rule = lambda request: None
        self.requests = []
        self.listener = socket.create_server((address, 0), backlog=128)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def once(self, action, is_meant):
        """Applies the action to the next request for which is_meant() holds. Returns an event
        that is set then."""
        applied = threading.Event()

        def rule(request):
            if applied.is_set() or not is_meant(request):
                return None
            applied.set()
            return action

        self.rule = rule
        return applied

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=(self.listener.accept()[0], self.member),
                             daemon=True).start()

    def serve(self, client, address):
        with contextlib.suppress(OSError), contextlib.ExitStack() as ends:
            ends.enter_context(client).setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            member = ends.enter_context(socket.create_connection((address, 2379)))
            member.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            member = ends.enter_context(self.to_member.wrap_socket(member, server_hostname=address))
            certificate = ""
            if self.to_clients is not None:
                client = ends.enter_context(self.to_clients.wrap_socket(client, server_side=True))
                certificate = client.getpeercert()["serialNumber"]
            self.carry(client, member, certificate)

    def carry(self, client, member, certificate):
        action = None
        while True:
            source, data = receive(client, member)
            if source is client and data.startswith((b"GET /", b"POST /")):
                data = complete(client, data)
                self.requests.append(request := Request(data.split()[1].decode(), data,
                                                        certificate))
                action = self.rule(request)
                time.sleep(action.seconds if isinstance(action, Late) else 0)
            if isinstance(action, Answer) and (source is member or not action.passes_on):
                return client.sendall(action.encode())
            if isinstance(action, CutAfter) and source is member and action.text in data:
                return client.sendall(data[:data.index(b"\n", data.index(action.text)) + 1])
            (member if source is client else client).sendall(data)


def receive(*ends):
    """The next data, and its source. A record of TLS may have none."""
    while True:
        poll = select.poll()
        for end in ends:
            poll.register(end, select.POLLIN)
        ready = poll.poll()[0][0]
        source = next(end for end in ends if end.fileno() == ready)
        source.setblocking(False)
        try:
            if not (data := source.recv(65536)):
                raise ConnectionResetError
            return source, data
        except ssl.SSLWantReadError:
            continue
        finally:
            source.setblocking(True)


def complete(client, data):
    """The whole request that begins with `data`. A body in chunks is not awaited."""
    while True:
        head, end_of_head, body = data.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)\ncontent-length: *(\d+)", head)
        if end_of_head and len(body) >= int(length[1] if length else 0):
            return data
        data += receive(client)[1]
