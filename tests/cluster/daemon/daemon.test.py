#!/usr/bin/env python3
"""tenured over the years: how it is started, what signals do, and what happens to its files.

Whatever passes by itself while a machine boots must not end the start for good; nothing that
happens to its terminal, its log or its certificates may end a member that runs.
"""
# needs: bin/tenure-sim
# timeout: 200
import ctypes
import os
import pathlib
import re
import resource
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="daemon-"))
SIMULATE = str(cluster.BUILD / "bin" / "tenure-sim")
suite = tap.Suite()


class Member:
    """One tenured on loopback with a log of its own."""
    count = 0

    def __init__(self, *flags, before=(), port=None, **more):
        Member.count += 1
        self.name = f"m{Member.count}"
        self.port = port or cluster.free_ports(1)[0]
        self.folder = SCRATCH / self.name
        self.log_path = SCRATCH / f"{self.name}.log"
        with open(self.log_path, "w") as log:
            streams = {"stdout": log, "stderr": log, **more}
            self.process = cluster.start(
                [*before, TENURED, "--name", self.name, "--listen-client",
                 f"127.0.0.1:{self.port}", "--data-dir", str(self.folder), "--lease", "300ms",
                 *map(str, flags)], **streams)

    def log(self):
        return self.log_path.read_text()

    def answers(self):
        try:
            url = f"http://127.0.0.1:{self.port}/v1/status"
            with urllib.request.urlopen(url, timeout=5) as answer:
                return answer.status == 200
        except OSError:
            return False

    def leave(self):
        """The status with which it ends after SIGTERM."""
        self.process.terminate()
        return self.process.wait(cluster.PATIENCE)


def closed_streams():
    for closed in ("<&-", ">&-", "2>&-", "<&- >&- 2>&-"):
        member = Member(before=("sh", "-c", f'exec "$@" {closed}', "sh"))
        up = wait_for(member.answers)
        status = member.leave()
        suite.check(f"a_member_started_with {closed} leaves in order", up and status == 0,
                    f"answers {up}, status {status}")
    for program in ([TENURE, "--help"], [SIMULATE, "play", "--help"]):
        status, _, _ = run(["sh", "-c", 'exec "$@" <&- 2>&-', "sh", *program])
        suite.check(f"{pathlib.Path(program[0]).name} runs with closed streams", status == 0)


def signals():
    member = Member()
    up = wait_for(member.answers)
    for name in ("HUP", "PIPE", "XFSZ", "TSTP", "TTIN", "TTOU", "USR1", "USR2"):
        member.process.send_signal(getattr(signal, f"SIG{name}"))
    wait_for(lambda: "SIGHUP" in member.log())
    suite.check("signals_that_ask_for_nothing_do_no_harm",
                up and member.answers() and member.process.poll() is None, member.log())
    status = member.leave()
    suite.check("and_it_still_leaves_in_order", status == 0 and ": stopped\n" in member.log(),
                f"status {status}\n{member.log()}")
    member = Member(before=("sh", "-c", 'trap "" HUP TERM INT; exec "$@"', "sh"))
    up = wait_for(member.answers)
    suite.check("sigterm_counts_where_the_parent_ignored_it", up and member.leave() == 0)


def until_it_would_wait(step):
    try:
        while step():
            pass
    except BlockingIOError:
        pass


def logs():
    """The log is not read, its reader has ended, or its disk is full."""
    ours, theirs = os.pipe()
    os.set_blocking(theirs, False)
    until_it_would_wait(lambda: os.write(theirs, b"x" * 4096))
    os.set_blocking(theirs, True)
    member = Member(stderr=theirs)
    os.close(theirs)
    suite.check("a_log_that_is_not_read_does_not_stop_a_member", wait_for(member.answers))
    os.set_blocking(ours, False)
    until_it_would_wait(lambda: os.read(ours, 65536))
    os.set_blocking(ours, True)
    member.process.send_signal(signal.SIGHUP)
    text = os.read(ours, 65536).decode()
    suite.check("and_it_says_how_many_messages_are_missing", "messages are missing here" in text,
                text)
    os.close(ours)
    member.process.send_signal(signal.SIGHUP)
    suite.check("a_log_whose_reader_has_ended_does_no_harm",
                member.answers() and member.leave() == 0)
    with open("/dev/full", "w") as full:
        member = Member(stderr=full)
    suite.check("a_log_on_a_full_disk_does_no_harm", wait_for(member.answers) and
                member.leave() == 0)


