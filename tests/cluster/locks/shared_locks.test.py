#!/usr/bin/env python3
"""Durable locks with --shared and --limit, and who, locks and unlock for each kind of lock.

The same clients run against tenured and etcd. Their leases are long, so a waiter that gets its
turn was woken by its watch and not by a renewal.
"""
# packages: etcd
# timeout: 240
import pathlib
import select
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run, wait_for  # noqa: E402
from console import Member  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="shared-locks-"))
suite = tap.Suite()
WRITER, READER, TWO = ["--durable"], ["--shared"], ["--limit", "2"]


def first_line(process, seconds=cluster.PATIENCE):
    is_there = select.select([process.stdout], [], [], seconds)[0]
    return process.stdout.readline().strip() if is_there else ""


def end(*processes):
    for process in processes:
        process.terminate()
        process.wait(cluster.PATIENCE)


class Server:
    def __init__(self, name, endpoint):
        self.name = name
        self.endpoint = endpoint

    def check(self, name, holds, details=""):
        suite.check(f"{self.name}: {name}", holds, details)

    def environment(self, **more):
        return cluster.environment(TENURE_ENDPOINTS=self.endpoint, TENURE_TIMEOUT="30s", **more)

    def run(self, *words, **variables):
        return run([TENURE, *words], env=self.environment(**variables))

    def attempt(self, name, mode, **variables):
        return self.run("lock", name, *mode, "--wait", "0", "--", "true", **variables)

    def keys(self, name):
        return self.run("get", "--prefix", "--keys-only", f"{name}/")[1].split()

    def queue(self, name):
        lock = last_object(self.run("who", "--durable", "--json", name)[1]).get("durable", {})
        return [[one.get("label") for one in lock.get(part, [])] for part in ("holders", "waiters")]

    def start(self, name, label, *options):
        """A command that prints its token and stays."""
        return cluster.start([TENURE, "lock", name, "--label", label, *options, "--", "sh", "-c",
                              "echo $TENURE_LOCK_TOKEN; exec sleep 300"], env=self.environment(),
                             stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def join(self, name, mode, label, ttl="10m"):
        process = self.start(name, label, *mode, "--ttl", ttl)
        wait_for(lambda: label in sum(self.queue(name), []))
        return process

    def etcdctl(self, name):
        return cluster.start(["etcdctl", "--endpoints", self.endpoint, "lock", name],
                             env=cluster.environment(ETCDCTL_API="3"), stdout=subprocess.PIPE)


def readers_and_a_writer(server):
    one, two, writer, late = (server.join("rw", mode, label) for mode, label in (
        (READER, "one"), (READER, "two"), (WRITER, "writer"), (READER, "late")))
    tokens = [first_line(one), first_line(two)]
    server.check("readers_hold_together", all(tokens), tokens)
    server.check("who_names_holders_and_waiters",
                 server.queue("rw") == [["one", "two"], ["writer", "late"]], server.queue("rw"))
    out = server.run("locks", "--durable")[1]
    server.check("locks_too", "one (durable, shared" in out and "waiting: writer" in out, out)
    end(two)
    server.check("a_writer_waits_for_all_readers", not first_line(writer, 0.2))
    end(one)
    tokens.append(first_line(writer))
    server.check("a_later_reader_waits_for_the_writer", tokens[-1] and not first_line(late, 0.2))
    end(writer)
    tokens.append(first_line(late))
    server.check("tokens_rise_in_order",
                 all(tokens) and sorted(set(tokens), key=int) == tokens, tokens)
    end(late)


def readers_and_other_keys(server):
    """A reader reads the keys before those of the readers, and the keys after them."""
    for name, keys in (("before", ["shared"]), ("after", ["shared."]), ("both", ["z", "a", "zz"])):
        for key in keys:
            server.run("put", f"{name}/{key}", "x")
        err = server.attempt(name, READER)[2]
        server.check(f"a_reader_waits_for_the_nearest_other_key: {name}",
                     f'"{name}/{keys[-1]}"' in err, err)
    server.run("put", "among/shared-data", "x")
    reader = server.join("among", READER, "reader")
    server.check("a_key_among_the_readers_blocks_no_reader",
                 first_line(reader) and "reader" in server.queue("among")[0], server.queue("among"))
    status, out, err = server.run("unlock", "--durable", "--force", "among")
    server.check("force_finds_that_reader", status == 0 and "each holder" in out, out + err)
    end(reader)
    server.check("that_key_blocks_a_writer", "shared-data" in server.attempt("among", WRITER)[2])


def limit(server):
    one, two, three, four = (server.join("few", TWO, label) for label in "1234")
    server.check("two_of_four_hold", first_line(one) and first_line(two)
                 and not first_line(three, 0.2) and not first_line(four, 0))
    server.check("keys_name_the_limit",
                 all(key.startswith("few/limit2-") for key in server.keys("few")))
    for mode in (["--limit", "3"], READER):
        status, _, err = server.attempt("few", mode)
        server.check(f"{mode[0]}_that_differs_is_refused", status == 1 and "with --limit 2" in err
                     and len(server.keys("few")) == 4, err)
    server.check("a_full_lock_is_status_3", server.attempt("few", TWO)[0] == 3)
    end(one)  # not the key just before the waiter
    server.check("any_holder_frees_a_slot", first_line(three) and not first_line(four, 0.2))
    end(two, three, four)


def excludes_etcdctl(server):
    if shutil.which("etcdctl") is None:
        suite.skip(f"{server.name}: etcdctl_is_a_writer", "no etcdctl here")
        return
    for mode in (READER, TWO):
        holder = server.join("mix", mode, "holder")
        other = server.etcdctl("mix")
        server.check(f"etcdctl_waits_for_{mode[0]}", first_line(holder) and wait_for(
            lambda: len(server.keys("mix")) == 2) and not first_line(other, 0.2))
        end(holder)
        server.check(f"and_{mode[0]}_for_etcdctl",
                     first_line(other) and server.attempt("mix", mode)[0] == 3)
        end(other)


def unlocks(server):
    server.run("put", "billing/config", "limit=100")
    status, _, err = server.attempt("billing", READER)
    server.check("a_key_in_the_way_is_named", status == 3 and "billing/config" in err
                 and "another client" not in err, err)
    for wait, wanted, error in (("0", 3, "held"), ("300ms", 124, "timeout")):
        words = ("lock", "--durable", "--json", "--wait", wait, "billing")
        status, out, err = server.run(*words, "--", "true")
        last = err.splitlines()[-1]
        server.check(f"the_last_line_names_that_key_after_a_wait_of_{wait}",
                     status == wanted and last_object(out).get("error") == error and
                     '"billing/config"' in last and "move that key" in last and
                     "another client" not in err and "raise" not in err and "--wait" not in err,
                     f"{status} {out} {err}")
        server.check(f"and_it_is_no_conflict_after_a_wait_of_{wait}",
                     server.run(*words, "--conflict-exit-code", "9", "--", "true")[0] == wanted)
    status, _, err = server.run("unlock", "--durable", "--force", "billing")
    server.check("force_leaves_that_key_alone", status == 1 and "billing/config" in err
                 and server.run("get", "billing/config")[1] == "limit=100", err)
    inner = server.run("lock", "--shared", "--detach", "--ttl", "10m", "tree/leaf")[1].strip()
    server.check("and_the_lock_of_a_longer_name",
                 server.run("unlock", "--durable", "--force", "tree")[0] == 1)
    for wait, advice in (("0", "leave out --wait 0"), ("300ms", "raise --wait")):
        err = server.run("lock", "--durable", "--wait", wait, "tree", "--", "true")[2]
        server.check(f"a_key_with_a_lease_is_worth_more_than_a_wait_of_{wait}",
                     '"tree/leaf/' in err and advice in err, err)
    server.check("the_id_alone_unlocks",
                 server.run("unlock", inner)[0] == 0 and not server.keys("tree"))
    server.check("a_second_unlock_is_status_3", server.run("unlock", inner)[0] == 3)
    lease = server.run("lease", "grant", "10m")[1].strip()
    server.run("put", "service/db", "up", "--lease", lease)
    status, _, err = server.run("unlock", "--durable", lease)
    server.check("a_lease_that_is_no_lock_stays", status == 1 and server.keys("service"), err)


def forces(server):
    """The holders renew after 2 s, and are ended after 6 s."""
    holders = [server.join("forced", TWO, label, "8s") for label in "12"]
    waiter = server.join("forced", TWO, "3")
    all(first_line(holder) for holder in holders)
    status, _, err = server.run("unlock", "--force", "forced")
    server.check("force_keeps_the_labels", status == 0 and "2" in server.queue("forced")[0], err)
    server.check("and_ends_all_holders", [one.wait(cluster.PATIENCE) for one in holders] == [4, 4])
    server.check("but_no_waiter", first_line(waiter) and waiter.poll() is None)
    end(waiter)


def nested(server):
    def inside(outer, inner, between="true"):
        return server.run("lock", "nest", *outer, "--", "sh", "-c",
                          f"{between}; exec {TENURE} lock nest {' '.join(inner)} -- true")

    server.check("a_reader_may_run_under_a_reader", inside(READER, READER)[0] == 0)
    queued = (f"env -u TENURE_LOCK_NAME {TENURE} lock --durable nest -- true & "
              f"for i in $(seq 3000); do {TENURE} who nest | grep -q waiting && break; done")
    for name, arguments in (("a_writer_under_a_reader", (READER, WRITER)),
                            ("a_full_limit", (["--limit", "1"], ["--limit", "1"])),
                            ("a_reader_after_a_waiting_writer", (READER, READER, queued)),
                            ("a_writer_after_a_waiting_writer", (WRITER, WRITER, queued))):
        status, _, err = inside(*arguments)
        server.check(f"{name}_is_refused", status == 3 and "this one runs under" in err, err)


def options(server):
    for mode in (READER + TWO, ["--limit", "0"], ["--limit", str(2**32)],
                 READER + ["--table", "t"]):
        server.check(f"wrong_usage: {' '.join(mode)}", server.attempt("x", mode)[0] == 2)
    out = server.run("lock", "--durable", "env", "--", TENURE, "who", "env", TENURE_LIMIT="5")[1]
    server.check("the_variable_of_get_sets_no_limit", "exclusive" in out and "free" not in out, out)


def many_keys(server):
    """With etcd, the lock is on the third page of the scan."""
    for part in range(2):
        run([TENURE, "txn"], env=server.environment(),
            typed="".join(f"put data/{part}/{i:x} x\n" for i in range(2600)))
    lock = server.run("lock", "--durable", "--detach", "--ttl", "10m", "last")[1].strip()
    listed = last_object(server.run("locks", "--durable", "--json")[1]).get("durable", [])
    names = [one["name"] for one in listed if one["name"].startswith(("data", "last"))]
    server.check("locks_finds_a_lock_among_other_keys",
                 len(server.keys("data")) == 5200 and names == ["last"], names)
    server.run("unlock", lock)


def very_many_keys():
    members = cluster.Cluster(1, lease="1s", flags=("--max-txn-ops", "4000"),
                              scratch=pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)))
    members.start_all()
    server = Server("tenured", members.wait_ready().endpoint(0))
    Member(members, 0).put_all(((f"m{i}", "") for i in range(104000)), 4000)
    for name, mode in (("a", WRITER), ("m5", READER), ("y", TWO), ("z", WRITER)):
        server.run("lock", *mode, "--detach", "--ttl", "10m", name)
    _, out, err = server.run("locks", "--json")
    names = [one["name"] for one in last_object(out).get("durable", [])]
    server.check("locks_finds_all_among_very_many_keys",
                 names == ["a", "m5", "y", "z"] and err == "", (names, err))


