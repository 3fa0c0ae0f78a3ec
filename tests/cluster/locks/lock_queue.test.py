#!/usr/bin/env python3
"""What the clients of a durable lock send, as a proxy sees it: the cost of a release and of a
renewal. The proxy also imitates etcd 3.7 and etcd's JSON gateway."""
# timeout: 180
import http.client
import http.server
import json
import pathlib
import re
import select
import subprocess
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lock-queue-"))
WRITER, READER, THREE = ["--durable"], ["--shared"], ["--limit", "3"]
suite = tap.Suite()
one = cluster.Cluster(1, flags=("--drift-ppm", "100000"), scratch=SCRATCH)
calls = []  # the path of each request, and the number of keys in its answer


class Proxy(http.server.BaseHTTPRequestHandler):
    is_etcd = False  # it has no /v1, and drops all but the first watcher of a request

    def log_message(self, *_):
        pass

    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"]))
        is_watch = self.path == "/v3/watch"
        if is_watch and self.is_etcd:
            request = request[:json.JSONDecoder().raw_decode(request.decode())[1]]
        server = http.client.HTTPConnection(one.endpoint(0))
        is_hidden = self.is_etcd and self.path.startswith("/v1/")
        server.request(self.command, "/none" if is_hidden else self.path, request or None)
        answer = server.getresponse()
        text = answer.readline() if is_watch else answer.read()
        calls.append((self.path, text.count(b'"create_revision"')))
        if b'"keys_only":true' in request:
            text = re.sub(rb',"lease":"-?\d+"', b"", text)
        try:
            self.send_response(answer.status)
            self.end_headers()
            while text:
                self.wfile.write(text)
                text = answer.readline()
        except (OSError, http.client.HTTPException):
            pass  # the client or the member has ended

    do_GET = do_POST


proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
AT = ["--endpoints", f"127.0.0.1:{proxy.server_address[1]}"]


def count(path):
    return sum(called == path for called, _ in calls)


def holds(process, seconds=cluster.PATIENCE):
    return bool(select.select([process.stdout], [], [], seconds)[0])


def queue(name, modes, holders, *flags):
    """Clients in this order, of which the first `holders` get the lock."""
    clients = []
    for mode in modes:
        watches = count("/v3/watch")
        clients.append(cluster.start([TENURE, "lock", name, *mode, "--ttl", "10m", *flags, *AT],
                                     stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        wait_for(lambda w=watches: holds(clients[-1], 0) if len(clients) <= holders
                 else count("/v3/watch") > w)
    calls.clear()
    return clients


def end(*clients):
    for client in reversed(clients):
        client.terminate()
        client.wait(cluster.PATIENCE)


def keys_read():
    return sum(keys for path, keys in calls if path != "/v3/watch")


def releases():
    clients = queue("few", [THREE] * 15, 3)
    end(clients[2])
    is_next = holds(clients[3]) and wait_for(lambda: count("/v3/watch") >= 2)
    suite.check("a_release_wakes_n_clients_which_read_n_keys",
                is_next and not holds(clients[4], 0.3)
                and count("/v3/watch") == 2 and keys_read() <= 3 * 3 + 1, calls)
    end(*clients)
    clients = queue("many", [WRITER, *[READER] * 6, WRITER, READER], 1)
    end(clients[0])
    suite.check("readers_that_get_the_lock_read_only_their_own_keys",
                all(holds(client) for client in clients[1:7]) and keys_read() <= 6, calls)
    end(clients[7])
    suite.check("a_reader_joins_when_its_writer_gives_up", holds(clients[8]))
    end(*clients)
    clients = queue("far", [WRITER, *[READER] * 4, WRITER, READER], 1)
    end(clients[5])
    suite.check("but_does_not_pass_an_earlier_writer",
                wait_for(lambda: count("/v3/watch") == 1) and not holds(clients[6], 0), calls)
    end(*clients)


def renewals():
    clients = queue("slow", [THREE] * 6, 3, "--ttl", "3s")
    wait_for(lambda: count("/v3/lease/keepalive") >= 12)
    suite.check("a_renewal_reads_only_the_own_key",
                count("/v3/watch") == 0 and max(keys for _, keys in calls) == 1, calls)
    end(*clients)


def release_at_etcd():
    Proxy.is_etcd = True
    clients = queue("lossy", [THREE] * 10, 3)
    end(clients[2])
    is_next = holds(clients[3]) and wait_for(lambda: count("/v3/watch") >= 2)
    suite.check("a_release_at_etcd_wakes_n_clients", is_next and not holds(clients[4], 0.3)
                and count("/v3/watch") == 2 and keys_read() <= 3 * 3 + 1, calls)
    end(*clients)
    Proxy.is_etcd = False


def ranges_without_leases():
    run([TENURE, "put", "data/7f", "x", *AT])
    calls.clear()
    out = run([TENURE, "locks", "--durable", "--json", *AT])[1]
    suite.check("keys_without_a_lease_are_not_read", last_object(out).get("durable") == []
                and count("/v3/kv/range") == 1, (out, calls))
    clients = queue("catalog", [READER, READER, WRITER], 2)
    for words in (["locks"], ["locks", "--durable"], ["who", "catalog"]):
        out = run([TENURE, *words, *AT])[1]
        suite.check(f"without_leases_in_ranges_of_keys: {' '.join(words)}", "data" not in out and
                    out.count("durable, shared") == 2 and "durable, exclusive" in out, out)
    status, _, err = run([TENURE, "unlock", "--force", "catalog", *AT])
    suite.check("without_leases_in_ranges_of_keys: unlock", status == 0, err)
    end(*clients)


def drift():
    out = run([TENURE, "lock", "drift", *WRITER, "--detach", "--ttl", "1000s", "--json", *AT])[1]
    suite.check("twice_the_drift_of_the_cluster_is_taken_off",
                700000 < last_object(out).get("valid_ms", 0) <= 800000, out)


def main():
    one.start_all().wait_ready()
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    for part in (ranges_without_leases, releases, renewals, release_at_etcd, drift):
        part()


cluster.play(main, suite, SCRATCH)
