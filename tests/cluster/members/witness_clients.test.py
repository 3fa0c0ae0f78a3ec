#!/usr/bin/env python3
"""Each command, route, option and client at a witness, and with a witness first in the list (X1).

The commands and options come from the help texts, and the routes from the source. The test fails if
one of them has no row here.
"""
import json
import pathlib
import re
import shutil
import socket
import struct
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "python"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
import tenure  # noqa: E402
from cluster import SOURCE, TENURE, TENURED, run, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="witness-clients-"))
WITNESS, A, B = range(3)
REFUSAL = "is a witness, and serves no clients"
suite = tap.Suite()
PEER_OPTIONS = {"peer-ca": "ca.pem", "peer-cert": "node.pem", "peer-key": "node.key",
                "peer-crl": "none.crl", "cluster-key-file": "cluster.key"}
three = cluster.Cluster(3, scratch=SCRATCH, flags=[
    *logins.FLAGS, *(f"--{name}={SCRATCH / file}" for name, file in PEER_OPTIONS.items())])
SERVERS = f"{three.endpoint(A)},{three.endpoint(B)}"
MONITORS, TARGET, SECURE = cluster.free_ports(3)

# With the witness first, a command has the outcome that it has without the witness (SAME), or it
# succeeds and prints this pattern. {id} is the id of the latest lock or lease.
SAME = None
BENCH = "--count 4 --clients 4"
SERVED = [("status", "n1 of cluster .*a witness"), ("status --groups", "group +65534"),
          ("members", "n1 +1 +witness"), ("members check", "3 of 3"), ("groups", "65534"),
          ("top --duration 300ms", "n1 is up"), ("leader", "65534: n[23] leads, version [1-9]"),
          ("locks --watch --duration 300ms", "")]
# A witness answers these with a warning. `job` is a durable lock.
WARNED = [("who job", "job is locked"), ("locks", "job")]
REFUSED = [
    ("put /k v", ""), ("get /k", "^v$"), ("watch /k --rev 1 --duration 300ms", ""),
    ("txn", ""), ("du", "/k"), ("top --once", "/k"), ("del /other", "0"),
    ("lock free -- echo ran", "ran"), ("lock --durable free -- echo ran", "ran"),
    ("register /service up -- echo ran", "ran"),
    ("lock --detach own", "."), ("unlock {held}", "unlocked"),
    ("lock --detach --durable --ttl 1m job", "."), ("who --durable job", "job is locked"),
    ("unlock {id}", "unlocked"),
    ("unlock --force nothing", SAME), ("hand-over --to n2 nothing", SAME),
    ("lease grant 1m", "."), ("lease ttl {id}", "."), ("lease list", "."),
    ("lease revoke {id}", ""), ("lease keep-alive {id}", SAME),
    ("history first", "put"), ("rollback first --rev 2 --yes", "0 restored"),
    ("quota set /k 1MiB", "may take"), ("quota list", "/k"), ("quota remove /k", ""),
    ("alarm list", SAME), ("alarm disarm", SAME), (f"backup {SCRATCH}/backup", ""),
    *((f"bench {load} {BENCH}", "a second, with 4 clients")
      for load in ("put", "range", "keep-alive", "watch", "lock", "txn")),
    ("bench kubernetes --duration 1s --factor 0.01", ""), ("compact", ""), ("compare", "equal at"),
    (f"migrate --to 127.0.0.1:{TARGET} --from", ""),
    (f"migrate --from 127.0.0.1:{TARGET} --to", SAME),
    ("groups found 7 n9", SAME), ("groups add 7 n9", SAME), ("groups remove 7 n9", SAME),
    ("groups replace 7 n2 n9", SAME), ("groups cancel 7", SAME), ("groups dissolve --yes 7", SAME),
    ("groups recover --yes 7", SAME), ("groups restore --yes 7 group.backup", SAME),
    ("members add n2 127.0.0.1:1", SAME), ("members cancel n2", SAME), ("leader move n1", SAME),
    ("role add app", ""), ("role grant app read /k", ""), ("role grant app write /k", ""),
    ("role grant app readwrite /k", ""), ("role show app", "/k"), ("role list", "app"),
    ("role revoke app /k", ""), ("user add ann:word", ""), ("user password ann:other", ""),
    ("user grant ann app", ""), ("user roles ann", "app"), ("user revoke ann app", ""),
    ("user list", "ann"), ("user delete ann", ""), ("role delete app", ""),
    (f"cert bob --cluster-key-file {SCRATCH}/cluster.key --out {SCRATCH}/bob", "client.pem"),
    ("user add root:word", ""), ("user grant root root", ""), ("auth status", SAME),
    ("auth enable", ""), ("get /k --user root:word", "^v$"),
    ("auth new-secret --user root:word", ""), ("auth disable --user root:word", ""),
    ("leader drop", "leads next"),
]
LAST = [("members remove n1", "")]  # see a_removal_says_what_is_left()

