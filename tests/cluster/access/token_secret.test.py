#!/usr/bin/env python3
"""No backup has the secret that signs tokens, and a cluster replaces it when it may be known."""
import base64
import hashlib
import hmac
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, wait_for  # noqa: E402
from logins import Caller, b64  # noqa: E402
from python_uses import tenure  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="token-secret-"))
ROOT = ["--user", f"root:{logins.PASSWORD}"]
suite = tap.Suite()


def tool(*words):
    status, out, err = cluster.run([TENURE, *map(str, words)], 2 * PATIENCE)
    if status != 0:
        raise RuntimeError(f"{words}: {out}{err}")


def signs(data, token):
    """Is the token's secret in `data` as a protobuf field, or what 0.4.0 derived from them?"""
    raw = base64.b64decode(token)
    secrets = {*re.findall(rb"\x20(?=(.{32}))", data, re.DOTALL), bytes(32),
               hashlib.sha256(data[:-32] + b"secret").digest()}
    return any(hmac.digest(secret, raw[32:], "sha256") == raw[:32] for secret in secrets)


def all_bytes(folder):
    return b"".join(file.read_bytes() for file in folder.iterdir() if file.is_file())


def is_refused(port, token):
    return "etcdserver: invalid auth token" in Caller(port, token).settled(
        "POST", "/v3/kv/range", {"key": b64("k")})[1]


def log_in(port, password=logins.PASSWORD):
    return Caller(port).must("auth/authenticate", name="root", password=password)["token"]


def stop(members):
    for member in members.members.values():
        member.terminate()
    for member in members.members.values():
        member.wait(PATIENCE)


def restored(name, file, count=1):
    """Each member restores the same file."""
    (SCRATCH / name).mkdir()
    members = cluster.Cluster(count, flags=logins.FLAGS, scratch=SCRATCH / name)
    for member in members.names:
        tool("restore", file, "--name", member, "--data-dir", members.folder / member)
    return members.start_all().wait_ready()


def backups():
    (SCRATCH / "scheduled").mkdir()
    original, port = logins.start_member(SCRATCH / "original", "--backup-to", SCRATCH / "scheduled",
                                         "--backup-every", "1s")
    logins.add_users(Caller(port))
    Caller(port).must("auth/enable")
    token = log_in(port)
    Caller(port, token).must("kv/put", key=b64("after the login"))
    files = {name: SCRATCH / f"{name}.backup" for name in ("online", "snapshot", "directory")}
    tool("backup", files["online"], "--endpoints", original.endpoints, *ROOT)
    subprocess.run(["etcdctl", "--endpoints", original.endpoints, *ROOT, "snapshot", "save",
                    files["snapshot"]], check=True, capture_output=True)
    files["scheduled"] = wait_for(lambda: next((
        file for file in (SCRATCH / "scheduled").iterdir()
        if file.suffix != ".unfinished" and b"after the login" in file.read_bytes()), None))
    stop(original)
    directory = original.folder / "n1"
    tool("backup", files["directory"], "--data-dir", directory)
    suite.check("the_search_finds_the_secret_in_the_data_directory",
                signs(all_bytes(directory), token))
    for name, file in files.items():
        suite.check(f"{name}: the_file_lacks_the_secret", not signs(file.read_bytes(), token))
    for name, count in (("online", 3), ("snapshot", 1)):
        copy = restored(name, files[name], count)
        own = log_in(copy.client_ports[0])
        suite.check(f"{name}: the_restored_cluster_has_a_secret_of_its_own",
                    not signs(files[name].read_bytes(), own) and all(
                        is_refused(at, token) and not is_refused(at, own)
                        for at in copy.client_ports))
        stop(copy)

    original.start_all()
    suite.check("a_token_outlives_a_restart", not is_refused(port, token))
    stop(original)
    tool("recover", directory, "--yes")
    original.start_all()
    suite.check("a_recovery_ends_tokens",
                is_refused(port, token) and not is_refused(port, log_in(port)))
    stop(original)


def last_release():
    """The recorded data of 0.4.0 have the user root."""
    old = SCRATCH / "old"
    with tarfile.open(cluster.SOURCE / "tests/releases/28f725be/stored.tar.xz") as archive:
        archive.extractall(old, [entry for entry in archive
                                 if entry.name.startswith(("one_server", "backup"))])
    copy = restored("old-backup", old / "backup/backup")
    suite.check("a_backup_of_an_earlier_release_gives_no_token", not signs(
        (old / "backup/backup").read_bytes(), log_in(copy.client_ports[0], "secret")))
    stop(copy)
    before = all_bytes(old / "one_server/a")
    member = cluster.Cluster(1, scratch=old / "one_server")
    member.names = ["a"]
    port = member.start_all().client_ports[0]
    suite.check("an_upgrade_replaces_the_secret",
                wait_for(lambda: not signs(before, log_in(port, "secret"))))
    stop(member)


