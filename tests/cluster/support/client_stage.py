"""The hosts of client_trials.test.py: three members with mTLS, two name servers, and a host for
each client behind a router with a round trip of 30 ms. Call hosts.enter() first."""
import json
import pathlib
import shutil
import signal
import ssl
import urllib.request

import cluster
import hosts
import logins
from cluster import PATIENCE, wait_for
from logins import b64
from name_server import NameServer
from router import Router

ROUND_TRIP = 0.03
LEASE = 8  # seconds; also the TTL of the drivers' durable locks
LOOKUP_SECONDS = 3  # a host waits so long for a name server
TOKEN_SECONDS = 3
NAMES = ("n1", "n2", "n3")
ENDPOINTS = ",".join(f"{name}.test:2379" for name in NAMES)
ONE_NAME = "all.test:2379"


class Stage:
    def __init__(self, folder, clients):
        self.folder = folder
        network = self.network = hosts.Network()
        self.address = network.address
        self.member_hosts = [network.add(name) for name in NAMES]
        self.hosts = {client: network.add(client.__name__.lower()) for client in clients}
        self.routers = {client: Router(host, ROUND_TRIP) for client, host in self.hosts.items()}
        addresses = [host.address for host in self.member_hosts]
        names = {"all.test": addresses, "gateway.test": [self.address],
                 **{f"{name}.test": [address] for name, address in zip(NAMES, addresses)}}
        self.start_name_servers(names)
        self.certify(",".join([*(f"DNS:{name}" for name in names),
                               *(f"IP:{address}" for address in addresses)]))

    def start_name_servers(self, names):
        second = f"10.0.0.{hosts.TEST_NUMBER - 1}"
        hosts.ip_batch([f"address add {second}/24 dev {hosts.BRIDGE}"])
        self.name_servers = [NameServer(address, names) for address in (self.address, second)]
        for host in self.hosts.values():
            host.write("/etc/hosts", "127.0.0.1 localhost\n")
            host.write("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
            host.write("/etc/resolv.conf", f"nameserver {self.address}\nnameserver {second}\n"
                                           f"options timeout:{LOOKUP_SECONDS}\n")

    def certify(self, alternatives):
        """No certificate has a common name, because etcd's JSON gateway refuses one while
        authentication is on."""
        assert cluster.certify(self.folder)
        for name in ("node", "client", "renewed"):
            logins.issue(self.folder, name, f"/O={name}", alternatives)
        self.to_members = logins.tls_context(self.folder / "client")
        self.to_clients = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH,
                                                     cafile=self.folder / "ca.pem")
        self.to_clients.load_cert_chain(self.folder / "node.pem", self.folder / "node.key")
        self.to_clients.verify_mode = ssl.CERT_REQUIRED

    def repair(self):
        self.network.heal()
        for server in self.name_servers:
            server.ignored.clear()
        for router in self.routers.values():
            router.handshake_seconds = 0


