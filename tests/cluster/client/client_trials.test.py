#!/usr/bin/env python3
"""The same situations on a network for the tool, the C client and Python, at tenured and at etcd.

A row is a trial of in_step.py, and a column a driver of drivers.py. client_stage.py has the hosts.
client_trials_jobs.py has the rows of guards, lists and holders. A cell that does not apply is
skipped with its reason. Arguments select the rows, the clients (Tool, Library, Python) and the
servers (Tenured, Etcd) whose names contain them. `--quick` selects the rows that CI runs.
lock_trials.test.py has the situations of locks that need no network.
"""
# packages: etcd
# needs: program_tenured program_tenure client_driver
# timeout: 2400
import concurrent.futures
import itertools
import json
import pathlib
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import client_trials_jobs  # noqa: E402, F401
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from client_cell import READS, ROWS, WRITES, Cell, DoesNotApply, row  # noqa: E402
from client_stage import LEASE, ONE_NAME, TOKEN_SECONDS, Etcd, Stage, Tenured  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402
from drivers import Library, Python, Tool  # noqa: E402
from gateway import Answer, CutAfter, Late  # noqa: E402
from in_step import run_in_step, selected  # noqa: E402
from logins import b64  # noqa: E402

hosts.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="client-trials-"))
CLIENTS = [Tool, Library, Python]
THREADS = 50
suite = tap.Suite()


def outlast_lease():
    time.sleep(LEASE + 1)


def is_work(request):
    """It is no probe and no question for settings."""
    return is_write(request) or request.path.startswith(
        ("/v1/acquire", "/v1/who", "/v3/kv/", "/v3/watch", "/v3/lease/"))


def is_write(request):
    return request.path in ("/v3/kv/put", "/v3/kv/txn", "/v3/session/txn")


# ---- Names, addresses and connections

@row()
def a_lookup_may_take_longer_than_the_timeout(cell):
    cell.stage.name_servers[0].ignored.add(cell.host.address)
    for call in cell.calls:
        cell.open(timeout="2s")
        cell.succeed(call)
    yield


@row()
def a_failover_does_not_wait_for_a_slow_lookup(cell):
    """A lookup takes longer than the locks have left when they need another member."""
    cell.stage.name_servers[0].ignored.add(cell.host.address)
    cell.open(variables={"RES_OPTIONS": f"timeout:{LEASE}"})
    locks = cell.hold()
    yield outlast_lease
    yield lambda: cell.members.stop(0, signal.SIGKILL)
    yield outlast_lease
    cell.release(locks)


@row()
def known_addresses_serve_while_all_name_servers_are_off(cell):
    cell.open(ONE_NAME)
    locks, watch = cell.hold(), cell.watch()
    for server in cell.stage.name_servers:
        server.ignored.add(cell.host.address)
    yield lambda: cell.members.stop(0, signal.SIGKILL)
    yield outlast_lease
    cell.follows(watch)
    cell.release(locks)
    if cell.has("memory"):
        cell.succeed()


@row()
def short_calls_leave_a_frozen_member(cell):
    """The option `timeout` is longer than the test's patience. A busy machine may need more than
    one attempt."""
    yield cell.members.freeze_first
    for call in cell.calls:
        if (cell.client, call) == (Python, "who"):  # it has no limit of its own
            continue
        cell.open(timeout="600s")
        assert any(not cell.attempt(call, 3) for _ in range(5)), call
    if cell.has("memory"):
        cell.open(timeout="600s")
        assert any(not cell.attempt(cell.kinds[0], 0.3) for _ in range(40))
        cell.succeed()
        cell.router.connections.clear()
        for _ in range(3):
            cell.succeed()
        assert cell.router.connections.count(cell.members.hosts[0].address) <= 1


@row()
def one_name_for_all_members_leads_past_a_frozen_one(cell):
    cell.open(ONE_NAME)
    locks, watch = cell.hold(), cell.watch()
    cell.succeed("get", count=8)
    yield cell.members.freeze_first
    yield outlast_lease
    cell.follows(watch)
    cell.release(locks)
    cell.succeed()
    cell.open(ONE_NAME)
    cell.succeed()


