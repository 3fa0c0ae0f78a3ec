#!/usr/bin/env python3
"""The long part of coordination.test.py: a registry of 50 services under faults."""
# needs: tenure_client_shared program_tenured program_tenure
# build: plain
# timeout: 900
import os
import pathlib
import sys

WHOLE = pathlib.Path(__file__).with_name("coordination.test.py")
os.execv(sys.executable, [sys.executable, WHOLE, "--registry"])
