#!/usr/bin/env python3
"""tenure backup --all-groups, and the restore of its folder or of several files."""
# needs: shard_member program_tenure tests/wall_clock.so
# packages: strace
# timeout: 400
import fcntl
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from shard_member import ShardMember  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="all-groups-"))
FEW_FILES = ["sh", "-c", 'ulimit -n 1024 && exec "$@"', "sh"]
LIST = "groups.sha256"
serial = itertools.count()
suite = tap.Suite()


def new_path(name="saved"):
    """A name in an empty folder."""
    (folder := SCRATCH / str(next(serial))).mkdir()
    return folder / name


def start(name, *flags, data=None, **variables):
    """`data` is an existing data directory, which has the member's name."""
    member = ShardMember((data or new_path()).parent, name, *flags, before=FEW_FILES)
    assert data in (None, member.directory), data
    return member.start(env=cluster.environment(**variables))


def alone(groups, *flags, **variables):
    member = start("a", *flags, **variables)
    member.do("open", groups)
    member.do("add", groups)
    return member


def tool(*words, before=FEW_FILES):
    status, said, complaint = cluster.run([*before, cluster.TENURE, *words], 200, cwd=SCRATCH)
    return status, said + complaint


def save(path, *members, more=(), before=FEW_FILES):
    return tool("backup", "--all-groups", path, "--endpoints",
                ",".join(member.endpoint for member in members), *more, before=before)


def expect(name, result, status, *parts):
    suite.check(name, result[0] == status and all(part in result[1] for part in parts), result)


def equal(name, seen, wanted):
    suite.check(name, seen == wanted, f"{seen} instead of {wanted}")


def contents(folder):
    return {file.name: file.read_bytes() for file in folder.glob("*")}


def neighbours(folder):
    return sorted(os.listdir(folder.parent))


def read_backup(path: pathlib.Path) -> dict[str, bytes] | bytes:
    return contents(path) if path.is_dir() else path.read_bytes()


def kept_beside(path: pathlib.Path) -> list[dict[str, bytes] | bytes]:
    return [read_backup(one) for one in sorted(path.parent.glob(f"{path.name}.*"))]


def placed_groups():
    """Group 0 is on all, 1 only on a, 2 only on b, and 3 is dissolved. w is a witness."""
    ports = cluster.free_ports(4)
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abw", ports))
    a, b, w = (start(name, "--peers", peers, *["--witness"] * (name == "w")) for name in "abw")
    for member in a, b:
        for group, names in (0, ""), (1, "a"), (2, "b"):
            member.do("open", [group], names)
    a.do("add", [0, 1, 1])
    b.do("add", [2, 2, 2])
    for words in ["found", "3", "a,b"], ["dissolve", "3", "--yes"]:
        assert (done := tool("groups", *words, "--endpoints", a.endpoint))[0] == 0, done
    follower = start("f", "--follower", "--listen-peer", f"127.0.0.1:{ports[3]}", "--join",
                     f"127.0.0.1:{ports[0]}")
    follower.do("open", [0])
    follower.do("read", [0])
    dead = alone([])
    dead.kill()
    folder = new_path()
    expect("a_group_on_no_endpoint_fails", save(folder, w, follower, a), 1,
           "group 2", "members are b,")
    expect("so_does_one_group", tool("backup", "--group", "1", folder, "--endpoints",
                                     follower.endpoint), 1, "group 1", "members are a,")
    expect("an_unknown_group_is_called_so", tool("backup", "--group", "9", folder, "--endpoints",
                                                 a.endpoint), 1, "not founded")
    expect("a_witness_is_marked", save(folder, w), 1, "group 0", "w (witness)")
    expect("a_dead_endpoint_is_named", save(folder, a, dead), 1, "group 2", dead.endpoint)
    stranger = alone([2])
    expect("two_clusters_are_refused", save(folder, a, stranger), 1, "different clusters")
    stranger.kill()
    equal("a_failure_leaves_nothing", neighbours(folder), [])
    done = save(folder, dead, w, follower, a, b)
    expect("each_group_comes_from_an_endpoint_that_has_it", done, 0, "3 groups")
    suite.check("no_store_is_not_mentioned", "store" not in done[1], done)
    equal("the_folder_has_a_file_for_each_group_and_a_list", sorted(contents(folder)),
          ["group-0.backup", "group-1.backup", "group-2.backup", LIST])
    equal("sha256sum_reads_the_list",
          cluster.run(["sha256sum", "--strict", "-c", LIST], cwd=folder)[0], 0)
    for member in a, b, w, follower:
        member.kill()

    data = new_path("a")
    expect("the_restore_says_what_follows", tool("restore", folder, "--data-dir", data), 0,
           "group 0 ", "group 1 ", "group 2 ", "other groups begin empty", "disk must hold all",
           "tenure groups remove")
    peers = peers.rsplit(",", 1)[0]
    a, b = start("a", "--peers", peers, data=data), start("b", "--peers", peers)
    for member in a, b:
        member.do("open", range(4))
    equal("each_member_has_all_groups", [one.do("read", range(4)) for one in (a, b)],
          [[1, 2, 3, 0]] * 2)
    a.kill()
    b.kill()
    return folder


