#!/usr/bin/env python3
"""What root's commands write reaches no account that the caller has not named, and no core dump
has the cluster key."""
import os
import pathlib
import resource
import select
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="secret-files-"))
KEY = logins.ClusterKey(SCRATCH)
OTHER = 12345
suite = tap.Suite()


def tenure(*words, cwd=SCRATCH):
    status, out, err = cluster.run([TENURE, *map(str, words)], cwd=cwd)
    return status, out + err


def folder(path, owner=0, mode=0o755):
    path.mkdir()
    path.chmod(mode)
    os.chown(path, owner, owner)
    return path


def link_of_other(path, target):
    path.symlink_to(target)
    os.lchown(path, OTHER, OTHER)
    return path


def owners(path):
    return {file.name: file.lstat().st_uid for file in path.iterdir()}


def certificates():
    def cert(cwd, *words):
        return tenure("cert", "root", "--cluster-key-file", KEY.file, *words, cwd=cwd)

    for name, owner, mode in (("shared", 0, 0o1777), ("home", OTHER, 0o755)):
        theirs = folder(folder(SCRATCH / name, owner, mode) / "root", OTHER)
        status, said = cert(theirs.parent)
        suite.check(f"cert_refuses_a_directory_of_another_account_in_{name}",
                    status == 1 and "--out root" in said and not owners(theirs), said)
        status, said = cert(theirs.parent, "--out", "root")
        suite.check(f"out_gives_the_files_to_that_account_in_{name}", status == 0 and
                    owners(theirs)["client.key"] == OTHER and f"uid {OTHER}" in said, said)
    given = folder(folder(SCRATCH / "own") / "root", OTHER)
    status, said = cert(given.parent)
    suite.check("cert_writes_again_into_a_directory_that_root_has_given_away",
                status == 0 and owners(given)["client.key"] == OTHER, said)
    target = folder(SCRATCH / "target")
    link = link_of_other(folder(SCRATCH / "links", OTHER) / "root", target)
    for words in ((), ("--out", "root"), ("--out", "root/")):
        status, said = cert(link.parent, *words)
        suite.check(f"cert_follows_no_link_of_another_account {' '.join(words)}",
                    status == 1 and "symbolic link" in said and not owners(target), said)


def backups(port):
    def backup(path):
        return tenure("backup", path, "--endpoints", f"127.0.0.1:{port}")

    precious = SCRATCH / "precious"
    precious.write_text("kept")
    status, said = backup(link_of_other(folder(SCRATCH / "backups", OTHER) / "daily", precious))
    suite.check("backup_follows_no_link_of_another_account",
                status == 1 and "symbolic link" in said and precious.read_bytes() == b"kept", said)
    for name, owner, mode, is_written in (("public", 0, 0o1777, False),
                                          ("agent", OTHER, 0o755, True)):
        pipe = folder(SCRATCH / name, owner, mode) / "daily"
        os.mkfifo(pipe)
        os.chown(pipe, OTHER, OTHER)
        reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
        status, said = backup(pipe)
        suite.check(f"a_pipe_of_another_account_gets_a_backup_only_in_its_directory: {name}",
                    (status == 0) == bool(os.read(reader, 8)) == is_written, said)
        os.close(reader)
    if backup(SCRATCH / "saved")[0] != 0:
        raise RuntimeError("no backup")


