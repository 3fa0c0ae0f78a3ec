#!/usr/bin/env python3
"""The programs as people and scripts use them: real processes on loopback.

Statuses, --json, wrong usage, looking, TLS. `tenure lock` has tests of its own, lock.test.py.
Only states and their order are asserted, never how long something took.
"""
# timeout: 200
import itertools
import json
import pathlib
import re
import ssl
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402
from fake_server import FakeServer  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="programs-"))
COMMANDS = ("lock unlock who locks hand-over leader status top log get put del watch txn "
            "lease bench").split()
suite = tap.Suite()


def expect(name, arguments, status, *, out="", err="", env=None):
    """Runs a program; its status and a part of what it says must be as given."""
    got, said, complained = run(arguments, env=env or cluster.environment(), cwd=SCRATCH)
    suite.check(name, got == status and out in said and err in complained,
                f"status {got}, not {status}\nstdout: {said}\nstderr: {complained}")
    return said


def helps_and_versions():
    for program in (TENURED, TENURE):
        name = pathlib.Path(program).name
        expect(f"{name}_help", [program, "--help"], 0, out=f"Usage: {name}")
        expect(f"{name}_version", [program, "--version"], 0, out=f"{name} 0.")
    version = run([TENURE, "--version"])[1]
    expect("version_is_a_command", [TENURE, "version"], 0, out=version)
    expect("version_as_json", [TENURE, "version", "--json"], 0,
           out=f'{{"version":"{version.split()[1]}"}}')
    short = expect("help_of_the_server_has_examples", [TENURED, "--help"], 0, out="\n  tenured\n")
    whole = expect("help_all", [TENURED, "--help-all"], 0, out="\n  --snapshot-count ")
    suite.check("only_help_all_has_the_ignored_options",
                "--snapshot-count" not in short, short)
    usual, every = (set(re.findall(r"(?m)^  --(\S+)", text)) for text in (short, whole))
    suite.check("help_leaves_aliases_and_rare_options_to_help_all",
                {"peers", "auto-compaction-retention", "help-all"} < usual < every
                and {"initial-cluster", "bcrypt-cost", "drift-ppm"} < every - usual, short)
    for command in COMMANDS:
        expect(f"help_of_{command}", [TENURE, command, "--help"], 0,
               out=f"Usage: tenure {command} [OPTION...]")
    usage = re.search(r"Usage: tenure groups \[OPTION...] (.*)", run([TENURE, "groups", "-h"])[1])
    expect("a_long_usage_is_listed_whole", [TENURE, "--help"], 0, out=f"  groups {usage[1]}\n")
    said = expect("help_shows_what_is_required", [TENURE, "init", "--help"], 0,
                  out="Usage: tenure init [OPTION...] --name NAME --data-dir DIR")
    suite.check("help_is_about_its_command_alone", "backup" not in said, said)
    expect("help_of_lock_has_status_75", [TENURE, "lock", "--help"], 0, out="75 ")


