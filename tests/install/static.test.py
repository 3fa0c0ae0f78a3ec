#!/usr/bin/env python3
"""The static programs run in a folder that holds only themselves, /etc/hosts and /etc/resolv.conf.

Two members find each other there by host names, and grant a lock. One name is in /etc/hosts. A name
server of this test has the other one, in a network namespace of its own.
"""
# build: plain
import os
import pathlib
import shutil
import socket
import sys
import tempfile
import threading

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "house"), str(TESTS / "cluster/support")]
import cluster  # noqa: E402
import tap  # noqa: E402

INSIDE = ["unshare", "--user", "--map-root-user", "--net"]
suite = tap.Suite()
unanswered = []  # the queries for the IPv4 address of silent.example


def serve_names(server):
    """Answers that two.example has the address 127.0.0.2, and that there is no other name.
    A query for silent.example gets no answer."""
    while True:
        query, client = server.recvfrom(512)
        question = query[12:query.index(b"\0", 12) + 5]
        if question.lower().startswith(b"\6silent\7example\0"):
            unanswered.extend([query] * (question[-4:-2] == b"\0\1"))
            continue
        is_known = question[:-4].lower() == b"\3two\7example\0"
        has_answer = is_known and question[-4:-2] == b"\0\1"  # of type A
        flags = b"\x81\x80" if is_known else b"\x81\x83"
        answer = bytes.fromhex("c00c 0001 0001 0000003c 0004 7f000002") if has_answer else b""
        server.sendto(query[:2] + flags + bytes([0, 1, 0, has_answer, 0, 0, 0, 0]) + question +
                      answer, client)


def main(root):
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=serve_names, args=(server,), daemon=True).start()
    (root / "etc").mkdir()
    (root / "etc/hosts").write_text("127.0.0.1 one.example\n")
    (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\nsearch example\n")
    for name in ("tenured", "tenure"):
        shutil.copy(cluster.BUILD / "static" / name, root)
    chroot = [shutil.which("chroot", path=os.defpath + ":/usr/sbin"), str(root)]
    for name in ("one", "two"):
        cluster.start([*chroot, "/tenured", "--name", name, "--data-dir", f"/{name}", "--lease",
                       "300ms", "--insecure", "--listen-client", f"{name}.example:2379",
                       "--peers", "one=one.example:2380,two=two.example:2380"])

    status, out, err = cluster.run([cluster.TENURE, "lock", "--wait", "30s", "x", "--", "sh", "-c",
                                    "echo $TENURE_LOCK_TOKEN"], seconds=60)
    suite.check("two_members_find_each_other_by_name_and_grant_a_lock",
                status == 0 and int(out) > 0, err)

    def reaches(name, host, complaint=""):
        status, out, err = cluster.run([*chroot, "/tenure", "status", "--endpoints",
                                        f"{host}:2379"])
        suite.check(name, (status == 0) == (not complaint) and complaint in out + err, out + err)

    reaches("the_file_of_hosts_is_read", "one.example")
    reaches("a_name_server_is_asked", "two.example")
    reaches("domains_are_searched", "two")
    reaches("digits_are_an_address", "127.0.0.2")
    reaches("an_unknown_name_is_reported", "three.example", "not known")
    status, out, err = cluster.run([*chroot, "/tenure", "status", "--timeout", "100s",
                                    "--endpoints", "silent.example:2379"], seconds=120)
    suite.check("a_silent_name_server_is_asked_twice", status != 0 and len(unanswered) == 2,
                f"{len(unanswered)} times: {out}{err}")
    (root / "etc/nsswitch.conf").write_text("hosts: resolve\n")
    reaches("no_module_of_the_machine_is_needed", "two.example")


if sys.argv[1:] == ["inside"]:
    cluster.loopback_up()
    scratch = pathlib.Path(tempfile.mkdtemp(prefix="static-"))
    cluster.play(lambda: main(scratch), suite, scratch)
built, said, complained = cluster.run(["cmake", "--build", str(cluster.BUILD), "--target",
                                       "standalone_tenured", "standalone_tenure"], seconds=300)
if built != 0:
    suite.check("the_programs_link_statically", False, said + complained)
elif cluster.run([*INSIDE, "true"])[0] != 0:
    suite.skip("the static programs in a folder of their own", "no namespaces here")
else:
    os.execvp(INSIDE[0], [*INSIDE, sys.executable, __file__, "inside"])
sys.exit(suite.finish())
