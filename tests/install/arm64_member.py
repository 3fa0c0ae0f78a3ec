#!/usr/bin/env python3
"""The static tenured for arm64 runs under qemu-user beside two native members: `make arm64`.

It is a server once, and a witness once. Each time one native member is killed, so that the quorum
needs the emulated one. Then a native tenured opens the directory that the emulated one has written.
"""
import pathlib
import shlex
import sys
import tempfile

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder)
                for folder in ("house", "cluster/support")]
import cluster  # noqa: E402
import tap  # noqa: E402

PROGRAMS = cluster.BUILD / "static-arm64/static"
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="arm64-"))
NATIVE, EMULATED = cluster.TENURED, SCRATCH / "tenured"
FIRST, SECOND, ARM = range(3)
LARGE = "".join(map(str, range(50000)))
suite = tap.Suite()


class Mixed(cluster.Cluster):
    def __init__(self, role, *flags):
        (SCRATCH / role).mkdir()
        super().__init__(3, lease="3s", scratch=SCRATCH / role,
                         flags=["--cluster-key-file", SCRATCH / "cluster.key"])
        self.role, self.arm_flags = role, flags

    def start_arm(self, program=EMULATED):
        cluster.TENURED = program
        self.start(ARM, *self.arm_flags)
        cluster.TENURED = NATIVE

    def kill(self, index):
        self.members[index].kill()
        self.members[index].wait()

    def tenure(self, index, command, *words, typed=""):
        """The output of the tool for arm64, or its error."""
        status, out, err = cluster.run(
            ["qemu-aarch64", PROGRAMS / "tenure", command, "--endpoints", self.endpoint(index),
             "--timeout", "60s", *words], 120, typed)
        return out.strip() if status == 0 else f"status {status}: {err}"

    def check(self, name, holds, seen=""):
        suite.check(f"{self.role}: {name}", holds,
                    "\n".join([seen[:500], *map(self.log, (FIRST, SECOND, ARM))]))

    def check_value(self, name, index, key, value):
        found = self.tenure(index, "get", key)
        self.check(name, found == value, found)


def play(members):
    members.start(FIRST)
    members.start(SECOND)
    members.start_arm()
    members.wait_ready()
    listed = members.tenure(FIRST, "members")
    members.check("the cluster lists it", any(
        line.split()[0] == "n3" and members.role in line.split() for line in listed.splitlines()),
        listed)
    members.tenure(FIRST, "put", "/large", "-", typed=LARGE)
    members.kill(ARM)
    members.start_arm()
    members.wait_ready()

    members.kill(FIRST)
    members.tenure(SECOND, "put", "/key", "by two")
    members.check_value("a write has a quorum with it", SECOND, "/key", "by two")
    locked = members.tenure(SECOND, "lock", "--detach", "job")
    members.check("so has a lock", not locked.startswith("status"), locked)
    members.start(FIRST)
    members.wait_ready()
    members.check_value("the killed member catches up", FIRST, "/key", "by two")
    if members.role == "voter":
        members.check_value("it serves what it has stored before a crash", ARM, "/large", LARGE)

    members.kill(ARM)
    members.start_arm(NATIVE)
    members.wait_ready()
    members.kill(SECOND)
    members.check_value("a native program continues with its directory", FIRST, "/large", LARGE)
    cluster.stop_all()


def main():
    EMULATED.write_text(
        f'#!/bin/sh\nexec qemu-aarch64 {shlex.quote(str(PROGRAMS / "tenured"))} "$@"\n')
    EMULATED.chmod(0o755)
    (SCRATCH / "cluster.key").touch(0o600)
    (SCRATCH / "cluster.key").write_text("5a" * 32)
    play(Mixed("voter"))
    play(Mixed("witness", "--witness"))


cluster.play(main, suite, SCRATCH)
