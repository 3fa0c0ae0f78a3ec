#!/usr/bin/env python3
"""After a restore, a revocation is repeated before any client can connect."""
import json
import sys

from pages import page, replaced
from setup_world import SetupWorld
from world import eventually, expect, hosts, tap

RESTORE = page("guides/backup.md#restore-a-backup")


def put_with(world, folder, host):
    return world.attempt(world.members[0], (
        f"tenure put /ann/a 1 --timeout 2s --endpoints https://{host}:2379 "
        f"--ca {folder}/cluster-ca.pem --cert {folder}/client.pem --key {folder}/client.key"))


@RESTORE.tests("Keep clients out until access is corrected")
def a_revoked_certificate_never_works_again(world):
    a = world.members[0]
    lost, _ = (json.loads(world.sh(a, f"tenure cert ann --write /ann/ --out {name} --json 2>log"))
               for name in ("lost", "kept"))
    revoke = f"tenure cert --revoke {lost['id']}"
    world.sh(a, f"tenure backup store; {revoke}")
    _, move, restore, _ = RESTORE.block("tenure restore /backups/store").splitlines()
    for host in world.members:
        world.stop(host)
        world.sh(host, move)
    world.sh(a, replaced(restore, "/backups/store", "store"))

    close, look = RESTORE.block("tenure cert --list").split("systemctl start tenured\n")
    world.sh(a, close)
    world.start(a)
    eventually("the list has the lost certificate", lambda: lost["id"] in world.attempt(a, look)[1])
    for host in (a.name, "localhost"):
        status, out = put_with(world, "lost", host)
        expect(status != 0 and "refused" in out, f"no client connects to {host}", out)
    world.sh(a, f"{look}{revoke}")

    world.sh(a, replaced(RESTORE.block("sed -i"), "systemctl restart tenured", ""))
    world.stop(a)
    for host in world.members:
        world.start(host)
    world.await_ready()
    expect("12379" not in world.sh(a, "tenure members --json"), "the address is the usual one")
    for host in world.members:
        status, out = put_with(world, "lost", host.name)
        expect(status == 1 and "is revoked" in out, f"{host.name} refuses the lost one", out)
        expect(put_with(world, "kept", host.name)[0] == 0, f"{host.name} takes the other one")


def main():
    hosts.enter()
    suite = tap.Suite()
    SetupWorld().passes(suite, a_revoked_certificate_never_works_again)
    return suite.finish()


sys.exit(main())
