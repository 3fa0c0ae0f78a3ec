#!/usr/bin/env python3
"""Backup and restore of stores that are empty, large, compacted, or were restored before.

A step of a backup may produce no data. The server then sends no message, and the command also
accepts an empty message from a server that sends one.
"""
import base64
import http.server
import json
import pathlib
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="backup-sizes-"))
FILE = SCRATCH / "store.backup"
suite = tap.Suite()


def comes_back(shape, store):
    """Backs the store up, restores it, and returns the name of the new data directory."""
    FILE.unlink(missing_ok=True)
    status, _, err = store.tenure("backup", FILE)
    _, out, more = tenure("restore", FILE, "--name", shape, "--data-dir", SCRATCH / shape, "--json")
    keys = json.loads(out or "{}").get("keys")
    suite.check(f"a_store_that_is_{shape}_comes_back", status == 0 and keys == store.count(),
                f"{keys} keys: {err}{more}")
    lines = store.post("/v3/maintenance/snapshot", {}).splitlines()
    suite.check(f"each_message_has_bytes_if_it_is_{shape}",
                lines and all(json.loads(line)["result"].get("blob") for line in lines))
    return shape


def accepts_empty_pieces():
    whole = FILE.read_bytes()
    pieces = [{"blob": base64.b64encode(whole[:512]).decode()}, {"remaining_bytes": "7"},
              {"blob": base64.b64encode(whole[512:]).decode()}]
    lines = [json.dumps({"result": piece}, separators=(",", ":")) + "\n" for piece in pieces]

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            answer = lines if self.path.endswith("/snapshot") else ['{"header":{"revision":"1"}}']
            self.send_response(200)
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            for line in [*answer, ""]:
                self.wfile.write(f"{len(line):x}\r\n{line}\r\n".encode())

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        copy = SCRATCH / "copy"
        status, _, err = tenure("backup", copy, "--endpoints", f"127.0.0.1:{server.server_port}")
        server.shutdown()
    suite.check("a_message_without_bytes_is_no_error",
                status == 0 and copy.read_bytes() == whole, err)


def main():
    store = Store(SCRATCH, "first").start().wait_open()
    comes_back("empty", store)
    store.fill("a", 5000)
    comes_back("large", store)
    store.fill("b", 3000)
    store.must("kv/compaction", revision=store.delete("a"))
    name = comes_back("compacted", store)
    store.stop()
    comes_back("restored", Store(SCRATCH, name).start().wait_open())
    accepts_empty_pieces()


cluster.play(main, suite, SCRATCH)
