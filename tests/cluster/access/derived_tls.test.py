#!/usr/bin/env python3
"""--derived-tls: the certificates, who is refused and with which advice, clocks, and options."""
# needs: tests/wall_clock.so
import os
import pathlib
import re
import socket
import ssl
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import BUILD, PATIENCE, TENURE, TENURED, certify, environment  # noqa: E402
from cluster import free_ports, play, run, stop_all, wait_for  # noqa: E402
from derived import Key, connects, context, put, request  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="derived-tls-"))
OURS, OTHER = Key(SCRATCH / "ours", bytes(range(32)).hex()), Key(SCRATCH / "other", "5c" * 32)
# Never change these: certificates that clients have would stop working.
SUBJECTS = ["tenure members CA a64ecb250e05dc8c", "tenure clients CA 5306bba1aec87538"]
KEY = f"--cluster-key-file={OURS.file}"
REQUIRE = [KEY, "--derived-tls=require"]
PEER_FILES = ["--peer-ca=ca.pem", "--peer-cert=node.pem", "--peer-key=node.key"]
SERVER_FILES = ["--client-cert=node.pem", "--client-key=node.key"]
ROOT = context(OURS.root, OURS.ca)
# It has a server's names and no limit of usage, so only its CA makes it a client's.
CLIENT = OURS.issue("a", "clients", "-addext subjectAltName=IP:127.0.0.1")
DAY = 86400
suite = tap.Suite()


