#!/usr/bin/env python3
"""The check for a durable lock at two servers and a witness: before the store's first use, without
the link between the servers, and under the alarm CORRUPT (Y4 to Y6)."""
import json
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import wait_for  # noqa: E402
from logins import b64  # noqa: E402
from three_hosts import NAMES, ThreeHosts  # noqa: E402

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=200)
LEASE = 0xabc


def require(holds):
    if not wait_for(holds):
        raise RuntimeError(three.logs())


def must(path, **body):
    status, text = three.ask("a", f"/v3/{path}", body)
    assert status == 200, text
    return json.loads(text)


def is_stalled(name):
    return three.get("a", f"/v1/durable?stalled=1&name={name}") == {"stalled": True}


def main():
    for name in NAMES:
        three.start(name, *(["--witness"] if name == "c" else []))
    require(lambda: three.may_stop("a") == "abc" and three.get("b", "/v1/plain?name=held"))
    groups = [three.get(name, "/v1/groups") for name in NAMES]
    suite.check("an unused store has no key",
                wait_for(lambda: three.get("b", "/v1/durable?name=held") == {"in_use": False}))
    suite.check("the check founds no store",
                groups == [three.get(name, "/v1/groups") for name in NAMES], groups)

    three.network.cut([three.hosts["a"]], [three.hosts["b"]])
    require(lambda: three.put("a"))
    must("lease/grant", ID=LEASE, TTL=600)
    must("kv/put", key=b64(f"held/{LEASE:x}"), lease=LEASE)
    answer = three.get("b", "/v1/durable?name=held")
    suite.check("a witness shows that the store is in use", answer != {"in_use": False}, answer)

    three.network.heal()
    require(three.await_health)
    for name in ("held", "free"):
        for hundred in range(25):
            must("kv/txn", success=[{"request_put": {"key": b64(f"{name}/0-{hundred}-{i}")}}
                                    for i in range(100)])
    member = must("maintenance/status")["header"]["member_id"]
    must("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=member)
    suite.check("a store under the alarm is stalled", wait_for(lambda: is_stalled("other")))
    suite.check("also with much data below the name", wait_for(lambda: is_stalled("free")))
    suite.check("but that hides no holder", not any(is_stalled("held") for _ in range(3)))


try:
    main()
finally:
    cluster.stop_all()
sys.exit(suite.finish())
