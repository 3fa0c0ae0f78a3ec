#!/usr/bin/env python3
"""Records what a release stores and offers, for releases.test.py.

Usage: record.py RELEASE [BUILD]
       record.py KIND [BUILD]

RELEASE is a commit that releases.py lists. It is built from git, unless BUILD names its build
folder. The script writes three files into tests/releases/RELEASE/:

    stored.tar.xz   data directories and a backup, made by the release (stored.py)
    stored.json     what the release has answered about them
    interface.txt   its commands, flags, variables, routes, fields and metrics (interface.py)

Only the last release has interface.txt. Recording it deletes that of the release before it.

KIND is one of stored_levels.py. Its data and answers go into tests/releases/levels/.

A release is recorded once. A test that fails is never repaired by recording again.
"""
import json
import pathlib
import sys
import tempfile

import members
import stored
import stored_levels
from interface import Interface
from releases import HERE, RELEASES, build_of, must, source_of


def compile_program(build, program):
    must("cc", "-I", source_of(build) / "include", HERE / "groups.c", "-o", program, "-L",
         build / "lib", "-ltenure", f"-Wl,-rpath,{build / 'lib'}")


def archive(data, answers, stem):
    for path in data.glob("*/*/0*"):  # mostly zeros, which the test then need not write
        must("fallocate", "--dig-holes", path)
    must("tar", "-cSJf", stem.with_suffix(".tar.xz"), "--sort=name", "--mtime=@0", "--owner=0",
         "--group=0", "--numeric-owner", "--exclude=*.log", *answers, cwd=data)
    stem.with_suffix(".json").write_text(json.dumps(answers, indent=1) + "\n")


def record_kind(kind, build, scratch):
    compile_program(build, scratch / "groups")
    answer = stored_levels.members_of(kind, scratch).make(build, scratch / "groups")
    archive(scratch, {kind: answer}, HERE / "levels" / kind)


def record_interface(target, build, servers):
    """The test examines the interface in this same state."""
    servers.start_servers(build)
    interface = Interface(build, servers)
    stored.Store(servers, "c").log_in().put("/later", "a new key")
    lines = sorted(filter(interface.holds, set(interface.guesses(source_of(build)))))
    for path in HERE.glob("*/interface.txt"):
        path.unlink()
    (target / "interface.txt").write_text("".join(f"{line}\n" for line in lines))
    print(f"{target}: {len(lines)} promises")


def record(release, build, scratch):
    program, data, target = scratch / "groups", scratch / "data", HERE / release
    data.mkdir()
    target.mkdir(exist_ok=True)
    compile_program(build, program)
    clusters = {kind: stored.members_of(kind, data, RELEASES.index(release))
                for kind in stored.KINDS}
    answers = {kind: answer for kind, one in clusters.items()
               if (answer := one.make(build, program))}
    archive(data, answers, target / "stored")
    print(f"{target}: {', '.join(answers)}")
    if release == RELEASES[-1]:
        record_interface(target, build, clusters["three_servers"])


def main(name=None, build=None, *rest):
    is_kind = name in stored_levels.KINDS
    if not (is_kind or name in RELEASES) or rest:
        sys.exit(__doc__)
    maker = stored_levels.KINDS[name][0] if is_kind else None
    build = build_of(build or maker.RELEASE, maker.TARGETS) if maker else build_of(build or name)
    members.enter()
    with tempfile.TemporaryDirectory(prefix="record-") as scratch:
        (record_kind if is_kind else record)(name, build, pathlib.Path(scratch))


main(*sys.argv[1:])
