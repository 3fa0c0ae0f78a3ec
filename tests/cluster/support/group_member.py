"""Drives programs/backup_member.c, a member with three groups."""
import http.client
import itertools
import json
import pathlib
import random
import subprocess
import tempfile

import cluster

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="group-member-"))
BALLAST = random.Random(1).randbytes(150_000)
serial = itertools.count()


class Member:
    def __init__(self, name="a", *flags):
        self.home = SCRATCH / f"{next(serial)}{name}"
        self.home.mkdir()
        self.data = self.home / "data"
        self.name, self.flags = name, flags
        self.launch()

    def launch(self):
        with open(self.home / "log", "a") as log:
            self.process = subprocess.Popen(
                [cluster.BUILD / "tests" / "backup_member", "--name", self.name, "--data-dir",
                 self.data, "--lease", "1s", *self.flags], cwd=self.home, text=True, stderr=log,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=cluster.environment())
        cluster.started.append(self.process)

    def send(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def answer(self):
        """The error's name and a text; "" if the process has ended."""
        return self.process.stdout.readline().strip().removeprefix("TN_").removeprefix("ERROR_")

    def ask(self, *words):
        self.send(*words)
        return self.answer()

    def do(self, *words):
        answer = self.ask(*words)
        assert answer.startswith("OK"), (self.name, words, answer, (self.home / "log").read_text())
        return [int(word) for word in answer.split()[1:]]

    def counts(self, group=0):
        return self.do("read", group, 30)

    def has_ballast(self):
        return (self.home / "ballast").read_bytes() == BALLAST

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(cluster.PATIENCE) == 0, (self.home / "log").read_text()

    def restart(self):
        self.process.kill()
        self.process.wait()
        self.launch()

    def endpoint(self):
        return self.flags[self.flags.index("--listen-client") + 1]

    def request(self, method, path, **body):
        connection = http.client.HTTPConnection(self.endpoint(), timeout=cluster.PATIENCE)
        connection.request(method, path, json.dumps(body) if body else None,
                           {"Content-Type": "application/json"})
        return connection.getresponse()

    def token(self):
        answer = self.request("POST", "/v1/acquire", name=f"lock{next(serial)}", wait_ms=20000)
        return int(json.load(answer)["token"])

    def all_vote(self):
        members = json.load(self.request("GET", "/v1/members"))["members"]
        return [(one["role"], one["may_stop"]) for one in members] == [("voter", True)] * 3


def three(witness=""):
    ports = cluster.free_ports(6)
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", ports))
    return [Member(name, "--peers", peers, "--listen-client", f"127.0.0.1:{port}",
                   *["--witness"] * (name == witness)) for name, port in zip("abc", ports[3:])]


def start(members, groups=(0,)):
    for member in members:
        member.send("start")
    for member in members:
        assert (answer := member.answer()) == "OK", answer
    for member, group in itertools.product(members, groups):
        member.do("open", group)


def stop(members):
    for member in members:
        member.stop()


def tool(*words):
    status, said, complaint = cluster.run([cluster.BUILD / "bin" / "tenure", *words])
    return status, said + complaint
