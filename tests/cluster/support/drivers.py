"""The test's end of the drivers: small programs that give each client the same commands.

A driver has one client, with the options of the variables TENURE_.... It reads lines
"ID COMMAND WORD...", and runs each in a thread. It answers by lines "ID OUTCOME TEXT", whose text
is percent-encoded. A warning has the id 0. Each command may end with the outcome `failed`.

    command                     outcomes
    get KEY SECONDS             ok VALUE
    put KEY VALUE SECONDS       ok; unknown. After `failed` the write was not done
    write SECONDS ID CHANGE...  as put; conflict; lost. ID is the guard's command `lock`, or 0
    list PREFIX SECONDS         ok VALUES, joined without a separator
    who NAME SECONDS KINDS      ok LABELS; free. KINDS are those of the server, with commas
    lock NAME SECONDS KIND      ok; taken. KIND is plain or durable. The label is the name
    unlock ID                   ok; lost. ID is that of the command `lock`
    watch PREFIX REVISION       for each event: put VALUE; delete; gap; list; listed. With the
                                revision 0 it begins with a list
    touch ID                    ok; out. Is the watch of that command in touch with the cluster?
    bench SECONDS               ok JSON
    fork COMMAND WORD...        forked, and then those of the command, by a child's own client
    exit STATUS                 none: the program exits, and closes nothing before

A CHANGE is ACTION:KEY:VALUE. The actions are `put`, `del`, `create` (a put if the key is missing),
and `bind` (a put of a key that ends with the guard, which the tool makes only by itself).

To add a command, write it in client_driver.c and script_driver.py. A client without it gets the
reason in `lacks` below.
"""
import collections
import itertools
import queue
import subprocess
import sys
import threading
import urllib.parse
from typing import NamedTuple

import cluster

SCRIPT = [sys.executable, "-B", __file__.replace("drivers.py", "script_driver.py")]
PATIENCE = 2 * cluster.PATIENCE


class Reply(NamedTuple):
    outcome: str
    text: str = ""


class Command:
    """One command that was sent."""

    def __init__(self, number, words, replies):
        self.id, self.words, self.replies = number, words, replies

    def reply(self, seconds=PATIENCE):
        """The next one."""
        try:
            return self.replies.get(timeout=seconds)
        except queue.Empty:
            raise AssertionError(f"no reply to {self.words} in {seconds} s") from None

    def expect(self, outcome="ok", text=None):
        reply = self.reply()
        assert reply.outcome == outcome and text in (None, reply.text), (self.words, reply)
        return self


class Driver:
    """`lacks` has the reason for each command or ability that the client does not have."""
    program = []
    lacks = {}

    def __init__(self, host, variables):
        self.numbers = itertools.count(1)
        self.replies = collections.defaultdict(queue.SimpleQueue)
        self.warnings = []
        self.output = []  # the lines that are no replies
        self.process = subprocess.Popen(
            host.command(self.program), env=cluster.environment(**variables), bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        cluster.started.append(self.process)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with open(self.process.stdout.fileno(), errors="replace", closefd=False) as lines:
            for line in lines:
                number, outcome, text, *_ = *line.rstrip("\n").split(" ", 2), "", ""
                if number == "0":
                    self.warnings.append(urllib.parse.unquote(text))
                elif number.isdigit():
                    self.replies[int(number)].put(Reply(outcome, urllib.parse.unquote(text)))
                else:
                    self.output.append(line)
        self.process.stdout.close()

    def send(self, *words):
        number = next(self.numbers)
        command = Command(number, words, self.replies[number])
        self.process.stdin.write(" ".join(map(str, [number, *words])).encode() + b"\n")
        return command


class Tool(Driver):
    program = [*SCRIPT, "tool"]
    lacks = {"memory": "each command of the tool is a process with one call",
             "fork": "the tool is no library",
             "touch": "`tenure watch` warns instead",
             "majority": "`tenure who` reports what one member knows, and says so"}


class Library(Driver):
    """tenure/client.h"""
    program = [cluster.BUILD / "tests/client_driver"]
    lacks = {"bench": "it is a command of the tool"}


class Python(Driver):
    program = [*SCRIPT, "python"]
    lacks = {"bench": "it is a command of the tool"}
