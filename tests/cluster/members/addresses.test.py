#!/usr/bin/env python3
"""Members whose addresses mean something else at home: names in /etc/hosts, and "all addresses".

The members run in a network and with hosts files of their own, so the test needs namespaces.
"""
import os
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import (TENURE, TENURED, free_ports, last_object, loopback_up, run,  # noqa: E402
                     start, stop_all, wait_for)

NAMES = ("n1", "n2", "n3")
EVERYWHERE = "listening for members on port"


class Members:
    """Three members; hosts[name] is what stands in the hosts file of that member's machine."""

    def __init__(self, folder, hosts, ports, client_host="127.0.0.1", flags=()):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=folder))
        self.client_ports = free_ports(3)
        peers = ",".join(f"{n}={n}.example:{port}" for n, port in zip(NAMES, ports))
        for name, client_port in zip(NAMES, self.client_ports):
            hosts_file = self.folder / f"{name}.hosts"
            hosts_file.write_text("127.0.0.1 localhost\n" + hosts[name])
            script = f'mount --bind {hosts_file} /etc/hosts && exec "$@"'
            with open(self.folder / f"{name}.log", "w", encoding="utf-8") as log:
                start(["unshare", "-m", "sh", "-c", script, "sh", TENURED, "--name", name,
                       "--peers", peers, "--data-dir", str(self.folder / name), "--insecure",
                       "--listen-client", f"{client_host}:{client_port}", "--lease", "1s", *flags],
                      stdout=log, stderr=log)

    def logs(self):
        return [(self.folder / f"{name}.log").read_text() for name in NAMES]

    def tenure(self, index, *words):
        status, out, _ = run([TENURE, *words, "--json", "--timeout", "2s", "--endpoints",
                              f"127.0.0.1:{self.client_ports[index]}"])
        return last_object(out) if status == 0 else {}

    def is_together(self):
        for index in range(3):
            nodes = self.tenure(index, "status").get("nodes", [])
            if not nodes or "not_ready" in nodes[0] or not all(
                    m["self"] or m["connected"] for m in nodes[0]["members"]):
                return False
        return True


def test_own_name_is_loopback(suite, folder):
    """As Debian's installer writes it. Other machines find the members at 127.0.0.1."""
    hosts = {own: "".join(f"{'127.0.1.1' if own == n else '127.0.0.1'} {n}.example\n"
                          for n in NAMES) for own in NAMES}
    members = Members(folder, hosts, free_ports(3))
    suite.check("members_whose_own_name_is_loopback_reach_each_other",
                wait_for(members.is_together), "\n".join(members.logs()))
    told = [log.count(EVERYWHERE) for log in members.logs()]
    suite.check("each_says_once_where_it_listens_and_why", told == [1, 1, 1] and all(
        "127.0.1.1" in log for log in members.logs()), "\n".join(members.logs()))
    stop_all()


def test_one_machine(suite, folder):
    """Three loopback addresses with one port: nobody may take the port on all addresses."""
    lines = "".join(f"127.0.0.{i + 11} {n}.example\n" for i, n in enumerate(NAMES))
    members = Members(folder, {n: lines for n in NAMES}, free_ports(1) * 3)
    suite.check("members_of_one_machine_share_a_port", wait_for(members.is_together),
                "\n".join(members.logs()))
    stop_all()


def test_name_not_known_yet(suite, folder):
    """The name service is not up when the members start."""
    lines = "".join(f"127.0.0.1 {n}.example\n" for n in NAMES)
    members = Members(folder, {"n1": "", "n2": lines, "n3": lines}, free_ports(3),
                      flags=["--bootstrap"])
    others = [lambda i=i: members.tenure(i, "status") for i in (1, 2)]
    suite.check("a_member_starts_before_its_name_is_known", all(wait_for(o) for o in others) and
                wait_for(lambda: "member n1" in members.logs()[1] and
                         "connected" in members.logs()[0]), "\n".join(members.logs()))
    stop_all()


def test_clients_everywhere(suite, folder):
    """What a member says of the owner must lead to the owner."""
    lines = "".join(f"127.0.0.1 {n}.example\n" for n in NAMES)
    members = Members(folder, {n: lines for n in NAMES}, free_ports(3), "0.0.0.0")
    wait_for(members.is_together)
    urls = [m.get("client_url", m.get("url")) for m in
            members.tenure(1, "status")["nodes"][0]["members"]]
    suite.check("no_member_is_told_a_wildcard",
                urls == [f"http://{n}.example:{port}"
                         for n, port in zip(NAMES, members.client_ports)], urls)
    stop_all()


