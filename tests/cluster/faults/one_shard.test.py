#!/usr/bin/env python3
"""One group of a program halts, loses its quorum or crashes the process. The others go on."""
# needs: backup_member program_tenure
import base64
import json
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from group_member import BALLAST, SCRATCH, Member, start, stop, three, tool  # noqa: E402

BAD_VALUE = b'fee "9" \\ \x1b[2J\n\0\x9b'
suite = tap.Suite()


def equal(name, seen, wanted):
    suite.check(name, seen == wanted, f"{seen} instead of {wanted}")


def becomes(name, look, wanted):
    suite.check(name, wait_for(lambda: look() == wanted), f"{look()} instead of {wanted}")


def ends(name, outcome, status, *parts):
    suite.check(name, outcome[0] == status and all(part in outcome[1] for part in parts), outcome)


def health(members):
    """Each member's answer to /readyz, and its conditions that are about a halt."""
    def halts(member):
        metrics = member.request("GET", "/metrics").read().decode()
        return re.findall(r'^tenure_health_condition\{name="(\w*halted)"\} 1', metrics, re.M)
    return [(member.request("GET", "/readyz").status, *halts(member)) for member in members]


def may_stop(observer):
    members = json.load(observer.request("GET", "/v1/members"))["members"]
    return "".join(sorted(one["name"] for one in members if one["may_stop"]))


def restart(member, *traps):
    member.restart()
    for trap in traps:
        member.do("trap", *trap)
    start([member], (0, 1))


def backup(member, *words):
    return tool("backup", "--endpoints", member.endpoint(), *words)


def restored_counts(path):
    member = Member()
    member.do("restore", *sorted(path.glob("*.backup")))
    start([member], (0, 1))
    member.counts(1)
    counts = member.counts(0)
    member.stop()
    return counts


def three_with_values():
    members = three()
    for member in members:
        (member.home / "ballast").write_bytes(BALLAST)
        (member.home / "state").write_text("0 0\n")
    start(members, (0, 1))
    for group, machine in (0, 1), (0, 2), (0, 2), (1, 3), (1, 3), (1, 3):
        members[0].do("add", group, machine)
    for member in members:
        member.counts(0)
        member.counts(1)
    becomes("all members are ready", lambda: health(members), [(200,)] * 3)
    return members


def halt(members, group, machine, proposer):
    for member in members:
        member.do("trap", group, "halt")
    proposer.ask("bad", group, machine)


# ---- A bad command ----

def backups_of_halted_groups(a):
    folder = SCRATCH / "halted"
    ends("a plain backup of a halted group names --serializable",
         backup(a, "--group", "0", folder), 1, "--serializable")
    ends("--serializable saves halted groups, and warns",
         backup(a, "--all-groups", "--serializable", folder), 0, "2 groups", "may lack the latest")
    equal("the backup has the states before the bad values", restored_counts(folder), [1, 2, 3])
    ends("--serializable replaces no folder",
         backup(a, "--all-groups", "--serializable", folder), 1, "replaces no")
    ends("nor a file", backup(a, "--group", "1", "--serializable", folder / "group-1.backup"), 1,
         "replaces no")


def bad_commands():
    a, b, c = members = three_with_values()
    halt(members, 0, 1, a)
    becomes("a group that has halted at all members leaves them ready", lambda: health(members),
            [(200, "group_halted")] * 3)
    becomes("each of them may stop", lambda: may_stop(a), "abc")
    c.process.kill()
    becomes("but only one at a time", lambda: may_stop(a), "")
    equal("the others stay ready meanwhile", health([a, b]), [(200, "group_halted")] * 2)
    restart(c, (0, "halt"))
    becomes("a restart changes neither", lambda: (health(members), may_stop(a)),
            ([(200, "group_halted")] * 3, "abc"))

    halt(members, 1, 3, a)
    becomes("a member that serves no group is not ready", lambda: health(members),
            [(503, "halted")] * 3)
    backups_of_halted_groups(a)

    restart(c, (1, "halt"))
    becomes("a member is not ready if another one executes its halted group",
            lambda: health(members), [(503, "halted"), (503, "halted"), (200, "group_halted")])
    becomes("the last member that executes a group may not stop, and the others may",
            lambda: may_stop(a), "ab")
    restart(c)
    becomes("nor may a sound member beside two halted ones", lambda: may_stop(c), "ab")
    stop(members)