def with_store():
    member, folder, store = alone([0, 5], HAS_STORE="1"), new_path(), new_path()
    for words in ["put", "k", "v"], ["backup", store]:
        done = tool(*words, "--timeout", "30s", "--endpoints", member.endpoint)
        assert done[0] == 0, done
    expect("a_store_is_said_to_be_left_out", save(folder, member), 0, "store is not included")
    shown = json.loads(save(folder, member, more=["--json"])[1])
    equal("json_has_groups_and_store", ([one["group"] for one in shown["groups"]],
                                        shown["store_not_included"]), ([0, 5], True))
    member.kill()
    return store


def bad_folders(whole):
    def changed(name, change):
        shutil.copytree(whole, folder := new_path())
        content = change((folder / name).read_bytes())
        (folder / name).unlink() if content is None else (folder / name).write_bytes(content)
        return folder

    other = (whole / "group-0.backup").read_bytes()
    for name, file, change, words in (
            ("missing_file", "group-1.backup", lambda _: None, "group-1.backup is listed"),
            ("other_whole_file", "group-1.backup", lambda _: other, "group-1.backup differs"),
            ("short_file", "group-2.backup", lambda old: old[:-1], "group-2.backup differs"),
            ("missing_list", LIST, lambda _: None, LIST),
            ("empty_list", LIST, lambda _: b"", "damaged"),
            ("short_list", LIST, lambda old: b"".join(old.splitlines(True)[:-1]), "damaged"),
            ("path_in_the_list", LIST, lambda old: old.replace(b"  group-1", b"  ../group-1"),
             "damaged"),
            ("repeated_line", LIST, lambda old: old.replace(b"group-1", b"group-0"), "damaged")):
        folder, data = changed(file, change), new_path()
        expect(f"verify_refuses: {name}", tool("backup", "--verify", folder), 1, words)
        expect(f"restore_refuses: {name}", tool("restore", folder, "--data-dir", data), 1, words)
        assert not data.exists()
    folder = changed(LIST, lambda old: old.replace(b"\n", b"\r\n"))
    expect("a_list_may_have_crlf", tool("backup", "--verify", f"{folder}/"), 0, "of 3 groups")
    (folder / "group-9.backup").write_bytes(other)
    expect("an_unlisted_backup_is_reported", tool("restore", folder, "--data-dir", new_path()), 0,
           "group-9.backup is left out")


