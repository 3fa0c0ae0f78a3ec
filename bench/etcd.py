#!/usr/bin/env python3
"""Three members of tenured and three of etcd on loopback, under the same load.

Both are started by etcd's command line. The load is `tenure bench`, over gRPC. Rounds alternate,
because machines are shared and noisy: the ratio of a round's two figures counts. Prints a table:
the median of the ratios and their spread, and the medians of both. Needs etcd in the PATH, or from
`tools/unpack.sh etcd`.
"""
import argparse
import base64
import concurrent.futures
import functools
import http.client
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
import cluster  # noqa: E402
import etcd_servers  # noqa: E402

# What is done, by how many clients at once, with which further options, and which figures are
# compared.
LOADS = {
    "put-1": ("put", 1, "", ("median_us", "cpu_us")),
    "put-64": ("put", 64, "", ("per_second", "cpu_us")),
    "put-256": ("put", 256, "", ("per_second", "cpu_us")),
    "put-256-shared": ("put", 256, "--connections 16", ("per_second", "cpu_us")),
    "lock-1": ("lock", 1, "", ("median_us", "cpu_us")),
    "range-1": ("range", 1, "", ("median_us", "cpu_us")),
    "range-64": ("range", 64, "", ("per_second", "cpu_us")),
    "keep-alive-1": ("keep-alive", 1, "", ("median_us", "cpu_us")),
    "keep-alive-64": ("keep-alive", 64, "", ("per_second", "cpu_us")),
    "watch-1": ("watch", 1, "--watchers 100", ("events_per_second", "p99_us")),
    "watch-16": ("watch", 16, "--watchers 100", ("events_per_second", "p99_us")),
}
NAMES = {"lock": "lock and unlock", "range": "linearizable range", "watch": "put and its events",
         "median_us": "median, us", "p99_us": "99th percentile, us", "per_second": "rate, 1/s",
         "events_per_second": "events, 1/s",
         "cpu_us": "processor time of the three servers for each, us"}
SCANNED_KEYS = 100_000
MANY_KEYS = 1_000_000
PUTS_IN_ONE = 128


def endpoints(store):
    return ",".join(store.hosts)


def processor_seconds(store):
    """What the three servers have used."""
    ticks = 0
    for process in store.processes:
        fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(store, operation, clients, seconds, further=""):
    """The rate, the latencies in microseconds, and the servers' processor time for each request.
    One client puts or reads at the leader, more of them ask all members."""
    asked = (endpoints(store) if clients > 1 or operation == "watch" else
             store.hosts[find_leader(store) or 0])
    before = processor_seconds(store)
    status, out, err = cluster.run(
        [cluster.TENURE, "bench", operation, "--clients", str(clients), "--duration",
         f"{seconds}s", "--value-size", "256", "--json", "--timeout", "30s", "--endpoints", asked,
         *further.split()],
        300)
    if status != 0:
        raise RuntimeError(err)
    result = json.loads(out.splitlines()[-1])
    spent = processor_seconds(store) - before
    return {"per_second": result["per_second"], "events_per_second": result["events_per_second"],
            "cpu_us": 1e6 * spent / max(result["requests"], 1),
            **result["latency"]}


def print_ratios(what, figure, rounds):
    """`rounds`: pairs of figures, tenured's first."""
    ratios = [ours[figure] / theirs[figure] for ours, theirs in rounds if theirs[figure] > 0]
    ours, theirs = (statistics.median(one[side][figure] for one in rounds) for side in range(2))
    print(f"| {what}: {NAMES.get(figure, figure)} | {statistics.median(ratios):.2f} "
          f"({min(ratios):.2f} to {max(ratios):.2f}) | {ours:,.0f} | {theirs:,.0f} |", flush=True)


def measure_floor():
    """The median of the least that a log can do here (bench/floor.h), in microseconds."""
    status, out, err = cluster.run([str(cluster.BUILD / "bench" / "log_bench"), "flight", "1", "1",
                                    "1"], 60)
    if status != 0:
        raise RuntimeError(err)
    return cluster.last_object(out)["floor_median_us"]


