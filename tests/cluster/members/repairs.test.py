#!/usr/bin/env python3
"""A repair of a group never makes things worse, and `tenure groups recover --all`."""
# needs: tenure_shared program_tenure
# build: plain
import base64
import json
import pathlib
import re
import shutil
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from repair_cluster import Members  # noqa: E402

hosts.enter_own_mounts()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="repairs-"))
PLACES = ["abc", "de", "cd", "cde", "ad"]
suite = tap.Suite()


def equal(name, seen, wanted):
    suite.check(name, seen == wanted, f"{seen} instead of {wanted}")


def ends(name, outcome, status, *parts):
    suite.check(name, outcome[0] == status and all(part in outcome[2] for part in parts), outcome)


def saved(members):
    return sorted(file.name for file in members.folder.glob("*.before-*"))


def uploads(members):
    return [file.name for file in members.data("a").iterdir()
            if re.search(r"\.checkpoint\.[nsu][0-9a-f]{8}$", file.name)]


def post(members, path, **body):
    request = urllib.request.Request(f"http://{members.endpoints['a']}/v1/groups/{path}",
                                     json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=cluster.PATIENCE) as answer:
        return json.load(answer)


def upload(members, state_id):
    """Sends good.backup to a, as a command does that is interrupted after its last byte. Each
    repetition of that command begins with the first part, and must find the backup stored."""
    whole = (members.folder / "good.backup").read_bytes()
    state = whole[whole.index(b"tncheckp") - 4:]
    request = {"group": 0, "founding": 0, "state": state_id}
    offset = 0

    def is_stored():
        nonlocal offset
        begin = offset if offset < len(state) else 0
        blob = base64.b64encode(state[begin:begin + 45000]).decode()
        answer = post(members, "upload", **request, offset=begin, blob=blob)
        assert answer["stored"] or answer["offset"] >= offset, f"it has begun anew: {answer}"
        offset = answer["offset"]
        return answer["stored"]

    assert wait_for(is_stored)
    return request


def refusals(members):
    restore = "tenure groups restore 0 good.backup --yes"
    ends("a name must be a member's", members.tool(f"{restore} --members a,x"), 1, '"x"',
         "nothing was changed")
    ends("and must not come twice", members.tool(f"{restore} --members a,b,a"), 2, "twice")
    ends("a file must exist", members.tool("tenure groups restore 0 none.backup"), 1,
         "No such file")
    (SCRATCH / "read-only").mkdir()
    hosts.must(["mount", "-t", "tmpfs", "-o", "ro", "none", str(SCRATCH / "read-only")])
    outcome = members.tool(f"tenure groups restore 0 {members.folder}/good.backup --yes",
                           folder=SCRATCH / "read-only")
    hosts.must(["umount", str(SCRATCH / "read-only")])
    ends("a state that cannot be saved is not given up", outcome, 1, "nothing was changed",
         "--no-backup")
    equal("these refusals have saved, uploaded and ended nothing",
          (saved(members), uploads(members), members.must("a", "read", 0)),
          ([], [], {"early": 1, "precious": 1}))
    upload(members, 3)
    request = upload(members, 5)
    equal("an upload replaces an earlier one", uploads(members), ["00010000.checkpoint.s00000005"])
    assert wait_for(lambda: post(members, "upload", **request, discard=True)["discarded"])
    equal("a discarded upload is removed", uploads(members), [])


def wrong_file(members):
    status, out, said = members.tool(
        "tenure groups restore 0 unknown.backup --members a,b --yes --within 5s")
    suite.check("an error after the end names the end, the member, and the way back",
                status != 0 and "Later writes are not in it" in out and re.search(
                    "group 0 has ended, and its repair is stuck at [ab]: "
                    ".*is lost, restore a backup.*run: tenure .* --members a,b,c$", said, re.M),
                said)
    files = saved(members)
    outcome = members.tool(re.search("^ +(tenure groups restore .*)", out, re.M)[1], "yes\n")
    equal("the printed command brings back the state and the members",
          (outcome[0], members.placed()[0], [members.must(name, "read", 0) for name in "abc"]),
          (0, "abc", [{"early": 1, "precious": 1, "last": 1}] * 3))
    equal("it has not tried to save the state that no member has loaded",
          (len(files), saved(members), uploads(members)), (1, files, []))


def second_restore(members):
    restore = "tenure groups restore 0 good.backup --yes"
    status, out, said = members.tool(f"{restore} --json --no-backup --members a,b")
    repair = cluster.last_object(out).get("repair", {})
    equal("--json has the fewer copies, and --no-backup saves nothing",
          (status, repair.get("fewer_copies"), repair.get("copies"), len(saved(members))),
          (0, True, 2, 1))
    members.must("a", "add", 0, "later")
    ends("a restore that has ended is not reported as done again", members.tool(restore), 1,
         "--again")
    members.ask("c", "set_closed", 0)
    assert wait_for(lambda: members.ask("c", "read", 0) is None)
    members.tool("tenure groups add 0 c --within 1s")
    ends("nor is it during a later change", members.tool(restore), 1, "has ended already")
    members.ask("c", "set_closed")
    assert members.tool("tenure groups add 0 c")[0] == 0


