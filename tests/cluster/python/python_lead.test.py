#!/usr/bin/env python3
"""Client.lead() holds its name in the table `leader` and in the first table. The states are in
python/tenure/_leader.py."""
import asyncio
import contextlib
import contextvars
import pathlib
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import python_uses  # noqa: E402
import tap  # noqa: E402
from balancer import Balancer  # noqa: E402
from cluster import TENURE, last_object, wait_for  # noqa: E402
from python_uses import Call, failure_of, tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-lead-"))
LEADER_SECONDS = 3
suite = tap.Suite()


def start(*tables):
    flags = [f"--table={table}" for table in tables]
    return cluster.Cluster(1, lease=None, scratch=tempfile.mkdtemp(dir=SCRATCH),
                           flags=flags).start_all()


def tool(member, *words):
    return cluster.run([TENURE, "--endpoints", member.endpoints, *words])


def state(member, name, table):
    return last_object(tool(member, "who", name, "--json", "--table", table)[1])


def await_waiters(member, name, table, count=1):
    assert wait_for(lambda: state(member, name, table).get("waiting") == count)


def is_taken(lock):
    """In a thread without the caller's locks."""
    def take():
        with lock:
            pass

    failure = Call(contextvars.Context().run, take).failure()
    assert failure is None or isinstance(failure, tenure.LockTaken), repr(failure)
    return failure is not None


@contextlib.contextmanager
def held_by_another(lock):
    assert Call(lock.acquire).failure() is None
    yield lock
    assert Call(lock.release).failure() is None


def a_leader_excludes_each_other_lock(name, member):
    client = tenure.Client(member.endpoints)
    for take in (client.lock, client.durable_lock, client.lead):
        with client.lead(name):
            assert is_taken(take(name, wait=0)), take
        with take(name, wait=0):
            assert is_taken(client.lead(name, wait=0)) and is_taken(client.lead(name, wait=0.5))
    with client.lead(name, wait=0) as leader:
        assert tool(member, "lock", "--wait", "0", name, "--", "true")[0] == 3
        assert client.who(name) == [("", leader.token, "leader")], client.who(name)
    assert client.who(name) == []


def the_token_and_the_ttl_are_those_of_the_table_leader(name, member):
    with tenure.Client(member.endpoints).lead(name, label="me") as leader:
        holder = state(member, name, "names")["holder"]
        assert holder["label"] == "me" and holder["remaining_ms"] <= LEADER_SECONDS * 1000, holder
        assert state(member, name, "leader")["token"] == leader.token
        out = tool(member, "who", name)[1]
        assert out.count("is locked by") == 1 and f"token {leader.token}\n" in out, out


def two_clients_are_listed_twice(name, member):
    client = tenure.Client(member.endpoints)
    with client.lock(name, label="one"), client.lock(name, table="leader", label="two"):
        assert [one.table for one in client.who(name)] == ["names", "leader"]
        assert tool(member, "who", name)[1].count("is locked by") == 2


def a_proxy_may_hide_the_status(name, member):
    front = Balancer(member.client_ports, hides=b"/v1/status")
    with tenure.Client(front.endpoint).lead(name):
        assert is_taken(tenure.Client(member.endpoints).lock(name, wait=0))


def the_loss_of_either_lock_ends_the_leadership(name, member):
    client = tenure.Client(member.endpoints)

    def lose(table):
        is_warned = threading.Event()
        with client.lead(name + table, on_lost=lambda _: is_warned.set()) as leader:
            assert tool(member, "unlock", "--force", "--table", table, name + table)[0] == 0
            assert is_warned.wait(cluster.PATIENCE) and wait_for(lambda: not leader.held())
            assert leader.remaining() == 0 and wait_for(lambda: not client.who(name + table))

    for call in [Call(lose, table) for table in ("names", "leader")]:
        assert isinstance(call.failure(), tenure.LockLost), repr(call.failure())
        assert "operator" in str(call.failure()), call.failure()


def candidates_wait_for_a_plain_lock_in_their_order(name, member):
    client, order, calls = tenure.Client(member.endpoints), [], []

    def work(take, number):
        with take(name):
            order.append(number)

    with held_by_another(client.lock(name)):
        for number, take in enumerate((client.lead, client.lock, client.lead)):
            calls.append(Call(work, take, number))
            await_waiters(member, name, "names", number + 1)
        assert not order
    assert not any(call.failure() for call in calls) and order == [0, 1, 2], order


def a_wait_that_is_given_up_leaves_no_lock(name, member):
    client = tenure.Client(member.endpoints)

    async def cancel():
        async def lead():
            async with tenure.aio.Client(member.endpoints).lead(name):
                pass

        task = asyncio.create_task(lead())
        await asyncio.get_running_loop().run_in_executor(None, await_waiters, member, name, "names")
        task.cancel()
        await asyncio.wait([task])
        assert task.cancelled()

    with held_by_another(client.lock(name)):
        python_uses.signal_when(lambda: state(member, name, "names").get("waiting"),
                                python_uses.interrupt)
        assert python_uses.is_interrupted(client.lead(name).acquire)
        await_waiters(member, name, "names", 0)
        asyncio.run(cancel())
        await_waiters(member, name, "names", 0)
    assert wait_for(lambda: not client.who(name))


