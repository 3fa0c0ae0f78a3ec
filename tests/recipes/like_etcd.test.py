#!/usr/bin/env python3
# timeout: 600
"""Three separate hosts start with etcd's ordinary command line and hold a realistic store. They are
backed up, restarted and restored, and no client may lose anything."""
from etcd_world import EtcdWorld, members_restart_one_after_the_other
from pages import page, replaced
from world import eventually, expect, play, store

BACKUP = page("guides/backup.md#make-a-backup")
COMPATIBILITY = page("reference/etcd_compatibility.md")
OPTIONS = page("reference/configuration.md")
RESTORE = page("guides/backup.md#restore-a-backup")


@OPTIONS.tests("In the place of etcd")
@COMPATIBILITY.tests("In the place of etcd")
def three_hosts_start_with_the_command_line_of_etcd(world):
    world.members = [world.add(name) for name in "abc"]
    for host in world.members:
        world.lines[host] = world.line_for(host, "http")
        world.start(host)
    world.await_health()
    world.await_voters()
    for words in (f"user add root:{store.PASSWORD}", "user grant-role root root", "auth enable"):
        world.etcdctl(world.members[0], words)
    world.log_in()
    world.fill()


def a_snapshot_is_saved_while_clients_write(world):
    world.saved = list(world.traffic.acknowledged)
    save = replaced(BACKUP.inline("etcdctl snapshot save"), "etcdctl ", "")
    world.etcdctl(world.members[1], f"{save} /backups/store")
    for name in "ac":
        world.sh(world.members[1], f"scp -p /backups/store {name}.example:/backups/")


def all_hosts_crash_and_start_again(world):
    for host in world.members:
        host.crash()
    for host in world.members:
        host.plug()
        world.start(host)
    world.await_health()


def the_snapshot_is_restored_after_a_wrong_deletion(world):
    first = world.members[0]
    world.etcdctl(first, f"del --prefix {store.PREFIX}00")
    for host in world.members:
        world.stop(host)
        world.sh(host, "mkdir /var/lib/tenure.old && mv /var/lib/tenure/* /var/lib/tenure.old")
    world.went_back(world.saved)
    if world.is_etcd:
        listed = ",".join(f"{one.short}=http://{one.address}:2380" for one in world.members)
        for host in world.members:
            world.sh(host, "rmdir /var/lib/tenure; etcdctl snapshot restore /backups/store "
                           f"--name {host.short} --data-dir /var/lib/tenure --initial-cluster "
                           f"{listed} --initial-advertise-peer-urls http://{host.address}:2380")
        world.traffic.must_list = True  # etcd 3.4 lowers the revision without telling watchers
    else:
        commands = RESTORE.block("tenure restore /backups/store").splitlines()
        restore = next(line for line in commands if line.startswith("tenure restore"))
        # Host c gets its name at startup.
        for host, name in zip(world.members, ("--name a", "--name b", "")):
            world.sh(host, replaced(restore, "--name a", name))
    for host in world.members:
        world.start(host)
    world.await_health()
    world.await_voters()
    status, out = world.attempt(first, f"unset ETCDCTL_USER; etcdctl --endpoints "
                                       f"{first.address}:2379 get {store.PREFIX}000000")
    expect(status != 0 and "user name is empty" in out, "authentication is still on", out)
    if not world.is_etcd:
        eventually("the watcher is told of a compaction", lambda: world.traffic.compactions_count)


def the_restored_cluster_goes_on_without_its_first_host(world):
    world.members.pop(0).crash()


play(EtcdWorld,
     three_hosts_start_with_the_command_line_of_etcd,
     a_snapshot_is_saved_while_clients_write,
     members_restart_one_after_the_other,
     all_hosts_crash_and_start_again,
     the_snapshot_is_restored_after_a_wrong_deletion,
     the_restored_cluster_goes_on_without_its_first_host)
