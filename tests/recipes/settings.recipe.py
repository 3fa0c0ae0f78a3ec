#!/usr/bin/env python3
"""A cluster that is bootstrapped from a member list: monitoring, configuration, sockets and lease
times."""
import json
import re
import stat

from manual_world import ManualWorld
from pages import page, replaced
from world import eventually, expect, play

COMPATIBILITY = page("reference/etcd_compatibility.md")
LEASE_TIMES = page("concepts/lease_times.md")
METRICS = page("reference/metrics.md")
MONITOR = page("guides/prometheus.md#probes-commands-and-logs")
OPTIONS = page("reference/configuration.md")
PLAIN_KEY = page("guides/three_machines.md#with-a-plain-key-without-tls")
PROMETHEUS = page("guides/prometheus.md#collect-metrics-with-prometheus")
SOCKET = page("guides/connect_client.md#serve-local-clients-on-a-unix-socket")
WITHOUT_TLS = page("../SECURITY.md#what-is-not-promised-without-tls")
CONFIGURATION = "/etc/tenure/tenured.yml"


def listed_peers():
    return PLAIN_KEY.inline(
        "TENURED_PEERS=a=a.example:2380,b=b.example:2380,c=c.example:2380").split("=", 1)


def get(world, host, url, accepted="*/*"):
    """The HTTP status, and the body."""
    out = world.attempt(host, f"curl -s --max-time 30 -w '%{{http_code}}' "
                              f"-H 'Accept: {accepted}' '{url}'")[1]
    return int(out[-3:]), out[:-3]


@PLAIN_KEY.tests("With a static list of members")
def three_machines_with_the_same_list_found_a_cluster(world):
    world.prepare_three()
    for host in world.members:
        world.set(host, PLAIN_KEY.inline("TENURED_JOIN"), None)
        world.set(host, *listed_peers())
        world.enable(host)
    world.await_ready()
    world.go_into_service()


@MONITOR.tests()
@COMPATIBILITY.tests("The log behind it")
def the_probes_and_the_status_page_answer(world):
    first, *others = world.members
    paths = (MONITOR.inline("/health"), MONITOR.inline("/livez"),
             MONITOR.inline("/readyz?verbose"), METRICS.inline("/metrics"))
    for host in world.members:
        for path in paths:
            eventually(f"{path} passes",
                       lambda: get(world, host, f"localhost:2379{path}")[0] == 200)
    groups = world.sh(first, COMPATIBILITY.inline("tenure status --groups"))
    expect("65534" in groups and "median" in groups, "the store's log and its times", groups)
    locks = world.background(first, f"exec {MONITOR.inline('tenure locks --watch')}", "locks")
    top = world.background(
        first, "exec " + replaced(MONITOR.inline("tenure top NAME"), "NAME", "billing"), "top")
    eventually("top shows the lock", lambda: "billing" in first.path("top").read_text())
    eventually("a change of a lock is shown", lambda: not world.sh(
        first, "tenure lock watched -- true") and "watched" in first.path("locks").read_text())
    locks.terminate()
    top.terminate()
    world.network.cut([first], others)
    eventually("/health fails without a majority",
               lambda: get(world, first, "localhost:2379/health")[0] == 503)
    expect(get(world, first, "localhost:2379/livez")[0] == 200, "/livez passes")
    status, html = get(world, first, MONITOR.inline("http://localhost:2379/"), "text/html")
    expect(status == 200 and "<html" in html, "the page works without a majority", html[:200])
    world.network.heal()
    world.await_ready()


@PROMETHEUS.tests("Without a certificate")
@METRICS.tests("Latency")
@COMPATIBILITY.tests("Metrics")
def another_machine_scrapes_the_metrics(world):
    setting = PROMETHEUS.inline("ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381")
    for host in world.members:
        world.set(host, *setting.split("="))
        world.restart(host)
    world.await_traffic()
    configuration = PROMETHEUS.block("a.example:2381")
    series = re.search(r"rate\((\w+)", METRICS.block("histogram_quantile"))[1]
    monitor = world.add("monitor")
    for target in re.search(r"targets: \[(.+)\]", configuration)[1].split(", "):
        status, metrics = get(world, monitor, f"{target}/metrics")
        for name in (series, "etcd_server_has_leader", *(
                f"tenure_{what}_duration_seconds_count" for what in
                ("commit", "log_sync", "execution", "read", "checkpoint", "failover"))):
            expect(status == 200 and f"\n{name}" in metrics, f"{target} has {name}", status)
        expect(get(world, monitor, f"{target}/health")[0] == 200, "the checks are served")
        expect(get(world, monitor, f"{target}/v1/locks")[0] == 404, "nothing else is served")