class Member(cluster.Member):
    def __init__(self, name, *flags, days=0):
        super().__init__(SCRATCH, name, *flags)
        self.join = f"--join=127.0.0.1:{self.peer}"
        if not any(flag.startswith("--join") for flag in flags):
            status, _, error = run([TENURE, "init", f"--name={name}", f"--data-dir={name}.tenure"],
                                   cwd=SCRATCH)
            assert status == 0, error
        self.start(days)

    def start(self, days):
        self.set_clock(days)
        variables = environment(
            LD_PRELOAD=str(BUILD / "tests" / "wall_clock.so"), WALL_CLOCK_FILE=f"{self.name}.clock",
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
        self.launch([TENURED, f"--name={self.name}", f"--listen-peer=127.0.0.1:{self.peer}",
                     f"--listen-client={self.endpoint}", "--lease=1s", *self.flags],
                    cwd=SCRATCH, env=variables)

    def set_clock(self, days):
        (SCRATCH / "clock").write_text(str(days * DAY))
        (SCRATCH / "clock").rename(SCRATCH / f"{self.name}.clock")

    def tool(self, command, *words, typed=""):
        return run([TENURE, command, f"--endpoints=https://127.0.0.1:{self.port}", "--timeout=25s",
                    *words], PATIENCE, typed, cwd=SCRATCH)

    def logs(self, text):
        return wait_for(lambda: text in self.log())

    def certificate(self, host="127.0.0.1"):
        with socket.create_connection(("127.0.0.1", self.port), PATIENCE) as plain:
            with undated().wrap_socket(plain, server_hostname=host) as tls:
                return tls.getpeercert()

    def is_valid_around(self, days):
        shown = self.certificate()
        begin, end = (ssl.cert_time_to_seconds(shown[field]) for field in ("notBefore", "notAfter"))
        return end - begin == 90 * DAY and begin + DAY < time.time() + days * DAY < end - 31 * DAY


def undated():
    tls = context(OURS.root, OURS.ca)
    tls.verify_flags |= 0x200000  # X509_V_FLAG_NO_CHECK_TIME
    return tls


def refusals(a):
    member = OURS.issue("member", "members")
    for title, port, tls, advice in (
            ("no_certificate", a.port, context(None, OURS.ca), "has no certificate of this"),
            ("another_key", a.port, context(OTHER.root, OURS.ca), "root is from another cluster"),
            ("another_ca", a.port, context(own_client(), OURS.ca), "client is not derived"),
            ("a_member_as_client", a.port, context(member, OURS.ca), "member is a member's"),
            ("a_wrong_ca_file", a.port, context(OURS.root, OTHER.ca), "does not trust"),
            ("plain_http", a.port, None, "connects without TLS"),
            ("a_client_as_member", a.peer, context(CLIENT, OURS.ca), "a is a client's"),
            ("nobody_as_member", a.peer, context(None, OURS.ca), "has no member's certificate")):
        suite.check(f"{title}_is_refused_with_advice", not put(port, tls) and a.logs(advice),
                    a.log())
    status, text = request(a.port, None, "/health")
    suite.check("plain_http_gets_an_answer", status == 400 and "https://" in text, text)
    try:
        shown = a.certificate("unknown.example")
    except ssl.SSLCertVerificationError:
        shown = None
    suite.check("a_missing_name_leads_to_the_option", not shown and a.logs("--cert-names"), a.log())
    for name, flags, advice in (
            ("other_key", [f"--cluster-key-file={OTHER.file}", REQUIRE[1]],
             "another cluster key. Copy one key file to all members, or follow "
             "docs/guides/certificates.md"),
            ("no_tls", [KEY], "it requires TLS")):
        node = Member(name, a.join, *flags)
        suite.check(f"a_node_with_{name}_is_told_why", node.logs(advice), node.log())
        node.process.kill()


def own_client():
    return SCRATCH / "client.pem", SCRATCH / "client.key"


def clocks(a, b):
    for days in (-1, 1, 80, 3653, -3000, 0):
        former = a.certificate()["serialNumber"]
        a.set_clock(days)
        suite.check(f"the_certificate_is_renewed_for_day_{days}", wait_for(
            lambda: a.certificate()["serialNumber"] != former and a.is_valid_around(days)) and
            put(a.port, ROOT if abs(days) <= 1 else undated()), a.log())
    assert b.stop() == 0, b.log()
    b.start(days=366)
    suite.check("a_member_that_starts_a_year_later_connects",
                connects(b.port, undated(), 3) and b.is_valid_around(366), b.log())
    left = re.findall(r"^tenure_certificate_expiry_seconds\S* (\S+)",
                      request(b.port, undated(), "/metrics")[1], re.MULTILINE)
    suite.check("nothing_warns_of_expiry", len(left) == 2 and min(map(int, left)) > 80 * DAY and
                not re.search("TLS.*(expire|not valid yet)", a.log() + b.log()),
                f"{left} {a.log()} {b.log()}")


def a_new_cluster():
    plain, secure = free_ports(2)
    a = Member("a", *REQUIRE, "--cert-names=db.example,*.db.example,2001:db8::1",
               f"--listen-metrics-urls=http://127.0.0.1:{plain},https://127.0.0.1:{secure}")
    assert connects(a.port, ROOT, 1), a.log()
    suite.check("the_cas_are_those_of_the_test_vector",
                OURS.subjects == SUBJECTS and put(a.port, ROOT), OURS.subjects)
    suite.check("the_certificate_has_all_names", all(a.certificate(host) for host in (
        "localhost", "::1", "db.example", "x.db.example", "2001:db8::1")))
    statuses = [request(port, tls, "/metrics")[0] for port, tls in (
        (plain, None), (secure, ROOT), (secure, None), (secure, context(None, OURS.ca)))]
    suite.check("metrics_follow_their_scheme", statuses == [200, 200, 400, 0], statuses)
    b = Member("b", *REQUIRE, a.join, days=1)
    assert connects(b.port, ROOT, 2), b.log()
    (SCRATCH / "empty").touch()
    w = Member("w", *REQUIRE, a.join, "--witness", "--second-key-file=empty", "--cert-names=w",
               days=-1)
    suite.check("a_member_and_a_witness_join", connects(b.port, ROOT, 3), w.log())
    text = request(a.port, ROOT, "/v3/cluster/member/list", {"linearizable": True})[1]
    suite.check("all_urls_have_https",
                f"https://127.0.0.1:{b.port}" in text and "http://" not in text, text)
    refusals(a)
    clocks(a, b)
    stop_all()


def a_password_counts_before_a_certificate(member):
    """ann may write /ann/. KEY gives the certificate of root."""
    def check(name, options, status, text, *lines):
        said = [member.tool(line.split()[0], *options, *line.split()[1:]) for line in lines]
        suite.check(name, all(seen[0] == status and text in seen[2] for seen in said), said)

    assert member.tool("cert", "app", "--write=/app/", KEY)[0] == 0
    ca, ann = f"--ca={OURS.ca}", "--user=ann:secret"
    (SCRATCH / "password").write_text("secret")
    check("a_lock_has_the_rights_of_the_user",
          [ca, "--cert=app/client.pem", "--key=app/client.key", "--user=ann",
           "--password-file=password"], 0, "", "lock /ann/l --wait 25s --ttl 60s -- true")
    changes = ("lock /b -- true", "unlock --force /b", "leader drop",
               "members remove optional", "compare")
    check("and_not_those_of_the_certificate", [KEY, ann], 1, 'user "ann" lacks', *changes)
    check("a_certificate_hides_no_wrong_password", [KEY, "--user=ann:wrong"], 1,
          "invalid user ID or password", *changes)
    check("a_view_needs_no_login", [KEY, "--user=ann:wrong"], 0, "", "members")
    check("a_client_with_neither_is_advised", [ca], 1, "--user NAME", "lock /b -- true")


def passwords_instead_of_certificates():
    def tool(*words, typed=""):
        return member.tool(*words, typed=typed)[0]

    def is_closed():
        return all(request(member.port, anonymous, path, body)[0] == 401 for path, body in (
            ("/v3/kv/put", {"key": "YQ=="}), ("/v3/auth/user/add", {"name": "x", "password": "x"}),
            ("/v1/members", None)))

    member = Member("optional", *REQUIRE, "--client-cert-optional")
    anonymous, ca = context(None, OURS.ca), f"--ca={OURS.ca}"
    assert connects(member.port, ROOT, 1), member.log()
    suite.check("no_certificate_gives_no_rights_before_the_first_user", is_closed())
    said = member.tool("lock", "early", KEY, "--user=ann:x", "--wait", "25s", "--", "true")
    suite.check("a_user_does_no_harm_while_authentication_is_off", said[0] == 0, said)
    assert tool("user", "add", "ann", "--password-file=-", KEY, typed="secret\n") == 0
    assert tool("cert", "ann", "--write=/ann/", "--secret=ann", KEY) == 0
    suite.check("nor_after_it", is_closed())
    passes = [tool("put", key, "1", ca, f"--user={user}") == 0 for key, user in (
        ("/ann/a", "ann:secret"), ("/b", "ann:secret"), ("/ann/a", "ann:wrong"), ("/b", "root:"))]
    suite.check("a_password_gives_its_users_rights", passes == [True, False, False, False], passes)
    suite.check("a_foreign_certificate_is_still_refused",
                request(member.port, context(OTHER.root, OURS.ca), "/livez")[0] == 0)
    a_password_counts_before_a_certificate(member)
    witness = Member("optional-witness", *member.flags, member.join, "--witness")
    assert wait_for(lambda: request(witness.port, ROOT, "/livez")[0] == 200), witness.log()
    suite.check("a_witness_still_demands_a_certificate",
                request(witness.port, anonymous, "/livez")[0] == 0)
    stop_all()


def a_client_is_no_server():
    files = [f"--client-cert={CLIENT[0]}", f"--client-key={CLIENT[1]}"]
    server = Member("server", *files)
    suite.check("a_client_refuses_a_clients_certificate", wait_for(
        lambda: "CERTIFICATE_VERIFY_FAILED" in request(server.port, ROOT, "/health")[1]))
    node = Member("dials", *REQUIRE, f"--join=127.0.0.1:{server.port}")
    suite.check("a_member_refuses_it_too", node.logs("a is a client's"), node.log())
    stop_all()


def a_stage_opens_nothing(stage):
    member = Member(stage, KEY, f"--derived-tls={stage}", *PEER_FILES, *SERVER_FILES,
                    "--require-login")
    cas = OURS.ca, SCRATCH / "ca.pem"
    suite.check(f"{stage}_root_logs_in_without_a_client_ca",
                connects(member.port, context(OURS.root, *cas), 1), member.log())
    for path, body in (("user/add", {"name": "root", "password": "word"}),
                       ("user/grant", {"user": "root", "role": "root"}), ("enable", {}),
                       ("user/add", {"name": "unchecked", "password": "word"})):
        answer = request(member.port, context(OURS.root, *cas), f"/v3/auth/{path}", body)
        assert answer[0] == 200, answer
    unchecked = context(OTHER.issue("unchecked", "members"), *cas)
    answers = [request(member.port, tls, "/v1/members") for tls in (unchecked, context(None, *cas))]
    suite.check(f"{stage}_an_unchecked_certificate_counts_as_none",
                answers[0] == answers[1] and answers[0][0] == 401, answers)
    for title, identity, protocol, refusal in (
            ("derived_client", CLIENT, "tenure-derived", "a is a client's"),
            ("derived_client_in_the_former_way", CLIENT, "h2", "is refused: unable to get"),
            ("own_certificate_as_derived", own_client(), "tenure-derived", "is not derived")):
        tls = context(identity, *cas)
        tls.set_alpn_protocols([protocol])
        suite.check(f"{stage}_the_peer_port_refuses_{title}",
                    not put(member.peer, tls) and member.logs(refusal), member.log())
    stop_all()


def wrong_options():
    (SCRATCH / "phrase").touch(0o600)
    (SCRATCH / "phrase").write_text("g" * 64)
    for title, flags, advice in (
            ("no_key", REQUIRE[1:], "needs --cluster-key-file"),
            ("no_key_for_a_move", ["--derived-tls=allow"], "it needs a key"),
            ("passphrase", ["--cluster-key-file=phrase", REQUIRE[1]], "64 hexadecimal"),
            ("second_passphrase", [*REQUIRE, "--second-key-file=phrase"], "64 hexadecimal"),
            ("missing_second_key", [*REQUIRE, "--second-key-file=missing"], "No such file"),
            ("second_key_alone", [KEY, f"--second-key-file={OTHER.file}"], "it is off"),
            ("names_alone", ["--cert-names=a"], "it is off"),
            ("passwords_in_a_move", [KEY, "--derived-tls=prefer", "--client-cert-optional"],
             "needs the stage require"),
            ("name_with_port", [*REQUIRE, "--cert-names=a,b:1"], '"b:1" is no DNS name'),
            ("peer_files", [*REQUIRE, *PEER_FILES], "no other certificates"),
            ("client_files", [*REQUIRE, *SERVER_FILES], "no other certificates"),
            ("insecure", [*REQUIRE, "--insecure"], "Remove --insecure"),
            ("plain_address", [*REQUIRE, "--listen-peer=http://127.0.0.1:0,https://127.0.0.2:0"],
             "no connection without TLS"),
            ("plain_url", [*REQUIRE, "--advertise-client=http://127.0.0.1:1"], "write https://"),
            ("rsa_suites", [*REQUIRE, "--tls-max-version=TLS1.2",
                            "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"], "ECDSA")):
        status, _, error = run([TENURED, "--listen-client=127.0.0.1:0", *flags], cwd=SCRATCH)
        suite.check(f"the_start_refuses_{title}", status > 0 and advice in error, error)


def main():
    assert certify(SCRATCH)
    wrong_options()
    a_client_is_no_server()
    a_new_cluster()
    passwords_instead_of_certificates()
    a_stage_opens_nothing("allow")
    a_stage_opens_nothing("prefer")


play(main, suite, SCRATCH)
