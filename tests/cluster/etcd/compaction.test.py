#!/usr/bin/env python3
"""Compaction in a running member frees space in a full store, and delays no other work."""
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="compaction-"))
suite = tap.Suite()


def makes_room(name, value):
    """Runs the manual's steps for a full store, without a pause between them."""
    store = Store(SCRATCH, name, "--quota-backend-bytes", 2_000_000).start().wait_open()
    puts = [[{"request_put": {"key": text(f"old/{i}/{k}"), "value": text(value)}}
             for k in range(200)] for i in range(200)]
    is_full = any("space exceeded" in store.ask("kv/txn", success=some).get("message", "")
                  for some in puts)
    store.must("kv/compaction", revision=store.delete("old"))
    store.must("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE")
    answer = store.put("new", "v" * 500_000)
    suite.check(f"a_store_that_was_full_of_{name}_takes_a_write", is_full and "header" in answer,
                answer)
    suite.check(f"the_size_falls_after_{name}",
                cluster.wait_for(lambda: store.size() < 501_000), store.size())
    store.stop()


def ends_leases_meanwhile():
    """A member sleeps 1 ms after freeing 256 changes, so freeing this history takes at least 3 s.
    The lease has less than 1 s left when that starts."""
    store = Store(SCRATCH, "long").start().wait_open()
    for _ in range(80):
        store.fill("k", 5000, "")
        store.delete("k")

    def put_with_lease():
        """A slow disk may delay the put until the lease has ended."""
        granted = store.must("lease/grant", TTL=2)["ID"]
        answer = store.ask("kv/put", key=text("leader"), lease=granted)
        return "header" in answer and (granted, answer["header"]["revision"])

    lease, revision = cluster.wait_for(put_with_lease, 90)
    cluster.wait_for(lambda: int(store.ask("lease/timetolive", ID=lease).get("TTL", 0)) < 1)
    store.must("kv/compaction", revision=revision)
    cluster.wait_for(lambda: store.count() == 0, 90)
    left = store.size()
    suite.check("a_lease_ends_before_a_long_history_is_freed", left > 100_000, left)


def disk(store):
    return sum(file.stat().st_size for file in store.directory.glob("*.checkpoint"))


def shrinks():
    """The log stays below 64 MiB, so only the deletion can cause the checkpoint."""
    store = Store(SCRATCH, "emptied").start().wait_open()

    def resident():
        status = pathlib.Path(f"/proc/{store.process.pid}/status").read_text()
        return int(status.split("RssAnon:")[1].split()[0]) >> 10

    is_sanitized = "san.so" in pathlib.Path(f"/proc/{store.process.pid}/maps").read_text()
    idle = resident()
    for i in range(48):
        store.fill(f"big/{i}", 10, "v" * 100_000)
    ranges = [{"key": text(first), "range_end": text("c")}
              for first in ("big/9", "bz", "b", "big/3")]
    answer = store.must("kv/txn", success=[{"request_range": one} for one in ranges])
    counts = [len(one["response_range"].get("kvs", [])) for one in answer["responses"]]
    suite.check("a_transaction_reads_more_than_64_mib", counts == [10, 0, 480, 250], counts)
    time.sleep(0.3)  # the member checks the size four times a second
    store.must("kv/compaction", revision=store.delete("big"))
    suite.check("an_emptied_store_makes_a_small_checkpoint",
                cluster.wait_for(lambda: 0 < disk(store) < 100_000, 60), disk(store))
    if not is_sanitized:  # a sanitizer keeps what was freed
        suite.check("an_idle_member_is_small", idle <= 16, idle)
        suite.check("an_emptied_store_gives_its_memory_back",
                    cluster.wait_for(lambda: resident() < idle + 24, 60), resident())
    store.stop()


def shrinks_without_spent_deletions():
    """The first compaction keeps the tombstones with their long keys. The second frees them."""
    store = Store(SCRATCH, "spent").start().wait_open()
    for i in range(48):
        store.fill(f"big/{i}/{'k' * 100_000}", 10)
    store.must("kv/compaction", revision=store.delete("big"))
    cluster.wait_for(lambda: store.size() < 100_000)
    time.sleep(1)  # the member checks the size four times a second
    store.must("kv/compaction", revision=store.must("kv/put", key=text("a"))["header"]["revision"])
    suite.check("a_store_without_its_spent_deletions_makes_a_small_checkpoint",
                cluster.wait_for(lambda: 0 < disk(store) < 100_000, 60), disk(store))
    store.stop()


def main():
    shrinks()
    shrinks_without_spent_deletions()
    makes_room("large_values", "v" * 1000)
    makes_room("empty_values", "")
    ends_leases_meanwhile()


cluster.play(main, suite, SCRATCH)
