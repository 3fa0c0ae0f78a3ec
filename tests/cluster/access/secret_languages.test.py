#!/usr/bin/env python3
"""etcd's Go client and Patroni keep their leases and locks while the cluster picks new secrets."""
# timeout: 600
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, TENURE  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="secret-languages-"))
GO_PATH = pathlib.Path("/usr/share/gocode")
suite = tap.Suite()


def find_go():
    if not shutil.which("go") or not (GO_PATH / "src/go.etcd.io/etcd/clientv3").exists():
        suite.skip("go", "the Debian package golang-etcd-server-dev is missing")
        return {}
    subprocess.run(["go", "build", "-o", SCRATCH / "client",
                    HERE.parent / "programs/secret_client.go"],
                   env=cluster.environment(GO111MODULE="off", GOPATH=str(GO_PATH)), check=True)
    return {"go": [SCRATCH / "client"]}


def find_patroni():
    python = [logins.PYTHON, "-P"]  # else Python finds the patroni.py of this folder
    if cluster.run([*python, "-c", "import patroni.dcs.etcd3"])[0] != 0:
        suite.skip("patroni", "the Debian package patroni is missing")
        return {}
    return {"patroni": [*python, HERE.parent / "support/secret_patroni.py"]}


def play(name, clients, flags=(), key=None):
    """With `key`, the clients have a certificate in addition to their password."""
    if not clients:
        return
    (SCRATCH / name).mkdir()
    members = cluster.Cluster(3, lease="5s", flags=logins.FLAGS, scratch=SCRATCH / name)
    port = members.start_all().wait_ready().client_ports[0]
    logins.add_users(logins.Caller(port))
    logins.Caller(port).must("auth/enable")
    cluster.stop_all()
    members.start_all(*flags)
    logins.Caller(port, certificate=key and key.issue("root", port)).log_in("root")
    path = key and key.issue("ann", port)
    files = [logins.ca_of(path), f"{path}.pem", f"{path}.key"] if key else []
    access = (["--endpoints", f"https://127.0.0.1:{port}", "--cluster-key-file", key.file] if key
              else ["--endpoints", members.endpoints, "--user", f"root:{logins.PASSWORD}"])
    running = {client: subprocess.Popen(
        [*command, members.endpoints, "root", logins.PASSWORD, *files], text=True,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        for client, command in clients.items()}
    cluster.started.extend(running.values())
    for process in running.values():
        next((line for line in process.stdout if line == "locked\n"), None)
    for _ in range(5):  # longer than each lease
        subprocess.run([TENURE, "auth", "new-secret", *access], check=True)
        time.sleep(2)
    for client, process in running.items():
        said = process.communicate(timeout=2 * PATIENCE)[0]
        suite.check(f"{name}: {client}_keeps_its_lock", process.returncode == 0, said)
    cluster.stop_all()


def main():
    go, patroni = find_go(), find_patroni()
    key = logins.ClusterKey(SCRATCH)
    play("with_users", {**go, **patroni})
    # Patroni reads /version before it logs in, so it needs a certificate where logins are required.
    play("with_required_logins", go, ["--require-login"])
    play("with_derived_certificates", patroni, key.flags(), key)


cluster.play(main, suite, SCRATCH)