@row()
def a_lock_behind_a_balancer_uses_no_idle_connection_to_its_frozen_member(cell):
    gateway = cell.open_gateway()
    locks, watch = cell.hold(), cell.watch()
    cell.succeed("durable", count=12)
    gateway.member = cell.members.hosts[1].address
    yield cell.members.freeze_first
    yield outlast_lease
    cell.follows(watch)
    cell.release(locks)


@row()
def a_handshake_outlives_its_call(cell):
    cell.needs("memory")
    cell.router.handshake_seconds = 3
    cell.open(timeout="2s")
    failures = []
    while len(failures) < 20 and (not failures or len(failures[-1]) > THREADS / 2):
        failures.append(cell.attempt("get", 2, THREADS))
    assert len(failures[-1]) <= THREADS / 2, ([*map(len, failures)], failures[-1][0])
    assert len(cell.router.connections) <= 3 * THREADS, len(cell.router.connections)
    yield


@row()
def threads_keep_their_connections(cell):
    cell.needs("memory")
    for call in cell.calls:
        cell.open(timeout="60s")
        cell.router.connections.clear()
        for _ in range(4):
            cell.succeed(call, count=THREADS)
        each = 2 if (cell.client, call) == (Library, "plain") else 1  # a session, and renewals
        made = len(cell.router.connections)
        assert made <= each * (THREADS + 10), (call, made)
    yield


@row(is_quick=True)
def tries_for_a_taken_lock_keep_their_connection(cell):
    cell.needs("memory")
    cell.open(timeout="60s")
    for lock in cell.hold():
        cell.router.connections.clear()
        for _ in range(8):
            cell.send("lock", lock.words[1], 0, lock.words[3]).expect("taken")
        assert len(cell.router.connections) <= 3, (lock.words, len(cell.router.connections))
    yield


@row()
def idle_watches_make_no_connections(cell):
    cell.open()
    watches = [cell.watch() for _ in range(10)]
    yield lambda: time.sleep(12)  # the first probes may need a connection
    cell.router.connections.clear()
    yield lambda: time.sleep(22)
    assert len(cell.router.connections) < len(watches) / 2, len(cell.router.connections)
    for watch in watches:
        cell.follows(watch)


@row(not_at_etcd="only the client's timer is tried")
def idle_connections_end(cell):
    cell.needs("memory")
    cell.open()
    cell.succeed("durable", count=12)
    assert len(cell.sockets()) > 2
    yield lambda: time.sleep(65)
    cell.succeed()
    assert wait_for(lambda: len(cell.sockets()) <= 2), cell.sockets()


@row(is_quick=True)
def each_socket_has_keep_alive(cell):
    cell.open()
    locks, _ = cell.hold(), cell.watch()
    for lock in locks:
        cell.send(*lock.words)
    cell.succeed()
    assert wait_for(lambda: set(cell.sockets()) == {2}, LEASE), cell.sockets()
    yield


@row()
def a_router_forgets_all_connections(cell):
    cell.open()
    locks, watch = cell.hold(), cell.watch()
    cell.succeed(count=4)
    cell.router.forget()
    cell.succeed(*reversed(cell.calls[:-len(cell.kinds)]))  # a write first
    cell.follows(watch)
    yield outlast_lease
    cell.release(locks)
    cell.succeed()


@row()
def a_router_forgets_the_idle_connection_of_a_waiter(cell):
    cell.open()
    locks = cell.hold()
    waiters = [cell.send("lock", lock.words[1], 600, lock.words[3]) for lock in locks]
    yield lambda: time.sleep(LEASE - 1)
    cell.router.forget(idle_seconds=LEASE / 2)
    cell.release(locks)
    cell.release([waiter.expect() for waiter in waiters])


@row(is_quick=True)
def a_late_answer_reaches_no_other_call(cell):
    cell.needs("memory")
    gateway = cell.open_gateway(timeout="2s")
    cell.members.put(name := cell.name(), "expected")
    cell.occupy(name, "expected")
    cell.succeed("get")
    was_late = gateway.once(Late(3), is_work)
    cell.attempt("get", 2)
    assert was_late.is_set()
    for _ in range(3):
        for reply in (cell.send("get", name, PATIENCE).reply(), cell.who(name)):
            assert reply.outcome == "ok" and "expected" in reply.text, reply
    yield


