#!/usr/bin/env python3
"""Backups of a program's groups, and clusters that begin with data (tenure/backup.h)."""
# needs: backup_member program_tenure
# timeout: 240
import base64
import hashlib
import itertools
import json
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from group_member import BALLAST, SCRATCH, Member, start, stop, three, tool  # noqa: E402

suite = tap.Suite()


def expect(name, answer, *parts):
    suite.check(name, all(part in str(answer) for part in parts), answer)


def equal(name, seen, wanted):
    suite.check(name, seen == wanted, f"{seen} instead of {wanted}")


def packed(slot, ballast=BALLAST):
    """A backup of files with the count 40."""
    member = Member()
    files = member.home / "files"
    files.mkdir()
    (files / "state").write_text(f"{slot} 40\n")
    (files / "ballast").write_bytes(ballast)
    member.do("pack", "backup", files, slot)
    member.stop()
    return member.home / "backup"


def saved_before_any_value():
    """The backup of a running machine whose files have the count 40, and no slot yet."""
    member = Member()
    (member.home / "state").write_text("0 40\n")
    (member.home / "ballast").write_bytes(BALLAST)
    member.restart()
    start([member])
    member.do("backup", 0, "backup", 30)
    member.stop()
    return member.home / "backup"


def counts_in(path):
    member = Member()
    member.do("restore", path)
    start([member])
    counts = member.counts()
    member.stop()
    return counts


def founding_from_files():
    """Only c has the files, and opens the group last. The other two would be a majority."""
    members = a, b, c = three()
    c.do("restore", saved_before_any_value())
    start(members, ())
    wait_for(a.all_vote, 4)
    a.do("open", 0)
    b.do("open", 0)
    expect("empty_members_found_no_empty_group", a.ask("read", 0, 3), "TIMEOUT")
    c.do("open", 0)
    equal("files_without_a_slot_reach_all", [m.counts()[0] for m in members], [40] * 3)
    suite.check("all_come_to_vote", wait_for(a.all_vote))
    expect("a_backup_ends_an_idle_export", c.ask("backup", 0, "early", 20), "OK")
    equal("a_backup_before_the_first_value_has_the_files", counts_in(c.home / "early")[0], 40)
    c.stop()
    members[2] = c = Member("c", *c.flags)
    start([c])
    suite.check("a_replaced_founder_gets_the_files", c.counts()[0] == 40 and c.has_ballast())
    assert wait_for(a.all_vote)
    return members


def under_load(a, b, c):
    a.do("load")
    taken = []
    for member in a, b, c:
        before, path = a.counts()[1], member.home / "loaded"
        if member is c:
            expect("the_command_saves_a_group", tool(
                "backup", "--group", "0", path, "--endpoints", c.endpoint()), "(0,", "at slot")
        else:
            member.do("backup", 0, path, 30)
        taken.append((before, path, a.counts()[1]))
    a.do("load")
    for number, (before, path, after) in enumerate(taken):
        in_files, in_data, _ = counts_in(path)
        suite.check(f"backup_{number}_under_load_is_of_one_recent_slot",
                    before <= in_data <= after and in_files - 40 - in_data in (0, 1),
                    (before, in_files, in_data, after))


