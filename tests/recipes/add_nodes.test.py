#!/usr/bin/env python3
"""Three counters grow to five, with the code of the guide."""
# timeout: 600
# needs: tenure_shared
import re
import subprocess
import sys

from pages import page, replaced
from world import World, cluster, eventually, hosts, tap

GUIDE = page("guides/state_machine.md#add-nodes")
COUNTER = (cluster.SOURCE / "examples/counter.c").read_text()
OPTIONS = 'struct tn_node_options options = {.cluster = "counter"};'
PEERS = "a=127.0.0.1:7101,b=127.0.0.1:7102,c=127.0.0.1:7103"


def build(host, name, options):
    """Builds a counter that also prints the number of voters."""
    source = replaced(COUNTER, OPTIONS, options + "options.admission_wait_ns = TN_TIME_NEVER;")
    source = replaced(source, "int main(", GUIDE.block("count_voters") + "int main(")
    source = replaced(source, 'printf("%s, total',
                      'fflush(stdout); printf("%u voters, ", count_voters(node));'
                      'printf("%s, total')
    library = cluster.BUILD / "lib"
    subprocess.run(["cc", "-xc", "-", f"-I{cluster.SOURCE}/include", f"-L{library}", "-ltenure",
                    f"-Wl,-rpath,{library}", "-o", host.path(name)],
                   input=source, text=True, check=True)


def await_total(host, log, voters, above=0):
    def total():
        totals = re.findall(rf"{voters} voters, done, total (\d+)\n", host.path(log).read_text())
        return totals and int(totals[0]) > above and int(totals[-1])
    return eventually(f"{log} shows {voters} voters, and a total above {above}", total)


@GUIDE.tests("Leave the old nodes as they are", "Start each new node with `join`",
             "Open the same groups at the new node", "Wait until the node votes")
def main():
    hosts.enter()
    suite = tap.Suite()
    world = World()
    host = world.add("single")
    joining = GUIDE.block("join_count")
    build(host, "founder", OPTIONS)
    build(host, "d", joining)
    build(host, "e", replaced(replaced(joining, '"d', '"e'), "7104", "7105"))

    def start_founder(name, log):
        return world.background(host, f"exec ./founder --name {name} --peers {PEERS}", log)

    a, b, c = (start_founder(name, f"{name}.log") for name in "abc")
    total = await_total(host, "a.log", 3)
    for voters, name in ((4, "d"), (5, "e")):
        world.background(host, f"exec ./{name}", f"{name}.log")
        total = await_total(host, f"{name}.log", voters, total)
        suite.check(f"{name} votes, and continues the total", total)
    for founder in (a, b, c):
        founder.kill()
        founder.wait()
    start_founder("a", "again.log")
    suite.check("a founder restarts with the old list, and has a quorum with the two new nodes",
                await_total(host, "again.log", 5, total))
    return suite.finish()


sys.exit(main())
