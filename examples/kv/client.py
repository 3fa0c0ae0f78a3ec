#!/usr/bin/env python3
"""usage: client.py HOST:PORT[,HOST:PORT...] get KEY | put KEY VALUE | add KEY NUMBER | delete KEY

The client of the key-value service, as a command or a module. request.h has the protocol."""
from __future__ import annotations

import select
import socket
import sys
import time

SHARDS_COUNT = 16
TRY_SECONDS = 5  # longer than a member waits for its group

Address = tuple[str, int]


class Refused(Exception):
    """The request has changed nothing."""


class Unknown(Exception):
    """No result has arrived. A command may have been executed, or may be later, but only once."""


def group_of_key(key: str) -> int:
    """The same as in shard.c."""
    hashed = 2166136261
    for byte in key.encode():
        hashed = (hashed ^ byte) * 16777619 % 2**32
    return hashed % SHARDS_COUNT


class Client:
    """Sends one request at a time, so give each thread its own."""

    def __init__(self, endpoints: list[str], timeout: float = 30) -> None:
        self.addresses = [(host.strip("[]"), int(port))
                          for host, _, port in (one.rpartition(":") for one in endpoints)]
        self.timeout = timeout
        self.connections: dict[Address, socket.socket] = {}
        self.ids: dict[int, str] = {}  # by group
        self.sequences: dict[int, int] = {}  # of the last request, by group

    def get(self, key: str) -> str | None:
        status, value, _ = self._request(f"get {key}")
        return value if status == "ok" else None

    def put(self, key: str, value: str) -> None:
        self._once("put", key, value)

    def add(self, key: str, number: int) -> int:
        return int(self._once("add", key, str(number)))

    def delete(self, key: str) -> None:
        self._once("delete", key, "")

    def close(self) -> None:
        for address in self.addresses:
            self._disconnect(address)

    def _once(self, verb: str, key: str, argument: str) -> str:
        if " " in key:
            raise Refused("a key must have no space")
        group = group_of_key(key)
        for _ in range(2):  # the second time with a new id
            if group not in self.ids:
                self.ids[group] = self._request(f"register {group}")[1]
                self.sequences[group] = 0
            self.sequences[group] += 1
            status, result, was_repeated = self._request(
                f"once {self.ids[group]} {self.sequences[group]} {verb} {key} {argument}")
            if status == "ok":
                return result
            del self.ids[group]
            if was_repeated:  # with a new id, the command could be executed twice
                raise Unknown("the id was evicted while the request was repeated")
        raise Refused("a new id was evicted at once")

    def _request(self, line: str) -> tuple[str, str, bool]:
        """Sends the same line to one member after the other. Returns the answer's first word, its
        rest, and whether an earlier try may have been executed."""
        if "\n" in line:
            raise Refused("a key or a value must have no newline")
        deadline = time.monotonic() + self.timeout
        sent_count = 0
        reason = "none of these members has the key's group"
        while True:
            for address in self.addresses.copy():
                try:
                    connection = self._connect(address)
                    sent_count += 1
                    status, _, text = exchange(connection, line).partition(" ")
                except OSError as error:
                    status, text = "retry", str(error)
                if status == "error":
                    self._disconnect(address)  # the member does so after a line that is no request
                    raise Refused(text)
                if status == "unknown":
                    raise Unknown(text)
                if status == "elsewhere":
                    sent_count -= 1
                elif status == "retry":
                    reason = text
                    self._disconnect(address)
                    self.addresses.remove(address)
                    self.addresses.append(address)  # the next request tries it last
                else:
                    return status, text, sent_count > 1
                if time.monotonic() > deadline:
                    raise Unknown(f"no member has served the request in {self.timeout} s: {reason}")
            time.sleep(0.05)

    def _connect(self, address: Address) -> socket.socket:
        if address in self.connections and is_readable(self.connections[address]):
            self._disconnect(address)  # the member has closed it since the last request
        if address not in self.connections:
            self.connections[address] = socket.create_connection(address, TRY_SECONDS)
        return self.connections[address]

    def _disconnect(self, address: Address) -> None:
        if address in self.connections:
            self.connections.pop(address).close()


def is_readable(connection: socket.socket) -> bool:
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))


def exchange(connection: socket.socket, line: str) -> str:
    connection.sendall(f"{line}\n".encode())
    with connection.makefile("rb") as stream:
        answer = stream.readline()
    if not answer.endswith(b"\n"):
        raise ConnectionError("the member has closed the connection")
    return answer[:-1].decode()


def main(arguments: list[str]) -> None:
    match arguments:
        case [endpoints, "get", key]:
            value = Client(endpoints.split(",")).get(key)
            if value is None:
                sys.exit(f"{key} does not exist")
            print(value)
        case [endpoints, "put", key, text]:
            Client(endpoints.split(",")).put(key, text)
        case [endpoints, "add", key, number]:
            print(Client(endpoints.split(",")).add(key, int(number)))
        case [endpoints, "delete", key]:
            Client(endpoints.split(",")).delete(key)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except Refused as refusal:
        sys.exit(f"refused: {refusal}")
    except Unknown as reason:
        sys.exit(f"the outcome is unknown: {reason}")
    except ValueError as mistake:
        sys.exit(f"{mistake}\n{__doc__}")
