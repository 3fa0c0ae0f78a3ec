"""The rows that compare tenure's locks and log with their peers, and the table of their figures."""
import dataclasses

import rows
import tables

PAGES = {"docs/reference/performance.md": ("peers",)}
PLAN = rows.Plan(rounds=5, seconds=1)


@dataclasses.dataclass(frozen=True)
class LockLoad:
    """A run of `locks_bench` at tenure, and the same at a peer."""
    kind: str
    clients: int
    members: int  # the number of tenure's members
    recipe: str  # tenure's recipe; the peer's is named like the peer
    peer: str
    has_client: bool = False  # `client_locks_bench` runs it at tenure, too: the side "client"

    @property
    def sides(self) -> tuple[str, ...]:
        return ("tenure", self.peer, "client") if self.has_client else ("tenure", self.peer)


LOCK_LOADS = {
    "single": LockLoad("own", 1, 1, "lease", "redis"),
    "replicated": LockLoad("own", 1, 3, "lease", "redis", has_client=True),
    "many": LockLoad("own", 64, 1, "lease", "redis"),
    "renew": LockLoad("renew", 1, 3, "lease", "redis"),
    "forwarded": LockLoad("renew", 2, 3, "lease", "redis"),
    "fight": LockLoad("fight", 8, 3, "lease", "zookeeper", has_client=True),
    "pass": LockLoad("pass", 2, 3, "durable", "zookeeper", has_client=True),
}


def lock_lines(row: str, figure: str, label: str, what: str) -> list[rows.Line]:
    """The line with bare requests, and perhaps one with the C client."""
    load = LOCK_LOADS[row]
    members = "1 member" if load.members == 1 else f"{load.members} members"
    label = label.format(clients=load.clients, members=members)
    return [rows.Line(f"{row}/{figure}", f"{label}{way}: {what}", (side, load.peer))
            for side, way in (("tenure", ""), ("client", ", C client")) if side in load.sides]


def log_line(figure: str, what: str, load: str = "1 proposer") -> rows.Line:
    return rows.Line(f"log/{figure}", f"the log, {load}, 3 members: {what}", ("tenure", "libraft"))


LATENCY = "median latency"
LINES = (
    *lock_lines("single", "median_us", "lock and unlock, 1 client, {members}", LATENCY),
    *lock_lines("replicated", "median_us", "lock and unlock, 1 client, {members}", LATENCY),
    *lock_lines("many", "per_second", "lock and unlock, {clients} clients, {members}", "locks"),
    *lock_lines("renew", "median_us", "renew at the lock's member, {members}", LATENCY),
    *lock_lines("forwarded", "median_us", "renew at another member, {members}", LATENCY),
    *lock_lines("fight", "per_second", "{clients} clients fight for one name, {members}", "locks"),
    *lock_lines("pass", "median_us", "a durable lock passes between 2 of {members}", LATENCY),
    log_line("flight_per_second", "values", "64 values in flight"),
    log_line("median_us", LATENCY),
    log_line("p99_us", "99th percentile"),
    log_line("burst_p99_us", "99th percentile in a burst after a pause"),
    log_line("cpu_us", "processor time per value"),
)


def source(origin: tables.Origin) -> str:
    return (f"Measured at commit {origin.commit} (version {origin.versions['tenure']}), on "
            f"{origin.machine}.\nAll processes share this machine, and use no TLS.")


def comparison(origin: tables.Origin, figures: rows.Figures) -> str:
    return (f"{source(origin)}\nA figure is the median of {origin.plan.rounds} rounds of "
            f"{origin.plan.seconds:g} s, with their range in brackets.\n\n") + tables.table(
        ["load", "peer", "tenure", "the peer", "advantage"],
        [[line.label, origin.versions[line.sides[1]],
          *(tables.cell(figures, line.key, side) for side in line.sides),
          tables.advantage_cell(figures, line)]
         for line in tables.measured(figures, LINES)])


def texts(origin: tables.Origin, figures: rows.Figures) -> dict[str, str]:
    """The text of each name in PAGES. Refuses if a figure is missing."""
    return {"peers": comparison(origin, figures)}


REPORT = tables.Report("peers", PAGES, PLAN, texts)
