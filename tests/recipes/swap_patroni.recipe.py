#!/usr/bin/env python3
"""The store of a Patroni cluster switches from etcd to tenure and back. No Patroni or PostgreSQL
process restarts, and the primary accepts each row."""
import concurrent.futures
import contextlib
import threading
import types

from pages import page, replaced
from swap_world import DebianWorld, etcd_carries_the_store
from world import SHARED, cluster, eventually, expect, hosts, play

import patroni  # of tests/cluster, which world has put into the path

PATRONI = page("guides/from_etcd.md#with-patroni")


class PatroniWorld(DebianWorld):
    """Patroni runs on the test's own host."""

    def __init__(self):
        reason, programs = patroni.obstacle()
        if reason:
            hosts.skip(reason)
        super().__init__()
        self.bed = patroni.Bed(types.SimpleNamespace(
            folder=SHARED,
            full_hosts=lambda: [f"{host.address}:2379" for host in self.members]), programs)

    def logs(self):
        return f"{super().logs()}\n{self.bed.logs()}"

    def patronictl(self, line):
        line = replaced(line, "/etc/patroni/15-main.yml",
                        f"{self.bed.nodes[0].folder}/patroni.json")
        status, out, err = cluster.run(line.split(), 120)
        expect(status == 0 and "Success" in out, f"this succeeds: {line}", out + err)
        return True

    def programs(self):
        return [(node.patroni.poll(), node.sql("SELECT pg_postmaster_start_time()"))
                for node in self.bed.nodes]

    @contextlib.contextmanager
    def undisturbed(self):
        def write():
            results = []
            while not done.wait(0.5):
                results.append(bed.write(primary))
            return results

        bed, done = self.bed, threading.Event()
        pause, resume = PATRONI.block("pause --wait").splitlines()
        primary, before = bed.primary(), self.programs()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            writes = thread.submit(write)
            try:
                self.patronictl(pause)
                yield
                eventually("Patroni has the store again", bed.primary)
                self.patronictl(resume)
                eventually("the replica follows", lambda: bed.follows(bed.other(primary)))
            finally:
                done.set()
        expect(writes.result() and all(writes.result()), "each row is accepted", writes.result())
        expect(bed.primary() == primary and bed.has_all(primary), "the primary has each row")
        expect(self.programs() == before, "no program starts again", (before, self.programs()))


def patroni_runs_on_etcd(world):
    bed = world.bed
    for node in bed.nodes:
        node.start()
    primary = eventually("a node is the primary", bed.primary)
    eventually("it accepts writes",
               lambda: primary.sql("CREATE TABLE IF NOT EXISTS kept (row int)") is not None)
    eventually("the other follows", lambda: bed.follows(bed.other(primary)))


@PATRONI.tests()
def the_store_switches(world):
    with world.undisturbed():
        world.switch()


def the_replica_takes_over_on_request(world):
    bed = world.bed
    former = bed.primary()
    world.patronictl("patronictl -c /etc/patroni/15-main.yml switchover --force "
                     f"--master {former.name} --candidate {bed.other(former).name}")
    eventually("the other node leads", lambda: bed.primary() == bed.other(former))
    eventually("it accepts writes", lambda: bed.write(bed.other(former)))
    eventually("the former primary follows", lambda: bed.follows(former))


def the_store_goes_back(world):
    with world.undisturbed():
        world.go_back()


play(PatroniWorld,
     etcd_carries_the_store,
     patroni_runs_on_etcd,
     the_store_switches,
     the_replica_takes_over_on_request,
     the_store_goes_back,
     the_replica_takes_over_on_request)
