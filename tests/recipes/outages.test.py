#!/usr/bin/env python3
"""The pages on a member that is cut off, a full shutdown, and a new cluster that does not form."""
# timeout: 600
import sys
import time

from pages import Page, page, replaced
from setup_world import SETUP, SetupWorld
from world import PATIENCE, eventually, expect, hosts, tap

MONITOR = page("guides/prometheus.md#probes-commands-and-logs")
RESTART = page("guides/restart.md#restart-the-members")
# The page's other sections are no procedures.
TROUBLESHOOTING = Page("docs/reference/troubleshooting.md")
METRICS = MONITOR.inline("ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381")
TTL = 8


@RESTART.tests("A full shutdown, or a power failure")
def leases_and_durable_locks_outlast_an_outage_longer_than_their_ttl(world):
    a = world.members[0]
    clients = [world.background(a, f"exec tenure {command}", "/var/log/clients.log") for command in
               (f"lock --durable --ttl {TTL}s durable -- sh -c 'touch durable; exec sleep 600'",
                "lock plain -- sh -c 'touch plain; exec sleep 600'")]
    eventually("both jobs run", lambda: a.path("durable").exists() and a.path("plain").exists())
    lease = world.sh(a, f"tenure lease grant {TTL}s").strip()
    clients.append(world.background(a, f"exec tenure lease keep-alive {lease}",
                                    "/var/log/clients.log"))
    world.sh(a, f"tenure put /kept 1; tenure put /leased 1 --lease {lease}")
    for host in world.members:
        host.server.kill()
        host.server.wait()
    time.sleep(TTL + 1)
    statuses = [client.wait(PATIENCE) for client in clients]
    expect(statuses[:2] == [4, 4] and statuses[2] != 0, "the clients give up", statuses)

    for host in world.members:
        world.sh(host, f"echo {METRICS} >>/etc/default/tenured")  # for the next step
        world.start(host)
    read = "printf 'get /leased\\nget durable/ --prefix\\n' | tenure txn"
    keys = eventually("the store serves", lambda: [world.sh(a, read)])[0]
    expect("/leased" in keys and "durable/" in keys, "the lease and the lock are there", keys)
    world.sh(a, "tenure lock --durable durable -- true; tenure lock plain -- tenure get /kept")
    eventually("the lease expires", lambda: "/leased" not in world.sh(a, read))


@MONITOR.tests("The health check of a load balancer")
def the_health_check_fails_at_a_member_that_is_cut_off(world):
    a, b, c = world.members
    balancer, check = world.add("balancer"), MONITOR.block("/serving")
    eventually("a passes", lambda: world.sh(balancer, check))
    status, out = world.attempt(balancer, "curl -fk https://a.example:2379/serving")
    expect(status != 0, "the client port needs a certificate", out)
    world.network.cut([a], [b, c])
    eventually("a fails", lambda: "error: 503" in world.attempt(balancer, check)[1])
    eventually("b passes", lambda: world.sh(balancer, replaced(check, "a.example", "b.example")))
    world.network.heal()


def a_cluster_without_a_founder_is_started_afresh(world):
    for host in world.members:
        world.stop(host)
        world.sh(host, "rm -r /var/lib/tenure/* /var/log/tenured.log")
    out = world.sh(world.members[0], SETUP.block("tenure setup --name a"))
    expect("No cluster is founded" in out, "--first founds none", out)
    for host in world.members:
        world.start(host)
    waits = TROUBLESHOOTING.inline("no member has admitted this node yet")
    for host in world.members:
        eventually(f"{host.name} waits", lambda: world.sh(
            host, f"grep '{waits}' /var/log/tenured.log"))
    eventually("the status names the other addresses", lambda: "b.example:2380" in world.attempt(
        world.members[0], TROUBLESHOOTING.inline("tenure status"))[1])

    for host in world.members:
        world.stop(host)
        world.attempt(host, replaced(TROUBLESHOOTING.block("mkdir -m 700"),
                                     "systemctl stop tenured", ""))
    world.set_up()
    world.sh(world.members[2], "tenure put /k v")


def main():
    hosts.enter()
    suite = tap.Suite()
    world = SetupWorld()
    for step in (leases_and_durable_locks_outlast_an_outage_longer_than_their_ttl,
                 the_health_check_fails_at_a_member_that_is_cut_off,
                 a_cluster_without_a_founder_is_started_afresh):
        if not world.passes(suite, step):
            break
    return suite.finish()


sys.exit(main())