def load(stores, options, row):
    operation, clients, further, figures = LOADS[row]
    rounds = []
    floors = []
    for _ in range(options.rounds):
        rounds.append([measure(store, operation, clients, options.seconds, further)
                       for store in stores])
        floors += [measure_floor()] if row == "put-1" else []
    if floors:
        ratios = [pair[0]["median_us"] / floor for pair, floor in zip(rounds, floors)]
        print(f"| put, 1 client: median, against the floor's | {statistics.median(ratios):.2f} "
              f"({min(ratios):.2f} to {max(ratios):.2f}) | {statistics.median(floors):,.0f} us |",
              flush=True)
    for figure in figures:
        print_ratios(f"{NAMES.get(operation, operation)}, {clients} client{'s' * (clients > 1)}"
                     f"{' ' * (further != '')}{further}", figure, rounds)


# ---- Many keys -----------------------------------------------------------------------------------

def encode(data):
    return base64.b64encode(data).decode()


def fill(store, prefix, count, value_bytes=100):
    """Keys with values of some bytes, many in one transaction, by some clients at once."""
    own = threading.local()

    def put(first):
        if not hasattr(own, "connection"):
            own.connection = http.client.HTTPConnection(store.hosts[first // PUTS_IN_ONE % 3],
                                                        timeout=60)
        puts = [{"request_put": {"key": encode(f"{prefix}{i:09}".encode()),
                                 "value": encode(os.urandom(value_bytes))}}
                for i in range(first, min(first + PUTS_IN_ONE, count))]
        own.connection.request("POST", "/v3/kv/txn", json.dumps({"success": puts}).encode())
        answer = own.connection.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise RuntimeError(text)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(put, range(0, count, PUTS_IN_ONE)))


def read_again_and_again(store, prefix, pause):
    """curl only takes the bytes: the processors are the servers'."""
    request = json.dumps({"key": encode(f"{prefix}/".encode()),
                          "range_end": encode(f"{prefix}0".encode())})
    return subprocess.Popen(
        ["sh", "-c", f'while curl -s -d "$0" "$1"; do sleep {pause}; done', request,
         f"http://{store.hosts[0]}/v3/kv/range"], stdout=subprocess.DEVNULL, start_new_session=True)


def end(process):
    os.killpg(process.pid, 15)
    process.wait()


def scan(stores, options):
    """Puts while another client reads many keys, again and again."""
    for store in stores:
        fill(store, "scanned/", SCANNED_KEYS)
    rounds = []
    for _ in range(options.rounds):
        pair = []
        for store in stores:
            reader = read_again_and_again(store, "scanned", 0)
            pair.append(measure(store, "put", 1, options.seconds))
            end(reader)
        rounds.append(pair)
    print_ratios(f"put, 1 client, while {SCANNED_KEYS} keys are read", "p99_us", rounds)


def kubernetes(stores, options):
    """Puts beside what the API server of a large Kubernetes asks for: 1,000 heartbeats of nodes a
    second, and a list of 5,000 objects once a second."""
    for store in stores:
        fill(store, "objects/", 5000, 1000)
    alone, beside = [], []
    for _ in range(options.rounds):
        alone.append([measure(store, "put", 1, options.seconds) for store in stores])
        beside.append([])
        for store in stores:
            lists = read_again_and_again(store, "objects", 1)
            heartbeats = subprocess.Popen(
                [cluster.TENURE, "bench", "put", "--clients", "32", "--rate", "1000",
                 "--value-size", "500", "--key-size", "40", "--duration", "60s", "--endpoints",
                 endpoints(store)], stdout=subprocess.DEVNULL, start_new_session=True)
            time.sleep(0.5)
            beside[-1].append(measure(store, "put", 1, options.seconds))
            end(heartbeats)
            end(lists)
    for what, rounds in (("put, 1 client", alone), ("the same beside Kubernetes", beside)):
        for figure in ("median_us", "p99_us"):
            print_ratios(what, figure, rounds)


