#!/usr/bin/env python3
"""The part of client_trials.test.py that CI runs: the rows at tenured that wait for no lease."""
# needs: program_tenured program_tenure client_driver
# timeout: 400
import os
import pathlib
import sys

WHOLE = pathlib.Path(__file__).with_name("client_trials.test.py")
os.execv(sys.executable, [sys.executable, WHOLE, "--quick", "Tenured"])
