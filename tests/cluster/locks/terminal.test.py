#!/usr/bin/env python3
"""`tenure lock` at a terminal: in a script, in a pipeline and under job control.

An interactive bash gets typed lines. The expected results are those of flock(1), except that the
command must not outlive its lock.
"""
import contextlib
import os
import pathlib
import pty
import signal
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from fake_server import FakeServer, granted  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="terminal-"))
suite = tap.Suite()
lose = threading.Event()

# Writes its process id and that of a child, and stays.
JOB = 'sleep 100 & echo $$ $! $PPID >job.new; mv job.new job; wait; kill $!\n'

# Writes the signals that it gets, and ends with SIGUSR1.
COUNTER = """import os, signal
wanted = {signal.SIGINT, signal.SIGUSR1}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
with open("signals", "w", buffering=1) as out:
    print(os.getppid(), file=out)
    while signal.sigwait(wanted) == signal.SIGINT:
        print("INT", file=out)
"""


def session(_number, body):
    if body["name"] == "busy":
        (SCRATCH / "waits").write_text("yes\n")
        yield 100
    yield granted(4000 if body["name"] == "short" else 600000)
    if body["name"] == "lost" and lose.wait(cluster.PATIENCE):
        yield {"event": "lost", "reason": "expired"}
    yield 100


def read(name):
    path = SCRATCH / name
    return path.read_text() if path.exists() else ""


def await_file(name):
    return wait_for(lambda: read(name).endswith("\n") and read(name)) or ""


def stat(pid):
    """State and parent."""
    state, parent = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()[:2]
    return state, int(parent)


def await_job():
    """The command, its child, and the guardian."""
    return [int(pid) for pid in await_file("job").split()]


class Shell:
    def __init__(self, endpoint):
        for path in SCRATCH.iterdir():
            path.unlink()
        (SCRATCH / "job.sh").write_text(JOB)
        (SCRATCH / "counter.py").write_text(COUNTER)
        environment = cluster.environment(T=TENURE, TENURE_ENDPOINTS=endpoint, HISTFILE="",
                                          PYTHON=sys.executable)
        self.pid, self.terminal = pty.fork()
        if self.pid == 0:
            os.chdir(SCRATCH)
            os.execvpe("bash", ["bash", "--norc", "--noediting", "-i"], environment)

    def type(self, text):
        os.write(self.terminal, text.encode())

    def script(self, text):
        (SCRATCH / "script").write_text(text)
        self.type("bash script\n")

    def last_status(self):
        """Waits until the shell reads its next line."""
        (SCRATCH / "status").unlink(missing_ok=True)
        self.type("echo $? >status\n")
        return await_file("status").strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.close(self.terminal)
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)


def ctrl_c(endpoint):
    loop = "for host in a b; do test $host = b && touch on && break; $T lock {}; done\n"
    for name, arguments, mark in (("command", "x -- sh job.sh", "job"),
                                  ("wait", "busy -- true", "waits")):
        for where, start in (("script", Shell.script), ("typed_loop", Shell.type)):
            with Shell(endpoint) as shell:
                start(shell, loop.format(arguments))
                await_file(mark)
                shell.type("\x03")
                status = shell.last_status()
                suite.check(f"ctrl_c_during_the_{name}_ends_a_{where}",
                            status == "130" and not (SCRATCH / "on").exists(), status)
    with Shell(endpoint) as shell:
        shell.script("$T lock x -- $PYTHON counter.py; echo $? >on\n")
        tool = stat(int(await_file("signals")))[1]
        shell.type("\x03")
        wait_for(lambda: "INT" in read("signals"))
        os.kill(tool, signal.SIGUSR1)  # takes the same way as a SIGINT that is passed on
        suite.check("a_command_that_handles_ctrl_c_keeps_its_status", await_file("on") == "0\n")
        suite.check("and_gets_it_once", read("signals").count("INT") == 1, read("signals"))


def pipeline(endpoint):
    with Shell(endpoint) as shell:
        shell.type("$T lock x -- sh -c 'echo; exec sh job.sh' | "
                   "sh -c 'read x; read line </dev/tty; echo $line >got'\n")
        await_job()
        shell.type("hello\n")
        suite.check("a_pager_after_the_lock_reads_the_terminal", await_file("got") == "hello\n")


def job_control(endpoint):
    with Shell(endpoint) as shell:
        shell.script("$T lock x -- sh -c 'echo $$ >job; read line; echo $line >got'\n")
        command = await_job()[0]
        shell.type("\x1a")
        suite.check("ctrl_z_stops_script_and_command",
                    wait_for(lambda: stat(command)[0] == "T") and shell.last_status() == "148")
        shell.type("fg\nhello\n")
        suite.check("fg_continues_both", await_file("got") == "hello\n")


def guarantee(endpoint):
    """The process group is shared, and only the command's own processes are killed."""
    beside = "sleep 100 & $T lock {} -- sh job.sh; echo $? >on; kill $! && echo yes >spared\n"
    with Shell(endpoint) as shell:
        shell.script(beside.format("lost"))
        job = await_job()
        lose.set()
        suite.check("a_lost_lock_ends_the_command_and_spares_the_script",
                    await_file("on") == "4\n" and await_file("spared")
                    and not any(map(cluster.is_alive, job)), read("on"))
    with Shell(endpoint) as shell:
        shell.script(beside.format("x"))
        job = await_job()
        os.kill(job[2], signal.SIGKILL)
        suite.check("so_does_a_killed_guardian", await_file("on") == "1\n" and await_file("spared")
                    and not any(map(cluster.is_alive, job)), read("on"))
    with Shell(endpoint) as shell:
        shell.type("$T lock x -- sh -c 'setsid sleep 100 & echo $$ $! >job; wait'\n")
        job = await_job()
        wait_for(lambda: os.getpgid(job[1]) == job[1])
        os.killpg(os.getpgid(job[0]), signal.SIGKILL)
        suite.check("the_guardian_outlives_the_shared_group",
                    wait_for(lambda: not any(map(cluster.is_alive, job))))


def deadline():
    """The lock lasts 4 s, and is renewed until `lose` is set."""
    server = FakeServer(lambda *call: (503, {}) if lose.is_set() else session(*call),
                        lambda _: (503, {}) if lose.is_set() else (200, {"valid_ms": 4000}))
    lose.clear()
    with Shell(server.endpoint) as shell:
        shell.type("$T lock short -- sh job.sh\n")
        job = await_job()
        shell.type("\x1a")
        suite.check("a_stopped_job_is_ended_with_its_lock",
                    wait_for(lambda: not any(map(cluster.is_alive, job[:2]))))
        shell.type("fg\n")
        suite.check("and_has_status_4", shell.last_status() == "4")
    with Shell(server.endpoint) as shell:
        shell.script("$T lock short -- sh job.sh; echo $? >on\n")
        job = await_job()
        os.kill(job[2], signal.SIGSTOP)
        lose.set()
        is_gone = wait_for(lambda: not any(map(cluster.is_alive, job[:2])))
        os.kill(job[2], signal.SIGCONT)
        suite.check("a_stopped_guardian_is_no_escape", is_gone and await_file("on"))
    server.stop()


def main():
    server = FakeServer(session, lambda _: (200, {"valid_ms": 600000}))
    for part in (ctrl_c, pipeline, job_control, guarantee):
        part(server.endpoint)
    server.stop()
    deadline()


cluster.play(main, suite, SCRATCH)