def several_files(folder, store):
    files = sorted(folder.glob("*.backup"))
    expect("verify_takes_several", tool("backup", "--verify", *files, store), 0, "group 2", "keys")
    expect("verify_fails_for_any", tool("backup", "--verify", "none", files[0]), 1, "group 0")
    for words in ["backup", "--verify", folder], ["restore", *files, "--data-dir", new_path()]:
        equal(f"{words[0]}_has_the_groups_in_json",
              [one["group"] for one in json.loads(tool(*words, "--json")[1])["groups"]], [0, 1, 2])
    member, foreign = alone([7], "--cluster", "other"), new_path()
    shutil.copytree(folder, copy := new_path())
    expect("another_cluster's_folder_is_not_replaced", save(copy, member), 1, "not replaced",
           'backup of cluster "tenure", and the new one is of cluster "other"', "--endpoints")
    shutil.copy(files[0], file := new_path())
    expect("nor_is_its_file", tool("backup", "--group", "7", file, "--endpoints", member.endpoint),
           1, "not replaced", 'backup of cluster "tenure"')
    equal("both_are_unchanged", (contents(copy), neighbours(copy), contents(file.parent)),
          (contents(folder), ["saved"], {"saved": files[0].read_bytes()}))
    done = save(foreign, member)
    suite.check("a_backup_names_its_cluster", '1 group of cluster "other"' in done[1] and
                "warning" not in done[1], done)
    member.kill()
    hashed = f"SHA-256 {hashlib.sha256(b'other').hexdigest()[:8]}..."
    expect("so_does_verify", tool("backup", "--verify", foreign), 0, 'of cluster "other"')
    listed = (foreign / LIST).read_text()
    (foreign / LIST).write_text(listed.replace("# cluster other", "# cluster edited"))
    expect("but_no_name_with_another_hash", tool("backup", "--verify", foreign), 0, hashed)
    for flags, words in ([], "--cluster was not given"), (["--cluster", "othr"], 'named "othr"'):
        expect(f"a_new_name_is_reported: {flags}", tool(
            "restore", foreign, *flags, "--data-dir", new_path()), 0, "warning", hashed, words)
    done = tool("restore", foreign, "--cluster", "other", "--data-dir", new_path())
    suite.check("the_same_name_is_not", done[0] == 0 and "warning" not in done[1], done)
    expect("verify_of_the_list_names_the_folder", tool("backup", "--verify", folder / LIST), 1,
           "Name the folder")
    for name, paths, words in (
            ("two_files_of_a_group", [folder, files[1]], "same group, 1"),
            ("all_files_of_a_folder", [*files, folder / LIST], f"of its files: {folder}/"),
            ("a_store_among_groups", [store, files[0]], "without other files"),
            ("two_clusters", [folder, foreign], "clusters with different names")):
        data = new_path()
        expect(f"restore_of_{name}", tool("restore", *paths, "--data-dir", data), 1, words)
        equal(f"restore_of_{name}_makes_no_directory", neighbours(data), [])
    for words in (["x", "y"], ["--all-groups", "-"], ["--all-groups", "--group", "1", "x"],
                  ["--all-groups", "--data-dir", "y", "x"], ["--all-groups", "--list", "x"]):
        expect(f"wrong_usage: {' '.join(words)}", tool("backup", *words), 2)


def invalid_dates(folder, store):
    """The first fencing token of a new cluster is computed from the date."""
    member, shift = alone([0]), new_path()
    member.kill()
    former = [file.read_bytes() for file in sorted(member.directory.glob("words.*"))]
    shifted = ["env", f"LD_PRELOAD={cluster.BUILD / 'tests' / 'wall_clock.so'}",
               f"WALL_CLOCK_FILE={shift}", "ASAN_OPTIONS=verify_asan_link_order=0"]
    for year in 1971, 2020, 2080:
        shift.write_text(str(int((year - 1970 + 0.5) * 365.25 * 86400 - time.time())))
        data = new_path()
        for name, words in (("a_restore_of_groups", ["restore", folder, "--data-dir", data]),
                            ("a_restore_of_the_store", ["restore", store, "--data-dir", data]),
                            ("a_recovery", ["recover", member.directory, "--yes"])):
            expect(f"{name}_is_refused_in_{year}", tool(*words, before=shifted), 1, "Set the clock")
        equal(f"no_directory_is_made_in_{year}", neighbours(data), [])
    suite.check("the_refused_recovery_changes_nothing",
                [file.read_bytes() for file in sorted(member.directory.glob("words.*"))]
                == former != [])


