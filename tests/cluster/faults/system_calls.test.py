#!/usr/bin/env python3
"""Each system call of tenured fails once: the member goes on, or ends with a message.

Each story is played without a failure first, which lists the places where the member calls the
disk, the ring, the allocator or a socket. Then it is played again for each place, and the call
there fails. failing_calls.py has the rules by which a run is judged.

Without options, a share of the places is tried: each kind of call, in each story a few.
"""
# serial
# build: plain
# needs: test_preloads
# timeout: 600
import argparse
import collections
import concurrent.futures
import pathlib
import queue
import re
import resource
import shutil
import signal
import ssl
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import failing_calls  # noqa: E402
import tap  # noqa: E402
from failing_calls import Stage, Wrong, encode  # noqa: E402

STAGES = 5  # concurrent runs; each waits most of its time
SHARE = 3  # runs per story without --all, in addition to those for a new kind of call
TRIES = 3  # some call sites are reached only with a certain timing
REACHED_MIN = 0.7  # share of the chosen call sites that a story's runs must reach

suite = tap.Suite()
scratch = pathlib.Path(tempfile.mkdtemp(prefix="calls-"))


# ---- Data to begin with

def founder(stage):
    return "--listen-peer", stage.peers[0]


def killed_member(stage):
    stage.start(0)
    for size in (10, 5000, 70000):
        stage.put(0, size)
    stage.stop(0, signal.SIGKILL)


def nearly_a_checkpoint(stage):
    """A checkpoint is due after 64 MiB of log. Half of that stays, so the first segment goes."""
    tool("init", "--name", "n0", "--data-dir", stage.data(0))
    stage.start(0, *founder(stage))
    stage.put(0, 200000)
    stage.lengthen_log_to(0, 62)
    stage.put(0)
    stage.stop(0)


def shortened_log(stage):
    stage.begin_with(nearly_a_checkpoint)
    stage.start(0, *founder(stage))
    first = min(stage.data(0).glob("*.wal"))
    stage.lengthen_log(0, 3)
    stage.until("the log is shortened", lambda: not first.exists())
    stage.stop(0)


def tool(*arguments):
    status, _, err = cluster.run([cluster.TENURE, *arguments], seconds=failing_calls.PATIENCE)
    if status != 0:
        raise Wrong(err)


def restored_backup(stage):
    stage.start(0)
    stage.put(0)
    tool("backup", stage.folder / "backup", "--endpoints", stage.clients[0])
    stage.stop(0)
    shutil.rmtree(stage.data(0))
    tool("restore", stage.folder / "backup", "--name", "n0", "--data-dir", stage.data(0))


def recovered_member(stage):
    peers = ",".join(f"n{i}={stage.peers[i]}" for i in range(3))
    for index in range(3):
        stage.start(index, "--peers", peers)
    stage.put(0)
    for index in range(3):
        stage.stop(index)
    tool("recover", "--yes", stage.data(0))


# ---- Stories

def write_and_stop(stage, index):
    stage.step("w")
    for size in (10, 9000, 100, 300000, 10):
        stage.put(index, size)
    stage.check_keys(index)
    stage.step("e")


def first_start(stage, ring=True):
    stage.step("s")
    stage.start_subject(0, ring=ring)
    stage.put(0)
    write_and_stop(stage, 0)


def first_start_without_the_ring(stage):
    first_start(stage, ring=False)


def restart(stage, data, *flags):
    """Returns the revision of the member's first answer."""
    stage.begin_with(data)
    stage.step("s")
    stage.start_subject(0, *flags)
    revision = stage.check_keys(0)
    stage.put(0)
    stage.step("-")
    return revision


def restart_after_a_kill(stage):
    restart(stage, killed_member)


def restart_after_a_restore(stage):
    restart(stage, restored_backup)


def restart_after_a_recovery(stage):
    if restart(stage, recovered_member, "--listen-peer", stage.peers[0]) < 1000:
        raise Wrong("the revision is not raised above those that the lost members may have given")


def restart_from_a_checkpoint(stage):
    restart(stage, shortened_log, *founder(stage))


