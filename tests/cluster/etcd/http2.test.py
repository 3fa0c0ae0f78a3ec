#!/usr/bin/env python3
"""The client port serves the same API over HTTP/2 as over HTTP/1.1, with the same checks.

curl compares the two protocols. A client that sends raw frames tests how the streams of one
connection affect each other."""
import base64
import json
import pathlib
import shutil
import socket
import ssl
import struct
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import SOURCE, TENURE, TENURED, Cluster  # noqa: E402
from cluster import free_ports, play, run, start, wait_for  # noqa: E402

suite = tap.Suite()
scratch = pathlib.Path(tempfile.mkdtemp(prefix="http2-"))
DATA, HEADERS, RESET, SETTINGS, WINDOW = 0, 1, 3, 4, 8
END, END_HEADERS, CANCEL = 1, 4, 8
ALL_KEYS = '{"key": "AA==", "range_end": "AA=="}'


def curl(url, *words, name="node"):
    """The version of HTTP, the status and the body."""
    out = run(["curl", "-s", "-m", "60", "--cacert", scratch / "ca.pem", "--cert",
               scratch / f"{name}.pem", "--key", scratch / f"{name}.key", "-w",
               "\n%{http_version} %{http_code}", *words, url], seconds=90)[1]
    body, _, last = out.rpartition("\n")
    return last.split()[0], int(last.split()[1]), body


class Client:
    """One connection with many streams."""

    def __init__(self, endpoint):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(scratch / "ca.pem")
        context.load_cert_chain(scratch / "node.pem", scratch / "node.key")
        context.set_alpn_protocols(["http/1.1", "h2"])
        host, port = endpoint.split(":")
        self.socket = context.wrap_socket(socket.create_connection((host, int(port)), 60),
                                          server_hostname=host)
        self.reader = self.socket.makefile("rb")
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send(SETTINGS, 0, 0)
        self.send(WINDOW, 0, 0, struct.pack(">I", 1 << 30))
        self.bodies, self.over = {}, set()

    def send(self, kind, flags, stream, payload=b""):
        self.socket.sendall(len(payload).to_bytes(3, "big") +
                            struct.pack(">BBI", kind, flags, stream) + payload)

    def ask(self, path, body=None, more=()):
        stream = 2 * len(self.bodies) + 1
        fields = [(":method", "GET" if body is None else "POST"), (":scheme", "https"),
                  (":path", path), (":authority", "localhost"), *more]
        block = b"".join(bytes([0, len(name), *name.encode(), len(value), *value.encode()])
                         for name, value in fields)
        self.send(HEADERS, END_HEADERS | (END if body is None else 0), stream, block)
        if body is not None:
            self.send(DATA, END, stream, body.encode("latin-1"))
        self.bodies[stream] = b""
        return stream

    def read(self, stream, text=None):
        """Reads until the stream's body contains `text` or the stream ends. Returns the body."""
        while stream not in self.over and (text is None or text not in self.bodies[stream]):
            head = self.reader.read(9)
            payload = self.reader.read(int.from_bytes(head[:3], "big"))
            kind, flags, of = struct.unpack(">BBI", head[3:])
            if kind == DATA:
                self.bodies[of] += payload
            if kind == RESET or (kind in (DATA, HEADERS) and flags & END):
                self.over.add(of)
        return self.bodies[stream]


def the_same_answers(url):
    (scratch / "long").write_text("x" * 70000)
    for name, status, path, *words in (
            ("health", 200, "/health"),
            ("version", 200, "/version"),
            ("page", 200, "/", "-H", "Accept: text/html"),
            ("json", 200, "/v3/kv/range", "-d", ALL_KEYS),
            ("unknown_path", 404, "/nothing"),
            ("wrong_method", 405, "/v3/kv/put"),
            ("long_target", 413, "/" + "a" * 5000),
            ("long_body", 413, "/v1/acquire", "-d", f"@{scratch}/long"),
            ("web_page", 403, "/v3/kv/put", "-d", "{}", "-H", "Origin: https://evil.example"),
            ("own_page", 200, "/version", "-H", f"Origin: {url}")):
        old, new = curl(url + path, "--http1.1", *words), curl(url + path, *words)
        suite.check(f"{name}_is_answered_alike",
                    old[:2] == ("1.1", status) and new == ("2", *old[1:]), f"{old} {new}"[:900])
    for method, path in (("GET", "/v2/machines"), ("PUT", "/v2/keys/a"), ("DELETE", "/v2/keys/a")):
        _, status, text = curl(url + path, "--http1.1", "-X", method)
        suite.check(f"{method} {path} is told that only v3 exists",
                    status == 404 and "only etcd's v3 API" in text, f"{status} {text}")
    head = curl(url + "/", "-I", "-H", "Accept: text/html")[2]
    suite.check("head_has_the_headers_alone",
                "x-frame-options: DENY" in head and "connection:" not in head and "<" not in head,
                head)
    suite.check("metrics_are_served", "tenure_" in curl(url + "/metrics")[2])
    suite.check("permissions_hold",
                curl(url + "/v3/kv/put", "-d", '{"key": "YQ=="}', name="second")[:2] == ("2", 403))


