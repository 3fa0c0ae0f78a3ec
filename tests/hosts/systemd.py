"""Machines with Debian and a real systemd as process 1 (systemd-nspawn), in a box.

    systemd.enter()                    # first in the test: starts it again, in a box
    network = systemd.Network()
    machine = network.add("a.example")
    machine.shell(f"dpkg -i {systemd.packages_of(cluster.BUILD)}")
    machine.reboot()

A machine is a hosts.Host. It shares no file with the test but those below hosts.ROOTS, which it
sees below hosts.MACHINE. Its files are an overlay in memory on the root of debian_root.sh, so a
crash loses no unsynced write. TN_DEBIAN_SUITE names another Debian release than this machine's.
"""
import fcntl
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import uuid

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "cluster/support"), str(HERE.parent / "releases")]
import box  # noqa: E402
import cluster  # noqa: E402
import hosts  # noqa: E402
import releases  # noqa: E402

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
BOOT_SECONDS = 120
PREPARE_SECONDS = 3600
NEEDS = ("systemd-nspawn", "debootstrap", "catatonit", "dh", "nsenter")
numbers = itertools.count()


def prepared(name, make):
    """Calls make() while no other test does so for this name."""
    with open(cluster.BUILD / f"{name}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return make()


def can_boot():
    return os.geteuid() == 0 and all(map(shutil.which, NEEDS))


def debian_root():
    """Fetches it if it is missing. None if that fails: the reason is on stderr."""
    command = [HERE / "debian_root.sh", *os.environ.get("TN_DEBIAN_SUITE", "").split()]
    done = prepared("debian", lambda: subprocess.run(
        command, stdout=subprocess.PIPE, text=True, timeout=PREPARE_SECONDS, check=False))
    return pathlib.Path(done.stdout.strip()) if done.returncode == 0 else None


def packages_of(build):
    """The packages `tenure` and `libtenure-client0` of a finished build, as words for a machine's
    shell. They are made if they are missing or stale."""
    def make():
        source = releases.source_of(build)
        inputs = [*build.glob("bin/tenure*"), *source.glob("packaging/[ds]*/**/*")]
        newest = max(path.stat().st_mtime for path in inputs)
        if not any(path.stat().st_mtime > newest for path in build.glob("deb/tenure_*.deb")):
            releases.must(source / "tools/deb.sh", build)
        return [next(build.glob(f"deb/{name}_*.deb")) for name in ("tenure", "libtenure-client0")]

    return " ".join(str(share(package)) for package in prepared("deb", make))


def enter():
    """Like hosts.enter(). The root is fetched first, because a box has no network."""
    if can_boot() and not debian_root():
        box.skip("Debian could not be fetched: run tests/hosts/debian_root.sh with a network")
    box.enter(needs=NEEDS)


def share(path):
    """Copies a file of the test to where all machines see it, and returns their path of it."""
    folder = hosts.ROOTS / "files" / str(next(numbers))
    folder.mkdir(parents=True)
    return f"{hosts.MACHINE}{shutil.copy(path, folder)}"


def new_disk(size="2g"):
    """An empty file system, which has only lost+found. Returns the machines' path of it. They
    attach it by a bind mount, for they have no block devices."""
    disk = hosts.ROOTS / "disks" / str(next(numbers))
    disk.mkdir(parents=True)
    hosts.must(["mount", "-t", "tmpfs", "-o", f"size={size},mode=755", "disk", str(disk)])
    (disk / "lost+found").mkdir(0o700)
    return f"{hosts.MACHINE}{disk}"


class Machine(hosts.Host):
    """Its network namespace outlives its boots. While it is off, its commands run in a chroot, as
    from a rescue system."""

    def __init__(self, name, number, root):
        self.nspawn = None
        self.init = None  # the test's id of its process 1; None while it is off
        super().__init__(name, number, root)

    def make_directories(self):
        """Installs the system. On a machine that is off, a repetition installs it anew."""
        layers = hosts.ROOTS / "layers" / str(next(numbers))
        for folder in (layers / "upper", layers / "work", self.root):
            folder.mkdir(parents=True, exist_ok=True)
        hosts.must(["mount", "-t", "overlay", "overlay", str(self.root), "-o",
                    f"lowerdir={debian_root()},upperdir={layers}/upper,workdir={layers}/work"])
        for folder in (hosts.HOME, "/backups"):
            self.path(folder).mkdir()
        for log in list(self.path("/var/log").glob("*.log")):  # of debootstrap
            log.unlink()
        self.write("/etc/hostname", f"{self.name}\n")
        self.write("/etc/machine-id", f"{uuid.uuid4().hex}\n")
        self.write("/etc/resolv.conf", "")
        self.write("/etc/apt/apt.conf.d/yes", 'APT::Get::Assume-Yes "true";\n')
        for timer in ("apt-daily", "apt-daily-upgrade"):  # they would take apt's lock
            self.path(f"/etc/systemd/system/{timer}.timer").symlink_to(os.devnull)

    def make_namespaces(self):
        keeper = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        with keeper.stdout:
            keeper.stdout.readline()
        return keeper

    def boot(self):
        """Returns when systemd has started the enabled units, or has failed to."""
        # nspawn gives its own cgroup to the machine, so each boot needs another one.
        cgroup = box.CGROUPS / ("" if box.is_cgroup_v2() else "systemd") / f"boot{next(numbers)}"
        cgroup.mkdir()
        self.plug()
        console = hosts.ROOTS / f"{self.name}.console"
        with open(console, "w", encoding="utf-8") as output:
            self.nspawn = cluster.start(
                ["sh", "-c", 'echo $$ >"$0"; exec "$@"', cgroup / "cgroup.procs",
                 "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--console=passive",
                 "--resolv-conf=off", "--timezone=off", "--link-journal=no",
                 f"--directory={self.root}", f"--machine={self.name}",
                 f"--network-namespace-path=/proc/{self.keeper.pid}/ns/net",
                 f"--bind={hosts.ROOTS}:{hosts.MACHINE}{hosts.ROOTS}"],
                stdout=output, stderr=output)
        cluster.wait_for(lambda: self.nspawn.poll() is not None or self.find_init(), BOOT_SECONDS)
        self.init = self.find_init() if self.nspawn.poll() is None else None
        if not self.init:
            raise RuntimeError(f"{self.name} does not boot: {console.read_text()}")
        self.run(["systemctl", "start", "default.target"], seconds=BOOT_SECONDS)

    def find_init(self):
        """nspawn's child, once it is a systemd that takes commands."""
        pid = self.nspawn.pid
        return next((int(child) for child in
                     pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
                     if os.access(pathlib.Path("/proc", child, "root", "run/systemd/private"),
                                  os.F_OK)), None)

    def end(self, signal_number):
        os.kill(self.init, signal_number)
        self.init = None
        self.nspawn.wait(BOOT_SECONDS)

    def crash(self):
        """Cuts the power. boot() brings the machine back."""
        self.unplug()
        self.end(signal.SIGKILL)

    def reboot(self):
        self.end(signal.SIGRTMIN + 4)  # as `systemctl poweroff`
        self.boot()

    def path(self, path):
        top = pathlib.Path(f"/proc/{self.init}/root") if self.init else self.root
        return top / pathlib.PurePath(hosts.HOME, path).relative_to("/")

    def command(self, arguments, namespaces=("--all",)):
        """Signals do not reach the program through this command line: use start() for that."""
        way_in = (["nsenter", "--target", str(self.init), *namespaces] if self.init
                  else ["chroot", str(self.root)])
        return [*way_in, "/usr/bin/env", "--unset=TMPDIR", f"--chdir={hosts.HOME}",
                f"HOME={hosts.HOME}", f"PATH={PATH}", *map(str, arguments)]

    def start(self, arguments, log=None, **more):
        """catatonit passes signals on to its child, which is a process of the machine."""
        command = ["nsenter", "--target", str(self.init), "--pid", "--no-fork", "catatonit", "--",
                   *self.command(arguments, ("--mount", "--net", "--uts", "--ipc", "--cgroup"))]
        with open(self.path(log) if log else os.devnull, "a", encoding="utf-8") as output:
            return cluster.start(command, start_new_session=True,
                                 **{"stdout": output, "stderr": output, **more})

    def journal(self, *options):
        return self.run(["journalctl", "--quiet", "--directory=/var/log/journal", *options],
                        errors="replace")[1]

    def unit_property(self, unit, name):
        return self.run(["systemctl", "show", "--value", f"--property={name}", unit])[1].strip()


class Guest:
    """Starts programs that only the test's own system has, with the test's files. They have the
    address and the /etc/hosts of a machine, and end with it."""

    def __init__(self, host):
        self.host = host
        self.address = host.address

    def start(self, arguments, **more):
        return cluster.start(["nsenter", "--target", str(self.host.init), "--net", "--uts",
                              "--pid", "unshare", "--mount-proc", "sh", "-ec",
                              'mount --bind "$0" /etc/hosts; exec "$@"',
                              self.host.root / "etc/hosts", *arguments], **more)


class Network(hosts.Network):
    def __init__(self):
        hosts.ip_batch(["address flush lo", "link set lo down"])  # as in a new namespace
        super().__init__()

    def make_host(self, name, number):
        machine = Machine(name, number, self.folder / name)
        machine.boot()
        return machine

    def reinstall(self, machine):
        """The machine loses all its files, and keeps its name and address."""
        machine.crash()
        machine.make_directories()
        self.publish_names()
        machine.boot()
