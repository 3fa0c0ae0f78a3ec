#!/usr/bin/env python3
"""Members with libtenure-node and with libtenure form one cluster, and open each other's data
directories. A key-value store outlasts a run without the server."""
# stdbuf loads a library before that of the sanitizer.
# build: plain
# needs: node_counter example_counter example_scheduler bin/tenured bin/tenure
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="node-library-"))
SMALL, WHOLE = cluster.BUILD / "tests/node_counter", cluster.BUILD / "bin/examples/counter"
WARNING = "the cluster has a key-value store, but this member neither replicates it"
A, B, C, D, E, CLIENTS = (f"127.0.0.1:{port}" for port in cluster.free_ports(6))
suite = tap.Suite()


def start(name, program, *flags):
    with open(SCRATCH / f"{name}.log", "w") as log:
        return cluster.start(["stdbuf", "-oL", program, "--name", name, "--cluster=counter",
                              "--lease=1s", *flags], cwd=SCRATCH, stdout=log, stderr=log)


def log_of(name):
    return (SCRATCH / f"{name}.log").read_text()


def stop(*processes):
    for process in processes:
        process.terminate()
    for process in processes:
        assert process.wait(cluster.PATIENCE) == 0, process.args


def totals(name):
    return [int(one) for one in re.findall(r"done, total (\d+)", log_of(name))]


def tool(*words):
    assert cluster.wait_for(
        lambda: cluster.run([cluster.TENURE, "status", "--endpoints", CLIENTS])[0] == 0)
    return cluster.run([cluster.TENURE, *words, "--endpoints", CLIENTS, "--timeout=20s"])


def count_together():
    highest = 0
    for title, programs in (("both_libraries_share_a_log", (SMALL, WHOLE)),
                            ("they_open_each_other_s_directory", (WHOLE, SMALL))):
        flags = ["--peers", f"a={A},b={B}", *([] if highest else ["--bootstrap"])]
        members = [start(name, program, *flags) for name, program in zip("ab", programs)]
        counts = cluster.wait_for(lambda: totals("a") and totals("b"))
        stop(*members)
        seen = totals("a") + totals("b")
        suite.check(title, counts and len(set(seen)) == len(seen) and min(seen) > highest,
                    log_of("a") + log_of("b"))
        highest = max(seen)


def keep_the_store():
    server = start("alone", cluster.TENURED, "--listen-client", CLIENTS)
    assert tool("put", "key", "kept")[0] == 0, log_of("alone")
    stop(server)
    counter = start("alone", SMALL)
    suite.check("it_opens_the_directory_of_a_server", cluster.wait_for(lambda: totals("alone")),
                log_of("alone"))
    stop(counter)
    server = start("alone", cluster.TENURED, "--listen-client", CLIENTS)
    suite.check("the_store_is_still_there", "kept" in tool("get", "key")[1], log_of("alone"))
    stop(server)


def run_beside_servers():
    flags = ("--peers", f"x={A},y={B},z={C}", "--bootstrap")
    start("x", cluster.TENURED, "--listen-client", CLIENTS, *flags)
    second = start("y", cluster.TENURED, "--listen-client=127.0.0.1:0", *flags)
    start("z", SMALL, *flags)
    done = tool("put", "key", "value")
    suite.check("a_majority_of_servers_has_a_store", done[0] == 0, done)
    cluster.wait_for(lambda: WARNING in log_of("z"))
    stop(second)
    suite.check("the_member_without_it_warns_once", log_of("z").count(WARNING) == 1, log_of("z"))


def operate_programs():
    """Three programs without a client port, and one follower after the other with such a port."""
    flags = ("--peers", f"p={A},q={B},r={C}", "--bootstrap")
    programs = {name: start(name, SMALL, *flags) for name in "pqr"}
    suite.check("each_log_names_the_leader_of_a_program_s_group", cluster.wait_for(
        lambda: all(re.search(r"member [pqr] leads group 0", log_of(name)) for name in "pqr")),
        log_of("p"))
    follower = ("--follower", "--listen-client", CLIENTS, "--join", f"{A},{B}", "--listen-peer")
    server = start("server", cluster.TENURED, *follower, D)
    assert cluster.wait_for(lambda: tool("members")[1].count(" connected ") == 4), log_of("server")
    programs.pop("r").kill()
    status, _, said = cluster.run([cluster.TENURE, "members", "remove", "r", "--within=10s",
                                   "--timeout=10s", "--endpoints", CLIENTS])
    *earlier, last = said.splitlines()
    suite.check("a_refusal_is_shown_once_while_the_removal_is_tried_again",
                sum("programs without a store" in line for line in earlier) == 1, said)
    suite.check("the_last_message_has_the_refusal",
                status != 0 and "programs without a store" in last, said)
    stop(server)
    copy = start("copy", WHOLE, *follower, E)
    assert cluster.wait_for(lambda: " leads" in tool("leader")[1]), log_of("copy")
    shown = tool("status")[1]
    suite.check("the_status_of_a_program_denies_no_leader", "leader none" not in shown, shown)
    done = tool("members", "remove", "r")
    suite.check("a_copy_of_the_program_removes_the_member", done[0] == 0, done)
    stop(copy, *programs.values())


def main():
    absent = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("wz", cluster.free_ports(2)))
    waiter = start("w", cluster.BUILD / "bin/examples/scheduler", "--peers", absent,
                   "--log-level=warning")
    count_together()
    keep_the_store()
    operate_programs()
    run_beside_servers()
    suite.check("a_long_wait_for_the_other_members_becomes_a_warning",
                cluster.wait_for(lambda: "not started yet" in log_of("w"), 60), log_of("w"))
    stop(waiter)


cluster.play(main, suite, SCRATCH)
