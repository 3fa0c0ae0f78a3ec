"""Measures the rows of rows.py. docs/reference/performance.md has the method.

A row is a function that starts its servers and adds values to a Run. The sides of a comparison take
turns in each round, so that a noisy minute does not fall on one side alone.
"""
import base64
import contextlib
import functools
import itertools
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import rows
from calls import Connection, field, fields
from servers import END, FIRST, ROOT, Certificates, Servers, beside, cluster, result_of

PROGRAMS: dict[str, str] = {
    "tenure": cluster.TENURED,
    **{side: str(cluster.UNPACKED / f"etcd-{side}" / "etcd") for side in rows.SIDES[1:]}}
LOCKS = cluster.BUILD / "bench/client_locks_bench"
PYTHON_LOADS = ROOT / "bench/python_loads.py"
SYSTEM_PYTHON = "/usr/bin/python3"  # it sees Debian's python3-etcd3
FAILOVER_PUT_SECONDS = 0.005
ELECTION_SECONDS = 1  # each side's election timeout, and a multiple of its renewal cycle
REJOIN_SECONDS = 1  # after this, a member that has restarted is a full voter again
Sides = dict[str, Servers]


class Run:
    """The servers that run, and the figures of the current row."""

    def __init__(self, plan: rows.Plan, folder: pathlib.Path) -> None:
        self.plan = plan
        self.folder = folder
        self.certificates = Certificates(folder)
        self.running: list[Servers] = []
        self.clusters: Sides = {}  # shared by the rows that need no keys
        self.figures: rows.Figures = {}

    def remove_servers(self) -> None:
        self.clusters = {}
        while self.running:
            self.running.pop().remove()

    def start(self, count: int, sides: tuple[str, ...] = rows.SIDES) -> Sides:
        """Replaces all servers by a new cluster for each side."""
        self.remove_servers()
        for side in sides:
            folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
            self.running.append(Servers(PROGRAMS[side], folder, count, self.certificates))
        return dict(zip(sides, self.running))

    def shared_clusters(self) -> Sides:
        self.clusters = self.clusters or self.start(3)
        return self.clusters

    def turns(self, sides: Sides) -> Iterator[tuple[str, Servers]]:
        """Each side in each round. A side finishes its background work before the next turn."""
        for _ in range(self.plan.rounds):
            for side, servers in sides.items():
                yield side, servers
                servers.rest(0.1)

    def add(self, name: str, side: str, value: float) -> None:
        self.figures.setdefault(name, {}).setdefault(side, []).append(value)


# ---- Three members -------------------------------------------------------------------------------

def plain_load(load: rows.Load, run: Run) -> None:
    @functools.cache
    def setup_seconds(servers: Servers) -> float:
        """The members' processor time for a run of one request: mostly the TLS handshakes."""
        return servers.cost(lambda: result_of(servers.bench(*load.words(), "--count", "1")))

    for side, servers in run.turns(run.shared_clusters()):
        is_alone = load.clients == 1 and not load.watchers
        host = ""
        if is_alone:
            offset = 1 if load.at_follower else 0
            host = servers.hosts[(servers.leader() + offset) % len(servers.hosts)]
        if load.watch_connections:  # the load has one connection for the watchers of each endpoint
            host = ",".join(itertools.islice(itertools.cycle(servers.hosts),
                                             load.watch_connections))
        result = servers.measure(load.words(), run.plan.seconds, host)
        if any(figure.endswith("cpu_us") for figure in load.figures):
            servers.rest(0.1)
            result["cpu_us"] -= 1e6 * setup_seconds(servers) / result["requests"]
            result["event_cpu_us"] = result["cpu_us"] / max(1, load.watchers)
        for figure in load.figures:
            run.add(figure, side, result[figure])


def service_locks_per_second(servers: Servers, seconds: float) -> float:
    """Clients fight for one name through the service Lock. Each keeps a connection and a lease."""
    def lock_once(connection: Connection, lease: int) -> None:
        answer = connection.call("Lock/Lock", field(1, b"fight") + field(2, lease))
        key, = (inner for number, _, inner in fields(answer) if number == 2)
        connection.call("Lock/Unlock", field(1, key))

    def fight(connection: Connection, lease: int) -> int:
        count = 0
        while time.monotonic() < begun + seconds:
            lock_once(connection, lease)
            count += 1
        return count

    leases = servers.grant(rows.CONTENDERS)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(leases)) as pool:
        connections = [
            stack.enter_context(contextlib.closing(servers.connect(i % len(servers.hosts))))
            for i in range(len(leases))]
        begun = time.monotonic()
        rate = sum(pool.map(fight, connections, leases)) / (time.monotonic() - begun)
    return rate


def lock_fight(run: Run) -> None:
    for side, servers in run.turns(run.shared_clusters()):
        if side == "tenure":
            rate = result_of([str(LOCKS), "durable", "fight", str(rows.CONTENDERS),
                              str(run.plan.seconds), *servers.ports()],
                             **servers.tls_variables())["per_second"]
        else:
            rate = service_locks_per_second(servers, run.plan.seconds)
        run.add("per_second", side, rate)


