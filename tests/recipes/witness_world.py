"""Two servers and a witness, set up as in set_up_witness.md."""
import types

from manual_world import ManualWorld
from pages import page
from world import SHARED, eventually, expect

CONCEPT = page("concepts/witness.md")
WITNESS = page("guides/set_up_witness.md#a-new-cluster")


class WitnessWorld(ManualWorld):
    """`members` are the full members that work. Host c is the witness, or the third of them."""

    def host(self, name):
        return next(host for host in self.network.hosts if host.short == name)

    def await_roles(self, role_of_c):
        def have_roles():
            for host in self.network.hosts:
                rows = [line.split() for line in self.sh(host, "tenure members").splitlines()]
                shown = sorted((row[0], *row[2:5]) for row in rows if row[0] in ("a", "b", "c"))
                expect(shown == [(name, role, "connected", "yes") for name, role in
                                 zip("abc", ("voter", "voter", role_of_c))], "all may stop", rows)
            return True

        eventually(f"c is a {role_of_c}", have_roles)
        self.members = self.network.hosts[:2 if role_of_c == "witness" else 3]

    def await_output(self, host, command, words):
        def shows():
            out = self.attempt(host, command)[1]
            expect(words in out, f"{command} on {host.name} shows \"{words}\"", out)
            return True

        eventually("a command has its output", shows)

    def store_for(self, name):
        """Returns what a program of tests/cluster needs: a folder, and the addresses of the
        servers."""
        folder = SHARED / name
        folder.mkdir()
        return types.SimpleNamespace(folder=folder, full_hosts=lambda: [
            f"{self.host(server).address}:2379" for server in "ab"])

    def lose(self, name):
        self.members = [host for host in self.members if host.short != name] or self.members
        self.host(name).crash()


@WITNESS.tests()
def two_servers_and_a_witness_become_a_cluster(world):
    world.prepare_three()
    open_port, make_witness = WITNESS.block("on c.example only").splitlines()
    world.everywhere(open_port)
    world.sh(world.host("c"), make_witness)
    init, enable = WITNESS.block("tenure init --name a").splitlines()
    world.sh(world.host("a"), init)
    world.everywhere(enable)
    world.await_roles("witness")
    last_line = WITNESS.block("MAY STOP").splitlines()[-1]
    world.await_output(world.host("a"), WITNESS.block("tenure put /hello"), last_line)
    refusal = world.attempt(world.host("c"), "tenure get /hello")
    expect(refusal[0] == 1 and CONCEPT.inline("witness") in refusal[1], "it refuses", refusal)
    url = refusal[1].split()[-1]
    value = world.attempt(world.host("c"), f"tenure get /hello --endpoints {url}")
    expect(value[0] == 0 and "world" in value[1], "it names a server that can be reached", value)
    world.go_into_service()
