#!/usr/bin/env python3
"""Three etcd members under systemd switch to tenure and back, while clients write, watch and
lock."""
from pages import page
from swap_world import DebianWorld, etcd_carries_the_store
from world import expect, play

BACK = page("guides/from_etcd.md#go-back-to-etcd")
FROM_ETCD = page("guides/from_etcd.md")


@FROM_ETCD.tests("Switch in place", "With systemd")
def all_members_switch_after_a_refusal(world):
    """etcd 3.4's database does not show that it has applied a lease grant that is the last
    entry."""
    world.switch(spoil=True)
    expect(world.refusals_count > 0 or not world.version.startswith("3.4"), "a refusal came first")


@FROM_ETCD.tests("Backup and restore scripts")
def the_backup_job_goes_on(world):
    status = "etcdutl" if world.has_etcdutl else "etcdctl"
    world.sh(world.members[1], f"{FROM_ETCD.inline('etcdctl snapshot save')} job.db\n"
                               f"{status} snapshot status job.db")
    status, said = world.attempt(
        world.members[1], f"cp /var/lib/etcd/default/{FROM_ETCD.inline('member/snap/db')} copy.db")
    expect(status != 0 and "No such file" in said, "a copy of the stale database fails", said)


def etcd_does_not_start_on_its_stale_files(world):
    host = world.members[2]
    world.sh(host, "systemctl stop etcd")
    status, said = world.attempt(host, "timeout 60 etcd --data-dir /var/lib/etcd/default")
    expect(status == 1 and "proxy" in said, "etcd ends at the fence", said)
    world.sh(host, f"rm -r /var/lib/etcd/default/{FROM_ETCD.inline('member')}\n"
                   "systemctl start etcd")
    world.expect_server("tenured")


def tenured_starts_on_what_etcdutl_has_restored(world):
    world.stop_for_restore()
    world.restore()
    world.start_tenure()
    world.expect_server("tenured")


@BACK.tests()
def all_members_go_back(world):
    world.go_back()


def all_members_switch_again_under_load(world):
    world.switch()


play(DebianWorld,
     etcd_carries_the_store,
     all_members_switch_after_a_refusal,
     the_backup_job_goes_on,
     etcd_does_not_start_on_its_stale_files,
     tenured_starts_on_what_etcdutl_has_restored,
     all_members_go_back,
     all_members_switch_again_under_load)
