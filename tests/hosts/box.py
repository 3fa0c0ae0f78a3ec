#!/usr/bin/env python3
"""A box in which systemd, a container engine or a kubelet can run without changing the machine.

    box.enter(needs=["podman"])        # first in a test: starts it again, in a box
    tests/hosts/box.py COMMAND...      # runs one command in a box

A box has its own namespaces (net, mount, pid, cgroup, uts, ipc), and its own cgroups below those of
the caller, whose limits still hold. Its host name is "node", and its only network is loopback.
What is written to /etc, /var, /usr, /opt, /root, /run and /dev/shm stays in the box. /sys and
/proc/sys are read-only, except for the box's own cgroups and network. All other directories are
shared, /tmp and the source tree among them. Boxes share no name, so several can run at once.

A box needs root. It guards against accidents, and is no barrier against a hostile program.
Its layers are in TMPDIR, which must not be on an overlay. In a container, make /tmp a volume.

With cgroup v2, a cgroup that has processes passes no controllers on. A test that needs controllers
is skipped there, unless its cgroup is delegated: `systemd-run --scope -p Delegate=yes make hosts`.

Three processes take part. The caller waits for the box and returns its status. Process 1 of the box
is a shell, which collects orphans. The cleaner has a session of its own and waits until the caller
closes a pipe, so it removes the box also after SIGKILL.
"""
import contextlib
import ctypes
import os
import pathlib
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster/support"))
import cluster  # noqa: E402

INSIDE = "TN_BOX_FOLDER"
CGROUPS = pathlib.Path("/sys/fs/cgroup")
LEAF = "processes"  # cgroup v2: has the processes of a cgroup that passes controllers on
PRIVATE = ("etc", "var", "usr", "opt", "root")
# These are no overlays, so they can hold the layers of other overlays. DISK is for the test.
DISK = pathlib.Path("/var/lib/volumes")
PLAIN = (DISK, "/var/lib/containers", "/var/lib/containerd", "/var/lib/kubelet")
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child",
           "--mount-proc"]
CLONE_NEWCGROUP = 0x02000000
LIFE_SECONDS = 2 * 3600

os.environ["PATH"] += os.pathsep + os.pathsep.join(("/usr/sbin", "/sbin"))


class Unavailable(Exception):
    """This machine cannot run the box."""


def skip(reason):
    print(f"1..0 # SKIP {' '.join(str(reason).split())}", flush=True)
    sys.exit(0)


def enter(needs=(), controllers=(), seconds=LIFE_SECONDS):
    """Starts this program again in a box, and returns only there. So what precedes the call runs
    twice, first with the machine's network. The program ends as a skipped test if there can be no
    box, or if it lacks one of the programs `needs` or of the cgroup `controllers`. It fails after
    `seconds`."""
    try:
        enter_or_raise(needs, controllers, seconds)
    except Unavailable as reason:
        skip(reason)


def enter_or_raise(needs, controllers, seconds):
    if folder := os.environ.pop(INSIDE, None):
        furnish(pathlib.Path(folder), controllers)
        return
    if os.geteuid() != 0:
        raise Unavailable("a box with its own cgroups needs root")
    if missing := [one for one in ("unshare", "mount", "ip", *needs) if not shutil.which(one)]:
        raise Unavailable(f"{', '.join(missing)} not found: `make hosts` installs what is needed")
    prepare(*UNSHARE, "--cgroup", "true")
    sys.exit(run_in_box([sys.executable, *sys.argv], seconds))


def prepare(*arguments):
    """Runs one step of making a box."""
    words = [str(one) for one in arguments]
    status, _, refusal = cluster.run(words)
    if status != 0:
        raise Unavailable(f"this machine cannot make a box. {shlex.join(words)}: {refusal}")


# Outside the box.

def is_cgroup_v2():
    return (CGROUPS / "cgroup.controllers").exists()


