"""How long a test program would have taken on an idle machine. For tools/test.py.

Programs that run together wait for processors. That waiting must not count as a program's own time:
its load would seem lower, and the next run would start even more programs at once.
"""
import os
import pathlib
import threading
import time

from test_plan import Cost

SAMPLE_SECONDS = 0.2


def threads_per_processor() -> float:
    """The runnable threads of the whole machine without the caller, for each processor."""
    runnable = int(pathlib.Path("/proc/loadavg").read_text().split()[3].split("/")[0])
    return (runnable - 1) / (os.cpu_count() or 1)


def without_waiting(measured: Cost, stretch: float) -> Cost:
    """`stretch` is the time that one processor second took during the measurement."""
    used = measured.processor_seconds
    return Cost(max(measured.seconds - (stretch - 1) * used, min(measured.seconds, used)), used)


class Meter:
    """A thread samples how long one processor second takes (the stretch), until the process
    ends."""

    def __init__(self) -> None:
        self.samples: list[float] = []
        threading.Thread(target=self.sample, daemon=True).start()

    def sample(self) -> None:
        while True:
            self.samples.append(max(1.0, threads_per_processor()))
            time.sleep(SAMPLE_SECONDS)

    def stretch_of_last(self, seconds: float) -> float:
        recent = self.samples[-1 - int(seconds / SAMPLE_SECONDS):]
        return sum(recent) / len(recent) if recent else 1.0