# All other routes are refused.
SERVED_PATHS = {"/", "/health", "/livez", "/readyz", "/metrics", "/v1/status", "/v1/members",
                "/v1/groups", "/v1/groups/members", "/v1/events", "/v1/history"}
# It votes on leases, so it knows their owners. With --require-login it refuses these too.
LEASE_PATHS = {"/v1/who": "?name=job", "/v1/locks": "", "/v1/leases": "", "/v1/watch": "?wrong=1"}

# The options of tenured that all members may share, and the others.
SHARED_OPTIONS = {
    "cluster": "tenure", "witness-log-bytes": 1 << 20, "names-max": 1000, "drift-ppm": 500,
    "advertise-client": f"https://127.0.0.1:{SECURE}",
    "listen-client": f"https://127.0.0.1:{SECURE}",
    "client-ca": SCRATCH / "ca.pem", "client-cert": SCRATCH / "node.pem",
    "client-key": SCRATCH / "node.key", "permissions": SCRATCH / "permissions.json",
    "client-crl": SCRATCH / "none.crl",
    "insecure": None, "config-file": SCRATCH / "options.yaml", "log-format": "text",
    "log-level": "info", "want": "elected", "require-login": None, "etcd-version": "3.5.24",
    "client-connections-max": 100, "backup-to": SCRATCH / "missing", "backup-every": "1s",
    "backup-keep": 2, "auto-compaction-retention": "1h", "quota-backend-bytes": 1 << 30,
    "max-request-bytes": 1 << 20, "max-txn-ops": 200, "auth-token-ttl": 100,
    "audit-log": SCRATCH / "audit.log"}
OTHER_OPTIONS = {
    *PEER_OPTIONS, *"name peers data-dir lease witness listen-peer".split(),  # given already
    *"join table advertise-peer".split(),  # other forms of those
    "listen-metrics-urls",  # given by start_witness()
    *"help help-all version".split(),  # no settings
    # See derived_tls.test.py.
    *"derived-tls second-key-file cert-names client-cert-optional".split(),
    *"follower bootstrap diskless leader-priority".split()}  # refused: see witness.test.py


def tool(command, endpoints):
    words = command.split()
    if "--cluster-key-file" in words:  # it turns TLS on, which these members lack
        endpoints = ",".join(f"http://{one}" for one in endpoints.split(","))
    at = words.index("--") if "--" in words else len(words)
    words[at:at] = [endpoints] if words[0] == "migrate" else ["--endpoints", endpoints]
    return run([TENURE, *words], typed="put /t v\n")


def each_command_has_a_row():
    text = run([TENURE, "--help"])[1]
    usages = re.findall(r"^  ([a-z][a-z-]*)(.*?)(?:  |$)",
                        text[text.index("Commands ("):text.index("Options:")], re.MULTILINE)
    tried = {(row.split()[0], word) for row, _ in SERVED + WARNED + REFUSED + LAST
             for word in row.split()}
    missing = []
    for name, _ in usages:
        usage, _, rest = run([TENURE, name, "--help"])[1].partition("\nOptions:")
        line = re.search(rf"^Usage: tenure {name} (.*)", usage, re.MULTILINE)[1]
        if "--endpoints" in rest or "--from HOST" in rest:
            verbs = re.findall(r"(?<![-\w])[a-z][a-z-]+", line)
            missing += [(name, word) for word in (name, *verbs) if (name, word) not in tried]
    suite.check("each_command_has_a_row", len(usages) > 25 and not missing, missing)


