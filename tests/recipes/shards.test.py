#!/usr/bin/env python3
"""examples/kv, started as in its guide, goes through kills, bad clients, upgrades and restores."""
# needs: example_kv kv_later program_tenure
import concurrent.futures
import contextlib
import pathlib
import re
import select
import shlex
import shutil
import signal
import socket
import sys
import tempfile
import threading
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "house"))
from kv_counters import Counters, client, key_in  # noqa: E402
from pages import page  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, SOURCE, TENURE, run, wait_for  # noqa: E402

GUIDE = page("guides/shards.md")
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="shards-"))
PORTS = dict(zip((7101, 7102, 7103, 7401, 7402, 7403), cluster.free_ports(6)))
KV, LATER = BUILD / "bin/examples/kv", BUILD / "tests/kv_later"
IDS_MAX = 65536
suite = tap.Suite()


def with_free_ports(text):
    for port, free in PORTS.items():
        text = text.replace(f":{port}", f":{free}").replace(f" {port}", f" {free}")
    return text


class Member(cluster.Member):
    """The example's clients connect to `address`, and the tool connects to `endpoint`."""

    def __init__(self, command, home=SCRATCH):
        flags = shlex.split(command)[1:-1]
        super().__init__(home, flags[1], *flags)
        self.home, self.kv_port = home, int(flags[-1])
        self.address = f"127.0.0.1:{self.kv_port}"
        self.start()

    def start(self, program=KV):
        self.launch([program, *self.flags, "--listen-client", self.endpoint], cwd=self.home)

    def await_ready(self):
        def is_ready():
            with contextlib.suppress(OSError), self.connect():
                urllib.request.urlopen(f"http://{self.endpoint}/readyz").close()
                return True
            return False
        assert wait_for(is_ready), self.log()

    def has_open_proposals(self):
        with urllib.request.urlopen(f"http://{self.endpoint}/metrics") as metrics:
            return re.search(r"^tenure_groups_calls\S* [1-9]", metrics.read().decode(), re.M)

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.kv_port), cluster.PATIENCE)

    def answers(self, data):
        """Sends the bytes on a connection of their own, and returns all lines that come back."""
        with self.connect() as connection, connection.makefile("rb") as stream:
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            return stream.read().decode().splitlines()

    def ask(self, line):
        return self.answers(f"{line}\n".encode())[0]

    def register(self, key):
        return self.ask(f"register {client.group_of_key(key)}").removeprefix("ok ")


def outcome_of(call, *arguments):
    try:
        return call(*arguments)
    except (client.Refused, client.Unknown) as error:
        return type(error)


def check_equal(name, seen, expected):
    suite.check(name, seen == expected, f"{seen} in place of {expected}"[:2000])


@GUIDE.tests("Try it")
def start_members():
    peers, *commands = with_free_ports(GUIDE.block("--port 7401")).splitlines()
    members = [Member(command.replace("$P", peers.removeprefix("P="))) for command in commands]
    status, out, err = run(["sh", "-ec", with_free_ports(GUIDE.block("add visits 5"))], cwd=SOURCE)
    check_equal("the client prints what the guide shows", (status, out, err),
                (0, GUIDE.outputs[0], ""))
    for member in members:
        member.await_ready()
    return members


@GUIDE.tests("How it works", "Once-only requests")
def repeated_requests(members):
    register, shown_id, *lines = GUIDE.block("> register").splitlines()
    own_id = members[0].ask(register[2:])
    lines = [line.replace(shown_id[3:], own_id[3:]) for line in lines]
    check_equal("a request that is repeated at another member has its first result",
                [member.ask(line[2:]) for member, line in zip(members, lines[::2])], lines[1::2])


@contextlib.contextmanager
def losing_answers(member, after_execution):
    """An endpoint that passes one client's requests on, and hangs up after its first command."""
    def relay():
        with listener.accept()[0] as connection, connection.makefile("rb") as requests:
            for request in requests:
                answer, = member.answers(request)
                if request.startswith(b"once"):
                    after_execution(request.decode())
                    return
                connection.sendall(f"{answer}\n".encode())

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=relay, daemon=True)
        thread.start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        thread.join()