def limits():
    def lower(soft, hard):
        return lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))

    member = Member(preexec_fn=lower(256, 2048))
    wait_for(member.answers)
    text = pathlib.Path(f"/proc/{member.process.pid}/limits").read_text()
    soft = [line.split()[3] for line in text.splitlines() if line.startswith("Max open files")]
    suite.check("the_limit_of_open_files_is_raised", soft == ["2048"], text)
    member.leave()
    member = Member(preexec_fn=lower(256, 256))
    wait_for(member.answers)
    suite.check("a_low_limit_is_reported", "only 256 files" in member.log(), member.log())
    member.leave()


def systemd():
    path = str(SCRATCH / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path)
        manager.settimeout(cluster.PATIENCE)
        member = Member(env=cluster.environment(NOTIFY_SOCKET=path))
        ready = manager.recv(100)
        suite.check("systemd_is_told_when_clients_are_answered",
                    ready == b"READY=1\nSTATUS=" and member.answers())
        member.leave()
        own, other = cluster.free_ports(2)
        first = Member("--peers", f"m{Member.count + 1}=127.0.0.1:{own},b=127.0.0.1:{other}",
                       env=cluster.environment(NOTIFY_SOCKET=path))
        ready = manager.recv(1000)
        suite.check("the_first_of_several_members_does_not_hold_up_systemctl",
                    ready.startswith(b"READY=1\n") and b"no member has admitted" in ready, ready)
        first.leave()


def watchdog():
    path = str(SCRATCH / "watchdog")
    trace = ctypes.CDLL(None).ptrace
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        def is_pinged(seconds):
            manager.settimeout(seconds)
            try:
                return any(manager.recv(1000) == b"WATCHDOG=1" for _ in range(20))
            except TimeoutError:
                return False

        manager.bind(path)
        variables = cluster.environment(NOTIFY_SOCKET=path, WATCHDOG_USEC="400000")
        own, other = cluster.free_ports(2)
        waiting = Member("--peers", f"m{Member.count + 1}=127.0.0.1:{own},b=127.0.0.1:{other}",
                         env=variables)
        suite.check("a_start_that_waits_keeps_the_watchdog_content",
                    all(is_pinged(cluster.PATIENCE) for _ in range(5)))
        waiting.leave()
        member = Member(env=variables)
        # The port answers earlier, but until the start has ended the pings ignore the loop.
        manager.settimeout(cluster.PATIENCE)
        assert any(manager.recv(1000) == b"READY=1\nSTATUS=" for _ in range(1000))
        tasks = pathlib.Path(f"/proc/{member.process.pid}/task")
        loop = wait_for(lambda: next((int(task.name) for task in tasks.iterdir()
                                      if "poll" in (task / "wchan").read_text()), 0), 2)
        seize, interrupt, detach = 0x4206, 0x4207, 17
        if loop and trace(seize, loop, None, None) == 0 and trace(interrupt, loop, None, None) == 0:
            suite.check("a_loop_that_hangs_ends_the_pings", wait_for(lambda: not is_pinged(2)))
            trace(detach, loop, None, None)
            suite.check("a_loop_that_runs_is_reported",
                        all(is_pinged(cluster.PATIENCE) for _ in range(3)))
        else:
            suite.skip("a_loop_that_hangs_ends_the_pings", "threads can't be stopped here")
        member.leave()


