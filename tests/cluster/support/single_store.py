"""One tenured with its key-value store, for tests that fill it, save it and restore it."""
import base64
import json
import subprocess
import urllib.error
import urllib.request

import cluster


def text(of):
    return base64.b64encode(of.encode()).decode()


def tenure(*arguments, typed=b"", seconds=120, **more):
    """Runs the command line to its end: status, stdout as bytes, stderr as text."""
    more.setdefault("stdout", subprocess.PIPE)
    if "stdin" not in more:
        more["input"] = typed
    done = subprocess.run([cluster.TENURE, *map(str, arguments)], stderr=subprocess.PIPE,
                          timeout=seconds, check=False, env=cluster.environment(), **more)
    return done.returncode, done.stdout, done.stderr.decode()


class Store(cluster.Member):
    token = None  # for post()

    def __init__(self, folder, name, *flags, before=()):
        super().__init__(folder, name, "--max-txn-ops", "10000", *flags, before=before)

    def wait_open(self):
        """Waits until the store answers a linearizable read, or refuses it for lack of a user
        name."""
        def answers():
            answer = self.ask("kv/range", key=text("a"))
            return "header" in answer or "user name" in answer.get("message", "")
        if not cluster.wait_for(answers):
            raise RuntimeError(f"the store of {self.name} does not open:\n{self.log()}")
        return self

    def post(self, path, body):
        """The response body; empty if the member does not respond."""
        request = urllib.request.Request(f"http://{self.endpoint}{path}", json.dumps(body).encode(),
                                         {"Authorization": self.token} if self.token else {})
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return answer.read()
        except urllib.error.HTTPError as refusal:
            return refusal.read()
        except OSError:
            return b""

    def ask(self, path, **body):
        return json.loads(self.post(f"/v3/{path}", body) or "{}")

    def must(self, path, **body):
        answer = self.ask(path, **body)
        if "header" not in answer:
            raise RuntimeError(f"{path} has failed: {answer}\n{self.log()}")
        return answer

    def put(self, key, value="v"):
        return self.ask("kv/put", key=text(key), value=text(value))

    def fill(self, prefix, count, value="v", **more):
        """Puts keys in transactions of 5,000."""
        for first in range(0, count, 5000):
            self.must("kv/txn", success=[
                {"request_put": {"key": text(f"{prefix}/{i:07}"), "value": text(value), **more}}
                for i in range(first, min(first + 5000, count))])

    def delete(self, prefix):
        """Deletes all keys with the prefix. Returns the revision."""
        answer = self.must("kv/deleterange", key=text(prefix + "/"), range_end=text(prefix + "0"))
        return int(answer["header"]["revision"])

    def count(self):
        found = self.must("kv/range", key="AA==", range_end="AA==", count_only=True)
        return int(found.get("count", 0))

    def size(self):
        return int(self.must("maintenance/status").get("dbSize", 0))

    def tenure(self, command, *arguments, **more):
        return tenure(command, "--endpoints", self.endpoint, *arguments, **more)