def python_get(run: Run) -> None:
    for side, servers in run.turns(run.shared_clusters()):
        result = result_of(
            [SYSTEM_PYTHON, "-B", str(PYTHON_LOADS), "tenure" if side == "tenure" else "etcd3",
             "get", str(run.plan.seconds), servers.hosts[servers.leader()]],
            PYTHONPATH=str(ROOT / "python"), **servers.tls_variables())
        run.add("mean_us", side, 1e6 * result["seconds"])


def pause_seconds(servers: Servers, leader: int, fault: signal.Signals,
                  wait: Callable[[], None] = lambda: None) -> float:
    """Connects, waits, signals the leader, and sends puts to the others until one succeeds. No put
    waits for an earlier one, because a put that was forwarded to the dead leader may hang."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(servers.connect(i)))
                       for i in range(len(servers.hosts)) if i != leader]
        wait()
        begun = due = time.monotonic()
        if fault == signal.SIGSTOP:
            cluster.freeze(servers.processes[leader])  # or a thread could still commit a put
        else:
            servers.processes[leader].send_signal(fault)
        targets = itertools.cycle(connections)
        while (now := time.monotonic()) < begun + 60:
            if now >= due:
                target = next(targets)
                target.send(target.begin("KV/Put"), field(1, b"failover"), True)
                due = now + FAILOVER_PUT_SECONDS
            for connection in connections:
                connection.poll()
                if any(connection.received.values()):
                    return time.monotonic() - begun
            time.sleep(0.001)
    raise RuntimeError(f"{servers.store.program}: no put has succeeded within a minute")


def measure_pauses(run: Run, fault: signal.Signals, count: int, keys: int = 0) -> None:
    """A leader's timers begin with its election, so each fault is timed from the end of the pause
    before it. The first pause only sets that clock. One cluster runs at a time, to save memory."""
    for side in rows.SIDES:
        servers = run.start(3, (side,))[side]
        servers.fill(keys, rows.FAILOVER_VALUE_BYTES)
        elected = time.monotonic()
        for number in range(count + 1):
            time.sleep(REJOIN_SECONDS)
            leader = servers.leader()
            moment = elected + ELECTION_SECONDS * number / count
            seconds = pause_seconds(servers, leader, fault, lambda: time.sleep(
                (moment - time.monotonic()) % ELECTION_SECONDS))
            elected = time.monotonic()
            if number > 0:
                run.add("pause_us", side, 1e6 * seconds)
            servers.store.kill(leader)
            servers.store.start(leader)
            servers.wait_until_ready()
            servers.rest(0.1)


def failover(run: Run) -> None:
    measure_pauses(run, signal.SIGKILL, run.plan.kills, run.plan.sized(rows.FAILOVER_KEYS))


def lost_machine(run: Run) -> None:
    """A stopped process is silent like a lost machine: it closes no connection, and nothing reports
    its end."""
    measure_pauses(run, signal.SIGSTOP, run.plan.freezes)


def read_loop(servers: Servers, host: str, pause: int) -> list[str]:
    """A command that reads all keys as JSON in a loop. curl spends little time on the answer."""
    request = json.dumps({"key": base64.b64encode(FIRST).decode(),
                          "range_end": base64.b64encode(END).decode()})
    return ["sh", "-c", f'while curl -sSf "$@"; do sleep {pause}; done', "sh", "-d", request,
            *servers.tls_options("--cacert"), f"{servers.scheme}://{host}/v3/kv/range"]


def put_beside(run: Run, keys: int, value_bytes: int,
               loads: Callable[[Servers, str], list[list[str]]]) -> None:
    """One client puts at the leader of a filled store, while other loads run."""
    sides = run.start(3)
    for servers in sides.values():
        servers.fill(run.plan.sized(keys), value_bytes)
    for side, servers in run.turns(sides):
        host = servers.hosts[servers.leader()]
        with contextlib.ExitStack() as stack:
            for command in loads(servers, host):
                stack.enter_context(beside(command))
            time.sleep(0.3)
            result = servers.measure(rows.LOADS["put-1"].words(), run.plan.background_seconds, host)
        run.add("p99_us", side, result["p99_us"])


def put_beside_scan(run: Run) -> None:
    put_beside(run, rows.SCANNED_KEYS, 100, lambda servers, host: [read_loop(servers, host, 0)])


def put_beside_kubernetes(run: Run) -> None:
    put_beside(run, rows.LISTED_OBJECTS, 1000, lambda servers, host: [
        read_loop(servers, host, 1),
        servers.bench("put", "--clients", "32", "--connections", "3", "--value-size", "500",
                      "--key-size", "40", "--rate", str(rows.HEARTBEATS_PER_SECOND),
                      "--duration", "1h")])


def kubernetes(run: Run) -> None:
    """Each round has a new cluster, because the load leaves its history."""
    for side in rows.SIDES * run.plan.rounds:
        result = result_of(run.start(3, (side,))[side].bench(
            "kubernetes", "--factor", f"{rows.KUBERNETES_FACTOR * run.plan.size:g}",
            "--duration", f"{1000 * run.plan.kubernetes_seconds:.0f}ms"))
        run.add("p99_us", side, result["latency"]["p99_us"])


def get_prefix(run: Run) -> None:
    sides = run.start(3)
    for servers in sides.values():
        servers.fill(run.plan.sized(rows.PRINTED_KEYS), rows.PRINTED_VALUE_BYTES)
    for side, servers in run.turns(sides):
        tool = ([cluster.TENURE, "get", "--timeout", "120s", *servers.tls_options("--ca")]
                if side == "tenure" else
                ["etcdctl", "get", "--command-timeout", "120s", *servers.tls_options("--cacert")])
        before = os.times()
        subprocess.run([*tool, "--endpoints", f"{servers.scheme}://{servers.hosts[0]}", "--prefix",
                        FIRST.decode()], stdout=subprocess.DEVNULL, check=True)
        after = os.times()
        run.add("cpu_us", side, 1e6 * (after.children_user + after.children_system -
                                       before.children_user - before.children_system))


# ---- One member with many keys -------------------------------------------------------------------

def list_seconds(servers: Servers, is_sampled: bool) -> float:
    """The time of a paged list at one revision. etcd takes minutes, so its time can be estimated
    from evenly spread pages."""
    firsts = range(0, servers.keys, 500)
    step = max(1, len(firsts) // rows.SAMPLED_PAGES) if is_sampled else 1
    with beside(servers.bench("put", "--clients", "8", "--rate", str(rows.LIST_PUTS_PER_SECOND),
                              "--duration", "1h")):
        time.sleep(0.3)
        revision = field(4, servers.put())
        begun = time.monotonic()
        pages = servers.client.calls(
            "KV/Range", (servers.page(first) + revision for first in firsts[step // 2::step]))
        return (time.monotonic() - begun) * len(firsts) / len(pages)


def size(run: Run) -> None:
    sides = run.start(1)
    for side, servers in sides.items():
        servers.fill(run.plan.sized(rows.LARGE_KEYS), rows.LARGE_VALUE_BYTES)
        servers.compact()
        servers.rest()
    time.sleep(run.plan.sizing_seconds)  # allocators return free memory after a delay
    for side, servers in sides.items():
        run.add("memory_bytes", side, servers.memory_bytes())
    for side, servers in run.turns(sides):
        run.add("list_us", side, 1e6 * list_seconds(servers, side != "tenure"))
        run.add("snapshot_us", side, 1e6 * servers.snapshot_seconds())
        servers.stop()
        run.add("start_us", side, 1e6 * servers.start_seconds(PROGRAMS[side]))
    servers = sides["trixie"]
    servers.put()  # etcd stores its applied index only with a write
    servers.stop()
    for _ in range(run.plan.rounds):
        run.add("takeover_us", "tenure", 1e6 * servers.start_seconds(PROGRAMS["tenure"]))
        servers.kill()
        servers.undo_takeover()


# ---- Sizing --------------------------------------------------------------------------------------

def sizing_stores(run: Run) -> None:
    for keys in rows.SIZING_KEYS:
        servers = run.start(1, ("tenure",))["tenure"]
        servers.fill(run.plan.sized(keys), rows.SIZING_VALUE_BYTES)
        time.sleep(run.plan.background_seconds)  # free memory and unused log files are returned
        for name, value in (("quota", servers.store_bytes()), ("memory", servers.memory_bytes()),
                            ("peak", servers.memory_bytes("VmHWM")),
                            ("disk", servers.disk_bytes())):
            run.add(f"{keys}/{name}_bytes", "tenure", value)


def sizing_rates(run: Run) -> None:
    @contextlib.contextmanager
    def busiest_member(name: str) -> Iterator[None]:
        servers.rest()
        begun, before = time.monotonic(), servers.seconds_of_each()
        yield
        spent = max(now - then for now, then in zip(servers.seconds_of_each(), before))
        run.add(f"{name}/core_percent", "tenure", 100 * spent / (time.monotonic() - begun))

    servers = run.start(3, ("tenure",))["tenure"]
    with busiest_member("idle"):
        time.sleep(run.plan.sizing_seconds)
    for operation, rate in rows.SIZING_LOADS:
        name, size_before = f"{operation}-{rate}", servers.store_bytes()
        load = rows.Load(operation, rows.SIZING_CLIENTS, (), rows.SIZING_CONNECTIONS)
        with busiest_member(name):
            result = servers.measure([*load.words(), "--rate", str(rate)], run.plan.sizing_seconds)
        run.add(f"{name}/per_second", "tenure", result["per_second"])
        if operation == "put":
            bytes_per_put = (servers.store_bytes() - size_before) / result["requests"]
            run.add(f"{name}/history_bytes", "tenure", 60 * result["per_second"] * bytes_per_put)


ROWS: dict[str, Callable[[Run], None]] = {
    **{name: functools.partial(plain_load, load) for name, load in rows.LOADS.items()},
    **{row.__name__.replace("_", "-"): row for row in (
        lock_fight, python_get, failover, lost_machine, put_beside_scan, put_beside_kubernetes,
        kubernetes, get_prefix, size, sizing_stores, sizing_rates)}}