def destinations(member):
    folder = new_path()
    folder.mkdir()
    expect("an_empty_folder_is_replaced", save(f"{folder}//", member), 0)
    former = contents(folder)
    member.do("add", [0])
    (link := folder.with_name("link")).symlink_to("saved/")
    expect("a_link_is_followed", save(f"{link}/", member), 0)
    suite.check("and_stays", link.is_symlink() and contents(folder) != former and
                neighbours(folder) == ["link", "saved"], neighbours(folder))
    for name, file, words in (("a_foreign_file", "notes", "notes"),
                              ("an_unlisted_group", "group-9.backup", "group-9"),
                              ("a_damaged_list", LIST, "no valid list")):
        shutil.copytree(folder, copy := new_path())
        (copy / file).write_text("mine")
        former = contents(copy)
        expect(f"{name}_is_refused", save(copy, member), 1, "not replaced", words)
        equal(f"{name}_stays", (contents(copy), neighbours(copy)), (former, ["saved"]))
    for name, path, words in (("a_file", folder / LIST, "no folder"), ("dot", ".", "inside it"),
                              ("a_missing_parent", folder / "x" / "y", "No such file")):
        expect(f"{name}_is_refused", save(path, member), 1, words)
    (unfinished := folder.with_suffix(".unfinished")).mkdir()
    (unfinished / "notes").touch()
    expect("foreign_files_are_never_cleaned_up", save(folder, member), 1, "in the way")
    (unfinished / "notes").unlink()
    fcntl.flock(lock := os.open(unfinished, os.O_RDONLY), fcntl.LOCK_EX)
    expect("two_backups_do_not_share_a_folder", save(folder, member), 1, "another backup")
    os.close(lock)


def prepared_folders(member):
    (folder := new_path()).mkdir()
    owner = (12345, 12346) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    os.chown(folder, *owner)
    folder.chmod(0o2750)
    for name in "an_empty_folder", "a_former_backup":
        status, found = save(folder, member)[0], folder.stat()
        equal(f"{name}_keeps_its_owner_and_mode",
              (status, found.st_uid, found.st_gid, found.st_mode & 0o7777), (0, *owner, 0o2750))
    former = contents(folder)
    member.do("add", [0])
    for name, fault, words in (("a_closed_parent", "/^mkdir:error=EACCES", "parent folder"),
                               ("a_foreign_owner", "fchown,fchmod:error=EPERM", "as that user")):
        expect(f"{name}_gets_advice", save(folder, member, before=[
            "env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-o", new_path(), f"--inject={fault}"]),
            1, words, "folder inside")
    equal("and_the_folder_stays", (contents(folder), neighbours(folder)), (former, ["saved"]))


def lost_groups():
    member, folder = alone([0, 1, 2]), new_path()
    assert save(folder, member)[0] == 0
    member.kill()
    member = start("a", data=member.directory)
    member.do("open", [0, 1])
    member.do("add", [0, 1])
    assert (done := tool("groups", "dissolve", "2", "--yes", "--endpoints",
                         member.endpoint))[0] == 0, done
    expect("a_dissolved_group_leaves_the_folder", save(folder, member), 0, "2 groups")
    member.kill()
    former, member = contents(folder), alone([0])
    member.do("add", [0] * 20)  # so that only the missing group is in the way
    expect("a_lost_group_does_not", save(folder, member), 1, "not replaced", "group 1")
    equal("its_backup_stays", (contents(folder), neighbours(folder)), (former, ["saved"]))
    member.kill()


