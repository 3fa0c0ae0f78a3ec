#!/usr/bin/env python3
"""Several processes elect a leader through the servers of tenure, and only the leader works.

    PYTHONPATH=python examples/leader.py [HOST:PORT,...]

It needs libtenure-client.so: make install. With tenure's wheel it needs neither that nor
PYTHONPATH. Start it on several machines. When the leader ends or crashes, another one goes on.
Without an argument it uses TENURE_ENDPOINTS and the other variables of the command `tenure`.
"""
import sys
import time

import tenure

client = tenure.Client(sys.argv[1]) if len(sys.argv) > 1 else tenure.Client.from_environment()
while True:
    try:
        with client.lead("reports", label="leader.py") as leader:
            print(f"leading, token {leader.token}", flush=True)
            while True:
                leader.check(0.2)  # before each step that only the leader may do
                time.sleep(0.2)  # one step: pass leader.token to what it changes
    except tenure.LockLost as loss:
        print(loss, flush=True)
