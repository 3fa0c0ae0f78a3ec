"""What a passing run prints: its progress, and a line for each layer. For tools/test.py.

A layer is a folder of tests/.
"""
import collections
import dataclasses
import sys
import time

PROGRESS_SECONDS = 20  # at least, between two lines of progress in a file or a pipe
ERASE_LINE = "\r\033[K"


@dataclasses.dataclass
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __str__(self) -> str:
        return (f"{self.passed} passed" + (f", {self.failed} failed" if self.failed else "")
                + (f", {self.skipped} skipped" if self.skipped else ""))


class Layers:
    def __init__(self) -> None:
        self.counts: dict[str, Counts] = collections.defaultdict(Counts)

    def add(self, program: str, counts: Counts) -> None:
        layer = self.counts[program.split("/")[0]]
        layer.passed += counts.passed
        layer.failed += counts.failed
        layer.skipped += counts.skipped

    def lines(self) -> list[str]:
        return [f"tests/{name:12} {counts}" for name, counts in sorted(self.counts.items())]


class Progress:
    """A terminal has one line of progress, which is overwritten."""

    def __init__(self, programs: int) -> None:
        self.programs = programs
        self.ended = 0
        self.began = self.printed = time.monotonic()

    def erase(self) -> None:
        """Call it before other output."""
        if sys.stdout.isatty():
            print(ERASE_LINE, end="")

    def advance(self, programs: int) -> None:
        self.ended += programs
        now = time.monotonic()
        line = f"{self.ended} of {self.programs} test programs done, {now - self.began:.0f} s"
        if sys.stdout.isatty():
            print(ERASE_LINE + line, end="", flush=True)
        elif self.ended == 0 or now - self.printed >= PROGRESS_SECONDS:
            self.printed = now
            print(line, flush=True)
