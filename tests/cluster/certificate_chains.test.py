#!/usr/bin/env python3
"""Certificates with one subject and no key identifiers: signatures decide their chain."""
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "house")]
import tap  # noqa: E402
from cluster import TENURE, Cluster, play, run, wait_for  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="certificate-chains-"))
LEAF = "subjectAltName=IP:127.0.0.1\nbasicConstraints=CA:false"
CA = "basicConstraints=CA:true"
suite = tap.Suite()


def openssl(words):
    status, _, error = run(["openssl", *words.split()], cwd=SCRATCH)
    assert status == 0, error


def issue(name, signer, extensions, subject="etcd"):
    (SCRATCH / "extensions").write_text(
        f"{extensions}\nsubjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n")
    openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={subject} "
            f"-keyout {name}.key -out {name}.csr")
    by = f"-CA {signer}.pem -CAkey {signer}.key" if signer else f"-key {name}.key"
    openssl(f"x509 -req -in {name}.csr {by} -days 99 -extfile extensions -out {name}.pem")


def join(name, *parts):
    (SCRATCH / f"{name}.pem").write_text("".join((SCRATCH / f"{part}.pem").read_text()
                                                 for part in parts))


def flags(prefix, name):
    return [f"--{prefix}ca", f"{SCRATCH}/trusted.pem", f"--{prefix}cert", f"{SCRATCH}/{name}.pem",
            f"--{prefix}key", f"{SCRATCH}/{name}.key"]


def main():
    for name in ("first", "second", "stranger"):
        issue(name, None, CA)
    join("trusted", "first", "second")
    issue("middle", "second", CA)
    issue("plain", "first", LEAF)
    for name, signer, subject in (("of_the_second_ca", "second", "etcd"),
                                  ("of_the_second_ca_with_another_name", "second", "other"),
                                  ("of_an_intermediate_ca", "middle", "etcd"),
                                  ("self_signed", None, "etcd"),
                                  ("of_an_unknown_ca", "stranger", "etcd"),
                                  ("signed_by_a_leaf", "plain", "etcd")):
        issue(name, signer, LEAF, subject)
    issue("only_for_servers", "first", f"{LEAF}\nextendedKeyUsage=serverAuth")
    for name, signer in (("of_an_intermediate_ca", "middle"), ("of_an_unknown_ca", "stranger"),
                         ("signed_by_a_leaf", "plain")):
        join(name, name, signer)
    members = Cluster(1, scratch=SCRATCH)
    members.start(0, *flags("client-", "plain"))

    def is_served(name):
        return run([TENURE, "status", "--endpoints", members.endpoint(0), *flags("", name)])[0] == 0
    suite.check("a_certificate_may_have_the_subject_of_its_ca",
                wait_for(lambda: is_served("plain")), members.log(0))
    for name in ("of_the_second_ca", "of_the_second_ca_with_another_name", "of_an_intermediate_ca"):
        suite.check(f"a_certificate_{name}_is_accepted", is_served(name), members.log(0))
    for name in ("self_signed", "of_an_unknown_ca", "signed_by_a_leaf", "only_for_servers"):
        suite.check(f"a_certificate_{name}_is_refused", not is_served(name), members.log(0))


play(main, suite, SCRATCH)
