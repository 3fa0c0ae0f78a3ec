#!/usr/bin/env python3
"""Python and the tool behind slow links. A transfer that moves outlasts its endpoint's share of the
time, and a request of a lock does not."""
# quiet
import asyncio
import contextlib
import pathlib
import socket
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, now, wait_for  # noqa: E402
from python_uses import Call, failure_of, fork, status_of, tenure  # noqa: E402

import tenure.aio  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="slow-link-"))
TIMEOUT = 3  # so the first of three endpoints has a share of one second
VALUE = "x" * 300_000
RATE = 100_000  # bytes per second: VALUE takes four seconds as base64
TICK = 0.1
LEASE = 4
FILES = {"ca": f"{SCRATCH}/ca.pem", "certificate": f"{SCRATCH}/client.pem",
         "key": f"{SCRATCH}/client.key"}
FILE_FLAGS = ("--ca", FILES["ca"], "--cert", FILES["certificate"], "--key", FILES["key"])
suite = tap.Suite()


class Link:
    """A relay with a rate for each direction. Its receive buffer is small, so the rest of a request
    waits in the client's send buffer."""

    def __init__(self, port, up=RATE, down=RATE):
        self.rates = {"up": up, "down": down}
        self.carried = {"up": 0, "down": 0}
        self.delay = 0  # of each part
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        self.endpoint = f"127.0.0.1:{self.listener.getsockname()[1]}"
        Call(self.accept, port)

    def accept(self, port):
        while True:
            near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            near.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            Call(self.carry, near, far, "up")
            Call(self.carry, far, near, "down")

    def carry(self, source, target, way):
        with contextlib.suppress(OSError):
            while source.recv(1, socket.MSG_PEEK):
                time.sleep(self.delay)
                if rate := self.rates[way]:
                    data = source.recv(int(rate * TICK))
                    count = len(data)
                    self.carried[way] += count  # first, because the receiver may check it at once
                    target.sendall(data)
                time.sleep(count / rate if rate else TICK)
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


def links_to(members, **rates):
    links = [Link(port, **rates) for port in members.client_ports]
    return links, ",".join(link.endpoint for link in links)


def only_first_is_used(links):
    return [link.carried["up"] for link in links[1:]] == [0, 0]


def python_gets_a_long_value(members):
    links, endpoints = links_to(members)
    assert tenure.Client(endpoints, timeout=TIMEOUT).get("long", timeout=25).text == VALUE
    assert only_first_is_used(links)


def a_watch_of_asyncio_lists_it(members):
    async def first_value():
        async with tenure.aio.Client(endpoints, timeout=TIMEOUT).watch("long") as watch:
            assert (await watch.next(25)).kind is tenure.LIST_BEGIN
            return (await watch.next(25)).text

    links, endpoints = links_to(members)
    assert asyncio.run(first_value()) == VALUE and only_first_is_used(links)


def python_puts_a_long_value(members):
    _, endpoints = links_to(members)
    assert tenure.Client(endpoints, timeout=2).put("sent", VALUE, timeout=25) > 0