class Members:
    """Three servers by etcd's command line. The test reaches them without a delay."""
    program, flags, ready_path = None, [], "/health"

    def __init__(self, stage):
        self.stage, self.hosts = stage, stage.member_hosts
        self.processes = {}
        self.token = None  # of root, while authentication is on

    def start(self, index):
        name, folder = NAMES[index], self.stage.folder
        peer = f"http://{self.hosts[index].address}:2380"
        self.processes[index] = self.hosts[index].start([
            self.program, "--name", name, "--data-dir", "/var/lib/data", *self.flags,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster",
            ",".join(f"{one.name}=http://{one.address}:2380" for one in self.hosts),
            "--listen-client-urls", f"https://{self.hosts[index].address}:2379",
            "--advertise-client-urls", f"https://{name}.test:2379", "--client-cert-auth",
            *logins.tls_flags(folder, "--trusted-ca-file"), *logins.FLAGS,
            "--auth-token-ttl", TOKEN_SECONDS], log="member.log")

    def logs(self):
        return "".join(host.path("member.log").read_text()[-1500:] for host in self.hosts)

    def ask(self, path, body=None, at=2):
        """The answer, or None after a failure."""
        request = urllib.request.Request(
            f"https://{self.hosts[at].address}:2379{path}",
            None if body is None else json.dumps(body).encode(),
            {"Authorization": self.token} if self.token else {})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(
                                                 context=self.stage.to_members))
        try:
            with opener.open(request, timeout=PATIENCE) as answer:
                return answer.read()
        except OSError:
            return None

    def must(self, path, body, at=2):
        answer = self.ask(path, body, at)
        assert answer is not None, f"{path} has failed\n{self.logs()}"
        return json.loads(answer)

    def put(self, key, value, **more):
        """Returns the revision."""
        answer = self.must("/v3/kv/put", {"key": b64(key), "value": b64(value), **more})
        return int(answer["header"]["revision"])

    def pair(self, key):
        return self.must("/v3/kv/range", {"key": b64(key)}).get("kvs", [None])[0]

    def await_store(self):
        assert wait_for(lambda: self.ask("/v3/kv/put", {"key": b64("ready")}), 2 * PATIENCE), \
            self.logs()

    def repair(self):
        for index in range(len(NAMES)):
            if index in self.processes and self.processes[index].poll() is None:
                self.processes[index].send_signal(signal.SIGCONT)
            else:
                self.start(index)
        for index in range(len(NAMES)):
            assert wait_for(lambda at=index: self.ask(self.ready_path, at=at), 2 * PATIENCE), \
                self.logs()
        self.await_store()

    def lead_at_last(self):
        """Then a fault of the first member causes no election, which would make writes unknown."""
        def status(at):
            return json.loads(self.ask("/v3/maintenance/status", {}, at) or '{"header": {}}')

        def leads():
            last = status(2)
            if last.get("leader") not in (None, own := last["header"].get("member_id")):
                for at in (0, 1):
                    if status(at)["header"].get("member_id") == last["leader"]:
                        self.ask("/v3/maintenance/transfer-leadership", {"targetID": own}, at)
            return own and last.get("leader") == own

        assert wait_for(leads), self.logs()
        self.await_store()

    def freeze_first(self):
        cluster.freeze(self.processes[0])

    def isolate(self, index):
        """Cuts a member off from the other members. Clients still reach it."""
        alone = self.hosts[index]
        self.stage.network.cut([alone], [host for host in self.hosts if host is not alone])

    def stop(self, index, number=signal.SIGTERM):
        self.processes[index].send_signal(number)
        self.processes[index].wait(PATIENCE)

    def wipe(self):
        for index in self.processes:
            self.stop(index, signal.SIGKILL)
        for host in self.hosts:
            shutil.rmtree(host.path("/var/lib/data"))

    def turn_logins_on(self):
        """The user is root:secret."""
        self.must("/v3/auth/user/add", {"name": "root", "password": "secret"})
        self.ask("/v3/auth/role/add", {"name": "root"})  # tenured has this role from the start
        self.must("/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.must("/v3/auth/enable", {})

    def turn_logins_off(self):
        self.token = self.must("/v3/auth/authenticate",
                               {"name": "root", "password": "secret"})["token"]
        self.must("/v3/auth/disable", {})
        self.token = None
        self.must("/v3/auth/user/delete", {"name": "root"})


class Tenured(Members):
    program, flags, ready_path = cluster.TENURED, ["--lease", f"{LEASE}s", "--insecure"], "/readyz"
    kinds = ("plain", "durable")


class Etcd(Members):
    program = "etcd"
    kinds = ("durable",)


def sockets_of(pid):
    """The timer of each TCP socket on the host of a process that is open, or that only the other
    end has closed. 2 is that of keep-alive."""
    rows = [line.split() for line in pathlib.Path(f"/proc/{pid}/net/tcp").read_text().splitlines()]
    return [int(row[5][:2]) for row in rows[1:] if row[3] in ("01", "08")]
