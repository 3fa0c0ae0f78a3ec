"""The rows of client_trials.test.py for the jobs of a coordination service: to write under a lock,
to list keys, to find the holder of a name, and to follow keys."""
import signal
import threading
import time

from client_cell import row
from client_stage import LEASE
from cluster import PATIENCE, TENURE, environment, wait_for
from gateway import CutAfter
from logins import b64

NO_PLAIN_LOCKS = "it has no plain locks"


class Delay:
    """A rule of a gateway, which keeps back each request for which is_meant() holds."""

    def __init__(self, is_meant):
        self.is_meant = is_meant
        self.has_request, self.is_over = threading.Event(), threading.Event()

    def __call__(self, request):
        if self.is_meant(request):
            self.has_request.set()
            self.is_over.wait()


def below(prefix):
    return {"key": b64(prefix), "range_end": b64(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


def pairs_below(members, prefix):
    return members.must("/v3/kv/range", below(prefix)).get("kvs", [])


# ---- Guarded writes

class Holder:
    """The cell's newest client with a durable lock. Under that guard it has written the key `data`,
    and the key `service`, which ends with the guard."""

    def __init__(self, cell, name):
        self.members, self.driver, self.folder = cell.members, cell.driver, cell.name() + "/"
        self.data, self.service = self.folder + "data", self.folder + "service"
        self.lock = self.driver.send("lock", name, PATIENCE, "durable").expect()
        self.write(f"create:{self.data}:held").expect()
        self.write(f"bind:{self.service}:held").expect()
        self.write(f"create:{self.data}:again").expect("conflict")
        (self.pair,) = pairs_below(self.members, name + "/")
        assert self.members.pair(self.service)["lease"] == self.pair["lease"]

    def write(self, *changes):
        return self.driver.send("write", 600, self.lock.id, *changes)

    def write_each_kind(self):
        """Returns the commands. The condition of the fourth does not hold either."""
        return [self.write(*changes) for changes in (
            [f"put:{self.data}:late"], [f"del:{self.data}:"], [f"bind:{self.folder}new:late"],
            [f"create:{self.data}:late"], [f"create:{self.folder}new:late", f"del:{self.data}:"])]

    def expect_refusals(self, commands):
        for command in commands:
            command.expect("lost")
        assert self.members.pair(self.data)["version"] == "1"
        assert self.members.pair(self.folder + "new") is None


@row()
def a_frozen_holder_writes_nothing_after_another_has_its_lock(cell):
    """One write is on its way during the freeze. Others begin as soon as the holder runs again."""
    gateway = cell.open_gateway(timeout="600s")
    holder = Holder(cell, name := cell.name())
    gateway.rule = delay = Delay(lambda request: b64("delayed").encode() in request.data)
    delayed = holder.write(f"put:{holder.data}:delayed")
    assert delay.has_request.wait(PATIENCE)
    cell.signal(signal.SIGSTOP)
    cell.open(timeout="60s")
    successor = Holder(cell, name)
    assert cell.members.pair(holder.service) is None
    delay.is_over.set()
    later = holder.write_each_kind()
    cell.signal(signal.SIGCONT)
    holder.expect_refusals([delayed, *later])
    cell.release([successor.lock])
    assert cell.members.pair(successor.service) is None
    holder.expect_refusals(holder.write_each_kind())
    cell.members.must("/v3/kv/put", {"key": holder.pair["key"]})  # the same key, but not its grant
    holder.expect_refusals(holder.write_each_kind())
    yield


@row(is_quick=True)
def a_holder_writes_nothing_after_a_forced_unlock(cell):
    """The holder's release is delayed, so at first only the version of its key has changed."""
    gateway = cell.open_gateway(timeout="600s")
    holder = Holder(cell, name := cell.name())
    gateway.rule = delay = Delay(lambda request: request.path == "/v3/lease/revoke")
    status, _, complaint = cell.host.run([TENURE, "unlock", "--force", "--durable", name],
                                         env=environment(**cell.variables(timeout="60s")))
    assert status == 0, complaint
    holder.expect_refusals(holder.write_each_kind())
    delay.is_over.set()
    unlock = cell.send("unlock", holder.lock.id)
    cell.open(timeout="60s")
    Holder(cell, name)
    assert unlock.reply().outcome in ("ok", "lost")  # it learns of the loss only at a renewal
    assert cell.members.pair(holder.service) is None
    yield


# ---- Lists

def put_each(members, prefix, numbers, value):
    for first in range(0, len(numbers), 100):
        members.must("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(f"{prefix}{number:03}"), "value": b64(value)}}
            for number in numbers[first:first + 100]]})


