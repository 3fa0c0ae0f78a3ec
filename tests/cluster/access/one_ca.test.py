#!/usr/bin/env python3
"""One CA for members and clients: a client's certificate does not join, and members still do.

Each node has a loopback address of its own, and a certificate for just that host and its name.
"""
import os
import pathlib
import shutil
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURE, TENURED, free_ports, last_object, play, run  # noqa: E402
from cluster import start, stop_all, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="one-ca-"))
PEER, CLIENT, MOVED = free_ports(3)
HOSTS = {name: f"127.0.0.{i + 2}" for i, name in enumerate(("a", "b", "c", "w", "f", "backup"))}
REFUSAL = "names no known member"
WARNING = "one CA signs members and clients"
KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
suite = tap.Suite()
servers = {}


def openssl(words):
    status, _, error = run(["openssl", *words.split()], cwd=SCRATCH)
    assert status == 0, error


def issue(file, name, signer, more):
    by = f"-CA {signer}.pem -CAkey {signer}.key" if signer else ""
    openssl(f"req -x509 {KEY} -subj /CN={name} -days 99 -keyout {file}.key -out {file}.pem "
            f"{by} {more}")


def certify(name, signer="ca"):
    hosts = f"-addext subjectAltName=IP:{HOSTS[name]}" if name not in ("root", "backup") else ""
    issue(f"{name}-{signer}", name, signer, f"-addext basicConstraints=CA:false {hosts}")


def concatenate(name, *parts):
    (SCRATCH / f"{name}.pem").write_text("".join((SCRATCH / f"{part}.pem").read_text()
                                                 for part in parts))


def address(name):
    return f"{HOSTS[name]}:{PEER}"


def log(name):
    return (SCRATCH / f"{name}.log").read_text()


def launch(name, *flags, peer_ca="ca", signer="ca", client_ca="ca"):
    """`backup` has only a client's certificate, so it serves its own clients without TLS."""
    tls = [f"--peer-ca={peer_ca}.pem", f"--peer-cert={name}-{signer}.pem",
           f"--peer-key={name}-{signer}.key"]
    if name != "backup":
        tls += [f"--client-ca={client_ca}.pem", f"--client-cert={name}-ca.pem",
                f"--client-key={name}-ca.key"]
    if "--listen-peer" not in flags:
        flags = ("--listen-peer", address(name), *flags)
    with open(SCRATCH / f"{name}.log", "w") as output:
        servers[name] = start([TENURED, "--name", name, "--data-dir", f"data/{name}", "--lease=1s",
                               "--bcrypt-cost=4", "--listen-client", f"{HOSTS[name]}:{CLIENT}",
                               *tls, *flags], cwd=SCRATCH, stdout=output, stderr=output)


def stop(name):
    servers[name].terminate()
    servers[name].wait(30)


def wipe(name):
    stop(name)
    shutil.rmtree(SCRATCH / "data" / name, ignore_errors=True)


def tool(words, at="a", user="root"):
    return run([TENURE, *words.split(), "--endpoints", f"https://{HOSTS[at]}:{CLIENT}", "--ca",
                "ca.pem", "--cert", f"{user}-ca.pem", "--key", f"{user}-ca.key"], cwd=SCRATCH)


def must(words):
    assert wait_for(lambda: tool(words)[0] == 0), (words, tool(words), log("a"))


def members(at="a"):
    return last_object(tool("members --json", at)[1]).get("members", [])


def expect_members(title, names, at="a"):
    def are_connected():
        return sorted(one["name"] if one["connected"] else "?"
                      for one in members(at)) == sorted(names)
    suite.check(title, wait_for(are_connected), (members(at), *map(log, names)))


def expect_refusal(title, name, at="a"):
    wait_for(lambda: REFUSAL in log(name) or name in [one["name"] for one in members()])
    suite.check(title, "tenure members add NAME" in log(name)
                and name not in [one["name"] for one in members()], (log(name), log(at)))


def found(*flags, **files):
    stop_all()
    shutil.rmtree(SCRATCH / "data", ignore_errors=True)
    (SCRATCH / "data").mkdir()
    launch("a", "--bootstrap", *flags, **files)


def enable_rbac():
    for words in ("user add root:word", "user grant root root", "auth enable"):
        must(words)


