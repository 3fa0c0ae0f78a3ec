#!/usr/bin/env python3
"""See restarted_service.py. A busy machine does not reach this time limit."""
# needs: program_tenured program_tenure client_service
# timeout: 300
import restarted_service

restarted_service.play(threads=8, restarts=3, seconds=20)
