#!/usr/bin/env python3
# build: plain
"""A box of box.py keeps its changes to itself, and nothing of it is left after any end."""
import os
import pathlib
import signal
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "house")]
import box  # noqa: E402
import tap  # noqa: E402
from cluster import run, start, wait_for  # noqa: E402

BOX = str(HERE / "box.py")
MARK = f"box-test-{os.getpid()}"
# Leaves a process in a session and in cgroups of its own, as an engine does.
BUSY = """setsid sleep 600 >/dev/null 2>&1 &
for top in /sys/fs/cgroup /sys/fs/cgroup/pids /sys/fs/cgroup/freezer; do
    if [ -e $top/cgroup.procs ]; then mkdir $top/inner; echo $! >$top/inner/cgroup.procs; fi
done
sed -n 's|.*upperdir=\\(.*\\)/upper/etc,.*|\\1|p' /proc/mounts
"""
suite = tap.Suite()


def remains(folder):
    places = [box.parent_for_boxes(own) / folder.name for own in box.own_cgroups().values()]
    return [place for place in (folder, *places) if place.exists()]


def check_isolation():
    files = [f"/{name}/{MARK}" for name in (*box.PRIVATE, "run", "dev/shm")]
    status, _, err = run([BOX, "touch", *files])
    suite.check("files that a box writes stay in it",
                status == 0 and not any(map(os.path.exists, files)), err)
    _, out, _ = run([BOX, "find", "/proc/sys", "-type", "f", "-writable"])
    suite.check("only the network's settings are writable",
                {path.split("/")[3] for path in out.split()} == {"net"}, out)
    _, out, _ = run([BOX, "sh", "-c", "ip -o link show up; ip route; ip -6 route show default"])
    suite.check("a box has only loopback",
                [line.split()[1] for line in out.splitlines()] == ["lo:"], out)
    kinds = [f"/proc/self/ns/{kind}" for kind in ("net", "mnt", "pid", "cgroup", "uts", "ipc")]
    inside = run([BOX, "readlink", *kinds])[1].split()
    suite.check("a box has its own namespaces",
                len(inside) == len(kinds) and not set(inside) & set(map(os.readlink, kinds)))


def check_ends():
    status, out, err = run([BOX, "sh", "-c", BUSY + "exit 3"])
    suite.check("a box returns its command's status, and is gone by then",
                status == 3 and not remains(pathlib.Path(out.strip())), out + err)
    ends = (signal.SIGINT, signal.SIGTERM, signal.SIGKILL)
    callers = [start([BOX, "sh", "-c", BUSY + "exec sleep 600"], stdout=subprocess.PIPE)
               for _ in ends]
    folders = [pathlib.Path(caller.stdout.readline().strip()) for caller in callers]
    suite.check("three boxes run at once", all(len(remains(one)) > 1 for one in folders))
    for end, caller, folder in zip(ends, callers, folders):
        caller.send_signal(end)
        caller.wait(box.cluster.PATIENCE)
        suite.check(f"nothing is left after {end.name}", wait_for(lambda: not remains(folder)),
                    str(remains(folder)))


def check_skips():
    for arguments, reason in (("needs=['no-such-program']", "no-such-program not found"),
                              ("controllers=['none']", "lacks the cgroup controllers none")):
        script = pathlib.Path(os.environ.get("TMPDIR", "/tmp"), f"{MARK}.py")
        script.write_text(f"import box\nbox.enter({arguments})\nprint('entered')\n")
        status, out, _ = run(["env", f"PYTHONPATH={HERE}", sys.executable, script])
        script.unlink()
        suite.check(f"a test with {arguments} is skipped",
                    status == 0 and out.startswith("1..0 # SKIP") and reason in out, out)


trial, _, refusal = run([BOX, "true"])
if trial != 0 and "Traceback" not in refusal:
    box.skip(refusal)
try:
    check_isolation()
    check_ends()
    check_skips()
finally:
    box.cluster.stop_all()
sys.exit(suite.finish())
