"""Data of feature levels below the floor, in states that a release's own record lacks.

The present programs cannot write these levels. Each kind is a class as in stored.py, and RELEASE
names the commit that has made its data. 0.9.0 stays at level 1 while a founder has never started.
"""
import http.client
import json
import signal
import sys

from members import Failed, Members, cluster, PATIENCE
from releases import SOURCE, TARGETS
from stored import GROUPS, LEASE_SECONDS, LOCKS, Store, compare, encoded, take_token


class LevelOne(Members):
    RELEASE, TARGETS = "c5494913", TARGETS

    def start_some(self, build, names, *flags):
        for name in names:
            self.start_server(name, build, *flags)
        for name in names:
            self.call(name, "/health")

    def roster(self, name):
        return self.call(name, "/v1/members")

    def require_level_1(self):
        compare(1, self.roster("a")["level"], "the level")


class Killed(LevelOne):
    """Two of three servers. Their log has renewals and an expiry of leases. It ends with writes
    that only the leader has stored."""

    UNFINISHED = [encoded(f"/unfinished/{number}") for number in range(4)]

    def make(self, build, _program):
        self.start_some(build, "ab", "--bootstrap")
        store = Store(self, "a")
        store.fill(1)
        store.call("kv/compaction", revision=5)
        for lease, seconds in ((1, 2), (2, LEASE_SECONDS)):
            store.call("lease/grant", ID=lease, TTL=seconds)
            store.put(f"/renewed/{lease}", "of a lease", lease=lease)
            store.call("lease/keepalive", ID=lease)
        if not cluster.wait_for(lambda: "kvs" not in store.call("kv/range",
                                                                key=encoded("/renewed/1"))):
            raise Failed("the lease has not expired")
        store.close_to_strangers()
        stored = {"token": take_token(self, "a", *LOCKS[0], has_users=True),
                  "store": store.everything()}
        self.require_level_1()
        self.write_at_the_leader_alone(store)
        self.crash()
        return stored

    def write_at_the_leader_alone(self, store):
        status = store.call("maintenance/status")
        leader, other = "ab" if status["leader"] == status["header"]["member_id"] else "ba"
        login = Store(self, leader).log_in().login
        self.processes[other].send_signal(signal.SIGSTOP)
        connections = [http.client.HTTPConnection(self.endpoint(leader)) for _ in self.UNFINISHED]
        for connection, key in zip(connections, self.UNFINISHED):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": key, "value": key}),
                               {"Authorization": login})

        def are_stored():
            log = b"".join(path.read_bytes() for path in (self.folder / leader).glob("0*"))
            return all(b"/unfinished/%d" % number in log for number in range(len(connections)))

        if not cluster.wait_for(are_stored):
            raise Failed("the leader has not stored the writes")

    def check(self, build, _program, stored):
        """The unfinished writes may take effect, but then at each member."""
        self.start_some(build, "ab")
        if (later := take_token(self, "b", *LOCKS[0], has_users=True)) <= stored["token"]:
            raise Failed(f"the token {later} comes after {stored['token']}")
        Store(self, "b").log_in().put("/unfinished/later", "ends the slots before it")
        seen = Store(self, "a").everything()
        compare(seen, Store(self, "b").everything(), "b")
        self.start_some(build, "c", "--bootstrap")
        compare(seen, Store(self, "c").everything(), "c")
        added = [*self.UNFINISHED, encoded("/unfinished/later")]
        seen["keys"] = [one for one in seen["keys"] if one["key"] not in added]
        seen["events"] = [one for one in seen["events"] if one["kv"]["key"] not in added]
        seen["revision"] = int(seen["events"][-1]["kv"]["mod_revision"])
        compare(stored["store"], seen, "a")


class Changing(LevelOne):
    """Four of five servers. The removal of c has begun, and waits for d, which is down."""

    def make(self, build, _program):
        self.start_some(build, "abcd", "--bootstrap")
        store = Store(self, "a")
        store.fill(1)
        store.call("kv/compaction", revision=5)
        Store(self, "d").put("/d", "has the store")
        self.processes["d"].send_signal(signal.SIGSTOP)
        self.call("a", "/v1/members/remove", {"name": "c"})
        store.fill(2)
        store.close_to_strangers()
        stored = {**store.content(), **store.history()}
        compare(["c"], [one["name"] for one in self.roster("a")["members"] if one["leaving"]],
                "the leaving members")
        self.require_level_1()
        self.crash()
        return stored

    def check(self, build, _program, stored):
        """The removal ends without an operator."""
        self.start_server("c", build)
        self.start_some(build, "abd")

        def names():
            return "".join(sorted(one["name"] for one in self.roster("a")["members"]))

        if not cluster.wait_for(lambda: names() == "abde", PATIENCE):
            raise Failed(f"the members are {names()}")
        removed = self.processes.pop("c")
        removed.kill()
        removed.wait()
        for name in "abd":
            store = Store(self, name)
            compare(stored, {**store.content(), **store.history()}, name)
        Store(self, "d").log_in().put("/later", "a new key")


