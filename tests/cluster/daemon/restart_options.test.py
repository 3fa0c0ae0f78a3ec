#!/usr/bin/env python3
"""A restart keeps the cluster's name and the peer addresses, without etcd's --initial-* options."""
# timeout: 180
import pathlib
import re
import shlex
import shutil
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import (PATIENCE, TENURE, environment, last_object, play, run,  # noqa: E402
                     stop_all, wait_for)

suite = tap.Suite()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="restart-options-"))
TOKEN = ("--initial-cluster-token", "shop")


class Member(cluster.Member):
    """It listens at 127.0.0.1, and is advertised as localhost."""

    def __init__(self, name="a"):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
        super().__init__(self.home, name)
        self.address = f"localhost:{self.peer}"

    def at(self, host):
        return f"127.0.0.{host}:{self.peer}"

    def start(self, *flags, host=1, **variables):
        if self.process is not None:
            self.stop()
        self.log_file.write_text("")
        listens = ["--listen-peer-urls", f"http://{self.at(host)}"] if host else []
        super().start(*listens, *flags, env=environment(**variables))

    def tool(self, *words):
        return run([TENURE, *words, "--endpoints", self.endpoint])

    def writes(self):
        wait_for(lambda: self.process.poll() is not None or self.tool("put", "k", "v")[0] == 0)
        return self.process.poll() is None and self.tool("put", "k", "v")[0] == 0

    def addresses(self):
        members = last_object(self.tool("members", "--json")[1]).get("members", [])
        return {one["name"]: one["address"] for one in members}

    def refuses(self, words):
        wait_for(lambda: self.process.poll() is not None or words in self.log())
        return words in self.log() and self.process.wait(PATIENCE) != 0


def as_list(members):
    return ("--initial-cluster", ",".join(f"{one.name}=http://{one.address}" for one in members))


def whole_cluster():
    """a and b found it with the witness w, and d joins."""
    members = a, b, w, d = [Member(name) for name in "abwd"]
    for member in a, b, w:
        member.start(*TOKEN, *as_list([a, b, w]), *["--witness"] * (member is w))
    assert a.writes(), a.log()
    assert wait_for(lambda: a.tool("members", "add", "d", d.address)[0] == 0), a.log()
    d.start(*TOKEN, *as_list(members), "--initial-cluster-state", "existing")
    assert d.writes(), d.log()
    wanted = {one.name: one.address for one in members}
    for member in members:
        member.stop()
    for member in members:
        member.start(*["--witness"] * (member is w))
    for member in a, b, d:
        suite.check(f"{member.name} restarts without them", member.writes(), member.log())
    suite.check("so does the witness", w.process.poll() is None and wait_for(
        lambda: "keeps its stored peer address" in w.log()), w.log())
    suite.check("all addresses stay", a.addresses() == wanted, a.addresses())
    stop_all()


def names():
    member = Member()
    member.start(*TOKEN)
    assert member.writes(), member.log()
    backup = member.home / "backup"
    assert member.tool("backup", backup)[0] == 0
    member.start("--initial-cluster-token", "other")
    suite.check("another name is refused", member.refuses("another cluster"), member.log())
    suite.check("with both names", 'for cluster "other", and the directory is of cluster "shop"'
                in member.log(), member.log())
    member.start()
    suite.check("and is not stored", member.writes(), member.log())
    member.stop()
    (member.directory / "cluster").unlink()
    member.start(ETCD_INITIAL_CLUSTER_TOKEN="shop")
    assert member.writes(), member.log()
    member.start()
    suite.check("a directory of a former release gets the name", member.writes(), member.log())
    said = run([TENURE, "restore", backup, "--data-dir", member.home / "unnamed"])[1]
    suite.check("a restore ends with the name, and says that it is the default",
                '"tenure", the default, because --cluster was not' in said.splitlines()[-1], said)
    for words in ["init"], ["restore", backup]:
        member.stop()
        shutil.rmtree(member.directory)
        status, said, _ = run([TENURE, *words, *TOKEN, "--name", "a",
                               "--data-dir", member.directory])
        suite.check(f"{words[0]} prints the option for the others",
                    status == 0 and said.endswith("member with --cluster shop\n"), said)
        member.start()
        suite.check(f"{words[0]} stores the name", member.writes(), member.log())
    member.stop()


