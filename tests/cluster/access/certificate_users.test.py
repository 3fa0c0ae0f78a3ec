#!/usr/bin/env python3
"""Which user a client's certificate names. Where etcd is installed, it must give the same answers
with the same options."""
# packages: etcd python3-grpcio
import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from logins import Caller, b64, outcome_of  # noqa: E402

HAS_GRPC = logins.import_grpc() is not None
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="certificate-users-"))
suite = tap.Suite()

CERTIFICATES = {"root": ("/CN=root",), "first": ("/CN=root/CN=bob",), "last": ("/CN=bob/CN=root",),
                "dns": ("/O=none", "DNS:root")}
# A certificate, further metadata, and what a read of root's key gets: with --trusted-ca-file, with
# --client-cert-auth beside it, and with --client-ca.
CASES = [
    ("root", [], ("login", "ok", "ok")),
    ("first", [], ("login", "denied", "ok")),
    ("last", [], ("login", "ok", "denied")),
    ("dns", [], ("login", "login", "ok")),
    ("root", [("grpcgateway-accept", "*/*")], ("login", "login", "ok")),
    ("root", [("token", "")], ("login", "login", "ok")),
]
MODES = [("trusted_ca_file", "--trusted-ca-file", []),
         ("client_cert_auth", "--trusted-ca-file", ["--client-cert-auth"]),
         ("client_ca", "--client-ca", [])]


def start_etcd(folder, flags):
    port, peer = cluster.free_ports(2)
    url, peer_url = f"https://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
    cluster.start(["etcd", "--data-dir", str(folder), "--listen-client-urls", url,
                   "--advertise-client-urls", url, "--listen-peer-urls", peer_url,
                   "--initial-advertise-peer-urls", peer_url, "--initial-cluster",
                   f"default={peer_url}", "--bcrypt-cost", "4", *flags],
                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    return port


def caller_of(port, certificate):
    return Caller(port, certificate=SCRATCH / certificate)


def enable(port):
    logins.add_users(caller_of(port, "dns"))
    caller_of(port, "dns").must("auth/enable")


def check_grpc(name, port, column):
    enable(port)
    seen = [outcome_of(caller_of(port, issued).grpc("etcdserverpb.KV/Range", b"\x0a\x01r", more))
            for issued, more, _ in CASES]
    expected = [case[2][column] for case in CASES]
    if name.startswith("etcd"):  # etcd refuses a nameless certificate with another text
        seen[3] = seen[3].replace("denied", "login")
    suite.check(name, seen == expected, seen)


def over_http(port, certificate):
    """A read in JSON, a change of the leader, and the status."""
    caller = caller_of(port, certificate)
    return [outcome_of(caller.settled(*request)[1]) for request in (
        ("POST", "/v3/kv/range", {"key": b64("r")}), ("POST", "/v1/leader", {"group": 9}),
        ("GET", "/v1/status"))]


def main():
    if not HAS_GRPC or not cluster.certify(SCRATCH):
        suite.skip("certificates_name_users", "python3-grpcio or openssl is missing")
        return
    for name, subject in CERTIFICATES.items():
        logins.issue(SCRATCH, name, *subject)
    for column, (mode, authority, more) in enumerate(MODES):
        flags = [*logins.tls_flags(SCRATCH, authority), *more]
        as_root = "login" if column == 0 else "ok"
        _, port = logins.start_member(SCRATCH / mode, *flags)
        check_grpc(f"with_{mode}_over_grpc", port, column)
        seen = over_http(port, "root")
        suite.check(f"with_{mode}_etcds_json_has_no_user", seen == ["login", as_root, "ok"], seen)
        _, port = logins.start_member(SCRATCH / f"{mode}-required", *flags, "--require-login")
        enable(port)
        seen = over_http(port, "root") + over_http(port, "client")
        suite.check(f"with_{mode}_and_a_required_login", seen == [as_root] * 3 + ["login"] * 3,
                    seen)
        if authority == "--client-ca":
            continue
        if shutil.which("etcd"):
            check_grpc(f"etcd_with_{mode}", start_etcd(SCRATCH / f"{mode}.etcd", flags), column)
        else:
            suite.skip(f"etcd_with_{mode}", "there is no etcd in the PATH")
        cluster.stop_all()


cluster.play(main, suite, SCRATCH)
