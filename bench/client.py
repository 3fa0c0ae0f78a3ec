#!/usr/bin/env python3
"""Measures a lock and unlock by the C client, divided by its bare requests: client.py [ROUNDS].

Prints the table of performance.md, which has the method. TN_BUILD_DIR names another build folder
than build/.
"""
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile

import etcd
import peer_servers
import tables
from servers import cluster

TARGETS = ("program_tenured", "program_tenure", "client_bench")
RATIO_MAX = 1.5


def measure(folder: pathlib.Path, members: int, rounds: int) -> list[dict[str, float]]:
    try:
        ports = peer_servers.start_tenure(folder / str(members), members)
        endpoints = ",".join(f"127.0.0.1:{port}" for port in ports)
        lines = subprocess.check_output(
            [cluster.BUILD / "bench/client_bench", str(ports[0]), endpoints, str(rounds)],
            env=cluster.environment(), timeout=600).splitlines()
    finally:
        cluster.stop_all()
    return [json.loads(line) for line in lines]


def ratios(rounds: list[dict[str, float]], divisor: str) -> list[float]:
    return [one["client_us"] / one[divisor] for one in rounds]


def cells(rounds: list[dict[str, float]]) -> list[str]:
    times = [f"{statistics.median(one[way] for one in rounds):.0f} µs"
             for way in ("client_us", "requests_us")]
    return times + [f"{statistics.median(each):.2f} ({min(each):.2f}–{max(each):.2f})"
                    for each in (ratios(rounds, "requests_us"), ratios(rounds, "two_requests_us"))]


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 9
    subprocess.run(["cmake", "--build", cluster.BUILD, "--target", *TARGETS], check=True)
    with tempfile.TemporaryDirectory(prefix="client-") as folder:
        results = {members: measure(pathlib.Path(folder), members, count) for members in (1, 3)}
    print(f"Measured on {etcd.machine()}.\n")
    print(tables.table(
        ["members", "the client", "its bare requests", "ratio", "ratio to acquire and release"],
        [[str(members), *cells(rounds)] for members, rounds in results.items()]))
    worst = max(statistics.median(ratios(rounds, "requests_us")) for rounds in results.values())
    print(f"\nThe target of at most {RATIO_MAX} is {'met' if worst <= RATIO_MAX else 'missed'}.")


if __name__ == "__main__":
    main()
