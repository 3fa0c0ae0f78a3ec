#!/usr/bin/env python3
"""One server takes over the keys of an etcd, survives damage to its log, and grows to three."""
import re

from manual_world import ManualWorld, damage_log
from pages import page, replaced
from world import PATIENCE, eventually, expect, play, store

COMPATIBILITY = page("reference/etcd_compatibility.md")
DAMAGED_LOG = page("guides/replace_member.md#a-damaged-log")
MIGRATE = page("guides/from_etcd.md#copy-the-data-to-other-machines")


def etcd_carries_the_store(world):
    world.members = [world.add("a")]
    world.sh(world.members[0], "systemctl mask etcd; apt-get install etcd-server")
    line = replaced(COMPATIBILITY.block("tenured --data-dir DIR"), "DIR", "/var/lib/etcd")
    line = replaced(line, "-client-urls http://127.0.0.1:2379",
                    "-client-urls http://127.0.0.1:2379,http://10.0.0.1:2379")
    world.etcd = world.background(world.members[0], replaced(line, "tenured", "exec etcd"),
                                  "/var/log/etcd.log")
    world.fill()


@MIGRATE.tests()
def the_keys_and_leases_are_migrated(world):
    host = world.members[0]
    host.write("/etc/default/tenured", "TENURED_NAME=a\nTENURED_LISTEN_CLIENT=127.0.0.1:12379\n")
    world.enable(host)
    command = MIGRATE.block("tenure migrate --from").splitlines()[0]
    status, out = world.attempt(host, command)
    expect(status == 3, "the command reports that programs still write", f"{status}: {out}")
    with world.traffic.paused():
        out = eventually("the repeated command succeeds", lambda: world.sh(host, command))
        compared = re.search(r"compared (\d+) keys, \d+ bytes: 0 differ", out)
        expect(compared and int(compared[1]) > store.KEYS_COUNT, "all keys are equal", out)
        world.etcd.terminate()
        world.etcd.wait(PATIENCE)
        world.set(host, "TENURED_LISTEN_CLIENT", None)
        world.restart(host)
    world.start_billing(host)


@DAMAGED_LOG.tests("The log of a single member is damaged")
def what_lies_before_the_damage_is_saved(world):
    host = world.members[0]
    saved = list(world.traffic.acknowledged)
    world.sh(host, "tenure put /damaged 1")
    world.await_traffic()
    world.sh(host, "tenure put /later 1; systemctl stop tenured")
    damage_log(host, "/damaged")
    world.sh(host, "systemctl start tenured")
    world.await_log(host, "damaged")
    expect(world.attempt(host, "tenure put /refused 1")[0] != 0, "the store accepts no writes")
    stop, mkdir, save, *rest = DAMAGED_LOG.block("tenure backup /backups/saved").splitlines()
    world.sh(host, f"{stop}\n{mkdir}")
    world.went_back(saved)
    expect(world.at_terminal(host, save, "yes"), "the command asks first")
    world.sh(host, "\n".join(rest))
    world.await_ready()
    expect("kvs" not in world.call(host, "kv/range", key=store.encoded("/later")),
           "no change after the damage is saved")


def the_single_server_grows_to_three(world):
    first = world.members[0]
    more = [world.add(name) for name in "bc"]
    for host in (first, *more):
        world.configure(host)
    world.set(first, "TENURED_JOIN", None)
    world.share_key(first)
    world.restart(first)
    for host in more:
        world.enable(host)
        world.start_billing(host)
    world.members += more
    world.await_ready()


def the_cluster_goes_on_without_the_first_server(world):
    eventually("the first server may stop", lambda: all(
        one["may_stop"] for one in world.json(world.members[0], "tenure members")["members"]))
    world.members.pop(0).crash()


play(ManualWorld,
     etcd_carries_the_store,
     the_keys_and_leases_are_migrated,
     what_lies_before_the_damage_is_saved,
     the_single_server_grows_to_three,
     the_cluster_goes_on_without_the_first_server)
