"""Hosts that are set up with a plain key: tenured is a systemd service, clients use the member
on their own host, and the service `billing` runs under a lock on all hosts."""
from pages import page, replaced
from systemd_world import SystemdWorld
from world import SHARED, cluster, eventually, expect, hosts, traffic

PLAIN_KEY = page("guides/three_machines.md#with-a-plain-key-without-tls")
RESTART = page("guides/restart.md#restart-the-members")
SERVICE = page("guides/single_service.md")
SETUP = page("guides/three_machines.md#install-and-start")
SETTINGS = "/etc/default/tenured"
# flock on a shared file detects whether two copies ever run at once.
BILLING = f"""#!/bin/sh
cd {hosts.MACHINE}{SHARED}
exec 9>>billing.lock
flock -n 9 || hostname >>billing.overlaps
echo "$(hostname) $TENURE_LOCK_TOKEN" >>billing.starts
exec sleep infinity
"""


class ManualWorld(SystemdWorld):
    def __init__(self):
        super().__init__()
        self.has_billing = False
        self.lock_servers = []  # hosts that serve locks while their store is closed
        for name in ("starts", "overlaps"):
            (SHARED / f"billing.{name}").touch()

    def furnish(self, host):
        super().furnish(host)
        host.write("/usr/local/bin/billing", BILLING, 0o755)

    def configure(self, host):
        self.sh(host, PLAIN_KEY.block("examples/cluster-key.conf"))
        settings = replaced(PLAIN_KEY.block("TENURED_NAME=a"), "NAME=a", f"NAME={host.short}")
        host.write(SETTINGS, replaced(settings, "PEER=a.example", f"PEER={host.name}"))

    def prepare_three(self):
        self.members = [self.add(name) for name in "abc"]
        for host in self.members:
            self.configure(host)
        self.share_key(self.members[0])

    def share_key(self, first):
        self.sh(first, PLAIN_KEY.block(">/etc/tenure/cluster.key"))
        self.sh(first, SETUP.block("scp -p /etc/tenure/cluster.key"))

    def prepare_another(self, name):
        host = self.add(name)
        self.configure(host)
        self.sh(self.members[0], f"scp -p /etc/tenure/cluster.key {host.name}:/etc/tenure/")
        return host

    def set(self, host, name, value):
        """Changes a line of /etc/default/tenured. None removes it."""
        lines = [line for line in host.path(SETTINGS).read_text().splitlines()
                 if not line.startswith(f"{name}=")]
        lines += [] if value is None else [f"{name}={value}"]
        host.write(SETTINGS, "\n".join([*lines, ""]))

    def enable(self, host):
        self.sh(host, SETUP.block("systemctl enable --now tenured").splitlines()[0])

    def everywhere(self, script):
        return [self.sh(host, script) for host in self.members]

    def json(self, host, command):
        return cluster.last_object(self.sh(host, f"{command} --json"))

    def roles(self, host):
        return sorted((one["name"], one["role"], one["connected"])
                      for one in self.json(host, "tenure members")["members"])

    def await_ready(self, followers=()):
        """Waits until all members list each other as connected voters, and none is "not ready"."""
        wanted = sorted((host.short, "follower" if host in followers else "voter", True)
                        for host in self.members)

        def is_ready(host):
            status = self.sh(host, "tenure status")
            expect("not ready" not in status, f"{host.name} is ready", status)
            roles = self.roles(host)
            expect(roles == wanted, f"{host.name} lists {wanted}", roles)
            return True

        for host in self.members:
            eventually("the cluster is ready", lambda: is_ready(host))

    def restart(self, host):
        status, out = self.attempt(
            host, RESTART.block("systemctl restart tenured\ntenure status"))
        expect(status == 0 or (status == 1 and "(no quorum)" in out), "the member restarts", out)
        self.await_ready()
        members = self.json(host, RESTART.inline("tenure members"))["members"]
        expect(len(members) < 3 or all(one["may_stop"] for one in members),
               "the next member may stop", members)

    def reboot(self, host):
        host.reboot()
        self.await_ready()

    def billing_unit(self):
        return self.adapt(SERVICE.block("tenure lock billing"))

    def start_billing(self, host):
        host.write("/etc/systemd/system/billing.service", self.billing_unit())
        self.sh(host, SERVICE.inline("systemctl enable --now billing"))
        self.has_billing = True

    def billing_starts(self):
        """Host name and fencing token of each start of the program."""
        lines = (SHARED / "billing.starts").read_text().splitlines()
        return [(line.split()[0], int(line.split()[1])) for line in lines]

    def is_holder(self, host, lock):
        """A lock that has moved may stay at another member, to which the renewals are passed on.
        The holder is then the only host that does not wait."""
        return lock["owner"]["name"] == host.short or (
            "holder" in lock and {one.get("member") for one in lock.get("waiters", [])}
            == {one.short for one in self.members if one is not host})

    def billing_host(self):
        """Waits until the program runs on the host that holds the lock, and returns that host."""
        def find():
            starts = self.billing_starts()
            expect(starts, "the program has started")
            host = next((one for one in (*self.members, *self.lock_servers)
                         if one.name == starts[-1][0]), None)
            expect(host, "its last start was on a member's host", starts)
            lock = self.json(host, "tenure who billing")
            is_running = cluster.run(["flock", "-n", SHARED / "billing.lock", "true"])[0] == 1
            # The lock gets a higher token when it survives a restart of its member.
            expect(is_running and lock.get("token", 0) >= starts[-1][1]
                   and self.is_holder(host, lock), "it runs", (starts, lock))
            return host

        return eventually("billing runs on one host", find)

    def judge(self):
        super().judge()
        if self.has_billing:
            self.billing_host()
            overlaps = (SHARED / "billing.overlaps").read_text()
            expect(not overlaps, "billing never runs twice at once", overlaps)
            tokens = [token for _, token in self.billing_starts()]
            expect(tokens == sorted(tokens), "fencing tokens never fall", self.billing_starts())

    def go_into_service(self):
        self.fill()
        for host in self.members:
            self.start_billing(host)


@PLAIN_KEY.tests("Peer authentication", "Name the members", "Bootstrap the cluster")
@SETUP.tests("Start them")
def three_machines_become_a_cluster(world):
    world.prepare_three()
    world.sh(world.members[0], PLAIN_KEY.block("tenure init --name a"))
    for host in world.members:
        world.enable(host)
    world.await_ready()
    for host in world.members[1:]:
        world.await_log(host, replaced(SETUP.inline("joined as member 2"), " 2", ""))
        world.await_log(host, SETUP.inline("promoted to voter"))
    listed = world.sh(world.members[0], SETUP.block("systemctl enable --now tenured"))
    expect(listed.count("voter") == 3, "three voters are shown", listed)
    world.go_into_service()


def damage_log(host, key=None):
    """Flips one bit in the log of a stopped member: in the put of a key, by default in that of the
    first key that the writers have put."""
    wanted = (key or traffic.PREFIX).encode()
    for segment in sorted(host.path("/var/lib/tenure").glob("*.wal")):
        data = segment.read_bytes()
        if (place := data.find(wanted)) >= 0:
            with open(segment, "r+b") as file:
                file.seek(place)
                file.write(bytes([data[place] ^ 1]))
            return
    raise LookupError(f"the log of {host.name} does not have {wanted}")