def key_change():
    folder = SCRATCH / "keys"
    (folder / "next").mkdir(parents=True)
    old, new = logins.ClusterKey(folder).file, logins.ClusterKey(folder / "next").file
    member = cluster.Cluster(1, flags=logins.FLAGS, scratch=folder)
    port = member.client_ports[0]

    def start(key, *second):
        member.start_all("--derived-tls", "allow", "--cluster-key-file", key,
                         *(("--second-key-file", *second) if second else ()))

    start(old)
    logins.add_users(Caller(port))
    Caller(port).must("auth/enable")
    for step, keys in (("added", (old, new)), ("swapped", (new, old)), ("removed", (new,))):
        token = log_in(port)
        stop(member)
        start(*keys)
        suite.check(f"tokens_end_when_a_key_is_{step}",
                    wait_for(lambda token=token: is_refused(port, token)))
    stop(member)


def command():
    (SCRATCH / "three").mkdir()
    members = cluster.Cluster(3, lease="5s", flags=logins.FLAGS, scratch=SCRATCH / "three")
    ports = members.start_all().wait_ready().client_ports
    at = ["--endpoints", members.endpoints]
    logins.add_users(Caller(ports[0]))
    status, _, err = cluster.run([TENURE, "auth", "new-secret", *at])
    suite.check("without_authentication_there_is_no_secret",
                status == 1 and "not enabled" in err, err)
    Caller(ports[0]).must("auth/enable")
    stop(members)
    members.start_all("--require-login")
    token = log_in(ports[0])

    def lock(name, *flags):
        """Its command ends when the file `done` exists."""
        script = f"touch {name}.$$.held; until [ -e done ]; do sleep 0.1; done"
        return cluster.start([TENURE, "lock", name, "--ttl", "4s", *flags, *ROOT, *at,
                              "--", "sh", "-c", script], cwd=SCRATCH, stderr=subprocess.PIPE)

    jobs = [lock(*words) for words in (("own",), ("durable", "--durable")) for _ in range(2)]
    Caller(ports[0], token).must("kv/put", key=b64("k"), value=b64("begun"))
    with open(SCRATCH / "events", "w", encoding="utf-8") as events:
        watch = cluster.start([TENURE, "watch", "k", "--rev", "1", *ROOT, *at], stdout=events)
    if not wait_for(lambda: "begun" in (SCRATCH / "events").read_text()):
        raise RuntimeError("the watch has not begun")
    client = tenure.Client(members.endpoints, user="root", password=logins.PASSWORD)
    with client.lock("python-own", ttl=4, wait=PATIENCE) as own, \
            client.durable_lock("python-durable", ttl=4, wait=PATIENCE) as durable:
        if not wait_for(lambda: len(list(SCRATCH.glob("*.held"))) == 2):
            raise RuntimeError("the tool has not got its locks")
        end = cluster.now() + 6  # beyond each lease
        while cluster.now() < end:
            tool("auth", "new-secret", *ROOT, *at)
            wait_for(lambda: False, 0.7)
        suite.check("python_keeps_its_locks", own.held() and durable.held())
    suite.check("the_command_ends_tokens_at_all_members",
                wait_for(lambda: all(is_refused(port, token) for port in ports)))
    tool("put", "k", "seen", *ROOT, *at)
    suite.check("a_watch_goes_on", wait_for(lambda: "seen" in (SCRATCH / "events").read_text())
                and watch.poll() is None)
    holders = len(list(SCRATCH.glob("*.held")))
    (SCRATCH / "done").touch()
    ends = [(job.wait(2 * PATIENCE), job.stderr.read()) for job in jobs]
    suite.check("the_tool_keeps_its_locks_and_its_places_in_line",
                holders == 2 and all(status == 0 for status, _ in ends), (holders, ends))


def main():
    if shutil.which("etcdctl") is None:
        suite.skip("secrets", "etcdctl is missing")
        return
    for test in (backups, last_release, key_change, command):
        test()


cluster.play(main, suite, SCRATCH)
