#!/usr/bin/env python3
"""What the programs do with the files and directories that a user names. No server is needed."""
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="files-"))
suite = tap.Suite()


def owners():
    """A server seldom runs as root, but `tenure init` does."""
    if os.geteuid() != 0:
        suite.skip("init_gives_its_files_to_the_owner_of_the_directory", "this needs root")
        return
    into = SCRATCH / "owned"
    into.mkdir()
    os.chown(into, 12345, 12345)
    status, _, err = run([TENURE, "init", "--name", "a", "--data-dir", str(into)])
    made = {p.name: p.stat().st_uid for p in into.iterdir()}
    suite.check("init_gives_its_files_to_the_owner_of_the_directory", status == 0 and
                made == {"lock": 12345, "words.0": 12345, "words.1": 12345}, f"{err}{made}")


def listing():
    folder = SCRATCH / "backups"
    folder.mkdir()
    names = ["pod-2-20251231T235959Z.backup", "pod-0-20260101T000000Z-ffffffffffffffff.backup",
             "pod-1-20260101T000000Z.backup", "a-20260101T010000Z-0123456789abcdef.backup"]
    for name in (*names, "a-20260102T000000Z.backup.part", "lost+found"):
        (folder / name).touch()
    status, out, err = run([TENURE, "backup", "--list", str(folder)])
    suite.check("finished_backups_of_all_members_are_listed_by_time", status == 0 and
                out.splitlines() == [str(folder / name) for name in names], out + err)


def reasons():
    """A wrong path is refused with a reason about files, and not about locks or members."""
    file, missing = SCRATCH / "file", SCRATCH / "missing" / "x"
    file.write_text("")
    cases = [
        ([TENURE, "backup", missing], 1, "there is no such directory"),
        ([TENURE, "backup", SCRATCH], 1, "it is a directory"),
        ([TENURE, "backup", "--list", missing], 1, "there is no such directory"),
        ([TENURE, "backup", "--list", file], 1, "not a directory"),
        ([TENURE, "backup", "--list", SCRATCH], 1, "has no scheduled backup"),
        ([TENURE, "backup", "--list", "--verify", SCRATCH], 2, "only shows names"),
        ([TENURE, "log", "verify", missing], 1, "there is no such directory"),
        ([TENURE, "log", "verify", file], 1, "not a directory"),
        ([TENURED, "--data-dir", SCRATCH / "data", "--backup-to", missing], 1,
         f"--backup-to: the directory {missing} does not exist"),
        ([TENURED, "--data-dir", SCRATCH / "data", "--backup-to", file], 1, "not a directory"),
    ]
    for arguments, status, reason in cases:
        words = [str(a) for a in arguments]
        got, _, err = run(words)
        name = " ".join(pathlib.Path(w).name for w in words)
        suite.check(f"{name}: the reason is about files", got == status and reason in err,
                    f"status {got}: {err}")


def main():
    owners()
    reasons()
    listing()


cluster.play(main, suite, SCRATCH)