def wrong_usage():
    cases = [
        ([TENURE], "a command is missing"),
        ([TENURE, "fly"], "fly: there is no such command"),
        ([TENURE, "stauts"], "no such command. Did you mean status?"),
        ([TENURE, "member", "list"], "Did you mean members?"),
        ([TENURE, "compaction", "5"], "Did you mean compact?"),
        ([TENURE, "get", "x", "--prefx"], "no such option. Did you mean --prefix?"),
        ([TENURE, "compact", "now"], '"now" is not a number'),
        ([TENURE, "alarm", "off"], "write: tenure alarm [list|disarm]"),
        ([TENURE, "fly", "--help"], "fly: there is no such command"),
        ([TENURE, "who"], "Write: tenure who NAME"),
        ([TENURE, "who", ""], "1 to 1024 bytes"),
        ([TENURE, "who", "x" * 1025], "1 to 1024 bytes, this one has 1025"),
        ([TENURE, "who", "x", "--endpoints", "localhost"], "\"localhost\": the port is missing"),
        ([TENURE, "who", "x", "--timeout", "5"], "--timeout: \"5\" is not a duration"),
        ([TENURE, "who", "x", "--margin", "1s"], "tenure who has no such option"),
        ([TENURE, "log", "--user", "u", "verify", "d"], "tenure log has no such option"),
        ([TENURE, "lock"], "Write: tenure lock NAME [-- COMMAND"),
        ([TENURE, "lock", "x", "true"], "after --"),
        ([TENURE, "lock", "x", "--"], "the command behind it is missing"),
        ([TENURE, "lock", "x", "--detach", "--", "true"], "takes no command"),
        ([TENURE, "lock", "x", "--at-least", "1m"], "is for a command"),
        ([TENURE, "unlock", "x"], "tenure unlock --force NAME"),
        ([TENURE, "locks", "x"], "write: tenure who x"),
        ([TENURE, "watch", "--rev", "1"], "Write: tenure watch KEY"),
        ([TENURE, "put", "x"], "Write: tenure put KEY VALUE"),
        ([TENURE, "hand-over", "x"], "--to MEMBER"),
        ([TENURE, "lock", "x", "--priority", "16"], "from 0 to 15"),
        ([TENURE, "who", "x", "--cert", "f"], "--cert and --key belong together"),
        ([TENURED, "--unknown"], "--unknown: there is no such option"),
        ([TENURED, "--lease", "1"], "--lease: \"1\" is not a duration"),
        ([TENURED, "--lease", "2d"], "1ms to 1d is allowed"),
        ([TENURED, "--name", "a b"], "--name: \"a b\" is not a name"),
        ([TENURED, "--peers", "a=x:1,b=x:1", "--name", "a"], "x:1 is listed twice"),
        ([TENURED, "--peers", "a=x:1,b=x:2", "--name", "c"],
         '"c" is not among the members (--peers)'),
        ([TENURED, "--diskless", "--data-dir", "d"], "cannot be used together"),
        ([TENURED, "--table", "a=1s", "--lease", "1s"], "Write the lease time into --table"),
        ([TENURED, "--table", "a=1s", "--table", "a=2s"], 'table "a" is listed twice'),
        ([TENURED, "--diskless", "--table", "jobs=10s,5s"],
         "table jobs: the second duration is 5s. It must be at least 10.011s"),
        ([TENURED, "--peer-ca", "f"], " --peer-ca, --peer-cert, --peer-key: give"),
        ([TENURED, "--drift-ppm", "400000"], "from 0 to 333333"),
        ([TENURED, "--listen-client", "nowhere"], "address \"nowhere\": the port is missing"),
        ([TENURED, "--want", "x" * 65], "1 to 64 bytes"),
        ([TENURED, "--permissions", "f"], "clients have names only with"),
        ([TENURED, "--advertise-client", "a:1"], '"a:1" is not a URL'),
        ([TENURED, "--want", "x", "--want", "x"], "--want: x stands twice"),
        ([TENURED, "--listen-client", "0.0.0.0:0"], "without TLS with --insecure"),
        ([TENURED, "--listen-peer", "0.0.0.0:0"], " --listen-peer: other machines can reach"),
        ([TENURED, "--join", "127.0.0.1:1"], " --listen-peer: write HOST:PORT"),
        ([TENURED, "--name", "a", "--peers", "a=192.0.2.1:1,b=192.0.2.2:1", "--bootstrap"],
         "--insecure"),
    ]
    for arguments, said in cases:
        expect(f"wrong_usage: {' '.join(arguments[1:])[:60]}", arguments, 2, err=said)
    fields = [found for arguments, _ in cases if arguments[0] == TENURED
              for found in re.findall(r"\w*[a-z]_[a-z]\w*", run(arguments)[2])]
    suite.check("no_message_names_a_field_of_the_library", not fields, fields)
    said = expect("wrong_usage_ends_in_json_too", [TENURE, "fly", "--json"], 2)
    suite.check("and_that_object_says_why", last_object(said).get("error") == "usage", said)


