"""A client of locks that speaks plain HTTP, as a script with curl does."""
import http.client
import json
import os
import threading
import time

import cluster


def call(port, path, method="POST", **body):
    """The status and the JSON of the answer, on a new connection. Status 0: there is none."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=cluster.PATIENCE)
    try:
        connection.request(method, f"/v1/{path}", json.dumps(body) if method == "POST" else None)
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())
    except (OSError, http.client.HTTPException):
        return 0, {}
    finally:
        connection.close()


def level(port):
    return call(port, "status", "GET")[1].get("feature_level", {}).get("used", 0)


def request_id():
    return os.urandom(16).hex()


class Session:
    """An acquire with a stream of events."""

    def __init__(self, port, **body):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=cluster.PATIENCE)
        self.connection.request("POST", "/v1/acquire", json.dumps({**body, "session": True}))
        self.stream = self.connection.getresponse()
        self.queued = json.loads(self.stream.readline())

    def next(self):
        """The next event; {}: the stream has ended."""
        line = json.loads(self.stream.readline() or "{}")
        return self.next() if line.get("event") == "alive" else line

    def close(self):
        self.stream.close()
        self.connection.close()


class Keeper(threading.Thread):
    """Keeps a lock without a session, by the rules of api.md: after 503 it tries again, and only
    after 404 it repeats its acquire. `is_lost`: its time was over before it had more."""

    def __init__(self, port, name):
        super().__init__(daemon=True)
        self.port, self.wish = port, {"name": name, "request_id": request_id()}
        self.is_lost, self.is_done = False, threading.Event()
        self.holdings, self.until = [], 0.0
        self.take(cluster.now(), *call(port, "acquire", **self.wish, wait_ms=20000))
        self.start()

    def take(self, sent, status, answer):
        if status == 200:
            self.until = max(self.until, sent + answer["valid_ms"] / 1000)
            self.holdings += [answer["holding"]] * (answer["holding"] not in self.holdings)
        return status

    def run(self):
        has_id = True
        while not self.is_done.is_set() and not self.is_lost:
            until, sent = self.until, cluster.now()
            if has_id:
                status = self.take(sent, *call(self.port, "renew", holding=self.holdings[-1]))
            else:
                status = self.take(sent, *call(self.port, "acquire", **self.wish))
            has_id = status == 200 or (has_id and status != 404)
            self.is_lost = cluster.now() >= until
            time.sleep(0.2 if status == 200 else 0.05)

    def stop(self):
        self.is_done.set()
        self.join()
        return call(self.port, "release", holding=self.holdings[-1])[0]
