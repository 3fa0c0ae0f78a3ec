#!/usr/bin/env python3
# build: plain
"""The audit log in a real journal, read by the command of its guide."""
import json
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "house"), str(HERE.parent / "recipes")]
import box  # noqa: E402
import tap  # noqa: E402
from cluster import play, run, start, wait_for  # noqa: E402
from pages import page  # noqa: E402
from single_store import Store, text  # noqa: E402

box.enter(needs=["journalctl"])
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="journal-"))
GUIDE = page("guides/audit_log.md")
suite = tap.Suite()


def main():
    setting = GUIDE.inline("TENURED_AUDIT_LOG=/run/systemd/journal/socket")
    socket = pathlib.Path(setting.split("=")[1])
    pathlib.Path("/etc/machine-id").write_text("1" * 32 + "\n")
    pathlib.Path("/etc/systemd/journald.conf").write_text(
        "[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nForwardToWall=no\n")
    start(["/lib/systemd/systemd-journald"])
    assert wait_for(socket.exists)
    store = Store(SCRATCH, "one", "--audit-log", socket).start().wait_open()
    store.put("short")
    keys = ['"' * 253 + f"{i:03}" for i in range(129)]  # the longest line
    store.must("kv/txn", success=[
        {"request_delete_range": {"key": text(key), "range_end": text(end)}}
        for key, end in zip(keys, keys[1:])])

    def lines():
        return run(["sh", "-c", GUIDE.block("journalctl")])[1].splitlines()

    wait_for(lambda: len(lines()) >= 2)
    found = [(line["method"], len(line["keys"])) for line in map(json.loads, lines())]
    suite.check("the_journal_has_each_line_whole", found == [("Put", 1), ("Txn", 128)], found)


play(main, suite, SCRATCH)
