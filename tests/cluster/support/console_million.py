#!/usr/bin/env python3
"""The console with a million keys, and with more changes than it can follow.

The checks count requests and bytes. The times are only printed."""
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import browser  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402
from console import Console, Member  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="console-"))
suite = tap.Suite()


def pairs():
    """Half are in one flat folder, and half in 500 folders. The first keys are the smallest."""
    for i in range(500000):
        yield f"/big/flat/{i:06}", "x" * 4
    for i in range(500000):
        yield f"/big/tree/{i // 1000:03}/{i % 1000:03}", "x" * 43


def visit(window, name, address, pattern):
    window.value("performance.clearResourceTimings()")
    begun = cluster.now()
    window.go(address)
    found = window.shows("main", pattern)
    sizes = window.value("performance.getEntriesByType('resource')"
                         ".filter(one => one.name.includes('/v3/')).map(one => one.transferSize)")
    print(f"# {name}: {cluster.now() - begun:.2f} s, {len(sizes)} requests, {sum(sizes)} bytes")
    suite.check(f"the_console_shows_{name}", found, window.text("body"))
    suite.check("and_reads_little_for_it", len(sizes) < 400 and sum(sizes) < 1000000)


def flood(window, member):
    def is_flooded():
        member.put_all((f"/hot/{i}", "x" * 100000) for i in range(50))
        return "more changes than" in window.text("#changes")

    window.go("#keys?prefix=/hot/")
    suite.check("a_flood_of_changes_is_named", cluster.wait_for(is_flooded), window.text("body"))
    member.put("/hot/+last", "1")
    suite.check("a_checkpoint_is_an_event", cluster.wait_for(lambda: is_flooded() and any(
        event["kind"] == "checkpoint" for event in member.send("/v1/events")["events"])))
    suite.check("the_listing_is_right_after_it", window.shows("#keys", r"51 keys.*\+last"))
    for i in range(45):
        member.put("/hot/0", f"value {i}")
    window.go("#key?key=/hot/0")
    suite.check("a_long_history_has_pages", window.shows("#history", r"value 44.*value 25\s")
                and window.follow("Older") and window.shows("#history", r"value 24.*value 5\s"),
                window.text("body"))


def main():
    program = browser.find() or sys.exit("Chromium is missing. Run: tools/setup.sh test")
    flags = ["--max-txn-ops", "2000", "--max-request-bytes", "10000000"]
    member = Member(cluster.Cluster(1, "10s", flags, SCRATCH).start_all().wait_ready(), 0)
    member.put_all(pairs(), 2000)
    window = Console(program, SCRATCH / "browser")
    try:
        window.open(member.url)
        window.settle()
        window.value("performance.setResourceTimingBufferSize(10000)")
        visit(window, "a_million_keys", "#keys", r"/big/\s+1,000,000\s+38 MiB")
        visit(window, "a_flat_folder", "#keys?prefix=/big/flat/", r"500,000 keys.*000049\s+20 B")
        visit(window, "fifty_folders", "#keys?prefix=/big/tree/", r"049/\s+1,000\s+59 KiB")
        visit(window, "one_key", "#key?key=/big/tree/499/999", re.escape("x" * 43))
        visit(window, "the_map", "#sizes", r"1,000,000 keys.*big/tree/.*big/flat/")
        visit(window, "a_search", "#search?prefix=499/999", r"1 key found\.")
        flood(window, member)
    finally:
        window.close()


cluster.play(main, suite, SCRATCH)
