"""A name server for the hosts of hosts.py."""
import socket
import struct
import threading

TYPE_A = b"\0\1"


class NameServer:
    """`names` has the IPv4 addresses of each name. The hosts whose addresses are in `ignored` get
    no answer."""

    def __init__(self, address, names):
        self.address, self.names, self.ignored = address, names, set()
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            if sender[0] not in self.ignored:
                self.socket.sendto(self.answer(query), sender)

    def answer(self, query):
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        addresses = self.names.get(".".join(labels), []) if query[at + 1:at + 3] == TYPE_A else []
        records = [struct.pack("!HHHIH", 0xC00C, 1, 1, 30, 4) + socket.inet_aton(address)
                   for address in addresses]
        return b"".join([query[:2], struct.pack("!5H", 0x8180, 1, len(records), 0, 0),
                         query[12:at + 5], *records])
