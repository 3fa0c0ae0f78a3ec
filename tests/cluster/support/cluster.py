"""Real members and tools on loopback, for the tests of this folder.

Everything started here is ended by its number, in stop_all() at the latest. The clock is
CLOCK_BOOTTIME, the one that the programs count by.
"""
import atexit
import ctypes
import fcntl
import functools
import http.client
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR",
                                     pathlib.Path(__file__).resolve().parents[3]))
BUILD = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"))
TENURE = str(BUILD / "bin" / "tenure")
TENURED = str(BUILD / "bin" / "tenured")
UNPACKED = SOURCE / "build" / "unpacked"  # by tools/unpack.sh
PATIENCE = 30.0

os.environ["PATH"] += f"{os.pathsep}{UNPACKED / 'bin'}"

started = []

# A shell in the background and nohup(1) have this ignore signals. Its programs must not do that.
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)
ports_taken = itertools.count()


def use_built_client():
    """Makes Python's client load the build's library, in this process and in its children."""
    library = BUILD.resolve() / "python/libtenure-client.so.0"  # CMake's target python_client
    folders = [one for one in os.environ.get("LD_LIBRARY_PATH", "").split(":") if one]
    if folders[:1] not in ([str(library.parent)], [str(BUILD / "lib")]):
        os.environ["LD_LIBRARY_PATH"] = ":".join([str(library.parent), *folders])
    # A process reads that variable only at its start. But it finds a loaded library by its name.
    if library.exists():
        ctypes.CDLL(str(library))


use_built_client()


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


@functools.lru_cache(maxsize=None)
def own_ports():
    """The first port of this process's range, and the socket that claims the range."""
    claim = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    atexit.register(claim.close)
    for step in range(700):
        first = 10000 + (os.getpid() + step) % 700 * 32
        try:
            claim.bind(f"\0tenure-ports-{first}")
            return first, claim
        except OSError:
            continue
    raise OSError("other tests have all ranges of ports")


def free_ports(count):
    """Ports of this process that no program uses: see tests/support/free_port.h."""
    first, _ = own_ports()
    ports = []
    for _ in range(32):
        port = first + next(ports_taken) % 32
        with socket.socket() as one:
            one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                one.bind(("127.0.0.1", port))
                ports.append(port)
            except OSError:
                continue
        if len(ports) == count:
            return ports
    raise OSError(f"{count} ports are not free from {first} on")


