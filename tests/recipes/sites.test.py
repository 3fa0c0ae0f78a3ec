#!/usr/bin/env python3
"""The commands of sites.md, with a and b at the main site and c at the other one. The hosts have no
distance between them: bench/sites.py measures what a request costs."""
# quiet
import json
import sys

from pages import page
from setup_world import SetupWorld
from world import eventually, expect, hosts, tap

SITES = page("guides/sites.md")


def set_and_restart(world, members, command):
    for host in members:
        world.sh(host, command)
        world.stop(host)
        world.start(host)
        world.await_ready()


def leader(world):
    shown = world.sh(world.members[0], SITES.inline("tenure leader"))
    return next((host for host in world.members if f": {host.short} leads" in shown), None)


@SITES.tests("Set the times")
def the_election_timeout_changes(world):
    a = world.members[0]
    shown = world.sh(a, SITES.inline("tenure members --wide"))
    expect(" RTT " in shown, "the members' round trips are shown", shown)
    set_and_restart(world, world.members, SITES.block("ETCD_ELECTION_TIMEOUT"))
    eventually("a lease of keys lasts 1.5 election timeouts at least",
               lambda: json.loads(world.sh(a, "tenure lease grant --json 1s"))["TTL"] == "3")


def the_main_site_takes_the_lead(world):
    a, b, c = world.members
    set_and_restart(world, [c], SITES.block("TENURED_LEADER_PRIORITY"))
    world.sh(a, "tenure leader move c")
    eventually("a or b leads", lambda: leader(world) in (a, b))


@SITES.tests("Place the members", "When the sites are cut apart")
def only_the_main_site_goes_on(world):
    a, b, c = world.members
    world.sh(c, "tenure put /k before")
    world.network.cut([a, b], [c])
    world.sh(a, "tenure put /k after; tenure lock job -- true")
    for command in ("put /j c", "get /k", "lock --wait 0 job -- true"):
        status, out = world.attempt(c, f"tenure {command}")
        expect(status != 0, f"{command} fails at c", out)
    old = world.sh(c, f"{SITES.inline('tenure get --serializable')} /k")
    expect(old == "before", "c has the value from before the cut", old)
    world.network.heal()
    eventually("c has caught up", lambda: world.sh(c, "tenure get /k") == "after")


def main():
    hosts.enter()
    suite = tap.Suite()
    world = SetupWorld()
    for step in (the_election_timeout_changes, the_main_site_takes_the_lead,
                 only_the_main_site_goes_on):
        if not world.passes(suite, step):
            break
    return suite.finish()


sys.exit(main())
