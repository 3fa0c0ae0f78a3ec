"""Three hosts with etcd, which switch to tenure and back as from_etcd.md describes."""
import concurrent.futures
import contextlib
import re
from typing import Any

from pages import page, replaced
from systemd_world import SystemdWorld
from world import World, eventually, expect, hosts

BACK = page("guides/from_etcd.md#go-back-to-etcd")
FROM_ETCD = page("guides/from_etcd.md#switch-in-place")

REFUSAL = "may have acknowledged writes"
SWITCHES_MAX = 4  # a client that the recipe cannot stop may write after the operator's key


class SwapWorld(World):
    """A subclass installs etcd in furnish(), and stops and starts the servers: found(),
    start_tenure(), stop_for_restore(), start_etcd() and refusals_logged()."""
    scheme = "http"

    def __init__(self) -> None:
        super().__init__()
        self.members = [self.add(name) for name in "abc"]
        self.version = self.sh(self.members[0], "etcd --version").split()[2]
        self.has_etcdutl = self.attempt(self.members[0], "command -v etcdutl")[0] == 0
        self.listed = ",".join(f"{host.short}={self.url(host, 2380)}" for host in self.members)
        self.refusals_count = self.restores_count = 0

    def url(self, host: Any, port: int) -> str:
        return f"{self.scheme}://{host.address}:{port}"

    def everywhere(self, script: str) -> None:
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda host: self.sh(host, script), self.members))

    def set_url(self, host: Any) -> str:
        """The page's line that names the port which no client uses, for this host."""
        return replaced(BACK.block("url=https://").splitlines()[0], "https://10.0.0.1",
                        f"{self.scheme}://{host.address}")

    def is_ready(self, host: Any) -> bool:
        return "readyz check passed" in self.attempt(
            host, FROM_ETCD.inline("curl localhost:2379/readyz?verbose"))[1]

    def await_health(self) -> None:
        for host in self.members:
            eventually("a member is healthy", lambda: self.sh(host, "etcdctl endpoint health"))

    def expect_server(self, name: str) -> None:
        self.await_health()
        for host in self.members:
            version = self.call(host, "maintenance/status")["version"]
            expect((version == self.version) == (name == "etcd"), f"{name} serves", version)

    def switch(self, spoil: bool = False) -> None:
        """The clients are paused only after a refusal. With `spoil`, a lease is granted after the
        operator's key, to provoke a refusal."""
        for attempt in range(SWITCHES_MAX):
            logged = self.refusals_logged()
            with self.traffic.paused() if attempt or spoil else contextlib.nullcontext():
                self.sh(self.members[0], FROM_ETCD.block("etcdctl put"))
                if spoil and not attempt:
                    self.sh(self.members[0], "etcdctl lease grant 7200")
                self.start_tenure()
            eventually("all members are ready, or one refuses", lambda: (
                self.refusals_logged() > logged or all(map(self.is_ready, self.members))))
            if self.refusals_logged() == logged:
                break
            self.refusals_count += 1
            print("# refused once", flush=True)
            self.start_etcd()
            self.expect_server("etcd")
        self.expect_server("tenured")

    def save(self) -> None:
        first, *others = self.members
        script = f"{self.set_url(first)}\n{BACK.block('snapshot save')}"
        eventually("a snapshot is saved", lambda: self.sh(first, script))
        for host in others:
            self.sh(first, f"scp -p saved.db {host.name}:{hosts.HOME}/")

    def restore(self, directory: str = "dir=/var/lib/etcd/default") -> None:
        self.restores_count += 1
        script = replaced(BACK.block("snapshot restore"), "https://", f"{self.scheme}://")
        script = replaced(script, "token back", f"token back{self.restores_count}")
        script = re.sub(r"^dir=\S+", directory, script)
        if not self.has_etcdutl:
            script = replaced(script, BACK.inline("etcdutl"), BACK.inline("etcdctl"))
        for host in self.members:
            self.sh(host, replaced(replaced(script, "--name a", f"--name {host.short}"),
                                   f"urls {self.scheme}://10.0.0.1:2380",
                                   f"urls {self.url(host, 2380)}"))

    def go_back(self) -> None:
        self.stop_for_restore()
        self.restore()
        self.start_etcd()
        self.expect_server("etcd")


class DebianWorld(SwapWorld, SystemdWorld):
    """etcd is Debian's package, with its unit and its user."""

    def furnish(self, host: Any) -> None:
        """Without the mask, the installation would start a single etcd."""
        super().furnish(host)
        self.sh(host, "systemctl mask etcd; apt-get install etcd-server; systemctl unmask etcd")

    def settings(self, host: Any) -> str:
        return (f"ETCD_NAME={host.short}\nETCD_INITIAL_CLUSTER={self.listed}\n"
                f"ETCD_LISTEN_PEER_URLS={self.url(host, 2380)}\n"
                f"ETCD_INITIAL_ADVERTISE_PEER_URLS={self.url(host, 2380)}\n"
                f"ETCD_LISTEN_CLIENT_URLS={self.scheme}://0.0.0.0:2379\n"
                f"ETCD_ADVERTISE_CLIENT_URLS={self.url(host, 2379)}\n")

    def found(self) -> None:
        for host in self.members:
            host.write("/etc/default/etcd", self.settings(host))
        self.everywhere("systemctl enable --now etcd")

    def start_tenure(self) -> None:
        """Starts tenured on each host. The last one may refuse the takeover and exit at once."""
        stop, *rest = FROM_ETCD.block("ExecStart=").splitlines()
        self.everywhere(stop)
        for host in self.members:
            status, said = self.attempt(host, "\n".join(rest))
            expect(status == 0 or "Job for etcd.service failed" in said,
                   "the commands succeed", said)

    def move_client_port(self, script: str) -> None:
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda host: self.sh(host, f"{self.set_url(host)}\n{script}"),
                          self.members))

    def stop_for_restore(self) -> None:
        self.move_client_port(BACK.block("url=https://").partition("\n")[2])
        self.save()
        self.everywhere(BACK.inline("systemctl stop etcd"))

    def start_etcd(self) -> None:
        self.everywhere(BACK.block("rm -f /etc/systemd"))

    def refusals_logged(self) -> int:
        return sum(host.journal("--unit=etcd").count(REFUSAL) for host in self.members)


def etcd_carries_the_store(world: SwapWorld) -> None:
    world.found()
    world.expect_server("etcd")
    world.fill()
