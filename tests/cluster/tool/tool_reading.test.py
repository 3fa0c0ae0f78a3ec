#!/usr/bin/env python3
"""What the tool must not miss or misread: locks in other tables, the revision of a quiet watch, and
transactions in another format."""
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, last_object  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="tool-reading-"))
MEMBERS = cluster.Cluster(3, lease=None, scratch=SCRATCH, flags=[
    "--table", "names=2s", "--table", "jobs=4s", "--table", "leader=2s"])
suite = tap.Suite()


def tool(*words, member=0, **more):
    return cluster.run([TENURE, *words, "--timeout", "20s", "--endpoints",
                        MEMBERS.endpoint(member)], **more)


def start(*words):
    return cluster.start([TENURE, *words, "--timeout", "20s", "--endpoints", MEMBERS.endpoint(0)],
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def transactions():
    for text, reason in (("# steps\rput a 1\r", "line 1: it goes on after a carriage return"),
                         ("put a 1 # one\rput b 2\r", "carriage return"),
                         ("\nput a 1\n\nput b 2\n\n", "line 4: in the format of etcdctl"),
                         ("\r\n\r\nput a 1\r\n\r\n", "line 3: in the format of etcdctl")):
        got = tool("txn", typed=text)
        suite.check(f"txn refuses {text!r}".replace("#", "hash"),
                    got[0] == 2 and reason in got[2] and tool("get", "a")[0] == 3, got)
    for text in ("put a 1\r\nput b 2\r\n", "\nput a 1\nput b 2\n\n\n", "put a 1\n\n\nput b 2\r",
                 "\nif missing a\nput a 1\n\nput b 2\n"):
        got = tool("txn", typed=text)
        suite.check(f"txn accepts {text!r}",
                    tool("del", "--prefix", "", "--yes")[1] == "2\n" and got[0] == 0, got)


def tables():
    holder = start("lock", "job", "--table", "jobs", "--label", "web1")
    holder.stdout.readline()
    out = tool("who", "job", member=1)[1]
    suite.check("who_names_the_table", out.startswith("table jobs: job is locked by web1"), out)
    rows = tool("locks", member=1)[1].splitlines()[1:]
    suite.check("locks_lists_it_without_the_lease_of_the_store",
                len(rows) == 1 and "web1" in rows[0] and rows[0].endswith("(table jobs)"), rows)
    suite.check("json_and_table_are_about_one_table",
                last_object(tool("who", "job", "--json")[1])["state"] == "free"
                and last_object(tool("locks", "--json")[1])["locks"] == []
                and tool("who", "job", "--table", "names")[1].startswith("job is free")
                and tool("who", "job", "--table", "jobs")[1].startswith("job is locked"))
    holder.terminate()


def quiet_watches():
    revision = last_object(tool("put", "/mode", "old", "--json")[1])["header"]["revision"]
    watches = {"key": start("watch", "/mode", "--rev", revision),
               "prefix": start("watch", "--prefix", "/", "--rev", revision)}
    for watch in watches.values():
        assert "old" in watch.stdout.readline()
    for words in (*[("put", "other", "1")] * 3, ("compact",), ("get", "other")):
        assert tool(*words)[0] == 0
    MEMBERS.members[0].terminate()
    MEMBERS.members[0].wait()
    assert tool("put", "/mode", "new", member=1)[0] == 0
    MEMBERS.start(0)
    for name, watch in watches.items():
        line = watch.stdout.readline()
        suite.check(f"a_quiet_{name}_survives_a_compaction_and_a_restart",
                    line == "put\t/mode\tnew\n", line)
    got = tool("watch", "/mode", "--rev", revision, member=1)
    suite.check("a_compacted_start_is_refused", got[0] == 1 and "no longer stored" in got[2], got)


def main():
    MEMBERS.start_all().wait_ready()
    transactions()
    tables()
    quiet_watches()


cluster.play(main, suite, SCRATCH)
