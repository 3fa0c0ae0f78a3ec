#!/usr/bin/env python3
"""History gives way to writes: overwrites never fill a store, and a mistake can still be undone.

TN_QUOTA_MIB sets the quota of the cluster that takes 16 times that size in overwrites. With 64 it
takes 1 GiB."""
# packages: etcd
import base64
import collections.abc
import concurrent.futures
import itertools
import os
import pathlib
import shutil
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import single_store  # noqa: E402
import tap  # noqa: E402
from python_uses import tenure  # noqa: E402
from single_store import Store, text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="history-room-"))
MIB = 1 << 20
QUOTA = int(os.environ.get("TN_QUOTA_MIB", 2)) * MIB
CLIENTS = 16
COMPACTIONS = "tenure_store_room_compactions_total"
LOGGED = "is compacted to make room for writes"
suite = tap.Suite()


def metric(store: Store, name: str) -> int:
    with urllib.request.urlopen(f"http://{store.endpoint}/metrics", timeout=60) as answer:
        lines = answer.read().decode().splitlines()
    return next(int(float(line.split()[1])) for line in lines if line.startswith(f"{name} "))


def alarms(store: Store) -> list[str]:
    return [one["alarm"] for one in store.ask("maintenance/alarm").get("alarms", [])]


def has_revision(store: Store, revision: int) -> bool:
    return "header" in store.ask("kv/range", key=text("a"), revision=revision)