def one_of_three(stage):
    """n1 dials n0 by its host's name, and n2 dials n1. Then n1 is needed for a majority."""
    peers = ",".join(f"n{i}={stage.peers[i]}" for i in range(3))
    flags = "--peers", peers.replace("127.0.0.1", "localhost", 1), "--cluster-key-file", \
        scratch / "key"
    stage.start(0, *flags)
    stage.start(2, *flags)
    stage.step("s")
    stage.start_subject(1, *flags)
    stage.put(1)
    stage.ask(1, "/health")
    stage.ask(0, "/health")
    stage.stop(2)
    write_and_stop(stage, 1)


def clients_with_tls(stage):
    """Locks, leases, probes, and gRPC if etcdctl is installed."""
    ca, certificate, key = (str(scratch / name) for name in ("ca.pem", "node.pem", "node.key"))
    stage.tls = ssl.create_default_context(cafile=ca)
    stage.tls.load_cert_chain(certificate, key)
    stage.step("s")
    stage.start_subject(0, "--client-ca", ca, "--client-cert", certificate, "--client-key", key)
    stage.put(0)
    stage.step("w")
    stage.ask(0, "/v1/acquire", {"name": "job", "wait_ms": 3000})
    stage.ask(0, "/v3/lease/grant", {"TTL": 60})
    stage.ask(0, "/v3/kv/deleterange", {"key": encode("other")})
    for path in ("/readyz", "/health", "/metrics", "/v1/who?name=job"):
        stage.ask(0, path)
    if shutil.which("etcdctl"):
        put = ["etcdctl", "--endpoints", f"https://{stage.clients[0]}", "--cacert", ca, "--cert",
               certificate, "--key", key, "--command-timeout", "2s", "put", "key-by-grpc", "value"]
        stage.until("etcdctl puts a key", lambda: cluster.run(put)[0] == 0)
        stage.acknowledged["key-by-grpc"] = "value"
    stage.step("e")


def checkpoint(stage):
    stage.begin_with(nearly_a_checkpoint)
    first = min(stage.data(0).glob("*.wal"))
    stage.start_subject(0, *founder(stage))
    stage.put(0)
    stage.step("c")
    stage.lengthen_log(0, 3)
    stage.until("a checkpoint is made, or its failure is reported",
                lambda: not first.exists() or (stage.folder / "report").stat().st_size > 0
                and stage.failure is not None)
    stage.put(0)
    time.sleep(0.2)  # the next log segment is preallocated while idle
    stage.put(0)
    stage.step("-")


def transfer(stage, sender, receiver):
    """A new member needs slots that were truncated from the log, so it gets a checkpoint."""
    stage.begin_with(shortened_log)
    sender(0, *founder(stage))
    stage.put(0)
    stage.step("t")
    receiver(1, "--join", stage.peers[0], "--follower", "--listen-peer", stage.peers[1])
    stage.check_keys(1)
    if "needs a snapshot" not in stage.log(1):
        raise Wrong("the new member has caught up without a checkpoint")
    stage.put(1)
    stage.step("-")


def sender_of_a_checkpoint(stage):
    transfer(stage, stage.start_subject, stage.start)


def receiver_of_a_checkpoint(stage):
    transfer(stage, stage.start, stage.start_subject)


# Each story maps to a call that must occur in it, to prove that it tests what it should.
STORIES = {first_start: "mkdir", first_start_without_the_ring: "pwrite",
           restart_after_a_kill: "pread", restart_after_a_restore: "pread",
           restart_after_a_recovery: "unlinkat", one_of_three: "connect",
           clients_with_tls: "fopen", checkpoint: "renameat", restart_from_a_checkpoint: "pread",
           sender_of_a_checkpoint: "pread", receiver_of_a_checkpoint: "renameat"}
# Steps and calls whose call sites are all tried even without --all: the store's allocations, and
# the work at startup.
WHOLE = {first_start: [("w", "realloc")],
         restart_after_a_recovery: [("s", "faccessat"), ("s", "pthread_create")]}


# ---- The sweep