def shows_own_locks(members):
    """The holder is at n1, a waiter at n2, and the operator asks n3."""
    servers = [Server(name, members.endpoint(i)) for i, name in enumerate(members.names)]
    holder = servers[0].start("own", "the-holder")
    first_line(holder)
    waiters = [server.start("own", f"waiter-{server.name}") for server in servers[:2]]
    for words in (["who", "own"], ["locks"]):
        servers[2].check(f"{words[0]}_names_clients_at_other_members", wait_for(lambda w=words: all(
            label in servers[2].run(*w)[1] for label in ("the-holder", "waiter-n1", "waiter-n2"))),
            servers[2].run(*words))
    servers[2].check("each_is_counted_once",
                     last_object(servers[2].run("who", "own", "--json")[1]).get("waiting") == 2)
    end(*waiters, holder)
    holder = servers[2].start("far", "far-holder")  # n3 advertises a port that is closed
    first_line(holder)
    for words in (["who", "far"], ["locks"]):
        servers[0].check(f"{words[0]}_needs_no_client_port_of_the_owner",
                         wait_for(lambda w=words: "far-holder" in servers[0].run(*w)[1]))
    end(holder)
    holder = servers[0].join("job", WRITER, "job-on-db7")
    for words in (["who", "job"], ["locks"]):
        servers[1].check(f"{words[0]}_shows_durable_locks_without_an_option",
                         wait_for(lambda w=words: "job-on-db7" in servers[1].run(*w)[1]))
    end(holder)
    return servers[0]


