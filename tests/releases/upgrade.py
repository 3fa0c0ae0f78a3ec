#!/usr/bin/env python3
"""Upgrades three hosts from a former release under load, goes back half way, and goes on. If both
have the same feature level, all hosts then go back once more.

Usage: upgrade.py [OLD]

OLD is a commit or a build folder, by default the last release. TN_BUILD_DIR names the new build.

The store has 100,000 keys. Clients write, watch and lock (tests/recipes/traffic.py). Others keep
locks and a lease for the whole run, take fencing tokens, and cause checkpoints. After each step
the members must be equal, and no client may have lost anything.
"""
import hashlib
import itertools
import json
import os
import re
import sys
import threading
import time
import urllib.request

from releases import HERE, RELEASES, build_of, source_of

sys.path.append(str(HERE.parent / "recipes"))
from store import Failed, encoded  # noqa: E402
from world import PATIENCE, World, cluster, eventually, expect, play  # noqa: E402

DATA = "/var/lib/tenure"
KEY = "/etc/cluster.key"
LOG = "/var/log/tenured.log"
STORE_GROUP = 65534
SNAPSHOTS_LEVEL = 2
TABLES = "--table names=20s --table leader=5s"  # long enough for a busy machine
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# A transaction without conditions: its list `failure` is logged, and never executed.
BALLAST = json.dumps({"failure": [{"request_put": {
    "key": encoded("/unused"), "value": encoded("x" * 1_500_000)}}]}).encode()


class UpgradeWorld(World):
    def __init__(self):
        super().__init__()
        self.members = [self.add(name) for name in "abc"]
        self.a, self.b, self.c = self.members
        self.operator = self.add("operator")  # runs the clients that must never lose anything
        self.variables["TENURE_ENDPOINTS"] = ",".join(
            f"{host.address}:2379" for host in self.members)
        self.peers = ",".join(f"{host.short}={host.address}:2380" for host in self.members)
        self.servers = {}
        self.builds = {}  # the build that runs on each host
        self.holders = {}  # the processes that keep a lock or a lease, by their command lines
        self.tokens = []
        self.old_level = None

    def add(self, name, number=None):
        host = super().add(name, number)
        host.write(KEY, "the key of the cluster that is upgraded\n", 0o600)
        return host

    def client_address(self, host):
        return host.address

    def launch(self, host, build, how):
        self.install(host, "tenured", build / "bin/tenured")
        self.builds[host] = build
        self.servers[host] = self.background(
            host, f"exec tenured --name {host.short} --data-dir {DATA} {TABLES} --insecure "
            f"--listen-client {host.address}:2379 --listen-peer {host.address}:2380 "
            f"--cluster-key-file {KEY} --log-level warning {how}", LOG)

    def stop(self, host):
        self.members = [one for one in self.members if one is not host]
        self.servers[host].terminate()
        status = self.servers[host].wait(PATIENCE)
        expect(status == 0, f"the server of {host.name} stops cleanly", status)

    def start(self, host, build):
        self.launch(host, build, "")  # a list of members would admit no newcomer
        self.members = sorted([*self.members, host], key=lambda one: one.short)
        self.await_ready()

    def tenure(self, host, words):
        return cluster.last_object(self.sh(self.operator, f"tenure {words} --json --timeout 30s",
                                           TENURE_ENDPOINTS=f"{host.address}:2379"))

    def await_ready(self):
        """Waits until the operator may stop the next member, according to the manual."""
        def is_ready(host):
            node = self.tenure(host, "status")["nodes"][0]
            listed = self.tenure(host, "members")["members"]
            expect("not_ready" not in node and all(one["may_stop"] for one in listed),
                   f"{host.name} is ready", (node, listed))
            return True

        for host in self.members:
            expect(self.servers[host].poll() is None, f"the server of {host.name} runs")
            eventually("the cluster is ready", lambda: is_ready(host))

    def http(self, host, path, data=None, **body):
        try:
            with DIRECT.open(f"http://{host.address}:2379{path}",
                             json.dumps(body).encode() if body else data, timeout=10) as answer:
                return json.load(answer)
        except (OSError, ValueError) as error:
            raise Failed(f"{path} at {host.name}: {error!r}") from error

    def group(self, host):
        groups = eventually("a member shows its groups", lambda: self.http(host, "/v1/groups"))
        return next(one for one in groups["groups"] if one["group"] == STORE_GROUP)

    def lead(self, host):
        def leads():
            name = self.group(host).get("leader", {}).get("name")
            for leader in self.members:
                if leader.short == name != host.short:
                    self.http(leader, "/v1/leader", group=STORE_GROUP, to=host.short)
            return name == host.short

        eventually(f"{host.name} leads", leads)

    def take_token(self, host):
        granted = self.http(host, "/v1/acquire", name="token", table="leader", wait_ms=8000)
        self.tokens.append(granted["token"])
        self.http(host, "/v1/release", holding=granted["holding"])

    def lengthen_log(self, host):
        self.http(host, "/v3/kv/txn", BALLAST)

    def keep_doing(self, work):
        """Repeats work() at each member in turn."""
        def repeat():
            for number in itertools.count():
                members = self.members
                try:
                    work(members[number % len(members)])
                except Failed as error:
                    self.traffic.last_error = error
                time.sleep(0.1)

        thread = threading.Thread(target=repeat, daemon=True)
        thread.start()
        self.traffic.threads.append(thread)

    def hold(self, line):
        self.holders[line] = self.background(self.operator, line, "/var/log/holders.log")

    def await_checkpoints(self):
        slot = max(self.group(host)["executed"] for host in self.members)
        for host in self.members:
            eventually(f"{host.name} makes a checkpoint",
                       lambda: self.group(host)["checkpoint_slot"] > slot, 2 * PATIENCE)

    def compare_members(self):
        revision = self.call(self.a, "kv/range", key=encoded("/kept"))["header"]["revision"]
        hashes = {host.name: self.call(host, "maintenance/hashkv", revision=revision)["hash"]
                  for host in self.members}
        expect(len(set(hashes.values())) == 1, "the members have the same history", hashes)
        for host in self.members:
            expect(self.call(host, "kv/range", key=encoded("/kept")).get("kvs"),
                   f"{host.name} has the key of the lease that is renewed")

    def judge(self):
        super().judge()
        self.compare_members()
        count = len(self.tokens)
        eventually("each member gives tokens", lambda: len(self.tokens) > count + 3)
        tokens = list(self.tokens)
        fallen = [pair for pair in zip(tokens, tokens[1:]) if pair[1] <= pair[0]]
        expect(not fallen, "fencing tokens rise", fallen)
        ended = [line for line, holder in self.holders.items() if holder.poll() is not None]
        expect(not ended, "no lock and no lease is lost", ended)
        if OLD in (self.builds[host] for host in self.members):
            self.expect_level(self.old_level)

    def expect_level(self, level):
        """Only a member of the new build must show the level."""
        for host in self.members:
            if self.builds[host] == NEW:
                listed = self.tenure(host, "members")
                expect(listed.get("level") == level, f"{host.name} shows the level {level}", listed)
                versions = {one["name"]: one.get("version") for one in listed["members"]}
                wanted = {one.short: version_of(self.builds[one]) for one in self.members}
                expect(versions == wanted, f"{host.name} shows the versions {wanted}", listed)
        return True

    def replace(self, host, build):
        """Restarts the member with this build and makes it lead. All members then write a
        checkpoint, from which a later step starts."""
        self.stop(host)
        self.start(host, build)
        self.lead(host)
        lease = self.call(host, "lease/grant", TTL=5)["ID"]
        self.await_checkpoints()
        for member in self.members:
            eventually(f"a lease that is not renewed ends at {member.name}", lambda: lease not in [
                one["ID"] for one in self.call(member, "lease/leases")["leases"]])

    def files(self, host):
        return {path.name: hashlib.sha256(path.read_bytes()).hexdigest()
                for path in host.path(DATA).iterdir()}

    def saves_for_etcd(self, host):
        """Whether a snapshot has etcd's format. If not, the old release must be able to restore
        it."""
        self.sh(self.operator, f"etcdctl --endpoints {host.address}:2379 snapshot save saved")
        if self.attempt(self.operator, "etcdctl snapshot status saved")[0] == 0:
            return True
        self.sh(self.operator, f"{OLD}/bin/tenure restore saved --name a --data-dir restored")
        return False

    def log(self, host):
        return host.path(LOG).read_text()