def a_child_of_fork_neither_leads_nor_releases(name, member):
    client = tenure.Client(member.endpoints)

    def child():
        assert not leader.held()
        leader.release()

    with client.lead(name) as leader:
        assert python_uses.status_of(python_uses.fork(child)) == 0
        assert leader.held() and is_taken(client.lock(name, wait=0))


def locks_nest_in_either_order(name, member):
    client = tenure.aio.Client(member.endpoints)
    other = tenure.Client(member.endpoints)

    async def nest(outer, inner):
        async with outer(name, wait=0) as first:
            async with inner(name, wait=0) as second:
                assert first.held() and second.held() and second.token
            assert first.held() and is_taken(other.lock(name, wait=0))
        assert not other.who(name)

    for take in (client.lock, client.durable_lock, lambda *a, **b: client.lock(*a, table="names")):
        asyncio.run(nest(take, client.lead))
        asyncio.run(nest(client.lead, take))
    program = "import sys, tenure; tenure.Client(sys.argv[1]).lead(sys.argv[2], wait=0).acquire()"
    for kind in ([], ["--durable"]):
        status, _, err = cluster.run(
            [TENURE, "--endpoints", member.endpoints, "lock", *kind, name, "--", sys.executable,
             "-c", program, member.endpoints, name],
            env=cluster.environment(PYTHONPATH=str(cluster.SOURCE / "python")))
        assert (status, err) == (0, ""), err


def nested_locks_of_one_leader_take_turns(name, member):
    client = tenure.Client(member.endpoints)
    with client.lead(name):
        context, waiter = contextvars.copy_context(), client.lock(name)
        with client.lock(name):
            for wait in (0, 0.1):
                failure = Call(context.run, client.lock(name, wait=wait).acquire).failure()
                assert isinstance(failure, tenure.LockTaken), failure
            call = Call(context.run, waiter.acquire)
        assert call.failure() is None
        context.run(waiter.release)


def an_inner_lock_outlasts_the_outer_one(name, member):
    client = tenure.Client(member.endpoints)
    outer, inner = client.lead(name), client.lock(name)
    outer.acquire()
    inner.acquire()
    outer.release()
    assert inner.held() and is_taken(client.lock(name, wait=0))
    assert [holder.table for holder in client.who(name)] == ["names"]
    inner.release()
    assert not client.who(name)


def a_waiter_steps_aside_for_a_nested_lock(name, member):
    client = tenure.Client(member.endpoints)
    with client.lock(name):
        rival = client.lead(name)
        call = Call(contextvars.Context().run, rival.acquire)
        await_waiters(member, name, "names")
        assert wait_for(lambda: not client.who(name, table="leader"))
        former = client.lock(name, table="leader")  # like a leader that takes only this lock
        former.acquire()
    await_waiters(member, name, "leader")
    with client.lock(name):
        assert call.is_alive()
    former.release()
    assert call.failure() is None and rival.held()


def a_lock_of_another_cluster_is_not_borrowed(name, member, other):
    client = tenure.Client(member.endpoints)
    with held_by_another(client.lock(name)), tenure.Client(other.endpoints).lock(name):
        assert isinstance(failure_of(client.lead(name, wait=0).acquire), tenure.LockTaken)


def a_server_without_the_table_refuses(name, member):
    client = tenure.Client(member.endpoints)
    assert failure_of(client.lead(name).acquire).code == "not_found" and not client.who(name)


def main():
    leader = f"leader={LEADER_SECONDS}s"
    members = [start(*tables) for tables in (("names=4s", leader), ("names=2s", leader), (leader,),
                                             ("names=2s",))]
    usual, short, single, lacking = (member.wait_ready() for member in members)
    python_uses.run(suite, [a_leader_excludes_each_other_lock, a_proxy_may_hide_the_status,
                            the_token_and_the_ttl_are_those_of_the_table_leader,
                            two_clients_are_listed_twice,
                            the_loss_of_either_lock_ends_the_leadership,
                            candidates_wait_for_a_plain_lock_in_their_order,
                            a_wait_that_is_given_up_leaves_no_lock,
                            a_child_of_fork_neither_leads_nor_releases, locks_nest_in_either_order,
                            nested_locks_of_one_leader_take_turns,
                            an_inner_lock_outlasts_the_outer_one,
                            a_waiter_steps_aside_for_a_nested_lock], "two tables", usual)
    python_uses.run(suite, [a_leader_excludes_each_other_lock], "a short first table", short)
    python_uses.run(suite, [a_leader_excludes_each_other_lock, a_proxy_may_hide_the_status],
                    "one table", single)
    python_uses.run(suite, [a_server_without_the_table_refuses], "no table leader", lacking)
    python_uses.run(suite, [a_lock_of_another_cluster_is_not_borrowed], "two clusters", usual,
                    short)


cluster.play(main, suite, SCRATCH)
