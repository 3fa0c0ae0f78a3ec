#!/usr/bin/env python3
"""Starts after an operator's mistakes, and the health that members report to each other."""
import json
import pathlib
import shutil
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402

suite = tap.Suite()
folder = pathlib.Path(tempfile.mkdtemp(prefix="starts-"))
NAMES = ("a", "b", "c")
PEER = dict(zip(NAMES, cluster.free_ports(3)))
CLIENT = dict(zip(NAMES, cluster.free_ports(3)))
LARGE = "x" * 100000
# A delay of half the shortest lease time makes a member slow, and then no other one may stop.
LEASE_TIMES = ["--lease", "4s", "--election-timeout", "4000"]
running = {}


def start(name, *flags):
    """Each member has two addresses. It advertises a third one, where it does not listen."""
    own = [f"127.0.0.{host}:{PEER[name]}" for host in (9, 1, 2)]
    with open(folder / f"{name}.log", "w", encoding="utf-8") as file:
        running[name] = cluster.start(
            [TENURED, "--name", name, "--data-dir", str(folder / name), *LEASE_TIMES,
             "--listen-client", f"127.0.0.1:{CLIENT[name]}", "--listen-peer", ",".join(own[1:]),
             "--advertise-peer", ",".join(own[1:] + own[:1]),
             "--join", ",".join(f"127.0.0.2:{port}" for port in PEER.values()), *flags],
            stderr=file)
    return running[name]


def stop(name):
    running[name].terminate()
    running[name].wait(cluster.PATIENCE)


def log(name):
    return (folder / f"{name}.log").read_text()


def tenure(name, *words):
    return run([TENURE, *words, "--endpoints", f"127.0.0.1:{CLIENT[name]}", "--timeout", "3s"])


def ask(name, path, body=None):
    """The status and the text of an answer; 0 without one."""
    data = None if body is None else json.dumps(body).encode()
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{CLIENT[name]}{path}", data, 5) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()
    except OSError:
        return 0, "{}"


def members(name):
    listed = last_object(tenure(name, "members", "--json")[1]).get("members", [])
    return {member["name"]: member for member in listed}


def peer_urls():
    listed = json.loads(ask("a", "/v3/cluster/member/list", {})[1])
    return [member["peerURLs"] for member in listed.get("members", [])]


def is_whole():
    return all([member["may_stop"] for member in members(name).values()] == [True] * 3
               for name in NAMES)


def init(name):
    return run([TENURE, "init", "--name", name, "--data-dir", str(folder / name)])[0]


def test_founding():
    init("a")
    for name in NAMES:
        (folder / name).mkdir(exist_ok=True)
        (folder / name / "config").write_text("a file of the distribution\n")
        start(name)
    suite.check("files_of_others_do_not_keep_a_member_from_joining", wait_for(is_whole), log("b"))
    suite.check("a_key_is_written", wait_for(lambda: tenure("a", "put", "key", "kept")[0] == 0))
    wanted = [f"http://127.0.0.{host}:{PEER['b']}" for host in (1, 2, 9)]
    suite.check("the_member_list_has_all_peer_urls", wait_for(lambda: wanted in peer_urls()))
    status, text = ask("a", "/v3/cluster/member/add",
                       {"peerURLs": ["http://127.0.0.8:1", wanted[1]]})
    suite.check("no_address_is_given_twice", status != 200 and "already exists" in text, text)


def test_new_addresses():
    """No peer can dial a member whose address has changed, and the founder has the lowest id."""
    for name, port in zip("ab", cluster.free_ports(2)):
        stop(name)
        PEER[name] = port
        start(name)
        suite.check(f"{name}_is_found_at_a_new_address", wait_for(lambda: is_whole() and all(
            f":{port}" in members(other).get(name, {}).get("address", "") for other in NAMES)),
            log(name))
        suite.check(f"{name}_replicates_from_there", tenure(name, "put", name, LARGE)[0] == 0
                    and all(LARGE in tenure(other, "get", name)[1] for other in NAMES), log(name))


def test_address_of_another_member():
    PEER["d"], CLIENT["d"] = cluster.free_ports(2)
    stop("c")
    start("c", "--advertise-peer", f"127.0.0.1:{PEER['c']}")
    wait_for(lambda: is_whole() and [f"http://127.0.0.1:{PEER['c']}"] in peer_urls())
    start("d", "--advertise-peer", f"127.0.0.1:{PEER['c']}")
    suite.check("a_newcomer_with_the_address_of_a_member_is_refused",
                wait_for(lambda: "runs at this address" in log("d")) and "d" not in members("a"),
                log("d"))
    stop("d")
    del PEER["d"]


def test_founder_set_up_again():
    stop("a")
    shutil.rmtree(folder / "a")
    init("a")
    suite.check("a_second_init_does_not_serve", start("a").wait(cluster.PATIENCE) == 1
                and "would be a second cluster" in log("a"), log("a"))
    suite.check("the_refusal_also_names_setup", "setup --first" in log("a"), log("a"))
    shutil.rmtree(folder / "a")
    start("a")
    early = wait_for(lambda: "learner" in ask("a", "/v3/kv/range", {"key": "a2V5"})[1])
    suite.check("the_replacement_refuses_reads_while_it_does_not_vote", early, log("a"))
    status, out, err = run([TENURE, "get", "key", "--endpoints",
                            f"127.0.0.1:{CLIENT['a']},127.0.0.1:{CLIENT['b']}"])
    suite.check("the_tool_asks_the_next_endpoint", status == 0 and "kept" in out, err)
    wait_for(lambda: ask("a", "/v3/kv/range", {"key": "a2V5"})[0] == 200)
    # The check `vote` also covers the log of members, which changes its voters separately (G2).
    status, text = ask("a", "/readyz/non_learner")
    suite.check("its_first_read_shows_that_it_votes_in_the_store", status == 200, text + log("a"))
    suite.check("the_cluster_is_whole_again", wait_for(is_whole), log("a"))


