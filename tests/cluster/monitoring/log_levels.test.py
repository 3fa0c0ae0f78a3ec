#!/usr/bin/env python3
"""Normal operation logs no warning and no error. A condition that lasts becomes a warning."""
import os
import pathlib
import re
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import (TENURE, TENURED, Cluster, await_may_stop, environment,  # noqa: E402
                     free_ports, last_object, play, run, start, wait_for)

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="log-levels-"))
PATIENCE = 120
# These report an overloaded machine, which the test does not control.
OVERLOAD = re.compile("did not run for|disk has not answered|disk hangs")
suite = tap.Suite()


def complaints(log):
    return [line for line in log.splitlines()
            if not re.match(r"\S+ info ", line) and not OVERLOAD.search(line)]


def must(holds, what):
    if not wait_for(holds, PATIENCE):
        logs = "".join(path.read_text() for path in sorted(SCRATCH.glob("**/*.log")))
        raise RuntimeError(f"not reached: {what}\n{logs}")


class Members(Cluster):
    """Three members that are founded by --peers, or by `tenure init` and --join."""

    def __init__(self, name, joins=False):
        (SCRATCH / name).mkdir()
        super().__init__(3, scratch=SCRATCH / name)
        self.joins = joins
        if joins:
            assert run([TENURE, "init", "--name", "n1", "--data-dir", self.folder / "n1"])[0] == 0

    def peer_flags(self, index):
        if not self.joins:
            return super().peer_flags(index)
        peers = [f"127.0.0.1:{port}" for port in self.peer_ports]
        return ["--listen-peer", peers[index], "--join", ",".join(peers)]

    def tool(self, *words):
        return run([TENURE, *words, "--endpoints", self.endpoint(0)], PATIENCE)

    def await_voters(self):
        def all_vote():
            members = last_object(self.tool("members", "--json")[1]).get("members", [])
            return [member["role"] for member in members] == ["voter"] * 3
        must(lambda: all_vote() and all(map(self.is_ready, range(3))), "three voters")

    def check(self, name):
        seen = [line for index in self.members for line in complaints(self.log(index))]
        suite.check(f"{name}_logs_no_warning", not seen, "\n".join(seen))


def normal_operation():
    listed = Members("listed")
    listed.start(0)
    must(lambda: "not started yet" in listed.log(0), "the first member waits")
    listed.start(1)
    listed.start(2)
    listed.await_voters()
    for index in range(3):
        listed.stop(index, PATIENCE)
    listed.check("a_founding_by_a_list_and_a_stop")

    members = Members("joined", joins=True)
    for index in range(3):
        members.start(index)
        must(lambda i=index: "clients at" in members.log(i), "the member starts")
    members.await_voters()
    must(lambda: members.tool("put", "key", "value")[0] == 0, "a write")
    members.check("a_founding_by_joins")
    for index in range(3):
        members.stop(index, PATIENCE)
        members.start(index)
        members.await_voters()
    members.check("a_rolling_restart")
    await_may_stop(members.endpoint(0), "n3")
    assert members.tool("members", "remove", "n3")[0] == 0
    members.members[2].wait(PATIENCE)
    members.stop(0, PATIENCE)
    members.stop(1, PATIENCE)
    members.check("a_removal_and_a_stop")


def single_servers():
    """A first start is no reason for a warning."""
    listed, by_etcd = (f"127.0.0.1:{port}" for port in free_ports(2))
    for name, flags in (
            ("no_option", []),
            ("a_list_of_one", ["--peers", f"n1={listed}"]),
            ("options_of_etcd", ["--listen-peer-urls", f"http://{by_etcd}"]),
            ("bootstrap", ["--bootstrap"]),
            ("tenure_init", [])):
        (SCRATCH / name).mkdir()
        single = Cluster(1, lease="300ms", flags=flags, scratch=SCRATCH / name)
        if name == "tenure_init":
            assert run([TENURE, "init", "--name", "n1", "--data-dir", single.folder / "n1"])[0] == 0
        for _ in range(2):
            single.start_all().wait_ready()
            single.stop(0, PATIENCE)
        suite.check(f"a_new_single_server_with_{name}_does_not_warn",
                    not complaints(single.log(0)), single.log(0))


def priorities():
    """What systemd does for a service: one stream, and a variable that names it."""
    def output(*arguments):
        with tempfile.TemporaryFile("w+") as journal:
            status = os.fstat(journal.fileno())
            start(arguments, stderr=journal,
                  env=environment(JOURNAL_STREAM=f"{status.st_dev}:{status.st_ino}")).wait(PATIENCE)
            journal.seek(0)
            return journal.read()

    nowhere = f"127.0.0.1:{free_ports(1)[0]}"
    for name, arguments in (
            ("a_failed_start", [TENURED, "--data-dir", "/dev/null/x", "--listen-client", nowhere]),
            ("a_wrong_option", [TENURED, "--no-such-option"]),
            ("a_failure_of_the_tool", [TENURE, "get", "key", "--endpoints", nowhere,
                                       "--timeout", "100ms"])):
        text = output(*arguments)
        suite.check(f"{name}_is_an_error_in_the_journal", re.search("^<3>", text, re.M), text)


def main():
    single_servers()  # first, as the members below keep dialling ports that it would use again
    # These three stay alone, and their 30 s pass during the other checks.
    waiting, voter, founder = Members("waiting"), Members("voter"), Members("founder", joins=True)
    waiting.start(0)
    voter.start(0, "--bootstrap")
    founder.start(0)
    priorities()
    normal_operation()
    for name, members, pattern in (
            ("a_start_that_waits", waiting, "not started yet"),
            ("a_lost_quorum", voter, "n2 .* unreachable for 30 s.*No quorum: only 1 of 3"),
            ("a_founder_that_stays_alone", founder, "holds a cluster of its own")):
        def warns(members=members, pattern=pattern):
            if members is founder:  # an idle node checks the time at its next request
                members.tool("status")
            return re.search(f" warning .*{pattern}", members.log(0)) or wait_for(bool, 0.5)
        suite.check(f"{name}_becomes_a_warning", wait_for(warns, PATIENCE), members.log(0))


play(main, suite, SCRATCH)
