"""What the tests of access control share: a member with users, certificates, and callers."""
import base64
import http.client
import importlib.util
import json
import os
import re
import ssl
import subprocess
import sys
import time

import cluster

PYTHON = "/usr/bin/python3"  # the interpreter that sees Debian's python3-grpcio
PASSWORD = "word"
NOT_EXECUTED = 'etcdserver: no leader|"joining"|"no_quorum"'
FLAGS = ["--bcrypt-cost", "4"]


def import_grpc():
    """The module, or None. This may start the script again with another Python."""
    if importlib.util.find_spec("grpc") is not None:
        return importlib.import_module("grpc")
    if sys.executable != PYTHON and os.path.exists(PYTHON) and subprocess.run(
            [PYTHON, "-c", "import grpc"], capture_output=True, check=False).returncode == 0:
        os.execv(PYTHON, [PYTHON, *sys.argv])
    return None


def b64(text):
    return base64.b64encode(text.encode()).decode()


def issue(folder, name, subject, alternatives="IP:127.0.0.1"):
    """NAME.pem and NAME.key, by the authority of cluster.certify()."""
    for command in (
            f"openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj {subject} "
            f"-keyout {name}.key -out {name}.csr -addext subjectAltName={alternatives}",
            f"openssl x509 -req -in {name}.csr -CA ca.pem -CAkey ca.key -days 2 "
            f"-copy_extensions copy -out {name}.pem"):
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)


def tls_flags(folder, authority="--client-ca"):
    return [authority, f"{folder}/ca.pem", "--cert-file", f"{folder}/node.pem", "--key-file",
            f"{folder}/node.key"]


class ClusterKey:
    """A new cluster key in a folder, and the certificates that `tenure cert` derives from it."""

    def __init__(self, folder):
        self.file = folder / "cluster.key"
        self.file.touch(0o600)
        self.file.write_text(os.urandom(32).hex())

    def flags(self, stage="require"):
        return ["--cluster-key-file", str(self.file), "--derived-tls", stage]

    def issue(self, name, port, *rights):
        """Returns the path of the certificate and its key, without their endings."""
        folder = self.file.parent / name
        status, _, err = cluster.run([
            cluster.TENURE, "cert", name, *rights, "--out", str(folder), "--cluster-key-file",
            str(self.file), "--endpoints", f"https://127.0.0.1:{port}"])
        if status != 0:
            raise OSError(f"tenure cert {name}: {err}")
        return folder / "client"


def ca_of(certificate):
    derived = certificate.parent / "cluster-ca.pem"
    return derived if derived.exists() else certificate.parent / "ca.pem"


def tls_context(certificate):
    context = ssl.create_default_context(cafile=ca_of(certificate))
    context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")
    return context


def attempts():
    """Yields for each attempt whether it is the last one."""
    until = cluster.now() + 2 * cluster.PATIENCE
    while cluster.now() < until:
        yield False
        time.sleep(0.02)
    yield True


def outcome_of(text):
    """Classifies a response by its authorization result. Other errors mean that the check
    passed."""
    if re.search('user name is empty|invalid auth token|"unauthorized"|authentication is off',
                 text):
        return "login"
    if re.search('permission denied|"forbidden"', text):
        return "denied"
    is_unavailable = re.search('no leader|timed out|no.quorum|stopped|"stopping"|"joining"', text)
    return "unavailable" if is_unavailable else "ok"


class Caller:
    """A client of one port. `certificate` is the path of its two files, without their endings."""

    def __init__(self, port, token=None, certificate=None):
        self.port, self.token, self.certificate = port, token, certificate
        self.context = tls_context(certificate) if certificate else None
        self.channel = None
        self.fresh_token = None  # of the last answer

    def http(self, method, path, body=None, **headers):
        """The status and the first line of the answer; status 0: the port is closed."""
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, context=self.context)
                      if self.context else http.client.HTTPConnection("127.0.0.1", self.port))
        connection.timeout = 2 * cluster.PATIENCE
        if self.token:
            headers["Authorization"] = self.token
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            answer = connection.getresponse()
            self.fresh_token = answer.getheader("Tenure-Token")
            return answer.status, answer.readline().decode(errors="replace")
        except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError) as error:
            return 0, str(error)
        finally:
            connection.close()

    def settled(self, *request, **headers):
        """Like http(), but retries until the member is up and has a leader. Until then nothing is
        executed."""
        for last in attempts():
            status, text = self.http(*request, **headers)
            if last or status == 200 or (status != 0 and not re.search(NOT_EXECUTED, text)):
                return status, text

    def must(self, path, **request):
        status, text = self.settled("POST", f"/v3/{path}", request)
        if status != 200:
            raise RuntimeError(f"{path}: {status} {text}")
        return json.loads(text)

    def log_in(self, user):
        token = self.must("auth/authenticate", name=user, password=PASSWORD)["token"]
        return Caller(self.port, token, self.certificate)

    def grpc(self, method, message, metadata=()):
        """The first message of the answer as text, or its error."""
        grpc = importlib.import_module("grpc")
        if self.channel is None and self.certificate:
            files = (ca_of(self.certificate), self.certificate.with_suffix(".key"),
                     self.certificate.with_suffix(".pem"))
            credentials = grpc.ssl_channel_credentials(*(file.read_bytes() for file in files))
            self.channel = grpc.secure_channel(f"127.0.0.1:{self.port}", credentials)
        elif self.channel is None:
            self.channel = grpc.insecure_channel(f"127.0.0.1:{self.port}")
        metadata = [*metadata, *([("token", self.token)] if self.token else [])]
        for last in attempts():
            answers = self.channel.stream_stream(f"/{method}")(
                iter([message]), 2 * cluster.PATIENCE, metadata, wait_for_ready=True)
            try:
                return next(answers, b"").decode(errors="replace")
            except grpc.RpcError as error:
                if last or not re.search(NOT_EXECUTED, error.details()):
                    return f"{error.code().name}: {error.details()}"
            finally:
                answers.cancel()


def add_users(caller):
    """root; ann, who may use the keys that begin with k; bob, who has no role."""
    for user in ("root", "ann", "bob"):
        caller.must("auth/user/add", name=user, password=PASSWORD)
    caller.must("auth/user/grant", user="root", role="root")
    caller.must("auth/role/add", name="app")
    caller.must("auth/role/grant", name="app",
                perm={"permType": "READWRITE", "key": b64("k"), "range_end": b64("l")})
    caller.must("auth/user/grant", user="ann", role="app")


def add_user(caller, name, **permission):
    """A user with a role of the same name, which has one permission."""
    caller.must("auth/user/add", name=name, password=PASSWORD)
    caller.must("auth/role/add", name=name)
    caller.must("auth/role/grant", name=name, perm=permission)
    caller.must("auth/user/grant", user=name, role=name)


def start_member(folder, *flags):
    """A cluster of one member, and its client port."""
    folder.mkdir()
    member = cluster.Cluster(1, lease=None, flags=[*FLAGS, *flags], scratch=folder).start_all()
    return member, member.client_ports[0]
