#!/usr/bin/env python3
"""A member that lacks a link does not say that the cluster has lost its quorum.

Of four voters, d is dead and a does not reach b. c reaches both, and so has a quorum."""
# needs: bin/tenured bin/tenure
import json
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

hosts.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="missing-link-"))
KEY = SCRATCH / "cluster.key"
LINK = "the link between a and b"
suite = tap.Suite()
network = hosts.Network()
machines = {name: network.add(name) for name in "abcde"}


def url(name):
    return f"http://{machines[name].address}:2379"


def start(name, *flags):
    return machines[name].start(
        [TENURED, "--name", name, "--data-dir", SCRATCH / name, "--lease", "1s", "--insecure",
         "--listen-peer", f"{name}:2380", "--listen-client", "0.0.0.0:2379",
         "--cluster-key-file", KEY, *flags], log="tenured.log")


def tool(name, *words):
    """All that the command prints."""
    return "".join(cluster.run([TENURE, *words, "--endpoints", url(name)])[1:])


def connected_at(name):
    members = json.loads(ask(f"{url(name)}/v1/members")[1] or "{}").get("members", [])
    return "".join(sorted(one["name"] for one in members if one["connected"]))


def require(what, holds):
    if not wait_for(holds):
        raise RuntimeError(what)


def main():
    KEY.write_text(os.urandom(32).hex())
    KEY.chmod(0o600)
    peers = ",".join(f"{name}={name}:2380" for name in "abcd")
    members = {name: start(name, "--peers", peers) for name in "abcd"}
    require("the members are not ready",
            lambda: all(ask(f"{url(name)}/readyz")[0] == 200 for name in members))
    require("no key is written", lambda: ask(f"{url('a')}/v3/kv/put", {"key": "aw=="})[0] == 200)
    members["d"].kill()
    network.cut([machines["a"]], [machines["b"]])
    require("the link is not cut", lambda: (connected_at("a"), connected_at("c")) == ("ac", "abc"))

    said = tool("a", "members", "remove", "d")
    suite.check("a refusal names the condition and the link",
                "not connected to a majority" in said and LINK in said and "no quorum" not in said,
                said)

    start("e", "--join", "a:2380")
    log = machines["e"].path("tenured.log")
    suite.check("a newcomer is not told to recover the cluster",
                wait_for(lambda: LINK in log.read_text()) and
                "The cluster has a quorum" in log.read_text() and "recover" not in log.read_text(),
                log.read_text())


cluster.play(main, suite, SCRATCH)
