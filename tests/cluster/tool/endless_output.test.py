#!/usr/bin/env python3
"""A command that prints without end stops when its output fails. A watch has the statuses on which
a script's loop relies."""
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import PATIENCE, TENURE  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="endless-"))
MEMBER = cluster.Cluster(1, scratch=SCRATCH)
ENVIRONMENT = cluster.environment(TENURE_ENDPOINTS=MEMBER.endpoint(0))
suite = tap.Suite()


def tool(*words):
    return cluster.run([TENURE, *words], env=ENVIRONMENT)


def closed_pipe():
    reader, writer = os.pipe()
    os.close(reader)
    return writer


def closed_socket():
    reader, writer = socket.socketpair()
    reader.close()
    return writer.detach()


def full_disk():
    return os.open("/dev/full", os.O_WRONLY)


def run_into(output, command, action=signal.SIG_IGN):
    """The status and the messages of a command that has this action for SIGPIPE."""
    done = subprocess.run([TENURE, *command.split()], env=ENVIRONMENT, stdout=output, text=True,
                          stderr=subprocess.PIPE, timeout=PATIENCE, check=False,
                          preexec_fn=lambda: signal.signal(signal.SIGPIPE, action))
    os.close(output)
    return done.returncode, done.stderr


def check_failed_output():
    assert cluster.wait_for(lambda: tool("put", "small", "1")[0] == 0)
    assert tool("put", "large", "x" * 20000)[0] == 0  # more than the buffer of stdio
    cluster.acquire(MEMBER.endpoints, "job")
    lease = tool("lease", "grant", "10m")[1]
    for command in ["watch --list small", "watch --list --json small", "watch --rev 1 small",
                    "watch --rev 1 large", "top", "top --json", "locks --watch job",
                    "locks --watch --prefix job --json",
                    f"lease keep-alive --json {lease}"]:
        name = command.removesuffix(f" {lease}")
        got = [run_into(output(), command, action) for output in (closed_pipe, closed_socket)
               for action in (signal.SIG_IGN, signal.SIG_DFL)]
        suite.check(f"{name} ends by SIGPIPE", set(got) == {(-signal.SIGPIPE, "")}, got)
        status, said = run_into(full_disk(), command)
        suite.check(f"{name} reports a full disk",
                    status == 1 and said.count("can't be written") == 1, (status, said))
    got = run_into(closed_pipe(), "get small")
    suite.check("a command with an end keeps status 1", got[0] == 1, got)


def check_outage():
    cluster.freeze(MEMBER.members[0])
    watch = "watch --list --timeout 200ms small"
    status, out, said = tool(*watch.split(), "--user", "root:secret", "--json")
    suite.check("a login without an answer gives status 1",
                status == cluster.last_object(out)["status"] == 1, (status, out, said))
    got = run_into(closed_pipe(), watch)
    suite.check("a failed watch without a reader ends by SIGPIPE", got[0] == -signal.SIGPIPE, got)
    MEMBER.members[0].send_signal(signal.SIGCONT)


def main():
    MEMBER.start_all().wait_ready()
    check_failed_output()
    check_outage()


cluster.play(main, suite, SCRATCH)