class Sweep:
    def __init__(self, library, options):
        self.options = options
        self.stages = queue.Queue()
        for number in range(STAGES):
            self.stages.put(Stage(scratch / f"stage{number}", library))
        self.known = set()  # call sites of earlier stories
        self.kinds = set()  # calls that have failed in earlier stories

    def play(self, story, failure=None):
        stage = self.stages.get()
        try:
            return stage.play(story, failure)
        finally:
            self.stages.put(stage)

    def outcome_of(self, story, failure):
        for _ in range(TRIES):
            try:
                places, outcome = self.play(story, failure)
            except Wrong as wrong:
                return "wrong", failure, wrong
            if places:
                return outcome, failure, None
        return "not reached", failure, None

    def choose(self, story, places):
        """Chooses the failures to inject. An allocation site fails only in the first story and step
        that reaches it, other sites once per step. Disk calls and thread creation fail again in
        each restart story, because a restart has data to lose or to process."""
        again = (*failing_calls.DISK, "pthread_create") if "restart" in story.__name__ else ()
        failures = []
        for place in places:
            name = place[1:] if place.call in failing_calls.MEMORY else place
            if name not in self.known or place.call in again:
                self.known.add(name)
                failures += failing_calls.failures_at(place)
        if self.options.places:
            return [one for one in failures
                    if re.search(self.options.places, failing_calls.describe(one))]
        if self.options.all:
            return failures
        new_kinds = {one.place.call: one for one in failures if one.place.call not in self.kinds}
        self.kinds.update(new_kinds)
        whole = [one for one in failures if one.place[:2] in WHOLE.get(story, [])]
        spread = failures[::len(failures) // SHARE + 1]
        return list(dict.fromkeys([*new_kinds.values(), *whole, *spread]))

    def begin(self, story, pool):
        """Lists the story's call sites, and submits its runs to the pool."""
        places, outcome = self.play(story)
        calls = {place.call for place in places}
        suite.check(f"{story.__name__}_works_without_a_failure",
                    outcome == "goes on" and STORIES[story] in calls, (outcome, calls))
        if story is first_start and "ring_submit" not in calls:
            suite.skip("calls_of_the_ring_fail", "the log is not written by io_uring here")
        return [pool.submit(self.outcome_of, story, one) for one in self.choose(story, places)]


def judge(story, runs):
    counts = collections.Counter()
    for run in runs:
        outcome, failure, wrong = run.result()
        counts[outcome] += 1
        if wrong is not None:
            suite.check(f"{story.__name__}: {failing_calls.describe(failure)}", False, wrong)
    print(f"# {story.__name__}: {len(runs)} failures: {dict(counts)}")
    reached = counts["goes on"] + counts["ends"]
    suite.check(f"{story.__name__}_survives_each_failure",
                counts["wrong"] == 0 and reached >= int(REACHED_MIN * len(runs)))


def check_other_aborts():
    """An operator's SIGABRT, sent to get a core file, must still kill the process."""
    members = cluster.Cluster(1, scratch=scratch).start_all().wait_ready()
    resource.prlimit(members.members[0].pid, resource.RLIMIT_CORE, (0, 0))
    members.members[0].send_signal(signal.SIGABRT)
    status = members.members[0].wait(cluster.PATIENCE)
    suite.check("an_abort_without_a_shortage_stays_an_abort", status == -signal.SIGABRT, status)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--all", action="store_true", help="try each place")
    parser.add_argument("--stories", default="", metavar="REGEX", help="only these stories")
    parser.add_argument("--places", metavar="REGEX", help="each place whose description matches")
    options = parser.parse_args()
    check_other_aborts()
    (scratch / "key").touch(0o600)
    (scratch / "key").write_text("the secret of the three members of this test")
    sweep = Sweep(cluster.BUILD / "tests" / "failing_calls.so", options)
    stories = [one for one in STORIES if re.search(options.stories, one.__name__)]
    if clients_with_tls in stories and not (shutil.which("openssl") and cluster.certify(scratch)):
        stories.remove(clients_with_tls)
        suite.skip("clients_with_tls", "openssl is not installed")
    pool = concurrent.futures.ThreadPoolExecutor(STAGES - 1)  # one stage lists call sites
    try:
        for story, runs in [(story, sweep.begin(story, pool)) for story in stories]:
            judge(story, runs)
    finally:
        pool.shutdown(cancel_futures=True)


cluster.play(main, suite, scratch)
