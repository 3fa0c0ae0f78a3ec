#!/usr/bin/env python3
"""Which nodes join a cluster on loopback that has neither a key nor certificates."""
import json
import pathlib
import shutil
import sys
import tempfile
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURE, TENURED, free_ports, last_object, play, run  # noqa: E402
from cluster import start, stop_all, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="admission-"))
NAMES = "abcdefwx"
PORTS = iter(free_ports(2 * len(NAMES)))
PEER = {name: f"127.0.0.1:{next(PORTS)}" for name in NAMES}
CLIENT = {name: f"127.0.0.1:{next(PORTS)}" for name in NAMES}
LIST = "--peers=" + ",".join(f"{name}={PEER[name]}" for name in "abc")
VALUE = "the-secret-value"
NOT_KNOWN = "is not a known member. Add it with: tenure members add"
suite = tap.Suite()
servers = {}


def launch(place: str, *flags: str, name: str = "") -> None:
    """Starts a node with the addresses and the directory of `place`."""
    with open(SCRATCH / f"{place}.log", "w", encoding="utf-8") as output:
        servers[place] = start(
            [TENURED, "--name", name or place, "--data-dir", place, "--lease=1s", "--bcrypt-cost=4",
             "--listen-client", CLIENT[place], "--listen-peer", PEER[place], *flags],
            cwd=SCRATCH, stdout=output, stderr=output)


def stop(place: str) -> None:
    servers[place].kill()
    servers[place].wait()


def wipe(place: str) -> None:
    stop(place)
    shutil.rmtree(SCRATCH / place, ignore_errors=True)


def log(place: str) -> str:
    return (SCRATCH / f"{place}.log").read_text()


def tool(words: str, at: str = "a") -> tuple[int, str, str]:
    return run([TENURE, *words.split(), "--endpoints", CLIENT[at]], cwd=SCRATCH)


def must(words: str) -> None:
    assert wait_for(lambda: tool(words)[0] == 0), (words, tool(words), log("a"))


def has_joined(place: str) -> bool:
    return f"; data directory {place}" in log(place)


def await_voters(names: str) -> None:
    def are_voters() -> bool:
        members = last_object(tool("members --json")[1]).get("members", [])
        return sorted(one["name"] for one in members
                      if one["connected"] and one["role"] == "voter") == sorted(names)
    assert wait_for(are_voters), (tool("members"), *map(log, names))


def expect_refusal(title: str, place: str, reason: str) -> None:
    """A member logs a refusal at once, and the newcomer only after some seconds."""
    def is_logged() -> bool:
        return any(reason in log(one) for one in ("a", "b", place))
    wait_for(lambda: is_logged() or has_joined(place))
    suite.check(title, is_logged() and not has_joined(place), log(place))


def expect_keys(title: str, place: str, login: str = "--user root:word") -> None:
    suite.check(title, wait_for(lambda: VALUE in tool(f"get /secret {login}", place)[1]),
                log(place))


def call_etcd(path: str, body: dict, token: str = "") -> dict:
    request = urllib.request.Request(f"http://{CLIENT['a']}/v3/{path}", json.dumps(body).encode(),
                                     {"Authorization": token} if token else {})
    with urllib.request.urlopen(request, timeout=30) as answer:
        return json.load(answer)


def member_add_of_etcd() -> None:
    token = call_etcd("auth/authenticate", {"name": "root", "password": "word"})["token"]
    call_etcd("cluster/member/add", {"peerURLs": [f"http://{PEER['f']}"], "isLearner": True}, token)
    launch("f", "--join", PEER["a"])
    suite.check("member_add_of_etcd_announces_it_too", wait_for(lambda: has_joined("f")), log("f"))
    must("members remove f --user root:word")
    wipe("f")


def newcomers() -> None:
    launch("d", "--follower", "--join", PEER["a"])
    expect_refusal("a_newcomer_is_refused", "d", f"d {NOT_KNOWN} d {PEER['d']}")
    must(f"members add d {PEER['d']} --user root:word")
    expect_keys("until_it_is_announced", "d")
    wipe("d")
    launch("x", "--join", PEER["a"], name="c")
    expect_refusal("the_name_of_a_running_member_is_refused", "x", "the new c does not answer at")
    wipe("x")
    launch("x", "--follower", "--join", PEER["a"], name="d")
    expect_refusal("so_is_that_of_a_lost_one_elsewhere", "x", "the new d does not answer at")
    wipe("x")
    must("members remove d --user root:word")


def witness() -> None:
    must(f"members add w {PEER['w']} --user root:word")
    launch("w", "--witness", "--join", PEER["a"])
    await_voters("abcw")
    launch("x", "--follower", "--join", PEER["w"])
    expect_refusal("a_witness_admits_no_newcomer", "x",
                   "w does not know whether authentication is off")
    must(f"members add x {PEER['x']} --user root:word")
    expect_keys("but_one_that_is_announced", "x")
    for name in "xw":
        must(f"members remove {name} --user root:word")
        wipe(name)


def members_that_come_back() -> None:
    wipe("c")
    launch("c", LIST)
    expect_keys("a_member_is_replaced_without_an_announcement", "c")
    await_voters("abc")
    must("members remove c --user root:word")
    wipe("c")
    launch("c", LIST)
    expect_refusal("the_list_does_not_admit_a_removed_member", "c", f"c {NOT_KNOWN}")
    must("backup saved --user root:word")
    must("auth disable --user root:word")
    expect_keys("without_authentication_it_joins", "c", login="")
    launch("e", "--follower", "--join", PEER["b"])
    expect_keys("and_so_does_a_newcomer", "e", login="")
    stop_all()


def restore_and_recovery() -> None:
    for name in "abc":
        shutil.rmtree(SCRATCH / name)
    for title, command in (("restore", "restore saved --name a --data-dir a"),
                           ("recovery", "recover a --yes")):
        status, _, error = run([TENURE, *command.split()], cwd=SCRATCH)
        assert status == 0, error
        for name in "abc":
            launch(name, LIST)
        for name in "bc":
            expect_keys(f"the_list_brings_{name}_back_after_a_{title}", name)
        launch("f", "--join", PEER["a"])
        expect_refusal(f"but_no_other_node_after_a_{title}", "f", f"f {NOT_KNOWN}")
        stop("a")
        for name in "bcf":
            wipe(name)


def main() -> None:
    for name in "abc":
        launch(name, LIST)
    await_voters("abc")
    for words in (f"put /secret {VALUE}", "user add root:word", "user grant root root"):
        must(words)
    stop("b")
    must("auth enable")
    launch("e", "--follower", "--join", PEER["b"])
    launch("b", LIST)
    expect_refusal("a_member_that_has_missed_auth_enable_refuses_a_newcomer", "e", f"e {NOT_KNOWN}")
    wipe("e")
    newcomers()
    member_add_of_etcd()
    witness()
    members_that_come_back()
    restore_and_recovery()


play(main, suite, SCRATCH)
