#!/usr/bin/env python3
"""A cluster is upgraded that was installed below /usr/local, where nothing has created the user
tenure. `make install` and the archive put the same units and scripts there."""
import os

from pages import page
from systemd_world import systemd
from upgrade_world import (UpgradeWorld, a_member_is_upgraded_and_goes_back,
                           all_members_are_upgraded,
                           each_machine_reboots_and_goes_on_with_its_backups, old_build,
                           the_last_release_runs)
from world import SHARED, cluster, expect, hosts, play

import releases  # of tests/releases, which systemd has put into the path


def archive_of(build, version):
    """What `make install` installs, in the form of a release's archive."""
    stage, name = SHARED / version, f"tenure-{version}-linux-any"
    systemd.prepared("deb", lambda: releases.must(
        "cmake", "--install", build, "--prefix", "/usr/local", "--strip",
        env={**os.environ, "DESTDIR": str(stage)}))
    (stage / "usr/local").rename(stage / name)
    releases.must("tar", "-c", "-f", f"{stage}.tar", "-C", stage, name)
    return f"{hosts.MACHINE}{stage}.tar"


class FilesWorld(UpgradeWorld):
    def __init__(self):
        super().__init__()
        self.old_archive = archive_of(old_build(), "old")
        self.new_archive = archive_of(cluster.BUILD, "new")

    @staticmethod
    def adapt(text):
        return text

    def unpack(self, host, archive):
        command = page("start/install.md").inline(
            "tar -x -f FILE && cp -rf tenure-*-linux-*/* /usr/local/")
        self.sh(host, f"cd $(mktemp -d)\n{command.replace('FILE', archive)}\n"
                      + page("guides/restart.md").inline("systemctl daemon-reload"))

    def install_old(self, host):
        self.unpack(host, self.old_archive)

    def install_new(self, host):
        self.unpack(host, self.new_archive)


def the_files_belong_to_a_lasting_user(world):
    for host in world.members:
        owner = host.path("/var/lib/tenure").stat().st_uid
        users = host.path("/etc/passwd").read_text()
        expect(f"\ntenure:x:{owner}:" in users, "the user tenure owns the data", (owner, users))


play(FilesWorld,
     the_last_release_runs,
     a_member_is_upgraded_and_goes_back,
     all_members_are_upgraded,
     the_files_belong_to_a_lasting_user,
     each_machine_reboots_and_goes_on_with_its_backups)
