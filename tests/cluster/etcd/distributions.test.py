#!/usr/bin/env python3
"""tenured starts with the kinds of configuration that distributions of Kubernetes give to etcd."""
import json
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run, wait_for  # noqa: E402

suite = tap.Suite()
folder = pathlib.Path(tempfile.mkdtemp(prefix="distributions-"))
CLIENT, HTTP, METRICS, PEER = cluster.free_ports(4)
SECURITY = {"cert-file": str(folder / "node.pem"), "key-file": str(folder / "node.key"),
            "trusted-ca-file": str(folder / "ca.pem"), "client-cert-auth": True}
TLS = ["--ca", str(folder / "ca.pem"), "--cert", str(folder / "client.pem"),
       "--key", str(folder / "client.key")]


def write_config(path, keys):
    """Writes a YAML file. JSON values are valid YAML."""
    path.write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in keys.items()))
    return ["--config-file", str(path)]


def check_serves(name, flags, urls):
    with open(folder / f"{name}.log", "w", encoding="utf-8") as log:
        cluster.start([TENURED, *flags], stderr=log)
    for number, url in enumerate(urls):
        put = [TENURE, "put", "key", "value", "--endpoints", url, *(TLS if "https" in url else [])]
        suite.check(f"{name}_serves_at_address_{number + 1}",
                    wait_for(lambda words=put: run(words)[0] == 0),
                    (folder / f"{name}.log").read_text())
    cluster.stop_all()


def test_k3s():
    """The configuration of k3s; RKE2's is similar. Both keep files in the data directory, and
    listen on loopback first."""
    data = folder / "k3s"
    data.mkdir()
    (data / "name").write_text("server-1a2b3c4d")
    flags = write_config(data / "config", {
        "name": "server-1a2b3c4d", "data-dir": str(data),
        "listen-client-urls": f"https://127.0.0.1:{CLIENT},https://127.0.0.2:{CLIENT}",
        "listen-client-http-urls": f"https://127.0.0.1:{HTTP}",
        "listen-metrics-urls": f"http://127.0.0.1:{METRICS}",
        "listen-peer-urls": f"https://127.0.0.2:{PEER},https://127.0.0.1:{PEER}",
        "advertise-client-urls": f"https://127.0.0.1:{CLIENT}",
        "initial-advertise-peer-urls": f"https://127.0.0.1:{PEER}",
        "initial-cluster": f"server-1a2b3c4d=https://127.0.0.1:{PEER}",
        "initial-cluster-state": "new", "client-transport-security": SECURITY,
        "peer-transport-security": SECURITY, "election-timeout": 5000, "heartbeat-interval": 500,
        "experimental-initial-corrupt-check": True, "snapshot-count": 10000,
        "experimental-watch-progress-notify-interval": 5000000000, "logger": "zap",
        "log-outputs": ["stderr"], "socket-options": {"reuse-address": True, "reuse-port": True}})
    check_serves("k3s", flags, [f"https://127.0.0.1:{CLIENT}", f"https://127.0.0.1:{HTTP}"])


def test_microk8s():
    data = folder / "microk8s"
    (data / "containerd").mkdir(parents=True)
    check_serves("microk8s", [
        f"--data-dir={data}", f"--listen-client-urls=https://127.0.0.1:{CLIENT}",
        f"--advertise-client-urls=https://127.0.0.1:{CLIENT}", "--enable-v2=true",
        f"--listen-peer-urls=http://127.0.0.1:{PEER}", "--client-cert-auth",
        *(f"--{key}={SECURITY[key]}" for key in ("cert-file", "key-file", "trusted-ca-file"))],
        [f"https://127.0.0.1:{CLIENT}"])


def test_snap():
    """Its file names the options of an old etcd, most of them without a value."""
    unset = dict.fromkeys(("ca-file", "cert-file", "key-file", "trusted-ca-file"))
    security = {**unset, "client-cert-auth": False, "auto-tls": False}
    flags = write_config(folder / "snap.yml", {
        "name": "default", "data-dir": str(folder / "snap"), "quota-backend-bytes": 0,
        **dict.fromkeys(("wal-dir", "cors", "discovery", "discovery-proxy", "discovery-srv",
                         "initial-cluster", "log-package-levels")),
        "listen-client-urls": f"http://127.0.0.1:{CLIENT}", "max-snapshots": 5, "max-wals": 5,
        "listen-peer-urls": f"http://127.0.0.1:{PEER}", "discovery-fallback": "proxy",
        "initial-cluster-token": "etcd-cluster", "strict-reconfig-check": False, "proxy": "off",
        "proxy-failure-wait": 5000, "proxy-refresh-interval": 30000, "proxy-dial-timeout": 1000,
        "proxy-write-timeout": 5000, "proxy-read-timeout": 0, "debug": False,
        "force-new-cluster": False, "client-transport-security": security,
        "peer-transport-security": security})
    check_serves("snap", flags, [f"http://127.0.0.1:{CLIENT}"])


def main():
    suite.check("certificates_are_made", cluster.certify(folder))
    test_k3s()
    test_microk8s()
    test_snap()


cluster.play(main, suite, folder)