def odd_files():
    folder = SCRATCH / "odd"
    folder.mkdir(mode=0o755)
    os.mkfifo(folder / "words.0")
    status, _, err = run([TENURED, "--listen-client", "127.0.0.1:0", "--data-dir", str(folder)])
    suite.check("a_fifo_among_its_files_does_not_hang_the_start", status == 1, err)
    member = Member()
    wait_for(member.answers)
    member.leave()
    quiet = "mode 700" not in member.log()
    member.folder.chmod(0o755)
    member.process = cluster.start([TENURED, "--name", member.name,
                                    "--data-dir", str(member.folder),
                                 "--listen-client", f"127.0.0.1:{member.port}"],
                                stderr=open(member.log_path, "a"))
    wait_for(member.answers)
    member.leave()
    suite.check("a_data_directory_open_to_others_is_a_warning",
                quiet and re.search(f"{member.folder}: .* mode 700", member.log()), member.log())


def open_directories():
    """A program may keep its own files in the data directory, with the modes of its umask."""
    def make(name, mode, *entries):
        folder = SCRATCH / name
        folder.mkdir()
        folder.chmod(mode)
        for entry in entries:
            (folder / entry).mkdir()
        return folder

    backup = SCRATCH / "open.backup"
    for mode, entries, after in ((0o755, (), 0o700), (0o777, ("lost+found",), 0o700),
                                 (0o770, (), 0o770), (0o1777, (), 0o1777),
                                 (0o755, ("lost+found", "other"), 0o755)):
        folder = make(f"m{Member.count + 1}", mode, *entries)
        member = Member()
        assert wait_for(member.answers), member.log()
        if not backup.exists():
            endpoint = f"127.0.0.1:{member.port}"
            assert run([TENURE, "backup", backup, "--endpoints", endpoint])[0] == 0
        member.leave()
        suite.check(f"a_directory_of_mode {mode:o} with {entries} gets {after:o}",
                    folder.stat().st_mode & 0o7777 == after, oct(folder.stat().st_mode))
    for words in (["init"], ["restore", backup]):
        folder = make(words[0], 0o755)
        status, _, err = run([TENURE, *words, "--name", "a", "--data-dir", folder])
        suite.check(f"tenure_{words[0]}_closes_an_empty_directory",
                    status == 0 and folder.stat().st_mode & 0o777 == 0o700, err)


def bootstrap_beside_join():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        founds = ("--bootstrap", "--listen-peer", f"127.0.0.1:{cluster.free_ports(1)[0]}")
        joins = (*founds, "--join", f"127.0.0.1:{silent.getsockname()[1]}")
        member = Member(*joins)
        wait_for(lambda: member.process.poll() is not None or member.answers())
        suite.check("bootstrap_beside_join_founds_no_cluster",
                    member.leave() != 0 and "tenure init" in member.log() and
                    not member.folder.exists(), member.log())
        for name, flags in (("bootstrap_alone_founds_one", founds),
                            ("and_its_member_restarts_with_both", joins)):
            Member.count -= 1  # the same name and directory
            member = Member(*flags)
            suite.check(name, wait_for(member.answers) and member.leave() == 0, member.log())


# ---- What passes by itself ---------------------------------------------------------------

