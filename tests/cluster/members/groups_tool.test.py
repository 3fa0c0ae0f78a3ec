#!/usr/bin/env python3
"""`tenure groups` at members that run no program. groups.test.py has the changes of open groups."""
# needs: bin/tenured bin/tenure
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="groups-tool-"))
suite = tap.Suite()
members = cluster.Cluster(3, scratch=SCRATCH)


def tool(*words):
    return cluster.run([cluster.TENURE, *words, "--endpoints", members.endpoints])


def main():
    members.start_all().wait_ready()
    suite.check("a_group_is_founded",
                cluster.wait_for(lambda: " n1, n2\n" in tool("groups", "found", "1", "n1,n2")[1]))
    for name, words, status, text in (
            ("the_table_has_it", [], 0, " n1, n2\n"),
            ("json_has_it", ["1", "--json"], 0, '"placed":true'),
            ("no_such_group", ["9"], 1, "not founded"),
            ("no_such_member", ["add", "1", "n3,x"], 1, '"x" is no member'),
            ("the_new_one_is_a_member", ["replace", "1", "n1", "n2"], 1, "nothing was changed"),
            ("swapped_names", ["replace", "1", "n3", "n1"], 0, "are swapped"),
            ("names_need_commas", ["add", "1", "n2", "n3"], 2, "a,b,c"),
            ("an_empty_name", ["add", "1", ""], 2, "a,b,c"),
            ("dissolve_asks_first", ["dissolve", "1"], 1, "nothing was changed"),
            ("it_is_dissolved", ["dissolve", "1", "--yes"], 0, "dissolved")):
        result = tool("groups", *words)
        suite.check(name, result[0] == status and text in result[1] + result[2], str(result))


cluster.play(main, suite, SCRATCH)