def unknown_variables():
    """A start that passes the check of the variables fails, because its directory is a file."""
    def start(**variables):
        return run([TENURED, "--data-dir", __file__], env=cluster.environment(**variables))

    for wrong, nearest in (("PEER", "PEERS"), ("peers", "PEERS"), ("REQIRE_LOGIN", "REQUIRE_LOGIN"),
                           ("INITIAL_CLUSTR", "INITIAL_CLUSTER"), ("PORT", ""), ("X" * 600, ""),
                           ("LISTEN_CLIENT_PORT", "LISTEN_CLIENT"), ("SERVICE_NAME", ""),
                           ("CLUSTER_KEY", "CLUSTER_KEY_FILE")):
        status, _, err = start(**{f"TENURED_{wrong}": "2379"})
        suite.check(f"the_unknown_variable_{wrong[:20]}_is_refused",
                    status == 2 and f"TENURED_{wrong[:20]}" in err and __file__ not in err
                    and f"The nearest is TENURED_{nearest}" in err, err)
    of_services = {f"TENURED{service}_{name}": "tcp://10.0.0.1:2379" for service in ("", "_PEERS")
                   for name in ("SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_CLIENTS", "PORT",
                                "PORT_2379_TCP", "PORT_2379_TCP_PORT", "PORT_53_UDP_ADDR")}
    err = start(**of_services)[2]
    suite.check("those_of_kubernetes_pass", __file__ in err and "no such option" not in err, err)
    for name, value in (("ETCD_PEER", "a"), ("TENURED_PEER", "")):
        err = start(**{name: value})[2]
        suite.check(f"{name}_with_{len(value)}_bytes_is_only_named",
                    __file__ in err and f"{name} is set" in err, err)


def root_password():
    variables = cluster.environment(ETCD_ROOT_PASSWORD="secret")
    one = cluster.Cluster(1, scratch=tempfile.mkdtemp(prefix="password-", dir=SCRATCH))
    server = [TENURED, "--name", "n1", "--listen-client", one.endpoint(0), "--data-dir"]
    expect("init", [TENURE, "init", "--name", "n1", "--data-dir", str(one.folder / "init")], 0)
    for name in ("n1", "init"):
        expect(f"a_root_password_is_refused_for_the_new_directory_{name}",
               [*server, str(one.folder / name)], 2, env=variables,
               err="tenure user add root; tenure user grant root root; tenure auth enable")
    one.start_all().wait_ready()
    cluster.stop_all()
    cluster.start([*server, str(one.folder / "n1"), *one.flags], env=variables,
                  stderr=subprocess.DEVNULL)
    suite.check("a_used_directory_starts_with_it", wait_for(lambda: one.is_ready(0)))
    cluster.stop_all()


def configuration():
    path = SCRATCH / "wrong.yaml"
    path.write_text("name: a\nlaese: 1s\n")
    expect("an_unknown_key_is_refused_with_its_line", [TENURED, "--config-file", str(path)], 2,
           err=f"{path}:2: laese: there is no such option")
    expect("a_wrong_variable_is_named", [TENURED], 2, err="TENURED_LEASE: \"soon\"",
           env=cluster.environment(TENURED_LEASE="soon"))
    path = SCRATCH / "right.yaml"
    port = cluster.free_ports(1)[0]
    path.write_text(f"name: fromfile\nlease: 300ms\nlisten-client: 127.0.0.1:{port}\n"
                    "diskless: true\nlog-format: json\n")
    log = open(SCRATCH / "right.log", "w")
    member = cluster.start([TENURED, "--config-file", str(path)], stdout=log, stderr=log,
                           cwd=SCRATCH,
                        env=cluster.environment(TENURED_NAME="fromenvironment"))
    answered = wait_for(lambda: run([TENURE, "status", "--endpoints", f"127.0.0.1:{port}",
                                     "--json"])[0] == 0)
    _, out, _ = run([TENURE, "status", "--endpoints", f"127.0.0.1:{port}", "--json"])
    node = last_object(out)["nodes"][0] if answered else {}
    suite.check("file_and_environment_configure_a_member",
                node.get("name") == "fromenvironment" and node.get("fenced") is False and
                node["tables"][0]["proposer_ms"] == 300, out)
    member.terminate()
    suite.check("sigterm_ends_a_member_with_status_0", member.wait(cluster.PATIENCE) == 0)
    lines = (SCRATCH / "right.log").read_text().splitlines()
    suite.check("log_lines_are_json_by_choice",
                lines and all("message" in json.loads(line) for line in lines), lines)