def lost_answers(a, b):
    with losing_answers(a, lambda request: None) as endpoint:
        check_equal("the client repeats a request whose answer is lost, and it counts once",
                    client.Client([endpoint, b.address]).add("lost", 1), 1)

    def supersede(request):  # the group then refuses the first request as it does an evicted id
        a.ask(f"once {request.split()[1]} 2 add lost 0")

    with losing_answers(a, supersede) as endpoint:
        outcome = outcome_of(client.Client([endpoint, b.address]).add, "lost", 1)
    check_equal("the client does not send a repeated command under a new id",
                (outcome, b.ask("get lost")), (client.Unknown, "ok 2"))


def in_parallel(member, requests_of):
    """The first words of the answers to 64 connections."""
    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        answers = pool.map(lambda _: member.answers(requests_of().encode()), range(64))
        return {line.split()[0] for lines in answers for line in lines}


def evicted_id(a):
    idle = client.Client([a.address])
    idle.add("idle", 1)
    group = client.group_of_key("idle")
    assert in_parallel(a, lambda: f"register {group}\n" * (IDS_MAX // 64)) == {"ok"}
    check_equal("an evicted id is refused", a.ask(f"once {idle.ids[group]} 2 add idle 1"),
                "evicted")
    a.stop()  # closes the connection, as a long silence does
    a.start()
    a.await_ready()
    check_equal("an idle client connects and registers again", idle.add("idle", 1), 2)
    idle.close()


def values(a, b):
    one, other = client.Client([a.address]), client.Client([b.address])
    texts = ["", " two  spaces ", "%s %n\t\r", "größe", "x" * 4000]
    for number, text in enumerate(texts):
        one.put(f"größe{number}", text)
    check_equal("values stay as they are", [other.get(f"größe{n}") for n in range(5)], texts)
    one.put("highest", str(2**63 - 1))
    refused = [(one.add, "greeting", 1), (one.add, "highest", 1), (one.add, "a", 2**63),
               (one.put, "a b", "c"), (one.put, "a", "b\nget a"), (one.put, "", "b"),
               (one.put, "a", "x" * 4096), (one.get, "a b")]
    check_equal("wrong commands are refused", {outcome_of(*call) for call in refused},
                {client.Refused})
    check_equal("and change nothing", [one.add("highest", -1), one.get("a")], [2**63 - 2, None])
    one.delete("highest")
    check_equal("a deleted key is missing", other.get("highest"), None)
    one.close()
    other.close()


def first_words(member, *lines):
    """Sends each line after the answer to the one before, until the connection is closed."""
    words = []
    with member.connect() as connection, contextlib.suppress(ConnectionError):
        for line in lines:
            words.append(client.exchange(connection, line).split()[0])
    return words


def bad_lines(a):
    own, foreign = a.register("visits"), a.register(key_in(1, "other"))
    lines = ["", "get", "GET visits", "add visits 1", "get visits\0", "register", "register 16",
             "register -1", "once", f"once {own} 0 add visits 1", f"once {own} x add visits 1",
             f"once {own} 1 add visits", f"once {own} 1 add visits 1x", "once 13-0 1 add visits 1",
             f"once {own} 1 delete visits now", f"once {own} 1 increment visits",
             f"once {foreign} 1 add visits 1", "get " + "k" * 4092, "x" * 10**6 + "get visits"]
    lines.append("POST / HTTP/1.1")
    check_equal("a line that is no request gets an error, and the connection is closed",
                [first_words(a, line, f"once {own} 1 add visits 1000") for line in lines],
                [["error"]] * len(lines))
    check_equal("the longest request is served, and no bad line has changed a value",
                a.answers(f"get {'k' * 4091}\nget visits\n".encode()), ["missing", "ok 8"])
    check_equal("a line without its end is not executed",
                [a.answers(f"once {own} 1 add visits 10".encode()), a.ask("get visits")],
                [[], "ok 8"])


@GUIDE.tests("A clean stop")
def bad_clients_and_a_stop(a, b, c):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(a.connect()) for _ in range(257)]
        refused = select.select(connections, [], [], cluster.PATIENCE)[0]
        check_equal("a connection beyond the limit is sent to another member",
                    [one.recv(6) for one in refused[:1]], [b"retry "])
    assert client.Client([a.address]).get("visits") == "8"
    requests = "get größe4\n".encode() * 5000
    with a.connect() as vanishing:
        vanishing.sendall(requests)
    with a.connect() as deaf, a.connect() as slow, a.connect() as waiting:
        deaf.sendall(requests)
        slow.sendall(b"get vis")
        check_equal("slow and vanished clients delay no other", a.ask("get visits"), "ok 8")
        request = f"once {a.register('stop')} 1 add stop 1\n"
        for other in (b, c):
            cluster.freeze(other.process)
        waiting.sendall(request.encode())
        check_equal("a member without a quorum sends its clients on",
                    [waiting.recv(4096).split()[0], a.ask("get stop").split()[0]],
                    [b"retry", "retry"])
        waiting.sendall(request.encode())
        assert wait_for(a.has_open_proposals)
        a.process.terminate()
        answer = waiting.recv(4096)
        for other in (b, c):
            other.process.send_signal(signal.SIGCONT)
        check_equal("a stop answers the running request, and waits for no slow client",
                    [answer.split()[:1], a.process.wait(cluster.PATIENCE)], [[b"retry"], 0])
    a.start()
    a.await_ready()


@GUIDE.tests("Linearizable reads")
def kills(members):
    counters = Counters([member.address for member in members], 6, pause=0)
    counters.start()
    for victims in [*([member] for member in members), members]:
        assert counters.go_on(), counters.problems
        for victim in victims:
            victim.kill()
        assert victims is members or counters.go_on(), counters.problems
        for victim in victims:
            victim.start()
        for victim in victims:
            victim.await_ready()
    suite.check("no request fails or has a wrong result through kills", counters.go_on(),
                counters.problems)
    counters.stop()
    for member in members:
        check_equal(f"the counters at {member.name} equal the acknowledged requests",
                    counters.values_at(member.address), counters.acknowledged)


@GUIDE.tests("Checkpoints")
def checkpoint(a, c):
    """A member misses more than the 16 MiB after which a group makes a checkpoint."""
    group = client.group_of_key("größe4")
    keys = [key_in(group, f"large{number}") for number in range(200)]

    def puts():
        own = a.register(keys[0])
        return "".join(f"once {own} {number} put {key} {key.ljust(4000, '.')}\n"
                       for number, key in enumerate(keys, 1))

    request = f"once {a.register(keys[0])} 1 add {key_in(group, 'sum')} 1"
    c.kill()
    assert a.ask(request) == "ok 1" and in_parallel(a, puts) == {"ok"}
    c.log_file.write_text("")
    c.start()
    c.await_ready()
    suite.check("a member that is far behind copies a checkpoint",
                "finished receiving a snapshot" in c.log(), c.log())
    check_equal("it has all values, and knows the executed requests",
                [c.ask(f"get {key}") for key in ["größe4", *keys]] + [c.ask(request)],
                ["ok " + "x" * 4000, *(f"ok {key.ljust(4000, '.')}" for key in keys), "ok 1"])


@GUIDE.tests("New commands")
def later_version(a, b, c):
    for member in (a, b):
        member.stop()
        member.start(LATER)
        member.await_ready()
    assert client.Client([a.address])._once("increment", "visits", "")
    check_equal("an old member halts only the group with the new command",
                [c.ask("get visits").split()[0], c.ask("get greeting")],
                ["retry", "ok hello, world"])
    check_equal("its clients go on at another member",
                client.Client([c.address, a.address]).add("visits", 1), 10)
    c.stop()
    c.start(LATER)
    c.await_ready()
    check_equal("it continues after its upgrade", c.ask("get visits"), "ok 10")


def restore(members, backup):
    for member in members:
        member.kill()
        shutil.rmtree(SCRATCH / f"{member.name}.tenure")
    status, _, err = run([TENURE, "restore", backup, "--cluster", "kv", "--name", "a",
                          "--data-dir", SCRATCH / "a.tenure"])
    assert status == 0, err
    for member in members:
        member.start()
    for member in members:
        member.await_ready()


def clients_through_restores(members):
    """Each client lives on, also when the same backup is restored again."""
    a, backup = members[0], SCRATCH / "kv.backup"
    clients = [client.Client([a.address]) for _ in range(2)]
    clients[0].add("restored", 1)
    status, _, err = run([TENURE, "backup", "--all-groups", backup, "--endpoints", a.endpoint])
    assert status == 0, err
    clients[1].add("restored", 1)
    group = client.group_of_key("restored")
    for which in ("a first", "a second"):
        ids = [one.ids[group] for one in clients]
        restore(members, backup)
        new_ids = {a.register("restored") for _ in range(50)}
        check_equal(f"after {which} restore, only the id in the backup is valid, and none is given "
                    "again", ([a.ask(f"once {one} 1 add restored 1") for one in ids[1:]],
                              new_ids & set(ids)), (["evicted"] * len(ids[1:]), set()))
        clients.insert(1, client.Client([a.address]))
        check_equal(f"after {which} restore, each old and new client's request counts once",
                    [one.add("restored", 1) for one in clients], list(range(2, len(clients) + 2)))


def removal(a, c):
    cluster.await_may_stop(a.endpoint, c.name)
    assert run([TENURE, "members", "remove", c.name, "--endpoints", a.endpoint])[0] == 0
    check_equal("a removed member exits with status 3", c.process.wait(cluster.PATIENCE), 3)


def wrong_options(a):
    check_equal("wrong options end the program before it makes a data directory",
                [run([KV, *words], cwd=SCRATCH)[0] for words in (
                    ["--help"], ["--wrong"], ["word"], ["--port", "65536"],
                    ["--port", str(a.kv_port)])
                 ] + [(SCRATCH / "default.tenure").exists()], [0, 2, 2, 2, 1, False])
    lists = ["", "a,b", "a,b,a", "a,,b,c", "a,b," + "c" * 64, ",".join("abcdefghijklmnop")]
    check_equal("a wrong list for --place is refused",
                {run([KV, "--place", names], cwd=SCRATCH)[0] for names in lists}, {2})


def holders(members, key):
    return "".join(one.name for one in members if one.ask(f"get {key}") != "elsewhere")


@GUIDE.tests("Place the example's groups")
def placed_groups():
    home = SCRATCH / "placed"
    home.mkdir()
    ports = cluster.free_ports(10)
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abcde", ports))
    option = GUIDE.inline("--place a,b,c,d,e")
    members = [Member(f"kv --name {name} --peers {peers} {option} --port {port} &", home)
               for name, port in zip("abcde", ports[5:])]
    for member in members:
        member.await_ready()
    counters = Counters([member.address for member in members], 2, pause=0.01)
    counters.start()
    assert counters.go_on(), counters.problems
    keys = counters.keys[0]
    check_equal("each group is on three members", [holders(members, key) for key in keys[:6]],
                ["abc", "bcd", "cde", "ade", "abe", "abc"])

    for old, new, expected in ("a", "d", "bcd"), ("d", "a", "abc"):
        status, _, err = run([TENURE, "groups", "replace", "0", old, new, "--timeout", "60s",
                              "--endpoints", members[1].endpoint])
        assert status == 0, err
        suite.check(f"group 0 moves from {old} to {new} under load, without a restart",
                    wait_for(lambda: holders(members, keys[0]) == expected) and counters.go_on(),
                    counters.problems)
    counters.stop()
    check_equal("the member that has returned has executed each request once",
                [members[0].ask(f"get {own[0]}") for own in counters.keys],
                [f"ok {counters.acknowledged[own[0]]}" for own in counters.keys])

    outside_first = client.Client([members[4].address, members[0].address])
    outside_first.ids[0], outside_first.sequences[0] = f"0-{2**40}", 0
    check_equal("a try at a member outside of the group is no repetition",
                outside_first.add(key_in(0, "new"), 1), 1)
    check_equal("the members stop cleanly", [member.stop() for member in members], [0] * 5)


def main():
    a, b, c = members = start_members()
    wrong_options(a)
    repeated_requests(members)
    lost_answers(a, b)
    values(a, b)
    bad_lines(a)
    bad_clients_and_a_stop(a, b, c)
    kills(members)
    evicted_id(a)
    checkpoint(a, c)
    later_version(a, b, c)
    clients_through_restores(members)
    removal(a, c)
    a.stop()
    b.stop()
    placed_groups()


cluster.play(main, suite, SCRATCH)