def long_names(members):
    """Each byte of the name takes three in a URL. The operator asks another member."""
    here, there = (Server("long names", members.endpoint(i)) for i in range(2))
    name = "\u00e4" * 512
    inner = ["sh", "-c", f'test "$TENURE_LOCK_NAME" = {name} && exec "$@"', "-", TENURE, "lock"]
    for mode in ([], WRITER, READER, ["--limit", "1"]):
        kind = mode[0] if mode else "own"
        writer = WRITER if mode else []
        holder = here.start(name, "holder", *mode)
        first_line(holder)
        for words in (["who", name], ["locks"], ["locks", "--prefix", name]):
            there.check(f"{kind}: {' '.join(words[:2])[:14]}", wait_for(lambda w=words: all(
                there.run(*w)[1].count(part) == 1 for part in (name, "holder"))), there.run(*words))
        status, out, err = there.attempt(name, [*writer, "--json"])
        there.check(f"{kind}: a_refusal_has_the_name", status == 3 and f'"{name}" is locked' in err
                    and name in last_object(out)["message"], err)
        there.check(f"{kind}: the_last_byte_counts",
                    there.attempt(name[:-1] + "\u00e5", writer)[0] == 0)
        if mode:
            key = last_object(there.run("who", name, "--json")[1])["durable"]["holders"][0]["key"]
            there.check(f"{kind}: the_key_is_whole", [key] == there.keys(name), key)
        else:
            for words in (["locks", "--watch"], ["top"]):
                out = here.run(*words, name, "--duration", "1s")[1]
                here.check(f"own: {words[-1]}", name in out, out)
        status, _, err = here.run("unlock", "--force", name)
        here.check(f"{kind}: unlock", status == 0, err)
        end(holder)
        status, _, err = here.run("lock", name, *mode, "--", *inner, name, *writer, "--", "true")
        here.check(f"{kind}: in_the_environment", status == 3 and "runs under" in err, err)


