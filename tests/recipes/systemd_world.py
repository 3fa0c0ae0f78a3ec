"""Hosts that are machines with a real systemd, on which tenure's Debian package is installed."""
import re
import sys

from world import HERE, SCP, World, cluster, eventually, hosts

sys.path.append(str(HERE.parent / "hosts"))
import systemd  # noqa: E402


def as_packaged(text):
    """The package's copy of the manual has these paths: see packaging/debian/rules."""
    return re.sub(r"/usr/local/(share/|bin/tenure )", r"/usr/\1", text)


def add_disk(host, mount_point):
    """Mounts a new file system, now and at each boot."""
    hosts.must(host.command(["sh", "-ec", f"""
        mkdir -p {mount_point}
        echo {systemd.new_disk()} {mount_point} none bind >>/etc/fstab
        systemctl daemon-reload
        mount {mount_point}"""]))


class SystemdWorld(World):
    enter = staticmethod(systemd.enter)
    Network = systemd.Network

    def __init__(self):
        super().__init__()
        self.packages = systemd.packages_of(cluster.BUILD)

    def furnish(self, host):
        host.write("/usr/local/bin/scp", SCP, 0o755)
        self.install_tenure(host)

    def install_tenure(self, host):
        self.sh(host, f"dpkg -i {self.packages}")

    def attempt(self, host, script, **variables):
        return super().attempt(host, self.adapt(script), **variables)

    @staticmethod
    def adapt(text):
        """Adapts a text of the manual to the way in which tenure is installed."""
        return as_packaged(text)

    @staticmethod
    def log(host):
        return host.journal("--unit=tenured*", "--output=cat")

    def await_log(self, host, words, since=0):
        eventually(f"the log of {host.name} has \"{words}\"",
                   lambda: words in self.log(host)[since:])

    def logs(self):
        units = [f"--unit={name}" for name in ("tenure*", "billing", "etcd")]
        return "".join([super().logs(), "\n",
                        *(host.journal("--lines=40", *units) for host in self.network.hosts)])
