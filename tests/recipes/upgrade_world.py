"""Three machines that run the last release, with an audit log and scheduled backups. The data of a
is on its root disk. That of b and c is on a disk, where that release allowed one.

TN_OLD_BUILD names a finished build of that release. Without it, the release is built from git.
"""
import concurrent.futures
import os
import pathlib

from pages import page
from secure_world import SecureWorld
from systemd_world import add_disk, systemd
from world import eventually, expect

import releases  # of tests/releases, which systemd has put into the path

AUDIT_LOG = page("guides/audit_log.md")
BACKUP = page("guides/backup.md#make-a-backup")
DISKS = {"a": (),
         "b": ("/var/lib/private/tenure", "/var/log/private/tenure"),
         "c": ("/var/lib/private", "/var/log/private/tenure-backups")}
PLACES = "/var/lib/tenure /var/log/tenure /var/log/tenure-backups"
INSTALLED = (*releases.TARGETS, "tenure_sim_shared", "tenure_static")


def old_build():
    if "TN_OLD_BUILD" in os.environ:
        return pathlib.Path(os.environ["TN_OLD_BUILD"]).resolve()
    return systemd.prepared("release", lambda: releases.build_of(releases.RELEASES[-1], INSTALLED))


class UpgradeWorld(SecureWorld):
    """A subclass installs the two versions: install_old() and install_new()."""

    def install_tenure(self, host):
        self.install_old(host)
        for mount_point in DISKS[host.short]:
            add_disk(host, mount_point)
        self.sh(host, "chmod 700 /var/lib/private")

    def set_up(self, host, option=""):
        """With a disk, the old `tenure setup` needed the link before the first start."""
        if DISKS[host.short]:
            self.sh(host, "mkdir -p /var/lib/private/tenure; ln -s private/tenure /var/lib/")
        super().set_up(host, option)
        self.set(host, *AUDIT_LOG.inline("TENURED_AUDIT_LOG=/var/log/tenure/audit.log").split("="))
        self.set(host, "TENURED_BACKUP_EVERY", "30s")
        self.set(host, "TENURED_BACKUP_KEEP", "1000")
        self.schedule_backups(host)

    def schedule_backups(self, host):
        """Copies the drop-in of the installed version. The next restart applies it."""
        self.sh(host, BACKUP.block("examples/backups.conf").rpartition(" && systemctl")[0])

    def belongings(self, host):
        """What no upgrade may change."""
        return (self.json(host, "tenure status")["nodes"][0]["node"],
                self.sh(host, f"realpath {PLACES}; head -n 1 /var/log/tenure/audit.log"))

    def await_backup(self, host):
        """Returns the path of a whole backup that did not exist at the call."""
        folder = "/var/log/tenure-backups"
        known = set(host.path(folder).glob("*.backup"))
        made = eventually(f"{host.name} makes a backup",
                          lambda: set(host.path(folder).glob("*.backup")) - known)
        path = f"{folder}/{made.pop().name}"
        self.sh(host, f"tenure backup --verify {path}")
        return path

    def await_backups(self):
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            return list(pool.map(self.await_backup, self.members))

    def expect_belongings(self, host):
        expect(self.belongings(host) == host.belongings, "the member and its files are the same",
               (host.belongings, self.belongings(host)))
        self.sh(host, f"test -s {host.backup}")
        count = host.path("/var/log/tenure/audit.log").read_text().count("/audited")
        self.sh(host, "tenure put /audited 1")
        eventually("the audit log goes on", lambda: count < host.path(
            "/var/log/tenure/audit.log").read_text().count("/audited"))

    def change_version(self, host, install):
        """The running server outlives the installation, and a reload, as by logrotate."""
        process = host.unit_property("tenured", "MainPID")
        install(host)
        self.sh(host, "systemctl reload tenured")
        self.expect_belongings(host)
        expect(host.unit_property("tenured", "MainPID") == process, "the server has gone on")
        self.restart(host)
        self.expect_belongings(host)

    def level(self, host):
        return self.json(host, "tenure status")["nodes"][0]["feature_level"]["used"]


def the_last_release_runs(world):
    world.start_three()
    world.await_ready()
    world.certify_load()
    world.go_into_service()
    world.old_level = world.level(world.members[0])
    world.everywhere("tenure put /audited 1")
    for host, backup in zip(world.members, world.await_backups()):
        host.backup = backup
        host.belongings = world.belongings(host)


def a_member_is_upgraded_and_goes_back(world):
    """It keeps the new version's drop-in for the backups. The others keep the old one."""
    host = world.members[1]
    world.change_version(host, world.install_new)
    world.schedule_backups(host)
    world.change_version(host, world.install_old)
    world.await_backup(host)


@page("guides/restart.md#upgrade-to-a-new-release").tests()
def all_members_are_upgraded(world):
    for host in world.members:
        world.change_version(host, world.install_new)
        world.judge()
    eventually("the feature level rises", lambda: world.level(world.members[0]) > world.old_level)


def each_machine_reboots_and_goes_on_with_its_backups(world):
    for host in world.members:
        world.reboot(host)
        world.expect_belongings(host)
    world.await_backups()