def own_cgroups():
    """Maps each mounted hierarchy to this process's cgroup. The key is "" for cgroup v2, and
    otherwise the list of controllers, such as "cpu,cpuacct" or "name=systemd"."""
    table = pathlib.Path("/proc/self/mountinfo").read_text()
    mounts = [line.split() for line in table.splitlines() if " - cgroup" in line]
    found = {}
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        for _, _, _, root, place, *_, kind, _, options in mounts:
            is_it = (kind == "cgroup" and set(controllers.split(",")) <= set(options.split(","))
                     if controllers else kind == "cgroup2")
            own = pathlib.Path(place, os.path.relpath(path, root))
            if is_it and (own / "cgroup.procs").exists():
                found[controllers] = own
    return found


def pass_controllers_on(cgroup):
    """cgroup v2: moves the processes into a leaf, so that other children can have controllers."""
    (cgroup / LEAF).mkdir(exist_ok=True)
    for pid in (cgroup / "cgroup.procs").read_text().split():
        with contextlib.suppress(ProcessLookupError):
            (cgroup / LEAF / "cgroup.procs").write_text(pid)
    for controller in (cgroup / "cgroup.controllers").read_text().split():
        (cgroup / "cgroup.subtree_control").write_text(f"+{controller}")


def parent_for_boxes(own):
    """The caller's cgroup. One that systemd has delegated may be rearranged."""
    if not is_cgroup_v2():
        return own
    if own.name == LEAF:
        return own.parent
    if "trusted.delegate" in os.listxattr(own):
        pass_controllers_on(own)
    return own


def make_cgroup(cgroup):
    cgroup.mkdir()
    if (cgroup / "cgroup.clone_children").exists():  # cgroup v1: a new cpuset is empty
        for setting in (*cgroup.glob("cpuset.cpus"), *cgroup.glob("cpuset.mems")):
            setting.write_text((cgroup.parent / setting.name).read_text())


def run_in_box(command, seconds):
    """Returns the status of the command, when nothing is left of its box."""
    def join_cgroups():
        for cgroup in cgroups:
            (cgroup / "cgroup.procs").write_text("0")
        # Not by unshare(1), which would stay in the box's root cgroup, where v2 allows no process.
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWCGROUP) != 0:
            raise OSError(ctypes.get_errno(), "no cgroup namespace")
        if is_cgroup_v2():
            pass_controllers_on(cgroups[0])

    parents = [parent_for_boxes(own) for own in own_cgroups().values()]
    if not parents:
        raise Unavailable("a box needs cgroups, and none are mounted")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="tenure-box-"))
    cgroups = [parent / folder.name for parent in parents]
    variables = {name: value for name, value in os.environ.items()
                 if not name.lower().endswith("_proxy")}
    sys.stdout.flush()
    with subprocess.Popen([sys.executable, __file__, "--clean", folder, *cgroups],
                          stdin=subprocess.PIPE, start_new_session=True) as cleaner:
        try:
            for cgroup in cgroups:
                make_cgroup(cgroup)
        except OSError as error:
            raise Unavailable(f"a box needs cgroups of its own: {error}") from error
        try:
            status = subprocess.run([*UNSHARE, "sh", "-c", '"$@"; exit $?', "box", *command],
                                    env={**variables, INSIDE: str(folder)}, timeout=seconds,
                                    preexec_fn=join_cgroups, check=False).returncode
        except subprocess.TimeoutExpired:
            print(f"Bail out! The box has not ended after {seconds} s", flush=True)
            status = 1
        except KeyboardInterrupt:
            status = 128 + signal.SIGINT
    return status or cleaner.returncode


def remove_cgroups(top):
    """Kills the processes of a cgroup and its descendants, and removes those that are empty.
    Returns true if all are gone."""
    for place, _, _ in os.walk(top, topdown=False):
        cgroup = pathlib.Path(place)
        with contextlib.suppress(OSError):  # a process has ended meanwhile, or has not yet
            for pid in (cgroup / "cgroup.procs").read_text().split():
                os.kill(int(pid), signal.SIGKILL)
            for state in cgroup.glob("freezer.state"):  # cgroup v1: a frozen process cannot end
                state.write_text("THAWED")
            cgroup.rmdir()
    return not top.exists()


