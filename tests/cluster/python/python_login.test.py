#!/usr/bin/env python3
"""The Python client at a member with --require-login, by password and by certificate."""
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, wait_for  # noqa: E402
from python_uses import end_logins, failure_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-login-"))
suite = tap.Suite()


def file(name):
    return str(SCRATCH / name)


def take_both_kinds(client):
    with client.lock("own", wait=PATIENCE), client.durable_lock("durable", wait=PATIENCE):
        pass


def main():
    if not cluster.certify(SCRATCH):
        suite.skip("logins", "openssl is missing")
        return
    plain, secure = (f"127.0.0.1:{port}" for port in cluster.free_ports(2))

    def start(*flags):
        with open(SCRATCH / "log", "a") as log:
            return cluster.start([
                cluster.TENURED, "--data-dir", file("data"), "--lease", "2s", "--bcrypt-cost", "4",
                "--listen-client-urls", f"http://{plain},https://{secure}",
                "--advertise-client-urls", f"http://{plain}", "--trusted-ca-file", file("ca.pem"),
                "--cert-file", file("node.pem"), "--key-file", file("node.key"),
                "--client-cert-auth", *flags], stderr=log)

    def tool(words, typed=""):
        done = cluster.run([cluster.TENURE, *words.split(), "--endpoints", plain], typed=typed)
        assert done[0] == 0, done

    member = start()
    take_both_kinds(tenure.Client(plain))
    for user in ("root", "client"):
        tool(f"user add {user}:secret")
        tool(f"user grant {user} root")
    tool("auth enable")
    member.terminate()
    member.wait(PATIENCE)
    start("--require-login")

    client = tenure.Client(plain, user="client", password="secret")
    error = failure_of(take_both_kinds, client)
    suite.check("a_password_logs_in", error is None, repr(error))
    error = failure_of(take_both_kinds, tenure.Client(
        secure, ca=file("ca.pem"), certificate=file("client.pem"), key=file("client.key")))
    suite.check("a_certificate_logs_in", error is None, repr(error))
    for make in (tenure.Client(plain).lock, tenure.Client(plain).durable_lock):
        error = failure_of(make("none").acquire)
        suite.check(f"{make.__name__}: without_a_login_it_is_refused_at_once",
                    type(error) is tenure.Error and error.code == "unauthorized", repr(error))
    with client.lock("renewed") as lock:
        end_logins(plain, "client", "secret")
        end = cluster.now() + lock.remaining()
        wait_for(lambda: cluster.now() > end)
        suite.check("a_renewal_logs_in_again", lock.held())


cluster.play(main, suite, SCRATCH)
