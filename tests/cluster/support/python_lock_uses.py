"""Tests that apply to each kind of lock of the Python modules.

A test (*use*) gets a lock name and an object with three methods. lock(name, **options) makes a
lock. rival(name, **options) makes a lock of another client. waiting(name) is the number of
clients that wait for the name.
"""
import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import gc
import os
import signal
import sys
import threading
import time
import weakref

from cluster import PATIENCE, wait_for
from python_uses import (Call, failure_of, fork, interrupt, is_interrupted, signal_when, status_of,
                         tenure)

CROWD = 300


def is_free(name, kind):
    """The wait is shorter than the tests' leases, so a leaked lock is detected."""
    with kind.rival(name, wait=4):
        return True


def is_taken(name, kind):
    return isinstance(failure_of(kind.rival(name, wait=0).acquire), tenure.LockTaken)


def threads_take_turns_with_one_object(name, kind):
    lock, steps = kind.lock(name), []

    def work():
        for _ in range(2):
            with lock:
                steps.append(lock.token)
                time.sleep(0.01)
                lock.check()
                steps.append(lock.token)

    assert [call.failure() for call in [Call(work) for _ in range(3)]] == [None] * 3
    assert steps == sorted(steps) and len(set(steps)) == 6, steps


def a_block_never_sees_or_ends_the_lock_of_another_thread(name, kind):
    lock = kind.lock(name)
    with lock:
        token = lock.token
        assert Call(lock.release).failure() is None
        assert Call(lock.acquire).failure() is None
        assert not lock.held() and lock.token == token
    assert lock.held() and lock.token > token and is_taken(name, kind)
    lock.release()


def refuses(lock, token):
    return (not lock.held() and lock.remaining() == 0 and lock.token == token and
            isinstance(failure_of(lock.check), tenure.LockLost))


def a_handle_refers_to_one_claim(name, kind):
    lock = kind.lock(name)
    lock.job = "mine"
    with lock as first:
        token = first.token
        assert isinstance(first, type(lock)) and {lock: first.job}[first] == "mine"
        assert Call(first.check).failure() is None
    with lock as second:
        assert refuses(first, token) and second.token > token
        assert isinstance(Call(first.check).failure(), tenure.LockLost)
        first.release()
        assert second.held()


def a_handle_takes_the_lock_again(name, kind):
    lock = kind.lock(name)
    with lock as handle:
        tokens = [handle.token]
        for one in (handle, lock):
            one.release()
            one.acquire()
            handle.check()
            assert Call(lock.check).failure() is None
            tokens.append(handle.token)
    with handle:
        handle.check()
        tokens.append(handle.token)
    assert tokens == sorted(set(tokens)) and is_free(name, kind), tokens


def workers_of_a_former_holder_keep_its_token(name, kind):
    lock, has_passed = kind.lock(name), threading.Event()

    def work(token):
        has_passed.wait()
        assert refuses(lock, token)
        lock.release()

    async def work_as_task(token):
        await asyncio.to_thread(has_passed.wait)
        work(token)

    async def succeed(workers):
        async with lock:
            has_passed.set()
            await asyncio.gather(*workers)
            await asyncio.to_thread(lock.check)

    async def main():
        async with lock:
            workers = [asyncio.create_task(asyncio.to_thread(work, lock.token)),
                       asyncio.create_task(work_as_task(lock.token))]
        await asyncio.create_task(succeed(workers))

    asyncio.run(main())


def a_former_holder_and_its_threads_get_no_other_token(name, kind):
    lock, may_leave, tokens = kind.lock(name), threading.Event(), []

    def succeed():
        with lock:
            tokens.append(lock.token)
            may_leave.wait()
            lock.check()

    with lock:
        token = lock.token
        lock.release()
        call = Call(succeed)
        assert wait_for(lambda: tokens)
        assert isinstance(Call(lock.check).failure(), tenure.LockLost)
    assert refuses(lock, token)
    lock.release()
    assert Call(lock.check).failure() is None
    may_leave.set()
    assert call.failure() is None


def a_pool_thread_does_not_keep_the_lock_of_its_creator(name, kind):
    lock = kind.lock(name)

    def step():
        lock.check()
        return lock.token

    async def step_as_task():
        return step()

    async def main():
        for _ in range(2):
            async with lock:
                assert await asyncio.get_running_loop().run_in_executor(None, step) == lock.token
                assert await asyncio.to_thread(step) == lock.token

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for _ in range(2):
            with lock:
                assert pool.submit(step).result() == lock.token
                assert pool.submit(asyncio.run, step_as_task()).result() == lock.token
    asyncio.run(main())


