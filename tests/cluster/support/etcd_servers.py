"""Three servers that speak etcd's API, for the programs that keep their data in them."""
import json
import urllib.error
import urllib.request

from cluster import free_ports, start
from logins import ClusterKey, ca_of, tls_context


def ask(url, body=None, context=None):
    """Status and text of an answer; 0: there was none."""
    data = None if body is None else json.dumps(body).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data), timeout=3,
                                    context=context) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(errors="replace")
    except (OSError, ValueError):
        return 0, ""


class Store:
    """Three servers of one cluster, started by etcd's command line, whichever they are."""

    def __init__(self, program, folder, options=(), ports=None, scheme="http"):
        self.program = program
        self.folder = folder
        self.options = options
        self.scheme = scheme
        ports = ports or free_ports(6)
        self.names = ["s1", "s2", "s3"]
        self.peers = [f"{scheme}://127.0.0.1:{port}" for port in ports[:3]]
        self.relays = None  # the URLs at which the servers reach each other, if not `peers`
        self.hosts = [f"127.0.0.1:{port}" for port in ports[3:]]
        self.processes = [None] * 3
        self.has_witness = False  # the third server is one
        self.key = None  # the ClusterKey, if certificates are derived
        self.context = None  # TLS as root, if certificates are derived

    def apply(self, arguments):
        """Applies --witness and --derived of a test's command line, before the servers start."""
        self.has_witness = "--witness" in arguments
        if "--derived" in arguments:
            self.key = ClusterKey(self.folder)
            self.options = [*self.options, *self.key.flags()]
            self.scheme = "https"
            self.peers = [url.replace("http:", "https:") for url in self.peers]
            self.context = tls_context(self.key.issue("root", self.hosts[0].split(":")[1]))

    def issue(self, name, *rights):
        """Runs `tenure cert`. Returns the files of the CA, the certificate and its key."""
        path = self.key.issue(name, self.hosts[0].split(":")[1], *rights)
        return str(ca_of(path)), f"{path}.pem", f"{path}.key"

    def ask(self, host, path, body=None):
        return ask(f"{'https' if self.context else 'http'}://{host}{path}", body, self.context)

    def full_hosts(self):
        return self.hosts[:2] if self.has_witness else self.hosts

    def start(self, index):
        advertised = self.relays or self.peers
        listed = ",".join(f"{name}={url}" for name, url in zip(self.names, advertised))
        client = f"{self.scheme}://{self.hosts[index]}"
        with open(self.folder / f"s{index + 1}.log", "a", encoding="utf-8") as log:
            self.processes[index] = start(
                [self.program, "--name", self.names[index],
                 "--data-dir", str(self.folder / f"s{index + 1}"),
                 "--listen-client-urls", client, "--advertise-client-urls", client,
                 "--listen-peer-urls", self.peers[index],
                 "--initial-advertise-peer-urls", advertised[index],
                 "--initial-cluster", listed, "--initial-cluster-state", "new", *self.options,
                 *(["--witness"] if self.has_witness and index == 2 else [])],
                stdout=log, stderr=log)

    def kill(self, index):
        self.processes[index].kill()
        self.processes[index].wait()

    def is_healthy(self, index):
        status, text = self.ask(self.hosts[index], "/health")
        return status == 200 and '"true"' in text

    def are_healthy(self):
        return all(self.is_healthy(i) for i in range(3))
