#!/usr/bin/env python3
"""A client that waits for a lock at a member without a quorum switches to another member."""
import concurrent.futures
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import SOURCE, TENURE, TENURED, environment, stop_all, wait_for  # noqa: E402

PYTHON = """
import sys, tenure
try:
    with tenure.Client(sys.argv[1]).lock(sys.argv[2], wait=float(sys.argv[3])):
        print("locked")
except tenure.Error as error:
    print(type(error).__name__, error)
"""


def main():
    hosts.enter()
    suite = tap.Suite()
    network = hosts.Network()
    members = [network.add(name) for name in ("n1", "n2", "n3")]
    client = network.add("client")
    for host in members:
        host.start([TENURED, "--name", host.name, "--data-dir", "/var/lib/tenure", "--lease", "1s",
                    "--peers", "n1=n1:2380,n2=n2:2380,n3=n3:2380", "--listen-peer", "0.0.0.0:2380",
                    "--listen-client", "0.0.0.0:2379", "--insecure"], log="tenured.log")

    def readiness(host):
        return client.run(["curl", "-s", f"http://{host.name}:2379/readyz"])[1]

    def tool(endpoints, name, wait):
        return client.run([TENURE, "lock", name, "--endpoints", endpoints, "--wait", f"{wait}s",
                           "--", "echo", "locked"], seconds=90)

    def python(endpoints, name, wait):
        return client.run([sys.executable, "-B", "-c", PYTHON, endpoints, name, wait], seconds=90,
                          env=environment(PYTHONPATH=str(SOURCE / "python")))

    is_up = wait_for(lambda: all(readiness(host) == "ok" for host in members), 60)
    network.cut(members[:1], members[1:])
    suite.check("a_member_is_cut_off",
                is_up and wait_for(lambda: "[-]majority" in readiness(members[0]), 60))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        moved = [pool.submit(way, "n1:2379,n2:2379", way.__name__, 40) for way in (tool, python)]
        alone = [pool.submit(way, "n1:2379", f"{way.__name__}-2", 2) for way in (tool, python)]
    for way, ran in zip(("tool", "python"), moved):
        suite.check(f"{way}_gets_the_lock_at_the_next_member", ran.result()[1] == "locked\n",
                    ran.result())
    status, _, err = alone[0].result()
    suite.check("tool_names_the_reason", status == 124 and "majority" in err, err)
    out = alone[1].result()[1]
    suite.check("python_does_not_call_a_free_lock_taken", out.startswith("Error "), out)
    stop_all()
    return suite.finish()


sys.exit(main())