def values_until_listed(watch):
    """The values of the watch's next complete list. A list that begins anew replaces its start."""
    values = None
    while (reply := watch.reply()).outcome != "listed":
        assert reply.outcome in ("list", "gap") or reply.outcome == "put" and values is not None, \
            reply
        values = values + reply.text if reply.outcome == "put" else ""
    return values


def list_across_a_fault(cell, fault):
    """Returns the values of a list, and those of a watch's list. After the first page of each,
    "a" * 300 becomes "b" * 250, and fault() follows. `tenure get` needs only one request."""
    prefix, readers = cell.name() + "/", []
    put_each(cell.members, prefix, range(300), "a")
    second_page = b64(f"{prefix}099\0").encode()
    for words in (("list", prefix, 60), ("watch", prefix, 0)):
        gateway = cell.open_gateway(timeout="60s")
        gateway.rule = delay = Delay(lambda request: second_page in request.data)
        readers.append((command := cell.send(*words), delay))
        assert wait_for(lambda d=delay, c=command: d.has_request.is_set() or
                        words[0] == "list" and not cell.has("memory") and not c.replies.empty())
        gateway.member = cell.members.hosts[1].address
    put_each(cell.members, prefix, range(250), "b")
    cell.members.must("/v3/kv/deleterange", {**below(prefix), "key": b64(f"{prefix}250")})
    yield fault
    for _, delay in readers:
        delay.is_over.set()
    return readers[0][0].reply(), values_until_listed(readers[1][0])


def compact(members):
    """A linearizable read returns only after its member has applied the compaction."""
    members.must("/v3/kv/compaction", {"revision": members.put("ready", ""), "physical": True})
    for at in (0, 1):
        members.must("/v3/kv/range", {"key": b64("ready")}, at)


@row()
def a_list_keeps_its_revision_when_its_member_fails_between_two_pages(cell):
    listed, watched = yield from list_across_a_fault(
        cell, lambda: cell.members.stop(0, signal.SIGKILL))
    assert listed == ("ok", "a" * 300) and watched == "a" * 300, (listed, watched)


@row()
def a_list_begins_anew_after_a_compaction_between_two_pages(cell):
    listed, watched = yield from list_across_a_fault(cell, lambda: compact(cell.members))
    assert listed == ("ok", "b" * 250 if cell.has("memory") else "a" * 300), listed
    assert watched == "b" * 250, watched


# ---- Holders

def acquire_at_first(cell, **more):
    """The test takes a plain lock. Returns its name, its id, and until when it is surely held."""
    name, sent_at = cell.name(), time.monotonic()
    grant = cell.members.must("/v1/acquire", {"name": name, "label": "owner", "wait_ms": 20000,
                                              **more}, at=0)
    return name, grant["holding"], sent_at + grant["valid_ms"] / 1000


def replies_until(cell, name, end):
    """The answers to `who` that arrive before `end`."""
    replies = []
    while True:
        reply = cell.who(name, 2)
        if time.monotonic() >= end:
            return replies
        replies.append(reply)
        time.sleep(0.1)


def is_never_free(cell, fault):
    """The second member is asked after the fault, for as long as a lock at the first is valid."""
    cell.open("n2.test:2379", timeout="2s")
    name, _, end = acquire_at_first(cell)
    yield fault
    replies = replies_until(cell, name, end)
    assert replies and all(reply.outcome != "free" for reply in replies), replies
    return name


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_name_is_not_free_while_its_member_is_frozen(cell):
    name = yield from is_never_free(cell, cell.members.freeze_first)
    assert wait_for(lambda: cell.who(name).outcome == "free")


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_name_is_not_free_while_its_member_is_cut_off(cell):
    name = yield from is_never_free(cell, lambda: cell.members.isolate(0))
    assert wait_for(lambda: cell.who(name).outcome == "free")


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_name_is_not_free_at_a_member_that_has_just_restarted(cell):
    def restart():
        cell.members.freeze_first()
        cell.members.stop(1, signal.SIGKILL)
        cell.members.start(1)

    cell.needs("majority")
    yield from is_never_free(cell, restart)


