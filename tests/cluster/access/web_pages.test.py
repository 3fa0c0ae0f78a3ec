#!/usr/bin/env python3
"""DNS rebinding through a published port: the browser's address is not loopback.

The test has a network namespace of its own, in which the machine has a second address.
"""
import os
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import TENURED, loopback_up, play, run, start, wait_for  # noqa: E402

INSIDE = ["unshare", "--user", "--map-root-user", "--net"]
BRIDGE = "192.0.2.1"
VERSIONS = ("--http1.1", "--http2-prior-knowledge")
RANGE = (2379, "/v3/kv/range", '{"key": "YQ==", "serializable": true}')
ROUTES = {"gateway": RANGE, "locks": (2379, "/v1/acquire", '{"name": "a"}'),
          "status": (2379, "/v1/status", ""), "metrics": (2381, "/metrics", ""),
          "waiting_node": (3379, "/v1/status", "")}
OWN_HOSTS = ("localhost:2379", f"{BRIDGE}:2379", "[::1]:2379", "[2001:db8::1]", "compose-service",
             "First.Example:2379", "second.example")
suite = tap.Suite()


def ask(route: tuple[int, str, str], *headers: str, version: str = VERSIONS[0]) -> str:
    """Returns the body, and then the status."""
    port, path, body = route
    words = [word for header in headers for word in ("-H", header)]
    return run(["curl", "-s", "--noproxy", "*", "-w", " %{http_code}", version, *words,
                *(["-d", body] if body else []), f"http://{BRIDGE}:{port}{path}"])[1]


def page_of(host: str) -> tuple[str, ...]:
    return f"Host: {host}", f"Origin: http://{host}", "X-Requested-With: tenure"


def main() -> None:
    loopback_up()
    assert run(["ip", "address", "add", f"{BRIDGE}/32", "dev", "lo"])[0] == 0
    start([TENURED, "--log-level=error", "--lease=1s", "--listen-client=http://0.0.0.0:2379",
           "--advertise-client=http://first.example:2379,http://second.example:2379",
           "--listen-metrics-urls=http://0.0.0.0:2381", "--data-dir", SCRATCH / "member"])
    start([TENURED, "--log-level=error", "--listen-client=http://0.0.0.0:3379",
           "--listen-peer=127.0.0.1:3380", "--join=127.0.0.1:4380", "--data-dir", SCRATCH / "new"])
    for name, route in ROUTES.items():
        suite.check(f"{name}_serves_a_program_under_any_name",
                    wait_for(lambda route=route: ask(route, "Host: site.example").endswith(" 200")))
        for version in VERSIONS:
            said = ask(route, *page_of("site.example:2379"), version=version)
            suite.check(f"{name}_refuses_a_page_with_{version[2:7]}",
                        said.endswith(" 403") and "--advertise-client" in said, said[:300])
    for version in VERSIONS:
        refused = [host for host in OWN_HOSTS
                   if not ask(RANGE, *page_of(host), version=version).endswith(" 200")]
        suite.check(f"the_own_page_reads_at_each_address_with_{version[2:7]}", not refused, refused)
    said = ask(RANGE, "Host: 127.0.0.1:2379", *page_of("proxy.example")[1:])
    suite.check("and_behind_a_proxy", said.endswith(" 200"), said)


if "inside" not in sys.argv:
    if run([*INSIDE, "true"])[0] == 0:
        os.execvp(INSIDE[0], [*INSIDE, sys.executable, __file__, "inside"])
    suite.skip("web_pages", "no namespaces are allowed here")
    sys.exit(suite.finish())
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="web-pages-"))
play(main, suite, SCRATCH)
