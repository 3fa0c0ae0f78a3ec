#!/usr/bin/env python3
# build: plain
"""`tenure lock` guards its command under gVisor and under qemu-user. It refuses only where there is
no subreaper, as under their versions of Debian 12."""
import pathlib
import platform
import re
import shutil
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import box  # noqa: E402
import tap  # noqa: E402
from box import cluster  # noqa: E402

QEMU = f"qemu-{platform.machine()}"
PR_SET_CHILD_SUBREAPER = 36
PROBE = f"import ctypes; exit(-ctypes.CDLL(None).prctl({PR_SET_CHILD_SUBREAPER}, 1, 0, 0, 0))"
# The command leaves an orphan in another session, which only a subreaper finds. The tool is
# process 1 of a sandbox, or is not. Its arguments follow the server's path.
START = """
cd "$(mktemp -d -p /var/tmp)"
cat >job <<'END'
(setsid sleep 600 >/dev/null 2>&1 & echo $! >orphan)
echo "token $TENURE_LOCK_TOKEN"
echo "guardian: $(tr -d '\\0' </proc/$PPID/cmdline)"
END
"$1" --lease 1s --data-dir data 2>log &
shift
"""
AS_CHILD = START + """
"$@" lock --timeout 60s --linger 1s job -- sh job
status=$?
[ ! -e orphan ] || [ ! -e "/proc/$(cat orphan)" ] || echo "the orphan lives"
kill $!; wait; exit $status
"""
AS_FIRST = START + 'exec "$@" lock --timeout 60s --linger 1s job -- sh job'
suite = tap.Suite()


def check(name, script, sandbox=(), emulator=()):
    """Returns the command's output, or None if it must not run."""
    probe = cluster.run([*sandbox, "sh", "-c", '"$@"; exit $?', "probe", *emulator, sys.executable,
                         "-c", PROBE], 120)
    status, out, err = cluster.run([*sandbox, "sh", "-c", script, "lock", cluster.TENURED,
                                    *emulator, cluster.TENURE], 120)
    if probe[0] != 0:
        suite.check(f"{name} has no subreaper, so the command is not started",
                    status == 1 and not out and "SUBREAPER" in err, out + err)
        return None
    suite.check(f"{name} runs the command", status == 0 and re.match(r"token [1-9]", out)
                and "the orphan lives" not in out, out + err)
    return out


def check_qemu(name, program):
    if shutil.which(program):
        check(name, AS_CHILD, emulator=[program])
    else:
        suite.skip(name, "it is missing: run make hosts")


def check_gvisor(name, program):
    sandbox = [program, "--network=none", "--ignore-cgroups", "do"]
    if not shutil.which(program) or cluster.run([*sandbox, "true"], 120)[0] != 0:
        suite.skip(name, "it is missing, or does not run on this machine")
        return
    check(f"{name}, with the tool as process 1,", AS_FIRST, sandbox)
    if out := check(name, AS_CHILD, sandbox):
        suite.check("there the guardian hides the tool's command line",
                    "guardian: guardian\n" in out, out)


box.enter()
for origin, folder in (("this machine", ""), ("Debian 13", f"{cluster.UNPACKED}/emulators/")):
    check_gvisor(f"the gVisor of {origin}", f"{folder}runsc")
    check_qemu(f"the qemu of {origin}", folder + QEMU)
sys.exit(suite.finish())
