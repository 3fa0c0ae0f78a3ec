#!/usr/bin/env python3
# build: plain
"""examples/kv runs on three machines with a real systemd and Prometheus, by its guide's commands.

Clients count all the time, and check each result. The alert rules are those of the package, with
their waiting times, so this takes about ten minutes.
"""
# needs: all example_kv kv_later
# timeout: 2400
import json
import pathlib
import shutil
import sys
import tempfile
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "house"), str(HERE.parent / "recipes")]
import systemd  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, SOURCE, last_object, play, wait_for  # noqa: E402
from kv_counters import Counters, client  # noqa: E402
from pages import page, replaced  # noqa: E402

if not shutil.which("prometheus"):
    systemd.box.skip("Prometheus is missing: run tools/unpack.sh prometheus")
systemd.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="sharded-"))
GUIDE = page("guides/shards.md#run-it-under-systemd")
PROMETHEUS = page("guides/prometheus.md")
EXPORTS, _, MEMBERS = GUIDE.block("export TENURE_ENDPOINTS").rstrip().rpartition("\n")
RESTART, AWAIT_READY = GUIDE.block("systemctl restart kv").splitlines()
suite = tap.Suite()
network = systemd.Network()
a, b, c = machines = [network.add(f"{name}.example") for name in "abc"]
counters = Counters([f"{machine.address}:7400" for machine in machines], 3, pause=0.05)


def journals():
    return "\n".join(machine.journal("--unit=kv", "--lines=25") for machine in machines)


def sh(machine, script):
    status, out, err = machine.run(["sh", "-ec", script], seconds=180)
    assert status == 0, f"{script}\n{out}{err}\n{journals()}"
    return out


def tenure(machine, command):
    return sh(machine, f"{EXPORTS}\n{command}")


def check(name, holds, seen=""):
    suite.check(name, holds, "" if holds else f"{seen}\n{counters.problems}\n{journals()}")


def name_of(machine):
    return machine.name.partition(".")[0]


def members():
    return {one["name"]: one for one in last_object(tenure(a, f"{MEMBERS} --json"))["members"]}


def await_may_stop(machine):
    assert wait_for(lambda: members()[name_of(machine)]["may_stop"], 90), journals()


def restart(machine):
    await_may_stop(machine)
    sh(machine, f"{RESTART}\n{AWAIT_READY}")


def install(machine, key):
    files = [key, BUILD / "bin/examples/kv", SOURCE / "examples/kv/kv.service"]
    sh(machine, f"dpkg -i {systemd.packages_of(BUILD)}\n"
                f"cp {' '.join(map(systemd.share, files))} .\n"
                f"mkdir /var/lib/kv; mount --bind {systemd.new_disk('1g')} /var/lib/kv")
    sh(machine, replaced(GUIDE.block("useradd"), "NAME=a", f"NAME={name_of(machine)}"))


def is_reachable(machine):
    """curl's status 7 is a refused connection."""
    other = b if machine is a else a
    return other.shell(f"curl -s --max-time 2 {machine.name}:7400")[0] != 7


def open_to_clients(machine):
    sh(machine, f"echo {GUIDE.inline('KV_OPTIONS=--host 0.0.0.0')} >>/etc/kv/options")
    restart(machine)


@page("guides/shards.md").tests("Leaders")
def leads():
    """How many groups a, b and c lead."""
    rows = [line.split() for line in tenure(a, "tenure groups").splitlines()[1:]]
    return [sum(row[2] == name for row in rows) for name in "abc"]


def check_service(procedure):
    check(f"{procedure} loses no request, and executes none twice", counters.go_on())
    check(f"the leaders are spread after {procedure}",
          wait_for(lambda: leads() == [6, 5, 5], 60), leads())


@GUIDE.tests("Install")
def installation():
    sh(a, GUIDE.block("openssl rand"))
    key = shutil.copy(a.path("cluster.key"), SCRATCH)
    for machine in machines:
        install(machine, key)
    for machine in machines:
        sh(machine, AWAIT_READY)
    check("tenure lists the members", sorted(members()) == ["a", "b", "c"])
    check("tenure needs the key", a.shell(f"{MEMBERS} --endpoints b.example:2379")[0] != 0)
    check("the service's port is on loopback", not any(map(is_reachable, machines)))
    for machine in machines:
        open_to_clients(machine)
    check("an option opens it to other machines", all(map(is_reachable, machines)))
    return key


