#!/usr/bin/env python3
"""Obstacles and cancelling as programs get them, and the way out of a lost group."""
# needs: tenure_shared bin/tenured bin/tenure
# build: plain
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, run, wait_for  # noqa: E402

LIBRARIES = str(cluster.BUILD / "lib")
if os.environ.get("LD_LIBRARY_PATH") != LIBRARIES:  # it is read when a process starts
    os.execve(sys.executable, [sys.executable, __file__],
              {**os.environ, "LD_LIBRARY_PATH": LIBRARIES})

from python_uses import failure_of  # noqa: E402
import tenure.node  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="obstacles-python-"))
CLIENT, *ports = (f"127.0.0.1:{port}" for port in cluster.free_ports(5))
PEERS = dict(zip("abcd", ports))
suite = tap.Suite()
nodes, groups = {}, {}


class Counter:
    def __init__(self):
        self.count = 0

    def execute(self, _value):
        self.count += 1
        return str(self.count)


def start(name, **flags):
    nodes[name] = tenure.node.Node(name=name, listen_peer=PEERS[name], data_dir=SCRATCH / name,
                                   lease="1s", log_level="error", admission_wait=PATIENCE, **flags)


def tool(*words):
    status, out, err = run([TENURE, *words, "--endpoints", CLIENT])
    return f"{status}\n{out}{err}"


def name_of(obstacle):
    return obstacle and obstacle.name


def names(members):
    return "".join(one.name for one in members)


def a_lone_learner_is_no_warning(a):
    start("b", join=PEERS["a"])
    suite.check("it_waits_for_a_third_member",
                wait_for(lambda: "b" in names(a.members()) and
                         name_of(a.member_obstacle("b")) == "third_member"), tool("members"))
    status = tool("status")
    suite.check("status_shows_that", status.startswith("0\n") and "warning: the prom" not in status
                and "change: the promotion of b waits: b does not vote before a third" in status,
                status)
    error = failure_of(a.remove_member, "a")
    suite.check("a_refused_removal_has_a_reason",
                error.code == "TN_ERROR_LAST_VOTER" and "a is the last voter" in str(error), error)
    start("c", join=PEERS["a"])
    suite.check("then_all_vote",
                wait_for(lambda: [one.role for one in a.members()] == ["voter"] * 3) and
                a.member_obstacle("b") is None, tool("members"))


def an_addition_is_cancelled(a):
    a.add_member("d", PEERS["d"], PATIENCE)
    wait_for(lambda: name_of(a.member_obstacle("d")) != "under_way")
    obstacle = a.member_obstacle("d")
    suite.check("an_announced_member_is_awaited",
                obstacle[:3] == ("not_connected", None, "d") and obstacle.needs_operator and
                obstacle.remedy.endswith("tenure members remove d"), obstacle)
    error = failure_of(a.add_member, "x", PEERS["d"])
    suite.check("a_refused_addition_has_a_reason", "this name or address" in str(error), error)
    a.cancel_member("d", PATIENCE)
    suite.check("it_leaves", all(one.leaving for one in a.members() if one.name == "d"))
    error = failure_of(a.cancel_member, "d")
    suite.check("that_can_not_be_cancelled",
                "too late" in str(error) or error.code == "TN_ERROR_NOT_FOUND", error)
    suite.check("no_such_member", failure_of(a.member_obstacle, "x").code == "TN_ERROR_NOT_FOUND")


def a_replacement_is_cancelled(a):
    groups.update({name: nodes[name].group(Counter(), 7, members="a,b") for name in "ab"})
    groups["a"].propose(b"", PATIENCE)
    failure_of(lambda: a.change_group(7, add="c", remove="b", timeout=1))
    suite.check("the_group_waits_for_the_program",
                wait_for(lambda: (a.group_obstacle(7) or ())[:3] == ("closed", 7, "c")),
                a.group_obstacle(7))
    error = failure_of(lambda: a.change_group(7, add="c", remove="b", timeout=0.5))
    suite.check("a_time_out_names_the_obstacle",
                error.code == "TN_ERROR_TIMEOUT" and "not open at c" in str(error), error)
    a.cancel_group(7, PATIENCE)
    suite.check("the_group_is_as_before",
                wait_for(lambda: a.group_obstacle(7) is None) and
                names(a.group_members(7).members) == "ab" and
                groups["b"].propose(b"", PATIENCE) == b"2", tool("groups"))
    suite.check("no_such_group", failure_of(a.group_obstacle, 9).code == "TN_ERROR_NOT_FOUND")


def a_lost_group_is_dissolved(a):
    nodes.pop("b").close()
    suite.check("it_has_no_quorum",
                wait_for(lambda: (a.group_obstacle(7) or ())[:3] == ("no_quorum", 7, "b")) and
                not a.group_members(7).is_settled, a.group_obstacle(7))
    suite.check("the_tool_shows_the_way_out",
                all(text in tool("groups", "7") for text in (" no quorum ", "groups recover 7"))
                and "warning: group 7 has no quorum without b" in tool("status"), tool("status"))
    suite.check("the_survivor_owns_its_lease", wait_for(lambda: a.group_members(7).leader == "a"))
    said = tool("groups", "dissolve", "7", "--yes")
    suite.check("it_is_dissolved_while_it_is_open", said.startswith("0\n"), said)
    error = failure_of(groups["a"].propose, b"")
    suite.check("the_program_is_told", error.code == "TN_ERROR_NOT_IN_GROUP" and
                a.group_members(7).members == [] and a.group_obstacle(7) is None, error)
    suite.check("it_leads_no_more", wait_for(lambda: not groups["a"].leads()))
    suite.check("the_warnings_about_it_end",
                wait_for(lambda: "group 7" not in tool("status") and
                         "no leader" not in tool("status")), tool("status"))
    groups["a"].close()
    a.delete_group(7)
    suite.check("it_is_founded_anew",
                a.group(Counter(), 7, members="a").propose(b"", PATIENCE) == b"1")


def main():
    run([TENURE, "init", "--name", "a", "--data-dir", str(SCRATCH / "a")])
    start("a", listen_client=CLIENT)
    a_lone_learner_is_no_warning(nodes["a"])
    an_addition_is_cancelled(nodes["a"])
    a_replacement_is_cancelled(nodes["a"])
    a_lost_group_is_dissolved(nodes["a"])
    for node in nodes.values():
        node.close()


cluster.play(main, suite, SCRATCH)
