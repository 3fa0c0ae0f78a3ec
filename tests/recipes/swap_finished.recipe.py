#!/usr/bin/env python3
"""Three etcd with TLS switch to tenure's package, and go back. They switch again, finish the
switch, purge etcd's package, and go back from there. Clients write, watch and lock meanwhile."""
import shutil

from pages import page, replaced
from swap_world import DebianWorld, etcd_carries_the_store
from world import eventually, expect, play

BACK = page("guides/from_etcd.md#go-back-to-etcd")
FINISH = page("guides/from_etcd.md#finish-the-switch")

CERTIFY = """cd /etc/etcd
openssl req -newkey rsa:2048 -nodes -subj /CN=member -keyout node.key -out node.csr \\
    -addext subjectAltName=IP:{address},IP:127.0.0.1,DNS:localhost
openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -copy_extensions copy -out node.pem
chown -R etcd .
"""
ACCESS = ("/etc/etcd/ca.pem", "/etc/etcd/node.pem", "/etc/etcd/node.key")


class PackagedWorld(DebianWorld):
    scheme = "https"

    def __init__(self):
        super().__init__()
        first = self.members[0]
        self.sh(first, "mkdir /etc/etcd; cd /etc/etcd; openssl req -x509 -newkey rsa:2048 -nodes "
                       "-subj /CN=ca -keyout ca.key -out ca.pem")
        for host in self.members[1:]:
            shutil.copytree(first.path("/etc/etcd"), host.path("/etc/etcd"))
        for host in self.members:
            self.sh(host, CERTIFY.format(address=host.address))
            host.write("/etc/hostname", f"{host.short}\n")
            self.sh(host, f"hostname {host.short}")
        self.variables.update(zip(("ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"), ACCESS))
        self.use_certificate(*map(first.path, ACCESS))

    def settings(self, host):
        """The name is the host's, by the default of etcd's unit."""
        return replaced(super().settings(host), f"ETCD_NAME={host.short}\n", "") + "".join(
            f"ETCD_{side}{name}={value}\n" for side in ("", "PEER_") for name, value in (
                *zip(("TRUSTED_CA_FILE", "CERT_FILE", "KEY_FILE"), ACCESS),
                ("CLIENT_CERT_AUTH", "true"))) + "ETCD_DATA_DIR=/var/lib/etcd/default\n"

    def is_ready(self, host):
        line = replaced(FINISH.inline("curl localhost:2379/readyz?verbose"), "localhost",
                        "--cacert {} --cert {} --key {} https://localhost".format(*ACCESS))
        return "readyz check passed" in self.attempt(host, line)[1]

    def member_ids(self):
        return [self.call(host, "maintenance/status")["header"]["member_id"]
                for host in self.members]


def the_drop_in_finds_the_program_of_the_package(world):
    world.switch()


def all_members_go_back_with_tls(world):
    world.go_back()


def all_members_switch_again(world):
    world.switch()


@FINISH.tests()
def one_member_after_the_other_moves_to_the_unit_of_tenure(world):
    ids = world.member_ids()
    for host in world.members:
        world.sh(host, FINISH.block("systemctl mask etcd"))
        eventually("the member is ready", lambda: world.is_ready(host))
        expect(not host.path("/var/lib/etcd/default").exists(), "the data has left etcd's folder")
        world.judge()
    expect(world.member_ids() == ids, "the members are the same ones", world.member_ids())


def the_package_of_etcd_is_purged_and_all_machines_boot(world):
    world.everywhere(FINISH.block("apt purge"))
    world.judge()
    for host in world.members:
        host.crash()
    for host in world.members:
        host.boot()
    world.expect_server("tenured")


@BACK.tests("After the switch was finished")
def all_members_go_back_after_the_purge(world):
    world.move_client_port(BACK.block("TENURED_LISTEN_CLIENT"))
    world.save()
    world.everywhere(BACK.block("apt install"))
    world.restore()
    world.start_etcd()
    world.expect_server("etcd")


play(PackagedWorld,
     etcd_carries_the_store,
     the_drop_in_finds_the_program_of_the_package,
     all_members_go_back_with_tls,
     all_members_switch_again,
     one_member_after_the_other_moves_to_the_unit_of_tenure,
     the_package_of_etcd_is_purged_and_all_machines_boot,
     all_members_go_back_after_the_purge)