def is_never_free_behind(cell, cut, tables):
    """The first member grants a lock after the cut, and keeps it. So the second member does not
    know the name. The client has used that member just before. A busy machine may lose a lock of
    the table `leader`, which lasts one second."""
    cell.needs("majority")
    cell.open("n2.test:2379", timeout="2s")
    for table in tables:
        assert wait_for(lambda: not cell.attempt("who"))
        yield cut
        name, holding, _ = acquire_at_first(cell, table=table, ttl_ms=600000)
        replies = [cell.who(name, 2), *replies_until(cell, name, time.monotonic() + LEASE / 2)]
        was_held = cell.members.ask("/v1/release", {"holding": holding}, at=0)
        assert not was_held or all(one.outcome != "free" for one in replies), (table, replies)
        yield lambda: (cell.stage.repair(), cell.members.repair())


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_name_is_not_free_at_a_member_that_is_cut_off(cell):
    yield from is_never_free_behind(cell, lambda: cell.members.isolate(1), ("leader", "names"))


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_name_is_not_free_at_a_member_that_is_cut_off_only_from_its_owner(cell):
    """A majority can be asked only about the first table: see tn_client_holder()."""
    first, second, _ = cell.members.hosts
    yield from is_never_free_behind(cell, lambda: cell.stage.network.cut([first], [second]),
                                    ("names",))


@row(not_at_etcd=NO_PLAIN_LOCKS)
def a_free_name_is_free_while_a_member_is_down(cell):
    """A call has the default time limit. A busy machine may need more than one attempt."""
    for fault in (cell.members.freeze_first, lambda: cell.members.stop(0, signal.SIGKILL)):
        yield fault
        for endpoints in ((), ("n2.test:2379",)):
            cell.open(*endpoints)
            assert any(not cell.attempt("who", 5) for _ in range(3)), cell.attempt("who", 5)


# ---- Watches

@row()
def a_watch_is_out_of_touch_while_no_member_serves_it(cell):
    """A member without a quorum keeps the stream open. Twice the timeout is the promised time."""
    def is_in_touch():
        return cell.send("touch", watch.id).reply().outcome == "ok"

    cell.needs("touch")
    members, network, timeout = cell.members, cell.stage.network, 2
    cell.open(timeout=f"{timeout}s")
    watch = cell.watch()
    yield lambda: time.sleep(3 * timeout)  # from now on only its checks keep it in touch
    for cut in (lambda: network.cut(cell.stage.hosts.values(), members.hosts),
                lambda: [members.isolate(index) for index in (0, 1)]):
        assert wait_for(is_in_touch)
        yield cut
        time.sleep(2 * timeout + 0.5)  # an answer may have been on its way
        for _ in range(20):
            assert not is_in_touch()
            time.sleep(0.2)
        yield lambda: (network.heal(), members.await_store())
        assert wait_for(is_in_touch)
        cell.follows(watch)


@row(is_quick=True)
def a_watch_lists_anew_after_a_compaction(cell):
    """The stream breaks after one change, and the next one begins after the compaction."""
    def rule(request):
        if request.path != "/v3/watch":
            return None
        streams.append(request)
        return CutAfter(b'"events"') if len(streams) == 1 else delay(request)

    prefix, streams, delay = cell.name() + "/", [], Delay(lambda _: True)
    cell.open_gateway(timeout="60s").rule = rule
    put_each(cell.members, prefix, range(2), "a")
    watch = cell.send("watch", prefix, 0)
    assert values_until_listed(watch) == "aa"
    put_each(cell.members, prefix, [2], "b")
    watch.expect("put", "b")
    assert delay.has_request.wait(PATIENCE)
    cell.members.must("/v3/kv/deleterange", {"key": b64(f"{prefix}000")})
    put_each(cell.members, prefix, [3], "c")
    yield lambda: compact(cell.members)
    delay.is_over.set()
    assert values_until_listed(watch) == "abc"
    cell.follows(watch)
