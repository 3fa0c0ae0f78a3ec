#!/usr/bin/env python3
"""Makes the manual's picture of the console, of three members that it starts."""
import pathlib
import sys
import tempfile

import browser
import cluster
from console import Console, Member

PICTURE = cluster.SOURCE / "docs" / "pictures" / "status_page.png"


def fill(member):
    for folder, count, size in (
            ("pods/shop", 900, 4100), ("pods/kube-system", 300, 5200), ("pods/ci", 420, 3000),
            ("events/shop", 2600, 600), ("events/ci", 1500, 600), ("minions", 120, 9000),
            ("secrets/shop", 300, 2500), ("configmaps/shop", 200, 1800),
            *3 * [("configmaps/ci", 120, 16000)], *8 * [("leases/kube-node-lease", 120, 500)]):
        member.put_all([(f"/registry/{folder}/{i:05}", "x" * size) for i in range(count)], 50)


def main(scratch):
    program = browser.find() or sys.exit("Chromium is missing. Run: tools/setup.sh test")
    member = Member(cluster.Cluster(3, scratch=scratch).start_all().wait_ready(), 0)
    fill(member)
    window = Console(program, scratch / "browser")
    try:
        window.pretend(1000, "light", 686)
        window.call("/goog/cdp/execute", {"cmd": "Emulation.setScrollbarsHidden",
                                          "params": {"hidden": True}})
        window.open(f"{member.url}/#sizes?prefix=/registry/")
        window.settle()
        if not (window.shows("#sizes", "6,580 keys")
                and window.shows("#verdict", "All is well")):
            sys.exit(window.text("body"))
        window.picture(PICTURE)
    finally:
        window.close()


with tempfile.TemporaryDirectory() as folder:
    try:
        main(pathlib.Path(folder))
    finally:
        cluster.stop_all()