def test_moved_member(suite, folder):
    """Its client URL has the host of its peer address."""
    def member(name, host, port):
        return start([TENURED, "--name", name, "--data-dir", f"{folder}/{name}", "--lease", "1s",
                      "--insecure", "--listen-peer", f"{host}:2380", "--join", "127.0.0.11:2380",
                      "--listen-client", f"0.0.0.0:{port}"], stderr=subprocess.DEVNULL)

    def ready_url(port):
        status, out, _ = run([TENURE, "status", "--json", "--endpoints", f"127.0.0.1:{port}"])
        node = last_object(out).get("nodes", [{}])[0] if status == 0 else {"not_ready": True}
        return "not_ready" not in node and next(
            (m.get("client_url", m.get("url")) for m in node["members"] if m["self"]), None)

    run([TENURE, "init", "--name", "a", "--data-dir", f"{folder}/a"])
    member("a", "127.0.0.11", 2379)
    moved = member("b", "127.0.0.12", 2479)
    urls = [wait_for(lambda: ready_url(2479))]
    moved.terminate()
    moved.wait()
    member("b", "127.0.0.13", 2479)
    urls.append(wait_for(lambda: ready_url(2479)))
    suite.check("a_moved_member_advertises_its_new_host",
                urls == ["http://127.0.0.12:2479", "http://127.0.0.13:2479"], urls)
    stop_all()


def test_loopback_beside_other_machines(suite, folder):
    """The option of an example for one machine is kept on a real host."""
    advice = "a loopback address, which members on other machines cannot reach"

    def member(name, *flags):
        log = pathlib.Path(tempfile.mkdtemp(dir=folder)) / "log"
        with open(log, "w", encoding="utf-8") as file:
            process = start([TENURED, "--name", name, "--data-dir", f"{folder}/{name}", "--lease",
                             "1s", "--insecure", *flags], stderr=file)
        wait_for(lambda: "clients at" in log.read_text())
        return process, log

    def status():
        return run([TENURE, "status", "--endpoints", "127.0.0.1:2401"])[1]

    _, far_log = member("far", "--bootstrap", "--listen-peer", "0.0.0.0:2391", "--advertise-peer",
                        "192.0.2.1:2391", "--listen-client", "127.0.0.1:2401")
    flags = ["--follower", "--join", "127.0.0.1:2391", "--listen-client", "127.0.0.1:2402",
             "--listen-peer", "127.0.0.1:2392"]
    near, log = member("near", *flags)
    suite.check("a_member_warns_of_its_loopback_address_beside_other_machines",
                any("warning" in line and advice in line for line in log.read_text().splitlines()),
                log.read_text())
    suite.check("the_status_of_another_member_names_it", wait_for(lambda: advice in " ".join(
        status().split())), status() + far_log.read_text())
    near.kill()
    near.wait()
    _, log = member("near", *flags, "--advertise-peer", "192.0.2.2:2392")
    suite.check("a_restart_with_another_address_repairs_it", wait_for(
        lambda: "192.0.2.2:2392" in status()) and advice not in " ".join(status().split())
        and advice not in log.read_text(), status() + log.read_text())
    stop_all()


def main():
    if "inside" not in sys.argv:
        inside = ["unshare", "--user", "--map-root-user", "--net", "--mount", sys.executable,
                  __file__, "inside"]
        if subprocess.run(inside[:5] + ["true"], capture_output=True, check=False).returncode != 0:
            suite = tap.Suite()
            suite.skip("addresses", "no namespaces are allowed here")
            return suite.finish()
        os.execvp(inside[0], inside)
    loopback_up()
    suite = tap.Suite()
    with tempfile.TemporaryDirectory() as folder:
        try:
            test_own_name_is_loopback(suite, folder)
            test_one_machine(suite, folder)
            test_name_not_known_yet(suite, folder)
            test_clients_everywhere(suite, folder)
            test_moved_member(suite, folder)
            test_loopback_beside_other_machines(suite, folder)
        finally:
            stop_all()
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
