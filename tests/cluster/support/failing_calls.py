"""Runs members with one injected system call failure: see preload/failing_calls.c.

A *story* is a test scenario that runs on a Stage. One of its members, the *subject*, gets the
failure. A run either lists the subject's call sites (*places*), or makes the call at one of them
fail. It then checks:

1. The subject finishes the story, or exits with status 1 and a message. No signal kills it.
2. The other members keep running.
3. After a restart without failures, the subject has each acknowledged key and accepts a new one.
"""
import base64
import collections
import errno
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import time

import cluster

Place = collections.namedtuple("Place", "step call callers")
Failure = collections.namedtuple("Failure", "place error")

MEMORY = ("malloc", "calloc", "realloc", "aligned_alloc", "posix_memalign", "strdup", "mmap")
DISK = ("open", "create", "mkdir", "fdopendir", "readdir", "stat", "fstat", "fstatat", "faccessat",
        "flock", "pread", "pwrite", "fallocate", "ftruncate", "fsync", "fdatasync", "renameat",
        "unlinkat")
# The errors to inject for each call, one per run. Calls that are not listed get EIO.
ERRORS = {
    **dict.fromkeys(MEMORY, [errno.ENOMEM]),
    **dict.fromkeys(("ring_setup", "getaddrinfo", "setsockopt", "fdopendir"), [errno.ENOMEM]),
    **dict.fromkeys(("pwrite", "fallocate", "fsync", "fdatasync", "renameat", "mkdir"),
                    [errno.EIO, errno.ENOSPC]),
    **dict.fromkeys(("socket", "accept4", "eventfd", "pipe2", "timerfd_create", "epoll_create1",
                     "memfd_create", "fopen", "opendir", "open"), [errno.EMFILE]),
    **dict.fromkeys(("pthread_create", "posix_spawn", "ring_submit", "__io_uring_get_cqe"),
                    [errno.EAGAIN]),
    **dict.fromkeys(("bind", "listen", "getsockname", "getpeername"), [errno.ENOBUFS]),
    "create": [errno.EMFILE, errno.ENOSPC],
    "epoll_ctl": [errno.ENOSPC],
    "connect": [errno.ENETUNREACH],
    "send": [errno.EPIPE, errno.ENOBUFS],
    "recv": [errno.ECONNRESET],
}
STEPS = {"s": "start", "w": "write", "c": "checkpoint", "t": "transfer", "e": "stop"}
MIB = 1 << 20
PATIENCE = 40.0  # a store that can't be opened is tried again after 5 s
LAST_WORDS = re.compile(r"^\S+ error +\S+: \w|^tenured?: \w", re.MULTILINE)


class Ended(Exception):
    """The subject has exited before the end of the story."""


class Wrong(Exception):
    """A member has broken one of the rules above."""


def failures_at(place):
    return [Failure(place, error) for error in ERRORS.get(place.call, [errno.EIO])]


def describe(failure):
    """A readable description, with the callers' functions and lines if addr2line is installed."""
    place = failure.place
    callers = place.callers.split()
    own = [hex(int(one[1:], 16) - 1) for one in callers if one.startswith("+")]
    if own and shutil.which("addr2line"):
        lines = cluster.run(["addr2line", "-fps", "-e", cluster.TENURED, *own])[1].splitlines()
        callers = [one for one in callers if not one.startswith("+")] + lines
    return (f"{STEPS[place.step]}: {place.call} fails with {errno.errorcode[failure.error]} in "
            + " < ".join(callers))


def encode(text):
    return base64.b64encode(text.encode()).decode()


