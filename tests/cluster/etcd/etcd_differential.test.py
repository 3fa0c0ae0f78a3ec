#!/usr/bin/env python3
"""The store answers as etcd does.

The same random requests go to a tenured and to an etcd-server, and the answers must be equal, but
for ids, terms and remaining times, and but for the differences that etcd_compatibility.md
explains. The first other difference ends the run.

They go as JSON, and then over gRPC if /usr/bin/python3 has the module grpc. In the last third
authentication is on, and some requests are those of a user who may not do everything.

The seed is printed. SEED=n repeats a run, REQUESTS=n makes it longer, such as 1000000, FORM=grpc or
FORM=json plays only one of the two, and MEMBERS=n makes a cluster of tenured, whose members get the
requests in turn. TROUBLES=n needs three members or more: so many
times a member is killed while others have requests under way, and started again later, or the
leader has to change. The answers must be the same all the while.
"""
# packages: etcd python3-grpcio python3-protobuf
import decimal
import importlib.util
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import etcd_pair  # noqa: E402
import tap  # noqa: E402
from etcd_requests import Requests, pack  # noqa: E402
from etcd_watch import Difference, Watch  # noqa: E402

SEED = int(os.environ.get("SEED") or 1)
REQUESTS = int(os.environ.get("REQUESTS") or 1500)
MEMBERS = int(os.environ.get("MEMBERS") or 1)
TROUBLES = int(os.environ.get("TROUBLES") or 0)
FORM = os.environ.get("FORM")
WATCHES_MAX = 6
STORE_GROUP = "65534"  # the log behind the store
BATCH = 10000  # requests between two lines about the rate
PYTHON = "/usr/bin/python3"  # Debian's packages are installed for this one

# The users are root, who may do everything, and ann.
USERS = [("auth/user/add", '{"name":"root","password":"pw"}'),
         ("auth/user/grant", '{"user":"root","role":"root"}'),
         ("auth/user/add", '{"name":"ann","password":"pw"}'),
         ("auth/role/add", '{"name":"r"}'),
         ("auth/user/grant", '{"user":"ann","role":"r"}'),
         ("auth/enable", "{}")]
TTL_LEFT = re.compile(r'"TTL":"\d+"')

# etcd 3.4 takes these and later releases refuse them: bytes as a list, and unknown orders.
LAX = re.compile(r'"(key|range_?[eE]nd|value)":\[|"sort_?[oO]rder":(-|[3-9]|\d\d)')
REFUSED_NUMBER = re.compile(r"cannot unmarshal number (\S+) into")
BASE64_FIELD = re.compile(r'"(key|range_end|rangeEnd|value)":"([^"]*)"')


def sort_lists(path, text):
    """The keys of a lease and the leases come in any order, and a lease's time goes on."""
    if path not in ("lease/timetolive", "lease/leases"):
        return text
    message = json.loads(TTL_LEFT.sub('"TTL":"some"', text))
    if path == "lease/timetolive" and "keys" in message:
        message["keys"].sort()
    if path == "lease/leases" and "leases" in message:
        message["leases"].sort(key=pack)
    return message


def is_malformed(text):
    """Does it refuse the JSON of the request? The reasons have other words."""
    answer = json.loads(text)
    return answer.get("code") == 3 and not answer["error"].startswith("etcdserver: ")


def mend_base64(field):
    """etcd 3.4 takes only the standard base64, with padding. Later releases take all its forms."""
    text = field[2].replace("-", "+").replace("_", "/")
    return f'"{field[1]}":"{text}{"=" * (-len(text) % 4)}"'


def mend_number(body, number):
    """etcd 3.4 takes a whole number only in plain digits. Later releases take 1.0 and 1e3, too."""
    value = decimal.Decimal(number)
    plain = str(int(value)) if value == int(value) else number
    return re.sub(rf'(?<=[:"\[,]){re.escape(number)}(?=["\]}},])', plain, body)


