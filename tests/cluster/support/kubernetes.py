#!/usr/bin/env python3
"""A Kubernetes API server, with three servers that speak etcd's API.

    tests/cluster/support/kubernetes.py build/bin/tenured        also by: make kubernetes
    tests/cluster/support/kubernetes.py etcd                     shows that the test itself is right

With --witness after the program, the third server is a witness. With --derived, the servers demand
certificates that are derived from the cluster key.

The API server is real, and so are its controllers and kubectl. There are no nodes, so no
container runs: the test is about what the API server keeps. Each object that kubectl has created
must be there at the end.
"""
# serial
import base64
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import tap  # noqa: E402
from alerts import Monitor  # noqa: E402
from cluster import environment, free_ports, run, start, stop_all, wait_for  # noqa: E402
from etcd_servers import Store  # noqa: E402

PATIENCE = 90.0
TOKEN = "secret"
suite = tap.Suite()


def config_map(name, **more):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **more}}


class Bed:
    """The store, the API server, and the names of the config maps that were created. The API
    server runs on `machine`, a hosts.Host; None: on the test's own."""

    def __init__(self, store, machine=None):
        self.machine = machine
        self.address = machine.address if machine else "127.0.0.1"
        self.folder = store.folder
        self.store = store
        self.port, = free_ports(1)
        self.controllers = None
        self.created = []
        self.last_name = 0

    def start_api_server(self, scheme="http", more=()):
        key, public = self.folder / "accounts.key", self.folder / "accounts.pem"
        run(["openssl", "genrsa", "-out", str(key), "2048"])
        run(["openssl", "rsa", "-in", str(key), "-pubout", "-out", str(public)])
        (self.folder / "tokens.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
        launch = self.machine.start if self.machine else start
        with open(self.folder / "kube-apiserver.log", "a", encoding="utf-8") as log:
            launch(["kube-apiserver",
                    "--etcd-servers",
                    ",".join(f"{scheme}://{host}" for host in self.store.full_hosts()),
                    "--etcd-compaction-interval", "5s", "--event-ttl", "10s",
                    "--bind-address", self.address, "--advertise-address", self.address,
                    "--secure-port", str(self.port),
                    "--cert-dir", str(self.folder / "certificates"),
                    "--endpoint-reconciler-type", "none",
                    "--authorization-mode", "AlwaysAllow",
                    "--token-auth-file", str(self.folder / "tokens.csv"),
                    "--service-account-issuer", "https://kubernetes.default.svc",
                    "--service-account-key-file", str(public),
                    "--service-account-signing-key-file", str(key),
                    "--service-cluster-ip-range", "10.96.0.0/24", *more],
                   stdout=log, stderr=log, cwd=self.folder)

    def start_controllers(self):
        """They make the objects that others ask for, and lead by a lease in the store."""
        address = {"server": f"https://{self.address}:{self.port}",
                   "certificate-authority": str(self.folder / "certificates" / "apiserver.crt")}
        access = self.folder / "controllers.json"
        access.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "here",
            "clusters": [{"name": "here", "cluster": address}],
            "users": [{"name": "admin", "user": {"token": TOKEN}}],
            "contexts": [{"name": "here", "context": {"cluster": "here", "user": "admin"}}]}))
        with open(self.folder / "kube-controller-manager.log", "a", encoding="utf-8") as log:
            self.controllers = start(
                ["kube-controller-manager", "--kubeconfig", str(access),
                 "--bind-address", "127.0.0.1", "--secure-port", str(free_ports(1)[0]),
                 "--cert-dir", str(self.folder / "certificates-of-controllers"),
                 "--service-account-private-key-file", str(self.folder / "accounts.key")],
                stdout=log, stderr=log, cwd=self.folder)

    def command(self, *arguments):
        return ["kubectl", "--server", f"https://{self.address}:{self.port}", "--token", TOKEN,
                "--certificate-authority", str(self.folder / "certificates" / "apiserver.crt"),
                "--cache-dir", str(self.folder / "cache"), *arguments]

    def kubectl(self, *arguments, given=None):
        """What kubectl prints; None: it failed, or took too long."""
        try:
            status, printed, _ = run(self.command("--request-timeout", "10s", *arguments),
                                     typed="" if given is None else json.dumps(given),
                                     env=environment(HOME=str(self.folder), KUBECONFIG=""))
        except subprocess.TimeoutExpired:
            return None
        return printed if status == 0 else None

    def is_ready(self):
        return self.kubectl("get", "--raw", "/readyz") is not None

    def create(self):
        """A config map more. False: its fate is unknown, or it was refused."""
        self.last_name += 1
        name = f"kept-{self.last_name}"
        if self.kubectl("create", "configmap", name) is None:
            return False
        self.created.append(name)
        return True

    def names(self, *options):
        """Of the config maps that this test has created; None: kubectl failed."""
        printed = self.kubectl("get", "configmaps", "-o", "name", *options)
        if printed is None:
            return None
        return [line[len("configmap/"):] for line in printed.split() if "/kept-" in line]

    def logs(self):
        """The last lines of each log, for a check that has failed."""
        return "\n".join(f"---- {path.name}\n" +
                         "\n".join(path.read_text(errors="replace").splitlines()[-40:])
                         for path in sorted(self.folder.glob("*.log")))

    def check(self, name, holds):
        """Polls until holds() is true."""
        begin = time.monotonic()
        value = wait_for(holds, PATIENCE)
        suite.check(name, value, "" if value else self.logs())
        print(f"# after {time.monotonic() - begin:.0f} s", flush=True)
        if not value:
            raise RuntimeError(name)
        return value