@SOCKET.tests()
def a_program_connects_to_a_file(world):
    host = world.members[0]
    world.sh(host, replaced(SOCKET.block("UMask=0007"), "0.0.0.0", SOCKET.inline("127.0.0.1")))
    world.await_ready()
    world.sh(host, "tenure put /app/a by-socket")
    out = world.sh(host, replaced(SOCKET.block("etcdctl"), " --user app", ""))
    expect(out == "/app/a\nby-socket\n", "etcdctl reads the key", out)
    mode = stat.S_IMODE(host.path("/run/tenure/socket").stat().st_mode)
    expect(mode & 0o066 == 0o060, "the group can connect, and other users cannot", oct(mode))


@WITHOUT_TLS.tests()
def an_open_port_without_protection_is_refused(world):
    host = world.network.hosts[-1]
    for option, cure in ((f"--listen-client {host.name}:2379", WITHOUT_TLS.inline("--insecure")),
                         (f"--listen-peer {host.name}:2380", "certificates")):
        status, out = world.attempt(host, f"timeout 30 tenured {option}")
        expect(status in (1, 2) and cure in out, f"{option} is refused, naming {cure}", out)


def a_new_name_joins_after_the_lists_are_removed(world):
    for host in world.members:
        world.set(host, listed_peers()[0], None)
        world.restart(host)
    host = world.prepare_another("d")
    world.enable(host)
    world.members.append(host)
    world.await_ready()
    world.members.remove(host)
    world.sh(world.members[0], "tenure members remove d")
    world.await_ready()


@OPTIONS.tests()
def the_members_take_their_options_from_a_file(world):
    for host in world.members:
        text = replaced(OPTIONS.block("name: a\n"), "name: a", f"name: {host.short}")
        host.write(CONFIGURATION, replaced(text, "peer: a.example", f"peer: {host.name}"))
        host.write("/etc/default/tenured",
                   f"TENURED_CONFIG_FILE={CONFIGURATION}\nTENURED_LOG_FORMAT=json\n")
        world.restart(host)
    world.sh(host, "tenure lock logged -- true")
    eventually("a grant is logged as JSON", lambda: [
        json.loads(line) for line in world.log(host).splitlines() if "logged" in line])


@LEASE_TIMES.tests()
def the_lease_time_is_changed_one_member_at_a_time(world):
    first = world.members[0]

    def change(host):
        text = host.path(CONFIGURATION).read_text()
        host.write(CONFIGURATION, replaced(text, "names=10s", "names=5s") + "want: [primary]\n")

    def table_of(host):
        return world.json(host, "tenure status")["nodes"][0]["tables"][0]

    for host in world.members:
        expect(table_of(first)["proposer_ms"] == 10000, "the cluster keeps 10 s", table_of(first))
        eventually("status names the members that have the new time", lambda host=host: [
            other["asked_ms"] for other in table_of(host)["others"]
        ] == [5000] * world.members.index(host))
        change(host)
        world.restart(host)
        expect(table_of(host)["asked_ms"] == 5000, "the member asks for 5 s", table_of(host))
    eventually("the lease time is 5 s at all members", lambda: all(
        table_of(host)["proposer_ms"] == 5000 for host in world.members))
    eventually("one member owns the name that all want", lambda: [
        world.json(host, "tenure who primary").get("state") for host in world.members
    ].count("owned") == 1)


play(ManualWorld,
     three_machines_with_the_same_list_found_a_cluster,
     the_probes_and_the_status_page_answer,
     another_machine_scrapes_the_metrics,
     a_program_connects_to_a_file,
     an_open_port_without_protection_is_refused,
     a_new_name_joins_after_the_lists_are_removed,
     the_members_take_their_options_from_a_file,
     the_lease_time_is_changed_one_member_at_a_time)