def second_cluster(old):
    a = old[0]
    for member in old:
        member.do("open", 1)
    client = a.do("add", 1, 0)[0]
    old_slot = a.do("add", 1, 3, client, 1)[0]
    a.do("add", 0, 1)
    paths = [a.home / "0", a.home / "1"]
    for group, path in enumerate(paths):
        a.do("backup", group, path)
    saved, late_client, token = a.counts(), a.do("add", 1, 0)[0], a.token()
    a.do("add", 0, 1)
    a.do("backup", 0, "later")
    stop(old[1:])
    expect("a_backup_needs_a_quorum", a.ask("backup", 1, "none", 1), "TIMEOUT", "quorum")
    a.stop()

    members = a, b, c = three()
    shutil.copy(old[0].home / "state", b.home)
    b.restart()
    a.do("restore", *paths)
    b.do("restore", *reversed(paths))
    start(members, (0, 1))
    equal("all_have_the_backup_despite_newer_files_of_the_old_cluster",
          [m.counts(0)[:2] + m.counts(1)[2:] for m in members], [saved] * 3)
    equal("a_request_stays_executed", c.do("add", 1, 3, client, 1)[1], 1)
    suite.check("no_id_is_used_again", c.do("add", 1, 0)[0] != late_client)
    suite.check("no_slot_is_used_again", c.do("add", 1, 3, client, 1)[0] > old_slot + 10**9)
    assert wait_for(a.all_vote)
    suite.check("fencing_tokens_rise", b.token() > token)
    b.do("add", 0, 1)
    for member in members:
        member.restart()
    expect("a_restore_at_each_start_is_refused", a.ask("restore", "gone"), "NOT_EMPTY")
    start(members, (0, 1))
    equal("a_restart_keeps_later_values", [m.counts()[0] for m in members], [saved[0] + 1] * 3)
    a.stop()
    a = Member("a", *a.flags)
    a.do("restore", *paths)
    a.send("start")
    suite.check("a_wiped_member_that_restores_founds_no_second_cluster", wait_for(
        lambda: "move the restored one aside" in (a.home / "log").read_text()),
        (a.home / "log").read_text())
    a.process.kill()
    stop([b, c])


def with_witness():
    members = a, b, c = three(witness="c")
    path = packed(7000)
    expect("the_command_verifies", tool("backup", "--verify", path), "(0,", "slot 7000")
    expect("the_command_restores", tool("restore", path, "--data-dir", a.data), "(0,")
    start(members, ())
    b.do("open", 0, "a,b,c")
    a.do("open", 0, "a,b,c")
    suite.check("a_witness_comes_to_vote", wait_for(a.all_vote))
    expect("a_witness_has_no_backup", tool("backup", "--group", "0", c.home / "none",
                                           "--endpoints", c.endpoint()), "(1,")
    a.stop()
    b.counts()
    b.do("add", 0, 1)
    equal("files_of_a_former_log_outlive_the_founder", b.counts()[0], 41)
    stop([b, c])


def opened_first_elsewhere():
    """The members without data open the group at once, with a list that leaves c out."""
    members = a, b, c = three()
    a.do("restore", packed(5))
    for member in members:
        member.send("start")
    for member in b, c:
        member.send("open", 0, "a,b")
    assert [member.answer() for member in (a, b, b, c, c)] == ["OK"] * 5
    a.do("open", 0, "a,b")
    suite.check("no_member_founds_a_restored_group_anew",
                wait_for(lambda: c.ask("read", 0, 30).startswith("OK 40")), c.ask("read", 0, 30))
    stop(members)


def with_join():
    first, second = (f"127.0.0.1:{port}" for port in cluster.free_ports(2))
    a = Member("a", "--listen-peer", first)
    b = Member("b", "--listen-peer", second, "--join", first)
    a.do("restore", packed(5))
    put_in_place(b, 9)
    start([b, a], ())
    a.do("open", 0)
    expect("a_member_that_joins_refuses_other_files", b.ask("open", 0), "DAMAGED", "slot 9,")
    (b.home / "state").unlink()
    b.restart()
    start([b])
    equal("a_member_that_joins_gets_the_files", b.counts()[0], 40)
    stop([a, b])


def put_in_place(member, slot):
    """Files with the count 7."""
    (member.home / "state").write_text(f"{slot} 7\n")
    member.restart()


def files_in_place():
    """Files of another import, or of another cluster from the same backup."""
    path = packed(1)
    member = Member()
    put_in_place(member, 1)
    member.do("restore", path)
    start([member])
    equal("a_restore_replaces_other_files_of_the_same_slot", member.counts()[0], 40)
    member.stop()

    members = a, b, c = three()
    slots = 2**36 + 2, 2**36 + 2, 1
    for member, slot in zip(members, slots):
        put_in_place(member, slot)
    a.do("restore", path)
    b.do("restore", path)
    start(members, ())
    for member, slot in zip(members, slots):
        expect(f"files_in_place_are_refused_at_{member.name}", member.ask("open", 0),
               "DAMAGED", f"slot {slot},", "Move them aside")
    for member in members:
        (member.home / "state").unlink()
        member.restart()
    start(members)
    equal("without_them_all_get_the_backup", [m.counts()[0] for m in members], [40] * 3)
    stop(members)


