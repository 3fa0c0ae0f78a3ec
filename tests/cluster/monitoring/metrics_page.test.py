#!/usr/bin/env python3
"""docs/reference/metrics.md lists what a member serves at /metrics.

    metrics_page.test.py            fails if the page is stale
    metrics_page.test.py --write    writes the page's list anew

Only a sample shows a metric's labels. So the member has a peer, TLS, a user and quotas, and the
test fails if a metric has no sample.
"""
import dataclasses
import difflib
import pathlib
import re
import sys
import tempfile
import urllib.request

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="metrics-page-"))
PAGE = cluster.SOURCE / "docs/reference/metrics.md"
COMMAND = "python3 tests/cluster/monitoring/metrics_page.test.py --write"
HEADING = "## All metrics\n"
INTRODUCTION = f"""{HEADING}\
<!-- Do not edit below this line. Change the program's help texts, and run: {COMMAND} -->

These are the metrics that a member serves at `/metrics`, with their help texts.
The [glossary](glossary.md) has the terms.
Other pages list the [conditions](troubleshooting.md#health-conditions) and [errors](api.md#errors).
The metrics of the key-value store appear when the store is first used.
A histogram has the series `_bucket`, `_sum` and `_count`.
"""
# A metric stands in the section that has the longest prefix of its name.
SECTIONS = {
    "The member and its cluster": ["tenure_"],
    "Clients and their locks": ["tenure_client", "tenure_api_", "tenure_audit_"],
    "The key-value store": ["tenure_store_", "tenure_quota_", "tenure_user_"],
    "Groups and their logs": ["tenure_group", "tenure_log_"],
    "The lease protocol": ["tenure_lease_"],
    "With etcd's names": ["etcd_", "grpc_"],
    "The process": ["process_", "os_"],
}
suite = tap.Suite()


@dataclasses.dataclass
class Metric:
    name: str
    meaning: str
    kind: str
    samples: str

    def section(self):
        return max((len(prefix), title) for title, prefixes in SECTIONS.items()
                   for prefix in prefixes if self.name.startswith(prefix))[1]

    def row(self):
        labels = sorted(set(re.findall(r'[{,](\w+)="', self.samples)) - {"le"})
        shown = ", ".join(f"`{label}`" for label in labels)
        meaning = re.sub(r" \([A-Z][^)]*\)$", "", self.meaning)  # without the name of its rule
        return f"| `{self.name}` | {self.kind} | {shown} | {meaning} |\n"


def scrape(url):
    with urllib.request.urlopen(f"{url}/metrics", timeout=cluster.PATIENCE) as response:
        text = response.read().decode()
    return [Metric(*re.fullmatch(r"(?s)(\w+) (.*?)\.\n# TYPE \1 (\w+)\n(.*)", part).groups())
            for part in sorted(text.split("# HELP ")[1:])]


def page_of(metrics):
    page = PAGE.read_text().partition(HEADING)[0] + INTRODUCTION
    for title in SECTIONS:
        page += f"\n### {title}\n| metric | type | labels | meaning |\n|---|---|---|---|\n"
        page += "".join(one.row() for one in metrics if one.section() == title)
    return page


def start_members():
    """Returns the address of the first member's metrics."""
    key = SCRATCH / "cluster.key"
    key.touch(0o600)
    key.write_text("5c" * 32)
    key_flag = f"--cluster-key-file={key}"
    members = cluster.Cluster(2, flags=[key_flag, "--derived-tls=require"], scratch=SCRATCH)
    url = f"http://127.0.0.1:{cluster.free_ports(1)[0]}"
    members.start(0, f"--listen-metrics-urls={url}")
    members.start(1)

    def tenure(command):
        return cluster.run([cluster.TENURE, *command.split(), key_flag,
                            f"--endpoints={members.endpoint(0)}"], cwd=SCRATCH)

    assert cluster.wait_for(lambda: tenure("put /app/a 1")[0] == 0), members.log(0)
    for command in ("cert app --write /app/", "quota set /app/ 1MiB", "lease grant 1h",
                    "quota set --leases-of root 9"):
        status, _, error = tenure(command)
        assert status == 0, error
    return url


def main():
    url = start_members()
    cluster.wait_for(lambda: all(one.samples for one in scrape(url)))
    metrics = scrape(url)
    sources = "".join(path.read_text()
                      for path in cluster.SOURCE.glob("src/server/api/monitor/metr*.c"))
    in_sources = re.findall(r'"((?:tenure|etcd)_\w*[a-z])"', sources)
    missing = {*in_sources, *(one.name for one in metrics)}
    missing -= {one.name for one in metrics if one.samples}
    if suite.check("each metric has a sample", in_sources and not missing, missing):
        page = page_of(metrics)
        if "--write" in sys.argv:
            PAGE.write_text(page)
        changes = list(difflib.unified_diff(PAGE.read_text().splitlines(), page.splitlines(), n=0))
        suite.check("the page is current", not changes, "\n".join([*changes, f"Run: {COMMAND}"]))


cluster.play(main, suite, SCRATCH)
