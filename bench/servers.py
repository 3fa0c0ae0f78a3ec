"""Members of tenured or etcd on loopback for scale.py: their keys, and what they use."""
import json
import pathlib
import shutil
import signal
import sys
import time
from collections.abc import Callable
from typing import Any

from calls import Connection, field, integer

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
import cluster as cluster  # type: ignore[import]  # noqa: E402
import etcd_servers  # type: ignore[import]  # noqa: E402

OPTIONS = ("--quota-backend-bytes", str(64 << 30), "--max-txn-ops", "10000")
STRIDE = 2_654_435_761  # a prime: the order in which keys are written
FIRST, END = b"/keys/", b"/keys0"
ALL = field(1, FIRST) + field(2, END)


def key(number: int) -> bytes:
    return b"/keys/%018d" % number


class Servers:
    """A cluster that runs. `hosts` and `processes` are as etcd.py needs them."""

    def __init__(self, program: str, folder: pathlib.Path, count: int) -> None:
        self.store = etcd_servers.Store(program, folder, OPTIONS)
        for each in (self.store.names, self.store.peers, self.store.hosts, self.store.processes):
            del each[count:]
        self.folder = folder
        self.hosts: list[str] = self.store.hosts
        self.processes = self.store.processes
        self.keys = 0
        self.client = self.start()

    def start(self) -> Connection:
        """Returns when each member has answered a linearizable read."""
        for i in range(len(self.hosts)):
            self.store.start(i)
        for url in (f"http://{host}/v3/kv/range" for host in self.hosts):
            if not cluster.wait_for(lambda: etcd_servers.ask(url, {"key": "eA=="})[0] == 200, 300):
                raise RuntimeError(f"{self.store.program} does not start")
        return Connection(self.hosts[0])

    def kill(self) -> None:
        self.client.close()
        for i in range(len(self.hosts)):
            self.store.kill(i)

    def remove(self) -> None:
        for name, process in zip(self.store.names, self.processes):
            if process.poll() not in (None, -signal.SIGKILL):
                print(f"{self.store.program} has ended with status {process.returncode}:",
                      (self.folder / f"{name}.log").read_text()[-2000:], file=sys.stderr)
        self.kill()
        shutil.rmtree(self.folder)

    def seconds(self) -> float:
        """The processor time of all members, by the clocks of clock_getcpuclockid(3)."""
        return sum(time.clock_gettime(~process.pid << 3 | 2) for process in self.processes)

    def cost(self, work: Callable[[], object]) -> float:
        before = self.seconds()
        work()
        return self.seconds() - before

    def rest(self) -> None:
        """Waits until the work in the background is over, such as a checkpoint."""
        if not cluster.wait_for(lambda: self.cost(lambda: time.sleep(0.5)) < 0.02, 300):
            raise RuntimeError(f"{self.store.program} does not come to rest")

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
        connection = Connection(self.hosts[0])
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
        return [cluster.TENURE, "bench", *words, "--json", "--timeout", "60s", "--endpoints",
                host or ",".join(self.hosts)]


def result_of(command: list[str]) -> Any:
    """The JSON object in the last line of a program."""
    status, out, err = cluster.run(command, 1800)
    if status != 0:
        raise RuntimeError(err)
    return json.loads(out.splitlines()[-1])
