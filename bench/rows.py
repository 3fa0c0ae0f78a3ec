"""The rows of the tables in performance.md and sizing.md: their loads, sizes and labels.

A label is made from the values that make its load, so the two cannot differ.
"""
import dataclasses

SIDES = ("tenure", "bookworm", "trixie")  # tenured, and the etcd of Debian 12 and of Debian 13
VALUE_BYTES = 256
CONTENDERS = 4
FAILOVER_KEYS = 50_000
FAILOVER_VALUE_BYTES = 10_000
SCANNED_KEYS = 100_000
LISTED_OBJECTS = 5000
HEARTBEATS_PER_SECOND = 1000
KUBERNETES_FACTOR = 0.25  # of 5,000 nodes and 150,000 pods: tenure help bench
LARGE_KEYS = 500_000
LARGE_VALUE_BYTES = 100
PRINTED_KEYS = 170_000
PRINTED_VALUE_BYTES = 1000
LIST_PUTS_PER_SECOND = 200
SAMPLED_PAGES = 10
SIZING_KEYS = (0, 10_000, 100_000, 1_000_000)
SIZING_VALUE_BYTES = 1024
SIZING_LOADS = (("put", 100), ("put", 1000), ("put", 10_000), ("range", 10_000))
SIZING_CLIENTS = 64
SIZING_CONNECTIONS = 3  # few, so that the TLS handshakes do not count
OPERATIONS = {"put": "put", "txn": "guarded put", "lock": "lock and unlock", "watch": "put",
              "range": "linearizable read", "keep-alive": "lease keep-alive"}

# The values of a figure, one for each round, by "ROW/FIGURE" and by side.
Figures = dict[str, dict[str, list[float]]]


@dataclasses.dataclass(frozen=True)
class Plan:
    """How long the rows run. Only the default values go into the pages."""
    rounds: int = 3
    seconds: float = 1.5
    size: float = 1  # multiplies the numbers of keys

    def sized(self, count: int) -> int:
        return round(count * self.size)

    @property
    def background_seconds(self) -> float:
        """The length of a round with a background load. It must fit several long reads."""
        return 2 * self.seconds

    @property
    def kills(self) -> int:
        return 3 * self.rounds

    @property
    def freezes(self) -> int:
        """17 by default: a prime, so that no two fall on the same phase of a renewal cycle."""
        return 6 * self.rounds - 1

    @property
    def sizing_seconds(self) -> float:
        return 4 * self.seconds

    @property
    def kubernetes_seconds(self) -> float:
        return 12 * self.seconds


TRIAL = Plan(rounds=1, seconds=0.25, size=0.01)


@dataclasses.dataclass(frozen=True)
class Load:
    """A run of `tenure bench`, and the figures that the table shows of it."""
    operation: str
    clients: int
    figures: tuple[str, ...]
    connections: int = 0  # 0: one for each client
    watchers: int = 0
    value_bytes: int = VALUE_BYTES
    watch_connections: int = 0  # 0: one for each member
    at_follower: bool = False  # of a single client, which otherwise uses the leader

    def words(self) -> list[str]:
        return [self.operation, "--clients", str(self.clients),
                "--connections", str(self.connections or self.clients),
                "--value-size", str(self.value_bytes),
                *(["--watchers", str(self.watchers)] if self.watchers else [])]

    def label(self) -> str:
        size = "" if self.value_bytes == VALUE_BYTES else f" of {self.value_bytes:,} bytes"
        clients = ("1 client" if self.clients == 1 else
                   f"{self.clients} clients over {self.connections or self.clients} connections")
        watchers = f", {self.watchers} watchers" if self.watchers else ""
        watchers += f" on {self.watch_connections} connections" if self.watch_connections else ""
        place = " at a follower" if self.at_follower else ""
        return f"{OPERATIONS[self.operation]}{size}, {clients}{place}{watchers}"


LOADS = {
    "put-1": Load("put", 1, ("median_us",)),
    "put-64": Load("put", 64, ("per_second",)),
    "put-256": Load("put", 256, ("per_second",)),
    "put-256-shared": Load("put", 256, ("per_second", "cpu_us"), connections=16),
    "lock-1": Load("lock", 1, ("median_us",)),
    "range-1": Load("range", 1, ("median_us",)),
    "range-64": Load("range", 64, ("per_second", "cpu_us")),
    "keep-alive-1": Load("keep-alive", 1, ("median_us",)),
    "keep-alive-follower": Load("keep-alive", 1, ("median_us",), at_follower=True),
    "keep-alive-64": Load("keep-alive", 64, ("per_second",)),
    "watch-1": Load("watch", 1, ("events_per_second", "p99_us"), watchers=100),
    "watch-16": Load("watch", 16, ("events_per_second", "p99_us"), watchers=100),
    "txn-64": Load("txn", 64, ("cpu_us",), value_bytes=4096),
    "put-large": Load("put", 8, ("cpu_us",), value_bytes=100_000),
    "watch-4": Load("watch", 4, ("event_cpu_us",), watchers=100, watch_connections=8),
}
FIGURES = {"median_us": "median latency", "p99_us": "99th percentile", "per_second": "requests",
           "events_per_second": "events", "cpu_us": "processor time per request",
           "event_cpu_us": "processor time per event"}


@dataclasses.dataclass(frozen=True)
class Line:
    """A line of a comparison. The end of its key is its unit."""
    key: str
    label: str
    sides: tuple[str, ...] = SIDES


CLUSTER_LINES = (
    *(Line(f"{row}/{figure}", f"{load.label()}: {FIGURES[figure]}")
      for row, load in LOADS.items() for figure in load.figures),
    Line("lock-fight/per_second",
         f"{CONTENDERS} clients fight for a durable lock, with mTLS, through tenure's C client or "
         "etcd's service `Lock`: locks"),
    Line("python-get/mean_us", "get of 100 bytes in Python, through tenure's client or "
         "python3-etcd3: mean latency"),
    Line("failover/pause_us",
         "from `kill -9` of the leader until a put succeeds, with "
         f"{FAILOVER_KEYS * FAILOVER_VALUE_BYTES // 1_000_000} MB in the store"),
    Line("lost-machine/pause_us", "from the loss of the leader's machine until a put succeeds"),
    Line("put-beside-scan/p99_us",
         f"put, 1 client, while another reads {SCANNED_KEYS:,} keys in a loop: 99th percentile"),
    Line("put-beside-kubernetes/p99_us",
         f"put, 1 client, with {HEARTBEATS_PER_SECOND:,} other puts a second and repeated lists of "
         f"{LISTED_OBJECTS:,} objects: 99th percentile"),
    Line("kubernetes/p99_us",
         f"writes of a Kubernetes with {5000 * KUBERNETES_FACTOR:,.0f} nodes and "
         f"{150_000 * KUBERNETES_FACTOR:,.0f} pods: 99th percentile"),
    Line("get-prefix/cpu_us",
         f"`get --prefix` of {PRINTED_KEYS:,} values of {PRINTED_VALUE_BYTES:,} bytes: processor "
         "time of `tenure` or `etcdctl`"),
)
LARGE_LINES = (
    Line("size/memory_bytes", "resident memory after loading and compaction"),
    Line("size/list_us", f"list in pages of 500, with {LIST_PUTS_PER_SECOND} puts a second; "
         f"for etcd extrapolated from {SAMPLED_PAGES} pages"),
    Line("size/snapshot_us", "`etcdctl snapshot save`"),
    Line("size/start_us", "restart, until the first linearizable read"),
    Line("size/takeover_us", "the same on the data directory of Debian 13's etcd", SIDES[:1]),
)