def resident_bytes(process):
    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
    return 1024 * int(status.split("VmRSS:")[1].split()[0])


def size(stores, _):
    """Memory with many keys, and how long a member needs to start with them."""
    pair = []
    for store in stores:
        fill(store, "many/", MANY_KEYS)
        _, text = etcd_servers.ask(f"http://{store.hosts[0]}/v3/maintenance/status", {})
        revision = json.loads(text)["header"]["revision"]
        etcd_servers.ask(f"http://{store.hosts[0]}/v3/kv/compaction", {"revision": revision})
        time.sleep(10)
        resident = max(resident_bytes(process) for process in store.processes)
        store.kill(0)
        begun = time.monotonic()
        store.start(0)
        if not cluster.wait_for(lambda one=store: one.is_healthy(0), 120):
            raise RuntimeError("a member does not come back")
        pair.append({"MiB": resident / 2**20, "start_ms": 1000 * (time.monotonic() - begun)})
    print_ratios(f"{MANY_KEYS} keys", "MiB", [pair])
    print_ratios(f"{MANY_KEYS} keys", "start_ms", [pair])


# ---- Fail-over -----------------------------------------------------------------------------------

def find_leader(store):
    for i, host in enumerate(store.hosts):
        _, text = etcd_servers.ask(f"http://{host}/v3/maintenance/status", {})
        answer = json.loads(text or "{}")
        if answer.get("leader") == answer.get("header", {}).get("member_id", ""):
            return i
    return None


def time_to_write(store, hosts):
    """Milliseconds until one of some clients has written. A request that hangs delays no other."""
    begun = time.monotonic()
    done = threading.Event()

    def write(host):
        while not done.is_set():
            if etcd_servers.ask(f"http://{host}/v3/kv/put", {"key": encode(b"failover")})[0] == 200:
                done.set()

    def begin():
        while not done.wait(0.02):
            for host in hosts:
                threading.Thread(target=write, args=(host,), daemon=True).start()

    threading.Thread(target=begin, daemon=True).start()
    if not done.wait(60):
        raise RuntimeError(f"{store.program}: no write within a minute")
    return 1000 * (time.monotonic() - begun)


def failover(stores, options):
    rounds = []
    for _ in range(options.rounds):
        pair = []
        for store in stores:
            cluster.wait_for(store.are_healthy, 60)
            time.sleep(1)
            leader = find_leader(store)
            store.kill(leader)
            pair.append({"ms": time_to_write(store, [host for i, host in enumerate(store.hosts)
                                                     if i != leader])})
            store.start(leader)
        rounds.append(pair)
    print_ratios("kill -9 of the leader until a write succeeds", "ms", rounds)


ROWS = {**{row: functools.partial(load, row=row) for row in LOADS},
        "put-beside-scan": scan, "put-beside-kubernetes": kubernetes,
        "failover": failover, "size": size}


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--rounds", type=int, default=5)
    options.add_argument("--seconds", type=int, default=2)
    options.add_argument("--folder", help="where the members keep their data")
    options.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS), metavar="ROW",
                         help="of " + ", ".join(ROWS))
    options = options.parse_args()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="etcd-", dir=options.folder))
    try:
        stores = []
        for name, program in (("ours", cluster.TENURED), ("theirs", "etcd")):
            (folder / name).mkdir()
            stores.append(etcd_servers.Store(program, folder / name))
            for i in range(3):
                stores[-1].start(i)
        for store in stores:
            cluster.wait_for(store.are_healthy, 60)
        print(f"load {os.getloadavg()[0]:.1f} at the start\n\n"
              "| figure | against etcd's | `tenured` | etcd |\n|---|---|---|---|", flush=True)
        for row in options.only:
            ROWS[row](stores, options)
    finally:
        cluster.stop_all()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
