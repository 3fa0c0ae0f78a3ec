#!/usr/bin/env python3
"""Members that get new peer addresses find each other by --join or --peers, without a quorum.

Each cluster has a port of its own, on several loopback addresses. "2.1" stands for 127.0.2.1.
"""
import contextlib
import pathlib
import shutil
import socket
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import (TENURE, TENURED, free_ports, last_object, play, run, start,  # noqa: E402
                     stop_all, wait_for)

suite = tap.Suite()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="moves-"))
KEY = SCRATCH / "key"
KEYED = ("--cluster-key-file", str(KEY))
NAMES = ("a", "b", "c")
OLD, NEW = ("1.1", "1.2", "1.3"), ("2.1", "2.2", "2.3")


def openssl(words):
    assert run(["openssl", *words.split()], cwd=SCRATCH)[0] == 0, words


def certificate(subject, host):
    """The flags for a certificate with this common name, for this host alone."""
    new = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 99"
    if not (SCRATCH / "ca.pem").exists():
        openssl(f"{new} -subj /CN=ca -keyout ca.key -out ca.pem")
    file = SCRATCH / f"{subject}-{host}"
    openssl(f"{new} -subj /CN={subject} -CA ca.pem -CAkey ca.key -keyout {file}.key "
            f"-out {file}.pem -addext basicConstraints=CA:false "
            f"-addext subjectAltName=IP:127.0.{host}")
    return ("--peer-ca", str(SCRATCH / "ca.pem"), "--peer-cert", f"{file}.pem",
            "--peer-key", f"{file}.key")


class Members:
    """flags(name, host) gives the flags that a member has in addition."""

    def __init__(self, flags=lambda name, host: KEYED, listed=False, port=None):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH))
        self.port = port or free_ports(1)[0]
        self.clients = dict(zip(NAMES, free_ports(3)))
        self.flags, self.listed, self.processes = flags, listed, {}
        self.scheme, self.tool_flags = "http", ()
        if not listed:
            run([TENURE, "init", "--name", "a", "--data-dir", str(self.folder / "a")])

    def address(self, host):
        return f"127.0.{host}:{self.port}"

    def start(self, name, hosts, more=(), prefix=""):
        """`hosts` are those of a, b and c. `more` are further ones for --join."""
        host = hosts[NAMES.index(name)]
        others = (("--peers", ",".join(f"{n}={self.address(h)}" for n, h in zip(NAMES, hosts)))
                  if self.listed else
                  ("--join", ",".join(prefix + self.address(h) for h in (*more, *hosts))))
        with open(self.folder / f"{name}.log", "w", encoding="utf-8") as log:
            self.processes[name] = start(
                [TENURED, "--name", name, "--data-dir", str(self.folder / name), "--lease", "1s",
                 "--listen-client", f"127.0.0.1:{self.clients[name]}",
                 "--listen-peer", self.address(host), *others, *self.flags(name, host)],
                stdout=log, stderr=log)

    def stop(self, *names):
        for name in names:
            self.processes[name].terminate()
        for name in names:
            self.processes.pop(name).wait()

    def move(self, hosts, names=NAMES, **more):
        self.stop(*self.processes.keys() & set(names))
        for name in names:
            self.start(name, hosts, **more)

    def found(self, hosts=OLD):
        self.move(hosts)
        assert self.settle(hosts) and self.may_all_stop(), self.logs()
        return self

    def logs(self, names=NAMES):
        return "".join((self.folder / f"{name}.log").read_text() for name in names)

    def tenure(self, name, *words):
        return run([TENURE, *words, "--timeout", "2s", *self.tool_flags, "--endpoints",
                    f"{self.scheme}://127.0.0.1:{self.clients[name]}"])

    def rows(self, name):
        """The members by name, in the status of this one."""
        nodes = last_object(self.tenure(name, "status", "--json")[1]).get("nodes") or [{}]
        return {row["name"]: row for row in nodes[0].get("members", [])}

    def why(self, name, other):
        return self.rows(name).get(other, {}).get("why", "")

    def writes(self, name="a"):
        return wait_for(lambda: self.tenure(name, "put", "k", "v")[0] == 0)

    def may_all_stop(self):
        def may():
            members = last_object(self.tenure("a", "members", "--json")[1]).get("members", [])
            return len(members) == 3 and all(one["may_stop"] and one["role"] == "voter"
                                             for one in members)
        return self.writes() and wait_for(may)

    def settle(self, hosts):
        """Waits until all are connected, and have stored these addresses."""
        wanted = {name: (self.address(host), True, None) for name, host in zip(NAMES, hosts)}
        return wait_for(lambda: all(
            {other: (row["address"], row["connected"], row.get("why"))
             for other, row in self.rows(name).items()} == wanted for name in NAMES))

    def check_move(self, title, hosts, **more):
        self.move(hosts, **more)
        suite.check(title, self.settle(hosts) and self.writes(), self.logs())

    def complaints(self, names=NAMES):
        return [line for line in self.logs(names).splitlines()
                if " warning" in line.lower()[:60] or " error" in line.lower()[:60]]


