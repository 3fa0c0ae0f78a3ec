#!/usr/bin/env python3
"""Writers without a pause, on disks of the advised size: the log waits for its checkpoints (K9)."""
# timeout: 600
# needs: tenured tenure bulk_member
import base64
import concurrent.futures
import http.client
import json
import pathlib
import re
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from three_hosts import DISK, NAMES, ThreeHosts  # noqa: E402

MIB = 1 << 20
CONTROLS = "/var/tmp"
SLOTS_PER_DISK = 9 * 64  # of bulk_member: so many values fill the disk that is advised for a group
KEYS, HISTORY = 24, 8  # values of 1 MiB

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=1)


def report():
    return [[(one, three.conditions(one), three.free_kib(one)) for one in NAMES], three.logs()]


def check(name, holds, seconds=cluster.PATIENCE):
    holds = wait_for(holds, seconds)
    suite.check(name, holds, "" if holds else report())


def must(holds):
    if not wait_for(holds):
        raise RuntimeError(report())


def resize_disks(mib):
    for name in NAMES:
        three.must(name, f"mount -o remount,size={mib}m {DISK}")
        three.hosts[name].path("tenured.log").write_text("")


def is_ready(name):
    return three.ask(name, "/readyz")[0] == 200


def had_no_trouble():
    trouble = "no space|would not fit|disk.* full|no checkpoint was made|has failed|not answered"
    return not any(re.search(trouble, three.log(name)) for name in NAMES)


def groups_at(name):
    return {one["group"]: one for one in three.get(name, "/v1/groups").get("groups", [])}


def executed(name):
    return sum(one["executed"] for one in groups_at(name).values())


def passes(name, slots):
    """Returns a test of whether the member executes so many further slots. Only a stall fails it,
    because the rate depends on the machine and on the sanitizers."""
    goal = executed(name) + slots

    def goes_on():
        while (before := executed(name)) < goal:
            if not wait_for(lambda: executed(name) > before):
                return False
        return True
    return goes_on


def catches_up(name):
    """Returns a test of whether the member follows the log. One loaded copy does not pass it."""
    def follows():
        goal = executed("a")
        return wait_for(lambda: executed(name) >= goal, 0.2) and is_ready(name)
    return follows


# ---- A program ----------------------------------------------------------------------------------

def control(names, file, exists):
    for name in names:
        three.must(name, f"{'touch' if exists else 'rm -f'} {CONTROLS}/{file}")


def start_program(name, groups):
    peers = ",".join(f"{one}=http://{one}:2380" for one in NAMES)
    three.members[name] = three.hosts[name].start(
        [cluster.BUILD / "tests/bulk_member", str(groups), CONTROLS, "--name", name, "--data-dir",
         f"{DISK}/data", "--lease", "2s", "--insecure", "--peers", peers, "--listen-client",
         "0.0.0.0:2379"], log="tenured.log")


def start_programs(groups):
    resize_disks(groups * 3 * (1 + 2))
    for name in NAMES:
        start_program(name, groups)
    must(three.await_health)


def leader_of(group):
    return (groups_at("a")[group].get("leader") or {}).get("name")


def move_leader(group, name):
    def leads():
        if leader_of(group) not in (name, None):
            three.tool(leader_of(group), "leader", "move", name, str(group))
        return leader_of(group) == name
    must(leads)


def waits(name):
    return "checkpoint_wait" in three.conditions(name)


def one_follower_waits():
    def is_no_fault():
        return (waits("c") and is_ready("c") and three.metric("c", "tenure_health") == 0
                and three.may_stop("a") == "abc" and "member_trouble" not in three.conditions("a"))

    control("c", "block", True)
    control("a", "write", True)
    check("K9_the_status_names_the_wait", lambda: (
        waits("c") and "note: new writes wait until a checkpoint" in three.tool("c", "status")[1]))
    check("K9_the_wait_is_no_fault", is_no_fault)
    check("K9_a_majority_goes_on_without_a_waiting_follower", passes("a", 5 * SLOTS_PER_DISK))
    check("K9_the_lag_is_no_fault_until_the_wait_is_long",
          lambda: is_no_fault() or "checkpoint_wait_long" in three.conditions("c"))
    control("c", "block", False)
    check("K9_a_slow_copy_ends_or_its_member_warns", lambda: (
        "can't catch up: the writes are faster" in three.log("c") or catches_up("c")()), 120)
    control("a", "write", False)
    check("K9_it_catches_up_when_the_writes_end", lambda: (
        catches_up("c")() and "outrun" not in three.conditions("c")), 120)


