#!/usr/bin/env python3
# build: plain
"""Jobs of the tool and of Python hold locks through the chart's Service, each beside a standby.
They run on the node, so kube-proxy picks a member for each of their connections."""
# serial
# timeout: 3600
import json
import os
import sys
import time

from helm_world import play_with_helm, the_chart_is_installed
from kubernetes_node import run
from kubernetes_world import HOME, SERVICE, SOURCE, cluster, eventually, expect, page

UPGRADES = page("guides/helm.md#upgrade")
LOCKS_COUNT = 8  # of each kind
LEASE_SECONDS = 10  # the default
# Both kinds of job append "begin ROLE" and "end ROLE" to the lock's file, and work until the file
# "stop ROLE" exists. A job that loses its lock ends sooner, and with another status than 0.
SHELL_JOB = """echo begin $1 >>$0; until [ -e "stop $1" ]; do sleep 2; done; echo end $1 >>$0"""
PYTHON_JOB = """
import os, sys, time, tenure
name, role = sys.argv[1:]
client = tenure.Client(os.environ["TENURE_ENDPOINTS"], ca=os.environ["TENURE_CA"],
                       certificate=os.environ["TENURE_CERT"], key=os.environ["TENURE_KEY"])
with client.lock(f"/jobs/{name}") as lock, open(name, "a", buffering=1) as record:
    print("begin", role, file=record)
    while not os.path.exists(f"stop {role}"):
        lock.check()
        time.sleep(1)
    print("end", role, file=record)
"""
NAMES = [f"{kind}-{number}" for kind in ("tool", "python") for number in range(LOCKS_COUNT)]
jobs = {}  # by the lock's name and the role


def start_job(name, role):
    variables = cluster.environment(
        TENURE_ENDPOINTS=f"https://{SERVICE}:2379", TENURE_CA="clients/cluster-ca.pem",
        TENURE_CERT="clients/client.pem", TENURE_KEY="clients/client.key",
        PYTHONPATH=os.fspath(SOURCE / "python"))
    tool = os.fspath(cluster.BUILD / "static/tenure")
    (HOME / name).touch()
    command = ([tool, "lock", f"/jobs/{name}", "--", "sh", "-c", SHELL_JOB]
               if name.startswith("tool") else [sys.executable, "-c", PYTHON_JOB])
    with open(HOME / f"{name}.{role}.log", "w", encoding="utf-8") as log:
        jobs[name, role] = cluster.start([*command, name, role], cwd=HOME, env=variables,
                                         stdout=log, stderr=log)


def expect_records(*lines):
    wrong = {name: record for name in NAMES
             if (record := (HOME / name).read_text().splitlines()) != list(lines)}
    expect(not wrong, f"each lock's record is {lines}", wrong)
    return True


def expect_statuses(**wanted):
    """The exit status by role. None: the job still runs or waits."""
    wrong = [f"{name} {role}: status {job.poll()}. {(HOME / f'{name}.{role}.log').read_text()}"
             for (name, role), job in jobs.items() if job.poll() != wanted[role]]
    expect(not wrong, f"the jobs have the statuses {wanted}", "\n".join(wrong))
    return True


def expect_no_change():
    expect_statuses(holder=None, standby=None)
    expect_records("begin holder")


def jobs_hold_their_locks_and_standbys_wait(world):
    """One after the other, because they share the node's processors with the pods."""
    for name in NAMES:
        start_job(name, "holder")
        eventually(f"{name} begins", (HOME / name).read_text)
        start_job(name, "standby")
        eventually(f"the standby waits for {name}", lambda name=name: "waiting: " in world.sh(
            f"kubectl exec tenure-0 -- tenure who /jobs/{name}"))
    expect_no_change()


def they_keep_them_through_a_rollout(world):
    world.sh(UPGRADES.block("--reset-then-reuse-values"))
    expect_no_change()


def ask_pod(pod, command):
    return json.loads(run("kubectl", "exec", pod, "--", "tenure", *command.split(), "--json"))


def container_of(world, pod):
    return world.get(f"pod/{pod}")["status"]["containerStatuses"][0]


def kill_pod(world, pod):
    """SIGKILL gives the member no time to move its locks. The kubelet starts it again."""
    container = container_of(world, pod)
    world.sh("ctr --namespace=k8s.io tasks kill --all --signal=SIGKILL "
             + container["containerID"].removeprefix("containerd://"))
    eventually(f"{pod} is started again",
               lambda: container_of(world, pod)["restartCount"] > container["restartCount"])
    world.sh(f"kubectl wait --for=condition=Ready --timeout=5m pod/{pod}")
    world.expect_voters(3)


def find_tokens():
    return {name: ask_pod("tenure-0", f"who /jobs/{name}")["token"] for name in NAMES}


def they_keep_them_while_each_pod_is_killed(world):
    before = find_tokens()
    for number in range(3):
        kill_pod(world, f"tenure-{number}")
        time.sleep(LEASE_SECONDS + 1)  # the restart wait, and longer than a lock lasts unrenewed
        expect_no_change()
    after = find_tokens()
    expect(all(after[name] > before[name] for name in NAMES), "each lock was adopted",
           (before, after))


def each_standby_begins_after_its_job(_world):
    (HOME / "stop holder").touch()
    eventually("each job ends well", lambda: expect_statuses(holder=0, standby=None))
    eventually("each standby begins",
               lambda: expect_records("begin holder", "end holder", "begin standby"))
    (HOME / "stop standby").touch()
    eventually("each standby ends well", lambda: expect_statuses(holder=0, standby=0))


play_with_helm(the_chart_is_installed, jobs_hold_their_locks_and_standbys_wait,
               they_keep_them_through_a_rollout, they_keep_them_while_each_pod_is_killed,
               each_standby_begins_after_its_job)
