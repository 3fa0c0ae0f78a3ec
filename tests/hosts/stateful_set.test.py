#!/usr/bin/env python3
# build: plain
"""The life of packaging/kubernetes/tenure.yaml under a real kubelet, by the manual's commands."""
# serial
# timeout: 3600
import re

import kubernetes_world as shared
from kubernetes_world import HOME, page, replaced

GUIDE = page("guides/stateful_set.md")


class World(shared.World):
    def adapt(self, block):
        block = re.sub(r"helm .*maintenance=true\n", lambda _: GUIDE.block("kubectl patch"), block)
        return re.sub(r"helm .*maintenance=false\n", lambda _: GUIDE.block("rollout undo"), block)


@GUIDE.tests()
def three_members_start(world):
    world.sh(GUIDE.block("kubectl create secret"))
    world.sh("openssl verify -x509_strict -CAfile ca.crt tls.crt")
    world.sh(GUIDE.inline("kubectl exec tenure-0 -- tenure members"))
    world.expect_voters(3)
    world.start_clients(HOME / "ca.crt", HOME / "tls.crt", HOME / "tls.key")


def the_list_is_replaced(world):
    world.sh(GUIDE.block("TENURED_JOIN"))


@GUIDE.tests("Add and remove members")
def three_members_become_five(world):
    world.sh(GUIDE.block("--replicas=5"))
    world.expect_voters(5)


def five_members_become_three(world):
    for last in (4, 3):
        world.sh(replaced(GUIDE.block("members remove"), "4", str(last)))
        world.expect_voters(last)


@GUIDE.tests("Restore and recover")
def a_backup_is_restored(world):
    shared.a_backup_is_restored(world)


shared.play(World, three_members_start, the_list_is_replaced, shared.a_volume_is_lost,
            shared.all_pods_are_deleted_at_once, three_members_become_five,
            shared.two_founders_of_five_members_lose_their_volumes, five_members_become_three,
            a_backup_is_restored, shared.one_survivor_is_recovered,
            shared.all_volumes_are_lost_and_no_empty_store_is_served)
