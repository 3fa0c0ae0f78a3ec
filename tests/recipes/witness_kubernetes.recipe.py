#!/usr/bin/env python3
"""A Kubernetes API server on each of the two servers of a cluster with a witness. Each of the three
machines is lost in turn, with all its programs, while kubectl watches at another one."""
import shutil

from systemd_world import systemd
from witness_world import WitnessWorld, two_servers_and_a_witness_become_a_cluster
from world import SHARED, cluster, eventually, expect, hosts, play

import kubernetes  # of tests/cluster, which world has put into the path


class KubernetesWorld(WitnessWorld):
    def __init__(self):
        for program in ("kube-apiserver", "kubectl"):
            if not shutil.which(program):
                hosts.skip(f"{program} was not found: see docs/guides/kubernetes.md")
        super().__init__()
        self.beds = {}  # by the name of the server

    def logs(self):
        return "\n".join([super().logs(), *(bed.logs() for bed in self.beds.values())])

    def created(self):
        return {name for bed in self.beds.values() for name in bed.created}

    def start_api_server(self, name):
        """Its compaction is off, because the recipe compares the history."""
        self.beds[name].start_api_server(more=["--etcd-compaction-interval=0"])
        eventually("the API server is ready", self.beds[name].is_ready)

    def use(self, bed):
        for _ in range(5):
            eventually("an object is created", bed.create)
        listed = set(eventually("the objects are listed", bed.names))
        expect(listed >= self.created(), "no object is lost", self.created() - listed)

    def lose_for_a_while(self, name, other):
        """kubectl does not restart a watch that the API server ends."""
        def watched():
            return [line.removeprefix("configmap/") for line in path.read_text().split()]

        path = SHARED / f"watched-without-{name}"
        with open(path, "w", encoding="utf-8") as out:
            cluster.start(self.beds[other].command("get", "configmaps", "--watch", "-o", "name"),
                          stdout=out, env=cluster.environment(KUBECONFIG=""))
        eventually("the watch begins", watched)
        self.use(self.beds.get(name, self.beds[other]))
        self.lose(name)
        self.use(self.beds[other])
        self.judge()
        self.host(name).boot()
        self.await_roles("witness")
        if name in self.beds:
            self.start_api_server(name)
        for bed in self.beds.values():
            self.use(bed)
        eventually("the watch has seen all objects", lambda: set(watched()) >= self.created())
        expect(len(watched()) == len(set(watched())), "it has seen each once", watched())


def an_api_server_runs_on_each_server(world):
    for index, name in enumerate("ab"):
        bed = world.beds[name] = kubernetes.Bed(world.store_for(name),
                                                systemd.Guest(world.host(name)))
        bed.last_name = 1000 * index
        world.start_api_server(name)
        world.use(bed)


def the_witness_is_lost(world):
    world.lose_for_a_while("c", "a")


def the_first_server_is_lost(world):
    world.lose_for_a_while("a", "b")


def the_second_server_is_lost(world):
    world.lose_for_a_while("b", "a")


play(KubernetesWorld,
     two_servers_and_a_witness_become_a_cluster,
     an_api_server_runs_on_each_server,
     the_witness_is_lost,
     the_first_server_is_lost,
     the_second_server_is_lost)