def test_health():
    stop("c")
    shutil.copytree(folder / "c", folder / "c.old")
    backups = folder / "backups"
    # c keeps its last address. A move changes the roster, and meanwhile no member may stop.
    start("c", "--advertise-peer", f"127.0.0.1:{PEER['c']}",
          "--backup-to", str(backups), "--backup-every", "1s")
    waits = wait_for(lambda: (seen := members("a"))["c"].get("troubles") and seen)
    suite.check("no_other_member_may_stop_during_a_restart_wait",
                waits and not waits["b"]["may_stop"] and waits["c"]["may_stop"], waits)
    wait_for(is_whole)
    backups.rename(folder / "backups.gone")
    backups.write_text("no folder\n")
    suite.check("failing_backups_are_a_warning_at_all_members", wait_for(
        lambda: "warning: c fails to write its backups" in tenure("a", "status")[1]
        and "warning: the last scheduled backup" in tenure("c", "status")[1]), log("c"))
    suite.check("the_metrics_have_the_same_verdict",
                wait_for(lambda: "c fails to write" in tenure("b", "status")[1]) and
                all("\ntenure_health 1\n" in ask(name, "/metrics")[1] for name in NAMES))
    suite.check("a_warning_fails_no_probe_and_keeps_no_member",
                all(ask(name, "/readyz")[0] == 200 for name in NAMES) and wait_for(is_whole))


def test_old_copy():
    stop("c")
    shutil.rmtree(folder / "c")
    start("c")
    wait_for(lambda: members("a").get("c", {}).get("node", 0) > 4 and is_whole())
    stop("c")
    shutil.rmtree(folder / "c")
    (folder / "c.old").rename(folder / "c")
    suite.check("an_old_copy_of_a_replaced_member_ends_with_the_reason",
                start("c").wait(cluster.PATIENCE) == 3 and "has left" in log("c"), log("c"))


def test_restore_beside_the_cluster():
    tenure("a", "backup", str(folder / "saved"))
    shutil.rmtree(folder / "c")
    run([TENURE, "restore", str(folder / "saved"), "--name", "c", "--data-dir", str(folder / "c")])
    start("c")
    suite.check("a_restored_member_waits_beside_the_former_ones",
                wait_for(lambda: "would be a second cluster" in ask("c", "/health")[1]), log("c"))
    stop("a")
    stop("b")
    suite.check("it_serves_when_they_have_stopped",
                wait_for(lambda: "kept" in tenure("c", "get", "key")[1]), log("c"))
    stop("c")


def test_two_directories():
    config = folder / "etcd.yml"
    config.write_text(f"name: c\ndata-dir: {folder / 'c'}\n")
    status, _, err = run([TENURED, "--config-file", str(config)],
                         env=cluster.environment(ETCD_DATA_DIR=str(folder / "default")))
    suite.check("a_variable_does_not_hide_the_data", status == 2 and "ETCD_DATA_DIR" in err
                and not (folder / "default").exists(), err)
    status, _, err = run([TENURED, "--name", "c", "--data-dir", str(folder)])
    suite.check("the_parent_of_a_data_directory_is_refused",
                status == 1 and "but its folder" in err, err)


def start_in_image(name, *flags, **variables):
    """Returns the exit status, or None if the server serves, and its log."""
    port = cluster.free_ports(1)[0]
    variables = {"TENURED_DATA_DIR": str(folder / "anonymous"), **variables}
    with open(folder / f"{name}.log", "w") as output:
        server = cluster.start([TENURED, "--listen-client", f"127.0.0.1:{port}", *flags],
                               env=cluster.environment(**variables), stdout=output, stderr=output)
    wait_for(lambda: server.poll() is not None
             or run([TENURE, "put", "key", name, "--endpoints", f"127.0.0.1:{port}"])[0] == 0)
    status = server.poll()
    server.terminate()
    server.wait(cluster.PATIENCE)
    return status, log(name)


def test_directory_of_the_image():
    volume, config = folder / "volume", folder / "image.yml"
    config.write_text(f"data-dir: {volume}\n")
    for way, flags, variables in (("variable", [], {"ETCD_DATA_DIR": str(volume)}),
                                  ("file", ["--config-file", str(config)], {})):
        status, said = start_in_image(way, *flags, **variables)
        suite.check(f"the_image_does_not_override_the_empty_directory_of_a_{way}",
                    status == 2 and f"set TENURED_DATA_DIR={volume}" in said
                    and not (folder / "anonymous").exists(), said)
    status, said = start_in_image("remedy", ETCD_DATA_DIR=f"{volume}/",
                                  TENURED_DATA_DIR=str(volume))
    suite.check("the_remedy_starts_it", status is None and "container image" not in said, said)
    status, said = start_in_image("flag", "--data-dir", str(folder / "of-flag"),
                                  ETCD_DATA_DIR=str(folder / "empty"))
    suite.check("a_flag_overrides_both", status is None and "container image" not in said, said)
    status, said = start_in_image("used", ETCD_DATA_DIR=str(folder / "empty"),
                                  TENURED_DATA_DIR=str(volume))
    suite.check("data_in_the_directory_of_the_image_is_served_with_a_warning",
                status is None and f"this member's data is in {volume}" in said, said)


def main():
    test_founding()
    test_new_addresses()
    test_address_of_another_member()
    test_founder_set_up_again()
    test_health()
    test_old_copy()
    test_restore_beside_the_cluster()
    test_two_directories()
    test_directory_of_the_image()


cluster.play(main, suite, folder)
