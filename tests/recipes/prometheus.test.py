#!/usr/bin/env python3
"""A real Prometheus scrapes a cluster that `tenure setup` has prepared, as prometheus.md shows."""
# quiet
import json
import shutil
import sys

from pages import page, replaced
from setup_world import SetupWorld
from world import cluster, eventually, expect, hosts, tap

PROMETHEUS = page("guides/prometheus.md#collect-metrics-with-prometheus")
FOLDER = "/etc/prometheus"


def start_prometheus(world, configuration):
    if world.prometheus:
        world.prometheus.kill()
        world.prometheus.wait()
    world.monitor.write(f"{FOLDER}/prometheus.yml",
                        "global: {scrape_interval: 2s, evaluation_interval: 2s}\n" + configuration)
    world.prometheus = world.background(
        world.monitor, f"exec prometheus --config.file {FOLDER}/prometheus.yml "
        "--storage.tsdb.path $(mktemp -d -p .)", "/var/log/prometheus.log")


def ask(world, path):
    return json.loads(world.sh(world.monitor, f"curl -sf localhost:9090/api/v1/{path}"))["data"]


def await_all_up(world):
    eventually("all members are up", lambda: PROMETHEUS.outputs == [
        world.sh(world.monitor, PROMETHEUS.block("api/v1/targets"))])


def a_user_without_a_right_is_refused(world):
    first = world.members[0]
    world.sh(first, replaced(PROMETHEUS.block("tenure cert"), " --read /prometheus/", ""))
    status = world.sh(first, "cd prometheus; curl -s -o /dev/null -w '%{http_code}' --cacert "
                      "cluster-ca.pem --cert client.pem --key client.key "
                      "https://a.example:2379/metrics")
    expect(PROMETHEUS.inline("401 Unauthorized").startswith(status), "status 401", status)


@PROMETHEUS.tests("Make a certificate", "Scrape each member", "Check it")
def each_member_is_scraped_with_a_certificate(world):
    world.sh(world.members[0], PROMETHEUS.block("tenure cert"))
    shutil.copytree(world.members[0].path("prometheus"), world.monitor.path("prometheus"))
    rules = PROMETHEUS.inline("/usr/local/share/tenure/tenure.rules.yml").rpartition("/")[2]
    world.monitor.write(f"{FOLDER}/{rules}",
                        (cluster.SOURCE / "packaging/prometheus" / rules).read_text())
    # The hosts have only the account root.
    world.sh(world.monitor, replaced(PROMETHEUS.block("chown"), "prometheus:", "root:"))
    start_prometheus(world, PROMETHEUS.block("tls_config"))
    await_all_up(world)


def a_member_without_a_quorum_raises_an_alert(world):
    world.network.cut(world.members[:1], world.members[1:])
    eventually("the alert names the member", lambda: [
        alert["labels"]["instance"] for alert in ask(world, "alerts")["alerts"]
        if alert["labels"]["alertname"] == "TenureNoMajority"] == ["a.example:2379"])
    await_all_up(world)
    world.network.heal()
    world.await_ready()


@PROMETHEUS.tests("Without a certificate")
def each_member_is_scraped_at_the_second_port(world):
    name, value = PROMETHEUS.inline("ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381").split("=")
    for host in world.members:
        world.stop(host)
        world.start(host, **{name: value})
    start_prometheus(world, PROMETHEUS.block("a.example:2381"))
    await_all_up(world)


def main():
    hosts.enter()
    if not shutil.which("prometheus"):
        hosts.skip("Prometheus is missing: tools/unpack.sh prometheus")
    suite = tap.Suite()
    world = SetupWorld()
    world.monitor, world.prometheus = world.add("monitor"), None
    for step in (a_user_without_a_right_is_refused, each_member_is_scraped_with_a_certificate,
                 a_member_without_a_quorum_raises_an_alert,
                 each_member_is_scraped_at_the_second_port):
        if not world.passes(suite, step):
            break
    return suite.finish()


sys.exit(main())