def second_restore_onto_one_member(members):
    restore = "tenure groups restore 0 good.backup --members a --no-backup --yes"
    assert members.tool(f"{restore} --again")[0] == 0
    members.must("a", "add", 0, "later")
    members.ask("a", "set_closed", 0)
    assert wait_for(lambda: members.groups()[0]["state"] == "not_open")
    ends("nor is it while its only member has closed the group",
         members.tool(f"{restore} --within 1s"), 1, "has ended already")
    members.ask("a", "set_closed")
    for name in "bc":
        assert members.tool(f"tenure groups add 0 {name}")[0] == 0


def short_disk(members):
    """The group has 2 MiB, and its source needs twice as much for a recovery."""
    def resize(size):
        hosts.must(["mount", "-o", f"remount,size={size}", str(SCRATCH / "a")])

    def free_bytes():
        url = f"http://{members.endpoints['a']}/v1/groups/copy?group=4"
        with urllib.request.urlopen(url) as answer:
            return json.load(answer)["free_bytes"]

    resize(shutil.disk_usage(SCRATCH / "a").used + (4 << 20))
    assert wait_for(lambda: free_bytes() <= 4 << 20)
    ends("a source without space is refused",
         members.tool("tenure groups recover 4 --yes --timeout 2s"), 1,
         "nothing was changed: a needs")
    equal("before the group ends", members.placed()[4], "ad")
    resize(1 << 30)


def failing_save(members):
    members.ask("a", "save_as", "")
    ends("a repair that is stuck at save() has the machine's reason",
         members.tool("tenure groups recover 4 --members a,b --no-backup --yes"), 1,
         "stuck at a: state machine 1 could not save its state: ", "the archive is offline")
    ends("a change of that group names the repair", members.tool("tenure groups add 4 b"), 1,
         "a recovery or a restore of it is not finished")
    members.ask("a", "save_as", "1")


def all_groups(members):
    """Group 1 has no survivor. Group 2 gets a member whose program keeps it closed. The repair of
    group 4 is interrupted before."""
    recover = "tenure groups recover --all"
    ends("--all needs a group without a quorum", members.tool(f"{recover} --yes"), 1, "no group")
    ends("it takes no members", members.tool(f"{recover} --members a"), 2, "--members")
    members.ask("b", "set_closed", 2)
    members.lose("de")
    assert wait_for(lambda: members.without_quorum() == [1, 2, 3, 4]), members.groups()
    short_disk(members)
    ends("the plan names a new member that is away",
         members.tool("tenure groups recover 4 --members a,e"), 1, "\ne is not connected, so")
    status, out, said = members.tool(f"{recover} --json")
    equal("its plan keeps the copies, on the members with the fewest",
          (status, [(one["group"], one["members"]) for one in cluster.last_object(out)["repair"]]),
          (1, [(2, "b,c"), (3, "a,b,c"), (4, "a,b")]))
    failing_save(members)
    files = saved(members)
    outcome = members.tool(f"{recover} --within 10s", "yes\n")
    ends("it goes on past the groups that fail", outcome, 1, "group 1: nothing was changed",
         "group 2 has ended, and its repair is stuck at b", "groups are recovered",
         "in this folder.\n")
    equal("after one question and a backup of each group that had not ended",
          (outcome[2].count("Type yes"), len(saved(members)) - len(files)), (1, 2))
    equal("the other groups have their states", [members.must("b", "read", one) for one in (3, 4)],
          [{"early": 1}] * 2)
    assert members.tool("tenure groups dissolve 1 --yes")[0] == 0
    ends("a repetition waits for the interrupted group", members.tool(f"{recover} --within 1s"), 1,
         "stuck at b")
    members.ask("b", "set_closed")
    equal("which is then finished", members.must("b", "read", 2), {"early": 1})


def repair_groups():
    members = Members(SCRATCH, PLACES, 2 << 20)
    for number, place in enumerate(PLACES):
        members.must(place[0], "add", number, "early")
        for name in place:
            members.must(name, "read", number)
    assert members.tool("tenure backup --group 0 good.backup")[0] == 0
    members.must("a", "add", 0, "precious")
    refusals(members)
    members.ask("a", "save_as", "2")
    assert members.tool(f"tenure backup --group 0 unknown.backup "
                        f"--endpoints {members.endpoints['a']}")[0] == 0
    members.ask("a", "save_as", "1")
    members.must("a", "add", 0, "last")  # so the next checkpoint has the known format
    wrong_file(members)
    second_restore(members)
    second_restore_onto_one_member(members)
    all_groups(members)


def main():
    (SCRATCH / "a").mkdir()
    hosts.must(["mount", "-t", "tmpfs", "-o", "size=1g", "none", str(SCRATCH / "a")])
    try:
        repair_groups()
    finally:
        cluster.stop_all()
        hosts.must(["umount", str(SCRATCH / "a")])


cluster.play(main, suite, SCRATCH)