# ---- A lost quorum ----

def lost_quorum():
    a, b, c = three_with_values()
    a.do("open", 2, "b,c")
    assert wait_for(lambda: a.ask("read", 2, 1).startswith("NOT_IN_GROUP"))
    ends("a member outside of a group saves no empty state",
         backup(a, "--group", "2", "--serializable", SCRATCH / "outside"), 1, "nothing was saved")
    assert tool("groups", "dissolve", "2", "--yes", "--endpoints", a.endpoint())[0] == 0
    b.process.kill()
    c.process.kill()
    folder = SCRATCH / "survivor"
    for words in ["--all-groups"], ["--group", "0"]:
        status, text = backup(a, *words, "--timeout", "1s", folder)
        suite.check(f"without a quorum, {words[0]} fails and names --serializable",
                    status != 0 and "--serializable" in text, text)
    ends("--serializable saves the survivor's groups",
         backup(a, "--all-groups", "--serializable", "--json", folder), 0, '"may_be_stale"')
    equal("the backup has their states", restored_counts(folder), [1, 2, 3])
    restart(a)  # it executes only what it had recorded as committed
    own = [int(count) for count in a.ask("read", 0, 1).split()[1:]]
    ends("also after its restart",
         backup(a, "--all-groups", "--serializable", SCRATCH / "restarted"), 0, "2 groups")
    equal("that backup has what it has executed", restored_counts(SCRATCH / "restarted"), own)
    a.stop()

    found = json.loads(cluster.run([cluster.TENURE, "recover", a.data, "--json"])[1])
    total = sum(group["slot"] for group in found["groups"])
    equal("recover has the sum of the log indexes", found.get("slots_sum"), total)
    ends("and says to choose by it", tool("recover", a.data, "--yes"), 0,
         f"Sum of these log indexes: {total}\n", "the highest sum")


# ---- A crash loop ----

def crash_warnings(member):
    return re.findall(r"group (\d+): the last run of this process ended .* log index (\d+)",
                      (member.home / "log").read_text())


def crash_loop():
    member = Member()
    start([member], (1, 2))
    member.do("add", 2, 4)
    slot = member.do("add", 1, 3)[0] + 1
    member.do("trap", 1, "crash")
    equal("the bad value ends the process", member.ask("bad", 1, 3), "")
    member.restart()
    start([member], (2, 1))
    equal("the next start names its group and slot", crash_warnings(member), [("1", str(slot))])
    member.counts(1)
    member.stop()
    member.launch()
    start([member], (2, 1))
    member.stop()
    equal("a start after a clean stop names none", len(crash_warnings(member)), 1)

    dump = ["log", "dump", member.data, "--group", "1", "--from", str(slot)]
    text = tool(*dump, "--values")[1]
    suite.check("--values shows the bytes as printable ASCII",
                r'machine 3: "fee \"9\" \\ \x1b[2J\x0a\x00\x9b"' + "\n" in text
                and re.fullmatch(r"[ -~\n]*", text), text)
    records = [json.loads(line) for line in tool(*dump, "--values", "--json")[1].splitlines()]
    equal("--json has them in base64",
          {(entry["machine"], base64.b64decode(entry["data"])) for record in records
           for entry in record["entries"] if entry["slot"] == slot}, {(3, BAD_VALUE)})
    suite.check("a plain dump shows no value", "fee" not in tool(*dump)[1])


def main():
    crash_loop()
    lost_quorum()
    bad_commands()


cluster.play(main, suite, SCRATCH)
