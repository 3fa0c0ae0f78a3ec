#!/usr/bin/env python3
"""A cluster in which tokens and certificates last seconds, and backups, comparisons and compactions
follow as fast. Each period comes round several times, and the clients notice nothing."""
import collections
import json
import pathlib
import re
import socket
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from busy_clients import Clients, count_logins, metric  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="short-periods-"))
ROUNDS, ROUND_SECONDS, CERTIFICATE_SECONDS, BACKUPS_KEPT = 14, 5, 20, 3
PERIODS = ["--auth-token-ttl=12", "--backup-every=3s", f"--backup-keep={BACKUPS_KEPT}",
           "--corrupt-check-time=3s", "--auto-compaction-retention=6s",
           "--watch-progress-notify-interval=1s"]
AUTHORITY = """[own]
database = index
serial = serial
new_certs_dir = .
unique_subject = no
copy_extensions = copy
policy = names
[names]
commonName = supplied
"""
suite = tap.Suite()
members = cluster.Cluster(3, "4s", [*logins.FLAGS, *PERIODS, "--require-login"], SCRATCH)
monitors = cluster.free_ports(3)


def renew_certificates():
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + CERTIFICATE_SECONDS))
    for name in (*members.names, "client"):
        authority = "ca" if name == "client" else "stranger"
        sign(name, authority, end)
    sign("node", "ca", end)


def sign(name, authority, end):
    done = cluster.run(
        f"openssl ca -batch -notext -config ca.cnf -name own -md sha256 -rand_serial "
        f"-cert {authority}.pem -keyfile {authority}.key -startdate 200101000000Z -enddate {end} "
        f"-in {name}.csr -out next.pem".split(), cwd=SCRATCH)
    assert done[0] == 0, done
    (SCRATCH / "next.pem").rename(SCRATCH / f"{name}.pem")


def start(index):
    own = SCRATCH / members.names[index]
    members.start(index, *logins.tls_flags(SCRATCH), f"--peer-ca={SCRATCH}/stranger.pem",
                  f"--peer-cert={own}.pem", f"--peer-key={own}.key", f"--backup-to={own}.backups",
                  f"--listen-metrics-urls=http://127.0.0.1:{monitors[index]}")


def await_ready():
    for index, port in enumerate(monitors):
        assert cluster.wait_for(lambda: logins.Caller(port).http("GET", "/readyz")[0] == 200), \
            members.log(index)


def caller(token=None):
    return logins.Caller(members.client_ports[2], token, SCRATCH / "client")


def backups_of(name):
    return sorted((SCRATCH / f"{name}.backups").glob("*.backup"))


def observe(seen, root):
    for name, port, monitor in zip(members.names, members.client_ports, monitors):
        with root.context.wrap_socket(socket.create_connection(("127.0.0.1", port)),
                                      server_hostname="127.0.0.1") as tls:
            seen[f"certificates_of_{name}"].add(tls.getpeercert()["serialNumber"])
        seen[f"compactions_of_{name}"].add(metric(monitor, "etcd_debugging_mvcc_compact_revision"))
        seen[f"backups_of_{name}"].update(backups_of(name))
    groups = json.loads(root.http("GET", "/v1/groups")[1])["groups"]
    seen["comparisons"].update((one["comparison"]["slot"], one["comparison"]["verdict"])
                               for one in groups if one.get("comparison"))
    seen["tokens"].add(root.token)


def run_round(clients, root):
    """Returns the caller with its new certificate and token."""
    renew_certificates()
    root = caller(root.fresh_token or root.token)
    clients.write_for(root, ROUND_SECONDS)
    return root


def check_members(seen):
    for period, values in seen.items():
        suite.check(f"there_were_several_{period}", len(values) >= 5, values)
    suite.check("the_stores_were_equal", {one[1] for one in seen["comparisons"]} == {"equal"},
                seen["comparisons"])
    for index, name in enumerate(members.names):
        suite.check(f"{name}_deletes_old_backups", len(backups_of(name)) <= BACKUPS_KEPT + 1)
        errors = re.findall(r"^\S+ +error .*", members.log(index), re.M)
        suite.check(f"{name}_logs_no_error", not errors, errors)


def main():
    assert cluster.certify(SCRATCH), "openssl has failed"
    (SCRATCH / "ca.cnf").write_text(AUTHORITY)
    (SCRATCH / "index").touch()
    for name in members.names:
        logins.issue(SCRATCH, name, f"/CN={name}", f"IP:127.0.0.1,DNS:{name}")
    renew_certificates()
    for index in range(3):
        start(index)
    logins.add_users(caller())
    caller().must("auth/enable")
    await_ready()
    renew_certificates()
    clients = Clients(SCRATCH, members.endpoints, ca=f"{SCRATCH}/ca.pem",
                      certificate=f"{SCRATCH}/client.pem", key=f"{SCRATCH}/client.key")
    root = run_round(clients, caller().log_in("root"))
    before, seen = [count_logins(port) for port in monitors], collections.defaultdict(set)
    for _ in range(ROUNDS):
        root = run_round(clients, root)
        observe(seen, root)
    check_members(seen)
    suite.check("no_client_logs_in_again", [count_logins(port) for port in monitors] == before)

    # New connections need the present certificates, tokens and revisions.
    members.members[0].terminate()
    members.members[0].wait()
    start(0)
    root = run_round(clients, run_round(clients, root))
    await_ready()
    clients.check(suite, root)
    after = [count_logins(port) for port in monitors]
    suite.check("nor_after_a_restart", after == [0, *before[1:]], (before, after))


if __name__ == "__main__":
    cluster.play(main, suite, SCRATCH)