def refusals_of_a_member():
    one = cluster.Cluster(1, scratch=SCRATCH).start_all().wait_ready()
    busy = one.endpoint(0)
    other = f"127.0.0.1:{cluster.free_ports(1)[0]}"
    expect("a_port_in_use_is_named", [TENURED, "--listen-client", busy, "--data-dir", "other"], 1,
           err=busy)
    expect("two_processes_do_not_share_a_directory",
           [TENURED, "--name", "n1", "--listen-client", other, "--data-dir", str(SCRATCH / "n1")],
           1, err="another")
    expect("a_file_is_no_directory", [TENURED, "--listen-client", other, "--data-dir",
                                      str(pathlib.Path(__file__))], 2, err="not a directory")
    one.members[0].kill()
    one.members[0].wait()
    words = [p for p in (SCRATCH / "n1").iterdir() if p.is_file() and p.stat().st_size > 0]
    kept = {p: p.read_bytes() for p in words}
    for path in words:
        path.write_bytes(b"\x00" * len(kept[path]))
    expect("damaged_words_are_refused",
           [TENURED, "--name", "n1", "--listen-client", other, "--data-dir", str(SCRATCH / "n1")],
           1, err="n1")
    for path in words:
        path.write_bytes(kept[path])
    waits = cluster.start([TENURED, "--name", "a", "--peers", "a=127.0.0.1:1,b=127.0.0.1:2",
                           "--listen-client", other, "--listen-peer", "127.0.0.1:0", "--data-dir",
                           "fresh"], stderr=subprocess.PIPE, cwd=SCRATCH)
    said = waits.stderr.readline()
    suite.check("a_member_of_several_does_not_vote_from_an_empty_directory_and_says_why",
                "no member has admitted this node yet" in said and "Missing: b" in said, said)
    waiting(other)
    waits.terminate()
    suite.check("it_waits_until_it_is_stopped", waits.wait() == 0)
    disk_refusals(other)


def waiting(endpoint):
    """A node that is no member yet tells its clients what it waits for."""
    def ask(path):
        try:
            with urllib.request.urlopen(f"http://{endpoint}{path}", timeout=10) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error: # between two tries to start
            return 0, str(error)
    for path, status, text in (("/livez", 200, "ok"), ("/version", 200, "etcdserver"),
                               ("/health", 503, "Missing: b"), ("/readyz", 503, "Missing: b"),
                               ("/v3/kv/put", 503, "joining")):
        answer = wait_for(lambda p=path: next((a for a in [ask(p)] if a[0] != 0), None))
        suite.check(f"a_node_that_waits_for_its_admission_answers {path}",
                    answer is not None and answer[0] == status and text in answer[1], answer)
    shown = wait_for(lambda: next((r for r in [run([TENURE, "status", "--endpoints", endpoint])]
                                   if r[0] == 0), None))
    suite.check("status_shows_what_it_waits_for",
                shown and "not ready: " in shown[1] and "Missing: b" in shown[1], shown)
    shown = wait_for(lambda: next(
        (r for r in [run([TENURE, "top", "--duration", "100ms", "--endpoints", endpoint])]
         if "cannot be reached" not in r[2]), None))
    suite.check("top_does_not_call_it_up", shown and shown[0] == 1 and shown[1] == "" and
                "no member of a cluster yet" in shown[2], shown)