def a_copy_of_the_context_keeps_its_lock(name, kind):
    lock = kind.lock(name)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        with lock:
            token, context = lock.token, contextvars.copy_context()
            pool.submit(context.run, lock.check).result()
        with lock:
            assert pool.submit(context.run, refuses, lock, token).result()


def where_threads_inherit(use):
    """The same test, with threads that begin with a copy of their creator's context. They do so in
    free-threaded Python 3.14. Elsewhere this imitates it."""
    def start_in_a_copy(thread, start=threading.Thread.start):
        if hasattr(thread, "_context"):  # from Python 3.14 on, each thread enters one by itself
            thread._context = contextvars.copy_context()
        else:
            thread.run = functools.partial(contextvars.copy_context().run, thread.run)
        start(thread)

    @functools.wraps(use)
    def inheriting(name, kind):
        if not getattr(sys.flags, "thread_inherit_context", False):
            threading.Thread.start = start_in_a_copy
        use(name, kind)

    inheriting.__name__ += "_inherited"
    return inheriting


def a_task_acquires_by_a_helper_thread(name, kind):
    lock, tokens = kind.lock(name), []

    async def main():
        for _ in range(2):
            await asyncio.to_thread(lock.acquire)
            lock.check()
            tokens.append(lock.token)
            await asyncio.to_thread(lock.release)
            async with lock:
                tokens.append(lock.token)

    asyncio.run(main())
    assert tokens == sorted(set(tokens)), tokens


def a_former_holder_gives_up_a_wait(name, kind):
    with kind.lock(name) as handle:
        pass
    with kind.rival(name):
        call = Call(handle.acquire)
        assert wait_for(lambda: kind.waiting(name))
        handle.release()
        assert call.failure().code == "cancelled"


def a_context_keeps_no_lock_alive(name, kind):
    with kind.lock(name) as lock:
        remains = weakref.ref(lock._identity)
    del lock
    assert wait_for(lambda: gc.collect() >= 0 and remains() is None)


def a_second_acquire_of_the_holder_is_refused(name, kind):
    with kind.lock(name) as lock:
        assert failure_of(lock.acquire) is not None and lock.held()


def release_gives_up_a_wait(name, kind):
    waiter = kind.lock(name)
    with kind.rival(name):
        call = Call(waiter.acquire)
        assert wait_for(lambda: kind.waiting(name))
        waiter.release()
        assert call.failure().code == "cancelled"
    assert not waiter.held() and is_free(name, kind)


def an_interrupt_gives_up_a_wait(name, kind):
    with kind.rival(name):
        signal_when(lambda: kind.waiting(name), interrupt)
        assert is_interrupted(kind.lock(name).acquire)
        assert wait_for(lambda: not kind.waiting(name))
    assert is_free(name, kind)


def a_signal_handler_gives_up_a_wait(name, kind):
    waiter = kind.lock(name)
    with kind.rival(name):
        signal_when(lambda: kind.waiting(name), waiter.release)
        assert failure_of(waiter.acquire).code == "cancelled"
    assert is_free(name, kind)


def a_signal_that_interrupts_no_system_call_is_handled(name, kind):
    """The kernel may give a signal to any thread, or to the main thread just before it blocks."""
    def signal_own_thread():
        assert wait_for(lambda: kind.waiting(name))
        signal.pthread_kill(threading.get_ident(), signal.SIGUSR1)

    waiter = kind.lock(name, wait=PATIENCE)
    signal.signal(signal.SIGUSR1, lambda *_: waiter.release())
    with kind.rival(name):
        Call(signal_own_thread)
        begun = time.monotonic()
        assert failure_of(waiter.acquire).code == "cancelled"
        assert time.monotonic() - begun < PATIENCE, "the handler has run only after the wait"


def a_signal_handler_releases_at_any_moment(name, kind):
    for _ in range(10):
        with kind.lock(name) as lock:
            signal_when(lambda: True, lock.release)
            while lock.held():
                pass
    assert is_free(name, kind)


def a_child_neither_has_nor_ends_the_lock(name, kind):
    def child():
        assert not lock.held() and isinstance(failure_of(lock.check), tenure.LockLost)
        assert "parent" in str(failure_of(lock.__exit__, None, None, None))
        lock.release()

    with kind.lock(name) as lock:
        assert status_of(fork(child)) == 0
        assert lock.held() and is_taken(name, kind)