def version_of(build):
    return cluster.run([build / "bin/tenured", "--version"])[1].split()[1]


def new_level():
    header = (source_of(NEW) / "include/tenure/version.h").read_text()
    return int(re.search(r"#define TN_FEATURE_LEVEL (\d+)", header)[1])


def three_old_members_are_under_load(world):
    for host in world.members:
        world.launch(host, OLD, f"--peers {world.peers}")
    world.await_ready()
    world.old_level = world.tenure(world.a, "members").get("level", 1)
    world.fill()
    world.keep_doing(world.take_token)
    world.keep_doing(world.lengthen_log)
    lease = world.call(world.a, "lease/grant", TTL=60)["ID"]
    world.call(world.a, "kv/put", key=encoded("/kept"), lease=lease)
    world.hold(f"exec tenure lease keep-alive {lease} >/dev/null")
    for age, build in (("old", OLD), ("new", NEW)):
        for kind, option in (("plain", ""), ("durable", "--durable --ttl 60s")):
            world.hold(f"exec {build}/bin/tenure lock {option} {age}-{kind} -- "
                       f"sh -c 'touch {age}-{kind}; exec sleep infinity'")
            eventually("a command has its lock", world.operator.path(f"{age}-{kind}").exists)
    world.await_checkpoints()


def the_first_member_is_upgraded(world):
    world.replace(world.a, NEW)


def the_second_member_is_upgraded(world):
    world.replace(world.b, NEW)


