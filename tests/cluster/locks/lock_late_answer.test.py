#!/usr/bin/env python3
"""`tenure lock` reads the late answer of a renewal while no new connection gets an answer. The test
plays the member."""
import contextlib
import http.server
import json
import pathlib
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-late-answer-"))
TERMS = {"holding": "1" * 32, "token": 1, "valid_ms": 12000, "ttl_ms": 12000, "adoptable": True}
suite = tap.Suite()


class Connection(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def handle(self):
        with contextlib.suppress(ConnectionError):
            if self.server.renewals:
                self.server.has_new_connection.set()
                self.rfile.read()
            else:
                super().handle()

    def answer(self, status, body):
        text = json.dumps(body).encode()
        self.wfile.write(b"HTTP/1.1 %d \r\nContent-Length: %d\r\n\r\n%s"
                         % (status, len(text), text))

    def do_GET(self):
        self.answer(200, {"in_use": False})

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/v1/acquire":
            line = json.dumps({"event": "granted", **TERMS}).encode() + b"\n"
            self.wfile.write(b"HTTP/1.1 200 \r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n"
                             % (len(line), line))
        elif self.path == "/v1/renew" and self.server.started.exists():
            self.server.renewals += 1
            self.server.has_new_connection.wait(cluster.PATIENCE)
            self.answer(*self.server.late_answer)
        else:
            self.answer(200, TERMS)


class Member(http.server.ThreadingHTTPServer):
    """Answers the first renewal during the command only when the job opens a new connection."""

    def __init__(self, *late_answer):
        super().__init__(("127.0.0.1", 0), Connection)
        self.late_answer, self.renewals, self.has_new_connection = late_answer, 0, threading.Event()
        self.started = SCRATCH / str(self.server_port)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        self.job = cluster.start([cluster.TENURE, "lock", "job", "--endpoints",
                                  f"127.0.0.1:{self.server_port}", "--", "sh", "-c",
                                  f"touch {self.started}; exec sleep 200"],
                                 stderr=subprocess.PIPE)


def main():
    renewing = Member(200, TERMS)
    ending = Member(409, {"error": "ending", "message": "it ends"})
    # The third renewal is due after the time of the grant, less its margin.
    cluster.wait_for(lambda: renewing.renewals >= 3 or renewing.job.poll() is not None, 60)
    suite.check("a_late_renewal_keeps_the_lock",
                renewing.renewals >= 3 and renewing.job.poll() is None, renewing.renewals)
    _, err = ending.job.communicate(timeout=cluster.PATIENCE)
    suite.check("a_late_end_is_the_reason_of_the_loss",
                ending.job.returncode == 4 and "operator" in err and "--endpoints" not in err, err)


cluster.play(main, suite, SCRATCH)
