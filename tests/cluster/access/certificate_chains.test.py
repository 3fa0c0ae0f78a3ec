#!/usr/bin/env python3
"""Names and signatures decide a certificate's chain, whatever its key identifiers are."""
import pathlib
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import PATIENCE, TENURE, Cluster, play, run, wait_for  # noqa: E402
from python_uses import failure_of, tenure  # noqa: E402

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


def copy(name, original, signer, extensions, first_day, last_day):
    """Certifies the key of `original` again, for these days from today."""
    (SCRATCH / "index").write_text("")
    (SCRATCH / "ca.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\npolicy=any\n"
                                     "serial=serial\ndefault_md=sha256\n"
                                     "[any]\ncommonName=supplied\n")
    (SCRATCH / "extensions").write_text(
        f"{extensions}\nsubjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n")
    begin, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400))
                  for day in (first_day, last_day))
    by = f"-cert {signer}.pem -keyfile {signer}.key" if signer else (
        f"-selfsign -keyfile {original}.key")
    openssl(f"ca -batch -notext -config ca.conf -rand_serial -outdir . -in {original}.csr {by} "
            f"-startdate {begin} -enddate {end} -extfile extensions -out {name}.pem")


def renewed_cas(members, is_served):
    """The member's own certificate is of the CA `first`. The others are renewed."""
    issue("named", "second", CA, "named")
    issue("of_named", "named", LEAF, "other")
    join("of_named", "of_named", "named")
    for original, signer in (("second", None), ("middle", "second"), ("named", "second")):
        for age, days in (("expired", (-9, -1)), ("future", (1, 200)), ("expiring", (-9, 5))):
            copy(f"{age}_{original}", original, signer, CA, *days)

    def trust(*names):
        members.members[0].terminate()
        members.members[0].wait(30)
        since = len(members.log(0))
        join("trusted", "first", *names)
        members.start(0, *flags("client-", "plain"))
        assert wait_for(lambda: is_served("plain")), members.log(0)
        return members.log(0)[since:]

    clients = ("of_the_second_ca", "of_the_second_ca_with_another_name", "of_an_intermediate_ca",
               "of_named")
    for age in ("expired", "future"):
        for title, names in (("before", (f"{age}_second", "second")),
                             ("after", ("second", f"{age}_second")),
                             ("of_an_intermediate", (f"{age}_middle", f"{age}_named", "second"))):
            trust(*names)
            refused = [name for name in clients if not is_served(name)]
            suite.check(f"the_{age}_copy_{title}_does_no_harm", not refused, refused)
        trust(f"{age}_second")
        served = [name for name in clients if is_served(name)]
        suite.check(f"the_{age}_ca_alone_is_refused", not served, served)
    suite.check("an_expiring_ca_is_reported", "expires in" in trust("expiring_second"))
    suite.check("a_renewed_ca_is_not_reported",
                "expires in" not in trust("expiring_second", "second"))


def issue_with_ids(name, signer, extensions, key=None):
    """With `key`, it renews that certificate: the subject and the key stay."""
    (SCRATCH / "extensions").write_text(f"{extensions}\n")
    if key:
        (SCRATCH / f"{name}.key").write_text((SCRATCH / f"{key}.key").read_text())
    else:
        openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
                f"-subj /CN={name.split('-')[0]} -keyout {name}.key -out {name}.csr")
    by = f"-CA {signer}.pem -CAkey {signer}.key" if signer else f"-key {name}.key"
    openssl(f"x509 -req -in {key or name}.csr {by} -days 99 -extfile extensions -out {name}.pem")


def key_identifiers():
    """Each member's certificate is verified by the other member, by the tool, and as a client's."""
    names_serial = "authorityKeyIdentifier=keyid,issuer:always"
    for name, signer, key_id, key in (
            ("root", None, "01", None), ("root-new_serial", None, "01", "root"),
            ("root-new_id", None, "02", "root"), ("root-new_key", None, "01", None),
            ("branch", "root", "03", None), ("branch-new_serial", "root", "03", "branch")):
        issue_with_ids(name, signer, f"{CA}\nsubjectKeyIdentifier={key_id}\n{names_serial}", key)
    for name, signer in (("n1", "root"), ("n2", "branch"), ("n3", "root-new_key")):
        issue_with_ids(name, signer, f"{LEAF}\n{names_serial}")
    join("n2", "n2", "branch-new_serial")
    for title, cas in (("serial_number", ["root-new_serial"]), ("key_identifier", ["root-new_id"]),
                       ("key_beside_the_former_one", ["root-new_key", "root"])):
        join("trusted", *cas)
        members = Cluster(2, scratch=pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)))
        processes = [members.start(i, *flags("client-", name), *flags("peer-", name))
                     for i, name in enumerate(("n1", "n2"))]

        def puts(at, name, members=members):
            return run([TENURE, "put", "k", "v", "--endpoints", members.endpoint(at),
                        *flags("", name)])[0] == 0
        suite.check(f"a_ca_with_a_new_{title}_counts_at_both_ports_and_in_the_tool",
                    wait_for(lambda: puts(0, "n2")) and wait_for(lambda: puts(1, "n1")),
                    members.log(0) + members.log(1))
        suite.check(f"with_a_new_{title}_only_the_signature_tells_the_namesake_apart",
                    puts(0, "n3") == ("root-new_key" in cas))
        for process in processes:
            process.terminate()


def python_client():
    """Python's ssl module builds the chain. It follows the serial number in a certificate."""
    issue_with_ids("n4", "branch", f"{LEAF}\nauthorityKeyIdentifier=none")
    join("trusted", "root", "branch")
    members = Cluster(2, scratch=pathlib.Path(tempfile.mkdtemp(dir=SCRATCH)))
    for index, name in enumerate(("n1", "n4")):
        members.start(index, *flags("client-", name))

    def locks(at, *cas):
        join("of_python", *cas)
        client = tenure.Client(members.endpoint(at), ca=f"{SCRATCH}/of_python.pem",
                               certificate=f"{SCRATCH}/n1.pem", key=f"{SCRATCH}/n1.key")
        lock = client.lock("a", wait=PATIENCE)
        failure = failure_of(lock.acquire)
        lock.release()
        return failure is None
    assert wait_for(lambda: all(run([TENURE, "put", "k", "v", "--endpoints", members.endpoint(at),
                                     *flags("", "n1")])[0] == 0 for at in (0, 1)))
    suite.check("python_trusts_an_intermediate_ca", locks(1, "branch"))
    suite.check("python_trusts_a_renewed_ca", locks(1, "branch-new_serial"))
    suite.check("python_finds_the_named_ca_beside_its_renewal", locks(0, "root-new_serial", "root"))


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
    renewed_cas(members, is_served)
    key_identifiers()
    python_client()


play(main, suite, SCRATCH)
