"""Runs servers and programs of any build on recorded data directories.

The directories contain the members' addresses. So each cluster has a fixed loopback address, and
the caller needs its own network namespace: see enter().
"""
import http.client
import json
import pathlib
import signal
import subprocess
import sys

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder)
             for folder in ("cluster/support", "house")]
import cluster  # noqa: E402
import hosts  # noqa: E402

PATIENCE = 100


class Failed(Exception):
    """A request to a member has failed."""


def enter():
    hosts.enter()
    cluster.loopback_up()


class Members:
    """One cluster. Its directories and logs are in `folder`, by the members' names."""

    def __init__(self, folder, names, address):
        self.folder = folder
        self.names = names
        self.address = address
        self.processes = {}
        folder.mkdir(exist_ok=True)

    def peer(self, name):
        return f"{self.address}:{2380 + 10 * self.names.index(name)}"

    def endpoint(self, name):
        return f"{self.address}:{2379 + 10 * self.names.index(name)}"

    def start(self, name, words, **variables):
        with open(self.folder / f"{name}.log", "a") as log:
            self.processes[name] = subprocess.Popen(
                list(map(str, words)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                text=True, cwd=self.folder,
                env=cluster.environment(ETCD_BCRYPT_COST="4", **variables))

    def start_server(self, name, build, *flags, lease="1s"):
        peers = ",".join(f"{one}={self.peer(one)}" for one in self.names)
        self.start(name, [build / "bin/tenured", "--name", name, "--data-dir", name, "--lease",
                          lease, "--listen-client", self.endpoint(name), *flags,
                          *(["--peers", peers] if len(self.names) > 1 else [])])

    def start_servers(self, build, *flags):
        for name in self.names:
            self.start_server(name, build, *flags)
        for name in self.names:
            self.call(name, "/health")

    def start_program(self, name, program, **variables):
        peers = [word for one in self.names for word in (one, self.peer(one))]
        self.start(name, [program, name, name, *(peers if len(self.names) > 1 else [])],
                   **variables)

    def start_programs(self, program):
        for name in self.names:
            self.start_program(name, program)

    def tenure(self, build, *words, **variables):
        status, out, err = cluster.run([build / "bin/tenure", *words], PATIENCE, cwd=self.folder,
                                       env=cluster.environment(**variables))
        if status != 0:
            raise Failed(f"tenure {words[0]}: {out}{err}")

    def ask(self, name, line):
        """Gives a command to a program (groups.c). Returns the words of its answer."""
        print(line, file=self.processes[name].stdin, flush=True)
        answer = self.processes[name].stdout.readline()
        if not answer or answer.startswith("error"):
            raise Failed(f"{name}: {line}: {answer or 'the program has ended'}")
        return answer.split()

    def send(self, name, method, path, body=None, login=None):
        """Returns the answer with its body unread."""
        connection = http.client.HTTPConnection(self.endpoint(name), timeout=PATIENCE)
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Connection": "close", **({"Authorization": login} if login else {})})
        return connection.getresponse()

    def call(self, name, path, body=None, login=None):
        """Sends a request, and retries while the member starts or has no leader."""
        seen = None

        def attempt():
            nonlocal seen
            if self.processes[name].poll() is not None:
                raise Failed(f"{name} has ended with status {self.processes[name].poll()}")
            try:
                with self.send(name, "GET" if body is None else "POST", path, body, login) as got:
                    seen = got.status, got.read().decode()
            except ConnectionRefusedError as error:
                seen = 503, error
            return seen[0] not in (503, 504)

        if not cluster.wait_for(attempt, PATIENCE) or seen[0] != 200:
            raise Failed(f"{name}: {path}: {seen}")
        return json.loads(seen[1])

    def stop(self):
        for process in self.processes.values():
            process.stdin.close()
            if process.args[0].endswith("tenured"):
                process.send_signal(signal.SIGTERM)
        statuses = [process.wait(PATIENCE) for process in self.processes.values()]
        if any(statuses):
            raise Failed(f"the members have ended with the statuses {statuses}")

    def crash(self):
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.wait()

    def logs(self):
        return "\n".join(f"{log.stem}: {line}" for log in sorted(self.folder.glob("*.log"))
                         for line in log.read_text(errors="replace").splitlines()[-20:])
