#!/usr/bin/env python3
"""A Kubernetes cluster of one node, in a box: API server, controllers, scheduler, kubelet,
containerd, kube-proxy and CoreDNS. It has the image of the present build, and pulls none.

    node = kubernetes_node.enter(tags)            # first in a test
    tests/hosts/kubernetes_node.py COMMAND...     # runs one command there, such as bash

kubectl and helm then use this cluster, and the test reaches pods and Services by their names. The
namespace `default` enforces the Pod Security Standard "restricted".
"""
import json
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import sys
import time

import box
import image

cluster = box.cluster
FOLDER = pathlib.Path("/var/kubernetes")
CONFIG = FOLDER / "kubeconfig"
ADDRESS, PODS, SERVICES = "10.200.0.1", "10.200.0.0/24", "10.96.0.0/24"
PAUSE = "registry.example/pause:1"
PLUGINS = "/usr/lib/cni"
VOLUMES_COUNT = 40  # a volume is never used again after its claim is deleted
START_SECONDS = 300
NEEDS = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet",
         "kubectl", "coredns", "containerd", "ctr", "runc", "iptables", "conntrack", "catatonit",
         "openssl", f"{PLUGINS}/bridge", *image.NEEDS]
# The kubelet insists on these values, which belong to the whole machine. It gets files of its own.
KERNEL_SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
                   "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
                   "kernel/keys/root_maxbytes": 25000000}


def run(*arguments, typed=""):
    status, out, err = cluster.run([str(one) for one in arguments], START_SECONDS, typed)
    if status != 0:
        raise RuntimeError(f"{' '.join(map(str, arguments))}: status {status}\n{out}{err}")
    return out


def write(path, content):
    """Returns the path. What is no text is written as JSON, which is YAML, too."""
    path = FOLDER / path
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


