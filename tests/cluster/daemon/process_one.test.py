#!/usr/bin/env python3
"""Three members that start as in a container: each is PID 1 of its own PID namespace.

The files and the environment are those of packaging/Containerfile, and the program is called by the
name etcd, as in kubeadm's manifest.
"""
# build: plain
import os
import pathlib
import re
import shlex
import shutil
import signal
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

CONTAINER = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"]
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="process-one-"))
suite = tap.Suite()


def find_in_image(name):
    """Lays out the image's programs. Returns the one that the image's PATH gives, or None."""
    text = (cluster.SOURCE / "packaging/Containerfile").read_text()
    for source, target in re.findall(r"^COPY (\S+) /(\S+)$", text, re.M):
        (SCRATCH / target).parent.mkdir(parents=True, exist_ok=True)
        (SCRATCH / target).symlink_to(cluster.BUILD / "bin" / source)
    path = "".join(re.findall(r"^ENV PATH=(\S+)$", text, re.M))
    return shutil.which(name, path=":".join(f"{SCRATCH}{one}" for one in path.split(":")))


def children(pid):
    lists = pathlib.Path(f"/proc/{pid}/task").glob("*/children")
    return [int(word) for one in lists for word in one.read_text().split()]


def first_process(members, index):
    return children(members.members[index].pid)[0]


def server_process(members, index):
    """The process that runs the node: PID 1 or its child."""
    pid = first_process(members, index)
    return pid if len(os.listdir(f"/proc/{pid}/task")) > 1 else children(pid)[0]


def has_logged(members, indexes, words):
    return cluster.wait_for(lambda: all(words in members.log(i) for i in indexes))


def main():
    program = find_in_image("etcd")
    suite.check("the_image_has_the_server_as_etcd", program is not None)
    if cluster.run([*CONTAINER, "true"])[0] != 0:
        suite.skip("members as process 1", "no process namespace here")
        return
    starter = SCRATCH / "start"
    starter.write_text(
        f'#!/bin/sh\nexec {shlex.join([*CONTAINER, program or cluster.TENURED])} "$@"\n')
    starter.chmod(0o755)
    cluster.TENURED = str(starter)
    status, _, err = cluster.run([starter, "--no-such-option"])
    suite.check("the_status_of_the_server_is_passed_on",
                status == 2 and "no-such-option" in err, f"{status} {err}")

    members = cluster.Cluster(3, scratch=SCRATCH).start_all().wait_ready()
    os.kill(first_process(members, 0), signal.SIGHUP)
    suite.check("sighup_reaches_the_server", has_logged(members, [0], "SIGHUP"), members.log(0))

    os.kill(server_process(members, 0), signal.SIGKILL)
    suite.check("a_crash_is_reported",
                has_logged(members, [1, 2], "the process of member n1 has ended"), members.log(1))
    status = members.members[0].wait(cluster.PATIENCE)
    suite.check("the_container_ends_with_the_crash", status == 128 + signal.SIGKILL, status)

    for index, number in ((1, signal.SIGTERM), (2, signal.SIGINT)):
        first = first_process(members, index)
        has_own_group = os.getpgid(server_process(members, index)) != os.getpgid(first)
        suite.check(f"a_terminal_does_not_signal_server_{index}_twice", has_own_group)
        os.kill(first, number)
        status = members.members[index].wait(cluster.PATIENCE)
        suite.check(f"{number.name.lower()}_stops_the_server_in_order",
                    status == 0 and members.log(index).rstrip().endswith(": stopped"),
                    members.log(index))


cluster.play(main, suite, SCRATCH)