def listen(address):
    """A program that accepts connections, and never answers."""
    host, port = address.split(":")
    listener = socket.create_server((host, int(port)))
    listener.setblocking(False)
    return listener


def first_bytes(listener):
    """What the next waiting connection has sent; None: there is none."""
    with contextlib.suppress(BlockingIOError), listener.accept()[0] as connection:
        connection.settimeout(5)
        return connection.recv(2)
    return None


def test_join():
    members = Members().found()
    members.check_move("all_move_with_join", NEW)
    suite.check("a_move_causes_no_warning", not members.complaints(), members.logs())
    members.check_move("all_swap_their_addresses", ("2.2", "2.3", "2.1"))
    members.check_move("two_of_three_move", ("3.1", "3.2", "2.1"), names=("a", "b"))
    members.stop(*NAMES)
    with listen(members.address("3.1")), listen(members.address("3.2")), \
            listen(members.address("2.1")):
        members.check_move("stored_addresses_that_hang_are_left", OLD)


def test_peers_and_witness():
    members = Members(lambda name, _: KEYED + (("--witness",) if name == "b" else ()), listed=True)
    members.found().check_move("all_move_with_peers_and_a_witness", NEW)
    members.listed = False
    members.check_move("all_move_with_join_and_a_witness", OLD)


def test_unused_cluster():
    """Without a key or a change of members, it has not opened any log yet."""
    members = Members(listed=True)
    members.move(OLD)
    assert members.settle(OLD), members.logs()
    members.move(NEW)
    suite.check("a_cluster_without_a_log_stores_new_addresses", members.settle(NEW), members.logs())


def test_stored_addresses_come_first():
    members = Members().found()
    with listen(members.address("9.1")) as spare:
        members.move(OLD, names=("c",), more=("9.1",))
        suite.check("a_healthy_cluster_dials_no_fallback",
                    members.settle(OLD) and members.may_all_stop() and first_bytes(spare) is None)
        members.stop("a")
        suite.check("a_missing_member_is_searched", wait_for(lambda: first_bytes(spare)))
        members.start("a", OLD)
        suite.check("a_stored_address_that_comes_back_is_used", members.settle(OLD), members.logs())


def test_wrong_update():
    members = Members().found()

    def etcdctl(*words):
        return run(["etcdctl", "--endpoints", f"127.0.0.1:{members.clients['a']}", *words])

    ids = {row.split(", ")[2]: row.split(", ")[0].strip()
           for row in etcdctl("member", "list")[1].splitlines()}
    port = free_ports(1)[0]
    wrong = {name: f"127.0.{host}:{port}" for name, host in zip(NAMES, NEW)}
    for name in NAMES:
        etcdctl("member", "update", ids[name], "--peer-urls", f"http://{wrong[name]}")
    members.move(NEW)
    suite.check("members_meet_after_a_wrong_update", members.may_all_stop(), members.logs())
    members.stop("b")
    suite.check("one_may_stop_indeed", members.writes(), members.logs())
    members.start("b", NEW)
    advice = {name: f"etcdctl member update ID --peer-urls http://{members.address(host)}"
              for name, host in zip(NAMES, NEW)}
    shown = members.tenure("c", "status")[1]
    suite.check("status_and_log_show_both_addresses_and_the_command",
                all(text in shown and text in members.logs("c") for text in (
                    wrong["a"], advice["a"], wrong["c"], advice["c"])), shown)
    members.may_all_stop()
    for name in NAMES:
        etcdctl(*advice[name].replace("ID", ids[name]).split()[1:])
    suite.check("that_command_repairs_it", members.settle(NEW), members.logs())


def test_derived_certificates():
    members = Members(lambda *_: (*KEYED, "--derived-tls", "require"))
    members.scheme, members.tool_flags = "https", KEYED
    members.found().stop(*NAMES)
    with listen(members.address("9.1")) as plain:
        members.start("c", NEW, more=("9.1",), prefix="http://")
        sent = wait_for(lambda: first_bytes(plain))
    suite.check("an_http_fallback_is_dialled_with_tls", sent == b"\x16\x03", sent)
    members.check_move("all_move_with_derived_certificates", NEW, prefix="http://")