def clean(folder, cgroups):
    sys.stdin.read()
    if not cluster.wait_for(lambda: all([remove_cgroups(one) for one in cgroups]), 60):
        sys.exit(f"the processes of {[str(one) for one in cgroups if one.exists()]} do not end")
    # The mounts of the box have existed only in its own namespace.
    shutil.rmtree(folder, ignore_errors=True)


# Inside the box.

def mount_cgroups():
    """Returns the controllers that the box has. On a machine with both versions it sees only v1."""
    is_v2 = is_cgroup_v2()
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    prepare("mount", "-t", "sysfs", "-o", "ro", "sysfs", "/sys")
    if is_v2:
        prepare("mount", "-t", "cgroup2", "cgroup2", CGROUPS)
        return (CGROUPS / "cgroup.controllers").read_text().split()
    prepare("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", CGROUPS)
    for options in filter(None, (line.split(":")[1] for line in lines)):
        place = CGROUPS / options.removeprefix("name=")
        place.mkdir()
        prepare("mount", "-t", "cgroup", "-o",
                f"none,{options}" if options.startswith("name=") else options, "cgroup", place)
        for controller in options.split(",") if "," in options else ():
            (CGROUPS / controller).symlink_to(place.name)
    return os.listdir(CGROUPS)


def bind(source, target):
    os.makedirs(target, exist_ok=True)
    prepare("mount", "--bind", source, target)


def mount_private_directories(folder):
    # The source tree and the build may lie below /root, say. They stay shared.
    shared = {place.resolve(): folder / f"shared{number}" for number, place
              in enumerate((cluster.SOURCE, cluster.BUILD)) if place.exists()}
    for place, kept in shared.items():
        bind(place, kept)
    for name in PRIVATE:
        upper, work = folder / "upper" / name, folder / "work" / name
        upper.mkdir(parents=True)
        work.mkdir(parents=True)
        prepare("mount", "-t", "overlay", "-o", f"lowerdir=/{name},upperdir={upper},workdir={work}",
                "overlay", f"/{name}")
    for place, kept in shared.items():
        bind(kept, place)
    for place in PLAIN:
        plain = folder / "plain" / os.path.basename(place)
        plain.mkdir(parents=True)
        bind(plain, place)
    prepare("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    prepare("mount", "-t", "tmpfs", "tmpfs", "/dev/shm")
    os.chdir(os.getcwd())


def furnish(folder, controllers):
    # A kubelet sets kernel.panic and vm.overcommit_memory, which belong to the whole machine.
    bind("/proc/sys", "/proc/sys")
    bind("/proc/sys/net", "/proc/sys/net")
    prepare("mount", "-o", "remount,bind,ro", "/proc/sys")
    if missing := set(controllers) - set(mount_cgroups()):
        raise Unavailable(f"the box lacks the cgroup controllers {', '.join(sorted(missing))}. "
                          "Try: systemd-run --scope -p Delegate=yes make hosts")
    mount_private_directories(folder)
    prepare("mount", "--make-rshared", "/")  # among the box's own mounts, as engines expect
    prepare("ip", "link", "set", "lo", "up")
    socket.sethostname("node")
    for name, text in (("hosts", "127.0.0.1 localhost node\n::1 localhost\n"),
                       ("resolv.conf", "nameserver 127.0.0.1\n")):
        pathlib.Path("/etc", name).unlink(missing_ok=True)
        pathlib.Path("/etc", name).write_text(text)


def main(arguments):
    if not arguments or arguments[0] in ("-h", "--help"):
        sys.exit("usage: tests/hosts/box.py COMMAND...")
    if arguments[0] == "--clean":
        clean(arguments[1], [pathlib.Path(one) for one in arguments[2:]])
        return
    try:
        enter_or_raise(arguments[:1], (), LIFE_SECONDS)
    except Unavailable as reason:
        sys.exit(str(reason))
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it
    os.execvp(arguments[0], arguments)


if __name__ == "__main__":
    main(sys.argv[1:])
