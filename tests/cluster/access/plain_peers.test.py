#!/usr/bin/env python3
"""Members on separate hosts, with http:// peer URLs and no cluster key. Tests which nodes are
admitted, and what both sides log about a refused node.

Each scenario has its own cluster and ports. Several run at the same time, because a refused node
logs the reason only after some seconds.
"""
import concurrent.futures
import pathlib
import re
import shutil
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, stop_all, wait_for  # noqa: E402

SECONDS = 60
# With more clusters, or with a tool started for each poll of wait_for(), a small machine is so busy
# that leaders lose their leases.
SCENARIOS_AT_ONCE = 4
TOOL_PAUSE_SECONDS = 0.25
KEY = "/etc/cluster.key"
TLS = ("--peer-ca", "/etc/node.pem", "--peer-cert", "/etc/node.pem", "--peer-key", "/etc/node.key")

# Forwards each connection, like a NAT router.
FORWARDER = """
import socket, sys, threading
def copy(source, target):
    with source, target:
        try:
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError as error:
            print(error)
port = int(sys.argv[2])
listener = socket.create_server(("", port))
while True:
    outer = listener.accept()[0]
    try:
        inner = socket.create_connection((sys.argv[1], port))
    except OSError:
        outer.close()
        continue
    for pair in ((outer.dup(), inner.dup()), (inner, outer)):
        threading.Thread(target=copy, args=pair).start()
"""


class Scenario:
    """One cluster. `listed` maps the names of its members to their hosts, as written in URLs."""

    def __init__(self, number):
        self.port = 3000 + 10 * number
        self.is_self_signed = False
        self.listed = {}
        self.logs = {}
        self.processes = []
        self.results = []

    def url(self, address):
        return f"{'https' if self.is_self_signed else 'http'}://{address}:{self.port}"

    def directory(self, name):
        return f"/var/lib/{self.port}-{name}"

    def start(self, host, name, *flags, listed=None, listen=None):
        listed = listed or self.listed
        log = f"{self.port}-{name}.log"
        self.logs[host, name] = host.path(log)
        storage = [] if "--diskless" in flags else ["--data-dir", self.directory(name)]
        flags = (*flags, "--peer-auto-tls") if self.is_self_signed else flags
        process = host.start(
            [TENURED, "--name", name, *storage, "--lease", "1s",
             "--initial-cluster", ",".join(f"{n}={self.url(a)}" for n, a in listed.items()),
             "--listen-peer-urls", self.url(listen or listed[name]),
             "--initial-advertise-peer-urls", self.url(listed[name]),
             "--listen-client-urls", f"http://127.0.0.1:{self.port + 1}", *flags], log=log)
        self.processes.append(process)
        return process

    def play(self, steps, machines):
        steps(self, *machines)
        for process in self.processes:
            process.terminate()

    def log(self, host, name):
        return self.logs[host, name].read_text()

    def has_logged(self, host, name, text):
        return wait_for(lambda: text in self.log(host, name), SECONDS)

    def members(self, host):
        """{name: id} of the members to which the one on this host is connected."""
        time.sleep(TOOL_PAUSE_SECONDS)
        status, out, _ = host.run([TENURE, "members", "--json", "--timeout", "5s",
                                   "--endpoints", f"127.0.0.1:{self.port + 1}"])
        found = last_object(out)["members"] if status == 0 else []
        return {member["name"]: member["node"] for member in found if member["connected"]}

    def meets(self, host, *names):
        return wait_for(lambda: sorted(self.members(host)) == sorted(names), SECONDS)

    def check(self, name, holds):
        logs = "\n".join(f"{member} on {host.name}:\n{self.log(host, member)}"
                         for host, member in self.logs)
        self.results.append((name + "_with_auto_tls" * self.is_self_signed, bool(holds), logs))


