"""A cluster whose members come and go. Each machine has one command line, which never changes."""
import http.client
import json
import shutil
import signal

import cluster
from cluster import TENURE, TENURED, run, wait_for

STORE_GROUP = 65534


def ask(port, path, body=None, seconds=5.0):
    """One request: the answer as an object, or None."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=seconds)
    try:
        connection.request("GET" if body is None else "POST", path,
                           None if body is None else json.dumps(body))
        answer = connection.getresponse()
        text = answer.read()
        return json.loads(text) if answer.status == 200 else None
    except (OSError, http.client.HTTPException, ValueError):
        return None
    finally:
        connection.close()


class Growing:
    """The first machine founds the cluster. The others join it."""

    def __init__(self, folder, names, *flags):
        self.folder = folder
        self.names = list(names)
        self.flags = flags
        ports = cluster.free_ports(2 * len(self.names))
        self.peers = dict(zip(self.names, ports))
        self.clients = dict(zip(self.names, ports[len(self.names):]))
        self.running = {}
        self.key = folder / "key"
        self.key.write_text("a secret of more than sixteen bytes\n")
        self.key.chmod(0o600)

    def endpoints(self, *names):
        return ",".join(f"127.0.0.1:{self.clients[name]}" for name in names or self.names)

    def found(self):
        first = self.names[0]
        return run([TENURE, "init", "--name", first, "--data-dir", str(self.folder / first)])

    def start(self, name, *flags, program=TENURED):
        join = ",".join(f"127.0.0.1:{port}" for port in self.peers.values())
        with open(self.folder / f"{name}.log", "a") as log:
            self.running[name] = cluster.start(
                [program, "--name", name, "--data-dir", str(self.folder / name),
                 "--listen-peer", f"127.0.0.1:{self.peers[name]}", "--listen-client",
                 f"127.0.0.1:{self.clients[name]}", "--cluster-key-file", str(self.key), "--join",
                 join, *self.flags, *flags], stdout=log, stderr=log)

    def kill(self, *names):
        for name in names:
            self.running[name].send_signal(signal.SIGKILL)
        for name in names:
            self.running.pop(name).wait()

    def wipe(self, name):
        shutil.rmtree(self.folder / name, ignore_errors=True)

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def logs(self):
        """The end of what each running member has written."""
        return "\n".join(self.log(name)[-2000:] for name in sorted(self.running))

    def puts(self, name):
        """Can a key be written through this member?"""
        return ask(self.clients[name], "/v3/kv/put", {"key": "AAAA"}, 10) is not None

    def members(self, name):
        """What this member knows: {name: (id, role)} of those that stay, or {}."""
        answer = ask(self.clients[name], "/v1/members") or {"members": []}
        return {m["name"]: (m["node"], m["role"]) for m in answer["members"] if not m["leaving"]}

    def may_stop(self, name, through):
        """Do the others decide everything without this member, as the one asked knows?"""
        answer = ask(self.clients[through], "/v1/members") or {"members": []}
        return any(m["may_stop"] for m in answer["members"] if m["name"] == name)

    def voters(self, name):
        return {n for n, (_, role) in self.members(name).items() if role == "voter"}

    def wait_for_voters(self, *voters):
        """Until all of them know that exactly these vote."""
        return wait_for(lambda: all(self.voters(name) == set(voters) for name in voters), 60)

    def store(self, name):
        """The key-value store's log at this member; {}: unknown."""
        groups = (ask(self.clients[name], "/v1/groups") or {"groups": []})["groups"]
        return next((group for group in groups if group["group"] == STORE_GROUP), {})

    def leader(self, name):
        """The member that leads the store's log, as this one knows; None: none does."""
        return self.store(name).get("leader", {}).get("name")

    def remove(self, name, through):
        """Have a member leave for good. It ends by itself."""
        return run([TENURE, "members", "remove", name, "--endpoints", self.endpoints(through)],
                   60)
