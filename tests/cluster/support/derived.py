"""A second derivation of the CAs, by wire_format.md and the openssl program, and a client."""
import base64
import hashlib
import http.client
import json
import ssl
import subprocess

from cluster import wait_for

ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551  # of P-256


class Key:
    """A cluster key in a folder of its own, with its CAs and a certificate of root."""

    def __init__(self, folder, digits):
        folder.mkdir()
        self.folder, self.file = folder, folder / "cluster.key"
        self.file.touch(0o600)
        self.file.write_text(digits + "\n")
        self.subjects = [self.derive(digits, role) for role in ("members", "clients")]
        self.ca = folder / "members.pem"
        self.root = self.issue("root", "clients", "-addext extendedKeyUsage=clientAuth")

    def openssl(self, words, *more):
        return subprocess.run(["openssl", *words.split(), *more], cwd=self.folder, check=True,
                              capture_output=True).stdout

    def derive(self, digits, role):
        seed = self.openssl(f"kdf -binary -keylen 48 -kdfopt digest:SHA256 -kdfopt hexkey:{digits}",
                            "-kdfopt", f"info:tenure 1 {role} CA", "HKDF")
        scalar = int.from_bytes(seed, "big") % (ORDER - 1) + 1
        (self.folder / f"{role}.der").write_bytes(  # ECPrivateKey of RFC 5915
            bytes.fromhex(f"30310201010420{scalar:064x}a00a06082a8648ce3d030107"))
        self.openssl(f"ec -inform DER -in {role}.der -out {role}.key")
        point = self.openssl(f"ec -in {role}.key -pubout -outform DER")[-65:]
        name = f"tenure {role} CA {hashlib.sha256(point).hexdigest()[:16]}"
        self.openssl(f"req -x509 -key {role}.key -out {role}.pem -days 9000 "
                     "-addext keyUsage=critical,keyCertSign -subj", f"/O=tenure/CN={name}")
        return name

    def issue(self, name, role, more=""):
        self.openssl(f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 9000 "
                     f"-subj /CN={name} -CA {role}.pem -CAkey {role}.key -keyout {name}.key "
                     f"-out {name}.pem -addext basicConstraints=CA:false {more}")
        return self.folder / f"{name}.pem", self.folder / f"{name}.key"


def context(identity, *cas):
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    made.verify_flags |= ssl.VERIFY_X509_STRICT
    for ca in cas:
        made.load_verify_locations(ca)
    if identity:
        made.load_cert_chain(*identity)
    return made


def request(port, tls, path, body=None):
    """The status and the text of the answer, or 0 and the error."""
    connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=10, context=tls) if tls
                  else http.client.HTTPConnection("127.0.0.1", port, timeout=10))
    try:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body))
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error)
    finally:
        connection.close()


def encode(text):
    return base64.b64encode(text.encode()).decode()


def put(port, tls, key="k"):
    return request(port, tls, "/v3/kv/put", {"key": encode(key)})[0] == 200


def connects(port, tls, count):
    """Waits until the member is ready, and connected to all `count` members."""
    def is_connected():
        status, text = request(port, tls, "/v1/members")
        members = json.loads(text)["members"] if status == 200 else []
        return (sum(one["self"] or one["connected"] for one in members) == count and
                request(port, tls, "/readyz")[0] == 200)
    return wait_for(is_connected)