def test_objects(bed):
    items = [config_map(f"kept-{i}") for i in range(1, 31)]
    bed.check("thirty_objects_are_created", lambda: bed.kubectl(
        "apply", "-f", "-", given={"apiVersion": "v1", "kind": "List", "items": items}))
    bed.created = [item["metadata"]["name"] for item in items]
    bed.last_name = len(items)
    suite.check("pages_of_seven_have_all_objects_once",
                sorted(bed.names("--chunk-size=7") or []) == sorted(bed.created), bed.logs())
    suite.check("a_deployment_is_created_and_scaled", all(bed.kubectl(*words) for words in (
        ("create", "deployment", "web", "--image=nginx"),
        ("scale", "deployment", "web", "--replicas=3"))), bed.logs())
    suite.check("the_change_is_read", bed.kubectl(
        "get", "deployment", "web", "-o", "jsonpath={.spec.replicas}") == "3", bed.logs())


def pods(bed):
    """The names of those that the deployment has; None: kubectl failed."""
    printed = bed.kubectl("get", "pods", "-o", "name", "--selector", "app=web")
    return None if printed is None else set(printed.split())


def test_controllers(bed):
    bed.start_controllers()
    first = bed.check("controllers_make_the_pods_of_the_deployment",
                      lambda: found if len(found := pods(bed) or ()) == 3 else None)
    deleted = bed.kubectl("delete", "pods", "--selector", "app=web", "--wait=false")
    suite.check("the_pods_are_deleted", deleted is not None, bed.logs())
    bed.check("controllers_make_others", lambda: len((pods(bed) or set()) - first) == 3)


