#!/usr/bin/env python3
"""Data, audit log and backups on disks of their own, and the mistakes that would hide the data.
Then all machines and the key are lost, and a backup is restored on new ones."""
from pages import page, replaced
from secure_world import SecureWorld
from systemd_world import add_disk, systemd
from world import eventually, expect, play

DISK = page("guides/three_machines.md#put-the-data-on-a-disk-of-its-own")
LOST_KEY = page("guides/backup.md#restore-without-the-cluster-key")
REPLACE = page("guides/replace_member.md#replace-a-member")
SETUP = page("guides/three_machines.md#install-and-start")
SOCKET = page("guides/connect_client.md#serve-local-clients-on-a-unix-socket")
AUDIT_LOG = page("guides/audit_log.md").inline("TENURED_AUDIT_LOG=/var/log/tenure/audit.log")


def mount_disk(world, host):
    """The machines have no block devices, so the disk is a file system that exists already."""
    world.sh(host, replaced(replaced(DISK.block("mkfs.ext4").partition("\n")[2], "LABEL=tenure",
                                     systemd.new_disk()), "ext4 defaults 0 2", "none bind"))


def id_of(world, host):
    return world.json(host, "tenure status")["nodes"][0]["node"]


class DiskWorld(SecureWorld):
    def set_up(self, host, option=""):
        """c has no disk yet."""
        if host.short != "c":
            mount_disk(self, host)
            add_disk(host, DISK.inline("/var/log/tenure"))
            add_disk(host, DISK.inline("/var/log/tenure-backups"))
        out = super().set_up(host, option)
        self.set(host, *AUDIT_LOG.split("="))
        return out


@DISK.tests("A new member")
def members_start_on_disks_of_their_own(world):
    world.start_three()
    world.await_ready()
    world.certify_load()
    world.go_into_service()
    first = world.members[0]
    former = id_of(world, first)
    world.sh(first, page("guides/backup.md#make-a-backup").block("examples/backups.conf"))
    world.reboot(first)
    expect(id_of(world, first) == former, "the member is the same after a reboot")
    eventually("the audit log and a backup are on their disks", lambda: world.sh(
        first, "cd /var/log; mountpoint tenure; mountpoint tenure-backups; "
               "test -s tenure/audit.log; tenure backup --verify $(find tenure-backups -type f)"))
    user = world.sh(first, f"stat -c %U /proc/{first.unit_property('tenured', 'MainPID')}/task")
    expect(user == "tenure\n", "the server runs as its own user", user)


def expect_refusal(world, host, words):
    since = len(world.log(host))
    status, out = world.attempt(host, "systemctl start tenured")
    expect(status != 0, "the service does not start", out)
    world.await_log(host, words, since)
    world.sh(host, "systemctl stop tenured")


@DISK.tests("When the service does not start")
def no_empty_member_starts_beside_hidden_data(world):
    host = world.members[2]
    former = id_of(world, host)
    world.sh(host, f"systemctl stop tenured; mount --bind {systemd.new_disk()} /var/lib/tenure")
    expect_refusal(world, host, DISK.inline("is empty, and covers data"))
    world.sh(host, "umount /var/lib/tenure; cd /var/lib; mv tenure private/; mkdir tenure")
    expect_refusal(world, host, DISK.inline("has data, but the member would use"))
    world.sh(host, "rmdir /var/lib/tenure; ln -s /mnt/gone /var/lib/tenure")
    expect_refusal(world, host, DISK.inline("which is missing"))
    world.sh(host, "rm /var/lib/tenure; systemctl start tenured")
    world.await_ready()
    expect(id_of(world, host) == former, "without its link, the member finds its data")


def a_member_does_not_start_without_its_disk(world):
    host = world.members[1]
    table = host.path("/etc/fstab").read_text()
    host.write("/etc/fstab", replaced(table, "/var/lib/tenure none bind",
                                      "/var/lib/tenure ext4 nofail"))
    host.reboot()
    state = host.unit_property("tenured", "ActiveState")
    files = world.sh(host, "ls /var/lib/tenure")
    expect(state == "inactive" and not files, "the service is not started", (state, files))
    host.write("/etc/fstab", table)
    world.reboot(host)


@DISK.tests("A member that has data")
def the_data_of_a_member_moves_to_a_disk(world):
    host = world.members[2]
    former = id_of(world, host)
    world.sh(host, DISK.block("systemctl disable"))
    mount_disk(world, host)
    world.sh(host, DISK.block("cp -a"))
    world.await_ready()
    expect(id_of(world, host) == former, "the member is the same")


def a_member_on_a_disk_is_replaced(world):
    world.sh(world.members[2], REPLACE.block("mkdir -m 700"))
    world.await_ready()


@SOCKET.tests()
def a_program_of_the_group_connects_to_a_socket(world):
    host = world.members[1]
    world.sh(host, SOCKET.block("UMask=0007"))
    world.await_ready()
    world.sh(host, "useradd app; useradd other; tenure put /app/a by-socket")
    world.at_terminal(host, SOCKET.block("usermod"), "secret")
    read = f"{SOCKET.block('etcdctl').strip()}:secret"
    out = world.sh(host, f"runuser -u app -- {read}")
    expect(out == "/app/a\nby-socket\n", "etcdctl reads the key", out)
    status, out = world.attempt(host, f"runuser -u other -- {read}")
    expect(status != 0, "a user outside the group does not", out)


@LOST_KEY.tests()
def a_backup_is_restored_on_new_machines_with_a_new_key(world):
    first, *others = world.members
    saved = list(world.traffic.acknowledged)
    world.sh(first, page("guides/backup.md#make-a-backup").block("tenure backup /backups/store"))
    backup = systemd.share(first.path("/backups/store"))
    with world.traffic.paused():
        for host in world.members:
            world.network.reinstall(host)
            world.furnish(host)
        world.went_back(saved)
        mount_disk(world, first)
        world.sh(first, f"cp {backup} /backups/store\n{LOST_KEY.block('tenure restore')}")
        for host in others:
            world.set_up(host)
        world.sh(first, SETUP.block("scp -p /etc/tenure/cluster.key"))
        for host in world.members:
            world.enable(host)
        world.await_ready()
        world.certify_load()
    for host in world.members:
        world.start_billing(host)
    world.sh(others[0], "tenure get /data/000001 --endpoints a.example:2379")


play(DiskWorld,
     members_start_on_disks_of_their_own,
     no_empty_member_starts_beside_hidden_data,
     a_member_does_not_start_without_its_disk,
     the_data_of_a_member_moves_to_a_disk,
     a_member_on_a_disk_is_replaced,
     a_program_of_the_group_connects_to_a_socket,
     a_backup_is_restored_on_new_machines_with_a_new_key)