@row(is_quick=True)
def a_renewed_certificate_retires_idle_connections_but_no_session(cell):
    gateway = cell.open_gateway(timeout="60s")
    locks, watch = cell.hold(), cell.watch()
    cell.succeed("get", count=3)
    former = gateway.requests[0].certificate
    cell.install("renewed")
    time.sleep(1.5)  # the C client compares the files once a second
    gateway.requests.clear()
    cell.succeed("durable")
    cell.follows(watch)
    cell.release(locks)
    grants = [one for one in gateway.requests if one.path == "/v3/lease/grant"]
    assert grants and all(one.certificate != former for one in grants)
    assert not any(one.path == "/v3/watch" for one in gateway.requests)
    yield


@row()
def a_key_file_may_become_unreadable(cell):
    """As for a daemon that drops root."""
    cell.open()
    locks, watch = cell.hold(), cell.watch()
    cell.host.path("/etc/tls/client.key").unlink()
    yield lambda: cell.members.stop(0, signal.SIGKILL)
    yield outlast_lease
    cell.follows(watch)
    cell.release(locks)
    if cell.has("memory"):
        cell.succeed()


# ---- Watches

@row()
def a_watch_reports_a_store_that_began_anew(cell):
    cell.open()
    for _ in range(100):
        cell.members.put(cell.key, "a higher revision")
    watch = cell.watch()
    yield lambda: (cell.members.wipe(), cell.members.repair())
    watch.expect("gap")
    if cell.has("memory"):  # the tool has ended
        watch.expect("list").expect("listed")
        cell.follows(watch)


@row(is_quick=True)
def a_watch_that_breaks_before_its_first_event_misses_nothing(cell):
    gateway = cell.open_gateway()
    revisions = [cell.members.put(cell.key, value) for value in "abc"]
    was_cut = gateway.once(CutAfter(b'"created"'), lambda request: request.path == "/v3/watch")
    watch = cell.send("watch", cell.key, revisions[0])
    for value in "abc":
        watch.expect("put", value)
    assert was_cut.is_set()
    yield


@row()
def a_watch_gets_a_big_deletion(cell):
    cell.open()
    watch = cell.watch()
    folder, count = watch.words[1] + "big/", 5000
    for first in range(0, count, 100):
        cell.members.must("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(f"{folder}{number:01000}")}}
            for number in range(first, first + 100)]})
    for _ in range(count):
        watch.expect("put")
    cell.members.must("/v3/kv/deleterange",
                      {"key": b64(folder), "range_end": b64(folder[:-1] + "0")})
    for _ in range(count):
        watch.expect("delete")
    cell.follows(watch)
    yield


# ---- Outcomes and messages

GATEWAY_ERRORS = [(504, {"error": "Gateway Timeout"}), (502, "<h1>Bad Gateway</h1>"),
                  (500, {"error": {"code": 500, "message": "upstream reset"}}),
                  (504, {"error": "gateway_timeout", "message": "too late"}),
                  (503, {"message": ["no healthy upstream"]})]


@row(is_quick=True)
def a_write_is_executed_once_after_a_gateways_error(cell):
    """etcd has no sessions, so there the write is unknown."""
    gateway, outcome = cell.open_gateway(), "unknown" if isinstance(cell.members, Etcd) else "ok"
    for (status, body), call in itertools.product(GATEWAY_ERRORS, WRITES):
        was_lost = gateway.once(Answer(status, body, passes_on=True), is_write)
        words = cell.send(*cell.words_of(call)).expect(outcome).words
        key = words[1] if call == "put" else words[3].split(":")[1]
        assert was_lost.is_set() and cell.members.pair(key)["version"] == "1", (call, body)
    yield


@row(is_quick=True)
def reads_watches_and_waits_go_on_after_a_gateways_error(cell):
    gateway = cell.open_gateway()
    for status, body in GATEWAY_ERRORS:
        for call in (*READS, *cell.kinds):
            was_refused = gateway.once(Answer(status, body, passes_on=True), is_work)
            assert not (failures := cell.attempt(call)), (call, body, failures)
            assert was_refused.is_set()
        gateway.once(Answer(status, body), lambda request: request.path == "/v3/watch")
        cell.watch()
    yield