def loopback_up():
    """For a test in a network namespace of its own, where even loopback is down at first."""
    with socket.socket() as one:
        fcntl.ioctl(one, 0x8914, struct.pack("16sh22x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP


def environment(**more):
    """Ours, without what would change the programs' options."""
    prefixes = ("TENURE_", "TENURED_", "ETCD_")
    kept = {k: v for k, v in os.environ.items() if not k.startswith(prefixes)}
    return dict(kept, **more)


def wait_for(holds, seconds=PATIENCE):
    """Polls until holds() is true; its last value."""
    until = now() + seconds
    while True:
        value = holds()
        if value or now() > until:
            return value
        time.sleep(0.02)


def start(arguments, **more):
    process = subprocess.Popen(arguments, stdin=more.pop("stdin", subprocess.DEVNULL), text=True,
                               env=more.pop("env", environment()), **more)
    started.append(process)
    return process


def freeze(process):
    """Stops a child until SIGCONT. Its threads run on for a moment after the signal, so this waits
    for the last one."""
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def is_built_with(setting):
    cache = BUILD / "CMakeCache.txt"
    return cache.exists() and setting in cache.read_text()


def stop_all():
    if is_built_with("TN_COVERAGE:BOOL=ON"):  # a process that is killed does not write its counts
        for process in started:
            process.terminate()
        wait_for(lambda: all(process.poll() is not None for process in started), 3)
    for process in started:
        if process.poll() is None:
            process.send_signal(signal.SIGCONT)
            process.kill()
        process.wait()
    started.clear()


def play(main, suite, scratch):
    """Runs a test to its end, and leaves nothing behind."""
    try:
        main()
    finally:
        stop_all()
        shutil.rmtree(scratch, ignore_errors=True)
    sys.exit(suite.finish())


def run(arguments, seconds=PATIENCE, typed="", **more):
    """Runs to the end: status (negative for a signal), stdout, stderr."""
    done = subprocess.run(arguments, input=typed, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, timeout=seconds, check=False,
                          env=more.pop("env", environment()), **more)
    return done.returncode, done.stdout, done.stderr


def last_object(text):
    """The JSON object that --json promises as the last line."""
    lines = text.strip().splitlines()
    value = json.loads(lines[-1]) if lines else None
    return value if isinstance(value, dict) else {}


def acquire(endpoint, name, **fields):
    """Takes a plain lock that needs no renewal for an hour, and returns the member's answer."""
    connection = http.client.HTTPConnection(endpoint, timeout=PATIENCE)
    request = {"name": name, "ttl_ms": 3600000, "wait_ms": 20000, **fields}
    connection.request("POST", "/v1/acquire", json.dumps(request))
    grant = json.load(connection.getresponse())
    connection.close()
    assert "holding" in grant, grant
    return grant


def compare_stores(endpoint, *flags):
    """Nothing if all members have the same store, and else the output of `tenure compare`."""
    seen = None

    def all_have_answered():
        nonlocal seen
        seen = json.loads(run([TENURE, "compare", "--json", "--endpoints", endpoint, *flags])[1])
        return seen.get("differing") or seen.get("digests", 0) == seen.get("members")

    return "" if wait_for(all_have_answered) and seen["verdict"] == "equal" else str(seen)


def await_may_stop(endpoint, name):
    """A removal is refused while it would rely on a member or a link that has lately been slow."""
    ask = [TENURE, "members", "--json", "--endpoints", endpoint]
    assert wait_for(lambda: any(one["name"] == name and one["may_stop"] for one in
                                last_object(run(ask)[1]).get("members", []))), run(ask)


def is_alive(pid):
    try:
        stat = pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False
    return stat[stat.rindex(")") + 2] not in "ZX"


def certify(folder):
    """A certificate authority, a node's certificate for 127.0.0.1 and ::1, a client's, and a
    stranger's authority. False where openssl is missing."""
    commands = []
    for authority in ("ca", "stranger"):
        commands.append(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 "
                        f"-nodes -days 2 -subj /CN={authority} -keyout {authority}.key "
                        f"-out {authority}.pem -addext keyUsage=critical,keyCertSign,cRLSign")
    for one in ("node", "client"):
        commands += [f"openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes "
                     f"-subj /CN={one} -keyout {one}.key -out {one}.csr "
                     f"-addext subjectAltName=IP:127.0.0.1,IP:::1",
                     f"openssl x509 -req -in {one}.csr -CA ca.pem -CAkey ca.key -days 2 "
                     f"-copy_extensions copy -out {one}.pem"]
    return all(run(command.split(), cwd=folder)[0] == 0 for command in commands)


class Cluster:
    """Some members of one cluster; peers may be reached through other ports than they listen on."""

    def __init__(self, count, lease="1s", flags=(), scratch=None):
        self.folder = pathlib.Path(scratch or tempfile.mkdtemp(prefix="cluster-"))
        self.names = [f"n{i + 1}" for i in range(count)]
        ports = free_ports(2 * count)
        self.peer_ports = ports[:count]
        self.client_ports = ports[count:]
        self.flags = [*(["--lease", lease] if lease else []), *flags]
        self.members = {}
        self.program = None  # in place of TENURED
        self.tool_flags = []  # with which is_ready() reaches a member, as for TLS
        # peers_of[i]: how member i reaches the others; a test may put relays between.
        self.peers_of = [list(self.peer_ports) for _ in range(count)]

    def endpoint(self, index):
        return f"127.0.0.1:{self.client_ports[index]}"

    @property
    def endpoints(self):
        return ",".join(self.endpoint(i) for i in range(len(self.names)))

    def peers(self, index):
        """The value of --peers for that member."""
        return ",".join(f"{name}=127.0.0.1:{port}"
                        for name, port in zip(self.names, self.peers_of[index]))

    def peer_flags(self, index):
        if len(self.names) == 1:
            return []
        return ["--peers", self.peers(index),
                "--listen-peer", f"127.0.0.1:{self.peer_ports[index]}"]

    def command(self, index, *flags):
        name = self.names[index]
        return [self.program or TENURED, "--name", name, "--listen-client", self.endpoint(index),
                "--data-dir", str(self.folder / name), *self.flags, *flags, *self.peer_flags(index)]

    def launch(self, index, command, **options):
        """Runs any command as that member. The options are those of subprocess.Popen."""
        with open(self.log_file(index), "a") as log:
            self.members[index] = start(command, **{"stdout": log, "stderr": log, **options})
        return self.members[index]

    def start(self, index, *flags):
        return self.launch(index, self.command(index, *flags))

    def start_all(self, *flags):
        for index in range(len(self.names)):
            self.start(index, *flags)
        return self

    def stop(self, index, seconds=PATIENCE):
        """Returns the status with which the member ends after SIGTERM."""
        self.members[index].terminate()
        return self.members[index].wait(seconds)

    def kill(self, index):
        self.members[index].kill()
        self.members[index].wait()

    def log_file(self, index):
        return self.folder / f"{self.names[index]}.log"

    def log(self, index):
        return self.log_file(index).read_text()

    def logs(self):
        return "\n".join(map(self.log, range(len(self.names))))

    def wait_ready(self):
        """Until every member answers, votes and is connected to all."""
        for index in range(len(self.names)):
            if not wait_for(lambda i=index: self.is_ready(i)):
                raise RuntimeError(self.logs())
        return self

    def is_ready(self, index):
        status, out, _ = run([TENURE, "status", "--json", "--endpoints", self.endpoint(index),
                              "--timeout", "2s", *self.tool_flags])
        if status != 0:
            return False
        node = last_object(out)["nodes"][0]
        # A lone member is ready before its restart wait ends, but grants no lock yet.
        return "not_ready" not in node and node["restart_wait_ms"] == 0 and all(
            m["self"] or m["connected"] for m in node["members"])

    def owner(self, name, among=None):
        """The index of the member that says of itself that it owns the name; None: nobody."""
        for index in among if among is not None else range(len(self.names)):
            status, out, _ = run([TENURE, "who", name, "--json", "--endpoints",
                                  self.endpoint(index), "--timeout", "1s"])
            if status == 0 and last_object(out).get("state") == "owned":
                return index
        return None


class Member:
    """A Cluster of one named member, for tests in which each member has its own flags and life.
    The member runs alone unless its flags name others."""

    def __init__(self, folder, name, *flags, lease="1s", program=None, before=()):
        """`before` is a wrapper command, such as env or strace."""
        self.cluster = Cluster(1, lease, scratch=folder)
        self.cluster.names, self.cluster.program = [name], program
        self.name, self.flags, self.before = name, list(flags), before
        self.directory, self.log_file = folder / name, self.cluster.log_file(0)
        (self.peer,), (self.port,) = self.cluster.peer_ports, self.cluster.client_ports
        self.endpoint = self.cluster.endpoint(0)
        self.process = None

    def launch(self, command, **options):
        self.process = self.cluster.launch(0, list(map(str, command)), **options)
        return self

    def start(self, *flags, **options):
        return self.launch([*self.before, *self.cluster.command(0, *self.flags, *flags)], **options)

    def start_as_etcd(self, program, name, *flags):
        """Starts tenured or etcd alone, by etcd's command line and with this --name."""
        client, peer = f"http://{self.endpoint}", f"http://127.0.0.1:{self.peer}"
        return self.launch([program, "--name", name, "--data-dir", self.directory,
                            "--listen-client-urls", client, "--advertise-client-urls", client,
                            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                            "--initial-cluster", f"{name}={peer}", *flags])

    def stop(self):
        return self.cluster.stop(0)

    def kill(self):
        self.cluster.kill(0)

    def log(self):
        return self.cluster.log(0)