def addresses():
    member = Member()
    config = member.home / "etcd.yaml"
    config.write_text(f"listen-peer-urls: http://{member.at(8)}\n")

    def check(name, wanted, *flags, **more):
        member.start(*flags, **more)
        suite.check(name, member.writes() and wait_for(
            lambda: member.addresses() == {"a": wanted}), (member.addresses(), member.log()))

    def check_stays(name, wanted, *flags, **more):
        check(name, wanted, *flags, **more)
        assert f"keeps its stored peer address {wanted}" in member.log(), member.log()

    check("the first guess is stored", member.at(1))
    check("a new guess replaces a guess", member.at(2), host=2)
    check("a given address counts", member.at(1), "--initial-advertise-peer-urls",
          f"http://{member.at(1)}")
    check_stays("no guess replaces it, although it once was one", member.at(1), host=3)
    check_stays("nor does the next guess", member.at(1), host=4)
    check_stays("nor one from the environment", member.at(1), host=None,
                ETCD_LISTEN_PEER_URLS=f"http://{member.at(7)}")
    check_stays("nor one from a file", member.at(1), "--config-file", config, host=None)
    check_stays("nor the host name", member.at(1), "--listen-peer", f"0.0.0.0:{member.peer}",
                "--insecure", host=None)
    check("--listen-peer is given, also beside etcd's option", member.at(5), "--config-file",
          config, host=None, TENURED_LISTEN_PEER=member.at(5))
    check("a guess may equal the stored address", member.at(5), host=5)
    member.stop()
    (member.directory / "guessed-address").unlink()
    check_stays("without the file the stored address stays", member.at(5), host=6)
    member.stop()


def two_addresses():
    a, b = Member("a"), Member("b")
    for member in a, b:
        member.address = member.at(1)
    b.start(*as_list([a, b]), "--follower")
    a.start(*as_list([a, b]), "--initial-advertise-peer-urls", f"http://{a.address}")
    assert a.writes() and b.writes(), a.log() + b.log()
    suite.check("a follower in the first list is told to leave it out",
                "Leave a follower out of that list" in b.log() and "--join" in b.log(), b.log())
    suite.check("equal addresses are not mentioned",
                "is ignored" not in a.log() and "does not listen" not in a.log(), a.log())
    moved = (*as_list([a, b]), "--initial-advertise-peer-urls", f"http://{a.at(2)}")
    a.start(*moved, host=2)
    suite.check("the list has precedence, with a warning", a.writes() and re.search(
        f"warning.*{a.at(2)} is ignored", a.log()) and b.addresses()["a"] == a.at(1), a.log())
    suite.check("the member says that it does not listen at its address",
                f"dial this one at {a.at(1)}, where it does not listen" in a.log(), a.log())
    a.start(*moved, "--initial-cluster-state", "existing", host=2)
    suite.check("a list for joining has no precedence", wait_for(
        lambda: b.addresses().get("a") == a.at(2)) and f"{a.at(1)} is ignored" in a.log(), a.log())
    stop_all()


def recovery_with_a_name():
    """No option has the name any more, so the instructions must."""
    name = "Ann's shop"
    a, b = Member("a"), Member("b")
    a.start("--cluster", name)
    assert a.writes(), a.log()
    lease = a.tool("lease", "grant", "10m")[1].split()[0]
    assert a.tool("put", "job/1", "", "--lease", lease)[0] == 0
    a.stop()
    said = run([TENURE, "recover", a.directory, "--yes"])[1]
    options = shlex.split(re.search(r"^  (--join .*)", said, re.MULTILINE)[1])
    suite.check("recover prints the name", options == ["--join", a.at(1), "--cluster", name], said)
    a.start()
    assert a.writes(), a.log()
    suite.check("a key with a lease, as of a durable lock, stays, and recover says so",
                a.tool("get", "job/1")[0] == 0 and "and all plain locks" in said, said)
    b.start("--join", a.at(1))
    suite.check("a node without the name is told the name and the option", wait_for(
        lambda: f'is named "{name}". Give this node that name with --cluster' in b.log()), b.log())
    suite.check("the member logs its name, too", wait_for(
        lambda: f'a has "{name}"' in a.log()), a.log())
    said = a.tool("members", "add", "b", b.at(1))[1]
    suite.check("members add prints the name", shlex.split(said)[-2:] == ["--cluster", name], said)
    b.start(*options)
    suite.check("the printed options are enough", b.writes(), b.log())
    stop_all()
    (a.directory / "cluster").unlink()
    said = run([TENURE, "recover", a.directory, "--yes"])[1]
    suite.check("a name that is not stored is asked for", "--cluster NAME" in said, said)


def interrupted_move():
    """a restarts twice without a quorum, so its first new guess is never stored."""
    a, b = Member("a"), Member("b")
    for member in a, b:
        member.address = member.at(1)
    for member in a, b:
        member.start(*as_list([a, b]))
    assert b.writes(), b.log()
    b.stop()
    for host in 1, 2, 3:
        a.start(host=host)
        assert wait_for(a.addresses), a.log()
    b.start()
    suite.check("a move outlasts restarts", wait_for(lambda: b.addresses().get("a") == a.at(3)),
                (b.addresses(), a.log()))
    stop_all()


def interrupted_founding():
    a, b = Member("a"), Member("b")
    a.start(*as_list([a, b]))
    assert wait_for(lambda: any(file.stat().st_size for file in a.directory.glob("lock")))
    a.start()
    suite.check("a waiting founder founds nothing alone", a.refuses("--initial-cluster"), a.log())
    for member in a, b:
        member.start(*as_list([a, b]))
    suite.check("with its list it goes on", a.writes(), a.log())


def main():
    whole_cluster()
    names()
    addresses()
    two_addresses()
    recovery_with_a_name()
    interrupted_move()
    interrupted_founding()


play(main, suite, SCRATCH)