class Windows(LevelOne):
    """Two of three programs (groups.c). Their groups have recorded no window, and the members give
    different ones. Each log is longer than the smaller window."""

    def start_with(self, program, **windows):
        for name, slots in windows.items():
            self.start_program(name, program, WINDOW_SLOTS=str(slots))

    def make(self, _build, program):
        self.start_with(program, a=8, b=256)
        for group in GROUPS:
            for number, name in enumerate("ab" * 10):
                self.ask(name, f"propose {group} early{number} 0 0")
        stored = [self.ask("a", f"read {group}") for group in GROUPS]
        self.crash()
        return stored

    def check(self, _build, program, stored):
        states = [list(state) for state in stored]
        for windows in ({"a": 8, "b": 256}, {"a": 256, "b": 256, "c": 256}):
            self.stop()
            self.start_with(program, **windows)
            for group, state in zip(GROUPS, states):
                state.append(self.ask("b", f"propose {group} new 0 0")[2])
                for name in windows:
                    compare(state, self.ask(name, f"read {group}"), f"group {group} at {name}")


class PythonResults(Members):
    """A Python member of 0.4.0 with two once-only results: in its checkpoint, and in its log."""

    RELEASE, TARGETS = "28f725be", ("tenure_shared",)
    # It prints the value of each expression that it reads.
    PROGRAM = """
import importlib, sys
binding = importlib.import_module(sys.argv[1])

class Machine:
    state = b""
    def execute(self, value): self.state += value; return self.state
    def save(self): return self.state
    def load(self, state): self.state = state

def propose_in_0_4_0(value, client):
    group._proposer._idle = [binding._Session(client)]
    group._proposer._sequences = iter([1])
    return group.propose(value, 100)

machine = Machine()
with binding.Node(name="a", peers=sys.argv[2], data_dir="a", table="leader=500ms") as node:
    group = node.group(machine)
    for line in sys.stdin:
        print(eval(line), flush=True)
"""

    def start_member(self, build, modules, binding):
        self.start("a", [sys.executable, "-B", "-c", self.PROGRAM, binding, f"a={self.peer('a')}"],
                   PYTHONPATH=str(modules), LD_LIBRARY_PATH=str(build / "lib"))

    def make(self, build, _program):
        self.start_member(build, build.parent / "python", "tenure_node")
        stored = {"77": self.ask("a", "propose_in_0_4_0(b'early', 77)")}
        self.ask("a", "group.checkpoint(100)")
        stored["78"] = self.ask("a", "propose_in_0_4_0(b'late', 78)")
        self.stop()
        return stored

    def check(self, build, _program, stored):
        self.start_member(build, SOURCE / "python", "tenure.node")
        for client, result in stored.items():
            compare(result, self.ask("a", f"group.propose(b'x', 100, client={client}, sequence=1)"),
                    f"the repeated request of {client}")
        compare(["b'earlylatenew'"], self.ask("a", "group.propose(b'new', 100)"), "the state")