def files_of_another_log():
    """The cluster's log has passed their slot, so it would be executed on top of them."""
    members = a, b, c = three()
    put_in_place(c, 3)
    start(members, ())
    for member in (a, b):
        member.do("open", 0)
    for _ in range(5):
        a.do("add", 0, 1)
    answer = c.ask("open", 0)
    expect("files_of_another_log_are_refused", answer, "DAMAGED", "slot 3,", "Move them aside")
    if not answer.startswith("OK"):
        (c.home / "state").unlink()
        c.restart()
        start([c])
    equal("the_members_do_not_differ", [m.counts()[0] for m in members], [5] * 3)
    stop(members)


def saved_without_files():
    """The backup of a running machine that has no value and no file yet."""
    member = Member()
    member.do("pin", 0)
    start([member])
    member.do("backup", 0, "backup", 30)
    member.stop()
    return member.home / "backup"


def saved_without_the_machine():
    """The backup of a program that had only machine 2."""
    member = Member()
    member.do("first", 2)
    start([member])
    member.do("add", 0, 2)
    member.do("backup", 0, "backup", 30)
    member.stop()
    return member.home / "backup"


def data_that_a_backup_does_not_replace():
    """Slot 9 is of the old cluster, and the other one of a cluster from an earlier restore."""
    backups = {"no_files": saved_without_files(), "no_machine": saved_without_the_machine()}
    for (kind, path), slot in itertools.product(backups.items(), (9, 2**36 + 9)):
        members = a, b, c = three()
        put_in_place(c, slot)
        for member in members:
            member.do("pin", 0)
        a.do("restore", path)
        c.do("restore", path)
        start(members, ())
        answers = [c.ask("open", 0) for _ in range(2)]
        suite.check(f"later_data_is_refused_each_time: {kind}, slot {slot}", all(
            answer.startswith("DAMAGED state machine 1 ") and "aside" in answer
            for answer in answers), answers)
        (c.home / "state").unlink()
        c.restart()
        c.do("pin", 0)
        start([c])
        a.do("open", 0)
        b.do("open", 0)
        equal(f"without_it_all_have_the_backup: {kind}, slot {slot}",
              [m.counts()[0] for m in members], [0] * 3)
        stop(members)

    member = Member()
    put_in_place(member, 9)
    member.do("first", 2)
    member.do("restore", backups["no_machine"])
    start([member])
    member.do("add", 0, 2)
    member.do("close", 0)
    member.do("first", 1)
    expect("a_machine_that_is_added_later_is_refused", member.ask("open", 0), "DAMAGED", "aside")
    put_in_place(member, 0)
    (member.home / "ballast").touch()
    start([member])
    member.do("add", 0, 1)
    member.do("backup", 0, "backup", 30)  # the machine stores its slot
    member.restart()
    start([member])
    equal("values_after_the_restore_are_accepted", member.counts()[0], 8)
    member.stop()


def directory_restored_by_0_4_0():
    """It has no mark of a restore. The cluster's log has passed the slot of the old data."""
    members = a, b, c = three()
    path = saved_without_files()
    put_in_place(c, 2**36 + 9)
    for member in members:
        member.do("restore", path)
        mark, = member.data.glob("*.checkpoint.*.00000000")
        mark.rmdir()
        member.do("pin", 0)
    start(members, ())
    for member in (a, b):
        member.do("open", 0)
    for _ in range(10):
        a.do("add", 0, 2)
    expect("later_data_is_refused_without_a_mark", c.ask("open", 0), "DAMAGED", "Move them aside")
    stop(members)


