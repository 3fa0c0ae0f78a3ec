"""script_driver.py tool|python: the drivers of `tenure` and of tenure.py. See drivers.py."""
import logging
import os
import subprocess
import sys
import threading
import urllib.parse

from cluster import SOURCE, TENURE

sys.path.insert(0, str(SOURCE / "python"))
import tenure  # noqa: E402

TTL = 8
locks = {}  # by the id of their command


def reply(number, outcome, text=""):
    os.write(1, f"{number} {outcome} {urllib.parse.quote(str(text)[:1200])}\n".encode())


def duration(seconds):
    return f"{round(float(seconds) * 1000)}ms"


class Tool:
    """Each line of a command's standard error is a warning, too."""

    class Process(subprocess.Popen):
        def __init__(self, *words):
            super().__init__([TENURE, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE, text=True)
            self.messages = ""
            self.reader = threading.Thread(target=self.read_messages, daemon=True)
            self.reader.start()

        def read_messages(self):
            for line in self.stderr:
                self.messages += line
                reply(0, "warning", line.rstrip("\n"))

        def result(self, **outcomes):
            """`outcomes` has a test of the ended process for each outcome but ok and failed."""
            with self:
                self.stdin.close()
                out = self.stdout.read()
                self.reader.join()
            if self.returncode == 0:
                return "ok", out.rstrip("\n")
            return (next((name for name, holds in outcomes.items() if holds(self)), "failed"),
                    self.messages or f"status {self.returncode}")

    def get(self, _number, key, seconds):
        return self.Process("get", key, "--timeout", duration(seconds)).result()

    def put(self, _number, key, value, seconds):
        return self.Process("put", key, value, "--timeout", duration(seconds)).result(
            unknown=lambda ended: "may have been done" in ended.messages)

    def who(self, _number, name):
        return self.Process("who", name).result()

    def lock(self, number, name, seconds, kind):
        process = self.Process(
            "lock", name, "--wait", duration(seconds), "--label", name, "--conflict-exit-code", "3",
            *(["--durable", "--ttl", f"{TTL}s"] if kind == "durable" else []),
            "--", "sh", "-c", "echo; exec cat")
        if not process.stdout.readline():
            return process.result(taken=lambda ended: ended.returncode == 3)
        locks[number] = process
        return "ok", ""

    def unlock(self, _number, lock):
        return locks.pop(lock).result(lost=lambda ended: ended.returncode == 4)

    def watch(self, number, prefix, revision):
        process = self.Process("watch", "--prefix", prefix, "--rev", revision)
        for line in process.stdout:
            kind, _, *value = line.rstrip("\n").split("\t")
            reply(number, "put" if kind == "put" else "delete", "".join(value))
        return process.result(gap=lambda ended: "Read the keys again" in ended.messages)

    def bench(self, _number, seconds):
        """Its status is 1 after a failed request, which the figures count."""
        process = self.Process("bench", "put", "--clients", "6", "--rate", "60", "--json",
                               "--duration", duration(seconds))
        figures = [line for line in process.stdout if '"failed":' in line]
        result = process.result()
        return ("ok", figures[-1]) if figures and process.returncode in (0, 1) else result


class Warnings(logging.Handler):
    def emit(self, record):
        reply(0, "warning", record.getMessage())


class Python:
    def __init__(self):
        self.client = tenure.Client.from_environment()
        logging.getLogger("tenure").handlers = [Warnings()]

    def who(self, _number, name):
        return "ok", ascii([holder.label for holder in self.client.who(name)])

    def lock(self, number, name, seconds, kind):
        options = {"wait": float(seconds), "label": name}
        lock = (self.client.durable_lock(name, ttl=TTL, **options) if kind == "durable" else
                self.client.lock(name, **options))
        lock.acquire()
        locks[number] = lock
        return "ok", ""

    def unlock(self, _number, number):
        lock = locks.pop(number)
        lock.check()
        lock.release()
        return "ok", ""

    def fork(self, number, *words):
        has_forked, tell_child = os.pipe()
        if (child := os.fork()) == 0:
            os.read(has_forked, 1)
            run(Python(), number, *words)
            os._exit(0)
        reply(number, "forked")
        os.write(tell_child, b"\n")
        os.close(has_forked)
        os.close(tell_child)
        return ("failed", "the child has crashed") if os.waitpid(child, 0)[1] else None


def run(driver, number, command, *words):
    try:
        result = getattr(driver, command)(number, *words)
    except tenure.Error as error:
        result = {tenure.LockTaken: "taken", tenure.LockLost: "lost"}.get(type(error),
                                                                          "failed"), error
    if result is not None:
        reply(number, *result)


def main():
    driver = {"tool": Tool, "python": Python}[sys.argv[1]]()
    for words in map(str.split, sys.stdin):
        if words[1] == "exit":
            sys.exit(int(words[2]))
        threading.Thread(target=run, args=(driver, *words), daemon=True).start()


main()