def with_authentication(server):
    user = ["--user", "root:secret"]
    for words in ("user add root:secret", "user grant root root", "auth enable"):
        server.run(*words.split())
    lock = server.run("lock", "--shared", "--detach", "--ttl", "10m", "--label", "me", "guarded",
                      *user)[1].strip()
    status, out, err = server.run("who", "guarded")
    server.check("who_does_not_call_it_free", "may have" in out and "free" not in out, out)
    out = server.run("who", "guarded", "--json")[1]
    server.check("nor_does_its_json", last_object(out).get("durable_unknown") is True, out)
    server.check("who_warns_if_it_may_not_read_the_store", status == 0 and "may be missing" in err
                 and "--user" in err, err)
    server.check("and_takes_a_user", "by me" in server.run("who", "guarded", *user)[1])
    server.check("as_does_unlock", server.run("unlock", lock, *user)[0] == 0)


def start_etcd():
    client, peer = (f"http://127.0.0.1:{port}" for port in cluster.free_ports(2))
    cluster.start(["etcd", "--data-dir", str(SCRATCH / "etcd"), "--listen-client-urls", client,
                   "--advertise-client-urls", client, "--listen-peer-urls", peer,
                   "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
                  stderr=subprocess.DEVNULL)
    server = Server("etcd", client.removeprefix("http://"))
    wait_for(lambda: server.run("put", "ready", "yes")[0] == 0)
    return server


def main():
    members = cluster.Cluster(3, lease="3s", flags=("--max-txn-ops", "3000"), scratch=SCRATCH)
    members.start(0)
    members.start(1)
    members.start(2, "--advertise-client-urls", f"http://127.0.0.1:{cluster.free_ports(1)[0]}")
    servers = [shows_own_locks(members.wait_ready())]
    long_names(members)
    for part in (forces, nested, options, many_keys):
        part(servers[0])
    if shutil.which("etcd") is None:
        suite.skip("etcd", "no etcd here")
    else:
        servers.append(start_etcd())
    for server in servers:
        for part in (readers_and_a_writer, readers_and_other_keys, limit, excludes_etcdctl,
                     unlocks):
            part(server)
    with_authentication(servers[0])
    very_many_keys()


cluster.play(main, suite, SCRATCH)