class Stage:
    """Ports and a folder that are reused for consecutive runs. Members are n0, n1 and n2."""

    saved = {}  # acknowledged keys of each cached data directory, by the function that made it

    def __init__(self, folder, library):
        self.folder = folder
        self.library = library
        ports = cluster.free_ports(6)
        self.peers = [f"127.0.0.1:{port}" for port in ports[:3]]
        self.clients = [f"127.0.0.1:{port}" for port in ports[3:]]
        self.clear(None)

    def clear(self, failure):
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        self.failure = failure
        self.processes = {}
        self.commands = {}
        self.subject = None
        self.acknowledged = {}
        self.tls = None  # the clients' SSL context, if members have certificates
        (self.folder / "step").write_text("-")
        (self.folder / "report").touch()

    # ---- Members

    def step(self, letter):
        with open(self.folder / "step", "r+") as file:
            file.write(letter)

    def data(self, index):
        return self.folder / f"n{index}"

    def log(self, index):
        return (self.folder / f"n{index}.log").read_text(errors="replace")

    def launch(self, index, **variables):
        with open(self.folder / f"n{index}.log", "w") as log:
            self.processes[index] = subprocess.Popen(
                self.commands[index], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=cluster.environment(**variables))

    def command(self, index, flags):
        self.commands[index] = [cluster.TENURED, "--name", f"n{index}", "--data-dir",
                                self.data(index), "--listen-client", self.clients[index],
                                "--lease", "300ms", "--election-timeout", "300", "--names-max",
                                "64", *flags]

    def start(self, index, *flags):
        self.command(index, flags)
        self.launch(index)

    def start_subject(self, index, *flags, ring=True):
        variables = {"LD_PRELOAD": str(self.library), "TN_CALLS_STEP": str(self.folder / "step"),
                     "TN_CALLS_REPORT": str(self.folder / "report")}
        if self.failure is not None:
            variables["TN_CALLS_PLACE"] = " ".join(self.failure.place).strip()
            variables["TN_CALLS_ERROR"] = str(self.failure.error)
        if not ring:
            variables["TN_CALLS_NO_RING"] = "1"
        self.subject = index
        self.command(index, flags)
        self.launch(index, **variables)

    def stop(self, index, number=signal.SIGTERM):
        process = self.processes[index]
        process.send_signal(number)
        try:
            process.wait(PATIENCE)
        except subprocess.TimeoutExpired as error:
            raise Wrong(f"n{index} does not stop") from error
        if index != self.subject:
            del self.processes[index]

    def until(self, what, holds):
        """Polls holds() and returns its first true result. Raises if a member exits meanwhile."""
        end = cluster.now() + PATIENCE
        while cluster.now() < end:
            for index, process in self.processes.items():
                if process.poll() is not None:
                    raise Ended() if index == self.subject else Wrong(
                        f"n{index} has ended with status {process.returncode}")
            result = holds()
            if result:
                return result
            time.sleep(0.02)
        raise Wrong(f"no member has ended, but this does not happen: {what}")

    # ---- Clients

    def try_once(self, index, path, body=None):
        """The body of an answer with status 200, or None."""
        connection = (http.client.HTTPSConnection(self.clients[index], timeout=5, context=self.tls)
                      if self.tls else http.client.HTTPConnection(self.clients[index], timeout=5))
        try:
            connection.request("GET" if body is None else "POST", path,
                               None if body is None else json.dumps(body))
            answer = connection.getresponse()
            text = answer.read()
            return text if answer.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def ask(self, index, path, body=None):
        return self.until(f"n{index} answers {path}", lambda: self.try_once(index, path, body))

    def put(self, index, size=20):
        key = f"key{len(self.acknowledged):05}"
        value = (key * size)[:size]
        self.ask(index, "/v3/kv/put", {"key": encode(key), "value": encode(value)})
        self.acknowledged[key] = value

    def pad_log(self, index, size):
        """Grows the log but not the store, by a transaction whose large branch is not taken."""
        branch = [{"request_put": {"key": encode("never"), "value": encode("x" * size)}}]
        self.ask(index, "/v3/kv/txn", {"failure": branch})

    def lengthen_log(self, index, mebibytes):
        for _ in range(mebibytes):
            self.pad_log(index, MIB)

    def lengthen_log_to(self, index, mebibytes):
        """A member that stalls may propose a value again, so the log grows by more than was sent.
        Hence its length is read from the member, and the last values are small."""
        for _ in range(4 * mebibytes):
            (store,) = json.loads(self.ask(index, "/v1/groups"))["groups"]
            missing = mebibytes * MIB - store["log_bytes"]
            if missing <= 0:
                return
            self.pad_log(index, min(MIB, (missing + MIB) // 8))
        raise Wrong(f"the log of n{index} does not grow to {mebibytes} MiB")

    def check_keys(self, index):
        """Checks that the member has each acknowledged key. Returns the revision."""
        answer = self.ask(index, "/v3/kv/range", {"key": encode("key"), "range_end": encode("kez")})
        found = {pair["key"]: pair.get("value") for pair in json.loads(answer).get("kvs", [])}
        lost = [key for key, value in self.acknowledged.items()
                if found.get(encode(key)) != encode(value)]
        if lost:
            raise Wrong(f"n{index} lacks {len(lost)} acknowledged keys, such as {lost[0]}")
        return int(json.loads(answer)["header"]["revision"])

    # ---- Data that takes long to make

    def begin_with(self, make):
        """Gives n0 the data directory that make() produces. make() runs only once, while the call
        sites of the first story that needs it are listed. Later runs use a copy."""
        kept = self.folder.parent / make.__name__
        if make not in Stage.saved:
            make(self)
            shutil.copytree(self.data(0), kept)
            Stage.saved[make] = dict(self.acknowledged)
            return
        shutil.copytree(kept, self.data(0))
        self.acknowledged = dict(Stage.saved[make])

    # ---- A run

    def judge_end(self, was_stopped):
        status = self.processes[self.subject].returncode
        log = self.log(self.subject)
        if status < 0:
            raise Wrong(f"it has died by {signal.Signals(-status).name}")
        if not (status == 0 and was_stopped and log.endswith(": stopped\n")
                or status == 1 and LAST_WORDS.search(log)):
            raise Wrong(f"it has ended with status {status}, and without the message for that")

    def judge_restart(self):
        index, self.subject = self.subject, None
        os.rename(self.folder / f"n{index}.log", self.folder / f"n{index}-failing.log")
        self.launch(index)
        self.check_keys(index)
        self.put(index)
        if "damaged" in self.log(index):
            raise Wrong("the next start finds damage")

    def play(self, story, failure=None):
        """Runs the story. Returns the call sites that were listed or have failed, and the outcome:
        "goes on" or "ends". Raises Wrong with the members' logs if a check fails."""
        self.clear(failure)
        try:
            outcome = "goes on"
            try:
                story(self)
                self.stop(self.subject)
            except Ended:
                outcome = "ends"
            self.judge_end(outcome == "goes on")
            self.judge_restart()
        except Wrong as wrong:
            lines = [f"{log.stem}| {line}" for log in sorted(self.folder.glob("*.log"))
                     for line in log.read_text(errors="replace").splitlines()[-6:]]
            raise Wrong("\n".join([str(wrong), *lines])) from wrong
        finally:
            for process in self.processes.values():
                process.kill()
                process.wait()
        report = (self.folder / "report").read_text().splitlines()
        return [Place(*(line + " ").split(" ", 2)) for line in report], outcome