class Node:
    def __init__(self, tags):
        self.daemons = {}
        self.make_network()
        self.start_control_plane()
        self.start_containerd(tags)
        self.await_success("kubectl", "get", "--raw", "/readyz")
        self.start_controllers()
        self.start_kubelet()
        self.make_volumes()
        run("kubectl", "label", "namespace", "default",
            "pod-security.kubernetes.io/enforce=restricted")
        self.await_success("kubectl", "get", "serviceaccount", "default")
        self.await_success("kubectl", "wait", "--for=condition=Ready", "node/node")

    def start(self, program, *arguments):
        name = os.path.basename(program)
        with open(FOLDER / f"{name}.log", "w", encoding="utf-8") as log:
            self.daemons[name] = cluster.start([program, *map(str, arguments)], stdout=log,
                                               stderr=log, cwd=FOLDER)

    def ended_daemons(self):
        return "".join(f"{name} has ended:\n{(FOLDER / f'{name}.log').read_text()[-3000:]}\n"
                       for name, process in self.daemons.items() if process.poll() is not None)

    def await_success(self, *command):
        until = cluster.now() + START_SECONDS
        while (result := cluster.run(command, START_SECONDS))[0] != 0:
            if self.ended_daemons() or cluster.now() > until:
                raise RuntimeError(f"{' '.join(command)}: {result[2]}{self.ended_daemons()}")
            time.sleep(1)

    def make_network(self):
        run("ip", "link", "add", "cni0", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", f"{ADDRESS}/24", "dev", "cni0")
        run("ip", "route", "add", SERVICES, "dev", "cni0")
        for setting in ("ipv4/ip_forward", "bridge/bridge-nf-call-iptables"):
            path = pathlib.Path("/proc/sys/net", setting)
            if not path.exists():
                box.skip("Kubernetes needs the kernel module br_netfilter")
            path.write_text("1")
        addresses = {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]}
        write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [
            {"type": "bridge", "bridge": "cni0", "isGateway": True, "hairpinMode": True,
             "ipam": addresses}]})
        write("/etc/resolv.conf", f"nameserver {ADDRESS}\nsearch cluster.local\noptions ndots:5\n")

    def start_control_plane(self):
        token = secrets.token_hex()
        run("openssl", "genrsa", "-out", FOLDER / "accounts.key", "2048")
        self.start(str(cluster.BUILD / "static/tenured"), "--data-dir=store",
                   "--listen-client=127.0.0.1:12379", "--watch-progress-notify-interval=5s")
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:12379",
                   f"--advertise-address={ADDRESS}", f"--service-cluster-ip-range={SERVICES}",
                   "--cert-dir=certificates", "--kubelet-preferred-address-types=InternalIP",
                   "--token-auth-file", write("tokens.csv", f"{token},test,test,system:masters\n"),
                   "--service-account-issuer=https://kubernetes.default.svc",
                   "--service-account-key-file=accounts.key",
                   "--service-account-signing-key-file=accounts.key")
        server = {"server": f"https://{ADDRESS}:6443",
                  "certificate-authority": str(FOLDER / "certificates/apiserver.crt")}
        write(CONFIG, {"apiVersion": "v1", "kind": "Config", "current-context": "box",
                       "clusters": [{"name": "box", "cluster": server}],
                       "users": [{"name": "test", "user": {"token": token}}],
                       "contexts": [{"name": "box", "context": {"cluster": "box", "user": "test"}}]
                       }).chmod(0o600)
        os.environ.update(KUBECONFIG=str(CONFIG), HOME=str(FOLDER))

    def start_containerd(self, tags):
        self.start("containerd", "--config", write("containerd.toml", f"""version = 2
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "{PAUSE}"
            restrict_oom_score_adj = true
            disable_apparmor = true
            disable_hugetlb_controller = true
            cni = {{bin_dir = "{PLUGINS}", conf_dir = "{FOLDER}/cni"}}"""))
        pause = f"{FOLDER}/pause:1"  # catatonit is a static program, and -P makes it wait
        run("umoci", "init", "--layout", FOLDER / "pause")
        run("umoci", "new", "--image", pause)
        run("umoci", "insert", "--image", pause, os.path.realpath(shutil.which("catatonit")),
            "/pause")
        run("umoci", "config", "--image", pause, "--config.entrypoint=/pause", "--config.cmd=-P")
        run("skopeo", "copy", f"oci:{pause}", f"docker-archive:{FOLDER}/pause.tar:{PAUSE}")
        self.await_success("ctr", "version")
        images = ("ctr", "--namespace=k8s.io", "images")
        run(*images, "import", FOLDER / "pause.tar")
        run(*images, "import", image.archive())
        run(*images, "tag", image.NAME, *tags)

    def add_image(self, tag, build):
        """An image of another build's programs, with the shared libraries that they need."""
        layout, root = FOLDER / "other", FOLDER / "other-root"
        files = {"/tenured": build / "bin/tenured", "/usr/local/bin/tenure": build / "bin/tenure"}
        files.update({path: path for path in re.findall(r"(/\S+) \(", run("ldd", *files.values()))})
        for target, source in files.items():
            os.makedirs(os.path.dirname(f"{root}{target}"), exist_ok=True)
            shutil.copy(source, f"{root}{target}")
        run("umoci", "init", "--layout", layout)
        run("umoci", "new", "--image", f"{layout}:1")
        run("umoci", "insert", "--image", f"{layout}:1", root, "/")
        run("umoci", "config", "--image", f"{layout}:1", "--config.entrypoint=/tenured",
            "--config.env=PATH=/usr/local/bin")
        run("skopeo", "copy", f"oci:{layout}:1", f"docker-archive:{layout}.tar:{tag}")
        run("ctr", "--namespace=k8s.io", "images", "import", f"{layout}.tar")

    def start_controllers(self):
        alone = (f"--kubeconfig={CONFIG}", "--leader-elect=false", "--secure-port=0")
        self.start("kube-controller-manager", *alone, "--pvclaimbinder-sync-period=2s",
                   "--service-account-private-key-file=accounts.key",
                   "--root-ca-file=certificates/apiserver.crt")
        self.start("kube-scheduler", *alone)
        self.start("kube-proxy", f"--kubeconfig={CONFIG}", f"--cluster-cidr={PODS}",
                   "--conntrack-max-per-core=0", "--oom-score-adj=0")
        # As kubeadm configures it, so the answer that a name is missing lasts for 30 s, too.
        self.start("coredns", "-conf", write("Corefile", f""".:53 {{
            bind {ADDRESS}
            kubernetes cluster.local {{
                kubeconfig {CONFIG} box
                ttl 30
            }}
        }}"""))

    def start_kubelet(self):
        for name, value in KERNEL_SETTINGS.items():
            if os.path.exists(f"/proc/sys/{name}"):
                run("mount", "--bind", write(f"sys/{name}", f"{value}\n"), f"/proc/sys/{name}")
        self.start("kubelet", f"--kubeconfig={CONFIG}", f"--node-ip={ADDRESS}", "--config", write(
            "kubelet.json",
            {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
             "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
             "authorization": {"mode": "AlwaysAllow"}, "cgroupDriver": "cgroupfs",
             "oomScoreAdj": 0, "failSwapOn": False, "failCgroupV1": False, "resolvConf": "",
             "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local",
             "evictionHard": {"memory.available": "10Mi"},
             "imageGCHighThresholdPercent": 100}))  # a deleted image can't be pulled

    def make_volumes(self):
        """They are `local`, because the kubelet does not apply fsGroup to a hostPath."""
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}
        volumes = []
        for number in range(VOLUMES_COUNT + 1):
            path = box.DISK / f"volume-{number}"
            (path / "lost+found").mkdir(parents=True, mode=0o700)
            volumes.append({
                "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": path.name},
                "spec": {"capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"],
                         "local": {"path": str(path)},
                         "nodeAffinity": {"required": {
                             "nodeSelectorTerms": [{"matchExpressions": [here]}]}}}})
        volumes[-1]["spec"].update(storageClassName="shared", accessModes=["ReadWriteMany"],
                                   capacity={"storage": "32Gi"})
        run("kubectl", "create", "-f", "-",
            typed=json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes}))


def enter(tags, needs=()):
    """Starts this program again in a box, and returns the node there. The image has the `tags`."""
    box.enter([*NEEDS, *needs], ["cpu", "cpuset", "memory", "pids"])
    image.archive()
    FOLDER.mkdir()
    return Node(tags)


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] in ("-h", "--help"):
        sys.exit("usage: tests/hosts/kubernetes_node.py COMMAND...")
    enter([f"registry.example/tenure/tenured:{image.VERSION}"])
    sys.exit(subprocess.call(sys.argv[1:]))
