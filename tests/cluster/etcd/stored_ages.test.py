#!/usr/bin/env python3
"""Leases keep their ages over an orderly restart of all members, and never end early."""
import json
import pathlib
import shutil
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from etcd_servers import ask  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="stored-ages-"))
TTL = 1000
AGE = 8  # a restart may forget a part of it: the time since the leader's last renewal
suite = tap.Suite()


class Site(cluster.Cluster):
    """A cluster with one lease."""

    def __init__(self, count, has_witness=False):
        super().__init__(count, scratch=tempfile.mkdtemp(dir=SCRATCH))
        self.witness = count - 1 if has_witness else None
        self.file = self.folder / "n1/lease-ages"
        self.boot()
        self.promised_at = time.monotonic()
        self.lease = self.call("lease/grant", TTL=TTL)["ID"]

    def boot(self):
        for index in range(len(self.names)):
            self.start(index, *(["--witness"] if index == self.witness else []))

    def shut_down(self):
        self.wait_ready()
        for member in self.members.values():
            member.terminate()
        assert all(member.wait(cluster.PATIENCE) == 0 for member in self.members.values())

    def call(self, path, **body):
        def answer():
            status, text = ask(f"http://{self.endpoint(0)}/v3/{path}", body)
            return json.loads(text) if status == 200 and "error" not in json.loads(text) else None
        return cluster.wait_for(answer, 60)

    def left(self):
        return int(self.call("lease/timetolive", ID=self.lease)["TTL"])

    def least(self):
        """The seconds that the lease must have left."""
        return TTL - (time.monotonic() - self.promised_at) - 1

    def await_age(self):
        assert cluster.wait_for(lambda: self.left() < TTL - AGE, 60)

    def expect_whole_ttl(self, name):
        self.promised_at = time.monotonic()
        self.boot()
        left = self.left()
        suite.check(name, left >= self.least(), (left, self.log(0)))


def ages_are_kept(sites):
    for site in sites.values():
        site.await_age()
        site.shut_down()
    down_at = time.monotonic()
    time.sleep(2)
    for site in sites.values():
        site.promised_at += time.monotonic() - down_at
        site.boot()
    for name, site in sites.items():
        left = site.left()
        suite.check(f"{name}_keeps_the_age_without_the_time_down",
                    site.least() <= left < TTL - AGE // 2, (site.least(), left, site.log(0)))
        suite.check(f"{name}_removes_the_file", not site.file.exists())


def a_file_serves_one_start(site):
    """A release that does not know the file leaves it in place like this."""
    site.await_age()
    site.shut_down()
    aside = shutil.move(site.file, SCRATCH / "aside")
    site.boot()
    assert site.call("lease/keepalive", ID=site.lease)["result"]["TTL"] == str(TTL)
    site.members[0].kill()
    site.members[0].wait()
    shutil.move(aside, site.file)
    site.expect_whole_ttl("a_start_in_between_voids_the_file")


def a_recovery_voids_the_file(site):
    site.await_age()
    site.shut_down()
    assert site.file.exists()
    done = cluster.run([cluster.TENURE, "recover", site.file.parent, "--yes"])
    assert done[0] == 0, done
    site.names = site.names[:1]
    site.expect_whole_ttl("a_recovery_voids_the_file")


def a_damaged_file_is_reported(site):
    site.await_age()
    site.shut_down()
    site.file.write_bytes(site.file.read_bytes()[:-1] + b"\x01")
    site.expect_whole_ttl("a_damaged_file_gives_the_whole_ttl")
    suite.check("and_a_warning", "'lease-ages' in the data directory can't be used" in site.log(0),
                site.log(0))


def main():
    sites = {"a_single_server": Site(1), "a_cluster_of_three": Site(3),
             "a_cluster_with_a_witness": Site(3, has_witness=True)}
    damaged = Site(1)
    ages_are_kept(sites)
    a_file_serves_one_start(sites["a_single_server"])
    a_recovery_voids_the_file(sites["a_cluster_of_three"])
    a_damaged_file_is_reported(damaged)


cluster.play(main, suite, SCRATCH)
