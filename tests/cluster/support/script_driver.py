"""script_driver.py tool|python: the drivers of `tenure` and of Python's modules. See drivers.py."""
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
locks, guards, watches = {}, {}, {}  # by the id of their command


def reply(number, outcome, text=""):
    os.write(1, f"{number} {outcome} {urllib.parse.quote(str(text)[:1200])}\n".encode())


def duration(seconds):
    return f"{round(float(seconds) * 1000)}ms"


class Tool:
    """Each line of a command's standard error is a warning, too."""

    class Process(subprocess.Popen):
        def __init__(self, *words, **variables):
            super().__init__([TENURE, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE, text=True, env={**os.environ, **variables})
            self.messages = ""
            self.reader = threading.Thread(target=self.read_messages, daemon=True)
            self.reader.start()

        def read_messages(self):
            for line in self.stderr:
                self.messages += line
                reply(0, "warning", line.rstrip("\n"))

        def is_unknown(self):
            return "may have been done" in self.messages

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
            unknown=self.Process.is_unknown)

    def write(self, _number, seconds, lock, *changes):
        """It has the variables of the lock's command, like a program that outlives that command.
        One change without a condition is `tenure put` or `tenure del`."""
        conditions, steps = [], []
        for action, key, value in (change.split(":") for change in changes):
            conditions += [["if", "missing", key]] * (action == "create")
            steps.append(["del", key] if action == "del" else
                         ["put", key, value, *["--ends-with-guard"] * (action == "bind")])
        is_single = len(steps := conditions + steps) == 1
        process = self.Process(*(steps[0] if is_single else ["txn"]), "--timeout",
                               duration(seconds), *["--guard"] * (lock != "0"),
                               **guards.get(lock, {}))
        if not is_single:
            process.stdin.writelines(" ".join(step) + "\n" for step in steps)
        return process.result(unknown=self.Process.is_unknown,
                              conflict=lambda ended: ended.returncode == 3,
                              lost=lambda ended: ended.returncode == 5)

    def list(self, _number, prefix, seconds):
        outcome, text = self.Process("get", "--prefix", prefix, "--timeout",
                                     duration(seconds)).result()
        return outcome, ("".join(line.partition("\t")[2] for line in text.splitlines())
                         if outcome == "ok" else text)

    def who(self, _number, name, seconds, kinds):
        outcome, text = self.Process("who", name, "--timeout", duration(seconds),
                                     *["--durable"] * (kinds == "durable")).result()
        is_free = text in (f"{name} is free, as far as this member knows",
                           f"{name} has no durable lock")
        return "free" if is_free else outcome, text

    def lock(self, number, name, seconds, kind):
        process = self.Process(
            "lock", name, "--wait", duration(seconds), "--label", name, "--conflict-exit-code", "3",
            *(["--durable", "--ttl", f"{TTL}s"] if kind == "durable" else []),
            "--", "sh", "-c", "echo $(env | grep ^TENURE_LOCK_); exec cat")
        if not (variables := process.stdout.readline()):
            return process.result(taken=lambda ended: ended.returncode == 3)
        locks[number] = process
        guards[number] = dict(word.split("=", 1) for word in variables.split())
        return "ok", ""

    def unlock(self, _number, lock):
        return locks.pop(lock).result(lost=lambda ended: ended.returncode == 4)

    def watch(self, number, prefix, revision):
        process = self.Process("watch", "--prefix", prefix,
                               *(["--list"] if revision == "0" else ["--rev", revision]))
        outcomes = {"put": "put", "list-begin": "list", "list-end": "listed"}
        for line in process.stdout:
            kind, _, *value = line.rstrip("\n").split("\t")
            reply(number, outcomes.get(kind, "delete"), "".join(value))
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

    def get(self, _number, key, seconds):
        pair = self.client.get(key, timeout=float(seconds))
        return ("failed", "there is no such key") if pair is None else ("ok", pair.text)

    def put(self, _number, key, value, seconds):
        self.client.put(key, value, timeout=float(seconds))
        return "ok", ""

    def write(self, _number, seconds, lock, *changes):
        writes = [tenure.Delete(key) if action == "del" else
                  tenure.Put(key, value, tenure.MISSING if action == "create" else None,
                             ends_with_guard=action == "bind")
                  for action, key, value in (change.split(":") for change in changes)]
        self.client.write(writes, guards.get(lock), timeout=float(seconds))
        return "ok", ""

    def list(self, _number, prefix, seconds):
        return "ok", "".join(pair.text for pair in self.client.list(prefix, timeout=float(seconds)))

    def who(self, _number, name, _seconds, _kinds):
        """It has no time limit of its own."""
        labels = [holder.label for holder in self.client.who(name)]
        return "ok" if labels else "free", ascii(labels)

    def lock(self, number, name, seconds, kind):
        options = {"wait": float(seconds), "label": name}
        lock = (self.client.durable_lock(name, ttl=TTL, **options) if kind == "durable" else
                self.client.lock(name, **options))
        lock.acquire()
        locks[number] = lock
        guards[number] = self.client.guard(lock) if kind == "durable" else None
        return "ok", ""

    def unlock(self, _number, number):
        lock = locks.pop(number)
        lock.check()
        lock.release()
        return "ok", ""

    def watch(self, number, prefix, revision):
        outcomes = {tenure.PUT: "put", tenure.DELETE: "delete",
                    tenure.LIST_BEGIN: "list", tenure.LIST_END: "listed"}
        watch = watches[number] = self.client.watch(prefix, prefix=True, revision=int(revision))
        while True:
            try:
                event = next(watch)
                reply(number, outcomes[event.kind], event.text)
            except tenure.Compacted as error:
                reply(number, "gap", error)

    def touch(self, _number, watch):
        return "ok" if watches[watch].in_touch else "out", ""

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
        outcomes = {tenure.LockTaken: "taken", tenure.LockLost: "lost",
                    tenure.Conflict: "conflict", tenure.OutcomeUnknown: "unknown"}
        result = outcomes.get(type(error), "failed"), error
    if result is not None:
        reply(number, *result)


def main():
    driver = {"tool": Tool, "python": Python}[sys.argv[1]]()
    for words in map(str.split, sys.stdin):
        if words[1] == "exit":
            sys.exit(int(words[2]))
        threading.Thread(target=run, args=(driver, *words), daemon=True).start()


main()
