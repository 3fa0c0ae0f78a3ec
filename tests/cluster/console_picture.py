#!/usr/bin/env python3
"""Makes the README's picture of the console, of three members that it starts."""
import pathlib
import sys
import tempfile

import browser
import cluster
from console import Console, Member, encoded

PICTURE = cluster.SOURCE / "docs" / "pictures" / "status_page.png"


def fill(member):
    member.put_all((f"/shop/orders/{i:05}", "x" * 310) for i in range(12840))
    member.put_all((f"/shop/stock/{i:04}", "x" * 40) for i in range(412))
    member.put_all((f"/shop/flags/{name}", "on") for name in ("checkout", "reviews", "search"))
    member.put_all((f"/shop/servers/web{i}", f"10.0.0.{i}:8080") for i in range(1, 7))
    member.put("/shop/config", '{"currency": "EUR", "cart_items_max": 50}')


def change(member, window):
    cluster.wait_for(lambda: member.put("/shop/primary", "db1")
                     and "primary" in window.text("#changes"))
    member.put("/shop/orders/12840", "x" * 310)
    member.put("/shop/stock/0217", "x" * 40)
    member.call("kv/deleterange", key=encoded("/shop/servers/web3"))
    member.put("/shop/flags/reviews", "off")
    member.put("/shop/primary", "db2")


def main(scratch):
    program = browser.find() or sys.exit("Chromium is missing. Run: tools/setup.sh test")
    member = Member(cluster.Cluster(3, scratch=scratch).start_all().wait_ready(), 0)
    fill(member)
    window = Console(program, scratch / "browser")
    try:
        window.pretend(1000, "light", 570)
        window.call("/goog/cdp/execute", {"cmd": "Emulation.setScrollbarsHidden",
                                          "params": {"hidden": True}})
        window.open(f"{member.url}/#keys?prefix=/shop/")
        window.settle()
        change(member, window)
        if not (window.shows("#keys", r"13,263 keys, ≈.*servers/\s+5\s+155 B")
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