def data_directories():
    elsewhere = folder(SCRATCH / "elsewhere")
    (elsewhere / "precious").touch()
    data = folder(SCRATCH / "restored", OTHER)
    link_of_other(data / "restored.new", elsewhere)
    status, said = tenure("restore", SCRATCH / "saved", "--name", "a", "--data-dir", data)
    suite.check("restore_follows_no_link_in_the_data_directory",
                status == 0 and owners(elsewhere) == {"precious": 0} and
                set(owners(data).values()) == {OTHER}, (said, owners(elsewhere)))

    data = folder(SCRATCH / "founded", OTHER)
    (data / "cluster.key").touch(0o600)
    status, said = tenure("init", "--name", "a", "--data-dir", data)
    suite.check("init_gives_away_only_the_files_of_tenure", status == 0 and
                owners(data)["cluster.key"] == 0 and owners(data)["words.0"] == OTHER, said)
    link_of_other(data / "recovered", elsewhere / "made")
    link_of_other(data / "recovered.new", elsewhere / "made")
    status, said = tenure("recover", data, "--yes")
    suite.check("recover_follows_no_link_in_the_data_directory",
                status == 0 and not (data / "recovered").is_symlink()
                and not (elsewhere / "made").exists(), said)
    (data / "recovered").unlink()
    status, said = tenure("recover", data, "--yes")
    kept = [name for name, owner in owners(data).items() if owner == 0]
    suite.check("recover_gives_away_only_the_files_of_tenure",
                status == 0 and kept == ["cluster.key"], (said, kept))


def audit_log():
    link = link_of_other(folder(SCRATCH / "logs", OTHER) / "audit", SCRATCH / "appended")
    member, _ = logins.start_member(SCRATCH / "audited", "--audit-log", link)
    cluster.wait_for(lambda: member.members[0].poll() is not None or link.exists())
    suite.check("the_audit_log_follows_no_link_of_another_account",
                not link.exists() and "Permission denied" in member.log(0), member.log(0))


def setup():
    """In a mount namespace with an empty /etc."""
    script = ("mount -t tmpfs none /etc; mount -t tmpfs none /var/lib; echo mounted; "
              f"mkdir /etc/tenure; chown {OTHER} /etc/tenure; "
              '"$0" setup --first --name a --listen-peer 127.0.0.1:2380 --join 127.0.0.1:2380; '
              "stat -c 'key of %u' /etc/tenure/cluster.key")
    _, out, err = cluster.run(["unshare", "--mount", "sh", "-ec", script, TENURE])
    if "mounted" in out:
        suite.check("setup_keeps_the_key_for_root", "key of 0" in out, out + err)
    else:
        suite.skip("setup_keeps_the_key_for_root", "this needs a mount namespace")


def dumps_core(process):
    """With this limit the dump is cut after its headers, but the status shows it."""
    resource.prlimit(process.pid, resource.RLIMIT_CORE, (1 << 20, 1 << 20))
    process.send_signal(signal.SIGABRT)
    return os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT).si_code == os.CLD_DUMPED


def core_dumps(plain):
    pattern = pathlib.Path("/proc/sys/kernel/core_pattern").read_text()
    if "/" in pattern or pattern[0] in "|@" or not dumps_core(plain.members[0]):
        suite.skip("no_core_dump_has_the_key", "dumps do not go to the working directory")
        return
    keyed, port = logins.start_member(SCRATCH / "keyed", *KEY.flags())
    access = ["--endpoints", f"https://127.0.0.1:{port}", "--cluster-key-file", KEY.file]
    cluster.wait_for(lambda: tenure("put", "k", "v", *access)[0] == 0)
    watch = cluster.start([TENURE, "watch", "k", *map(str, access)], stdout=subprocess.PIPE)
    cluster.wait_for(lambda: tenure("put", "k", "v", *access)[0] == 0 and
                     select.select([watch.stdout], [], [], 0)[0])
    suite.check("the_tool_dumps_no_core_with_the_key", not dumps_core(watch))
    suite.check("a_member_dumps_no_core_with_the_key", not dumps_core(keyed.members[0]))


def main():
    try:
        folder(SCRATCH / "trial", OTHER)
    except OSError:
        suite.skip("files_of_root", "this needs root, and a second account")
        return
    os.chdir(SCRATCH)
    plain, port = logins.start_member(SCRATCH / "plain")
    logins.Caller(port).must("kv/put", key=logins.b64("k"))
    certificates()
    backups(port)
    data_directories()
    audit_log()
    setup()
    core_dumps(plain)


cluster.play(main, suite, SCRATCH)