def emptied_groups():
    """A program that has lost its data opens the same groups again."""
    member, folder, file = alone([0, 1]), new_path(), new_path()
    member.do("add", [1] * 20)

    def save_one():
        return tool("backup", "--group", "1", file, "--endpoints", member.endpoint)

    assert save(folder, member)[0] == save_one()[0] == 0
    member.kill()
    data, former, member = member.directory, (contents(folder), file.read_bytes()), alone([0, 1])
    member.do("add", [0] * 20)
    expect("an_emptied_group_replaces_no_folder", save(folder, member), 1, "not replaced",
           "group 1")
    expect("and_no_file", save_one(), 1, "not replaced", "group 1")
    member.do("add", [1] * 40)
    expect("nor_does_it_at_a_later_slot", save(folder, member), 1, "another cluster")
    expect("also_not_alone", save_one(), 1, "another cluster")
    equal("both_stay", (contents(folder), file.read_bytes()), former)
    member.kill()
    member = start("a", data=data)
    member.do("open", [0])
    member.do("add", [0])
    member.do("delete", [1])
    member.do("open", [1])
    member.do("add", [1])
    member.do("add", [1] * 40)  # so that its slot is above that of the backup
    for words, path in (["--all-groups"], folder), (["--group", "1"], file):
        for fault in itertools.product(("/^rename", "fsync"), ("signal=KILL", "error=EIO")):
            faults_while_keeping([*words, "--endpoints", member.endpoint], path, *fault)
    expect("a_group_that_was_founded_anew_is_saved", save(folder, member), 0, "2 groups", "kept as")
    expect("also_alone", save_one(), 0, "founded anew")
    assert save(folder, member)[0] == save_one()[0] == 0
    equal("and_its_former_backups_are_kept_once", (kept_beside(folder), kept_beside(file)),
          ([former[0]], [former[1]]))
    expect("another_group_does_not_replace_a_file",
           tool("backup", "--group", "0", file, "--endpoints", member.endpoint), 1, "of group 1")
    member.kill()


def faults_while_keeping(words: list[str], former: pathlib.Path, calls: str, fault: str) -> None:
    """Each call fails in turn, in a backup that keeps a copy of `former`."""
    wrong = []
    for number in range(1, 50):
        path = new_path()
        (shutil.copytree if former.is_dir() else shutil.copy)(former, path)
        status, said = tool("backup", path, *words, before=[
            "env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-o", new_path(),
            f"--inject={calls}:{fault}:when={number}"])
        if status == 1 and not path.exists():
            wrong.append((number, said, neighbours(path)))
        if tool("backup", path, *words)[0] != 0 or kept_beside(path) != [read_backup(former)]:
            wrong.append((number, "the next backup", neighbours(path)))
        if status == 0:
            break
    suite.check(f"the_former_backup_is_kept: {words[0]}, {calls}, {fault}",
                1 < number < 49 and not wrong, (number, wrong))


def restored_clusters():
    """The timer of a restored cluster writes to the folder from which it was restored. The
    restore leaves out group 1."""
    member, folder = alone([0, 1], "--cluster", "shop"), new_path()
    assert save(folder, member)[0] == 0
    member.kill()
    former = contents(folder)
    for name, status, words in (("renamed", 1, "restored under a new name, move the former backup"),
                                ("shop", 0, '1 group of cluster "shop"')):
        data = new_path("a")
        assert tool("restore", folder / "group-0.backup", "--cluster", name, "--data-dir",
                    data)[0] == 0
        member = start("a", "--cluster", name, data=data)
        member.do("open", [0])
        member.do("add", [0])
        expect(f"the_next_backup_after_a_restore_as_{name}", save(folder, member), status, words)
        member.kill()
    equal("the_folder_from_before_the_restore_is_kept", kept_beside(folder), [former])