@row(is_quick=True, not_at_etcd="it has no plain locks")
def a_grant_that_a_gateway_has_lost_is_withdrawn(cell):
    """A lock that stayed would block the name for its lease time."""
    gateway = cell.open_gateway()
    was_lost = gateway.once(Answer(502, "Bad Gateway", passes_on=True),
                            lambda request: request.path == "/v1/acquire")
    lock = cell.send(*cell.words_of("plain", 0))
    if lock.reply().outcome == "ok":
        cell.release([lock])
    assert was_lost.is_set()
    cell.send("lock", lock.words[1], LEASE / 4, "plain").expect()
    yield


@row(is_quick=True, not_at_etcd="no request reaches a member")
def a_message_names_the_status_of_a_proxy(cell):
    gateway = cell.open_gateway(timeout="60s")
    for status, body in ((403, "<h1>Forbidden</h1>"), (502, {"message": "no upstream"})):
        gateway.rule = lambda _, answer=Answer(status, body): answer
        for call in cell.calls:
            failures = cell.attempt(call, 0 if cell.has("memory") or call in cell.kinds else 60)
            text = failures[0].text.replace(str(gateway.port), "").replace(cell.prefix, "")
            assert failures[0].outcome == "failed" and str(status) in text, (call, failures)
    yield


@row(is_quick=True, not_at_etcd="it has no such refusal")
def a_call_goes_on_after_the_refusal_of_a_stopping_member(cell):
    """The next connection reaches another member, as behind a balancer."""
    gateway = cell.open_gateway()
    reason = "the member stops"
    of_store = {"error": "etcdserver: no leader", "message": "etcdserver: no leader", "code": 14,
                "cause": "stopping", "reason": reason}
    for call in cell.calls:
        cell.succeed(call)
        is_own_api = call in ("plain", "who")
        body = {"error": "stopping", "message": reason} if is_own_api else of_store
        was_refused = gateway.once(Answer(503, body), is_work)
        cell.succeed(call)
        assert was_refused.is_set()
    yield


@row()
def a_login_carries_no_refused_token(cell):
    yield cell.members.turn_logins_on
    gateway = cell.open_gateway(user="root:secret")
    failures = cell.attempt("durable")
    yield lambda: time.sleep(2 * TOKEN_SECONDS + 1)
    failures += [failure for call in cell.calls for failure in cell.attempt(call)]
    yield cell.members.turn_logins_off
    logins = [one.data.lower() for one in gateway.requests if one.path.endswith("/authenticate")]
    assert not failures, failures
    assert len(logins) > 1 and not any(b"\nauthorization:" in data for data in logins), logins


@row(is_quick=True)
def the_text_of_other_clients_stays_on_its_line(cell):
    text = "x\nforged \x1b[2J"
    blocked, labelled = cell.name(), cell.name()
    cell.members.put(f"{blocked}/{text}", "")
    cell.occupy(labelled, text)
    cell.open(timeout="60s")
    texts = [cell.send("lock", name, 0, "durable").reply().text for name in (blocked, labelled)]
    assert "forged" in texts[0] + "".join(cell.driver.warnings), texts
    texts.append(cell.who(labelled).text)
    assert "forged" in texts[-1], texts
    for line in "\n".join(texts + cell.driver.warnings).splitlines():
        assert not line.startswith("forged") and "\x1b" not in line, (texts, cell.driver.warnings)
    yield


# ---- Orderly restarts

def restart_each(members):
    for index in (0, 1, 2, 0, 1, 2):
        time.sleep(1)
        members.stop(index)
        members.repair()


@row(not_at_etcd="it ends writes as unknown when it stops")
def orderly_restarts_fail_no_call(cell):
    def work(call):
        failures, count = [], 0
        while not is_over.wait(0 if cell.has("memory") else 0.2):
            failures, count = failures + cell.attempt(call), count + 1
        return failures if count > 6 else [f"only {count} calls: {call}"]

    cell.open()
    locks, watch, is_over = cell.hold(), cell.watch(), threading.Event()
    calls = cell.calls + [*WRITES] * (6 if cell.has("memory") else 0)
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        results = pool.map(work, calls)
        try:
            yield lambda: restart_each(cell.members)
        finally:
            is_over.set()
    assert not (failures := list(itertools.chain(*results))), (len(failures), failures[:5])
    cell.follows(watch)
    cell.release(locks)