class SqliteLog(Members):
    """examples/sqlite of 0.4.0. Its log has statements that the present example would refuse before
    it proposes them."""

    RELEASE, TARGETS = "28f725be", ("bin/examples/sqlite",)
    # Each line begins with a write, so 0.4.0 logs it.
    EXECUTED = (
        "CREATE TABLE t (v); INSERT INTO t VALUES (exp(1)), (pow(2, 0.3)), (sin(1)), (random());",
        "CREATE TABLE filled (k, v DEFAULT (exp(2))); INSERT INTO filled (k) VALUES (1);",
        "CREATE TABLE derived (k, v AS (ln(k)) STORED); INSERT INTO derived VALUES (3);",
        "CREATE TABLE checked (k CHECK (cos(k) < 2)); INSERT INTO checked VALUES (1);",
        ("CREATE TABLE sorted (k); CREATE INDEX i ON sorted (tan(k));"
         "INSERT INTO sorted VALUES (1);"),
        "CREATE VIEW w AS SELECT log(7); INSERT INTO t SELECT * FROM w;",
        ("CREATE TABLE watched (k); CREATE TRIGGER g AFTER INSERT ON watched BEGIN "
         "INSERT INTO t VALUES (atan(new.k)); END; INSERT INTO watched VALUES (5);"),
        "INSERT INTO t VALUES ('vacuum'); VACUUM temp;",
    )
    FAILED = tuple(f"DELETE FROM t; {sql};" for sql in (
        "PRAGMA foreign_keys = OFF", "SAVEPOINT a", "RELEASE value", "ROLLBACK TO value",
        "ATTACH ':memory:' AS m", "CREATE TEMP TABLE x (v)", "ALTER TABLE t ADD w CHECK (w > 0)",
        "SELECT * FROM pragma_table_info('t')", "ANALYZE", "REINDEX", "VACUUM", "SELECT changes()"))
    # A write, and the function that it calls through the schema above.
    REFUSED = (
        ("INSERT INTO t VALUES (exp(3));", "exp"),
        ("INSERT INTO filled (k) VALUES (2);", "exp"),
        ("INSERT INTO derived VALUES (2);", "ln"),
        ("INSERT INTO checked VALUES (2);", "cos"),
        ("INSERT INTO sorted VALUES (2);", "tan"),
        ("DELETE FROM t; INSERT INTO t SELECT * FROM w;", "log"),
        ("INSERT INTO watched VALUES (2);", "atan"),
        ("CREATE TABLE x (v); INSERT INTO x SELECT * FROM w;", "log"),
        ("ALTER TABLE filled RENAME TO x; INSERT INTO x (k) VALUES (2);", "exp"),
        ("BEGIN; DROP TRIGGER g; ROLLBACK; INSERT INTO watched VALUES (2);", "atan"),
    )
    ALLOWED = (
        "INSERT INTO t VALUES ('exp(1)'), (sqrt(2)); INSERT INTO filled VALUES (2, 2);",
        "CREATE TABLE x (v); INSERT INTO x SELECT v FROM filled; DROP TABLE x;",
        ("DROP TRIGGER g; DROP INDEX i; ALTER TABLE derived DROP v; DROP VIEW w;"
         "INSERT INTO watched VALUES (2); INSERT INTO derived VALUES (2);"),
    )
    STATE = "SELECT sql FROM sqlite_schema; SELECT v FROM t;" + "".join(
        f"SELECT * FROM {name};" for name in ("filled", "derived", "checked", "sorted", "watched"))

    def start_shell(self, build):
        self.start("a", [build / "bin/examples/sqlite", "--name", "a", "--peers",
                         f"a={self.peer('a')}", "--data-dir", "a", "--lease", "500ms"])

    def stop(self):
        """The shell's status is 1 after any failed statement, so it says nothing here."""
        self.processes["a"].communicate(timeout=PATIENCE)

    def enter(self, sql):
        """Returns the answer without its "done"."""
        shell = self.processes["a"]
        print(sql, file=shell.stdin, flush=True)
        answer = ""
        while (line := shell.stdout.readline()) != "done\n":
            if not line:
                raise Failed(f"{sql}: the program has ended")
            answer += line
        return answer

    def make(self, build, _program):
        self.start_shell(build)
        for sql in (*self.EXECUTED, *self.FAILED):
            compare(sql in self.FAILED, "error: " in self.enter(sql), sql)
        stored = self.enter(self.STATE)
        self.stop()
        return stored

    def check(self, build, _program, stored):
        self.start_shell(build)
        compare(stored, self.enter(self.STATE), "the database")
        self.stop()
        (self.folder / "a/sqlite.db").unlink()  # the log still has all values
        self.start_shell(build)
        for sql, function in self.REFUSED:
            compare(True, f"{function}() depends on the processor" in self.enter(sql), sql)
        compare(stored, self.enter(self.STATE), "the replayed log")
        for sql in self.ALLOWED:
            compare("", self.enter(sql), sql)


KINDS = {"killed": (Killed, "abc"), "changing": (Changing, "abcde"), "windows": (Windows, "abc"),
         "python_results": (PythonResults, "a"), "sqlite_log": (SqliteLog, "a")}


def members_of(kind, folder):
    maker, names = KINDS[kind]
    return maker(folder / kind, names, f"127.0.100.{list(KINDS).index(kind) + 1}")
