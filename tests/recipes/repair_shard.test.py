#!/usr/bin/env python3
"""examples/kv has three copies of each group on five members. It loses two of them under load, and
is repaired with the guide's commands."""
# needs: example_kv program_tenure
import contextlib
import json
import pathlib
import shlex
import signal
import sys
import tempfile
import threading
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "house"))
from kv_counters import Counters, client, key_in  # noqa: E402
from pages import page, replaced  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, TENURE, run, wait_for  # noqa: E402

GUIDE = page("guides/repair_shard.md")
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="repair-shard-"))
LOST = [group for group in range(16) if group % 5 in (2, 3)]  # these are on both d and e
suite = tap.Suite()


class Member(cluster.Member):
    """The example's clients connect to `address`, and the tool connects to `endpoint`."""

    def __init__(self, name):
        super().__init__(SCRATCH, name)
        (self.kv_port,) = cluster.free_ports(1)
        self.address = f"127.0.0.1:{self.kv_port}"

    def start(self, members):
        peers = ",".join(f"{one.name}=127.0.0.1:{one.peer}" for one in members)
        self.launch([BUILD / "bin/examples/kv", "--name", self.name, "--peers", peers, "--place",
                     "a,b,c,d,e", "--port", self.kv_port, "--listen-client", self.endpoint],
                    cwd=SCRATCH)

    def is_ready(self):
        with contextlib.suppress(OSError):
            urllib.request.urlopen(f"http://{self.endpoint}/readyz").close()
            return True
        return False

    def ask(self, line):
        host, port = self.address.split(":")
        with contextlib.suppress(OSError), client.socket.create_connection((host, port), 30) as one:
            return client.exchange(one, line)
        return "down"


def check_equal(name, seen, expected):
    suite.check(name, seen == expected, f"{seen} in place of {expected}"[:2000])


def tenure(members, command, *more):
    endpoints = ",".join(member.endpoint for member in members)
    words = shlex.split(command)[1:]
    status, out, err = run([TENURE, *words, *more, "--endpoints", endpoints, "--timeout", "30s"],
                           cwd=SCRATCH)
    return status, out + err


def states(member):
    listed = json.loads(tenure([member], "tenure groups --json")[1])["groups"]
    return {one["group"]: (one.get("obstacle") or {}).get("name") for one in listed}


def holders(members, key):
    return {one.name: answer for one in members if (answer := one.ask(f"get {key}")) != "elsewhere"}


class Adder(threading.Thread):
    """Adds 1 to a key in a group that is about to be lost, and repeats each request until it has an
    answer. `sums` has the results. Lost writes may lower them, but none may be skipped."""

    def __init__(self, members, group):
        super().__init__(daemon=True)
        self.key, self.sums, self.problems = key_in(group, "adder"), [0], []
        self.client = client.Client([one.address for one in members], timeout=600)
        self.stopping = threading.Event()
        self.start()

    def run(self):
        try:
            while not self.stopping.wait(0.01):
                self.sums.append(self.client.add(self.key, 1))
        except (client.Refused, client.Unknown) as problem:
            self.problems.append(repr(problem))

    def goes_on(self):
        count = len(self.sums)
        return wait_for(lambda: self.problems or len(self.sums) > count + 3) and not self.problems


def start_load(members):
    counters = Counters([member.address for member in members], 2, pause=0.01)
    counters.keys = [[key for key in keys if client.group_of_key(key) not in LOST]
                     for keys in counters.keys]
    counters.acknowledged = {key: 0 for keys in counters.keys for key in keys}
    counters.start()
    adders = [Adder(members, group) for group in LOST]
    assert counters.go_on() and all(adder.goes_on() for adder in adders), counters.problems
    return counters, adders