def start_prometheus():
    folder = pathlib.Path("/etc/prometheus")
    folder.mkdir(exist_ok=True)
    shutil.copy(a.path(GUIDE.inline("/usr/share/tenure/tenure.rules.yml")), folder)
    (folder / "prometheus.yml").write_text(
        "global: {scrape_interval: 5s, evaluation_interval: 5s}\n"
        + PROMETHEUS.block("a.example:2381, b.example:2381"))
    with open(SCRATCH / "prometheus.log", "w") as log:
        systemd.Guest(a).start(["prometheus", f"--config.file={folder}/prometheus.yml",
                                f"--storage.tsdb.path={SCRATCH}/prometheus"], stderr=log)
    assert wait_for(lambda: a.shell("curl -sf localhost:9090/-/ready")[0] == 0, 90)
    check("Prometheus scrapes each member", wait_for(lambda: [
        target["health"] for target in ask_prometheus("targets")["activeTargets"]] == ["up"] * 3))


def ask_prometheus(path):
    with urllib.request.urlopen(f"http://{a.address}:9090/api/v1/{path}") as answer:
        return json.load(answer)["data"]


def alerts(state):
    return {(alert["labels"]["alertname"], alert["labels"].get("instance"))
            for alert in ask_prometheus("alerts")["alerts"] if alert["state"] == state}


def check_alert(fault, name, machine):
    alert = (name, f"{machine.name}:2381")
    check(f"{fault} raises {name}", wait_for(lambda: alert in alerts("firing"), 420),
          alerts("pending"))
    check(f"clients go on beside {fault}", counters.go_on())


def check_calm(situation):
    check(f"no alert is pending or firing {situation}",
          wait_for(lambda: not alerts("pending") | alerts("firing"), 120),
          alerts("pending") | alerts("firing"))


@GUIDE.tests("Restart")
def rolling_restart():
    for machine in machines:
        restart(machine)
        assert counters.go_on(), counters.problems
    check_service("a rolling restart")
    check("each stop was clean", not any(
        "Failed with result" in machine.journal("--unit=kv") for machine in machines))


@GUIDE.tests("Replace a machine")
def replacement(key):
    await_may_stop(c)
    network.reinstall(c)
    assert counters.go_on(), counters.problems
    install(c, key)
    sh(c, AWAIT_READY)
    open_to_clients(c)
    check_service("a replacement")


@GUIDE.tests("Back up", "Restore")
def backup_and_restore():
    before = dict(counters.acknowledged)
    tenure(a, GUIDE.block("tenure backup"))
    after = dict(counters.acknowledged)
    check_service("a backup")
    counters.stop()
    check_counters("before the restore")

    for machine in machines:
        sh(machine, GUIDE.block("systemctl stop kv"))
    sh(a, GUIDE.block("tenure restore"))
    for machine in machines:
        sh(machine, GUIDE.inline("systemctl start kv"))
    for machine in machines:
        sh(machine, AWAIT_READY)
    await_may_stop(a)
    restored = counters.values_at(counters.endpoints[0])
    # One more: a request may have been executed, but not yet acknowledged.
    check("a restore has each request that was acknowledged before its backup began",
          all(0 < before[key] <= value <= after[key] + 1 for key, value in restored.items()),
          (before, restored, after))
    counters.acknowledged = restored
    check_counters("after the restore")
    counters.start()
    check_service("a restart from the backup")


def check_counters(situation):
    check(f"each member's counters equal the acknowledged requests {situation}",
          all(counters.values_at(one) == counters.acknowledged for one in counters.endpoints))


def upgrade(machine):
    sh(machine, f"install {systemd.share(BUILD / 'tests/kv_later')} /usr/local/bin/kv")
    sh(machine, f"{RESTART}\n{AWAIT_READY}")


@GUIDE.tests("Monitor")
def halted_member():
    for machine in (a, b):
        await_may_stop(machine)
        upgrade(machine)
    client.Client(counters.endpoints)._once("increment", "visits", "")
    check_alert("a halted member", GUIDE.inline("TenureUnhealthy"), c)
    upgrade(c)
    check_calm("after the halted member's upgrade")


def full_disk():
    assert "No space left" in b.shell("cat /dev/zero >/var/lib/kv/filler", seconds=180)[2]
    check_alert("a full disk", GUIDE.inline("TenureCheckpointDoesNotFit"), b)
    writer = client.Client(counters.endpoints)
    for number in range(20000):  # 80 MB, which is more than the log has reserved
        writer.put(f"large{number % 100}", "x" * 4000)
    check_alert("a full log", GUIDE.inline("TenureDiskFull"), b)
    sh(b, f"rm /var/lib/kv/filler\n{AWAIT_READY}")
    check_calm("when the disk has space again")


def main():
    key = installation()
    start_prometheus()
    counters.start()
    check_service("the start")
    check_calm("at first")
    rolling_restart()
    replacement(key)
    backup_and_restore()
    halted_member()
    full_disk()
    counters.stop()
    check_counters("at the end")


play(main, suite, SCRATCH)
