#!/usr/bin/env python3
"""See restarted_service.py. A busy machine does not reach this time limit."""
# needs: program_tenured program_tenure client_service
# timeout: 300
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import restarted_service  # noqa: E402

restarted_service.play(threads=8, restarts=3, seconds=20)
