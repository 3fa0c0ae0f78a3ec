#!/usr/bin/env python3
"""The README's commands run against the container image, without a container engine.

The root directory has only what packaging/Containerfile copies, and /proc and /dev/null. The server
gets the image's environment, is called by the name etcd, and is process 1 of its own namespace.
"""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

from world import cluster, tap

# A container engine forwards its signals to PID 1.
ENGINE = """#!/bin/bash
{command} "$@" &
trap 'kill $(cat /proc/$!/task/$!/children)' TERM
while [ -e /proc/$! ]; do wait $!; done
"""


def main(root):
    subprocess.run(["ninja", "-C", cluster.BUILD, "standalone_tenured", "standalone_tenure"],
                   check=True, stdout=sys.stderr)
    text = (cluster.SOURCE / "packaging/Containerfile").read_text()
    for source, target in re.findall(r"^COPY (\S+) /(\S+)$", text, re.M):
        (root / target).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(cluster.BUILD / "static" / source, root / target)
    for folder in (*re.findall(r"^VOLUME /(\S+)$", text, re.M), "proc", "dev"):
        (root / folder).mkdir()
    (root / "dev/null").touch()
    start = ["env", "-i", *re.findall(r"^ENV (\S+)$", text, re.M), shutil.which("unshare"), "--pid",
             "--fork", "--kill-child", f"--root={root}", "--mount-proc", "etcd"]
    engine = root.parent / "engine"
    engine.write_text(ENGINE.format(command=shlex.join([
        "unshare", "--mount", "sh", "-c", f'mount --bind /dev/null {root}/dev/null && exec "$@"',
        "engine", *start])))
    engine.chmod(0o755)
    status, out, err = cluster.run([cluster.SOURCE / "tests/install/readme.test.py", engine], 600)
    suite = tap.Suite()
    if "# SKIP" in out:
        suite.skip("image", "it needs curl and namespaces")
    else:
        suite.check("the_readme_runs_against_the_image", status == 0, out + err)
        suite.check("the_data_are_in_the_volume", "words.0" in os.listdir(root / "data"))
    return suite.finish()


with tempfile.TemporaryDirectory(prefix="image-") as scratch:
    sys.exit(main(pathlib.Path(scratch, "root")))
