"""The base of all recipes: hosts with tenure installed, the store, its clients, and the steps.

A recipe is a program that calls play() with a subclass of World and a list of steps. A step is a
function, and counts as one test. It passes if its own expectations hold, and if World.judge() then
finds no violation. The steps of a recipe share one cluster, so the first failure ends the recipe.
"""
import contextlib
import os
import pathlib
import pty
import select
import shutil
import ssl
import subprocess
import sys
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "cluster/support"), str(HERE.parent / "house")]
import cluster  # noqa: E402
import hosts  # noqa: E402
import store  # noqa: E402
import tap  # noqa: E402
import traffic  # noqa: E402

PATIENCE = 120
PATH = "/usr/local/bin:" + os.environ["PATH"]
SHARED = hosts.ROOTS / "shared"  # the test's path; on a host it is below hosts.MACHINE
SCP = f"""#!/bin/sh
# Stands in for scp -p SOURCE TARGET. Each is a PATH or HOST:PATH.
locate() {{
    case $1 in
    *:*) echo "{hosts.MACHINE}{hosts.ROOTS}/${{1%%:*}}${{1#*:}}" ;;
    *) echo "$1" ;;
    esac
}}
exec cp "$1" "$(locate "$2")" "$(locate "$3")"
"""


class Unmet(Exception):
    """The system does not behave as the manual says."""


def expect(holds, promise, seen=""):
    if not holds:
        raise Unmet(f"expected: {promise}\nseen: {seen}")


def eventually(promise, holds, seconds=PATIENCE):
    """Retries holds() until it returns a true value without a failed request or expectation."""
    until = cluster.now() + seconds
    while True:
        try:
            if seen := holds():
                return seen
        except (store.Failed, Unmet) as error:
            seen = error
        expect(cluster.now() < until, f"within {seconds} s, {promise}", seen)
        time.sleep(0.25)


def patiently(request):
    return eventually("a request is answered", lambda: [request()])[0]


