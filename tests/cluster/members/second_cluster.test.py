#!/usr/bin/env python3
"""An operator's mistake founds neither a second cluster nor an empty one."""
import json
import os
import pathlib
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run, wait_for  # noqa: E402

suite = tap.Suite()
folder = pathlib.Path(tempfile.mkdtemp(prefix="second-cluster-"))
OLD_KEY, NEW_KEY = folder / "old.key", folder / "new.key"


class Member(cluster.Member):
    def start_in(self, directory, *flags):
        """Each start has an empty log."""
        self.log_file.write_text("")
        return self.launch([TENURED, "--name", self.name, "--data-dir", directory, "--lease", "1s",
                            "--listen-client", self.endpoint, *flags], cwd=folder)

    def serves(self):
        """Waits until it serves or has ended."""
        wait_for(lambda: self.process.poll() is not None or "; clients at " in self.log())
        return self.process.poll() is None and "; clients at " in self.log()

    def has_open_store(self):
        return self.serves() and wait_for(lambda: run(
            [TENURE, "user", "list", "--endpoints", self.endpoint])[0] == 0)

    def is_refused(self, *words):
        refused = (not self.serves() and self.process.poll() == 1
                   and all(word in self.log() for word in words))
        self.stop()
        return refused


A, B, C = MEMBERS = [Member(folder, name) for name in "abc"]
PEER = {one.name: f"127.0.0.1:{one.peer}" for one in MEMBERS}
LIST = ("--peers", f"a={PEER['a']},b={PEER['b']}")


def tenure(*words):
    status, out, err = run([TENURE, *map(str, words)])
    if status != 0:
        raise RuntimeError(err)
    return out


def founder(*flags):
    return A.start_in(folder / "a", "--listen-peer", PEER["a"], "--join",
                      f"{PEER['a']},{PEER['b']}", *flags)


def test_founder_set_up_again(difference, of_cluster, of_founder):
    for name in "ab":
        shutil.rmtree(folder / name, ignore_errors=True)
        tenure("init", "--name", name, "--data-dir", folder / name)
    running = B.start_in(folder / "b", "--listen-peer", PEER["b"], *of_cluster)
    if not running.serves():
        raise RuntimeError(running.log())
    member = founder(*of_founder)
    suite.check(f"a_founder_with_{difference}_names_the_cluster_that_it_meets",
                member.is_refused("would be a second cluster", PEER["b"]), member.log())
    running.stop()
    member = founder(*of_founder)
    suite.check(f"a_founder_with_{difference}_remembers_it_and_names_the_way_out",
                member.is_refused(f"found one at {PEER['b']}", 'delete the file "duplicate"'),
                member.log())


def test_typing_error():
    (folder / "a/duplicate").unlink(missing_ok=True)
    member = founder("--cluster-key-file", OLD_KEY)
    suite.check("after_a_typing_error_that_way_out_works", member.serves(), member.log())
    member.stop()


def test_single_server_that_has_grown() -> None:
    """It keeps its --bootstrap, and loses its directory."""
    def start_founder() -> Member:
        return A.start_in(folder / "grown", "--bootstrap", "--listen-peer", PEER["a"], *key)

    def all_vote(member: Member) -> bool:
        status, out, _ = run([TENURE, "members", "--json", "--endpoints", member.endpoint])
        return status == 0 and [one["role"] for one in json.loads(out)["members"]] == ["voter"] * 3

    key = ("--cluster-key-file", OLD_KEY)
    first = start_founder()
    assert first.serves(), first.log()
    joined = [one.start_in(folder / f"joined-{one.name}", "--listen-peer", PEER[one.name], "--join",
                           PEER["a"], *key) for one in (B, C)]
    assert wait_for(lambda: all(map(all_vote, MEMBERS))), first.log()
    first.stop()
    first = start_founder()
    suite.check("a_single_server_that_has_grown_starts_again",
                first.has_open_store() and "out of date" not in first.log(), first.log())
    first.stop()
    shutil.rmtree(folder / "grown")
    for when in "once_a_member_connects", "after_a_restart":
        first = start_founder()
        is_found = first.serves() and wait_for(lambda: "is out of date" in first.log())
        statuses = [run([TENURE, *words[:2], "--timeout", "2s", "--endpoints", A.endpoint,
                         *words[2:]])[0]
                    for words in (("lock", "x", "--wait", "1s", "--", "true"), ("put", "k", "v"))]
        suite.check(f"without_its_directory_it_serves_nothing_{when}",
                    is_found and not {0, 2} & set(statuses) and first.process.poll() is None,
                    f"{statuses} {first.log()}")
        first.stop()
    for member in joined:
        member.stop()


def make_backup():
    member = A.start_in(folder / "saved")
    assert member.has_open_store(), member.log()
    tenure("put", "precious", "kept", "--endpoints", A.endpoint)
    tenure("backup", folder / "backup", "--endpoints", A.endpoint)
    member.stop()


def restore(directory, *flags):
    shutil.rmtree(folder / "volume", ignore_errors=True)
    (folder / "volume").mkdir()
    tenure("restore", folder / "backup", "--data-dir", folder / directory, *flags)


def test_restore_above():
    restore("volume", "--name", "a")
    for how, path, flags in (("alone", "volume/data", ()), ("by_a_list", "volume/data/", LIST),
                             ("by_an_absolute_path", folder / "volume/data", ())):
        member = A.start_in(path, *flags)
        suite.check(f"no_cluster_is_founded_{how}_below_a_restored_directory",
                    member.is_refused("volume has a restored backup"), member.log())
    member = B.start_in("volume/other")
    suite.check("a_backup_for_another_member_is_no_obstacle", member.serves(), member.log())
    member.stop()
    member = A.start_in("volume")
    suite.check("the_restored_directory_serves_the_backup", member.has_open_store()
                and "kept" in tenure("get", "precious", "--endpoints", A.endpoint), member.log())
    member.stop()
    member = A.start_in("volume/data")
    suite.check("a_directory_that_has_served_is_no_obstacle", member.serves(), member.log())
    member.stop()

    restore("volume")
    member = A.start_in("volume/data")
    suite.check("a_restore_without_a_name_counts_for_each_member",
                member.is_refused("has a restored backup"), member.log())


def test_restore_below():
    restore("volume/data", "--name", "a")
    for command in (("recover", folder / "volume", "--yes"),
                    ("backup", folder / "none", "--data-dir", folder / "volume")):
        status, _, err = run([TENURE, *map(str, command)])
        suite.check(f"{command[0]}_names_the_directory_with_data_below",
                    status == 1 and f"{folder}/volume/data has" in err, err)
    tenure("init", "--name", "a", "--data-dir", folder / "volume")
    member = A.start_in("volume")
    suite.check("a_directory_from_init_does_not_serve_above_a_restored_one",
                member.is_refused("volume/data has a restored backup"), member.log())


def main():
    for key in (OLD_KEY, NEW_KEY):
        key.write_text(os.urandom(32).hex())
        key.chmod(0o600)
    old, new = (("--cluster-key-file", key) for key in (OLD_KEY, NEW_KEY))
    derived = ("--derived-tls", "require")
    test_founder_set_up_again("other_derived_certificates", old + derived, new + derived)
    test_founder_set_up_again("no_key", old, ())
    test_founder_set_up_again("another_drift", old, old + ("--drift-ppm", "2000"))
    test_founder_set_up_again("another_key", old, new)
    test_typing_error()
    test_single_server_that_has_grown()
    make_backup()
    test_restore_above()
    test_restore_below()


cluster.play(main, suite, folder)
