#!/usr/bin/env python3
"""See restarted_service.py. This time limit needs a machine without other load."""
# needs: program_tenured program_tenure client_service
# timeout: 900
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import restarted_service  # noqa: E402

restarted_service.play(threads=50, restarts=30, seconds=1)