def bad_input():
    path, member = packed(5), Member()
    whole = path.read_bytes()
    suite.check("equal_files_give_equal_backups", packed(5).read_bytes() == whole)

    def flipped(at):
        return whole[:at] + bytes([whole[at] ^ 64]) + whole[at + 1:]

    def sealed(content):
        return content[:-32] + hashlib.sha256(content[:-32]).digest()

    inner = (512, 515, 600, 4612, 4640, 9000, 150_000)
    for name, contents in (("truncated", [whole[:at] for at in (0, 7, *inner, -32, -1)]),
                           ("damaged", [flipped(at) for at in (0, 17, 25, *inner, -2)]),
                           ("malformed", [sealed(flipped(at)) for at in inner])):
        errors = set()
        for content in contents:
            (member.home / "bad").write_bytes(content)
            errors.add(member.ask("restore", "bad").split()[0])
        equal(f"a_{name}_backup_leaves_nothing", (errors, list(member.data.glob("*"))),
              ({"DAMAGED"}, []))
    for at in 515, 600, 4612, 4640:
        (member.home / "bad").write_bytes(sealed(flipped(at)))
        expect(f"a_malformed_checkpoint_has_no_ids: {at}",
               tool("backup", "--verify", member.home / "bad"), "(1,", "ids can")
    (member.home / "nested" / "empty").mkdir(parents=True)
    (member.home / "store").write_bytes(sealed(b"tnbackup" + whole[8:]))
    expect("a_group_has_no_revision", tool("restore", path, "--data-dir", member.data,
                                           "--bump-revision", "1"), "(2,", "leave out")
    for words, *parts in ((["restore", path, path], "INVALID", "same group"),
                          (["restore", "store"], "INVALID", "key-value store"),
                          (["restore", "missing"], "NOT_FOUND", "missing"),
                          (["restore"], "INVALID", "1 to 1024"),
                          (["pack", "out", "nested", 1], "INVALID", "no regular file"),
                          (["pack", "out", "nested/empty", 1], "INVALID", "no files"),
                          (["pack", "nested/empty/out", "nested/empty", 1], "INVALID", "itself"),
                          (["pack", "out", path.parent / "files", 0], "INVALID", "the slot 1"),
                          (["pack", "out", "nested", 2**63], "INVALID", "covered")):
        expect(f"refused: {parts[1]}", member.ask(*words), *parts)
    start([member], (0, 2))
    expect("a_machine_must_save", member.ask("backup", 2, "out"), "NOT_FOUND", "can't save")
    expect("an_error_of_the_machine_is_reported", member.ask("backup", 0, "out"), "does not exist")
    member.stop()


def ids_of_a_backup():
    """Another group id would open an empty group, so the commands print the ids."""
    member = Member()
    member.do("restore", packed(1))
    start([member], (0, 1))
    for group, machines, text in (0, [1, 2], "machines 1, 2"), (1, [3], "machine 3"):
        path = member.home / f"{group}.backup"
        member.do("backup", group, path, 30)
        slot = int.from_bytes(path.read_bytes()[16:24], "little")
        for command in ["backup", "--verify"], ["restore", "--data-dir", member.home / "new"]:
            expect(f"{command[0]}_prints_the_ids_of_group_{group}", tool(*command, path), "(0,",
                   f"group {group} at slot {slot}, with state {text}")
            shutil.rmtree(member.home / "new", ignore_errors=True)
            shown = json.loads(tool(*command, path, "--json")[1])
            equal(f"{command[0]}_has_the_ids_of_group_{group}_in_json",
                  list(map(shown.get, ("group", "slot", "machines"))), [group, slot, machines])
    member.stop()
    expect("the_help_names_both_kinds", tool("backup", "--help"), "store, or a group")


def mistakes_in_an_import():
    files = packed(1).parent / "files"
    for name, covered, machine, *parts in (
            ("machine", 1, 9, "NOT_FOUND", "state machine 9", "not registered"),
            ("slot", 5, 1, "CONFLICT", "tn_backup_from_files()")):
        member = Member()
        member.do("pack", "backup", files, covered, machine)
        member.do("restore", "backup")
        member.do("start")
        expect(f"an_import_with_a_wrong_{name}_does_not_open", member.ask("open", 0), *parts)
        member.stop()
    (files / "state").rename(files / "other")
    member = Member()
    member.do("pack", "backup", files, 1)
    member.do("restore", "backup")
    member.do("start")
    expect("an_import_with_a_wrong_name_does_not_open", member.ask("open", 0), "their names")
    member.stop()
    expect("a_plain_file_needs_an_import", tool("backup", "--verify", files / "ballast"),
           "(1,", "tn_backup_from_files()")


