#!/usr/bin/env python3
"""A cluster goes back to the last release, one member at a time, under busy writers and with faults
at each stage. A write may be unknown, but none is executed twice, or falsely called "not done".

Usage: busy_writers_upgrade.test.py [FOLDER of a build of that release]"""
# needs: program_tenured program_tenure client_driver
# build: plain
# timeout: 1500
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house"),
                str(HERE.parents[1] / "releases")]
import busy_writers  # noqa: E402
import cluster  # noqa: E402
import hosts  # noqa: E402
import releases  # noqa: E402
import tap  # noqa: E402

RELEASE = releases.RELEASES[-1]
OLD_BUILD = releases.build_of(sys.argv[1] if len(sys.argv) > 1 else RELEASE, ("bin/tenured",))
hosts.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="busy-writers-upgrade-"))
suite = tap.Suite()


def main():
    scene = busy_writers.Scene(SCRATCH)
    for index, faults in enumerate((6, 6, 3)):
        print(f"# n{index + 1} goes back to the last release", flush=True)
        scene.members.stop(index)
        scene.programs[index] = OLD_BUILD / "bin/tenured"
        scene.start(index)
        scene.run_faults(faults)
    scene.judge(suite, may_be_unknown=True)


cluster.play(main, suite, SCRATCH)
