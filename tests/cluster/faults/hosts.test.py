#!/usr/bin/env python3
"""The simulated hosts of hosts.py are isolated, reach each other, can be partitioned, and are
removed when their test ends."""
import fcntl
import pathlib
import socket
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import environment, run, start, wait_for  # noqa: E402

PORT = 7000
SERVER = f"""
import socket
listener = socket.create_server(("", {PORT}))
while True:
    with listener.accept()[0] as connection:
        connection.sendall(socket.gethostname().encode())
"""
CLIENT = f"""
import socket, sys
try:
    print(socket.create_connection((sys.argv[1], {PORT}), float(sys.argv[2])).recv(99).decode())
except OSError as error:
    print(type(error).__name__)
"""


def ask(host, target, seconds=20):
    """The name of the host that answers at the target, or the name of the error."""
    return host.run([sys.executable, "-c", CLIENT, target, seconds])[1].strip()


def is_reached(host):
    with socket.socket() as one:
        one.settimeout(1)
        return one.connect_ex((host.address, PORT)) == 0


def is_locked(path):
    with open(path) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def check_separation(suite, one, two):
    seen = [ask(one, "n2"), ask(two, one.address), ask(one, "localhost"), ask(two, "localhost")]
    suite.check("each_host_has_its_name_address_and_loopback",
                seen == ["n2", "n1", "n1", "n2"], seen)
    with two.socket() as inside:
        inside.connect(("127.0.0.1", PORT))
        suite.check("the_test_reaches_the_loopback_of_a_host", inside.recv(99) == b"n2")
    paths = ["/etc/default/of-n1", "/var/lib/of-n1", "/run/of-n1", "of-n1", "/backups/of-n1",
             "/usr/local/bin/of-n1"]
    seen = one.run(["touch", *paths])
    suite.check("files_stay_on_their_host", all(
        one.path(path).exists() and two.run(["test", "-e", path])[0] == 1
        and not pathlib.Path(path).exists() for path in paths), seen)
    seen = [one.run(["ip", "route"])[1], run(["ip", "route"])[1]]
    suite.check("the_only_route_is_to_the_bridge", all(
        [line.split()[0] for line in routes.splitlines()] == ["10.0.0.0/24"] for routes in seen),
        seen)


def check_cuts(suite, network, one, two, three):
    network.cut([one], [two])
    seen = [ask(one, "n2", 0.3), ask(two, "n1", 0.3), ask(three, "n1"), ask(two, "n3")]
    suite.check("a_cut_drops_only_the_packets_between_its_sides",
                seen == ["TimeoutError", "TimeoutError", "n1", "n3"] and is_reached(one), seen)
    network.heal()
    suite.check("a_healed_cut_carries_packets", ask(one, "n2") == "n2")
    one.unplug()
    suite.check("an_unplugged_host_is_alone",
                not is_reached(one) and ask(one, "localhost") == "n1")
    one.plug()
    suite.check("a_plugged_host_is_back", wait_for(lambda: ask(three, "n1") == "n1"))
    one.crash()
    one.plug()
    suite.check("a_crash_ends_the_programs_of_one_host", ask(three, "n2") == "n2"
                and wait_for(lambda: ask(three, "n1") == "ConnectionRefusedError"))


def check_end(suite):
    """A second test runs at the same time with the same host name and address, and is killed."""
    with tempfile.NamedTemporaryFile() as lock:
        other = start([sys.executable, __file__, lock.name], stdout=subprocess.PIPE)
        suite.check("two_tests_run_side_by_side", wait_for(lambda: is_locked(lock.name)))
        other.kill()
        other.wait()
        suite.check("the_processes_of_a_killed_test_end",
                    wait_for(lambda: not is_locked(lock.name)))


def check_skip(suite):
    with tempfile.TemporaryDirectory() as folder:
        refuser = pathlib.Path(folder, "unshare")
        refuser.write_text("#!/bin/sh\necho 'Operation not permitted' >&2; exit 1\n")
        refuser.chmod(0o755)
        seen = run([sys.executable, __file__],
                   env=environment(PATH=f"{folder}:{environment()['PATH']}"))
    suite.check("without_namespaces_a_test_is_skipped_with_the_reason", seen[0] == 0
                and seen[1].startswith("1..0 # SKIP") and "not permitted" in seen[1], seen)


def main():
    hosts.enter()
    network = hosts.Network()
    if sys.argv[1:]:
        return network.add("n1").run(["setsid", "flock", sys.argv[1], "sleep", "60"], seconds=90)[0]
    suite = tap.Suite()
    all_hosts = [network.add(name) for name in ("n1", "n2", "n3")]
    for host in all_hosts:
        host.start([sys.executable, "-c", SERVER], log="server.log")
    suite.check("the_test_reaches_each_host", wait_for(lambda: all(map(is_reached, all_hosts))))
    check_separation(suite, *all_hosts[:2])
    check_cuts(suite, network, *all_hosts)
    check_end(suite)
    check_skip(suite)
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