def disk_refusals(other):
    """A read-only disk, in a mount namespace, where that can be made."""
    place = SCRATCH / "disk"
    place.mkdir()
    script = (f"mount -t tmpfs -o ro none {place} || exit 77;"
              f"exec {TENURED} --listen-client {other} --data-dir {place}/data")
    status, _, err = run(["unshare", "-m", "sh", "-c", script])
    if status == 77 or "unshare" in err:
        suite.skip("a_read_only_disk_is_refused", "no mount namespace here")
    else:
        suite.check("a_read_only_disk_is_refused", status == 1 and "cannot be written" in err,
                    f"status {status}: {err}")


def looking(one):
    at = ["--endpoints", one.endpoint(0)]
    expect("status_names_the_node", [TENURE, "status", *at], 0, out="n1 of cluster tenure")
    expect("a_free_name_is_free", [TENURE, "who", "a", *at], 0, out="a is free")
    out = expect("lock_detached_prints_the_lock", [TENURE, "lock", "--detach", "b", "--json",
                                                   *at], 0)
    grant = last_object(out)
    suite.check("a_lock_has_id_and_token",
                bool(grant.get("holding")) and grant.get("token", 0) > 0, out)
    grant = cluster.acquire(one.endpoint(0), "a", label="me")
    out = expect("who_shows_member_and_holder", [TENURE, "who", "a", "--json", *at], 0)
    suite.check("the_holder_is_labelled",
                last_object(out).get("holder", {}).get("label") == "me", out)
    expect("who_names_the_holder", [TENURE, "who", "a", *at], 0, out="a is locked by me at ")
    expect("locks_lists_it", [TENURE, "locks", *at], 0, out="a ")
    out = expect("locks_as_json", [TENURE, "locks", "--json", *at], 0)
    suite.check("the_list_has_the_name",
                "a" in [x["name"] for x in last_object(out).get("locks", [])], out)
    expect("an_unknown_id_is_status_1", [TENURE, "unlock",
                                      "f" * len(grant.get("holding", "")), *at], 1)
    expect("unlock_frees_it", [TENURE, "unlock", grant.get("holding", "x"), *at], 0,
           out="unlocked")
    expect("an_unknown_table_is_status_1", [TENURE, "who", "a", "--table", "nope", *at], 1)
    expect("handing_over_to_a_stranger_is_status_1",
           [TENURE, "hand-over", "a", "--to", "stranger", *at], 1,
           err='"stranger" is not a member')
    closed = f"127.0.0.1:{cluster.free_ports(1)[0]}"
    expect("an_unreachable_node_is_status_1", [TENURE, "who", "a", "--endpoints", closed], 1,
           err="cannot be reached")
    expect("the_next_endpoint_is_tried", [TENURE, "who", "a", "--endpoints",
                                          f"{closed},{one.endpoint(0)}"], 0)
    out = expect("status_of_several_tells_who_is_missing",
                 [TENURE, "status", "--json", "--endpoints", f"{closed},{one.endpoint(0)}"], 1)
    suite.check("and_still_shows_the_other", last_object(out)["nodes"][1].get("name") == "n1", out)
    out = expect("watch_ends_with_status_0",
                 [TENURE, "locks", "--watch", "--duration", "300ms", "--json", *at], 0)
    suite.check("watch_ends_in_an_object", last_object(out).get("event") == "end", out)
    out = expect("top_without_a_terminal_prints_lines",
                 [TENURE, "top", "a", "--duration", "500ms", *at], 0, out="n1 is up")
    expect("top_says_why_no_server_answers",
           [TENURE, "top", "--duration", "300ms", "--endpoints", closed], 1,
           err="cannot be reached")


