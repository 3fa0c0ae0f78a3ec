#!/usr/bin/env python3
"""The part of client_calls.test.py that `make test` runs: each kind of call of tenure/client.h."""
# needs: program_tenured program_tenure client_calls client_writes client_queue
import os
import pathlib
import sys

WHOLE = pathlib.Path(__file__).with_name("client_calls.test.py")
os.execv(sys.executable, [sys.executable, WHOLE, "bad_arguments", "conditions", "changes", "margin",
                          "durable_lock", "plain_lock", "transactions", "guards", "lists",
                          "durable_holders", "plain_holders", "queued_keys", "cancel_calls",
                          "second_registration"])