class Play:
    """One run: its requests, both servers and the watches under way."""

    def __init__(self, etcd, ours, connect):
        self.takes_json = connect is etcd_pair.Connection
        self.has_users = False
        self.is_3_4 = etcd_pair.is_etcd_3_4()
        self.requests = Requests(SEED, MEMBERS)
        self.members = ours
        self.down = None  # the member that was killed
        self.troubles = 0
        self.servers = [etcd_pair.Server(ports, connect) for ports in (etcd, ours.client_ports)]
        self.watches = []  # each with the count of requests at which it ends
        self.count = 0

    def exchange(self, requests, meanwhile=lambda: None):
        """Sends requests to both servers. Yields each request with both answers."""
        for server in self.servers:
            server.send(requests)
        meanwhile()
        for path, body in requests:
            self.count += 1
            etcd, ours = (server.answer() for server in self.servers)
            revision = etcd_pair.REVISION.search(etcd[1])
            if revision and path != "lease/keepalive":
                self.requests.revision = int(revision[1])
            yield path, body, etcd, ours

    def compare(self, requests, meanwhile=lambda: None):
        """Both must answer alike."""
        for path, body, etcd, ours in self.exchange(requests, meanwhile):
            if etcd != ours and not self.are_alike(path, body, etcd, ours):
                raise Difference(f"{path} {body}\netcd:    {etcd[0]} {etcd[1]}\n"
                                 f"tenured: {ours[0]} {ours[1]}")

    def change(self, path, body):
        """The revision after one request."""
        self.compare([(path, body)])
        return self.requests.revision

    def are_alike(self, path, body, etcd, ours):
        if 0 in (etcd[0], ours[0]):
            return False  # no answer
        if "illegal base64" in etcd[1] and not is_malformed(ours[1]):
            self.servers[0].send([(path, BASE64_FIELD.sub(mend_base64, body))])
            return self.servers[0].answer() == ours
        number = REFUSED_NUMBER.search(etcd[1])
        mended = mend_number(body, number[1]) if number and not is_malformed(ours[1]) else body
        if mended != body:
            self.servers[0].send([(path, mended)])
            return self.are_alike(path, mended, self.servers[0].answer(), ours)
        if LAX.search(body) and (is_malformed(ours[1]) or "invalid sort option" in ours[1]):
            return True
        if etcd[0] != ours[0]:
            return False
        if etcd[0] == 200:
            return sort_lists(path, etcd[1]) == sort_lists(path, ours[1])
        return is_malformed(etcd[1]) and is_malformed(ours[1])

    def grant_chosen(self):
        """A lease whose id the servers choose. The requests name it by one that stands for both."""
        common = str(8000000000000000000 + self.count)
        for _, _, *answers in self.exchange([("lease/grant", '{"TTL":"100000"}')]):
            for server, (_, text) in zip(self.servers, answers):
                server.name_lease(common, json.loads(text)["ID"])
        self.requests.chosen.append(common)

    def grant_short(self):
        """A lease with a time below the least one, or a little above. It is revoked at once."""
        ttl = self.requests.random.choice(["-1", "0", "1", "2", "3"])
        self.change("lease/grant", pack({"TTL": ttl, "ID": "77"}))
        for _ in self.exchange([("lease/revoke", '{"ID":"77"}')]):
            pass

    def watch(self):
        if len(self.watches) < WATCHES_MAX:
            watchers, others = self.requests.watchers()
            # Later releases do not answer a request for progress on a stream without watchers.
            others = [other for other in others if self.is_3_4 or "progress_request" not in other]
            watch = Watch(self.servers, watchers, others, self.requests.compacted)
            self.watches.append((watch, self.count + self.requests.random.randint(1, 2000)))

    def finish_watches(self, are_over):
        for pair in [pair for pair in self.watches if are_over(*pair)]:
            self.watches.remove(pair)
            pair[0].finish(self.change)

    def compact(self):
        """After watchers of the past have got it: a server may compact it before."""
        self.finish_watches(lambda watch, _: watch.from_past)
        path, body = self.requests.compaction()
        present = self.change(path, body)
        revision = int(json.loads(body)["revision"])
        if self.requests.compacted < revision <= present:
            self.requests.compacted = revision

    def step(self):
        requests = self.requests
        kind = requests.random.random()
        if kind < 0.05:
            self.watch()
        elif kind < 0.07 and len(requests.chosen) < 3:
            self.grant_chosen()
        elif kind < 0.08 and requests.chosen:
            self.change("lease/revoke", pack({"ID": requests.chosen.pop(0)}))
        elif kind < 0.10:
            self.compact()
        elif kind < 0.11:
            self.grant_short()
        elif kind < 0.25 and self.takes_json:
            self.compare([requests.malformed()])
        elif kind < 0.50 and self.has_users:
            self.compare([requests.permission(), *(requests.of_user() for _ in range(8))])
        else:  # mostly many at once, which is faster, but then their revisions are old
            count = requests.random.choice([1, 1, 2, 32])
            self.compare([requests.next() for _ in range(count)])
        self.finish_watches(lambda _, end: end < self.count)

    def change_leader(self):
        cluster.run([cluster.TENURE, "leader", "drop", STORE_GROUP, "--endpoints",
                     self.members.endpoints])

    def kill(self):
        """One member, which no request waits for."""
        port = self.members.client_ports[self.down]
        self.members.members[self.down].kill()
        self.members.members[self.down].wait()
        print(f"# request {self.count}: killed the member at port {port}", flush=True)

    def start_again(self):
        port = self.members.client_ports[self.down]
        self.members.start(self.down)
        if not cluster.wait_for(lambda: etcd_pair.is_ready(port)):
            raise Difference(f"the member at port {port} does not come back")
        self.servers[1].add(port)
        self.down = None

    def trouble(self):
        """A member fails, comes back, or the leader changes: one after the other."""
        self.finish_watches(lambda *_: True)
        batch = [self.requests.next() for _ in range(32)]
        if self.down is not None:
            self.start_again()
        elif self.troubles % 3 == 2:
            self.compare(batch, self.change_leader)
        else:
            self.down = self.troubles // 3 % MEMBERS
            self.servers[1].leave(self.members.client_ports[self.down])
            self.compare(batch, self.kill)
        self.troubles += 1

    def log_in(self):
        """From now on ann's permissions count. All other requests are those of root."""
        self.finish_watches(lambda *_: True)
        self.compare(USERS)
        for user in ("root", "ann"):
            for _, _, *answers in self.exchange([
                    ("auth/authenticate", f'{{"name":"{user}","password":"pw"}}')]):
                for server, (_, text) in zip(self.servers, answers):
                    server.tokens[user] = json.loads(text)["token"]
        self.has_users = True

    def run(self):
        begun, told = time.monotonic(), 0
        while self.count < REQUESTS:
            if self.count >= told + BATCH:
                told = self.count
                print(f"# {told} requests, {told / (time.monotonic() - begun):.0f} a second",
                      flush=True)
            if self.count >= REQUESTS * 2 / 3 and not self.has_users:
                self.log_in()
            if self.troubles * REQUESTS < self.count * TROUBLES:
                self.trouble()
            self.step()
        self.finish_watches(lambda *_: True)


