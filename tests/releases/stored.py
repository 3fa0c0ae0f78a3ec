"""The data that a release stores, and how a later build is checked against it.

Each kind of data is a class with two methods. make() lets the release fill a folder, and returns
the release's own responses about that data. check() opens the folder with another build, and raises
Failed at the first difference. A response may have gained fields.
"""
import base64
import itertools
import json
import shutil

from members import Failed, Members, cluster, PATIENCE

PASSWORD = "secret"
LEASE_SECONDS = 1_000_000_000
LOCKS = (("names", "job"), ("names", "another/job"), ("leader", "office"))
MEGABYTES_BEFORE_CHECKPOINT = 65
GROUPS = (0, 1)
PLACED_GROUP = 2
REVISION_FLOOR_MIN = 1 << 40


def encoded(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


ALL_KEYS = {"key": encoded("\0"), "range_end": encoded("\0")}


def compare(stored, seen, place):
    if isinstance(stored, dict) and isinstance(seen, dict):
        for key, value in stored.items():
            compare(value, seen.get(key), f"{place}: {key}")
    elif isinstance(stored, list) and isinstance(seen, list) and len(stored) == len(seen):
        for index, pair in enumerate(zip(stored, seen)):
            compare(*pair, f"{place}: {index}")
    elif stored != seen:
        raise Failed(f"{place}: {str(stored)[:500]} was stored, and {str(seen)[:500]} is there")


class Store:
    """A client of one member's key-value store."""

    def __init__(self, members, name):
        self.members = members
        self.name = name
        self.login = None

    def call(self, path, **body):
        return self.members.call(self.name, f"/v3/{path}", body, self.login)

    def log_in(self, user="root"):
        self.login = None
        self.login = self.call("auth/authenticate", name=user, password=PASSWORD)["token"]
        return self

    def put(self, key, value, **more):
        return int(self.call("kv/put", key=encoded(key), value=encoded(value),
                             **more)["header"]["revision"])

    def fill(self, part):
        """Uses each command that changes the store. `part` is 1 or 2."""
        kept, revoked = 10 * part, 10 * part + 1
        for lease in (kept, revoked):
            self.call("lease/grant", ID=lease, TTL=LEASE_SECONDS + lease)
            self.put(f"/leased/{lease}", "of a lease", lease=lease)
        for version in range(3):
            self.put("/rewritten", f"version {version} of part {part}")
        self.put(f"/empty/{part}", "")
        self.put(bytes([0, 255, part]), bytes(range(0, 256, 15)))
        self.call("kv/txn", compare=[{"key": encoded("/none"), "target": "CREATE"}], success=[
            {"request_put": {"key": encoded(f"/many/{part}/{n}"), "value": encoded(str(n))}}
            for n in range(4)])
        self.call("kv/deleterange", key=encoded(f"/many/{part}/1"),
                  range_end=encoded(f"/many/{part}/3"))
        self.call("lease/revoke", ID=revoked)
        self.call("lock/lock", name=encoded(f"/lock/{part}"), lease=kept)
        self.call("election/campaign", name=encoded(f"/office/{part}"), lease=kept,
                  value=encoded("leads"))
        user, gone = f"user{part}", {"key": encoded("/gone")}
        for name in (user, "gone"):
            self.call("auth/role/add", name=name)
            self.call("auth/user/add", name=name, password="first")
            self.call("auth/user/grant", user=user, role=name)
        self.call("auth/user/changepw", name=user, password=PASSWORD)
        self.call("auth/role/grant", name=user, perm=gone)
        self.call("auth/role/grant", name=user, perm={
            "permType": "READWRITE", "key": encoded("/many/"), "range_end": encoded("/many0")})
        self.call("auth/role/revoke", role=user, **gone)
        self.call("auth/user/revoke", name=user, role="gone")
        self.call("auth/user/delete", name="gone")
        self.call("auth/role/delete", role="gone")

    def close_to_strangers(self):
        self.call("auth/role/add", name="root")
        self.call("auth/user/add", name="root", password=PASSWORD)
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/enable")

    def cause_checkpoint(self):
        """Grows the log with requests that change nothing. Their zeros compress well in the
        archive."""
        unused = {"request_put": {"key": encoded("/unused"), "value": encoded(bytes(1 << 20))}}
        for _ in range(MEGABYTES_BEFORE_CHECKPOINT):
            self.call("kv/txn", failure=[unused])
        if not cluster.wait_for(lambda: any(self.members.folder.glob("*/*.checkpoint")), PATIENCE):
            raise Failed("the store has made no checkpoint")

    def content(self):
        """What a backup has: keys, leases, users and roles."""
        users = self.log_in().call("auth/user/list")["users"]
        leases = sorted(one["ID"] for one in self.call("lease/leases")["leases"])
        lives = [self.call("lease/timetolive", ID=lease, keys=True) for lease in leases]
        return {
            "keys": self.call("kv/range", **ALL_KEYS)["kvs"],
            "leases": [[one["ID"], one["grantedTTL"], sorted(one["keys"])] for one in lives],
            "auth": self.call("auth/status")["enabled"],
            "users": [[user, self.call("auth/user/get", name=user)["roles"],
                       bool(Store(self.members, self.name).log_in(user).login)] for user in users],
            "roles": [[role, self.call("auth/role/get", role=role).get("perm")]
                      for role in self.call("auth/role/list")["roles"]],
        }

    def history(self):
        """The oldest revision that can be read, its keys, and all later events."""
        revision = int(self.log_in().call("kv/range", key=encoded("/none"))["header"]["revision"])
        first = int(next(one["compact_revision"] for one in self.watch(1)
                         if "compact_revision" in one))
        events = []
        for message in self.watch(first + 1):
            events += message.get("events", [])
            if events and int(events[-1]["kv"]["mod_revision"]) >= revision:
                break
        return {"revision": revision, "first": first, "events": events,
                "first_keys": self.call("kv/range", **ALL_KEYS, revision=first)["kvs"]}

    def watch(self, revision):
        request = {"create_request": {**ALL_KEYS, "start_revision": revision, "prev_kv": True}}
        with self.members.send(self.name, "POST", "/v3/watch", request, self.login) as answer:
            for line in answer:
                yield json.loads(line)["result"]

    def identity(self):
        listed = self.call("cluster/member/list")
        return {"cluster": listed["header"]["cluster_id"],
                "members": sorted([one["name"], one["ID"]] for one in listed["members"])}

    def everything(self):
        return {**self.content(), **self.history(), **self.identity()}


def take_token(members, name, table, lock, has_users=False):
    login = Store(members, name).log_in().login if has_users else None
    granted = members.call(name, "/v1/acquire", {"name": lock, "table": table, "wait_ms": 10_000},
                           login)
    # Ignore the response: on a slow machine the lock may have expired.
    members.send(name, "POST", "/v1/release", {"holding": granted["holding"]}).close()
    return granted["token"]


def end(members):
    """A single member stops cleanly and a cluster of three crashes, so that both kinds of directory
    are recorded."""
    if len(members.names) == 1:
        members.stop()
    else:
        members.crash()


class Servers(Members):
    """tenured, with locks and a store. The single member has a checkpoint and later log entries."""

    def make(self, build, _program):
        self.start_servers(build, *(["--bootstrap"] if len(self.names) > 1 else []))
        stored = {"tokens": [[table, lock, max(take_token(self, name, table, lock)
                                               for name in self.names * 2)]
                             for table, lock in LOCKS]}
        with self.send("a", "GET", "/version") as answer:
            has_store = answer.status == 200
        if has_store:
            store = Store(self, "a")
            store.fill(1)
            store.call("kv/compaction", revision=5)
            store.close_to_strangers()
            store.log_in()
            if len(self.names) == 1:
                store.cause_checkpoint()
            store.fill(2)
            stored["store"] = [Store(self, name).everything() for name in self.names][0]
            if len(self.names) > 1:  # puts digests into the log
                self.tenure(build, "compare", TENURE_ENDPOINTS=self.endpoint("a"),
                            TENURE_USER=f"root:{PASSWORD}")
        end(self)
        return stored

    def check(self, build, _program, stored):
        """Leaves the servers running."""
        self.start_servers(build)
        for (table, lock, token), name in zip(stored["tokens"], itertools.cycle(self.names)):
            if (later := take_token(self, name, table, lock, "store" in stored)) <= token:
                raise Failed(f"{lock} gets the token {later} after {token}")
        revision = 1
        if "store" in stored:
            for name in self.names:
                compare(stored["store"], Store(self, name).everything(), name)
            revision = stored["store"]["revision"]
        store = Store(self, self.names[-1])
        if "store" in stored:
            store.log_in()
        if (later := store.put("/later", "a new key")) <= revision:
            raise Failed(f"a put gets the revision {later} after {revision}")


class Witnessed(Members):
    """Two servers and the witness c. Server b has missed the last writes, which c keeps for it."""

    def start_some(self, build, names):
        for name in names:
            self.start_server(name, build, *(["--witness"] if name == "c" else []))
        for name in names:
            self.call(name, "/health")

    def roles(self, name):
        return {one["name"]: bool(one.get("witness"))
                for one in self.call(name, "/v1/members")["members"]}

    def make(self, build, _program):
        self.start_some(build, "abc")
        store = Store(self, "a")
        store.fill(1)
        store.call("kv/compaction", revision=5)
        store.close_to_strangers()
        Store(self, "b").everything()
        self.processes["b"].kill()
        self.processes["b"].wait()
        token = take_token(self, "a", *LOCKS[0], has_users=True)  # a and c work without b
        Store(self, "a").everything()
        store.log_in().fill(2)
        stored = {"token": token, "store": store.everything(), "witnesses": self.roles("a")}
        self.crash()
        return stored

    def check(self, build, _program, stored):
        """Server a starts last, so b must get the writes from the witness's directory."""
        self.start_some(build, "bc")
        compare(stored["store"], Store(self, "b").everything(), "b")
        if (later := take_token(self, "b", *LOCKS[0], has_users=True)) <= stored["token"]:
            raise Failed(f"the token {later} comes after {stored['token']}")
        self.start_some(build, "a")
        compare(stored["store"], Store(self, "a").everything(), "a")
        compare(stored["witnesses"], self.roles("a"), "the witnesses")


class Backup(Members):
    """The file of `tenure backup`."""

    def make(self, build, _program):
        if "backup FILE" not in cluster.run([build / "bin/tenure", "--help"])[1]:
            return None
        self.start_servers(build)
        store = Store(self, "a")
        store.fill(1)
        store.call("kv/compaction", revision=5)
        store.close_to_strangers()
        stored = {**store.content(), **store.history()}
        self.tenure(build, "backup", "backup", TENURE_ENDPOINTS=self.endpoint("a"),
                    TENURE_USER=f"root:{PASSWORD}")
        self.stop()
        shutil.rmtree(self.folder / "a")
        return stored

    def check(self, build, _program, stored):
        self.tenure(build, "restore", "backup", "--name=a", "--data-dir=a", "--bump-revision=0")
        self.start_servers(build)
        store = Store(self, "a")
        compare(stored, {**store.content(), **store.history()}, "the restored store")


class Restored(Backup):
    """A restored directory that no member has opened, so it still needs the revision floor."""

    def make(self, build, program):
        stored = super().make(build, program)
        self.tenure(build, "restore", "backup", "--name=a", "--data-dir=a")
        (self.folder / "backup").unlink()
        return {part: stored[part] for part in ("keys", "leases", "auth", "users", "roles")}

    def check(self, build, _program, stored):
        self.start_servers(build)
        store = Store(self, "a")
        compare(stored, store.content(), "the restored store")
        if (revision := store.put("/later", "a new key")) < REVISION_FLOOR_MIN:
            raise Failed(f"the revision {revision} is below the floor")


class Recovered(Members):
    """A server after `tenure recover`, with two client URLs and periodic compaction. Its log has
    the revision floor, and a forced unlock under the alarm NOSPACE."""

    def serve(self, build):
        self.start_servers(build, "--auto-compaction-retention=200000h", "--advertise-client-urls",
                           f"http://{self.endpoint('a')},http://localhost:2379")

    def answers(self):
        store = Store(self, "a")
        return {**store.everything(),
                "urls": store.call("cluster/member/list")["members"][0]["clientURLs"]}

    def make(self, build, _program):
        self.serve(build)
        store = Store(self, "a")
        store.fill(1)
        self.stop()
        self.tenure(build, "recover", "--yes", "a")
        self.serve(build)
        store.fill(2)
        alarm = {"memberID": store.identity()["members"][0][1], "alarm": "NOSPACE"}
        store.call("maintenance/alarm", action="ACTIVATE", **alarm)
        self.tenure(build, "unlock", "--force", "/lock/2", TENURE_ENDPOINTS=self.endpoint("a"))
        store.call("maintenance/alarm", action="DEACTIVATE", **alarm)
        store.close_to_strangers()
        stored = self.answers()
        self.stop()
        return stored

    def check(self, build, _program, stored):
        self.serve(build)
        compare(stored, self.answers(), "a")


class Access(Members):
    """Quotas, leases of users, recorded certificates and a replaced secret for tokens. Half of them
    are in a checkpoint, and half in later log entries."""

    def serve(self, build):
        (self.folder / "key").touch(0o600)
        (self.folder / "key").write_text("0123456789abcdef" * 4)
        self.start_servers(build, "--cluster-key-file=key", "--derived-tls=allow")

    def tenure(self, build, *words):
        status, out, err = cluster.run(
            [build / "bin/tenure", *words, "--json", "--cluster-key-file=key", "--timeout=100s",
             f"--endpoints=https://{self.endpoint('a')}"], PATIENCE, cwd=self.folder)
        if status != 0:
            raise Failed(f"tenure {words[0]}: {out}{err}")
        return [json.loads(line) for line in out.splitlines()]

    def fill(self, build, user):
        self.tenure(build, "auth", "new-secret")
        for prefix in (f"/{user}/", "/removed/"):
            self.tenure(build, "quota", "set", prefix, "1MB")
        self.tenure(build, "quota", "remove", "/removed/")
        for label in ("kept", "revoked"):
            issued, = self.tenure(build, "cert", user, "--write", f"/{user}/", "--label", label)
            shutil.rmtree(self.folder / user)
        self.tenure(build, "cert", "--revoke", issued["id"])
        self.tenure(build, "quota", "set", "--leases-of", user, "3")
        store = Store(self, "a").log_in()
        store.put(f"/{user}/key", "counted")
        store.call("lease/grant", TTL=LEASE_SECONDS)

    def lists(self, build):
        return {"quotas": self.tenure(build, "quota", "list"),
                "certificates": self.tenure(build, "cert", "--list")}

    def make(self, build, _program):
        self.serve(build)
        Store(self, "a").close_to_strangers()
        self.fill(build, "ann")
        Store(self, "a").log_in().cause_checkpoint()
        self.fill(build, "bob")
        stored = self.lists(build)
        self.stop()
        (self.folder / "key").unlink()
        return stored

    def check(self, build, _program, stored):
        self.serve(build)
        Store(self, "a").log_in()
        compare(stored, self.lists(build), "a")


class Groups(Members):
    """A program with two groups (groups.c). The first has a checkpoint, if the release makes any.
    The log of each has a request that was repeated with its once-only id."""

    def make(self, _build, program):
        self.start_programs(program)
        stored = []
        for group in GROUPS:
            for number, name in enumerate(self.names * 2):
                self.ask(name, f"propose {group} early{number} 0 0")
            client = self.ask("a", f"register {group}")[0]
            is_registered = client != "chosen"
            request = f"propose {group} once {client if is_registered else 77} 1"
            reply = [self.ask(name, request) for name in ("a", self.names[-1])][0][2]
            for name in self.names if is_registered and group == 0 else ():
                self.ask(name, f"read {group}")
                self.ask(name, f"checkpoint {group}")
            for number, name in enumerate(self.names):
                self.ask(name, f"propose {group} late{number} 0 0")
            stored.append({"state": [self.ask(name, f"read {group}") for name in self.names][0],
                           "request": request, "reply": reply})
        end(self)
        return stored

    def check(self, _build, program, stored):
        self.start_programs(program)
        for group, one in zip(GROUPS, stored):
            for name in self.names:
                compare(one["state"], self.ask(name, f"read {group}"), f"group {group} at {name}")
            compare(["1", one["reply"]], self.ask("a", one["request"])[1:], "the repeated request")
            added = self.ask(self.names[-1], f"propose {group} new 0 0")[2]
            compare([*one["state"], added], self.ask("a", f"read {group}"), f"group {group}")


class RecoveredGroups(Groups):
    """The same after `tenure recover`, so once-only ids and leader versions have a cluster tag."""

    def make(self, build, program):
        self.start_programs(program)
        for group in GROUPS:
            self.ask("a", f"propose {group} first 0 0")
        self.stop()
        self.tenure(build, "recover", "--yes", "a")
        return super().make(build, program)


class Placed(Members):
    """A group on a and b only, with its state in a file (groups.c), a checkpoint, and later
    values."""

    def open_group(self, program):
        self.start_programs(program)
        for name in self.names:
            self.ask(name, "read 0")  # waits for the cluster
            self.ask(name, f"open {PLACED_GROUP} a,b")

    def make(self, _build, program):
        self.open_group(program)
        for word in ("early", "late"):
            for name in "ab":
                self.ask(name, f"propose {PLACED_GROUP} {word} 0 0")
            for name in "ab" if word == "early" else ():
                self.ask(name, f"read {PLACED_GROUP}")
                self.ask(name, f"checkpoint {PLACED_GROUP}")
        stored = {"state": self.ask("a", f"read {PLACED_GROUP}"),
                  "members": self.ask("a", f"members {PLACED_GROUP}")}
        self.crash()
        return stored

    def check(self, _build, program, stored):
        self.open_group(program)
        for name in self.names:
            compare(stored["members"], self.ask(name, f"members {PLACED_GROUP}"), name)
        for name in "ab":
            compare(stored["state"], self.ask(name, f"read {PLACED_GROUP}"), name)
        self.ask("c", f"add {PLACED_GROUP} c")
        added = self.ask("c", f"propose {PLACED_GROUP} new 0 0")[2]
        for name in self.names:
            compare([*stored["state"], added], self.ask(name, f"read {PLACED_GROUP}"), name)


KINDS = {"one_server": (Servers, "a"), "three_servers": (Servers, "abc"), "backup": (Backup, "a"),
         "one_program": (Groups, "a"), "three_programs": (Groups, "abc"),
         "witness": (Witnessed, "abc"), "placed_group": (Placed, "abc"), "access": (Access, "a"),
         "restored": (Restored, "a"), "recovered": (Recovered, "a"),
         "recovered_program": (RecoveredGroups, "a")}


def members_of(kind, folder, release_number):
    """The cluster for one kind of data. Each pair of kind and release has its own address."""
    maker, names = KINDS[kind]
    return maker(folder / kind, names, f"127.0.{release_number + 1}.{list(KINDS).index(kind) + 1}")