def overwrite(store: Store, total_bytes: int, key: str = "hot") -> bool:
    return all("header" in store.put(key, "v" * 20_000) for _ in range(total_bytes // 20_000))


def start_together(stores: collections.abc.Sequence[Store], *flags: object) -> None:
    peers = ",".join(f"{store.name}=127.0.0.1:{store.peer}" for store in stores)
    for store in stores:
        store.start("--peers", peers, *flags)
    for store in stores:
        store.wait_open()


def stop(*stores: Store) -> None:
    for store in stores:
        store.process.terminate()
    for store in stores:
        store.process.wait()


def rollback(store: Store, revision: int, *more: object) -> tuple[int, str]:
    status, out, err = store.tenure("rollback", "app/", "--prefix", "--yes", "--rev", revision,
                                    "--timeout", "60s", *more)
    return status, out.decode() + err


def is_a_former_state(pairs: dict[str, tuple[int, bytes]],
                      writes: dict[int, tuple[str, bytes]]) -> bool:
    """`pairs` has each key's revision and value, and `writes` each revision's key and value."""
    last = max((revision for revision, _ in pairs.values()), default=0)
    return pairs == {key: (revision, value) for revision, (key, value) in sorted(writes.items())
                     if revision <= last}


def pairs_of_backup(file: pathlib.Path) -> dict[str, tuple[int, bytes]]:
    store = Store(SCRATCH, f"restored-{file.parent.name}")
    status, _, err = single_store.tenure("restore", file, "--name", store.name, "--data-dir",
                                         store.directory)
    assert status == 0, err
    found = store.start().wait_open().must("kv/range", key="AA==", range_end="AA==").get("kvs", [])
    stop(store)
    return {base64.b64decode(pair["key"]).decode():
            (int(pair["mod_revision"]), base64.b64decode(pair["value"]).strip()) for pair in found}


def many_clients_overwrite() -> None:
    backups = SCRATCH / "backups"
    stores = [Store(SCRATCH, "a", "--backup-to", backups, "--backup-every", "1s"),
              Store(SCRATCH, "b"), Store(SCRATCH, "c")]
    start_together(stores, "--quota-backend-bytes", QUOTA)
    value_bytes = min(QUOTA // 128, 64 << 10)
    writes: dict[int, tuple[str, bytes]] = {}
    followed: list[dict[str, tuple[int, bytes]]] = []

    def is_backed_up() -> bool:
        return any(file.stat().st_size > QUOTA // 2 for file in backups.glob("*.backup"))

    def write(number: int) -> None:
        """Goes on until a backup has been made beside the writes."""
        until = cluster.now() + 60
        with tenure.Client(stores[number % 3].endpoint, timeout=60) as client:
            for count in itertools.count():
                if count >= QUOTA // value_bytes and (is_backed_up() or cluster.now() > until):
                    return
                key, value = f"hot/{number}", b"%d" % count
                writes[client.put(key, value.ljust(value_bytes))] = key, value

    def note(follower: tenure.Follower) -> None:
        followed.append({key: (pair.revision, pair.value[:20].strip())
                         for key, pair in follower.snapshot().items()})

    with tenure.Client(stores[1].endpoint, timeout=60) as client, client.follow("hot/", note), \
            concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        failures = [done.exception() for done in [pool.submit(write, i) for i in range(CLIENTS)]]
        made = sorted(backups.glob("*.backup"))
        kept = shutil.copy(made[-1], SCRATCH / "kept") if made else None
        suite.check("no_write_fails", not any(failures) and not alarms(stores[0]), failures)
        is_current = cluster.wait_for(lambda: followed and max(
            (revision for revision, _ in followed[-1].values()), default=0) == max(writes))
    samples = followed[::len(followed) // 100 + 1] + followed[-1:]
    suite.check("a_follower_stays_right",
                is_current and all(is_a_former_state(one, writes) for one in samples))
    counts = [metric(store, COMPACTIONS) for store in stores]
    quotas = len(writes) * value_bytes / QUOTA
    suite.check("compactions_are_few", quotas <= sum(counts) <= 20 * quotas, (counts, quotas))
    suite.check("each_is_logged", cluster.wait_for(lambda: all(
        store.log().count(LOGGED) == metric(store, COMPACTIONS) for store in stores)))
    suite.check("most_history_is_kept",
                has_revision(stores[0], max(writes) - QUOTA // value_bytes // 2))
    suite.check("history_causes_no_warning", not any("80 %" in store.log() for store in stores))
    suite.check("the_members_are_equal", not cluster.compare_stores(stores[0].endpoint))
    stop(*stores)
    pairs = pairs_of_backup(pathlib.Path(kept)) if kept else {}
    suite.check("a_scheduled_backup_is_right", pairs and is_a_former_state(pairs, writes), pairs)
    print(f"# {len(writes) * value_bytes // MIB} MiB written, {sum(counts)} compactions")


def one_member_has_less_room() -> None:
    large, small = Store(SCRATCH, "large"), Store(SCRATCH, "small", "--quota-backend-bytes", MIB)
    start_together([large, small])
    large.fill("app", 600, "v" * 1000)
    target = large.delete("app") - 1
    status, out = rollback(large, target)
    suite.check("a_rollback_through_another_member_causes_no_compaction",
                status == 0 and small.count() == 600 and small.size() > MIB
                and not cluster.wait_for(lambda: not has_revision(small, target), 1), out)
    suite.check("a_member_that_takes_no_writes_compacts_for_its_own_quota",
                overwrite(large, 2 * MIB) and cluster.wait_for(lambda: small.size() <= MIB)
                and LOGGED in small.log() and LOGGED not in large.log(), small.log())
    stop(large, small)


def mistakes_are_undone() -> None:
    store = Store(SCRATCH, "undone", "--quota-backend-bytes", 2 * MIB).start().wait_open()
    overwrite(store, 3 * MIB)
    store.fill("app", 1200, "v" * 1000)  # 60 % of the quota
    before = store.must("kv/range", key=text("app/"), range_end=text("app0"))["kvs"]
    deletion = store.delete("app")
    suite.check("small_writes_keep_a_mistaken_deletion",
                overwrite(store, MIB // 2) and has_revision(store, deletion - 1), store.log())
    # The last write may have passed the quota, and the keeper then still has to compact for it.
    assert cluster.wait_for(lambda: store.size() <= 2 * MIB), store.size()
    compactions = metric(store, COMPACTIONS)
    status, out = rollback(store, deletion - 1, "--until", deletion)
    suite.check("a_rollback_that_does_not_fit_fails", status == 1 and "store is full" in out, out)
    store.tenure("compact", deletion - 1)
    status, out = rollback(store, deletion - 1, "--until", deletion)
    suite.check("the_alarm_protects_the_values_to_restore",
                status == 1 and alarms(store) == ["NOSPACE"] and not overwrite(store, MIB)
                and has_revision(store, deletion - 1) and metric(store, COMPACTIONS) == compactions,
                out)
    stop(store)
    store.start("--quota-backend-bytes", 4 * MIB).wait_open().tenure("alarm", "disarm")
    status, out = rollback(store, deletion - 1, "--until", deletion)
    after = store.must("kv/range", key=text("app/"), range_end=text("app0"))["kvs"]
    suite.check("with_a_higher_quota_all_is_restored", status == 0 and
                [(one["key"], one["value"]) for one in after] ==
                [(one["key"], one["value"]) for one in before], out)

    store.tenure("quota", "set", "hot", "1MiB")
    suite.check("a_prefix_quota_causes_no_compaction",
                not overwrite(store, MIB) and has_revision(store, deletion - 1)
                and not alarms(store))
    stop(store)


def goes_on_after_the_alarm(name: str, store: Store) -> None:
    """The store is full of the history of one key, and has the alarm."""
    suite.check(f"the_alarm_of_{name}_stands_with_all_history",
                not overwrite(store, MIB) and alarms(store) and has_revision(store, 2), store.log())
    store.tenure("alarm", "disarm")
    suite.check(f"the_history_of_{name}_gives_way_after_it",
                overwrite(store, 2 * MIB) and not alarms(store) and not has_revision(store, 2),
                store.log())


def a_full_store_restarts() -> None:
    store = Store(SCRATCH, "full", "--quota-backend-bytes", MIB)
    store.start("--auto-compaction-retention", 0).wait_open()
    suite.check("a_retention_of_0_keeps_all_history", not overwrite(store, 2 * MIB))
    stop(store)
    store.start("--auto-compaction-retention", "1h").wait_open()
    goes_on_after_the_alarm("a_former_run", store)
    answers = (store.put(f"live/{i}", "v" * 20_000) for i in range(100))
    suite.check("only_live_keys_fill_it", not all("header" in answer for answer in answers)
                and metric(store, "tenure_store_required_bytes") > MIB - 21_000 and alarms(store))
    stop(store)


def a_full_etcd_is_taken_over() -> None:
    if not shutil.which("etcd"):
        suite.skip("a_full_etcd_is_taken_over", "no etcd here")
        return
    store = Store(SCRATCH, "etcd")

    def start(program: str) -> Store:
        return store.start_as_etcd(program, "a", "--quota-backend-bytes", MIB).wait_open()

    start("etcd")
    assert cluster.wait_for(lambda: not overwrite(store, MIB) and alarms(store)), store.log()
    stop(store)
    goes_on_after_the_alarm("etcd", start(cluster.TENURED))
    stop(store)


def main() -> None:
    many_clients_overwrite()
    one_member_has_less_room()
    mistakes_are_undone()
    a_full_store_restarts()
    a_full_etcd_is_taken_over()


cluster.play(main, suite, SCRATCH)