def streams_of_one_connection(cluster, url):
    value = base64.b64encode(b"v" * 1000000).decode()
    (scratch / "put").write_text(json.dumps({"key": "YQ==", "value": value}))
    suite.check("a_long_request_is_served",
                curl(url + "/v3/kv/put", "-d", f"@{scratch}/put")[:2] == ("2", 200))
    client = Client(cluster.endpoint(0))
    suite.check("h2_is_preferred", client.socket.selected_alpn_protocol() == "h2")
    stalled = client.ask("/v3/kv/range", ALL_KEYS)  # stalls at its flow-control window of 64 KiB
    watch = client.ask("/v3/watch", '{"create_request": {"key": "Yg=="}}')
    client.read(watch, b"created")
    call = client.ask("/etcdserverpb.KV/Put", "\0\0\0\0\3\x0a\1b",
                      [("content-type", "application/grpc")])
    suite.check("grpc_and_json_share_a_connection",
                client.read(call) and b"Yg==" in client.read(watch, b"Yg=="))
    client.send(WINDOW, 0, stalled, struct.pack(">I", 1 << 30))
    suite.check("a_long_answer_waits_for_its_window",
                json.loads(client.read(stalled))["kvs"][0]["value"] == value)
    suite.check("a_wrong_length_is_refused", all(
        b"Content-Length" in client.read(client.ask("/v1/release", "{}", [("content-length", n)]))
        for n in ("1", "3", "-2")))
    wish = '{"name": "a", "session": true, "wait_ms": 600000}'
    holder = client.ask("/v1/acquire", wish)
    client.read(holder, b"token")
    waiters = [client.ask("/v1/acquire", wish) for _ in range(2)]
    for waiter in waiters:
        client.read(waiter, b"queued")
    client.send(RESET, 0, waiters[0], struct.pack(">I", CANCEL))
    suite.check("a_cancelled_stream_waits_no_more", wait_for(
        lambda: json.loads(client.read(client.ask("/v1/who?name=a")))["waiting"] == 1))
    other = Client(cluster.endpoint(0))
    other.read(other.ask("/v1/acquire", wish), b"queued")
    other.read(other.ask("/v1/watch"), b"synced")
    other.socket.shutdown(socket.SHUT_RDWR)
    suite.check("nor_does_one_of_a_closed_connection", wait_for(
        lambda: json.loads(client.read(client.ask("/v1/who?name=a")))["waiting"] == 1))
    return client, [holder, waiters[1]]


def schemes_of_a_node_that_waits():
    """A node waits to join. It has a self-signed certificate, and the member that it contacts is
    not running."""
    *ports, peer, other = free_ports(6)
    urls = [f"{scheme}://127.0.0.1:{port}" for scheme, port in zip(("https", "http") * 2, ports)]
    data = scratch / "waits"
    start([TENURED, "--data-dir", data, "--listen-peer", f"127.0.0.1:{peer}", "--join",
           f"127.0.0.1:{other}", "--auto-tls", "--tls-min-version", "TLS1.3",
           "--listen-client-urls", ",".join(urls[:2]), "--listen-metrics-urls", ",".join(urls[2:]),
           "--log-level", "error"])
    own = ["--cacert", data / "fixtures/client/cert.pem"]

    def answers(url, path, *words):
        return wait_for(lambda: curl(url + path, *own, *words)[:2] == ("2", 200))

    suite.check("each_address_follows_its_scheme",
                all(answers(url, "/livez") for url in urls[::2]) and
                all(answers(url, "/livez", "--http2-prior-knowledge") for url in urls[1::2]) and
                all(curl(url.replace("https", "http") + "/livez")[1] == 0 for url in urls[::2]))
    suite.check("a_plain_address_checks_the_host", wait_for(lambda: curl(
        urls[1] + "/livez", "--http2-prior-knowledge", "-H", "Host: evil.example")[1] == 403))
    suite.check("a_lower_version_is_refused",
                curl(urls[0] + "/livez", *own, "--tls-max", "1.2")[1] == 0)
    suite.check("the_command_line_trusts_a_self_signed_certificate", wait_for(
        lambda: "admit" in "".join(run([TENURE, "status", "--endpoints", urls[0], "--ca", own[1],
                                        "--timeout", "1s"])[1:])))


def main():
    if not shutil.which("openssl") or not shutil.which("curl"):
        suite.skip("http2", "openssl or curl is not installed")
        return
    run(["sh", SOURCE / "tests/support/certificates.sh", scratch], seconds=120)
    (scratch / "permissions").write_text('{"node": {"locks": [""]}}')
    cluster = Cluster(1, scratch=scratch)
    server = cluster.start(0, "--client-ca", scratch / "ca.pem", "--client-cert",
                           scratch / "node.pem", "--client-key", scratch / "node.key",
                           "--permissions", scratch / "permissions")
    url = f"https://{cluster.endpoint(0)}"
    wait_for(lambda: curl(url + "/v3/kv/put", "-d", '{"key": "YQ=="}')[1] == 200)
    the_same_answers(url)
    client, sessions = streams_of_one_connection(cluster, url)
    server.terminate()
    suite.check("sessions_learn_that_the_member_stops",
                all(b"stopping" in client.read(one) for one in sessions), cluster.log(0))
    suite.check("it_stops_in_order", server.wait(60) == 0, cluster.log(0))
    schemes_of_a_node_that_waits()


play(main, suite, scratch)
