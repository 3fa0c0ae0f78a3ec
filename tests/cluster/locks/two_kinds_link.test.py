#!/usr/bin/env python3
"""A member that can't reach the store's first leader still knows that the store is in use.

Otherwise it would answer the check of a plain lock without a read, beside a durable holder.
Without that link the read may get no answer, which does not let the client in either (Y6)."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, wait_for  # noqa: E402
from three_hosts import NAMES, ThreeHosts  # noqa: E402

hosts.enter()
suite = tap.Suite()
three = ThreeHosts(disk_mib=200)


def check(when):
    status, _, err = three.tool("c", "lock", "--wait", "5s", "schema", "--", "true")
    waits = "as a durable lock" in err or "got no answer" in err
    suite.check(f"the_plain_lock_waits_if_its_member_{when}",
                status == 124 and waits, f"{status} {err}\n{three.logs()}")


def begin(stops_c):
    """The store is founded at a, which has no link to c."""
    for name in NAMES:
        three.start(name, "--leader-priority", "0" if name == "a" else "1")
    if not wait_for(lambda: three.may_stop("a") == "abc"):
        raise RuntimeError(three.logs())
    three.network.cut([three.hosts["a"]], [three.hosts["c"]])
    if stops_c:
        three.kill("c")
    reader = three.hosts["a"].start([TENURE, "lock", "--shared", "schema", "--", "sh", "-c",
                                     "echo reading; exec sleep 100"], log="reader.log")
    if not wait_for(lambda: "reading" in three.hosts["a"].path("reader.log").read_text()):
        raise RuntimeError(three.logs())
    return reader


def main():
    reader = begin(stops_c=False)
    check("ran_at_the_founding")
    reader.terminate()
    reader.wait()
    three.hosts["a"].path("reader.log").unlink()
    three.wipe()
    three.network.heal()
    begin(stops_c=True)
    three.lead("a")
    three.start("c")
    if not wait_for(lambda: three.listed("c").get("b", {}).get("connected")):
        raise RuntimeError(three.logs())
    answer = three.ask("c", "/v1/durable?name=schema")
    suite.check("a_member_knows_of_the_store_as_soon_as_it_is_connected", "false" not in answer[1],
                answer)
    check("was_down_at_the_founding")


main()
cluster.stop_all()
sys.exit(suite.finish())