@row()
def a_benchmark_goes_on_at_another_member(cell):
    cell.needs("bench")
    cell.open()
    revision = cell.members.put(cell.key, "before")
    bench = cell.send("bench", 10)
    assert wait_for(lambda: int(cell.members.must("/v3/kv/range", {"key": b64(cell.key)})
                                ["header"]["revision"]) > revision + 20)
    yield lambda: cell.members.stop(0)
    reply = bench.reply()
    assert reply.outcome == "ok" and json.loads(reply.text)["failed"] <= 6, reply


# ---- The process

def keep_tls_busy(cell):
    """Commands that make handshakes in the driver's other threads."""
    for _ in range(4):
        cell.send("watch", cell.prefix, 1)


@row(not_at_etcd="only the client's process is tried")
def exit_with_open_objects_does_not_crash(cell):
    cell.needs("fork")
    for step in range(40):
        cell.open()
        cell.succeed("get")
        for _ in range(4):
            keep_tls_busy(cell)
        time.sleep(step * 0.004)
        cell.send("exit", 7)
        assert cell.driver.process.wait(PATIENCE) == 7, cell.driver.process.returncode
        assert not cell.driver.output
    yield


@row(not_at_etcd="only the client's process is tried")
def a_forked_child_opens_its_own_client(cell):
    """OpenSSL holds its locks longest during the first handshakes of a process."""
    cell.needs("fork")
    for _ in range(20):
        cell.open(timeout="60s")
        cell.router.connections.clear()
        keep_tls_busy(cell)
        assert wait_for(lambda: cell.router.connections)
        children = []
        for _ in range(10):
            children.append(cell.send("fork", *cell.words_of("get")))
            time.sleep(0.005)
        for child in children:
            child.expect("forked").expect()
        cell.close()
    yield


@row(is_quick=True, not_at_etcd="only the client's process is tried")
def fork_does_not_wait_for_the_network(cell):
    """One thread waits for a handshake, and one for a name server, beyond the test's patience."""
    cell.needs("fork")
    yield cell.members.freeze_first
    cell.open("n1.test:2379", timeout="600s")
    cell.send(*cell.words_of("get", 600))
    assert wait_for(cell.sockets)
    time.sleep(0.3)
    cell.send("fork", *cell.words_of("get")).expect("forked")
    for server in cell.stage.name_servers:
        server.ignored.add(cell.host.address)
    cell.open(timeout="600s", variables={"RES_OPTIONS": "timeout:30 attempts:5"})
    cell.send(*cell.words_of("get", 600))
    time.sleep(1)
    cell.send("fork", *cell.words_of("get")).expect("forked")


# ---- The table

def try_row(trial, clients, members):
    def title(client):
        return f"{type(members).__name__}, {client.__name__}: {trial.__name__}"

    def report(cell, end):
        if isinstance(end, DoesNotApply):
            return suite.skip(title(cell.client), str(end))
        lines = [line for driver in cell.drivers[-1:]
                 for line in [*driver.output, *(f"{text}\n" for text in driver.warnings[-8:])]]
        return suite.check(title(cell.client), isinstance(end, StopIteration),
                           "".join(traceback.format_exception(None, end, end.__traceback__)[2:] +
                                   lines))

    if isinstance(members, Etcd) and trial.not_at_etcd:
        for client in clients:
            suite.skip(title(client), trial.not_at_etcd)
        return
    members.stage.repair()
    members.repair()
    members.lead_at_last()
    cells = [Cell(client, members) for client in clients]
    with concurrent.futures.ThreadPoolExecutor(len(cells)) as pool:
        run_in_step({cell: trial(cell) for cell in cells}, report, pool.map)
    for cell in cells:
        cell.close()


def main():
    is_quick = "--quick" in sys.argv
    known = [one.__name__ for one in (*ROWS, *CLIENTS, Tenured, Etcd)] + ["--quick"]
    for word in sys.argv[1:]:
        if not any(word in name for name in known):
            sys.exit(f"{word} selects nothing. Use a part of one of these: {' '.join(known)}")
    sys.setswitchinterval(0.001)  # for the routers' threads
    clients = selected(CLIENTS)
    stage = Stage(SCRATCH, clients)
    for server in selected([Tenured, Etcd]):
        if shutil.which(server.program) is None:
            suite.skip(server.__name__, f"there is no {server.program}")
            continue
        members = server(stage)
        for trial in selected([one for one in ROWS if one.is_quick or not is_quick]):
            try_row(trial, clients, members)
        if members.processes:
            members.wipe()


cluster.play(main, suite, SCRATCH)