def alone_among_three():
    """Status says what a member lacks, and why the others are missing."""
    three = cluster.Cluster(3, scratch=tempfile.mkdtemp(prefix="alone-", dir=SCRATCH))
    for index, reason in ((0, "it has not connected to this member yet: see its own status"),
                          (2, "connection refused")):
        three.start(index, "--bootstrap")
        at = ["--endpoints", three.endpoint(index)]
        wait_for(lambda at=at, reason=reason: reason in run([TENURE, "status", *at])[1])
        expect(f"status_says_why_a_member_is_missing: n{index + 1}", [TENURE, "status", *at], 1,
               out=f"not connected: {reason}")
        expect(f"and_that_it_has_no_majority: n{index + 1}", [TENURE, "status", *at], 1,
               out="not ready: this node is not connected to a majority")
        expect(f"the_port_for_members_is_no_client_port: n{index + 1}",
               [TENURE, "status", "--endpoints", f"127.0.0.1:{three.peer_ports[index]}"], 1,
               err="It may be the port for members")
        three.members[index].kill()
        three.members[index].wait()


def hand_over_and_leave():
    three = cluster.Cluster(3, scratch=tempfile.mkdtemp(prefix="three-", dir=SCRATCH))
    three.start_all("--want", "demo").wait_ready()
    elected = wait_for(lambda: (three.owner("demo"),) if three.owner("demo") is not None else None)
    suite.check("three_members_elect", elected is not None)
    owner = elected[0] if elected else 0
    expect("a_reserved_name_is_status_3",
           [TENURE, "lock", "demo", "--detach", "--endpoints", three.endpoint(owner)], 3)
    at = ["--endpoints", three.endpoints]
    expect("lock_works_through_any_member",
           [TENURE, "lock", "x", "--detach", "--wait", "5s", "--endpoints",
            three.endpoint((owner + 1) % 3)], 0)
    expect("who_works_at_any_node", [TENURE, "who", "x", *at], 0)
    three.members[owner].terminate()
    suite.check("a_member_leaves_with_status_0", three.members[owner].wait(cluster.PATIENCE) == 0)
    others = [i for i in range(3) if i != owner]
    suite.check("another_owns_what_it_had",
                wait_for(lambda: three.owner("demo", others) is not None))
    three.start(owner)
    held = cluster.start([TENURE, "lock", "moving", "--endpoints", three.endpoint(others[0]), "--",
                          "sh", "-c", "echo held; exec sleep 200"],
                         stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    held.stdout.readline()
    expect("hand_over_asks_the_owner", [TENURE, "hand-over", "moving", "--to",
                                        three.names[others[1]], *at], 0,
           out=three.names[others[1]])
    held.terminate()
    held.wait(cluster.PATIENCE)
    for member in three.members.values():
        if member.poll() is None:
            member.terminate()
            member.wait(cluster.PATIENCE)


def secure_clients():
    folder = SCRATCH / "tls"
    folder.mkdir()
    if not cluster.certify(folder):
        suite.skip("secure_clients", "no openssl that makes certificates here")
        return
    port = cluster.free_ports(1)[0]
    files = [f"--client-{kind}={folder}/{name}" for kind, name in
             (("ca", "ca.pem"), ("cert", "node.pem"), ("key", "node.key"))]
    log = open(folder / "log", "w")
    member = cluster.start([TENURED, "--listen-client", f"[::1]:{port}", "--data-dir",
                            str(folder / "data"), "--lease", "3s", *files],
                           stdout=log, stderr=log, cwd=folder)
    own = ["--ca", f"{folder}/ca.pem", "--cert", f"{folder}/client.pem", "--key",
           f"{folder}/client.key"]
    at = ["--endpoints", f"[::1]:{port}"]
    ready = wait_for(lambda: run([TENURE, "status", *at, *own])[0] == 0)
    suite.check("certificates_on_both_sides_are_accepted", ready, (folder / "log").read_text())
    expect("a_command_runs_under_a_lock_over_tls",
           [TENURE, "lock", "x", *at, *own, "--", "true"], 0)
    expect("etcdctls_name_for_the_authority_is_accepted",
           [TENURE, "status", *at, "--cacert", *own[1:]], 0)
    of_etcdctl = cluster.environment(ETCDCTL_CACERT=own[1], ETCDCTL_CERT=own[3], ETCDCTL_KEY=own[5])
    expect("so_are_its_variables", [TENURE, "status", "--endpoints", f"https://{at[1]}"], 0,
           env=of_etcdctl)
    expect("they_do_not_turn_tls_on", [TENURE, "status", *at], 1, err="write https://",
           env=of_etcdctl)
    expect("two_dashes_end_the_options", [TENURE, "put", *at, *own, "--", "--json", "-v"], 0)
    expect("so_a_key_may_begin_with_them", [TENURE, "get", *at, *own, "--", "--json"], 0, out="-v")
    expect("and_so_can_a_lock", [TENURE, "lock", *at, *own, "--", "-x", "--", "echo", "--", "ran"],
           0, out="-- ran")
    expect("the_store_is_measured_over_tls",
           [TENURE, "bench", "watch", "--clients", "3", "--count", "50", *at, *own], 0,
           out="a second, with 3 clients")
    expect("an_authority_that_does_not_vouch_is_named",
           [TENURE, "status", *at, "--ca", f"{folder}/stranger.pem", *own[2:]], 1,
           err="certificate")
    expect("a_client_without_certificate_is_told_what_to_give",
           [TENURE, "status", *at, *own[:2]], 1, err="give --cert and --key")
    expect("a_plain_client_is_told_to_use_tls", [TENURE, "status", *at], 1, err="write https://")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "node.pem", folder / "node.key")
    secure = FakeServer(lambda *_: iter([]), tls=tls)
    named = secure.endpoint.replace("127.0.0.1", "localhost")
    expect("a_host_that_is_not_in_the_certificate_is_told_so",
           [TENURE, "status", "--endpoints", named, *own], 1, err="certificate for another host")
    secure.stop()
    plain = FakeServer(lambda *_: iter([]))
    expect("a_server_without_tls_is_told_so",
           [TENURE, "status", "--endpoints", f"https://{plain.endpoint}", *own], 1,
           err="leave out https://")
    plain.stop()
    expect("a_file_that_is_none_is_named",
           [TENURE, "status", *at, "--ca", f"{folder}/missing.pem"], 1, err="missing.pem")
    expect("a_member_names_the_file_it_cannot_use",
           [TENURED, "--listen-client", "127.0.0.1:0", "--diskless", files[0],
            f"--client-cert={folder}/missing.pem", files[2]], 1, err="missing.pem")
    member.terminate()
    member.wait(cluster.PATIENCE)


