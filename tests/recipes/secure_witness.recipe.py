#!/usr/bin/env python3
"""set_up_witness.md with `tenure setup`: two servers and a witness have derived certificates."""
from pages import page
from secure_world import SecureWorld
from witness_world import WitnessWorld
from world import play

WITNESS = page("guides/set_up_witness.md#a-new-cluster")


class SecureWitnessWorld(SecureWorld, WitnessWorld):
    pass


def two_servers_and_a_witness_are_secured_with_one_file(world):
    world.start_three(WITNESS.inline("--witness"))
    world.await_roles("witness")
    world.sh(world.host("c"), "tenure put /hello world --endpoints a.example:2379")
    world.certify_load()
    world.go_into_service()


def one_server_goes_on_with_the_witness(world):
    world.lose("a")


play(SecureWitnessWorld,
     two_servers_and_a_witness_are_secured_with_one_file,
     one_server_goes_on_with_the_witness)
