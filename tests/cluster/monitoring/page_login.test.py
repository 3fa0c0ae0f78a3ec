#!/usr/bin/env python3
"""The status page of a member with --require-login: by password, and by certificate."""
# packages: browser
import contextlib
import json
import pathlib
import select
import socket
import socketserver
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import browser  # noqa: E402
import cluster  # noqa: E402
import logins  # noqa: E402
import tap  # noqa: E402
from console import Console  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="page-login-"))
suite = tap.Suite()


def start_tunnel(port, certificate):
    """A plain port that leads to a member's port with TLS, so the browser needs no key store."""
    context = logins.tls_context(certificate)

    class Tunnel(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), context.wrap_socket(
                    socket.create_connection(("127.0.0.1", port)),
                    server_hostname="127.0.0.1") as member:
                data = self.request.recv(1 << 16)
                member.sendall(data)
                while data:
                    ready = select.select([self.request, member], [], [])[0][0]
                    data = ready.recv(1 << 16)
                    (member if ready is self.request else self.request).sendall(data)

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_address[1]}/"


def visit(window, port, root):
    def check(name, holds):
        suite.check(f"the_page_{name}", holds, "" if holds else window.text("body"))

    def shows_only_the_form():
        return (window.shows("#verdict", "needs a login") and window.shows("#login", "Log in")
                and "n1" not in window.value("$('main').textContent"))

    def log_in(user):
        def submit():
            window.value(f"void ($('name').value = '{user}', $('password').value = "
                         f"'{logins.PASSWORD}', $('login').requestSubmit())")
            return cluster.wait_for(lambda: window.value("session.token !== ''"), 5)
        cluster.wait_for(submit)

    window.open(start_tunnel(port, SCRATCH / "client"))  # no user has this name
    check("shows_only_the_form_without_a_login", shows_only_the_form())
    log_in("ann")
    check("shows_the_members_after_a_login", window.shows("main", r"n1\s+this member"))
    root.settled("POST", "/v1/groups/found", {"group": 7, "members": "n1"})
    check("shows_the_groups_after_a_login", window.shows("#groups", r"\n7\s.*n1"))
    root.must("auth/user/changepw", name="ann", password=logins.PASSWORD)
    check("hides_them_when_the_login_ends",
          window.shows("#refusal", "has ended") and shows_only_the_form())
    log_in("ann")
    window.shows("main", "this member")
    window.click("#logout")
    check("hides_them_at_a_logout", shows_only_the_form())

    window.open(start_tunnel(port, SCRATCH / "ann") + "#keys")
    check("logs_in_by_a_certificate", window.shows("#account", "^ann") and
          window.shows("main", "known") and "secret" not in window.text("main") and
          window.value("$('login').hidden"))


def revocation(window):
    key = logins.ClusterKey(SCRATCH)
    member, port = logins.start_member(SCRATCH / "derived", *key.flags())

    def tool(*words):
        return cluster.run([cluster.TENURE, *words, "--endpoints", f"https://127.0.0.1:{port}",
                            "--cluster-key-file", str(key.file)])

    def open_as(name):
        issued = tool("cert", name, "--read", "k", "--json", "--out", str(SCRATCH / name))
        window.open(start_tunnel(port, SCRATCH / name / "client") + "#key?key=k")
        assert window.shows("pre", "a value"), window.text("body")
        return json.loads(issued[1])["id"]

    def check(name, verdict):
        suite.check(f"the_page_{name}", window.shows("#verdict.bad", verdict)
                    and "a value" not in window.value("$('main').textContent"), window.text("body"))
        window.pictures(name)

    assert cluster.wait_for(lambda: tool("put", "k", "a value")[0] == 0)
    assert tool("cert", "--revoke", open_as("eve"))[0] == 0
    check("names_a_revoked_certificate", r'^The certificate \w+ of "eve" is revoked')
    open_as("joe")
    member.members[0].kill()  # to a browser, a refusal by TLS is the same
    check("keeps_no_value_if_tls_may_have_refused", "refuses the browser's certificate")


def main():
    program = browser.find()
    if program is None or not cluster.certify(SCRATCH):
        suite.skip("the_page_logs_in", "Chromium, chromedriver or openssl is missing")
        return
    logins.issue(SCRATCH, "ann", "/CN=ann")
    _, port = logins.start_member(SCRATCH / "member", *logins.tls_flags(SCRATCH), "--require-login")
    anonymous = logins.Caller(port, certificate=SCRATCH / "client")
    logins.add_users(anonymous)
    anonymous.must("auth/enable")
    root = anonymous.log_in("root")
    for key in ("known", "secret"):
        root.must("kv/put", key=logins.b64(key))
    window = Console(program, SCRATCH / "browser")
    try:
        visit(window, port, root)
        revocation(window)
    finally:
        window.close()


cluster.play(main, suite, SCRATCH)