def try_commands(title, rows, is_served):
    alone_faults, first_faults, last_id = [], [], ""
    for row, pattern in rows:
        command = row.replace("{id}", last_id)
        if "{held}" in row:
            command = row.format(held=cluster.acquire(three.endpoint(A), "held")["holding"])
        alone = tool(command, three.endpoint(WITNESS))
        if (alone[0], REFUSAL in alone[2]) != ((0, False) if is_served else (1, True)):
            alone_faults.append(f"{command}: {alone}")
        first = tool(command, three.endpoints)
        if pattern is SAME:
            is_right = first == tool(command, SERVERS)
        else:
            is_right = first[0] == 0 and re.search(pattern, first[1], re.MULTILINE)
        if not is_right or REFUSAL in first[1] + first[2]:
            first_faults.append(f"{command}: {first}")
        if row.startswith(("lock --detach", "lease grant")):
            last_id = "".join(re.findall(r"\b[0-9a-f]{10,32}\b", first[1])[:1])
    suite.check(f"{title}_at_the_witness", not alone_faults, "\n".join(alone_faults))
    suite.check(f"{title}_with_the_witness_first", not first_faults, "\n".join(first_faults))


def it_says_that_it_knows_no_durable_lock():
    with tenure.Client(SERVERS).durable_lock("job"):
        try_commands("commands_for_locks", WARNED, True)
        seen = [tool(command, three.endpoint(WITNESS))[2] for command, _ in WARNED]
    suite.check("it_warns_of_durable_locks", all("durable locks are missing" in s for s in seen),
                seen)


def it_shows_no_figure_that_it_does_not_know():
    out = tool("leader", three.endpoint(WITNESS))[1]
    suite.check("it_shows_no_version_of_the_leader", re.search("n[23] leads\n", out), out)
    out = tool("status --groups", three.endpoint(WITNESS))[1]
    suite.check("it_shows_no_executed_slots", re.search("group +65534 .* leader n[23] *\n", out),
                out)


def a_removal_says_what_is_left():
    """The warning of one copy ends with the witness."""
    seen = tool("members remove n1", three.endpoint(WITNESS))
    suite.check("a_removal_at_the_witness", seen[0] == 1 and REFUSAL in seen[2], seen)
    cluster.await_may_stop(three.endpoint(A), "n1")
    seen = tool("members remove n1", three.endpoints)
    suite.check("a_removal_with_the_witness_first", seen[0] == 0 and "n1 leaves" in seen[1], seen)
    suite.check("two_servers_are_left", "tolerate no failure" in seen[2], seen)
    seen = tool("members remove n3", SERVERS)
    suite.check("one_copy_is_left", seen[0] == 0 and "n2 has the only copy" in seen[2], seen)


def routes():
    """The method and path of each route in the two tables."""
    def table(file):
        return re.search(r"routes\[\] = {(.*?)^};", (SOURCE / "src" / file).read_text(),
                         re.DOTALL | re.MULTILINE)[1]
    own = re.findall(r'TN__HTTP_(\w+),\s*"([^"]*)"', table("server/api/port/api_routes.c"))
    etcds = re.findall(r'"[^"]*",\s*"([^"]*)"', table("server/service/etcd_routes.c"))
    return own + [("POST", f"/v3/{path}") for path in etcds]


def try_routes(title, caller, lease_paths):
    faults = []
    for verb, path in routes():
        status, text = caller.http(verb, path + lease_paths.get(path, ""),
                                   {} if verb == "POST" else None)
        if path in SERVED_PATHS or path in lease_paths:
            is_right = status == (400 if path == "/v1/watch" else 200)  # a watch would not end
        else:
            answer = json.loads(text) if status == 503 else {}
            is_right = (answer.get("error") == "witness"
                        and answer["members"] == [f"http://{three.endpoint(i)}" for i in (A, B)]
                        and answer.get("code") == (14 if path.startswith("/v3/") else None))
        if not is_right:
            faults.append(f"{verb} {path}: {status} {text[:200]}")
    suite.check(title, len(routes()) > 70 and not faults, "\n".join(faults))


