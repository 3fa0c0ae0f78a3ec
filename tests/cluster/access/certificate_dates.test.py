#!/usr/bin/env python3
"""A certificate that is out of date is reported with its owner and its date, by both sides."""
import pathlib
import re
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURE, Cluster, play, run, stop_all, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="certificate-dates-"))
GOOD, OLD, EARLY = ("2020", "2099"), ("2020", "2021"), ("2098", "2099")
EXPIRED = "certificate has expired on 2021-01-02 03:04:05 UTC"
NOT_YET = "certificate is not valid yet, only from 2098-01-02 03:04:05 UTC"
suite = tap.Suite()


def openssl(words):
    status, _, error = run(["openssl", *words.split()], cwd=SCRATCH)
    assert status == 0, error


def issue(name, authority, years, end=None):
    """Issues a certificate, or a CA's if `authority` is None. Uses `openssl ca`, the only command
    that accepts past dates in all versions."""
    extension = "subjectAltName=IP:127.0.0.1" if authority else "basicConstraints=CA:true"
    openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} "
            f"-addext {extension} -keyout {name}.key -out {name}.csr")
    signer = f"-cert {authority}.pem" if authority else "-selfsign"
    openssl(f"ca -config ca.cnf -batch -notext {signer} -keyfile {authority or name}.key "
            f"-in {name}.csr -out {name}.pem -startdate {years[0]}0102030405Z "
            f"-enddate {end or years[1] + '0102030405Z'}")


def flags(prefix, authority, name):
    return [f"--{prefix}ca", f"{SCRATCH}/{authority}.pem", f"--{prefix}cert",
            f"{SCRATCH}/{name}.pem", f"--{prefix}key", f"{SCRATCH}/{name}.key"]


def check_log(name, members, index, pattern):
    suite.check(name, wait_for(lambda: re.search(f" warning .*{pattern}", members.log(index))),
                members.log(index))


def client_port(name, authority, server, client, printed, logged):
    members = Cluster(1, scratch=tempfile.mkdtemp(dir=SCRATCH))
    members.start(0, *flags("client-", authority, server))
    wait_for(lambda: "clients at" in members.log(0))
    _, out, error = run([TENURE, "status", "--endpoints", members.endpoint(0),
                         *flags("", authority, client)])
    suite.check(f"the_tool_names_{name}", printed in out + error, out + error)
    check_log(f"the_client_port_names_{name}", members, 0, rf"client \S+: TLS: {logged}")
    if server != "good":
        check_log(f"the_start_names_{name}", members, 0, f"TLS for clients: {logged}")
    stop_all()


def peer_port(name, certificates):
    """The second member dials the first."""
    members = Cluster(2, scratch=tempfile.mkdtemp(dir=SCRATCH), flags=["--bootstrap"])
    for index, certificate in enumerate(certificates):
        members.start(index, *flags("peer-", "ca", certificate))
    old = certificates.index("old")
    check_log(f"{name}_names_its_own_certificate", members, old, f": TLS: this member's {EXPIRED}")
    check_log(f"the_peer_of_{name}_names_it_too", members, 1 - old,
              f"the peer's {EXPIRED}.* issued to old")
    stop_all()


def a_running_member_warns():
    """Both certificates have more than 30 days left when they are made."""
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 30 * 86400 + 3))
    issue("ending_ca", None, GOOD, end)
    issue("ending", "ending_ca", GOOD, end)
    members = Cluster(1, scratch=tempfile.mkdtemp(dir=SCRATCH))
    members.start(0, *flags("client-", "ending_ca", "ending"))
    check_log("a_running_member_warns_of_its_certificate", members, 0,
              r"certificate \S+/ending.pem expires in 29 days")
    check_log("and_of_that_of_its_ca", members, 0,
              r"CA certificate of ending_ca in \S+/ending_ca.pem expires in 29 days")
    stop_all()


def main():
    (SCRATCH / "index").touch()
    (SCRATCH / "ca.cnf").write_text(
        "[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\nnew_certs_dir=.\n"
        "rand_serial=yes\ncopy_extensions=copy\npolicy=any\n[any]\ncommonName=supplied\n")
    for name, authority, years in (("ca", None, GOOD), ("good", "ca", GOOD), ("old", "ca", OLD),
                                   ("early", "ca", EARLY), ("old_ca", None, OLD),
                                   ("orphan", "old_ca", GOOD)):
        issue(name, authority, years)
    client_port("an_expired_server", "ca", "old", "good",
                f"the server's {EXPIRED}", f"this member's {EXPIRED}")
    client_port("an_expired_client", "ca", "good", "old",
                f"this client's {EXPIRED}", f"the client's {EXPIRED}")
    client_port("a_server_that_is_not_valid_yet", "ca", "early", "good",
                f"the server's {NOT_YET}", f"this member's {NOT_YET}")
    client_port("a_client_that_is_not_valid_yet", "ca", "good", "early",
                f"this client's {NOT_YET}", f"the client's {NOT_YET}")
    client_port("an_expired_ca", "old_ca", "orphan", "orphan",
                f"the server's CA {EXPIRED}", f"this member's CA {EXPIRED}")
    peer_port("a_dialled_member", ["old", "good"])
    peer_port("a_dialling_member", ["good", "old"])
    a_running_member_warns()


play(main, suite, SCRATCH)