def the_limit_of_the_call_ends_an_answer_and_no_other_endpoint_is_blamed(members):
    links, endpoints = links_to(members, down=RATE // 10)
    client, began = tenure.Client(endpoints, timeout=TIMEOUT), now()
    assert failure_of(client.get, "long").code == "timeout" and TIMEOUT <= now() - began < 20
    assert client.get("missing") is None and links[1].carried["down"] > 0


def silence_within_an_answer_leads_to_the_next_endpoint(members):
    links, endpoints = links_to(members)
    links[1].rates["down"] = 100 * RATE
    client = tenure.Client(endpoints, timeout=TIMEOUT)
    call = Call(lambda: client.get("long", timeout=25))
    assert wait_for(lambda: links[0].carried["down"] > 2 * RATE)
    links[0].rates["down"] = 0
    assert call.failure() is None and links[1].carried["down"] > len(VALUE)


def the_tool_gets_a_long_value(members):
    links, endpoints = links_to(members)
    status, out, _ = cluster.run([TENURE, "get", "long", "--timeout=10s", "--endpoints", endpoints])
    assert status == 0 and VALUE in out and only_first_is_used(links)


def a_watch_of_the_tool_lists_it(members):
    links, endpoints = links_to(members)
    with running("watch", "--list", "long", f"--timeout={TIMEOUT}s", "--endpoints",
                 endpoints) as tool:
        assert "list-begin" in tool.stdout.readline() and VALUE in tool.stdout.readline()
    assert links[0].carried["down"] > len(VALUE) and links[1].carried["down"] < RATE


@contextlib.contextmanager
def running(*words):
    tool = cluster.start([TENURE, *words], stdout=subprocess.PIPE)
    try:
        yield tool
    finally:
        tool.terminate()
        tool.wait()


def python_reads_tls_records_that_take_longer_than_a_share(members):
    links, endpoints = links_to(members, down=8000)
    assert len(tenure.Client(endpoints, timeout=TIMEOUT, **FILES).get("long", timeout=25).text) > 0
    assert only_first_is_used(links)


def the_tool_reads_tls_records_that_take_longer_than_a_share(members):
    links, endpoints = links_to(members, down=8000)
    with running("watch", "--list", "long", f"--timeout={TIMEOUT}s", "--endpoints", endpoints,
                 *FILE_FLAGS) as tool:
        assert "list-begin" in tool.stdout.readline() and "xxx" in tool.stdout.readline()
    assert links[1].carried["down"] < 8000


def trickle_for_a_lease_and_a_half(links):
    """An answer takes longer than the lease. Bytes of it arrive during each request to another
    member, so it looks like a late answer. The lease lasts fifty round trips to those members, as
    the manual demands for an adoption."""
    before = links[0].carried["down"]
    links[0].rates["down"] = 1.9 / TICK  # single bytes, with less than a round trip between them
    links[1].delay = links[2].delay = LEASE / 100
    time.sleep(1.5 * LEASE)
    assert links[0].carried["down"] > before


def python_keeps_a_plain_lock_at_a_member_that_trickles(members):
    links, endpoints = links_to(members)
    with tenure.Client(endpoints).lock("python-plain") as lock:
        trickle_for_a_lease_and_a_half(links)
        assert lock.held()


def python_keeps_a_durable_lock_at_a_member_that_trickles(members):
    links, endpoints = links_to(members)
    with tenure.Client(endpoints).durable_lock("python-durable", ttl=LEASE) as lock:
        trickle_for_a_lease_and_a_half(links)
        assert lock.held()


def python_keeps_a_plain_lock_while_a_tls_record_trickles(members):
    links, endpoints = links_to(members)
    with tenure.Client(endpoints, **FILES).lock("python-plain") as lock:
        trickle_for_a_lease_and_a_half(links)
        assert lock.held()


def job_goes_on(members, *words):
    links, endpoints = links_to(members)
    with running("lock", *words, "--endpoints", endpoints, "--", "sh", "-c",
                 "echo $$; exec sleep 60") as tool:
        job = int(tool.stdout.readline())
        trickle_for_a_lease_and_a_half(links)
        assert cluster.is_alive(job)


def a_job_keeps_a_plain_lock_at_a_member_that_trickles(members):
    job_goes_on(members, "job-plain")


def a_job_keeps_a_durable_lock_at_a_member_that_trickles(members):
    job_goes_on(members, "job-durable", "--durable", f"--ttl={LEASE}s")


def a_job_keeps_a_plain_lock_while_a_tls_record_trickles(members):
    job_goes_on(members, "job-plain", *FILE_FLAGS)


def main():
    assert cluster.certify(SCRATCH)
    (SCRATCH / "secure").mkdir()
    secure = cluster.Cluster(3, lease=f"{LEASE}s", scratch=SCRATCH / "secure").start_all(
        f"--client-ca={SCRATCH}/ca.pem", f"--client-cert={SCRATCH}/node.pem",
        f"--client-key={SCRATCH}/node.key")
    plain = cluster.Cluster(3, lease=f"{LEASE}s", scratch=SCRATCH).start_all().wait_ready()
    tenure.Client(plain.endpoints).put("long", VALUE, timeout=cluster.PATIENCE)
    tenure.Client(secure.endpoints, **FILES).put("long", VALUE[:24_000], timeout=cluster.PATIENCE)
    for endpoint in secure.endpoints.split(","):
        client = tenure.Client(endpoint, **FILES)
        assert wait_for(lambda: not failure_of(client.who, "free"))
    children = {use: fork(use, plain) for use in (  # all at once, since they only wait
        python_gets_a_long_value, a_watch_of_asyncio_lists_it, python_puts_a_long_value,
        the_limit_of_the_call_ends_an_answer_and_no_other_endpoint_is_blamed,
        silence_within_an_answer_leads_to_the_next_endpoint, the_tool_gets_a_long_value,
        a_watch_of_the_tool_lists_it, python_keeps_a_plain_lock_at_a_member_that_trickles,
        python_keeps_a_durable_lock_at_a_member_that_trickles,
        a_job_keeps_a_plain_lock_at_a_member_that_trickles,
        a_job_keeps_a_durable_lock_at_a_member_that_trickles)}
    children.update({use: fork(use, secure) for use in (
        python_reads_tls_records_that_take_longer_than_a_share,
        the_tool_reads_tls_records_that_take_longer_than_a_share,
        python_keeps_a_plain_lock_while_a_tls_record_trickles,
        a_job_keeps_a_plain_lock_while_a_tls_record_trickles)})
    for use, child in children.items():
        status = status_of(child)
        suite.check(use.__name__, status == 0, f"status {status}")


cluster.play(main, suite, SCRATCH)
