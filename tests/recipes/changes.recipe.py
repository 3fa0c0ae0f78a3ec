#!/usr/bin/env python3
"""Leaders, locks of other clients, new addresses, and more or fewer members."""
from manual_world import ManualWorld, three_machines_become_a_cluster
from pages import page, replaced
from world import eventually, expect, hosts, play

ADDRESS = page("guides/add_remove_members.md#change-a-members-address")
LEADER = page("guides/restart.md#choose-which-member-leads")
LOCKS = page("guides/inspect_locks.md")
MEMBERSHIP = page("guides/add_remove_members.md#add-or-remove-a-member")
OPERATIONS = page("operations.md")
REPLACE = page("guides/replace_member.md#replace-a-member")
RESTART = page("guides/restart.md#restart-the-members")
SERVICE = page("guides/single_service.md")


@LEADER.tests()
def the_leader_is_shown_moved_and_dropped(world):
    def leader():
        groups = world.json(world.members[0], LEADER.inline("tenure leader"))["groups"]
        return (groups[0].get("leader") or {}).get("name")

    def at_the_leader(command):
        name = eventually("a member leads", leader)
        world.sh(next(host for host in world.members if host.short == name), command)

    for command in (RESTART.inline("tenure leader move b"),
                    LEADER.inline("tenure leader move c")):
        at_the_leader(command)
        eventually(f"{command} has its effect", lambda: leader() == command[-1])
    at_the_leader(LEADER.inline("tenure leader drop"))
    eventually("another member leads", lambda: leader() in ("a", "b"))


@LOCKS.tests()
def an_operator_ends_the_lock_of_another_client(world):
    holder, starts = world.billing_host(), world.billing_starts()
    for host in world.members:
        shown = world.sh(host, replaced(LOCKS.inline("tenure who NAME"), "NAME", "billing"))
        expect(f"member {holder.short}" in shown, f"{host.name} shows the holder", shown)
    listed = world.sh(holder, LOCKS.inline("tenure locks"))
    expect("billing" in listed, "the lock is listed", listed)
    out = world.sh(holder, replaced(LOCKS.block("tenure unlock --force"), "NAME", "billing"))
    expect("is free in" in out, "the command prints when the lock will be free", out)
    eventually("billing starts anew", lambda: len(world.billing_starts()) > len(starts))


@SERVICE.tests("What is guaranteed")
def the_service_ends_on_a_machine_that_is_cut_off_and_starts_on_another(world):
    holder = world.billing_host()
    world.members.remove(holder)
    world.network.cut([holder], world.members)
    world.judge()
    world.network.heal()
    world.members = list(world.network.hosts)
    world.await_ready()


def the_service_ends_when_tenure_itself_is_killed(world):
    starts = world.billing_starts()
    world.sh(world.billing_host(), "systemctl kill --kill-whom=main --signal=KILL billing")
    eventually("billing starts anew", lambda: len(world.billing_starts()) > len(starts))


@ADDRESS.tests("One machine moves")
def a_member_gets_a_new_address(world):
    """Also the founder, which has the lowest id and so waits to be dialled."""
    for host, address in zip(world.members, ("10.0.0.101", "10.0.0.102")):
        hosts.ip_batch([f"address add {address}/24 dev eth0"], host.prefix)
        world.set(host, ADDRESS.inline("TENURED_LISTEN_PEER"), f"{address}:2380")
        world.restart(host)
        for other in world.members:
            eventually(f"{other.name} knows the address {address}",
                       lambda: f"{address}:2380" in world.sh(other, "tenure members"))


@MEMBERSHIP.tests()
def two_more_members_and_a_follower_join(world):
    more = [world.prepare_another(name) for name in "def"]
    world.set(more[2], *MEMBERSHIP.inline("TENURED_FOLLOWER=true").split("="))
    for host in more:
        world.enable(host)
    world.members += more
    world.await_ready(followers=more[2:])


def three_members_leave_at_once(world):
    leaving = [host for host in world.members if host.short in "bef"]
    world.members = [host for host in world.members if host not in leaving]
    world.sh(world.members[0], OPERATIONS.inline("tenure members remove b"))
    for name in "ef":
        world.sh(world.members[0],
                 replaced(MEMBERSHIP.inline("tenure members remove NAME"), "NAME", name))
    for host in leaving:
        eventually(f"the member of {host.name} ends with status 3",
                   lambda: host.unit_property("tenured", "ExecMainStatus") == "3")
    world.await_ready()


def a_member_that_has_left_joins_again_with_an_empty_directory(world):
    host = world.network.hosts[1]
    world.sh(host, REPLACE.block("mkdir -m 700"))
    world.members.append(host)
    world.await_ready()


@ADDRESS.tests("All machines move at once")
def all_members_get_new_addresses_at_once(world):
    new = {host: f"10.0.0.{201 + i}" for i, host in enumerate(world.members)}
    settings = dict(line.split("=") for line in ADDRESS.block("TENURED_JOIN=").splitlines())
    listen, join = settings
    restart, check = ADDRESS.block("restart --no-block tenured").splitlines()
    for host, address in new.items():
        world.sh(host, "systemctl stop tenured")
        hosts.ip_batch([f"address add {address}/24 dev eth0"], host.prefix)
        world.set(host, listen, replaced(settings[listen], "10.0.0.201", address))
        world.set(host, join, ",".join(f"{other}:2380" for other in new.values()))
    for host in new:
        world.sh(host, restart)
    world.await_ready()
    for host in new:
        eventually(f"{host.name} has stored all new addresses", lambda: all(
            f"{address}:2380" in world.sh(host, check) for address in new.values()))


play(ManualWorld,
     three_machines_become_a_cluster,
     the_leader_is_shown_moved_and_dropped,
     an_operator_ends_the_lock_of_another_client,
     the_service_ends_on_a_machine_that_is_cut_off_and_starts_on_another,
     the_service_ends_when_tenure_itself_is_killed,
     a_member_gets_a_new_address,
     two_more_members_and_a_follower_join,
     three_members_leave_at_once,
     a_member_that_has_left_joins_again_with_an_empty_directory,
     all_members_get_new_addresses_at_once)
