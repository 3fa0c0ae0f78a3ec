"""A tenured and an etcd that get the same requests, for etcd_differential.test.py."""
import re
import socket
import subprocess

import cluster

# What the two may choose for themselves.
OWN = re.compile(r'"cluster_id":"\d+","member_id":"\d+",?|,?"raft_term":"\d+"')
REVISION = re.compile(r'"revision":"(\d+)"')
LEASE = re.compile(r'("(?:lease|ID)":")(\d+)')
LENGTH = re.compile(rb"\r\nContent-Length: (\d+)\r\n")
READ = "kv/range", '{"key":"YQ=="}', ""
ANSWER_SECONDS = 30.0


class Connection:
    """One connection to a server, which answers one request after the other."""

    def __init__(self, port):
        self.port = port
        self.socket = socket.create_connection(("127.0.0.1", port), ANSWER_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = b""

    def close(self):
        self.socket.close()

    def send(self, requests):
        """Paths, bodies and tokens. They are answered in their order."""
        self.socket.sendall("".join(
            f"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n"
            + (f"Authorization: {token}\r\n" if token else "") +
            f"\r\n{body}" for path, body, token in requests).encode())

    def more(self):
        part = self.socket.recv(1 << 16)
        if not part:
            raise ConnectionError("the server has closed the connection")
        self.input += part

    def take(self, count):
        while len(self.input) < count:
            self.more()
        taken, self.input = self.input[:count], self.input[count:]
        return taken

    def take_until(self, end):
        while (at := self.input.find(end)) < 0:
            self.more()
        return self.take(at + len(end))

    def head(self):
        """The status, and the length of the body: None if it comes in chunks."""
        head = self.take_until(b"\r\n\r\n")
        length = LENGTH.search(head)
        return int(head.split(None, 2)[1]), int(length[1]) if length else None

    def chunk(self):
        """Empty at the end of the body."""
        text = self.take(int(self.take_until(b"\r\n"), 16))
        while self.take_until(b"\r\n") != b"\r\n":
            pass  # trailers
        return text

    def line(self):
        """One message of a stream, which is in several chunks if it is long."""
        text = b""
        while not text.endswith(b"\n"):
            chunk = self.chunk()
            if not chunk:
                raise ConnectionError("the stream is over")
            text += chunk
        return text.decode()

    def answer(self):
        status, length = self.head()
        if length is not None:
            return status, self.take(length).decode()
        chunks = []
        while chunk := self.chunk():
            chunks.append(chunk)
        return status, b"".join(chunks).decode()


class Server:
    """One of the two, by the ports of its members, which get the requests in turn. Requests and
    answers name the leases whose ids it has chosen by ids that are common to both. `connect` makes
    a connection to a port: one of class Connection, or another that sends the same."""

    def __init__(self, ports, connect=Connection):
        self.connect_to = connect
        self.connections = [connect(port) for port in ports]
        self.connection = None  # the last request went there
        self.tokens = {}  # of the users that have logged in
        self.own_leases = {}
        self.common_leases = {}

    def name_lease(self, common, own):
        self.own_leases[common] = own
        self.common_leases[own] = common

    def leave(self, port):
        """This member is to get no more requests."""
        self.connections = [one for one in self.connections if one.port != port]

    def add(self, port):
        self.connections.append(self.connect_to(port))

    def connect(self):
        """A new connection to the next member, once it has all changes."""
        self.send([READ[:2]])
        self.answer()
        return self.connect_to(self.connection.port)

    def own(self, requests):
        """Requests as this server gets them. A path may begin with a user, as in ann:kv/put."""
        for path, body in requests:
            user, _, path = path.rpartition(":")
            body = LEASE.sub(lambda found: found[1] + self.own_leases.get(found[2], found[2]), body)
            yield path, body, self.tokens.get(user or "root")

    def send(self, requests):
        self.connections.append(self.connections.pop(0))
        self.connection = self.connections[-1]
        self.connection.send(self.own(requests))

    def answer(self):
        try:
            status, text = self.connection.answer()
        except OSError as error:
            return 0, str(error)
        return status, self.common(text)

    def common(self, text):
        """Without what each server chooses for itself."""
        text = LEASE.sub(lambda found: found[1] + self.common_leases.get(found[2], found[2]), text)
        return OWN.sub("", text)


def is_etcd_3_4():
    """Later releases write other JSON, and need a user for more calls."""
    return "Version: 3.4." in cluster.run(["etcd", "--version"])[1]


def start_etcd(folder):
    port, peer = cluster.free_ports(2)
    client_url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
    with open(folder / "etcd.log", "w") as log:
        cluster.start(["etcd", "--name", "etcd", "--data-dir", str(folder / "etcd"),
                       "--listen-client-urls", client_url, "--advertise-client-urls", client_url,
                       "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url,
                       "--initial-cluster", f"etcd={peer_url}", "--log-level", "error"],
                      stdout=log, stderr=subprocess.STDOUT,
                      env=cluster.environment(GOMAXPROCS="1"))  # twice as fast with little to do
    return [port]


def start_tenured(folder, count):
    return cluster.Cluster(count, scratch=folder).start_all()


def is_ready(port):
    try:
        connection = Connection(port)
        connection.send([READ])
        status, _ = connection.answer()
        connection.close()
        return status in (200, 400)  # 400: it wants to know the user
    except OSError:
        return False
