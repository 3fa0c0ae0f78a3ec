"""A small client of etcd's gRPC API, which sends many calls at once and needs no library.

A message is bytes. The numbers of the fields are those of src/server/etcd/messages.c. The client
does not decode headers, so a call has failed if it ends without a message. It stays at a server
that asks it to go away.
"""
import io
import socket
import ssl
import struct
from collections.abc import Iterable, Iterator
from typing import cast

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW = 0, 1, 3, 4, 6, 8
END = ACK = 1
FRAME_BYTES = 16384
WINDOW_BYTES = 1 << 30
FIRST_WINDOW_BYTES = 65535
TIMEOUT_SECONDS = 300


def varint(number: int) -> bytes:
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes(out) + bytes([number])


def field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def read_varint(message: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    while True:
        number |= (message[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if message[at - 1] < 128:
            return number, at


def fields(message: bytes) -> Iterator[tuple[int, int, bytes]]:
    """The number of each field, with its integer or with its length and bytes."""
    at = 0
    while at < len(message):
        tag, at = read_varint(message, at)
        value, at = read_varint(message, at)
        length = value if tag & 7 == 2 else 0
        yield tag >> 3, value, message[at:at + length]
        at += length


def integer(message: bytes, *path: int) -> int:
    """An integer field, inside the messages that the path names first. 0: there is none."""
    for number, value, inner in fields(message):
        if number == path[0]:
            return integer(inner, *path[1:]) if path[1:] else value
    return 0


class Connection:
    """One connection of HTTP/2."""

    def __init__(self, endpoint: str, tls: ssl.SSLContext | None = None) -> None:
        host, port = endpoint.split(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.scheme = "https" if tls else "http"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.reader = cast(io.BufferedReader, self.socket.makefile("rb", 1 << 16))
        self.unsent = bytearray(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.last = -1  # the number of the last stream
        self.received: dict[int, bytearray] = {}  # by stream, until its caller is done
        self.ended: set[int] = set()
        self.windows = {0: FIRST_WINDOW_BYTES}  # bytes that may be sent, by stream
        self.first_window = 0  # of a new stream; 0: the server's settings have not come
        self.taken = 0  # bytes since the last WINDOW frame
        self.add(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW_BYTES))
        self.add(WINDOW, 0, 0, struct.pack(">I", WINDOW_BYTES))
        while self.first_window == 0:
            self.take_frame()

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def add(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        self.unsent += struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload

    def flush(self) -> None:
        if self.unsent:
            self.socket.sendall(self.unsent)
            self.unsent.clear()

    def take_frame(self) -> None:
        self.flush()
        head = self.reader.read(9)
        if len(head) < 9:
            raise ConnectionError("the server has ended the connection")
        word, flags, stream = struct.unpack(">IBI", head)
        kind, payload = word & 255, self.reader.read(word >> 8)
        if kind == DATA:
            self.received[stream] += payload
            self.taken += len(payload)
            if self.taken > WINDOW_BYTES // 2:
                self.add(WINDOW, 0, 0, struct.pack(">I", self.taken))
                self.taken = 0
        elif kind == WINDOW and stream in self.windows:
            self.windows[stream] += int.from_bytes(payload, "big")
        elif kind == SETTINGS and not flags & ACK:
            before = self.first_window or FIRST_WINDOW_BYTES
            settings = {name: value for name, value in struct.iter_unpack(">HI", payload)}
            self.first_window = settings.get(4, before)
            for one in self.received:
                self.windows[one] += self.first_window - before
            self.add(SETTINGS, ACK, 0, b"")
        elif kind == PING and not flags & ACK:
            self.add(PING, ACK, 0, payload)
        if kind == RESET or (kind in (DATA, HEADERS) and flags & END):
            self.ended.add(stream)

    def poll(self) -> None:
        """Sends what is queued, and reads the frames that have arrived, without waiting."""
        self.flush()
        while True:
            self.socket.setblocking(False)
            try:
                if not self.reader.peek(1):
                    return
            except ssl.SSLWantReadError:
                return
            finally:
                self.socket.settimeout(TIMEOUT_SECONDS)
            self.take_frame()

    def begin(self, method: str) -> int:
        """Begins a call such as "KV/Put", and returns its stream."""
        package = "v3lockpb" if method.startswith("Lock/") else "etcdserverpb"
        texts = (":method", "POST", ":scheme", self.scheme, ":path", f"/{package}.{method}",
                 ":authority", "bench", "content-type", "application/grpc", "te", "trailers")
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}"
                        for name, value in zip(texts[::2], texts[1::2]))
        self.last += 2
        self.received[self.last] = bytearray()
        self.windows[self.last] = self.first_window
        self.add(HEADERS, 4, self.last, block.encode())
        return self.last

    def send(self, stream: int, message: bytes, is_last: bool = False) -> None:
        data, at = struct.pack(">BI", 0, len(message)) + message, 0
        while at < len(data):
            count = min(len(data) - at, FRAME_BYTES, self.windows[0], self.windows[stream])
            if count <= 0:
                self.take_frame()
                continue
            self.add(DATA, END if is_last and at + count == len(data) else 0, stream,
                     data[at:at + count])
            self.windows[0] -= count
            self.windows[stream] -= count
            at += count

    def receive(self, stream: int) -> bytes:
        """The next message of a call."""
        data = self.received[stream]
        while len(data) < (end := 5 + int.from_bytes(data[1:5], "big")):
            if stream in self.ended:
                raise ConnectionError("the server has refused a call")
            self.take_frame()
        message = bytes(data[5:end])
        del data[:end]
        return message

    def finish(self, stream: int) -> bytes:
        """The only message of a call."""
        message = self.receive(stream)
        while stream not in self.ended:
            self.take_frame()
        self.ended.remove(stream)
        del self.received[stream], self.windows[stream]
        return message

    def calls(self, method: str, messages: Iterable[bytes], at_once: int = 1) -> list[bytes]:
        answers: list[bytes] = []
        streams: list[int] = []
        for message in messages:
            streams.append(self.begin(method))
            self.send(streams[-1], message, True)
            if len(streams) == at_once:
                answers.append(self.finish(streams.pop(0)))
        return answers + [self.finish(stream) for stream in streams]

    def call(self, method: str, message: bytes) -> bytes:
        return self.calls(method, [message])[0]
