#!/usr/bin/env python3
"""The etcd pods of kubeadm switch to tenure and back, under an API server with a running watch.

kubeadm makes the certificates and manifests. The recipe stands in for the kubelet: it runs the
command of each manifest. The API server runs on the test's own host.
"""
import concurrent.futures
import json
import re
import shutil
import types

from pages import page
from swap_world import REFUSAL, SwapWorld, etcd_carries_the_store
from world import PATIENCE, SHARED, cluster, eventually, expect, hosts, play

import kubernetes  # of tests/cluster, which world has put into the path

KUBEADM = page("guides/from_etcd.md#with-kubeadm")
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
PKI = KUBEADM.inline("/etc/kubernetes/pki/etcd")
ACCESS = (f"{PKI}/ca.crt", f"{PKI}/healthcheck-client.crt", f"{PKI}/healthcheck-client.key")


class KubeadmWorld(SwapWorld):
    scheme = "https"

    def __init__(self):
        for program in ("etcd", "kubeadm", "kube-apiserver", "kubectl"):
            if not shutil.which(program):
                hosts.skip(f"{program} was not found: see docs/guides/kubernetes.md")
        super().__init__()
        self.pods = {}
        self.watch = None
        self.bed = kubernetes.Bed(types.SimpleNamespace(
            folder=SHARED, full_hosts=lambda: [f"{host.address}:2379" for host in self.members]))
        self.variables.update(zip(("ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY"), ACCESS))

    def furnish(self, host):
        super().furnish(host)
        self.install(host, "etcd", shutil.which("etcd"))

    def refusals_logged(self):
        return sum(host.path("/var/log/etcd.log").read_text(errors="replace").count(REFUSAL)
                   for host in self.members)

    def logs(self):
        return f"{super().logs()}\n{self.bed.logs()}"

    def kubelet(self, host):
        if pod := self.pods.pop(host, None):
            pod.terminate()
            pod.wait(PATIENCE)
        if host.path(MANIFEST).exists():
            text = host.path(MANIFEST).read_text()
            program = "tenured" if "/tenure/" in text else "etcd"
            options = re.findall(r"^ +- (--.*)$", text, re.MULTILINE)
            self.pods[host] = host.start([f"/usr/local/bin/{program}", *options],
                                         log="/var/log/etcd.log")

    def change_manifests(self, script):
        self.everywhere(script)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(self.kubelet, self.members))

    def found(self):
        first, api = self.members[0], "kubeadm.k8s.io/v1beta4"
        for host in self.members:
            host.write("kubeadm.yaml", "\n---\n".join(map(json.dumps, (
                {"apiVersion": api, "kind": "InitConfiguration",
                 "localAPIEndpoint": {"advertiseAddress": host.address},
                 "nodeRegistration": {"name": host.short, "criSocket": "unix:///run/none"}},
                {"apiVersion": api, "kind": "ClusterConfiguration",
                 "kubernetesVersion": self.sh(host, "kubeadm version -o short").strip(),
                 "etcd": {"local": {"imageTag": f"{self.version}-0", "extraArgs": [
                     {"name": "initial-cluster", "value": self.listed}]}}}))))
        self.sh(first, "kubeadm init phase certs etcd-ca --config kubeadm.yaml")
        for host in self.members[1:]:
            shutil.copytree(first.path(PKI), host.path(PKI))
        self.change_manifests("\n".join(
            f"kubeadm init phase {phase} --config kubeadm.yaml" for phase in (
                "certs etcd-server", "certs etcd-peer", "certs etcd-healthcheck-client",
                "etcd local")))
        self.use_certificate(*map(first.path, ACCESS))

    def start_tenure(self):
        self.change_manifests(KUBEADM.block("mv /etc/kubernetes/manifests"))
        self.change_manifests(KUBEADM.block("image: "))

    def is_ready(self, host):
        """The same check as the kubelet's readiness probe."""
        return self.attempt(host, "curl -sf 127.0.0.1:2381/readyz")[0] == 0

    def set_url(self, _host):
        return KUBEADM.inline("url=https://127.0.0.1:12379")

    def stop_for_restore(self):
        self.change_manifests(KUBEADM.block("/listen-client-urls/"))
        self.save()
        self.change_manifests(KUBEADM.inline("rm /etc/kubernetes/manifests/etcd.yaml"))

    def restore(self, directory=KUBEADM.inline("dir=/var/lib/etcd")):
        super().restore(directory)

    def start_etcd(self):
        self.change_manifests(
            KUBEADM.inline("mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/"))

    def judge(self):
        """kubectl does not restart a watch that the API server ends."""
        super().judge()
        if self.watch:
            bed = self.bed
            eventually("an object is created", bed.create)
            eventually("all are listed", lambda: set(bed.names() or []) >= set(bed.created))
            expect(self.watch.poll() is None, "the watch goes on")
            eventually("the watch has seen all objects", lambda: {
                f"configmap/{name}" for name in bed.created} <= set(watched()))
            expect(len(watched()) == len(set(watched())), "it has seen each once", watched())


def watched():
    return (SHARED / "watched").read_text().split()


def an_api_server_runs_on_etcd(world):
    """The API server's compaction is off, because the recipe compares the history."""
    bed = world.bed
    bed.start_api_server("https", ["--etcd-compaction-interval=0", *(
        f"--etcd-{kind}file={world.members[0].path(path)}"
        for kind, path in zip(("ca", "cert", "key"), ACCESS))])
    eventually("the API server is ready", bed.is_ready)
    with open(SHARED / "watched", "w", encoding="utf-8") as out:
        world.watch = cluster.start(bed.command("get", "configmaps", "--watch", "-o", "name"),
                                    stdout=out, env=cluster.environment(KUBECONFIG=""))


@KUBEADM.tests()
def the_pods_switch(world):
    world.switch()


def the_pods_go_back(world):
    world.go_back()


play(KubeadmWorld,
     etcd_carries_the_store,
     an_api_server_runs_on_etcd,
     the_pods_switch,
     the_pods_go_back)
