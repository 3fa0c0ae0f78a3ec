#!/usr/bin/env python3
"""See restarted_service.py. This time limit needs a machine without other load."""
# needs: program_tenured program_tenure client_service
# timeout: 900
import restarted_service

restarted_service.play(threads=50, restarts=30, seconds=1)