def play(suite, name, connect):
    """New servers get the requests."""
    memory = pathlib.Path("/dev/shm")
    folder = pathlib.Path(tempfile.mkdtemp(
        prefix="etcd-", dir=memory if os.access(memory, os.W_OK) else None))
    try:
        ports, ours = etcd_pair.start_etcd(folder), etcd_pair.start_tenured(folder, MEMBERS)
        for port in ports + ours.client_ports:
            if not cluster.wait_for(lambda port=port: etcd_pair.is_ready(port)):
                raise RuntimeError(f"no server answers at port {port}")
        run = Play(ports, ours, connect)
        difference = ""
        try:
            run.run()
        except Difference as found:
            difference = f"request {run.count}: {found}"
        suite.check(name, not difference, difference)
    finally:
        cluster.stop_all()
        shutil.rmtree(folder, ignore_errors=True)


def main():
    suite = tap.Suite()
    if shutil.which("etcd") is None:
        suite.skip("answers_as_etcd_does", "there is no etcd (tools/unpack.sh etcd)")
        return suite.finish()
    print(f"# SEED={SEED} REQUESTS={REQUESTS}", flush=True)
    if FORM != "grpc" and not etcd_pair.is_etcd_3_4():
        suite.skip("answers_as_etcd_does", "the JSON of this etcd is not that of 3.4")
    elif FORM != "grpc":
        play(suite, "answers_as_etcd_does", etcd_pair.Connection)
    if FORM == "json":
        return suite.finish()
    if importlib.util.find_spec("grpc") is None:
        suite.skip("answers_as_etcd_does_over_grpc", "there is no module grpc (python3-grpcio)")
        return suite.finish()
    import etcd_grpc
    play(suite, "answers_as_etcd_does_over_grpc", etcd_grpc.Connection)
    return suite.finish()


if __name__ == "__main__":
    if (importlib.util.find_spec("grpc") is None and sys.executable != PYTHON and
            subprocess.run([PYTHON, "-c", "import grpc"], capture_output=True).returncode == 0):
        os.execv(PYTHON, [PYTHON, __file__])
    sys.exit(main())