def lagging_member():
    """c has missed the founding of group 1."""
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", cluster.free_ports(3)))
    a, b, c = (start(name, "--peers", peers) for name in "abc")
    c.do("open", [0], "c")
    c.do("add", [0])
    c.kill()
    a.do("open", [1], "a")
    a.do("add", [1])
    for member in a, b:
        cluster.freeze(member.process)
    c = start("c", "--peers", peers, data=c.directory)
    c.do("open", [0], "c")
    expect("a_list_that_no_quorum_confirms_fails", save(new_path(), c, more=["--timeout", "3s"]),
           1, "no quorum confirms")
    for member in a, b:
        member.process.send_signal(signal.SIGCONT)
    expect("with_the_quorum_the_list_is_whole",
           save(new_path(), c, a, more=["--timeout", "30s"]), 0, "2 groups")
    for member in a, b, c:
        member.kill()


def faults(member, calls, fault, exchanges):
    """Each call fails in turn. Without `exchanges`, the file system is like NFS."""
    folder, trace, wrong = new_path(), new_path(), []
    assert save(folder, member)[0] == 0
    for number in range(1, 50):
        former = contents(folder)
        member.do("add", [0])
        status, said = save(folder, member, before=[
            "env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-o", trace,
            f"--inject={calls}:{fault}:when={number}",
            *["--inject=renameat2:error=EINVAL"] * (not exchanges)])
        is_moved = not exchanges and not folder.exists()
        left = folder.with_suffix(".replaced") if is_moved else folder
        is_former = contents(left) == former
        if tool("backup", "--verify", left)[0] != 0 or (status == 0 and is_former) or (
                status == 1 and is_former and neighbours(folder) != ["saved"]):
            wrong.append((number, status, said, neighbours(folder)))
        if save(folder, member)[0] != 0 or neighbours(folder) != ["saved"]:
            wrong.append((number, "the next backup", neighbours(folder)))
        if status == 0:
            break
    suite.check(f"a_whole_backup_stays: {calls}, {fault}, exchanges {exchanges}",
                1 < number < 49 and not wrong, (number, wrong))


def many_groups():
    """Under TSan, 1,020 idle groups use most of a core, and their backup takes minutes."""
    count = 120 if cluster.is_built_with("TN_SANITIZE:STRING=thread") else 1020
    groups = range(count)
    member, folder, data = alone(groups), new_path(), new_path("a")
    member.do("add", groups[::2])
    expect("many_groups_are_saved", save(folder, member, more=["--timeout", "30s"]), 0, str(count))
    member.kill()
    expect("and_restored", tool("restore", folder, "--data-dir", data), 0, f"{count} groups")
    member = start("a", data=data)
    member.do("open", groups)
    equal("with_their_values", member.do("read", groups), [2, 1] * (count // 2))
    member.kill()
    copies = [folder] * (1024 // count + 1)
    expect("too_many_are_refused", tool("restore", *copies, "--data-dir", new_path()), 1,
           "at most 1024")


def main():
    folder = placed_groups()
    bad_folders(folder)
    store = with_store()
    several_files(folder, store)
    invalid_dates(folder, store)
    member = alone([])
    assert cluster.wait_for(lambda: tool("groups", "--endpoints", member.endpoint)[0] == 0)
    expect("a_cluster_without_groups_fails", save(new_path(), member), 1, "no group")
    member.do("open", [0, 1])
    member.do("add", [0, 1])
    destinations(member)
    prepared_folders(member)
    for calls, fault in (("fsync", "signal=KILL"), ("unlinkat", "signal=KILL"),
                         ("fsync", "error=ENOSPC"), ("pwrite64", "error=ENOSPC")):
        faults(member, calls, fault, True)
    if os.uname().machine == "x86_64":  # elsewhere rename() may be the call renameat2
        for calls, fault in ("rename", "signal=KILL"), ("rename", "error=EIO"), (
                "unlinkat", "signal=KILL"):
            faults(member, calls, fault, False)
    member.kill()
    lost_groups()
    emptied_groups()
    restored_clusters()
    lagging_member()
    many_groups()


cluster.play(main, suite, SCRATCH)