def it_never_shows_an_empty_store():
    texts = [ask(f"http://{three.endpoint(WITNESS)}{path}")[1] for path in sorted(SERVED_PATHS)]
    found = re.findall(r'"store"|"store_bytes"|^etcd_mvcc\w+|^tenure_store\w+', "\n".join(texts),
                       re.MULTILINE)
    suite.check("it_reports_no_figure_of_the_store", not found, found)
    out = tool("status", three.endpoint(A))[1]
    suite.check("status_at_a_server_names_it", re.search("member n1 .* witness, connected", out),
                out)
    seen = [ask(f"http://{address}/serving")[0] for address in (
        three.endpoint(A), three.endpoint(B), three.endpoint(WITNESS), f"127.0.0.1:{MONITORS}")]
    suite.check("the_probe_for_load_balancers_fails_only_there", seen == [200, 200, 503, 503], seen)


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def http2_frames(port, request):
    """The kind and payload of all frames until the connection ends. None: it does not end."""
    received = b""
    with socket.create_connection(("127.0.0.1", port), cluster.PATIENCE) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0) + request)
        try:
            while more := connection.recv(65536):
                received += more
        except TimeoutError:
            return None
    frames = []
    while received:
        end = 9 + int.from_bytes(received[:3], "big")
        frames.append((received[3], received[9:end]))
        received = received[end:]
    return frames


def grpc_clients_are_turned_away():
    port = three.client_ports[WITNESS]
    seen = http2_frames(port, b"")
    suite.check("a_client_that_waits_for_the_settings_is_disconnected", seen == [], seen)
    fields = [(":method", "POST"), (":scheme", "http"), (":path", "/etcdserverpb.Watch/Watch"),
              (":authority", "localhost"), ("content-type", "application/grpc")]
    block = b"".join(bytes([0, len(name), *name.encode(), len(value), *value.encode()])
                     for name, value in fields)
    seen = http2_frames(port, frame(1, 4, 1, block))
    refused_stream = (3, struct.pack(">I", 7))
    suite.check("a_call_that_is_sent_at_once_may_be_repeated_elsewhere",
                seen and refused_stream in seen and 7 in dict(seen), seen)


def a_wait_goes_on_beside_a_server_that_is_down():
    seen = tool("lock --wait 500ms free -- true", f"127.0.0.1:{SECURE},{three.endpoint(WITNESS)}")
    suite.check("a_wait_goes_on_beside_a_server_that_is_down", seen[0] == 124, seen)


def the_python_client_passes_over_it():
    def outcome(endpoints, kind, wait):
        try:
            with getattr(tenure.Client(endpoints), kind)("python", wait=wait):
                return "locked"
        except tenure.Error as error:
            return error.code
    kinds = ("lock", "lead", "durable_lock")
    began = cluster.now()
    seen = [outcome(three.endpoint(WITNESS), kind, cluster.PATIENCE) for kind in kinds]
    suite.check("python_at_the_witness_does_not_wait",
                seen == ["witness"] * 3 and cluster.now() - began < cluster.PATIENCE, seen)
    try:
        seen = tenure.Client(three.endpoint(WITNESS)).get("python", timeout=cluster.PATIENCE)
    except tenure.Error as error:
        seen = error.code
    suite.check("nor_does_its_read", seen == "witness", seen)
    seen = [outcome(three.endpoints, kind, cluster.PATIENCE) for kind in kinds]
    suite.check("python_with_the_witness_first", seen == ["locked"] * 3, seen)
    seen = outcome(f"127.0.0.1:{SECURE},{three.endpoint(WITNESS)}", "lock", 0)  # not open yet
    suite.check("its_refusal_hides_no_fault_of_a_server", seen == "unreachable", seen)
    seen = outcome(f"{three.endpoint(WITNESS)},127.0.0.1:{SECURE}", "lock", 0)
    suite.check("nor_does_it_if_it_comes_first", seen == "unreachable", seen)


