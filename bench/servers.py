"""Members of tenured or etcd on loopback: their keys, and what they use."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from calls import Connection, field, integer
from distance import Distance

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/cluster/support"))
import cluster as cluster  # type: ignore[import]  # noqa: E402
import etcd_servers  # type: ignore[import]  # noqa: E402

OPTIONS = ("--quota-backend-bytes", str(64 << 30), "--max-txn-ops", "10000")
STRIDE = 2_654_435_761  # a prime: the order in which keys are written
FIRST, END = b"/keys/", b"/keys0"
ALL = field(1, FIRST) + field(2, END)


def key(number: int) -> bytes:
    return b"/keys/%018d" % number


class Certificates:
    """A CA, one certificate for all members and one for clients, in a folder."""

    def __init__(self, folder: pathlib.Path) -> None:
        if not cluster.certify(folder):
            raise RuntimeError("openssl could not make the certificates")
        self.ca, self.cert, self.key = (str(folder / name)
                                        for name in ("ca.pem", "client.pem", "client.key"))
        self.server_options = [
            word for port in ("--", "--peer-") for word in (
                f"{port}trusted-ca-file", self.ca, f"{port}cert-file", str(folder / "node.pem"),
                f"{port}key-file", str(folder / "node.key"), f"{port}client-cert-auth")]
        self.context = ssl.create_default_context(cafile=self.ca)
        self.context.load_cert_chain(self.cert, self.key)
        self.context.set_alpn_protocols(["h2"])


class Servers:
    """A cluster that runs. With certificates it has mTLS on the client port and the peer port."""

    def __init__(self, program: str, folder: pathlib.Path, count: int,
                 tls: Certificates | None = None, options: tuple[str, ...] = (),
                 distance: Distance | None = None) -> None:
        self.scheme = "https" if tls else "http"
        self.store = etcd_servers.Store(
            program, folder, (*OPTIONS, *options, *(tls.server_options if tls else ())),
            scheme=self.scheme)
        for each in (self.store.names, self.store.peers, self.store.hosts, self.store.processes):
            del each[count:]
        if distance:
            ports = [int(url.rpartition(":")[2]) for url in self.store.peers]
            self.store.relays = [f"{self.scheme}://{distance.add('127.0.0.1', port)}"
                                 for port in ports]
        self.folder = folder
        self.tls = tls
        self.hosts: list[str] = self.store.hosts
        self.processes = self.store.processes
        self.keys = 0
        self.client = self.start()

    def connect(self, index: int = 0) -> Connection:
        return Connection(self.hosts[index], self.tls.context if self.tls else None)

    def tls_options(self, ca_option: str) -> list[str]:
        """For `tenure`, `etcdctl` or `curl`, which differ only in the option for the CA."""
        tls = self.tls
        return [ca_option, tls.ca, "--cert", tls.cert, "--key", tls.key] if tls else []

    def tls_variables(self) -> dict[str, str]:
        """The same for tenure's client libraries, as environment variables."""
        tls = self.tls
        return {"TENURE_CA": tls.ca, "TENURE_CERT": tls.cert, "TENURE_KEY": tls.key} if tls else {}

    def ports(self) -> list[str]:
        return [host.rpartition(":")[2] for host in self.hosts]

    def call(self, index: int, method: str, message: bytes = b"") -> bytes:
        """One call to a member, over a new connection."""
        with contextlib.closing(self.connect(index)) as connection:
            return connection.call(method, message)

    def wait_until_ready(self) -> None:
        """Returns when each member has answered a linearizable read."""
        def is_ready(index: int) -> bool:
            if self.processes[index].poll() is not None:
                log = self.folder / f"{self.store.names[index]}.log"
                raise RuntimeError(f"{self.store.program} has ended: {log.read_text()[-2000:]}")
            try:
                return bool(self.call(index, "KV/Range", field(1, b"x")))
            except OSError:
                return False

        for index in range(len(self.hosts)):
            if not cluster.wait_for(lambda: is_ready(index), 300):
                raise RuntimeError(f"{self.store.program} does not start")

    def start(self) -> Connection:
        for i in range(len(self.hosts)):
            self.store.start(i)
        self.wait_until_ready()
        return self.connect()

    def stop(self) -> None:
        self.client.close()
        for process in self.processes:
            process.terminate()
            process.wait()

    def kill(self) -> None:
        self.client.close()
        for i in range(len(self.hosts)):
            self.store.kill(i)

    def start_seconds(self, program: str) -> float:
        """Starts a program on the data of stopped members: the time to the first read."""
        self.store.program = program
        os.sync()
        begun = time.monotonic()
        self.client = self.start()
        seconds = time.monotonic() - begun
        if integer(self.client.call("KV/Range", ALL + field(9, 1)), 4) != self.keys:
            raise RuntimeError(f"keys are missing after the start of {program}")
        return seconds

    def undo_takeover(self) -> None:
        """Leaves only etcd's files in the directory of a stopped member."""
        for path in (self.folder / "s1").iterdir():
            if path.name != "member":
                path.unlink()
        for path in list((self.folder / "s1").glob("member/stale-*")):
            path.rename(path.with_name(path.name.removeprefix("stale-")))

    def snapshot_command(self) -> list[str]:
        return ["etcdctl", "--endpoints", f"{self.scheme}://{self.hosts[0]}",
                *self.tls_options("--cacert"), "snapshot", "save", str(self.folder / "saved")]

    def snapshot_seconds(self) -> float:
        begun = time.monotonic()
        status, _, err = cluster.run(self.snapshot_command(), 600)
        seconds = time.monotonic() - begun
        if status != 0:
            raise RuntimeError(err)
        (self.folder / "saved").unlink()
        return seconds

    def leader(self) -> int:
        """The index of the member that leads the store."""
        def leaders() -> list[int]:
            statuses = [self.call(i, "Maintenance/Status") for i in range(len(self.hosts))]
            return [i for i, one in enumerate(statuses) if integer(one, 4) == integer(one, 1, 2)]

        found: list[int] = cluster.wait_for(leaders)
        if not found:
            raise RuntimeError(f"no member of {self.store.program} leads")
        return found[0]

    def remove(self) -> None:
        for name, process in zip(self.store.names, self.processes):
            if process.poll() not in (None, -signal.SIGKILL):
                print(f"{self.store.program} has ended with status {process.returncode}:",
                      (self.folder / f"{name}.log").read_text()[-2000:], file=sys.stderr)
        self.kill()
        shutil.rmtree(self.folder)

    def seconds_of_each(self) -> list[float]:
        """The processor time of each member, by the clocks of clock_getcpuclockid(3)."""
        return [time.clock_gettime(~process.pid << 3 | 2) for process in self.processes]

    def seconds(self) -> float:
        return sum(self.seconds_of_each())

    def cost(self, work: Callable[[], object]) -> float:
        before = self.seconds()
        work()
        return self.seconds() - before

    def rest(self, seconds: float = 0.5) -> None:
        """Waits until the work in the background is over, such as a checkpoint."""
        most = 0.04 * seconds * len(self.hosts)
        if not cluster.wait_for(lambda: self.cost(lambda: time.sleep(seconds)) < most, 300):
            raise RuntimeError(f"{self.store.program} does not come to rest")

    def memory_bytes(self, name: str = "VmRSS") -> int:
        """A line of /proc/PID/status, of the member with the highest value."""
        texts = (pathlib.Path(f"/proc/{one.pid}/status").read_text() for one in self.processes)
        return max(1024 * int(text.split(f"{name}:")[1].split()[0]) for text in texts)

    def store_bytes(self) -> int:
        """The size that counts against the quota."""
        return integer(self.call(0, "Maintenance/Status"), 3)

    def disk_bytes(self) -> int:
        return sum(path.stat().st_blocks * 512 for path in (self.folder / "s1").rglob("*"))

    def fill(self, count: int, value_bytes: int = 100) -> None:
        """Puts keys in a scattered order, in transactions of up to 1 MB."""
        put = field(2, field(2, field(1, key(0)) + field(2, b"v" * value_bytes)))
        form = put.replace(b"%", b"%%").replace(key(0), b"/keys/%018d")
        step = 1_000_000 // len(put)
        self.client.calls("KV/Txn", (
            b"".join([form % (i * STRIDE % count) for i in range(first, min(first + step, count))])
            for first in range(0, count, step)), 2)
        self.keys = count
        self.rest()

    def put(self) -> int:
        """Makes a revision, and returns it."""
        return integer(self.client.call("KV/Put", field(1, b"x")), 1, 3)

    def compact(self) -> None:
        self.client.call("KV/Compact", field(1, self.put()) + field(2, 1))

    def page(self, first: int) -> bytes:
        """The request for 500 keys from one on."""
        return field(1, key(first)) + field(2, END) + field(3, 500)

    def watch(self, first: int, count: int) -> Connection:
        """Watches keys that no client writes, until the connection is closed."""
        connection = self.connect()
        for part in range(first, first + count, 500):
            stream = connection.begin("Watch/Watch")
            numbers = range(part, min(part + 500, first + count))
            for number in numbers:
                connection.send(stream, field(1, field(1, b"/watched/%09d" % number)))
            for answer in (connection.receive(stream) for _ in numbers):
                if integer(answer, 4):
                    raise RuntimeError(f"a watcher was refused: {answer!r}")
        return connection

    def grant(self, count: int, at_once: int = 64) -> list[int]:
        answers = self.client.calls("Lease/LeaseGrant", [field(1, 3600)] * count, at_once)
        return [integer(answer, 2) for answer in answers]

    def revoke(self, leases: list[int], at_once: int = 64) -> None:
        self.client.calls("Lease/LeaseRevoke", (field(1, lease) for lease in leases), at_once)

    def bench(self, *words: str, host: str = "") -> list[str]:
        """The command line of a load."""
        return [cluster.TENURE, "bench", *words, "--json", "--timeout", "60s",
                *self.tls_options("--ca"), "--endpoints", host or ",".join(self.hosts)]

    def measure(self, words: list[str], seconds: float, host: str = "") -> dict[str, float]:
        """Runs a load: its rates, its latencies, and the members' processor time per request."""
        before = self.seconds()
        result = result_of(self.bench(*words, "--duration", f"{1000 * seconds:.0f}ms", host=host))
        spent = self.seconds() - before
        if result["requests"] == 0:
            raise RuntimeError(f"{self.store.program} has answered no request in {seconds} s")
        return {"per_second": result["per_second"], "requests": result["requests"],
                "events_per_second": result["events_per_second"],
                "cpu_us": 1e6 * spent / result["requests"], **result["latency"]}


@contextlib.contextmanager
def beside(command: list[str]) -> Iterator[None]:
    """Runs a load in the background. It must last until the end of the block."""
    process = cluster.start(command, stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        yield
        if process.poll() is not None:
            raise RuntimeError(f"this load has ended early: {' '.join(command)}")
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def result_of(command: list[str], **variables: str) -> Any:
    """The JSON object in the last line of a program."""
    status, out, err = cluster.run(command, 1800, env=cluster.environment(**variables))
    if status != 0:
        raise RuntimeError(err)
    return json.loads(out.splitlines()[-1])