def test_own_certificates():
    members = Members(certificate).found()
    members.flags = lambda name, host: certificate(name, OLD[NAMES.index(name)])
    members.move(NEW)
    suite.check("a_certificate_needs_the_new_host",
                wait_for(lambda: "certificate" in members.why("c", "a")), members.rows("c"))
    members.flags = lambda name, host: certificate("b" if name == "a" else name, host)
    members.move(NEW)
    suite.check("the_certificate_of_another_member_does_not_pass",
                wait_for(lambda: "is not for a" in members.why("c", "a")) and
                not members.rows("c")["a"]["connected"], members.rows("c"))
    members.flags = lambda _, host: certificate("machine", host)
    members.check_move("all_move_with_certificates_for_their_hosts_alone", ("3.1", "3.2", "3.3"))


def test_strangers():
    """While a is down, c has a fallback at 9.1, where other processes run one after another."""
    members = Members().found()
    other = Members(port=members.port)

    def check_stranger(title, process, reason):
        shown = wait_for(lambda: reason in members.why("c", "a"))
        suite.check(title, shown and sorted(members.rows("c")) == list(NAMES) and
                    not members.rows("c")["a"]["connected"] and members.writes("c") and
                    process.poll() is None and not members.complaints("c"),
                    f"{members.rows('c')}\n{members.logs()}\n{other.logs('a')}")

    members.stop("a")
    members.move(OLD, names=("c",), more=("9.1",))
    other.start("a", ("9.1", "9.2", "9.3"))
    check_stranger("another_cluster_is_left_alone", other.processes["a"], "two clusters")
    suite.check("that_cluster_goes_on", other.writes(), other.logs("a"))
    other.stop("a")
    shutil.rmtree(other.folder / "a")
    other.start("a", ("9.1", "9.2", "9.3"))
    check_stranger("an_empty_node_is_not_admitted", other.processes["a"], "no member yet")
    other.stop("a")


def test_old_copy():
    """The copy is written back into the same directory, as by a snapshot of the machine.

    While b is down, c can't store its new address. Once it has, the copy learns that address,
    dials it, and is told that it is out of date."""
    members = Members().found()
    members.stop("a")
    shutil.copytree(members.folder / "a", members.folder / "copy")
    members.start("a", OLD)
    members.settle(OLD)
    members.stop("a")
    shutil.copytree(members.folder / "copy", members.folder / "a", dirs_exist_ok=True)
    members.stop("b")
    members.move(NEW, names=("c",))
    members.start("a", ("2.1", "9.2", "9.3"))
    shown = wait_for(lambda: "older copy" in members.why("c", "a"))
    suite.check("an_old_copy_is_neither_accepted_nor_stopped",
                shown and wait_for(lambda: members.rows("a")) and
                not members.rows("c")["a"]["connected"] and
                "out of date" not in members.logs("a"), members.logs())
    members.start("b", NEW)
    suite.check("the_others_go_on_without_it",
                members.writes("c") and not members.rows("c")["a"]["connected"], members.logs())


def test_removed_member():
    members = Members().found()
    members.stop("a")
    status = members.tenure("b", "members", "remove", "a")
    wait_for(lambda: "a" not in members.rows("c"))
    members.stop("b", "c")
    members.start("a", ("2.1", "9.2", "9.3"))
    wait_for(lambda: members.rows("a"))
    members.start("c", NEW)
    wait_for(lambda: "127.0.2." in members.why("c", "b"))
    members.start("b", NEW)
    suite.check("a_removed_member_stays_out",
                members.writes("c") and sorted(members.rows("c")) == ["b", "c"] and
                not members.complaints("c"), f"{status}\n{members.logs()}")


def main():
    KEY.touch(0o600)
    KEY.write_text("5a" * 32 + "\n")
    for test, program in (
            (test_join, None), (test_peers_and_witness, None), (test_unused_cluster, None),
            (test_stored_addresses_come_first, None), (test_wrong_update, "etcdctl"),
            (test_derived_certificates, None), (test_own_certificates, "openssl"),
            (test_strangers, None), (test_old_copy, None), (test_removed_member, None)):
        if program and not shutil.which(program):
            suite.skip(test.__name__, f"{program} is not installed")
        elif len(sys.argv) == 1 or test.__name__ in sys.argv:
            test()
            stop_all()


play(main, suite, SCRATCH)