def the_leader_waits():
    for name in NAMES:
        must(catches_up(name))
    store = max(groups_at("a"))
    move_leader(store, "a")
    move_leader(1, "a")
    job = three.hosts["b"].start(
        ["env", "TENURE_ENDPOINTS=127.0.0.1:2379", TENURE, "lock", "--durable", "--ttl", "10s",
         "job", "--", "sh", "-c", f"touch {CONTROLS}/locked; exec sleep 300"], log="job.log")
    must(three.hosts["b"].path(f"{CONTROLS}/locked").exists)
    control("a", "block", True)
    control("b", "write", True)
    must(lambda: waits("a"))
    check("K9_a_majority_goes_on_without_its_waiting_leader", passes("b", 2 * SLOTS_PER_DISK))
    check("K9_the_leader_names_the_cause", lambda: (
        "has given way because its log waits for a checkpoint" in three.log("a")))
    control("a", "probe", True)
    check("K9_a_caller_learns_of_the_wait_and_of_no_lost_majority", lambda: (
        "cause TN_ERROR_TIMEOUT: the time limit passed while this member waited for a checkpoint"
        in three.log("a") and "cannot be reached" not in three.log("a")))
    control("bc", "block", True)
    must(lambda: waits("b") or waits("c"))
    check("K9_a_long_wait_is_a_warning", lambda: (
        "checkpoint_wait_long" in three.conditions("a") and "waited for over 30 s" in three.log("a")
        and three.metric("a", "tenure_health") == 1), 2 * cluster.PATIENCE)
    suite.check("K9_a_durable_lock_outlasts_the_wait_and_a_change_of_the_leader",
                job.poll() is None, three.hosts["b"].path("job.log").read_text())
    check("K9_another_member_leads_and_all_stay_ready", lambda: (
        {leader_of(1), leader_of(store)} <= {"b", "c"} and all(map(is_ready, NAMES))))
    job.terminate()
    control(NAMES, "block", False)
    check("K9_writes_go_on_after_the_checkpoint", passes("b", 2 * SLOTS_PER_DISK))


def one_group():
    start_programs(1)
    move_leader(1, "a")
    one_follower_waits()
    the_leader_waits()
    suite.check("K9_no_write_has_failed_and_no_disk_was_full", had_no_trouble(), report())
    control("b", "write", False)
    three.wipe()


def many_groups():
    start_programs(16)
    for group in range(1, 17):  # the end of a leader would leave outcomes unknown
        move_leader(group, "ab"[group % 2])
    control("a", "write", True)
    check("K9_16_groups_write_their_disks_twice", passes("a", 2 * 16 * SLOTS_PER_DISK))
    three.kill("c")
    must(passes("a", 4 * SLOTS_PER_DISK))
    start_program("c", 16)
    check("K9_a_member_with_16_groups_returns_beside_the_writer", catches_up("c"), 120)
    control("a", "write", False)
    suite.check("K9_16_groups_never_fill_the_advised_disk", had_no_trouble(), report())
    three.wipe()


# ---- The key-value store ------------------------------------------------------------------------

def rewrite_keys(stop):
    value = base64.b64encode(bytes(MIB))
    connection = http.client.HTTPConnection(three.hosts["a"].address, 2379, timeout=60)
    count = 0
    while not stop.is_set():
        key = base64.b64encode(b"%d" % (count % KEYS))
        connection.request("POST", "/v3/kv/put", b'{"key": "%s", "value": "%s"}' % (key, value))
        answer = json.load(connection.getresponse())
        count += 1
        if count % HISTORY == 0:
            three.ask("a", "/v3/kv/compaction", {"revision": answer["header"]["revision"]})
        if "header" not in answer:
            return answer
    return None


def the_store():
    advised = 3 * (KEYS + HISTORY) + 192
    resize_disks(advised)
    for name in NAMES:
        three.start(name, "--election-timeout", "3000")
    must(three.await_health)
    three.lead("a")
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(rewrite_keys, stop)
        try:
            check("K9_a_client_writes_the_disk_twice", passes("a", 2 * advised))
            three.kill("c")
            must(passes("a", advised))
            three.start("c", "--election-timeout", "3000")
            check("K9_a_server_returns_beside_the_client", catches_up("c"), 120)
        finally:
            stop.set()
    suite.check("K9_the_store_never_fills_the_advised_disk",
                writer.result() is None and had_no_trouble(), [writer.result(), report()])


def main():
    one_group()
    many_groups()
    the_store()


cluster.play(main, suite, tempfile.mkdtemp(prefix="checkpoint-wait-"))
