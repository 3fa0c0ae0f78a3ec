#!/usr/bin/env python3
"""PostgreSQL under Patroni, with three servers that speak etcd's API.

    tests/cluster/support/patroni.py build/bin/tenured        also by: make patroni
    tests/cluster/support/patroni.py etcd                     shows that the test itself is right

With --witness after the program, the third server is a witness. With --derived, the servers demand
certificates that are derived from the cluster key.

The servers are started by etcd's command line, whichever they are. Two PostgreSQL nodes run as an
unprivileged user. Each row whose commit was acknowledged must be there at the end.
"""
# serial
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import tap  # noqa: E402
from alerts import Monitor  # noqa: E402
from cluster import environment, free_ports, start, stop_all, wait_for  # noqa: E402
from etcd_servers import Store, ask  # noqa: E402

PATIENCE = 90.0
suite = tap.Suite()


class Node:
    """One PostgreSQL server and its Patroni. `machine` is a hosts.Host; None: the test's own."""

    def __init__(self, name, folder, programs, hosts, machine):
        self.name = name
        self.machine = machine
        self.address = machine.address if machine else "127.0.0.1"
        self.folder = folder / name
        self.programs = programs  # of PostgreSQL
        self.rest, self.port = free_ports(2)
        self.folder.mkdir()
        (self.folder / "patroni.json").write_text(json.dumps(self.settings(hosts)))
        (self.folder / "pgpass").touch()
        self.user = []
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            account = pwd.getpwnam("postgres")
            try:
                for path in [self.folder, *self.folder.iterdir()]:
                    os.chown(path, account.pw_uid, account.pw_gid)
                self.user = ["setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}",
                             "--clear-groups"]
            except OSError:  # the namespace of hosts.enter() has only one user
                self.user = ["unshare", f"--map-user={account.pw_uid}",
                             f"--map-group={account.pw_gid}"]
        self.patroni = None

    def settings(self, hosts):
        """The shortest times that Patroni takes. JSON is YAML."""
        access = {"username": "postgres", "password": "secret"}
        return {
            "scope": "test", "name": self.name,
            "restapi": {"listen": f"{self.address}:{self.rest}",
                        "connect_address": f"{self.address}:{self.rest}"},
            "etcd3": {"hosts": hosts},
            "bootstrap": {
                "dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 3, "synchronous_mode": True,
                        "postgresql": {"use_pg_rewind": True,
                                       "parameters": {"wal_log_hints": "on"}}},
                "initdb": [{"encoding": "UTF8"}, {"locale": "C"}, {"auth": "trust"}, "no-sync"],
            },
            "postgresql": {
                "listen": f"{self.address}:{self.port}",
                "connect_address": f"{self.address}:{self.port}",
                "data_dir": str(self.folder / "data"), "bin_dir": str(self.programs),
                "pgpass": str(self.folder / "pgpass"),
                "authentication": {"superuser": access, "replication": access, "rewind": access},
                "pg_hba": ["host all all samenet trust", "host replication all samenet trust"],
                # Processes are killed here, not machines, so nothing has to reach the disk.
                "parameters": {"fsync": "off", "unix_socket_directories": "", "max_connections": 30,
                               "shared_buffers": "16MB"},
            },
        }

    def use_certificate(self, files):
        """Gives Patroni its own copies of the CA, the certificate and its key."""
        path = self.folder / "patroni.json"
        settings = json.loads(path.read_text())
        settings["etcd3"]["protocol"] = "https"
        for field, file in zip(("cacert", "cert", "key"), files):
            settings["etcd3"][field] = shutil.copy(file, self.folder)
            shutil.chown(settings["etcd3"][field], path.stat().st_uid)
        path.write_text(json.dumps(settings))

    def start(self):
        launch = self.machine.start if self.machine else start
        with open(self.folder / "patroni.log", "a", encoding="utf-8") as log:
            self.patroni = launch([*self.user, "patroni", str(self.folder / "patroni.json")],
                                  stdout=log, stderr=log, cwd=self.folder,
                                  env=environment(HOME=str(self.folder)))

    def crash(self):
        """Patroni first, as it would start PostgreSQL again."""
        if self.patroni is not None and self.patroni.poll() is None:
            self.patroni.kill()
            self.patroni.wait()
        try:
            postgres = int((self.folder / "data" / "postmaster.pid").read_text().split()[0])
            if (self.folder / "data") == pathlib.Path(f"/proc/{postgres}/cwd").resolve():
                os.kill(postgres, signal.SIGKILL)
        except (OSError, ValueError, IndexError):
            pass  # it does not run

    def is_role(self, role):
        return ask(f"http://{self.address}:{self.rest}/{role}")[0] == 200

    def last_seen(self):
        """When this Patroni has last reached a server of the store, in seconds since 1970."""
        status, text = ask(f"http://{self.address}:{self.rest}/patroni")
        return json.loads(text).get("dcs_last_seen", 0) if status else 0

    def sql(self, text):
        """What psql prints; None: it failed, or took too long."""
        address = f"postgresql://postgres@{self.address}:{self.port}/postgres?connect_timeout=3"
        try:
            done = subprocess.run(
                [str(self.programs / "psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", text,
                 address],
                stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=10, check=False)
        except subprocess.TimeoutExpired:
            return None
        return done.stdout.strip() if done.returncode == 0 else None


class Bed:
    """All of it, and the rows that were acknowledged."""

    def __init__(self, store, programs, machines=(None, None)):
        self.store = store
        self.nodes = [Node(name, store.folder, programs, store.full_hosts(), machine)
                      for name, machine in zip(("p1", "p2"), machines)]
        self.rows = []
        self.last_row = 0

    def primary(self):
        """The one that leads; None while there is none, or two."""
        leading = [node for node in self.nodes if node.is_role("primary")]
        return leading[0] if len(leading) == 1 else None

    def other(self, node):
        return self.nodes[1 - self.nodes.index(node)]

    def write(self, node):
        """A row more. False: its fate is unknown, or it was refused."""
        self.last_row += 1
        if node.sql(f"INSERT INTO kept VALUES ({self.last_row})") is None:
            return False
        self.rows.append(self.last_row)
        return True

    def missing(self, node):
        """Acknowledged rows that the node does not have; None: it does not answer."""
        rows = set(self.rows)
        found = node.sql("SELECT row FROM kept")
        return None if found is None else rows - set(map(int, found.split()))

    def has_all(self, node):
        return self.missing(node) == set()

    def follows(self, node):
        """Does it run as a replica, with all rows, and may it take over?"""
        return node.is_role("sync") and self.has_all(node)

    def logs(self):
        """The last lines of each log, for a check that has failed."""
        folder = self.store.folder
        return "\n".join(f"---- {path.relative_to(folder)}\n" +
                         "\n".join(path.read_text(errors="replace").splitlines()[-40:])
                         for path in sorted([*folder.glob("*.log"), *folder.glob("*/patroni.log")]))

    def check(self, name, holds):
        """Polls until holds() is true."""
        begin = time.monotonic()
        value = wait_for(holds, PATIENCE)
        suite.check(name, value, "" if value else self.logs())
        print(f"# after {time.monotonic() - begin:.0f} s", flush=True)
        if not value:
            raise RuntimeError(name)
        return value


def test_replication(bed):
    for node in bed.nodes:
        node.start()
    primary = bed.check("one_node_is_made_primary", bed.primary)
    bed.check("the_primary_accepts_writes",
              lambda: primary.sql("CREATE TABLE IF NOT EXISTS kept (row int)") is not None)
    bed.check("a_row_is_acknowledged", lambda: bed.write(primary))
    bed.check("the_other_follows", lambda: bed.follows(bed.other(primary)))


def test_crash(bed):
    former = bed.primary()
    suite.check("twenty_rows_are_acknowledged", all(bed.write(former) for _ in range(20)),
                bed.logs())
    former.crash()
    bed.check("after_a_crash_the_other_node_leads", lambda: bed.primary() == bed.other(former))
    bed.check("no_acknowledged_row_is_lost", lambda: bed.has_all(bed.other(former)))
    bed.check("the_next_primary_accepts_writes", lambda: bed.write(bed.other(former)))
    former.start()
    bed.check("the_crashed_node_comes_back_as_a_replica", lambda: bed.follows(former))


def test_switchover(bed):
    former = bed.primary()
    candidate = bed.other(former)
    status, text = ask(f"http://{former.address}:{former.rest}/switchover",
                       {"leader": former.name, "candidate": candidate.name})
    suite.check("a_switchover_is_accepted", status == 200, text)
    bed.check("the_candidate_leads", lambda: bed.primary() == candidate)
    bed.check("the_candidate_accepts_writes", lambda: bed.write(candidate))
    bed.check("the_former_primary_follows", lambda: bed.follows(former))


def test_one_server_lost(bed):
    """Patroni must have reached the store after the loss, else nothing was tested."""
    primary = bed.primary()
    for index in range(3):
        bed.store.kill(index)
        lost_at = time.time()
        bed.check(f"without_server_{index + 1}_patroni_goes_on", lambda: all(
            node.last_seen() > lost_at + 3 for node in bed.nodes))
        suite.check(f"without_server_{index + 1}_writes_go_on",
                    bed.primary() == primary and bed.write(primary), bed.logs())
        bed.store.start(index)
        bed.check(f"server_{index + 1}_comes_back", lambda i=index: bed.store.is_healthy(i))


def test_majority_lost(bed, monitor):
    primary = bed.primary()
    for index in range(2):
        bed.store.kill(index)
    bed.check("without_a_majority_of_servers_the_primary_demotes_itself", lambda: all(
        not node.is_role("primary") and node.sql("SELECT pg_is_in_recovery()") == "t"
        for node in bed.nodes))
    suite.check("a_demoted_node_refuses_writes",
                primary.sql("INSERT INTO kept VALUES (0)") is None, bed.logs())
    monitor.check_lost_majority()
    for index in range(2):
        bed.store.start(index)
    primary = bed.check("with_the_majority_one_node_leads_again", bed.primary)
    bed.check("it_accepts_writes", lambda: bed.write(primary))
    bed.check("the_other_follows_again", lambda: bed.follows(bed.other(primary)))


def obstacle():
    """Why the test cannot run here; the folder of PostgreSQL's programs."""
    if shutil.which("patroni") is None:
        return "Patroni is not installed (Debian package patroni)", None
    programs = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
    if not programs or not (programs[-1] / "initdb").exists():
        return "PostgreSQL is not installed (Debian package postgresql)", None
    return "", programs[-1]


def main():
    reason, programs = obstacle()
    if reason:
        suite.skip("patroni", reason)
        return suite.finish()
    with tempfile.TemporaryDirectory(prefix="patroni-") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o711)  # the nodes run as another user
        store = Store(shutil.which(sys.argv[1]), folder)
        store.apply(sys.argv[2:])
        bed = Bed(store, programs)
        try:
            for index in range(3):
                bed.store.start(index)
            bed.check("three_servers_are_healthy", bed.store.are_healthy)
            if store.key:
                files = store.issue("patroni", "--write", "/service/")
                for node in bed.nodes:
                    node.use_certificate(files)
            monitor = Monitor(bed.store, suite)
            monitor.start()
            for test in (test_replication, test_crash, test_switchover):
                test(bed)
            monitor.check_silence()
            test_one_server_lost(bed)
            test_majority_lost(bed, monitor)
        except RuntimeError:
            pass  # the check has been reported; the rest builds on it
        finally:
            for node in bed.nodes:
                node.crash()
            stop_all()
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
