#!/usr/bin/env python3
"""tenure migrate: from an etcd, where one is installed, and from a tenured, into a tenured.
Into an etcd, only --keys-only copies."""
# packages: etcd
# timeout: 200
import base64
import json
import pathlib
import shutil
import sys
import tempfile
import threading
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import etcd_pair  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object, run  # noqa: E402

KEYS = 1203  # several answers of the API
TTL = 3000
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="migrate-"))
suite = tap.Suite()


def call(port, path, body):
    url = f"http://127.0.0.1:{port}/v3/{path}"
    request = urllib.request.Request(url, json.dumps(body).encode())
    with urllib.request.urlopen(request, timeout=30) as answer:
        return json.loads(answer.read())


def encode(data):
    return base64.b64encode(data).decode()


def put(port, key, value, lease=0):
    call(port, "kv/put", {"key": encode(key), "value": encode(value), "lease": lease})


def pairs(port):
    found = call(port, "kv/range", {"key": "AA==", "range_end": "AA=="}).get("kvs", [])
    return [(pair["key"], pair.get("value"), pair.get("lease")) for pair in found]


def exactly(port):
    """With all revisions, and the oldest state."""
    found = call(port, "kv/range", {"key": "AA==", "range_end": "AA=="})
    oldest = call(port, "kv/range", {"key": "AA==", "range_end": "AA==", "revision": 2})
    return found["header"]["revision"], found["kvs"], oldest["kvs"]


def left(port, lease):
    return int(call(port, "lease/timetolive", {"ID": lease}).get("TTL", 0))


def migrate(source, target, *flags):
    status, out, err = run([TENURE, "migrate", "--from", f"127.0.0.1:{source}", "--to",
                            f"127.0.0.1:{target}", "--json", *flags])
    return status, last_object(out), out + err


def start_target(*flags):
    """A tenured of its own, which can be used."""
    folder = tempfile.mkdtemp(prefix="target-", dir=SCRATCH)
    port = cluster.Cluster(1, scratch=folder).start_all(*flags).client_ports[0]
    assert cluster.wait_for(lambda: etcd_pair.is_ready(port)), "no target"
    return port


def start_etcd():
    port = etcd_pair.start_etcd(pathlib.Path(tempfile.mkdtemp(prefix="etcd-", dir=SCRATCH)))[0]
    assert cluster.wait_for(lambda: etcd_pair.is_ready(port)), "no etcd"
    return port


def fill(port):
    """Keys with any bytes, the longest value, empty ones, and leases with and without keys."""
    for first in range(0, KEYS, 100):
        call(port, "kv/txn", {"success": [
            {"request_put": {"key": encode(b"/n/%05d" % i), "value": encode(b"v" * (i % 50))}}
            for i in range(first, min(first + 100, KEYS))]})
    put(port, bytes(range(1, 256)), bytes(range(256)) * 4)
    put(port, b"/long", b"x" * (1500 << 10))
    for lease in (TTL, 777):
        call(port, "lease/grant", {"TTL": lease, "ID": lease})
    put(port, b"/leased", b"ends", TTL)


def check_copy(name, source):
    fill(source)
    target = start_target()
    left_before = left(source, TTL)
    status, result, said = migrate(source, target)
    suite.check(f"{name}: all_is_copied", status == 0 and result.get("equal") is True
                and result["copied"] == KEYS + 3 and result["leases"] == 2, said)
    suite.check(f"{name}: values_and_leases_are_equal", pairs(source) == pairs(target))
    suite.check(f"{name}: revisions_and_history_are_equal", result.get("exact") is True
                and exactly(source) == exactly(target), said)
    # The time stands still during the copy.
    times = [left(target, TTL), min(left_before + 1, TTL)]
    suite.check(f"{name}: leases_keep_their_time", 0 < times[0] <= times[1], times)
    status, result, said = migrate(source, target)
    suite.check(f"{name}: a_second_run_changes_nothing", status == 0 and result["copied"] == 0,
                said)
    put(target, b"/n/00007", b"new")
    before = pairs(target)
    status, result, said = migrate(source, target)
    suite.check(f"{name}: a_store_in_use_is_not_changed", status == 1 and result["differences"] == 1
                and pairs(target) == before, said)


def check_itself(source):
    """--to is the port of the source, too, if it is left out."""
    status, result, said = migrate(source, source)
    suite.check("a_store_is_not_copied_to_itself", status == 2
                and result.get("error") == "same_store", said)


