#!/usr/bin/env python3
"""The part of bad_endpoint.test.py that CI runs: the members that refuse requests."""
# needs: bin/tenured bin/tenure tests/lingering.so
import os
import pathlib
import sys

WHOLE = pathlib.Path(__file__).with_name("bad_endpoint.test.py")
os.execve(sys.executable, [sys.executable, WHOLE],
          {**os.environ, "ONLY": "isolated|learner|removed"})