def faults_in_a_founding(kind, failure):
    """Each write and each rename fails in turn. The restore is repeated, as at the next start."""
    path, wrong = packed(1), []
    for call in range(1, 100):
        member = Member()
        member.do("fault", kind, call)
        first = member.ask("restore", path).split(" ")[0]
        was_spared = first == "OK" and member.do("fault", kind, 0) != [0]
        member.restart()
        member.ask("restore", path)
        start([member])
        if first not in ("OK", failure) or not member.has_ballast():
            wrong.append((call, first))
        member.stop()
        if was_spared:
            break
    suite.check(f"a_founding_survives: {kind}", 10 < call < 99 and not wrong, (call, wrong))


def faults_in_a_backup():
    member = Member()
    member.do("restore", packed(1))
    for call in range(1, 100):
        member.do("start")
        member.do("fault", "kill", call)
        if member.ask("open", 0) == "OK":
            break
        member.restart()
    suite.check("a_load_survives_crashes", call > 2 and member.counts()[0] == 40)
    out, errors = member.home / "out", set()
    out.write_text("former")
    member.do("fault", "kill", 5)
    equal("a_crash_keeps_the_former_backup", (member.ask("backup", 0, out), out.read_text()),
          ("", "former"))
    member.restart()
    start([member])
    for call in range(1, 100):
        member.do("fault", "full", call)
        if (answer := member.ask("backup", 0, out)) == "OK":
            break
        errors.add((answer.split()[0], out.read_text(), len(list(member.home.glob("out*")))))
    equal("a_full_disk_keeps_the_former_backup", errors, {("DISK_FULL", "former", 1)})
    equal("the_next_backup_is_whole", counts_in(out)[0], 40)
    member.do("fault", "full", 0)
    member.stop()


def stalled_clients():
    member = Member("a", "--listen-client", f"127.0.0.1:{cluster.free_ports(1)[0]}")
    member.do("restore", packed(1, bytes(30 << 20)))
    start([member])
    expect("the_command_asks_for_the_group", tool(
        "backup", member.home / "none", "--endpoints", member.endpoint()), "(1,", "--group")

    def request():
        return member.request("POST", "/v1/groups/backup", group=0)

    def stall():
        return wait_for(lambda: (response := request()).status == 200 and response)

    response = stall()
    equal("values_go_on_during_a_backup",
          [member.ask("add", 0, machine).split()[0] for machine in (1, 2)], ["OK"] * 2)
    equal("its_files_stay_pinned", member.do("pinned"), [1])
    slow = member.home / "slow"
    slow.write_bytes(b"".join(base64.b64decode(json.loads(line)["blob"]) for line in response))
    equal("it_has_none_of_these_values", counts_in(slow)[:2], [40, 0])
    response = stall()
    equal("the_port_sends_one_at_a_time", request().status, 503)
    expect("a_second_backup_waits", member.ask("backup", 0, "out", 3), "TIMEOUT", "another backup")
    response.close()
    suite.check("a_client_that_leaves_unpins", wait_for(lambda: member.do("pinned") == [0]))
    response = stall()
    member.do("close", 0)
    expect("closing_the_group_ends_a_backup", response.read()[-200:], "has closed the group")
    equal("a_closed_group_has_no_backup", request().status, 404)
    member.do("open", 0)
    response = stall()
    member.stop()


def main():
    files_in_place()
    files_of_another_log()
    data_that_a_backup_does_not_replace()
    directory_restored_by_0_4_0()
    bad_input()
    ids_of_a_backup()
    mistakes_in_an_import()
    faults_in_a_founding("kill", "")
    faults_in_a_founding("full", "DISK_FULL")
    faults_in_a_backup()
    stalled_clients()
    members = founding_from_files()
    under_load(*members)
    second_cluster(members)
    with_witness()
    opened_first_elsewhere()
    with_join()


cluster.play(main, suite, SCRATCH)