def check_time(source):
    """What is left of a lease, and not what was granted, counts at the target. The lease outlasts
    the program: its end would change the source during a later copy."""
    call(source, "lease/grant", {"TTL": 5000, "ID": 500, "remaining_TTL": 900})
    put(source, b"/short", b"1", 500)
    target = start_target()
    migrate(source, target)
    suite.check("the_time_that_is_left_is_kept", 0 < left(target, 500) <= 900, left(target, 500))
    call(target, "lease/keepalive", {"ID": 500})
    suite.check("a_renewal_gives_the_whole_time", left(target, 500) > 4000, left(target, 500))


def check_resumed(name, source, target, *flags):
    """An interrupted run has left the marker, some keys, and one that the source has no more."""
    cluster_id = call(source, "kv/range", {"key": "AA=="})["header"]["cluster_id"]
    put(target, b"tenure-migration", cluster_id.encode())
    put(target, b"/n/00001", b"old")
    put(target, b"/gone", b"1")
    status, result, said = migrate(source, target, *flags)
    suite.check(f"{name}: an_interrupted_run_goes_on", status == 0
                and pairs(source) == pairs(target), said)
    suite.check(f"{name}: the_result_says_if_it_is_exact", result.get("exact") is (not flags), said)


def check_inexact(source, target):
    """The target is an etcd, which can't take the revisions."""
    status, result, said = migrate(source, target)
    suite.check("new_revisions_are_refused", status == 1 and result.get("error") == "inexact"
                and "--keys-only" in said and not pairs(target), said)


def check_refusals(source):
    other = start_target("--quota-backend-bytes", "1000000")
    status, result, said = migrate(source, other)
    suite.check("the_quota_bounds_the_parts", status == 1 and "space exceeded" in said
                and len(pairs(other)) == 1, said)
    put(other, b"tenure-migration", b"1")
    status, result, said = migrate(source, other)
    suite.check("keys_of_another_source_are_not_mixed", status == 1
                and result.get("error") == "other_source", said)


def check_busy(source):
    """Somebody writes to the source while it is copied."""
    target = start_target()
    is_over = threading.Event()

    def write():
        count = 0
        while not is_over.is_set():
            count += 1
            put(source, b"/busy", b"%d" % count)
    writer = threading.Thread(target=write)
    writer.start()
    status, result, said = migrate(source, target)
    is_over.set()
    writer.join()
    suite.check("a_change_of_the_source_is_told", status == 3 and result["changes"] > 0, said)
    status, result, said = migrate(source, target)
    suite.check("the_next_run_copies_the_rest", status == 0
                and exactly(source) == exactly(target), said)


def check_login(name, source):
    """A source that only lets users read."""
    for words in (["user", "add", "root:secret"], ["user", "grant", "root", "root"],
                  ["auth", "enable"]):
        run([TENURE, *words, "--endpoints", f"127.0.0.1:{source}"])
    target = start_target()
    status, _, said = migrate(source, target)
    suite.check(f"{name}: without_a_login_nothing_is_read",
                status == 1 and not pairs(target) and "give --from-user" in said, said)
    status, _, said = migrate(source, target, "--from-user", "root:secret")
    suite.check(f"{name}: a_user_may_copy", status == 0, said)
    get = [TENURE, "get", "/leased", "--endpoints", f"127.0.0.1:{target}"]
    suite.check(f"{name}: the_keys_stay_protected", run(get)[0] == 1
                and run([*get, "--user", "root:secret"])[1] == "ends")
    status, result, said = migrate(source, target, "--from-user", "root:secret")
    suite.check(f"{name}: the_same_command_compares_again", status == 0 and result["copied"] == 0,
                said)


def check_left_open(source, target):
    """The source needs a login, and the target can't take its users."""
    call(target, "kv/deleterange", {"key": "AA==", "range_end": "AA=="})
    status, result, said = migrate(source, target, "--from-user", "root:secret")
    suite.check("protected_keys_are_not_left_open", status == 1 and not pairs(target)
                and result.get("error") == "unprotected", said)


def main():
    source = start_target()
    check_copy("tenured", source)
    check_itself(source)
    check_time(source)
    check_resumed("tenured", source, start_target())
    check_refusals(source)
    check_busy(source)
    if shutil.which("etcd"):
        port, other = start_etcd(), start_etcd()
        check_copy("etcd", port)
        check_inexact(port, other)
        check_resumed("etcd", port, other, "--keys-only")
        check_login("etcd", port)
        check_left_open(port, other)
    else:
        suite.skip("etcd: all_is_copied", "no etcd here")
    check_login("tenured", source)
    status, _, err = run([TENURE, "migrate"])
    suite.check("without_a_source_it_is_wrong_usage", status == 2 and "--from" in err, err)
    cluster.stop_all()
    shutil.rmtree(SCRATCH)
    sys.exit(suite.finish())


main()
