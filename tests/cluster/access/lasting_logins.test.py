#!/usr/bin/env python3
"""A login that is in use outlives a restart of its member. What ends a token ends its
successors."""
# needs: program_tenured program_tenure tests/wall_clock.so
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from busy_clients import Clients, count_logins  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="lasting-logins-"))
TTL = 12
suite = tap.Suite()


def clients_outlive_a_restart():
    members = cluster.Cluster(3, "4s", [*logins.FLAGS, "--require-login", "--auth-token-ttl",
                                        str(TTL)], SCRATCH)
    monitors = cluster.free_ports(3)

    def start(index):
        members.start(index, "--listen-metrics-urls", f"http://127.0.0.1:{monitors[index]}")

    for index in range(3):
        start(index)
    anybody = logins.Caller(members.client_ports[2])
    logins.add_users(anybody)
    anybody.must("auth/enable")
    for port in members.client_ports:
        assert cluster.wait_for(lambda: logins.Caller(port).http("GET", "/readyz")[0] == 200)
    clients = Clients(SCRATCH, members.endpoints)
    root = anybody.log_in("root")
    clients.write_for(root, TTL + 1)
    before = [count_logins(port) for port in monitors]
    members.members[0].terminate()
    members.members[0].wait()
    start(0)
    clients.write_for(root, 5)
    clients.check(suite, root)
    after = [count_logins(port) for port in monitors]
    suite.check("no_client_logs_in_again", before[0] > 0 and after == [0, *before[1:]],
                (before, after))


def successor_of(caller):
    assert caller.http("GET", "/livez")[0] == 200
    return caller.fresh_token and logins.Caller(caller.port, caller.fresh_token, caller.certificate)


def successors_end_with_their_token():
    key, clock, (port,) = logins.ClusterKey(SCRATCH), SCRATCH / "clock", cluster.free_ports(1)
    clock.write_text("0")
    variables = cluster.environment(LD_PRELOAD=str(cluster.BUILD / "tests" / "wall_clock.so"),
                                    WALL_CLOCK_FILE=str(clock))
    variables["ASAN_OPTIONS"] = variables.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    cluster.start([cluster.TENURED, "--data-dir", str(SCRATCH / "single"), "--listen-client",
                   f"127.0.0.1:{port}", *logins.FLAGS, *key.flags()], env=variables)

    def let_pass(seconds):
        (SCRATCH / "next").write_text(str(int(clock.read_text()) + seconds))
        (SCRATCH / "next").rename(clock)

    root = logins.Caller(port, certificate=key.issue("root", port))
    logins.add_users(root)
    root.must("auth/enable")
    machine = logins.Caller(port, certificate=key.issue("machine", port, "--read", "k"))
    suite.check("a_young_token_has_no_successor", not successor_of(machine.log_in("ann")))
    for name, user, end in (
            ("idleness", "ann", lambda: let_pass(301)),
            ("a_new_password", "ann",
             lambda: root.must("auth/user/changepw", name="ann", password=logins.PASSWORD)),
            ("a_new_secret", "ann", lambda: root.must("auth/newsecret")),
            ("a_deleted_user", "bob", lambda: root.must("auth/user/delete", name="bob")),
            ("a_lost_certificate", "ann", lambda: root.must("auth/user/delete", name="machine"))):
        first = machine.log_in(user)
        let_pass(160)
        second = successor_of(first)
        let_pass(160)
        assert second and second.http("GET", "/v1/status")[0] == 200 and second.fresh_token
        end()
        suite.check(f"{name}_ends_both", all(
            one.http("GET", "/v1/status")[0] in (401, 403) and not one.fresh_token and
            not successor_of(one) for one in (first, second)))


def main():
    clients_outlive_a_restart()
    cluster.stop_all()
    successors_end_with_their_token()


if __name__ == "__main__":
    cluster.play(main, suite, SCRATCH)