def passing_problems():
    member = Member("--insecure", "--peers", "m0=127.0.0.1:1,b=127.0.0.1:2", "--listen-peer",
                    "192.0.2.7:0", "--bootstrap", "--name", "m0")
    said = wait_for(lambda: "192.0.2.7" in member.log())
    suite.check("an_address_that_the_machine_lacks_is_waited_for",
                said and member.process.poll() is None, member.log())
    status = member.leave()
    suite.check("sigterm_ends_that_at_once", status == 0, f"status {status}")
    hosts = SCRATCH / "hosts"
    resolver = SCRATCH / "resolver"
    hosts.write_text("127.0.0.1 localhost\n")
    resolver.write_text("nameserver 127.0.0.1\noptions timeout:1 attempts:1\n")
    if run(["unshare", "-m", "true"])[0] != 0:
        suite.skip("names_and_disks", "no mount namespace here")
        return
    script = (f"mount --bind {hosts} /etc/hosts; mount --bind {resolver} /etc/resolv.conf;"
              'exec "$@"')
    port = cluster.free_ports(1)[0]
    member = Member("--insecure", "--listen-client", f"late.invalid:{port}", port=port,
                    before=("unshare", "-m", "sh", "-c", script, "sh"))
    said = wait_for(lambda: "late.invalid" in member.log())
    member.process.send_signal(signal.SIGHUP)
    hosts.write_text("127.0.0.1 localhost late.invalid\n")
    suite.check("a_host_name_that_is_not_known_yet_is_waited_for",
                said and wait_for(member.answers), member.log())
    suite.check("a_sighup_during_the_start_is_kept",
                wait_for(lambda: "SIGHUP" in member.log(), 10), member.log())
    suite.check("and_the_reason_is_logged_once",
                len(re.findall(" info .*trying again", member.log())) == 1 and
                member.leave() == 0, member.log())
    full_disk()


def full_disk():
    disk = SCRATCH / "disk"
    disk.mkdir()
    script = (f"mount -t tmpfs -o size=64k none {disk}; head -c 1M /dev/zero >{disk}/other;"
              f"{{ while ! test -e {disk}.free; do sleep 0.1; done; rm {disk}/other; }} &"
              'exec "$@"')
    member = Member("--data-dir", disk / "data",
                    before=("unshare", "-m", "sh", "-c", script, "sh"))
    said = wait_for(lambda: "space" in member.log())
    pathlib.Path(f"{disk}.free").touch()
    suite.check("a_member_starts_when_the_disk_has_room_again",
                said and wait_for(member.answers), member.log())
    suite.check("and_leaves_in_order", member.leave() == 0, member.log())


# ---- Certificates ------------------------------------------------------------------------

class Authority:
    """An authority that issues, renews and revokes; files as openssl makes them."""

    def __init__(self):
        self.folder = SCRATCH / "tls"
        self.folder.mkdir()
        self.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 99 "
                   "-subj /CN=ca -keyout ca.key -out ca.pem; touch index; echo 01 >crlnumber; "
                   "printf '[ca]\\ndefault_ca=it\\n[it]\\ndatabase=index\\ncrlnumber=crlnumber\\n"
                   "default_md=sha256\\n' >ca.cnf")

    def shell(self, script):
        done = subprocess.run(["sh", "-ec", script], cwd=self.folder, capture_output=True,
                              text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)

    def issue(self, name, serial, days=60):
        self.shell("openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
                   f"-subj /CN={name} -addext subjectAltName=IP:127.0.0.1 "
                   f"-keyout {name}.k -out {name}.csr; "
                   f"openssl x509 -req -in {name}.csr -CA ca.pem -CAkey ca.key -days {days} "
                   f"-set_serial {serial} -copy_extensions copy -out {name}.c; "
                   f"mv {name}.k {name}.key; mv {name}.c {name}.pem")

    def revoke(self, *names, seconds=3600):
        """Issues a revocation list, crl.pem, with all that were ever revoked."""
        ca = "openssl ca -config ca.cnf -cert ca.pem -keyfile ca.key"
        for name in names:
            self.shell(f"{ca} -revoke {name}.pem")
        self.shell(f"{ca} -gencrl -crlsec {seconds} -out crl.new; mv crl.new crl.pem")

    def flags(self, side, name):
        return [f"--{side}-ca", self.folder / "ca.pem", f"--{side}-cert",
                self.folder / f"{name}.pem", f"--{side}-key", self.folder / f"{name}.key"]

    def connect(self, port, name="client"):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.folder / "ca.pem")
        context.load_cert_chain(self.folder / f"{name}.pem", self.folder / f"{name}.key")
        plain = socket.create_connection(("127.0.0.1", port), cluster.PATIENCE)
        return context.wrap_socket(plain, server_hostname="127.0.0.1")

    def shown(self, port, name="client"):
        """The serial number of the certificate shown to a client that is served; 0: it is not."""
        try:
            with self.connect(port, name) as connection:
                return int(connection.getpeercert()["serialNumber"], 16) if ask(connection) else 0
        except OSError:
            return 0


