#!/usr/bin/env python3
"""This build opens the data of stored_levels.py, which record.py has put into the folder levels."""
# needs: bin/tenured tests/release_groups tenure_shared example_sqlite
# build: plain
import concurrent.futures
import json
import pathlib
import sys
import tempfile
import traceback

import members
import stored_levels
from members import cluster
from releases import HERE, must

import tap  # members.py has added its folder


def try_kind(kind, scratch):
    """Returns the failure's text, which is empty if the data opens whole."""
    must("tar", "-xf", HERE / f"levels/{kind}.tar.xz", "-C", scratch)
    answers = json.loads((HERE / f"levels/{kind}.json").read_text())[kind]
    one = stored_levels.members_of(kind, scratch)
    try:
        one.check(cluster.BUILD, cluster.BUILD / "tests/release_groups", answers)
        one.stop()
        return ""
    except Exception:  # any exception fails this test
        one.crash()
        return f"{traceback.format_exc()}{one.logs()}"


def main(scratch):
    suite = tap.Suite()
    with concurrent.futures.ThreadPoolExecutor(len(stored_levels.KINDS)) as pool:
        tries = {kind: pool.submit(try_kind, kind, scratch) for kind in stored_levels.KINDS}
        for kind, one in tries.items():
            suite.check(f"{kind}_opens_whole", not one.result(), one.result())
    return suite.finish()


members.enter()
with tempfile.TemporaryDirectory(prefix="levels-") as temporary:
    sys.exit(main(pathlib.Path(temporary)))