def snapshots_and_imports_wait_for_the_level(world):
    """The target of a migration is empty, so it is a second cluster on the same hosts."""
    if world.old_level >= SNAPSHOTS_LEVEL:
        return
    expect(not world.saves_for_etcd(world.a), "a snapshot has tenure's format")
    source, target = f"{world.operator.address}:3379", f"{world.a.address}:3379"
    peers = world.peers.replace(":2380", ":3380")
    servers = [world.background(
        host, f"exec tenured --name {host.short} --data-dir second --insecure "
        f"--listen-client {host.address}:3379 --listen-peer {host.address}:3380 --peers {peers} "
        f"--cluster-key-file {KEY}", "/var/log/second.log") for host in world.members]
    servers.append(world.background(world.operator, "exec tenured --data-dir source --insecure "
                                    f"--listen-client {source}", "/var/log/source.log"))
    for member in (source, target):
        eventually("a store is open", lambda: world.attempt(
            world.operator, f"tenure get /none --endpoints {member}")[0] == 3)
    command = f"tenure migrate --timeout 60s --from {source} --to {target}"
    world.sh(world.operator, f"tenure put /moved 1 --endpoints {source}")
    expect(world.attempt(world.operator, command)[0] == 1, "an exact copy is refused")
    world.sh(world.operator, f"{command} --keys-only")
    world.sh(world.operator, f"tenure get /moved --timeout 60s --endpoints {world.c.address}:3379")
    for server in servers:
        expect(server.poll() is None, "no member has stopped at an unknown command")
        server.kill()
        server.wait()


def the_level_stays_while_the_last_old_member_is_down(world):
    """The member stays down until the others have truncated the log that it lacks. So it then loads
    a checkpoint of the new build."""
    world.stop(world.c)
    slot = max(world.group(host)["proposed"] for host in world.members)
    for host in world.members:
        eventually(f"{host.name} shortens its log",
                   lambda: world.group(host)["retained"] > slot, 3 * PATIENCE)
    world.start(world.c, OLD)
    if new_level() > world.old_level:
        eventually("status names the old member", lambda: [
            held["why"] for held in world.tenure(world.a, "status")["nodes"][0]["feature_level"][
                "held_by"]] == ["runs an older version"])


def both_members_go_back(world):
    world.replace(world.b, OLD)
    world.judge()
    world.replace(world.a, OLD)


def two_members_are_upgraded_again(world):
    world.replace(world.c, NEW)
    world.judge()
    world.replace(world.a, NEW)


def the_level_rises_when_the_last_member_is_upgraded(world):
    world.stop(world.b)
    world.start(world.b, NEW)
    eventually("the level rises by itself", lambda: world.expect_level(new_level()))
    expect(world.saves_for_etcd(world.a), "a snapshot has etcd's format")
    world.await_checkpoints()


def all_members_go_back_if_the_level_is_the_same(world):
    """Each of them starts from a checkpoint and a log of the new build."""
    if new_level() > world.old_level:
        return
    for host in list(world.members):
        world.replace(host, OLD)
        world.judge()
    for host in list(world.members):
        world.stop(host)
        world.start(host, NEW)


def the_old_program_is_refused_and_changes_no_file(world):
    if new_level() == world.old_level:
        return
    world.stop(world.a)
    before, logged = world.files(world.a), len(world.log(world.a))
    world.launch(world.a, OLD, f"--peers {world.peers}")
    eventually("the old program ends", lambda: world.servers[world.a].poll() is not None)
    message = world.log(world.a)[logged:]
    expect(world.servers[world.a].poll() == 1 and re.search("version|format", message)
           and "damaged" not in message, "it ends with status 1 and the reason", message)
    expect(world.files(world.a) == before, "no file is changed", (before, world.files(world.a)))
    world.start(world.a, NEW)
    eventually("the level stays", lambda: world.expect_level(new_level()))


def an_old_newcomer_is_refused_and_a_new_one_joins(world):
    host, join = world.add("d"), f"--join {world.a.address}:2380"
    if new_level() > world.old_level:
        world.launch(host, OLD, join)
        eventually("the newcomer reports why", lambda: "feature level" in world.log(host))
        world.judge()
        world.expect_level(new_level())  # also checks that there are still three members
        world.servers[host].kill()
        world.servers[host].wait()
    world.launch(host, NEW, join)
    world.members = [*world.members, host]
    world.await_ready()
    eventually("the newcomer has the level", lambda: world.expect_level(new_level()))


if len(sys.argv) > 2 or sys.argv[-1].startswith("-"):
    sys.exit(__doc__)
NEW = cluster.BUILD.resolve()
OLD = build_of((RELEASES + tuple(sys.argv[1:]))[-1], ("bin/tenured", "bin/tenure"))
sys.argv[1:] = [os.fspath(OLD)]  # play() starts this program again, in namespaces
play(UpgradeWorld,
     three_old_members_are_under_load,
     the_first_member_is_upgraded,
     the_second_member_is_upgraded,
     snapshots_and_imports_wait_for_the_level,
     the_level_stays_while_the_last_old_member_is_down,
     both_members_go_back,
     two_members_are_upgraded_again,
     the_level_rises_when_the_last_member_is_upgraded,
     all_members_go_back_if_the_level_is_the_same,
     the_old_program_is_refused_and_changes_no_file,
     an_old_newcomer_is_refused_and_a_new_one_joins)
