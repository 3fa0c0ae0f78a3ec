#!/usr/bin/env python3
"""Records what a release stores and offers, for releases.test.py.

Usage: record.py RELEASE [BUILD]

RELEASE is a commit that releases.py lists. It is built from git, unless BUILD names its build
folder. The script writes three files into tests/releases/RELEASE/:

    stored.tar.xz   data directories and a backup, made by the release (stored.py)
    stored.json     what the release has answered about them
    interface.txt   its commands, flags, variables, routes, fields and metrics (interface.py)

A release is recorded once. A test that fails is never repaired by recording again.
"""
import json
import pathlib
import sys
import tempfile

import members
import stored
from interface import Interface
from releases import HERE, RELEASES, build_of, must, source_of


def compile_program(build, program):
    must("cc", "-I", source_of(build) / "include", HERE / "groups.c", "-o", program, "-L",
         build / "lib", "-ltenure", f"-Wl,-rpath,{build / 'lib'}")


def record(release, build, scratch):
    program, data, target = scratch / "groups", scratch / "data", HERE / release
    data.mkdir()
    target.mkdir(exist_ok=True)
    compile_program(build, program)
    clusters = {kind: stored.members_of(kind, data, RELEASES.index(release))
                for kind in stored.KINDS}
    answers = {kind: answer for kind, one in clusters.items()
               if (answer := one.make(build, program))}
    for path in data.glob("*/*/0*"):  # mostly zeros, which the test then need not write
        must("fallocate", "--dig-holes", path)
    must("tar", "-cSJf", target / "stored.tar.xz", "--sort=name", "--mtime=@0", "--owner=0",
         "--group=0", "--numeric-owner", "--exclude=*.log", *answers, cwd=data)
    (target / "stored.json").write_text(json.dumps(answers, indent=1) + "\n")

    # The test examines the interface in this same state.
    servers = clusters["three_servers"]
    servers.start_servers(build)
    interface = Interface(build, servers)
    if "store" in answers["three_servers"]:
        stored.Store(servers, "c").log_in().put("/later", "a new key")
    lines = sorted(filter(interface.holds, set(interface.guesses(source_of(build)))))
    (target / "interface.txt").write_text("".join(f"{line}\n" for line in lines))
    print(f"{target}: {', '.join(answers)}; {len(lines)} promises")


def main(release=None, build=None, *rest):
    if release not in RELEASES or rest:
        sys.exit(__doc__)
    build = build_of(build or release)
    members.enter()
    with tempfile.TemporaryDirectory(prefix="record-") as scratch:
        record(release, build, pathlib.Path(scratch))


main(*sys.argv[1:])