def test_manifest(bed):
    """The StatefulSet of packaging/, in a namespace with the strictest rules for pods."""
    manifest = pathlib.Path(__file__).resolve().parents[3] / "packaging/kubernetes/tenure.yaml"
    strict = {"apiVersion": "v1", "kind": "Namespace", "metadata": {
        "name": "strict", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
    bed.check("a_strict_namespace_is_created",
              lambda: bed.kubectl("apply", "-f", "-", given=strict))
    bed.check("the_manifest_of_tenure_is_accepted", lambda: bed.kubectl(
        "apply", "-n", "strict", "--validate=strict", "--warnings-as-errors", "-f", str(manifest)))
    wanted = {f"{kind}tenure-{i}" for kind in ("pod/", "persistentvolumeclaim/data-")
              for i in range(3)}
    bed.check("controllers_make_its_pods_and_claims", lambda: wanted == set(
        (bed.kubectl("get", "pods,pvc", "-n", "strict", "-o", "name") or "").split()))
    bed.check("the_disruption_budget_covers_them", lambda: bed.kubectl(
        "get", "pdb", "tenure", "-n", "strict", "-o", "jsonpath={.status.expectedPods}") == "3")


def test_controllers_go_on(bed):
    """They end when they can't renew their lease for 10 s."""
    suite.check("controllers_lead_all_the_time", bed.controllers.poll() is None, bed.logs())
    bed.kubectl("delete", "deployment", "web")
    bed.check("controllers_delete_what_belongs_to_a_deleted_deployment", lambda: pods(bed) == set())


def test_conflict(bed):
    """The second writer has read the object before the first has changed it."""
    bed.kubectl("create", "configmap", "shared")
    version = bed.kubectl("get", "configmap", "shared", "-o",
                          "jsonpath={.metadata.resourceVersion}")
    outcomes = [bed.kubectl("replace", "-f", "-", given=dict(
        config_map("shared", resourceVersion=version), data={"writer": writer})) is not None
        for writer in ("first", "second")]
    suite.check("of_two_writers_with_one_version_the_second_is_refused", outcomes == [True, False],
                f"{outcomes}\n{bed.logs()}")


def test_event(bed):
    """Events are the objects that have a lease in the store."""
    suite.check("an_event_is_created", bed.kubectl("create", "-f", "-", given={
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": "passing"},
        "involvedObject": {"kind": "ConfigMap", "name": "shared", "namespace": "default"},
        "reason": "Tried", "message": "tried", "type": "Normal"}) is not None, bed.logs())
    bed.check("it_is_gone_after_its_time", lambda: bed.kubectl(
        "get", "events", "-o", "name", "--field-selector", "reason=Tried") == "")


def test_quota(bed):
    """A full quota refuses events, and nothing else."""
    def post(path, **body):
        prefix = base64.b64encode(b"/registry/events/").decode()
        return bed.store.ask(bed.store.hosts[0], f"/v3/quota/{path}", {"prefix": prefix, **body})[0]

    def create(name):
        return run(bed.command("create", "-f", "-"), typed=json.dumps({
            "apiVersion": "v1", "kind": "Event", "metadata": {"name": name},
            "involvedObject": {"kind": "ConfigMap", "name": "shared", "namespace": "default"}}),
            env=environment(HOME=str(bed.folder), KUBECONFIG=""))

    if pathlib.Path(bed.store.program).name == "etcd":
        suite.skip("a_quota_confines_events", "etcd has no quotas")
        return
    suite.check("a_quota_is_set", create("before")[0] == 0 and post("set", limit=1) == 200)
    bed.check("it_refuses_an_event_with_its_reason", lambda: "quota exceeded" in create(
        f"refused-{time.monotonic_ns()}")[2])
    suite.check("kubernetes_goes_on", bed.is_ready() and bed.create() and bed.kubectl(
        "delete", "events", "--all") is not None, bed.logs())
    suite.check("the_quota_is_removed", post("remove") == 200)
    bed.check("events_are_written_again", lambda: create("after")[0] == 0)


def test_compaction(bed):
    """The API server compacts the history by itself."""
    request = {"key": base64.b64encode(b"/registry/").decode(), "revision": "2"}
    bed.check("the_api_server_compacts_the_store", lambda: "compacted" in bed.store.ask(
        bed.store.hosts[0], "/v3/kv/range", request)[1])


def test_one_server_lost(bed):
    """One after the other, while a watch of kubectl goes on. kubectl does not renew a watch that
    the API server ends, so objects would be missing."""
    watched = bed.folder / "watched"
    with open(watched, "w", encoding="utf-8") as out:
        start(bed.command("get", "configmaps", "--watch", "-o", "name"), stdout=out,
              env=environment(HOME=str(bed.folder), KUBECONFIG=""))
    bed.check("a_watch_begins", watched.read_text)
    for index in range(3):
        bed.store.kill(index)
        bed.check(f"without_server_{index + 1}_objects_are_created", bed.create)
        suite.check(f"without_server_{index + 1}_all_objects_are_listed",
                    set(bed.names() or []) >= set(bed.created), bed.logs())
        bed.store.start(index)
        bed.check(f"server_{index + 1}_comes_back", lambda i=index: bed.store.is_healthy(i))
    bed.check("the_watch_has_seen_all_objects", lambda: set(watched.read_text().split()) >= {
        f"configmap/{name}" for name in bed.created})
    suite.check("each_watch_of_the_api_server_goes_on_where_it_was", "has been compacted" not in
                (bed.folder / "kube-apiserver.log").read_text(errors="replace"), bed.logs())


def test_majority_lost(bed):
    for index in range(2):
        bed.store.kill(index)
    suite.check("without_a_majority_no_object_is_created", not bed.create(), bed.logs())
    for index in range(2):
        bed.store.start(index)
    bed.check("with_the_majority_objects_are_created_again", bed.create)
    bed.check("no_object_is_lost", lambda: set(bed.names() or []) >= set(bed.created))


def play(bed):
    for index in range(3):
        bed.store.start(index)
    bed.check("three_servers_are_healthy", bed.store.are_healthy)
    files = bed.store.issue("kubernetes", "--role", "root") if bed.store.key else ()
    monitor = Monitor(bed.store, suite)
    monitor.start()
    bed.start_api_server(bed.store.scheme, [
        f"--etcd-{kind}file={file}" for kind, file in zip(("ca", "cert", "key"), files)])
    bed.check("the_api_server_is_ready", bed.is_ready)
    for test in (test_objects, test_controllers, test_manifest, test_conflict, test_event,
                 test_compaction):
        test(bed)
    monitor.check_silence()  # before a quota is full, which raises an alert
    for test in (test_quota, test_one_server_lost, test_controllers_go_on, test_majority_lost):
        test(bed)


def main():
    missing = [name for name in ("kube-apiserver", "kube-controller-manager", "kubectl", "openssl")
               if not shutil.which(name)]
    if missing:
        suite.skip("kubernetes", f"{' and '.join(missing)} not found: see kubernetes.md")
        return suite.finish()
    with tempfile.TemporaryDirectory(prefix="kubernetes-") as name:
        # Shorter than the time between compactions: see docs/guides/kubernetes.md.
        bed = Bed(Store(shutil.which(sys.argv[1]), pathlib.Path(name),
                        ["--experimental-watch-progress-notify-interval", "1s"]))
        bed.store.apply(sys.argv[2:])
        try:
            play(bed)
        except RuntimeError:
            pass  # the check has been reported; the rest builds on it
        finally:
            stop_all()
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
