"""Which test programs belong to which set, and when each of them starts. For tools/test.py.

tests/sets.txt gives each program its set. It may also name the inputs of a program of the set `ci`.
That program is in the set `long` while its inputs are as in the last release.

tests/times.txt has the seconds that each program takes, and the processor seconds that it uses.
Their quotient is its *load*. Programs start longest first, as many at a time as the sum of their
loads allows. The times decide nothing else. Each run adds its measurements to times.txt in its
build directory, and `make times` copies them from there.
"""
import dataclasses
import fnmatch
import pathlib

SETS = ("test", "ci", "ci-asan", "long")
INPUTS = "inputs"
LOAD_MIN = 0.1
SECONDS_MIN = 0.01
TIMES_HEAD = """\
# Seconds and processor seconds of each test program that takes a second or more.
# Written by `make times` after a run of the tests. tools/test_plan.py starts the longest first.
"""


class BadPlan(Exception):
    """tests/sets.txt, tests/times.txt or a program's marks have a line that is not understood."""


@dataclasses.dataclass(frozen=True)
class Cost:
    seconds: float = 1.0
    processor_seconds: float = 0.5

    @property
    def load(self) -> float:
        return max(LOAD_MIN, self.processor_seconds / self.seconds)

    def slowed(self, factor: float) -> "Cost":
        """The cost in a build that computes `factor` times slower. Time spent waiting stays the
        same."""
        more = (factor - 1) * self.processor_seconds
        return Cost(self.seconds + more, self.processor_seconds + more)


def rows_of(path: pathlib.Path) -> list[list[str]]:
    lines = path.read_text().splitlines() if path.exists() else []
    return [words for line in lines if (words := line.split("#")[0].split())]


def read_sets(source: pathlib.Path, names: list[str]) -> dict[str, str]:
    """Maps each program to its set. The first matching pattern wins; the default is `test`."""
    sets: dict[str, str] = {}
    for one, *patterns in rows_of(source / "tests/sets.txt"):
        if one == INPUTS:
            continue
        if one not in SETS:
            raise BadPlan(f"tests/sets.txt: {one} is not one of {', '.join(SETS)}")
        for pattern in patterns:
            matches = [name for name in fnmatch.filter(names, pattern) if name not in sets]
            if not matches:
                raise BadPlan(f"tests/sets.txt: {pattern} selects no program. Remove it")
            sets.update(dict.fromkeys(matches, one))
    return {name: sets.get(name, SETS[0]) for name in names}


def read_inputs(source: pathlib.Path, sets: dict[str, str]) -> dict[str, list[str]]:
    """Maps each program with an `inputs` line in tests/sets.txt to the glob patterns of the files
    that it depends on. These include its own source."""
    inputs: dict[str, list[str]] = {}
    for row in rows_of(source / "tests/sets.txt"):
        if row[0] != INPUTS:
            continue
        names = fnmatch.filter(sets, row[1]) if len(row) > 2 else []
        if {sets[name] for name in names} != {"ci"}:
            raise BadPlan(f"tests/sets.txt: `{' '.join(row)}` must name programs of the set ci, "
                          "and then their inputs")
        for pattern in row[2:]:
            if not any(source.glob(pattern)):
                raise BadPlan(f"tests/sets.txt: the input {pattern} selects no file. Correct it")
        for name in names:
            inputs.setdefault(name, [f"tests/{name}*"]).extend(row[2:])
    return inputs


def with_unchanged_inputs(inputs: dict[str, list[str]], changed: set[str] | None) -> list[str]:
    """The programs whose inputs have not changed. Empty if the changed files are unknown."""
    return [name for name, patterns in inputs.items() if changed is not None
            and not any(fnmatch.filter(changed, pattern) for pattern in patterns)]


def read_costs(path: pathlib.Path) -> dict[str, Cost]:
    """Reads the cost of each program. If a program has several lines, the last one counts."""
    try:
        return {name: Cost(float(seconds), float(used)) for name, seconds, used in rows_of(path)}
    except ValueError as error:
        raise BadPlan(f"{path}: {error}") from error


def add_measured(build: pathlib.Path, costs: dict[str, Cost]) -> None:
    with open(build / "times.txt", "a") as file:
        file.write("".join(
            f"{name} {max(cost.seconds, SECONDS_MIN):.2f} {cost.processor_seconds:.2f}\n"
            for name, cost in costs.items()))


def write_costs(source: pathlib.Path, costs: dict[str, Cost]) -> None:
    (source / "tests/times.txt").write_text(TIMES_HEAD + "".join(
        f"{name:44} {cost.seconds:6.1f} {cost.processor_seconds:6.1f}\n"
        for name, cost in sorted(costs.items()) if cost.seconds >= 1))


def next_to_start(waiting: list[Cost], running: list[Cost], capacity: float) -> int | None:
    """Returns the index of the first waiting program whose load fits into the free capacity.
    If no program is running, the first one starts regardless of its load."""
    free = capacity - sum(cost.load for cost in running)
    return next((i for i, cost in enumerate(waiting) if not running or cost.load <= free), None)
