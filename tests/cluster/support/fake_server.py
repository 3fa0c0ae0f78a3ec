"""A server that answers the tool's calls as a test tells it to.

With it a test can show what no real member does on demand: the limit of a day on a wait, a lock
that is lost, an event of a later version, a signal in the middle of a call.
"""
import http.server
import json
import threading
import time


class FakeServer:
    """`session(number, body)` yields the lines of the number-th session, from 1 on; a number among
    them is a pause in seconds. For a request without a session it may return a status and an
    answer. `renew(number)` returns a status and an answer. Both run in the server's threads.
    `other` is the status and the answer of each other POST, and `page` the answer of each GET.
    Before all that, each request takes a status and an answer from `refusals`, while they last."""

    def __init__(self, session, renew=None, health=(200, "ok"), tls=None, other=None, page=None,
                 refusals=(), unknown_paths=()):
        self.unknown_paths = unknown_paths  # a GET of these gets the status 404
        self.refusals = iter(refusals)
        self.page = page or {"name": "x", "table": "names", "state": "free"}
        self.other = other or (200, {"released": True})
        self.session = session
        self.renew = renew or (lambda number: (200, {"valid_ms": 60000}))
        self.health = health
        self.calls = []  # path and body of each, in order
        self.certificates = []  # serial number of the client's certificate, for each connection
        self.lock = threading.Lock()
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), self.handler())
        self.server.daemon_threads = True
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.endpoint = f"127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def count(self, path):
        with self.lock:
            return sum(called == path for called, _ in self.calls)

    def bodies(self, path):
        with self.lock:
            return [body for called, body in self.calls if called == path]

    def handler(self):
        fake = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_):
                pass

            def setup(self):
                super().setup()
                if hasattr(self.request, "getpeercert"):
                    fake.certificates.append(int(self.request.getpeercert()["serialNumber"], 16))

            def answer(self, status, body):
                data = (body if isinstance(body, str) else json.dumps(body)).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(data)))
                self.send_header("Connection", "close")  # so each call makes a connection
                try:
                    self.end_headers()
                    self.wfile.write(data)
                except OSError:
                    pass  # the tool has ended

            def do_GET(self):
                if refusal := next(fake.refusals, None):
                    self.answer(*refusal)
                elif self.path.startswith("/readyz"):
                    self.answer(*fake.health)
                elif self.path.partition("?")[0] in fake.unknown_paths:
                    self.answer(404, {"error": "not_found", "message": "no such path"})
                else:
                    self.answer(200, fake.page)

            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                with fake.lock:
                    fake.calls.append((self.path, body))
                if refusal := next(fake.refusals, None):
                    self.answer(*refusal)
                elif self.path == "/v1/renew":
                    self.answer(*fake.renew(fake.count("/v1/renew")))
                elif self.path == "/v1/acquire":
                    reply = fake.session(fake.count("/v1/acquire"), body)
                    if isinstance(reply, tuple):
                        self.answer(*reply)
                    else:
                        self.stream(reply)
                else:
                    self.answer(*fake.other)

            def stream(self, lines):
                self.send_response(200)
                self.send_header("Transfer-Encoding", "chunked")
                self.end_headers()
                try:
                    for line in lines:
                        if isinstance(line, (int, float)):
                            time.sleep(line)
                            continue
                        data = json.dumps(line).encode() + b"\n"
                        self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
                    self.wfile.write(b"0\r\n\r\n")
                except OSError:
                    pass  # the tool has closed the session

        return Handler


def granted(valid_ms=60000, **more):
    """The line that grants a lock."""
    return {"event": "granted", "holding": "a" * 32, "name": "x", "table": "names", "token": 7,
            "token_text": "7", "valid_ms": valid_ms, "ttl_ms": valid_ms, **more}
