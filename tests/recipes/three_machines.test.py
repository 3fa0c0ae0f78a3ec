#!/usr/bin/env python3
# build: plain
# timeout: 600
"""The first guides: bootstrap a cluster, run jobs under locks, restart it."""
import shlex

from pages import page
from secure_world import SecureWorld, three_machines_are_secured_with_one_file
from world import PATIENCE, SHARED, eventually, expect, hosts, play

CRON_JOB = page("guides/cron_job.md")
LOCKS = page("guides/inspect_locks.md")
RESTART = page("guides/restart.md#restart-the-members")
SERVICE = page("guides/single_service.md")


def job(name):
    return f"#!/bin/sh\nhostname >>{hosts.MACHINE}{SHARED}/{name}\n"


@CRON_JOB.tests()
def the_cron_job_runs_on_exactly_one_machine(world):
    endpoints, line = world.adapt(CRON_JOB.block("0 3 * * *")).splitlines()
    command = shlex.quote(f"{endpoints} {line.split(maxsplit=5)[5]}")
    for host in world.members:
        host.write("/usr/local/bin/backup", job("backups"), 0o755)
    runs = [world.background(host, f"env -i PATH=/usr/bin:/bin sh -c {command}", "mail")
            for host in world.members]
    eventually("the job runs", (SHARED / "backups").exists)
    eventually("two machines give up", lambda: [run.poll() for run in runs].count(3) == 2)
    winner = next(host for host, run in zip(world.members, runs) if run.poll() != 3)
    late = next(host for host in world.members if host is not winner)
    expect(world.background(late, f"sh -c {command}", "mail").wait(PATIENCE) == 3,
           "a machine whose clock is late does not run the job again")
    ran = (SHARED / "backups").read_text().split()
    expect(ran == [winner.name], "the job ran once", ran)
    mails = [host.path("mail").read_text() for host in world.members]
    expect(not any(mails), "cron has nothing to mail", mails)
    shown = world.sh(late, CRON_JOB.inline("tenure who nightly-backup"))
    expect(f"member {winner.short}" in shown, f"{winner.name} is shown", shown)
    world.sh(winner, LOCKS.block("tenure unlock --force").replace("NAME", "nightly-backup"))


@SERVICE.tests()
@RESTART.tests()
def no_job_ends_when_the_members_restart_in_turn(world):
    starts = world.billing_starts()
    expect(len(starts) == 1, "billing has started once", starts)
    for host in world.members:
        world.restart(host)
    world.billing_host()
    expect(world.billing_starts() == starts, "billing has run all the time", world.billing_starts())


def the_timer_runs_its_job_on_exactly_one_machine(world):
    for host in world.members:
        host.write(CRON_JOB.inline("/etc/tenure/jobs/nightly-backup"), job("timed"), 0o755)
    world.everywhere(CRON_JOB.inline("systemctl enable --now tenure-lock@nightly-backup.timer"))
    eventually("the cron job's lock is free", lambda: not any(
        lock["name"] == "nightly-backup" and lock["state"] == "owned"
        for host in world.members for lock in world.json(host, "tenure locks")["locks"]))
    runs = [world.background(host, "systemctl start tenure-lock@nightly-backup.service", "timer")
            for host in world.members]
    eventually("the job runs", (SHARED / "timed").exists)
    eventually("two units succeed", lambda: [run.poll() for run in runs].count(0) >= 2)
    ran = (SHARED / "timed").read_text().split()
    expect(len(ran) == 1, "the job ran once", ran)


def the_timers_job_outlives_the_member_that_granted_its_lock(world):
    host, unit = world.members[0], "tenure-lock@long.service"
    host.write("/etc/default/tenure", CRON_JOB.block("TENURE_ENDPOINTS").splitlines()[0] + "\n")
    host.write("/etc/tenure/jobs/long", job("long") +
               "until test -e /run/finish; do sleep 1; done\ntouch /run/finished\n", 0o755)
    world.sh(host, f"systemctl start --no-block {unit}")
    eventually("the job runs", (SHARED / "long").exists)
    owner = world.json(host, "tenure who long")["owner"]["name"]
    killed = next(one for one in world.members if one.short == owner)
    other = next(one for one in world.members if one is not killed)
    world.sh(killed, "systemctl kill --signal=KILL tenured && systemctl stop tenured")
    status, out = world.attempt(other, "tenure lock --wait 25s long -- true")
    expect(status == 124, "the lock is held for more than two lease times", out)
    host.write("/run/finish", "")
    eventually("the job finishes its work", host.path("/run/finished").exists)
    expect(host.unit_property(unit, "Result") == "success", "the unit has not failed")
    world.sh(killed, "systemctl start tenured")
    world.await_ready()


play(SecureWorld,
     three_machines_are_secured_with_one_file,
     the_cron_job_runs_on_exactly_one_machine,
     no_job_ends_when_the_members_restart_in_turn,
     the_timer_runs_its_job_on_exactly_one_machine,
     the_timers_job_outlives_the_member_that_granted_its_lock)