class World:
    """`members` are the hosts whose servers should work. The clients use those."""
    enter = staticmethod(hosts.enter)
    Network = hosts.Network

    def __init__(self):
        self.network = self.Network()
        SHARED.mkdir(parents=True)
        self.members = []
        self.variables = {"PATH": PATH}  # environment of the operator's shell
        self.user = None  # the user that the clients log in as
        self.tls = None
        self.content = self.traffic = None
        self.has_history = True
        self.compactions_allowed = 0  # how often a compaction may cancel the watcher

    def add(self, name, number=None):
        host = self.network.add(f"{name}.example", number)
        host.short = name
        self.furnish(host)
        return host

    def furnish(self, host):
        """Puts the programs where `make install` does."""
        self.install(host, "tenure", cluster.TENURE)
        self.install(host, "tenured", cluster.TENURED)
        host.write("/usr/local/bin/scp", SCP, 0o755)

    @staticmethod
    def install(host, name, program):
        host.path(f"/usr/local/bin/{name}").unlink(missing_ok=True)
        host.path(f"/usr/local/bin/{name}").symlink_to(pathlib.Path(program).resolve())

    def attempt(self, host, script, **variables):
        """Runs the script with `bash -e`. Returns the exit status and all output."""
        status, out, _ = host.run(["bash", "-ec", f"exec 2>&1\n{script}"], seconds=2 * PATIENCE,
                                  env=cluster.environment(**{**self.variables, **variables}))
        return status, out

    def sh(self, host, script, **variables):
        status, out = self.attempt(host, script, **variables)
        expect(status == 0, f"on {host.name}, this succeeds: {script}", f"status {status}: {out}")
        return out

    def at_terminal(self, host, script, reply):
        """Like sh(), and types the reply at each question. Returns the number of questions."""
        ours, theirs = pty.openpty()
        process = subprocess.Popen(host.command(["setsid", "--ctty", "bash", "-ec", script]),
                                   stdin=theirs, stdout=theirs, stderr=theirs,
                                   env=cluster.environment(**self.variables))
        os.close(theirs)
        shown, questions_count = b"", 0
        with open(ours, "r+b", buffering=0) as terminal, contextlib.suppress(OSError):  # EOF
            while select.select([terminal], [], [], PATIENCE)[0]:
                shown += terminal.read(4096)
                if shown.endswith((b": ", b"? ", b"] ")):
                    questions_count += 1
                    terminal.write(f"{reply}\n".encode())
        expect(process.wait(PATIENCE) == 0, f"on {host.name}, this succeeds: {script}", shown)
        return questions_count

    def background(self, host, script, log):
        return host.start(["bash", "-ec", script], log=log,
                          env=cluster.environment(**self.variables))

    def client_address(self, _host):
        return "127.0.0.1"

    def connect(self, host, seconds):
        connection = host.socket()
        connection.settimeout(seconds)
        try:
            connection.connect((self.client_address(host), 2379))
            if self.tls:
                return self.tls.wrap_socket(connection, server_hostname="localhost")
        except OSError:
            connection.close()
            raise
        return connection

    def use_certificate(self, authority, certificate, key):
        context = ssl.create_default_context(cafile=authority)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the manual's authority has no keyUsage
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # it may be an intermediate one
        context.load_cert_chain(certificate, key)
        self.tls = context

    def call(self, host, path, **body):
        return patiently(lambda: store.Client(self, host).call(path, **body))

    def fill(self):
        self.content = store.Content(store.Client(self, self.members[0]), patiently)
        self.traffic = traffic.Traffic(self)

    def log_in(self):
        """Makes the clients log in as root. Call this after authentication is enabled."""
        self.user = "root"
        self.variables.update(TENURE_USER=f"root:{store.PASSWORD}",
                              ETCDCTL_USER=f"root:{store.PASSWORD}")

    def went_back(self, saved):
        """Call this while the members are stopped for a restore. `saved` are the keys whose puts
        were acknowledged before the backup began."""
        self.traffic.keep_only(saved)
        self.has_history = False
        self.compactions_allowed = self.traffic.compactions_count + 1

    def await_traffic(self):
        writes, holds = self.traffic.progress()

        def goes_on():
            more = self.traffic.progress()
            expect(more[0] > writes + 3 and more[1] > holds + 1, "progress",
                   f"from {writes, holds} to {more}; {self.traffic.last_error}")
            return True

        eventually("clients write and get the lock", goes_on)

    def compare(self, host, is_whole):
        client = store.Client(self, host)
        missing = patiently(lambda: self.traffic.missing_at(client))
        expect(not missing, f"{host.name} has each acknowledged write", missing)
        wrong = patiently(lambda: self.content.differences(client, is_whole, self.has_history))
        expect(not wrong, f"{host.name} has the keys, leases and users", wrong)
        client.close()

    def judge(self):
        """Checks that the clients make progress, and that they have observed no violation."""
        clients = self.traffic
        self.await_traffic()
        for host in self.members:
            self.compare(host, is_whole=False)
        revision, stored = patiently(
            lambda: store.Client(self, self.members[0]).revisions(traffic.PREFIX))
        eventually("the watcher catches up", lambda: clients.position >= revision)
        expect(not clients.gaps(revision, stored), "the watcher has no gap",
               clients.gaps(revision, stored))
        expect(clients.compactions_count <= self.compactions_allowed, "the watch is not cancelled")
        expect(not clients.faults, "events come once and in order", clients.faults)
        expect(not clients.overlaps(), "the lock never has two holders", clients.overlaps())
        expect(all(thread.is_alive() for thread in clients.threads), "all clients still run")

    def logs(self):
        return "\n".join(f"{host.name} {log.name}: {line}" for host in self.network.hosts
                         for log in sorted(host.path("/var/log").glob("*.log"))
                         for line in log.read_text(errors="replace").splitlines()[-40:])


def each_member_has_all_100000_keys(world):
    for host in world.members:
        world.compare(host, is_whole=True)


def play(make_world, *steps):
    make_world.enter()
    for program in ("etcdctl", "curl", "openssl"):
        if not shutil.which(program):
            hosts.skip(f"the recipes need the program {program}")
    suite = tap.Suite()
    world = make_world()
    for step in (*steps, each_member_has_all_100000_keys):
        begin = cluster.now()
        try:
            step(world)
            world.judge()
        except Exception:  # any exception fails this step
            suite.check(step.__name__, False, f"{traceback.format_exc()}\n{world.logs()}")
            break
        suite.check(step.__name__, True)
        print(f"# {cluster.now() - begin:.0f} s", flush=True)
    # Exiting destroys the namespaces, with all processes and files in them.
    sys.exit(suite.finish())
