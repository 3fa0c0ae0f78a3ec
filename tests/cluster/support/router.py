"""A router between one host of hosts.py and the bridge. It delays packets, so that a connection's
handshake takes its round trips, too. It also lists connections, and can forget them.

Not each kernel has netem, so a thread carries the frames between two packet sockets.
"""
import heapq
import itertools
import select
import socket
import struct
import threading
import time

import hosts

SOL_PACKET, PACKET_VNET_HDR, PACKET_IGNORE_OUTGOING, ETH_P_ALL = 263, 15, 23, 3
IP_AT = 10 + 14  # after the header for offloads and that of Ethernet
SYN = 2
TLS_HELLO = b"\x16\x03\x01"


def open_card(name):
    """With the header for offloads, a frame passes on without segmentation and checksum."""
    card = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    card.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    card.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    card.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
    card.bind((name, ETH_P_ALL))
    return card


class Router:
    """`connections` has the target address of each connection that the host has begun. Their TLS
    handshakes take `handshake_seconds` longer, as at a busy server."""

    def __init__(self, host, round_trip):
        self.delay = round_trip / 2
        self.handshake_seconds = 0
        self.connections = []
        self.first_packets = set()
        self.used_at = {}  # the last time with data, by the host's port and the other end
        self.forgotten = set()
        outer = f"{host.port}out"
        hosts.ip_batch([f"link set {host.port} nomaster arp off",
                        f"link add {outer} type veth peer name {outer}br",
                        f"link set {outer} arp off up",
                        f"link set {outer}br master {hosts.BRIDGE} up"])
        self.inner, self.outer = open_card(host.port), open_card(outer)
        threading.Thread(target=self.carry, daemon=True).start()

    def forget(self, idle_seconds=0):
        """Drops all later packets of the connections that have had no data for so long."""
        before = time.monotonic() - idle_seconds
        idle = {flow for flow, used_at in self.used_at.copy().items() if used_at <= before}
        self.forgotten |= idle

    def delay_of(self, frame, is_from_host):
        """None: the frame is dropped."""
        packet = frame[IP_AT:]
        if frame[IP_AT - 2:IP_AT] != b"\x08\0" or packet[9] != socket.IPPROTO_TCP:
            return self.delay
        segment = packet[(packet[0] & 15) * 4:]
        source, target, sequence, _, offset, flags = struct.unpack_from("!HHIIBB", segment)
        flow = (source, packet[16:20], target) if is_from_host else (target, packet[12:16], source)
        if flags == SYN and (flow, sequence) not in self.first_packets:
            self.first_packets.add((flow, sequence))
            self.connections.append(socket.inet_ntoa(flow[1]))
            self.forgotten.discard(flow)
        if data := segment[(offset >> 4) * 4:]:
            self.used_at[flow] = time.monotonic()
        if flow in self.forgotten:
            return None
        is_hello = is_from_host and data.startswith(TLS_HELLO)
        return self.delay + (self.handshake_seconds if is_hello else 0)

    def carry(self):
        queued, numbers = [], itertools.count()
        while True:
            wait = max(0, queued[0][0] - time.monotonic()) if queued else None
            for card in select.select([self.inner, self.outer], [], [], wait)[0]:
                frame = card.recv(1 << 17)
                if (delay := self.delay_of(frame, card is self.inner)) is not None:
                    other = self.outer if card is self.inner else self.inner
                    heapq.heappush(queued, (time.monotonic() + delay, next(numbers), other, frame))
            while queued and queued[0][0] <= time.monotonic():
                _, _, card, frame = heapq.heappop(queued)
                card.send(frame)