@GUIDE.tests("A lost quorum", "What your program does", "After the repair")
def lost_quorum(members):
    """d is killed. e is frozen, so it returns as the leader that it may have been."""
    a, b, c, d, e = members
    survivors = [a, b, c]
    counters, adders = start_load(survivors)
    command = GUIDE.block("tenure groups recover 7")
    status, said = tenure(members, command, "--yes")
    suite.check("a group with a quorum is refused", status == 1 and "has a quorum" in said, said)
    d.process.kill()
    cluster.freeze(e.process)
    assert wait_for(lambda: all(states(one)[7] == "no_quorum" for one in survivors), 90), states(a)
    status, said = tenure(survivors, command, "--json")
    suite.check("the command asks first", status == 1 and "nothing was changed" in said, said)
    status, said = tenure([a, b], command, "--yes")
    suite.check("it needs each survivor", status == 1 and "answered as c" in said, said)
    status, said = tenure(survivors, "tenure groups recover 2 --yes")
    suite.check("by default it keeps the survivors, and reports that these are fewer copies",
                status == 0 and "fewer copies than before: 1 of 3" in said, said)
    assert tenure(survivors, "tenure groups add 2 a,b")[0] == 0
    for group in LOST[1:]:
        status, said = tenure(survivors, replaced(command, " 7 ", f" {group} "), "--yes")
        suite.check(f"group {group} is recovered", status == 0 and "has a whole copy" in said, said)
    suite.check("the clients of these groups go on", all(adder.goes_on() for adder in adders),
                [adder.problems for adder in adders])

    d.process.wait()
    d.start(members)
    e.process.send_signal(signal.SIGCONT)
    suite.check("the two return, and leave the recovered groups", wait_for(lambda: all(
        one.is_ready() and (SCRATCH / f"{one.name}.tenure/{group:08x}.former.log").exists()
        for one in (d, e) for group in LOST), 90), d.log() + e.log())
    suite.check("no request to another group has failed, or has a wrong result", counters.go_on(),
                counters.problems)
    counters.stop()
    for adder in adders:
        adder.stopping.set()
        adder.join()
    check_equal("no request was executed twice",
                [(one.key, before, after) for one in adders
                 for before, after in zip(one.sums, one.sums[1:]) if after > before + 1], [])
    check_equal("the new members have the last results, and the former ones have no state",
                [holders(members, one.key) for one in adders],
                [dict.fromkeys("abc", f"ok {one.sums[-1]}") for one in adders])
    status, out, err = run([TENURE, "log", "dump", SCRATCH / "d.tenure/00000007.former.log",
                            "--values"])
    suite.check("a former log shows its values", status == 0 and key_in(7, "adder") in out,
                out + err)


@GUIDE.tests("A bad command", "Undo a repair", "A crash loop", "An interrupted repair")
def bad_command(members):
    """tests/cluster/members/refounding.test.py has halts, crashes and interruptions."""
    writer, key = client.Client([one.address for one in members]), key_in(7, "price")
    writer.put(key, "right")
    assert wait_for(lambda: members[0].ask(f"get {key}") == "ok right")
    assert tenure(members, GUIDE.block("tenure backup --group 7"))[0] == 0
    writer.put(key, "wrong")
    restore = GUIDE.block("tenure groups restore 7 group-7.backup")
    ids = {members[0].ask("register 7")}
    status, said = tenure(members, restore, "--yes")
    check_equal("a restore takes the group back", (status, writer.get(key)), (0, "right"))
    writer.put(key, "later")
    ids.add(members[0].ask("register 7"))
    status, said = tenure(members, restore, "--yes")
    check_equal("a repetition does not restore twice",
                (status, "add --again" in said, writer.get(key)), (1, True, "later"))
    status, said = tenure(members, restore, "--yes", GUIDE.inline("--again"))
    ids.add(members[0].ask("register 7"))
    check_equal("it does so on request, and gives no once-only id again",
                (status, writer.get(key), len(ids)), (0, "right", 3))


def main():
    members = [Member(name) for name in "abcde"]
    for member in members:
        member.start(members)
    assert wait_for(lambda: all(member.is_ready() for member in members))
    lost_quorum(members)
    bad_command(members)


cluster.play(main, suite, SCRATCH)
