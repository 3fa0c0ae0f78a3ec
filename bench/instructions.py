#!/usr/bin/env python3
"""Counts the instructions that a single member executes for a request of one HTTP client.

The member runs under valgrind's callgrind, which counts in all threads, but not in the kernel.
Other load on the machine makes a round longer, and so adds work of the member's timers. Therefore
the largest periodic jobs are not counted. For the others, and for any that the compiler has
inlined, the count of an idle member for the same time is subtracted."""
import argparse
import contextlib
import http.client
import json
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from servers import cluster

ROUNDS = 3
REPETITIONS = 300
IDLE_SECONDS = 20  # much longer than the period of any frequent timer
TIMEOUT_SECONDS = 120
PERIODIC_JOBS = ("tn__history_sample", "tn__peers_on_tick", "tn__etcd_keeper_timer")


def call(client: http.client.HTTPConnection, path: str, **fields: object) -> Any:
    body = json.dumps(fields).encode()
    client.putrequest("POST", path, skip_host=True, skip_accept_encoding=True)
    client.putheader("Host", "localhost")
    client.putheader("Content-Type", "application/json")
    client.putheader("Content-Length", str(len(body)))
    # One segment for the head and the body, so that the member always reads them at once.
    client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    client.endheaders(body)
    client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
    response = client.getresponse()
    answer = response.read().decode()
    if response.status != 200:
        raise ConnectionError(f"{path} has answered {response.status}: {answer}")
    return json.loads(answer)


def put(client: http.client.HTTPConnection) -> None:
    call(client, "/v3/kv/put", key="YQ==", value="Yg==")


def lock_and_unlock(client: http.client.HTTPConnection) -> None:
    grant = call(client, "/v1/acquire", name="a", wait_ms=60000)
    call(client, "/v1/release", holding=grant["holding"])


class Profile(NamedTuple):
    path: pathlib.Path
    instructions: int
    seconds: float


class Member:
    """A member under callgrind, and a connection to it."""

    def __init__(self, program: str, folder: pathlib.Path) -> None:
        client_port, peer_port = cluster.free_ports(2)
        self.folder = folder
        self.dumps = 0
        self.dumped_at = time.monotonic()
        self.client = http.client.HTTPConnection("127.0.0.1", client_port, TIMEOUT_SECONDS)
        with open(folder / "log", "wb") as log:
            self.process = cluster.start(
                ["valgrind", "--tool=callgrind", f"--callgrind-out-file={folder}/callgrind.out",
                 *(f"--toggle-collect={job}" for job in PERIODIC_JOBS), "--collect-atstart=yes",
                 program, "--bootstrap", "--data-dir", str(folder / "data"),
                 "--listen-client", f"127.0.0.1:{client_port}",
                 "--listen-peer", f"127.0.0.1:{peer_port}", "--election-timeout", "5000"],
                stderr=log)

    def close(self) -> None:
        self.client.close()
        self.process.kill()
        self.process.wait()

    def is_ready(self) -> bool:
        if self.process.poll() is not None:
            raise RuntimeError(f"the member has ended: {(self.folder / 'log').read_text()}")
        try:
            self.client.connect()
            put(self.client)
            lock_and_unlock(self.client)
        except ConnectionError:
            self.client.close()
            return False
        return True

    def dump(self) -> Profile:
        """Writes the profile of all that has run since the last dump."""
        subprocess.run(["vgdb", f"--pid={self.process.pid}", "dump"], check=True,
                       capture_output=True, timeout=TIMEOUT_SECONDS)
        self.dumps += 1
        began, self.dumped_at = self.dumped_at, time.monotonic()
        path = self.folder / f"callgrind.out.{self.dumps}"
        instructions = int(path.read_text().rpartition("\ntotals:")[2])
        return Profile(path, instructions, self.dumped_at - began)

    def profile(self, load: Callable[[http.client.HTTPConnection], None]) -> Profile:
        for _ in range(REPETITIONS):
            load(self.client)
        return self.dump()


def per_repetition(profile: Profile, idle: Profile) -> int:
    timers = idle.instructions * profile.seconds / idle.seconds
    return round((profile.instructions - timers) / REPETITIONS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", default=cluster.TENURED, help="the tenured to measure")
    parser.add_argument("--profiles", type=pathlib.Path, metavar="FOLDER",
                        help="keep the profiles there, for callgrind_annotate")
    options = parser.parse_args()
    if shutil.which("valgrind") is None:
        sys.exit("valgrind is missing: run tools/setup.sh instructions")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder, \
            contextlib.closing(Member(options.program, pathlib.Path(folder))) as member:
        if not cluster.wait_for(member.is_ready, TIMEOUT_SECONDS):
            sys.exit(f"the member does not serve: {(member.folder / 'log').read_text()}")
        member.dump()
        time.sleep(IDLE_SECONDS)
        idle = member.dump()
        for load in (put, lock_and_unlock):
            profiles = [member.profile(load) for _ in range(ROUNDS)]
            counts = sorted(per_repetition(profile, idle) for profile in profiles)
            print(f"{load.__name__.replace('_', ' ')}: {counts[ROUNDS // 2]:,} instructions "
                  f"({counts[0]:,} to {counts[-1]:,})", flush=True)
            if options.profiles:
                options.profiles.mkdir(parents=True, exist_ok=True)
                shutil.copy(profiles[-1].path, options.profiles / load.__name__)


if __name__ == "__main__":
    main()