def start_witness(*flags):
    three.start(WITNESS, "--witness", f"--listen-metrics-urls=http://127.0.0.1:{MONITORS}", *flags)


def restart_witness(*flags):
    three.members[WITNESS].terminate()
    three.members[WITNESS].wait(cluster.PATIENCE)
    start_witness(*flags)
    process, url = three.members[WITNESS], f"http://127.0.0.1:{MONITORS}"
    return wait_for(lambda: process.poll() is not None or (
        "\ntenure_members_connected 3\n" in ask(f"{url}/metrics")[1]
        and ask(f"{url}/readyz")[0] == 200)) and process.poll() is None


def it_starts_with_the_options_of_all_members():
    text = run([TENURED, "--help-all"])[1]
    own = set(re.findall(r"^  --([a-z-]+)", text[:text.index("tenured can be started")],
                         re.MULTILINE))
    missing = own - set(SHARED_OPTIONS) - OTHER_OPTIONS
    suite.check("each_option_has_a_row", len(own) > 30 and not missing, missing)
    suite.check("require_login_does_not_stop_it", restart_witness("--require-login"))
    try_routes("with_require_login_it_serves_the_routes_for_monitors",
               logins.Caller(three.client_ports[WITNESS]), {})
    seen = [tool(f"status {user}", three.endpoint(WITNESS)) for user in ("", "--user root:word")]
    suite.check("status_needs_no_login_there", all(one[0] == 0 for one in seen), seen)
    (SCRATCH / "options.yaml").write_text("log-level: info\n")
    (SCRATCH / "permissions.json").write_text("{}")
    (SCRATCH / "permissions.json").chmod(0o600)
    flags = [f"--{name}" if value is None else f"--{name}={value}"
             for name, value in SHARED_OPTIONS.items()]
    suite.check("the_options_of_all_members_do_not_stop_it", restart_witness(*flags),
                three.log(WITNESS)[-2000:])
    suite.check("it_logs_those_without_effect", all(
        f"--{name}: a witness" in three.log(WITNESS)
        for name in ("backup-to", "want", "require-login")))
    access = f"status --ca {SCRATCH}/ca.pem"
    seen = [tool(command, f"127.0.0.1:{SECURE}")[0] for command in (
        access, f"{access} --cert {SCRATCH}/node.pem --key {SCRATCH}/node.key")]
    suite.check("client_certificates_restrict_its_status", seen == [1, 0], seen)
    restart_witness()


def main():
    if shutil.which("openssl") is None:
        suite.skip("witness_clients", "openssl is not installed")
        return
    run(["sh", SOURCE / "tests/support/certificates.sh", SCRATCH], seconds=120)
    (SCRATCH / "cluster.key").write_text("a" * 64)
    (SCRATCH / "cluster.key").chmod(0o600)
    start_witness()
    three.start(A)
    three.start(B)
    cluster.start([TENURED, "--data-dir", SCRATCH / "target", "--lease", "1s",
                   "--log-level", "error", "--listen-client", f"127.0.0.1:{TARGET}"])
    three.wait_ready()
    logins.Caller(three.client_ports[A]).must("kv/put", key=logins.b64("first"))
    wait_for(lambda: re.search("n[23] leads", tool("leader", three.endpoint(WITNESS))[1]))
    each_command_has_a_row()
    try_routes("it_serves_only_what_it_knows", logins.Caller(three.client_ports[WITNESS]),
               LEASE_PATHS)
    it_never_shows_an_empty_store()
    grpc_clients_are_turned_away()
    the_python_client_passes_over_it()
    a_wait_goes_on_beside_a_server_that_is_down()
    try_commands("commands_for_monitors", SERVED, True)
    it_shows_no_figure_that_it_does_not_know()
    it_says_that_it_knows_no_durable_lock()
    try_commands("commands_for_clients", REFUSED, False)
    it_starts_with_the_options_of_all_members()
    a_removal_says_what_is_left()


cluster.play(main, suite, SCRATCH)
