#!/usr/bin/env python3
"""A cluster that is founded by a list of members: the same command lines for ever."""
# quiet
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, last_object, run, wait_for  # noqa: E402

suite = tap.Suite()


def voters(members, index):
    """{name: id} of the voters, as this member knows them."""
    status, out, _ = run([TENURE, "members", "--json", "--endpoints", members.endpoint(index),
                          "--timeout", "2s"])
    return {m["name"]: m["node"] for m in last_object(out)["members"]
            if m["role"] == "voter"} if status == 0 else {}


def sockets(members):
    """The inodes of the sockets that listen for the clients and the peers of the first member."""
    ports = [f"0100007F:{port:04X}" for port in (members.client_ports[0], members.peer_ports[0])]
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    found = {row[9] for row in rows if row[1] in ports and row[3] == "0A"}
    return found if len(found) == 2 else None


def join(members, name):
    port, client = cluster.free_ports(2)
    with open(members.folder / f"{name}.log", "w", encoding="utf-8") as log:
        return cluster.start(
            [TENURED, "--name", name, "--data-dir", str(members.folder / name), "--lease", "1s",
             "--listen-peer", f"127.0.0.1:{port}", "--listen-client", f"127.0.0.1:{client}",
             "--join", f"127.0.0.1:{members.peer_ports[1]}"], stdout=log, stderr=log)


def main():
    members = cluster.Cluster(3)
    members.start(0)
    members.start(1)
    first = wait_for(lambda: sockets(members))
    suite.check("two_of_three_found_nothing", wait_for(lambda: "Missing: n3" in members.log(0)),
                members.log(0))
    members.start(2)
    members.wait_ready()
    suite.check("three_found_one_cluster", all(
        voters(members, i) == {"n1": 1, "n2": 2, "n3": 3} for i in range(3)), members.log(0))
    suite.check("the_ports_stay_open_from_the_first_try_on",
                first and wait_for(lambda: sockets(members)) == first, first)
    members.members[0].kill()
    members.members[0].wait()
    shutil.rmtree(members.folder / "n1")
    members.start(0)
    suite.check("a_founder_without_its_disk_joins_again",
                wait_for(lambda: voters(members, 1).get("n1") == 4), members.log(0))
    newcomers = [join(members, f"n{number}") for number in (4, 5, 6)]
    suite.check("names_that_the_lists_lack_are_admitted", wait_for(lambda: all(
        "joined as member" in (members.folder / f"n{number}.log").read_text()
        for number in (4, 5, 6)), 120), members.log(1))
    newcomers.append(join(members, "n7"))
    suite.check("but_not_so_many_that_they_are_a_majority",
                wait_for(lambda: "would be a majority" in (members.folder / "n7.log").read_text()),
                (members.folder / "n7.log").read_text())
    for process in [*members.members.values(), *newcomers]:
        process.terminate()
        process.wait()
    shutil.rmtree(members.folder)
    suite.finish()


if __name__ == "__main__":
    main()