def tasks_take_turns_with_one_object(name, kind):
    lock, steps = kind.lock(name), []

    async def work():
        async with lock:
            steps.append(lock.token)
            await asyncio.sleep(0.01)  # it ends only if the waiting tasks leave the loop free
            lock.check()
            steps.append(lock.token)

    async def main():
        await asyncio.gather(*(work() for _ in range(4)))

    asyncio.run(main())
    assert steps == sorted(steps) and len(set(steps)) == 4, steps


def a_cancelled_task_leaves_nothing_behind(name, kind):
    async def stay():
        async with kind.lock(name):
            await asyncio.Event().wait()

    async def cancel_after(awaitable):
        task = asyncio.create_task(stay())
        await awaitable
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
        assert task.cancelled()

    async def main():
        async with kind.rival(name):
            await cancel_after(asyncio.to_thread(wait_for, lambda: kind.waiting(name)))
            assert wait_for(lambda: not kind.waiting(name))
        for step in range(12):  # before, during and after the grant
            await cancel_after(asyncio.sleep(step ** 2 / 5000))

    asyncio.run(main())
    assert is_free(name, kind)
    # The thread that logs the library's warnings stays.
    assert wait_for(lambda: sum(one.name == "tenure" for one in threading.enumerate()) <= 1)


def a_crowd_of_tasks_takes_turns(name, kind, holders=1, **options):
    """Leaving a block raises LockLost if its holder has lost the lock."""
    lock, inside, tokens = kind.lock(name, **options), set(), []

    async def work():
        async with lock:
            inside.add(lock.token)
            tokens.append(lock.token)
            await asyncio.to_thread(lock.check)
            assert len(inside) <= holders, inside
            inside.remove(lock.token)

    async def main():
        async with kind.rival(name):
            tasks = asyncio.gather(*(work() for _ in range(CROWD)))
            assert await asyncio.to_thread(wait_for, lambda: kind.waiting(name) >= CROWD)
        await tasks

    asyncio.run(main())
    assert len(set(tokens)) == CROWD


def a_long_name_is_a_lock_of_its_own(name, kind):
    long = name + "ü" * 400
    long += "x" * (1023 - len(long.encode()))
    with kind.lock(long + "a"), kind.lock(long + "b", wait=0):
        assert is_taken(long + "a", kind)
    assert is_free(long + "a", kind)


def forked_workers_take_turns_with_one_object(name, kind):
    lock = kind.lock(name)
    tokens, to_parent = os.pipe()

    def work():
        with lock:
            os.write(to_parent, b"%d " % lock.token)
            time.sleep(0.05)
            os.write(to_parent, b"%d " % lock.token)

    assert [status_of(child) for child in [fork(work) for _ in range(3)]] == [0] * 3
    work()
    assert status_of(fork(work)) == 0
    steps = list(map(int, os.read(tokens, 1000).split()))
    assert steps == sorted(steps) and len(set(steps)) == 5, steps


OF_ALL_LOCKS = [
    threads_take_turns_with_one_object, a_block_never_sees_or_ends_the_lock_of_another_thread,
    a_handle_refers_to_one_claim, a_handle_takes_the_lock_again,
    workers_of_a_former_holder_keep_its_token, a_former_holder_and_its_threads_get_no_other_token,
    a_task_acquires_by_a_helper_thread, a_former_holder_gives_up_a_wait,
    a_context_keeps_no_lock_alive, a_second_acquire_of_the_holder_is_refused,
    release_gives_up_a_wait, an_interrupt_gives_up_a_wait, a_signal_handler_gives_up_a_wait,
    a_signal_that_interrupts_no_system_call_is_handled,
    a_signal_handler_releases_at_any_moment, a_child_neither_has_nor_ends_the_lock,
    tasks_take_turns_with_one_object, a_cancelled_task_leaves_nothing_behind,
    a_crowd_of_tasks_takes_turns]
OF_CLIENTS = [*OF_ALL_LOCKS, forked_workers_take_turns_with_one_object,
              a_long_name_is_a_lock_of_its_own, a_pool_thread_does_not_keep_the_lock_of_its_creator,
              a_copy_of_the_context_keeps_its_lock, *map(where_threads_inherit, [
                  a_pool_thread_does_not_keep_the_lock_of_its_creator,
                  a_copy_of_the_context_keeps_its_lock, workers_of_a_former_holder_keep_its_token,
                  a_block_never_sees_or_ends_the_lock_of_another_thread,
                  a_former_holder_and_its_threads_get_no_other_token,
                  a_task_acquires_by_a_helper_thread])]
