#!/usr/bin/env python3
"""How much disk a cluster needs under endless load: endless.py MINUTES [FOLDER [RATE]].

Three members take puts as fast as they can, or RATE of them a second. Their directories are n1,
n2 and n3 in FOLDER, which may be disks of their own. The directory of each is measured once a
second. It has to stay below 3 * (checkpoint + 64 MiB). While a checkpoint is written, the larger
one of the old and the new counts. Prints one JSON object a minute, and what the members logged last
if a put has failed. Status 1: a directory was larger.
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/cluster/support"))
import cluster  # noqa: E402
import growing  # noqa: E402

MIB = 1 << 20
FLAGS = ("--auto-compaction-mode", "revision", "--auto-compaction-retention", "20000")
LOAD = ("--clients", "64", "--value-size", "1000")


def size_of(folder):
    """What it takes on the disk. Files may go meanwhile."""
    total = 0
    for entry in folder.rglob("*"):
        try:
            total += entry.stat().st_blocks * 512
        except FileNotFoundError:
            pass
    return total


class Member:
    """One directory, and what was seen of it."""

    def __init__(self, members, index):
        self.folder = members.folder / members.names[index]
        self.port = members.client_ports[index]
        self.most = 0
        self.share = 0.0  # of what it may need
        self.checkpoint = 0
        self.slot = 0     # of the checkpoint
        self.since = 0    # the most since then
        self.log = 0

    def look(self):
        groups = (growing.ask(self.port, "/v1/groups") or {"groups": []})["groups"]
        store = next((one for one in groups if one["group"] == growing.STORE_GROUP), None)
        if store is None:
            return
        size = size_of(self.folder)
        self.log = store["committed"]
        self.most = max(self.most, size)
        self.since = max(self.since, size)
        if store["checkpoint_slot"] != self.slot:
            larger = max(self.checkpoint, store["checkpoint_bytes"])
            self.share = max(self.share, self.since / (3 * (larger + 64 * MIB)))
            self.checkpoint, self.slot = store["checkpoint_bytes"], store["checkpoint_slot"]
            self.since = 0


def main():
    minutes = int(sys.argv[1])
    own = None if len(sys.argv) > 2 else tempfile.mkdtemp(prefix="endless-")
    rate = ("--rate", sys.argv[3]) if len(sys.argv) > 3 else ()
    highest = 0.0
    try:
        members = cluster.Cluster(3, flags=FLAGS, scratch=own or sys.argv[2])
        members.start_all().wait_ready()
        watched = [Member(members, i) for i in range(3)]
        for minute in range(1, minutes + 1):
            load = cluster.start([cluster.TENURE, "bench", "put", *LOAD, *rate, "--duration", "60s",
                                  "--json", "--timeout", "30s", "--endpoints", members.endpoints],
                                 stdout=subprocess.PIPE)
            until = cluster.now() + 1
            while load.poll() is None:
                for member in watched:
                    member.look()
                cluster.wait_for(lambda at=until: cluster.now() >= at, 2)
                until = cluster.now() + 1
            result = {}
            for line in load.stdout.read().splitlines():  # the figures, then the first failure
                result.update(json.loads(line))
            highest = max(member.share for member in watched)
            if "message" in result:
                print("\n".join(members.log(i)[-2000:] for i in range(3)), file=sys.stderr)
            print(json.dumps({
                "minute": minute, "puts": result.get("requests"), "failed": result.get("failed"),
                "trouble": result.get("message"),
                "slots": watched[0].log, "share": round(highest, 3),
                "most_mib": [member.most // MIB for member in watched],
                "checkpoint_mib": [member.checkpoint // MIB for member in watched],
                "load": round(os.getloadavg()[0], 1)}), flush=True)
    finally:
        cluster.stop_all()
        if own is not None:
            shutil.rmtree(own, ignore_errors=True)
    return 0 if highest < 1 else 1


if __name__ == "__main__":
    sys.exit(main())