def replacement(scenario, a, b, c, d):
    scenario.listed = {"m1": a.address, "m2": b.address, "m3": c.address}
    scenario.start(a, "m1")
    scenario.start(b, "m2")
    third = scenario.start(c, "m3")
    scenario.check("three_hosts_found_a_cluster", scenario.meets(a, "m1", "m2", "m3"))
    warnings = [line for line in scenario.log(a, "m1").splitlines()
                if "not authenticated" in line or "without TLS" in line]
    scenario.check("a_member_warns_once", len(warnings) == 1)

    third.kill()
    third.wait()
    claimant = scenario.start(d, "m3", listen=d.address)
    reason = f"the new m3 does not answer at {c.address}:{scenario.port}"
    scenario.check("a_listed_name_on_another_host_is_refused_and_both_sides_log_why",
                   scenario.has_logged(d, "m3", reason) and scenario.has_logged(a, "m1", reason))
    scenario.check("refusals_are_logged_at_a_bounded_rate",
                   scenario.log(a, "m1").count(reason) <= 8 + SECONDS // 10)
    claimant.kill()
    claimant.wait()

    claimant = scenario.start(d, "m3", "--diskless", listen=d.address)
    reason = "has no data directory, but the member of this name has joined with one"
    scenario.check("a_listed_name_without_a_directory_is_refused",
                   scenario.has_logged(d, "m3", reason) and scenario.meets(a, "m1", "m2"))
    claimant.kill()

    shutil.rmtree(c.path(scenario.directory("m3")))
    scenario.start(c, "m3")
    scenario.check("a_member_with_a_new_disk_is_admitted_at_its_address",
                   wait_for(lambda: scenario.members(a).get("m3") == 4, SECONDS))


def reserve(scenario, host, address):
    def is_accepted():
        time.sleep(TOOL_PAUSE_SECONDS)
        return host.run(["curl", "-sf", "-d", f'{{"peerURLs": ["{scenario.url(address)}"]}}',
                         f"http://127.0.0.1:{scenario.port + 1}/v3/cluster/member/add"])[0] == 0

    return wait_for(is_accepted, SECONDS)


def member_add(scenario, a, b, c, _):
    def add(name, address):
        scenario.check(f"a_place_for_{name}_is_reserved", reserve(scenario, a, address))

    existing = ("--initial-cluster-state", "existing")
    scenario.start(a, "m1", listed={"m1": a.address})
    scenario.start(b, "m2", *existing, listed={"m1": a.address, "m2": b.address})
    reason = f"tenure members add m2 {b.address}:{scenario.port}"
    scenario.check("an_unknown_name_is_refused_and_both_sides_log_the_cure",
                   scenario.has_logged(a, "m1", reason) and scenario.has_logged(b, "m2", reason))
    add("m2", b.address)
    scenario.check("member_add_admits_it", scenario.meets(a, "m1", "m2"))

    # This host knows its own name as a loopback address, as Debian's installer writes it.
    add("m3", c.name)
    scenario.start(c, "m3", *existing, listed={"m1": a.address, "m3": c.name})
    scenario.check("member_add_admits_a_host_name", scenario.meets(a, "m1", "m2", "m3"))


def self_signed(scenario, *machines):
    """Unverified certificates must not admit any node that plain HTTP would refuse."""
    scenario.is_self_signed = True
    member_add(scenario, *machines)


def both_schemes(scenario, a, b, c, d):
    """m2 has a certificate, and listens at both http:// and https://. m1 has none."""
    def peer_urls(host):
        out = host.run(["curl", "-sf", "-d", "{}",
                        f"http://127.0.0.1:{scenario.port + 1}/v3/cluster/member/list"])[1]
        return re.findall(r'"peerURLs":\["([^"]*)"', out)

    scenario.listed = {"m1": a.address, "m2": b.address}
    first = scenario.start(a, "m1")
    scenario.start(b, "m2", *TLS, "--listen-peer-urls",
                   f"{scenario.url(b.address)},https://{b.address}:{scenario.port + 2}")
    scenario.check("a_member_with_both_schemes_dials_one_without_tls_and_warns",
                   scenario.meets(a, "m1", "m2") and
                   f"connect to {b.address}:{scenario.port} can act" in scenario.log(b, "m2"))
    scenario.check("it_lists_the_scheme_of_its_own_address", wait_for(
        lambda: peer_urls(b) == [scenario.url(a.address), scenario.url(b.address)], SECONDS))

    existing = ("--initial-cluster-state", "existing")
    scenario.start(c, "m3", *existing, listed={"m2": b.address, "m3": c.address})
    scenario.start(d, "m4", *existing, "--initial-cluster",
                   f"m2=http://{b.address}:{scenario.port + 2},m4={scenario.url(d.address)}",
                   listed={"m4": d.address})
    scenario.check("its_http_address_admits_no_unknown_name",
                   scenario.has_logged(c, "m3", "m3 is not a known member"))
    scenario.check("it_admits_a_node_without_tls_that_answers_at_its_address",
                   reserve(scenario, b, c.address) and scenario.meets(b, "m1", "m2", "m3"))

    first.kill()
    first.wait()
    scenario.start(a, "m1", *TLS)
    scenario.check("with_only_http_a_certificate_turns_tls_on_and_both_schemes_reach_it",
                   scenario.has_logged(c, "m3", "this member uses TLS") and
                   scenario.meets(a, "m1", "m2"))
    scenario.check("an_https_address_beside_http_admits_nothing_without_tls",
                   scenario.has_logged(d, "m4", "this member uses TLS"))


def false_founder(scenario, a, b, _, d):
    scenario.listed = {"m1": a.address, "m2": b.address}
    scenario.start(b, "m2")
    scenario.start(d, "m1", listen=d.address)
    scenario.has_logged(d, "m1", "founds the cluster")
    scenario.check("a_founder_on_another_host_gets_no_member",
                   scenario.has_logged(b, "m2", "no member has admitted this node yet"))
    scenario.start(a, "m1")
    scenario.check("the_listed_founder_does", scenario.meets(a, "m1", "m2"))


def translated_address(scenario, a, b, c, d):
    """m2 is listed with the address of host d, but its outgoing connections come from host b."""
    d.start([sys.executable, "-c", FORWARDER, b.address, scenario.port], log="forwarder.log")
    scenario.listed = {"m1": a.address, "m2": d.address, "m3": "10.0.0.103"}
    scenario.start(a, "m1")
    second = scenario.start(b, "m2", listen="0.0.0.0")
    scenario.start(c, "m3")
    scenario.meets(a, "m1", "m2", "m3")
    second.kill()
    second.wait()
    shutil.rmtree(b.path(scenario.directory("m2")))
    scenario.start(b, "m2", listen="0.0.0.0")
    scenario.check("members_behind_a_router_and_on_a_second_address_are_admitted",
                   wait_for(lambda: scenario.members(a).get("m2") == 4, SECONDS))


def ipv6(scenario, a, b, c, _):
    places = {"m1": a, "m2": b, "m3": c}
    scenario.listed = {name: f"[{host.address6}]" for name, host in places.items()}
    third = [scenario.start(host, name) for name, host in places.items()][-1]
    scenario.meets(a, "m1", "m2", "m3")
    third.kill()
    third.wait()
    shutil.rmtree(c.path(scenario.directory("m3")))
    scenario.start(c, "m3")
    scenario.check("a_member_is_admitted_over_ipv6",
                   wait_for(lambda: scenario.members(a).get("m3") == 4, SECONDS))


def key_at_one(scenario, a, b, *_):
    scenario.listed = {"m1": a.address, "m2": b.address}
    scenario.start(a, "m1", "--cluster-key-file", KEY)
    scenario.start(b, "m2")
    scenario.check("a_member_with_a_key_demands_it_and_both_sides_log_why",
                   scenario.has_logged(a, "m1", "it has no cluster key and this member has one") and
                   scenario.has_logged(b, "m2", "it has a cluster key and this member has none"))
    scenario.check("the_founder_names_the_reason_beside_the_missing_member", scenario.has_logged(
        a, "m1", f"Missing: m2. {b.address}:{scenario.port}: it has no cluster key"))


def different_lists(scenario, a, b, c, _):
    scenario.start(a, "m1", listed={"m1": a.address, "m2": b.address})
    scenario.start(b, "m2", listed={"m1": a.address, "m2": b.address, "m3": c.address})
    reason = "have different lists of members"
    scenario.check("both_sides_log_that_their_lists_differ",
                   scenario.has_logged(a, "m1", reason) and scenario.has_logged(b, "m2", reason))


def main():
    hosts.enter()
    suite = tap.Suite()
    network = hosts.Network()
    machines = [network.add(name) for name in ("a", "b", "c", "d")]
    machines[0].write(KEY, "a secret of more than sixteen bytes\n", 0o600)
    names = ",".join(f"IP:{host.address}" for host in machines)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node",
                    "-addext", f"subjectAltName={names}",
                    "-keyout", "node.key", "-out", "node.pem"],
                   cwd=machines[0].path("/etc"), check=True, capture_output=True)
    for file in ("/etc/node.key", "/etc/node.pem"):
        machines[1].write(file, machines[0].path(file).read_text(), 0o600)
    machines[2].write("/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 c\n")
    hosts.ip_batch(["address add 10.0.0.103/24 dev eth0"], machines[2].prefix)
    plays = [replacement, member_add, false_founder, translated_address, key_at_one,
             different_lists, self_signed, both_schemes]
    if hosts.has_ipv6():
        plays.append(ipv6)
    else:
        suite.skip("a_member_is_admitted_over_ipv6", "this machine has no IPv6")
    scenarios = [Scenario(number) for number in range(len(plays))]
    try:
        with concurrent.futures.ThreadPoolExecutor(SCENARIOS_AT_ONCE) as pool:
            list(pool.map(lambda play, scenario: scenario.play(play, machines), plays, scenarios))
    finally:
        stop_all()
    for scenario in scenarios:
        for result in scenario.results:
            suite.check(*result)
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
