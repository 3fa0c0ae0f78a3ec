#!/usr/bin/env python3
"""Concurrent tests get different ports, even if their process ids are similar."""
import pathlib
import subprocess
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "cluster/support"), str(TESTS / "house")]

import cluster  # noqa: E402
import tap  # noqa: E402

OTHER = f"""
import os, sys
sys.path.insert(0, {str(TESTS / "cluster/support")!r})
import cluster
os.getpid = lambda: os.getppid() + 700
print(*cluster.free_ports(8))
"""

suite = tap.Suite()
ours = cluster.free_ports(8)
theirs = [int(port) for port in subprocess.check_output([sys.executable, "-c", OTHER]).split()]
suite.check("two_processes_share_no_port", len(theirs) == 8 and not set(ours) & set(theirs),
            (ours, theirs))
sys.exit(suite.finish())
