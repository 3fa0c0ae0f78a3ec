#!/usr/bin/env python3
"""The Python client's decisions about a write pass the trials of the C client."""
import itertools
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[2] / "house"), str(HERE.parents[3] / "python")]
import tap  # noqa: E402
from tenure._write_client import _Outcome, _Step, _WriteClient  # noqa: E402


def play(lines):
    """The first line whose step the client does not take, or None."""
    client, sessions, step = _WriteClient(), itertools.count(1), None
    for line in lines:
        now_ms, event, *wanted = line.split()
        event, _, last = event.partition("@")
        event, _, random = event.partition("+")
        if event == "write":
            client.number = int(last or client.number)
            client.begin(int(random or 0))
        if event in ("write", "turn"):
            step = client.turn(int(now_ms))
        elif event == "give_up":
            step = client.give_up()
        elif event == "result" and step is _Step.OPEN:
            step = client.opened(str(next(sessions)))
        else:
            step = client.report(_Outcome[event.upper()], int(now_ms))
        copy = [client.session, str(client.number)] if step in (_Step.FIRST, _Step.LATER) else []
        if (taken := [step.name.lower(), *copy]) != wanted:
            return f"{line}: the client takes {taken}"
    return None


suite = tap.Suite()
for trial in (HERE / "write_trials.txt").read_text().split("\ntrial ")[1:]:
    name, *rows = [line for line in trial.splitlines() if line and not line.startswith("#")]
    wrong = play(rows)
    suite.check(name, rows and wrong is None, wrong)
sys.exit(suite.finish())