def only_known_nodes_join():
    join = ("--join", address("a"))
    found()
    must("put /secret value")
    launch("b", *join)
    expect_members("without_restricted_rights_a_node_joins_unannounced", "ab")
    suite.check("the_start_warns_of_the_one_ca", WARNING in log("a"), log("a"))
    enable_rbac()
    launch("backup", "--follower", *join)
    expect_refusal("with_rbac_a_client_does_not_join", "backup")
    suite.check("the_member_logs_the_refusal", f"of backup {REFUSAL}" in log("a"), log("a"))
    wipe("backup")
    suite.check("a_client_can_not_announce_itself",
                tool(f"members add backup {address('backup')}", user="backup")[0] == 1)
    suite.check("a_bad_address_is_refused", "HOST:PORT" in tool("members add c 127.0.0.1:x")[2])
    suite.check("a_taken_name_is_refused", "has this name" in tool("members add b 127.0.0.1:1")[2])
    launch("c", *join)
    expect_refusal("a_new_member_waits_for_its_announcement", "c")
    must(f"members add c {address('c')}")
    expect_members("an_announced_member_joins", "abc")
    assert wait_for(lambda: [(one["role"], one["may_stop"]) for one in members()] ==
                    [("voter", True)] * 3), members()

    stop("b")
    must(f"members add w {address('w')}")
    launch("w", "--witness", *join)
    must(f"members add f {address('f')}")
    launch("f", "--follower", *join)
    assert wait_for(lambda: {"w", "f"} <= {one["name"] for one in members() if one["connected"]})
    for name in "acw":
        stop(name)
    launch("b")
    wait_for(lambda: REFUSAL in log("b") or "member f" in log("b"))
    suite.check("no_roster_is_adopted_from_an_unknown_certificate",
                "add it to --join of b" in log("b") and "member f" not in log("b"), log("b"))
    stop("b")
    launch("b", "--join", address("f"))
    suite.check("join_makes_it_known", wait_for(lambda: "member f" in log("b")), log("b"))
    stop("b")
    launch("a")
    launch("w", "--witness")
    launch("c", "--listen-peer", f"{HOSTS['c']}:{MOVED}")
    launch("b")
    expect_members("a_member_that_was_down_meets_new_and_moved_ones", "abcwf", at="b")
    expect_members("the_witness_meets_all", "abcwf", at="w")
    launch("backup", "--follower", "--join", address("w"))
    expect_refusal("a_client_does_not_join_at_the_witness", "backup", at="w")
    wipe("backup")

    wipe("b")
    launch("b", *join)
    expect_members("a_member_is_replaced_without_an_announcement", "abcwf", at="b")
    stop("f")
    must("members remove f")
    launch("f", "--follower")
    suite.check("a_removed_member_learns_that_and_stops",
                wait_for(lambda: servers["f"].poll() == 3), log("f"))


def a_list_founds_a_cluster():
    stop_all()
    shutil.rmtree(SCRATCH / "data")
    (SCRATCH / "data").mkdir()
    flags = ("--require-login", "--peers", f"a={address('a')},b={address('b')}")
    launch("a", *flags)
    launch("backup", "--join", address("a"))
    suite.check("a_starting_node_refuses_a_client", wait_for(lambda: REFUSAL in log("backup")),
                log("backup"))
    launch("b", *flags)
    enable_rbac()
    expect_members("a_list_founds_a_cluster", "ab")


def other_settings():
    join = ("--join", address("a"))
    (SCRATCH / "rights.json").write_text('{"root": {"locks": [""], "operate": true}}')
    found("--permissions=rights.json")
    must("alarm list")  # the store is open
    launch("backup", *join)
    expect_refusal("with_a_permission_file_a_client_does_not_join", "backup")
    reserved = run(["curl", "-sSf", "--cacert", "ca.pem", "--cert", "root-ca.pem", "--key",
                    "root-ca.key", f"https://{HOSTS['a']}:{CLIENT}/v3/cluster/member/add", "-d",
                    f'{{"peerURLs": ["https://{address("c")}"], "isLearner": true}}'], cwd=SCRATCH)
    assert reserved[0] == 0, reserved
    launch("c", *join)
    expect_members("a_member_joins_that_etcd_s_api_has_announced", "ac")

    (SCRATCH / "cluster.key").write_text(os.urandom(16).hex())
    (SCRATCH / "cluster.key").chmod(0o600)
    for title, flags, files in (("a_key", ["--cluster-key-file=cluster.key"], {}),
                                ("two_cas", [], {"peer_ca": "peers", "signer": "peers"})):
        found("--require-login", *flags, **files)
        enable_rbac()
        launch("b", *join, *flags, **files)
        expect_members(f"with_{title}_a_node_joins_unannounced", "ab")
        suite.check(f"with_{title}_there_is_no_warning", WARNING not in log("a"), log("a"))


def cas_are_compared_by_their_keys():
    issue("left", "left", "peers", "")
    issue("right", "right", "peers", "")
    openssl("req -x509 -key ca.key -subj /CN=renamed -out renamed.pem")
    concatenate("bundle", "peers", "ca")
    for title, peer_ca, client_ca, is_shared in (
            ("a_bundle", "bundle", "ca", True), ("one_key", "renamed", "ca", True),
            ("a_root_for_members", "peers", "left", True),
            ("a_root_for_clients", "left", "peers", True),
            ("two_intermediates", "left", "right", False)):
        found(peer_ca=peer_ca, client_ca=client_ca)
        assert wait_for(lambda: "ready" in log("a")), log("a")
        suite.check(f"{title}_counts_as_{'one_ca' if is_shared else 'two_cas'}",
                    (WARNING in log("a")) == is_shared, log("a"))


def main():
    for name in ("ca", "peers"):
        issue(name, name, None, "")
    for name in ("root", *HOSTS):
        certify(name)
    for name in "ab":
        certify(name, "peers")
    only_known_nodes_join()
    a_list_founds_a_cluster()
    other_settings()
    cas_are_compared_by_their_keys()


play(main, suite, SCRATCH)