def make_run():
    """The script ends by the clock. A slow machine needs the longer run to show a second owner."""
    for seconds in ("9", "60"):
        variables = cluster.environment(DURATION=seconds, BIN=str(cluster.BUILD / "bin"))
        status, out, err = run(["tools/run.sh"], 120, cwd=cluster.SOURCE, env=variables)
        owners = [line for line in out.splitlines() if " owns demo, token" in line]
        has_moved = "kill -9" in out and len({line.split()[2] for line in owners}) >= 2
        if has_moved or status != 0:
            break
    # The view names an owner again after that member has answered late.
    shown = [(line.split()[2], int(line.split("token ")[1].split(",")[0])) for line in owners]
    tokens = [token for (_, token), _ in itertools.groupby(shown)]
    suite.check("run_shows_an_owner_a_kill_and_the_next_owner",
                status == 0 and has_moved, f"status {status}\n{out}{err}")
    suite.check("and_its_tokens_rise", tokens == sorted(set(tokens)), tokens)
    suite.check("run_names_the_status_page", "status page: http://127.0.0.1:" in out, out)


def main():
    helps_and_versions()
    wrong_usage()
    unknown_variables()
    root_password()
    configuration()
    refusals_of_a_member()
    one = cluster.Cluster(1, scratch=tempfile.mkdtemp(prefix="one-", dir=SCRATCH))
    one.start_all().wait_ready()
    looking(one)
    alone_among_three()
    hand_over_and_leave()
    secure_clients()
    make_run()


cluster.play(main, suite, SCRATCH)
