"""One address for all members, like a Kubernetes Service: each new connection goes to the next
member. A member that is down is skipped."""
import contextlib
import itertools
import socket
import threading


class Balancer:
    """A request that has the bytes `swallows` gets no answer. The path `hides` is unknown, as at
    a member of a former release. `replaces` maps bytes to those that are passed on instead."""

    def __init__(self, ports, swallows=None, hides=None, replaces=()):
        self.ports = ports
        self.swallows = swallows
        self.replaces = {**dict(replaces), **({} if hides is None else {hides: hides.upper()})}
        self.turns = itertools.count()
        self.ends = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            member = self.connect()
            if member is None:
                client.close()
                continue
            self.ends += [client, member]
            threading.Thread(target=self.serve, args=(client, member), daemon=True).start()

    def connect(self):
        for _ in self.ports:
            port = self.ports[next(self.turns) % len(self.ports)]
            with contextlib.suppress(OSError):
                return socket.create_connection(("127.0.0.1", port))
        return None

    def serve(self, client, member):
        with client, member:
            for end in (client, member):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            back = threading.Thread(target=self.carry, args=(member, client), daemon=True)
            back.start()
            self.carry(client, member)
            back.join()

    def carry(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if self.swallows is not None and self.swallows in data:
                    while source.recv(65536):
                        pass
                    break
                for old, new in self.replaces.items():
                    data = data.replace(old, new)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def cut(self):
        """End all connections, as a balancer does that is restarted."""
        ends, self.ends = self.ends, []
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