def ask(connection, path="/livez"):
    """The answer to a request on an open connection; empty: it was closed."""
    connection.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    answer = b""
    while b"\r\n\r\n" not in answer:
        part = connection.recv(65536)
        if not part:
            break
        answer += part
    return answer


def is_served(connection):
    try:
        return ask(connection).startswith(b"HTTP/1.1 ")
    except OSError:
        return False


def certificates():
    authority = Authority()
    for name, serial in (("node", 16), ("client", 17), ("thief", 18)):
        authority.issue(name, serial)
    authority.revoke()
    member = Member(*authority.flags("client", "node"), "--client-crl",
                    authority.folder / "crl.pem")
    up = wait_for(lambda: authority.shown(member.port) == 16)
    if not suite.check("a_member_shows_its_certificate", up, member.log()):
        return
    former = authority.connect(member.port)
    stolen = authority.connect(member.port, "thief")
    served = is_served(former) and is_served(stolen)
    before = authority.shown(member.port, "thief")
    authority.revoke("thief")
    authority.issue("node", 32, days=5)
    suite.check("it_shows_the_renewed_one_without_a_signal",
                wait_for(lambda: authority.shown(member.port) == 32), member.log())
    suite.check("a_connection_that_stands_goes_on", served and is_served(former))
    suite.check("unless_its_certificate_was_revoked", served and not is_served(stolen))
    suite.check("a_certificate_that_expires_soon_is_a_warning",
                re.search("node.pem expires in [45] days", member.log()), member.log())
    suite.check("a_revoked_certificate_is_refused_and_logged",
                before == 16 and authority.shown(member.port, "thief") == 0 and
                wait_for(lambda: "the certificate of thief" in member.log()) and
                "revoked" in member.log(), member.log())
    bad_files(authority, member)
    suite.check("and_it_leaves_in_order", member.leave() == 0)


def bad_files(authority, member):
    key = authority.folder / "node.key"
    good = key.read_text()
    other = (authority.folder / "client.key").read_text()
    for name, text, mode, said in (("missing", None, 0, "No such file"),
                                   ("of_another", other, 0o600, "mismatch")):
        key.unlink(missing_ok=True)
        if text is not None:
            key.write_text(text)
            key.chmod(mode)
        begin = len(member.log())
        member.process.send_signal(signal.SIGHUP)
        told = wait_for(lambda begin=begin, said=said: said in member.log()[begin:])
        suite.check(f"with_a_key_{name}_the_former_files_stay_in_force",
                    told and " error " in member.log()[begin:] and
                    authority.shown(member.port) == 32, member.log()[begin:])
    key.write_text(good)
    key.chmod(0o644)
    suite.check("a_key_open_to_others_is_used_with_a_warning",
                wait_for(lambda: re.search("warning .*the mode 640(.|\n)*is reloaded",
                                           member.log())), member.log())
    authority.revoke(seconds=1)
    wait_for(lambda: False, 1.5)
    member.process.send_signal(signal.SIGHUP)
    told = wait_for(lambda: "should have been renewed" in member.log())
    suite.check("an_old_revocation_list_is_a_warning_and_still_used",
                told and authority.shown(member.port) == 32 and
                authority.shown(member.port, "thief") == 0, member.log())


try:
    closed_streams()
    signals()
    logs()
    limits()
    systemd()
    watchdog()
    odd_files()
    open_directories()
    bootstrap_beside_join()
    passing_problems()
    certificates()
finally:
    cluster.stop_all()
sys.exit(suite.finish())
