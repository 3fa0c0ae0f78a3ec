"""Formats measured figures as the tables of performance.md and sizing.md."""
import dataclasses
import math
import statistics
from collections.abc import Callable, Iterable, Mapping

import rows

PAGES = {"docs/reference/performance.md": ("etcd",), "docs/reference/sizing.md": ("sizing",)}


class Refused(Exception):
    """The figures must not go into the pages."""


@dataclasses.dataclass(frozen=True)
class Origin:
    """What was measured, and where."""
    commit: str
    machine: str
    versions: dict[str, str]  # by side
    plan: rows.Plan


@dataclasses.dataclass(frozen=True)
class Report:
    """The generated texts that one benchmark command writes into the pages."""
    name: str  # in results.json
    pages: Mapping[str, tuple[str, ...]]  # the names of the texts, by the path of their page
    plan: rows.Plan  # figures of any other plan are refused
    texts: Callable[[Origin, rows.Figures], dict[str, str]]


def digits(value: float, count: int = 3) -> str:
    """So many significant digits, without an exponent."""
    value = float(f"{value:.{count}g}")
    return f"{value:,.{max(0, count - 1 - math.floor(math.log10(abs(value)))) if value else 0}f}"


def unit_of(key: str, value: float) -> tuple[float, str]:
    """The divisor and the unit for a value, by the end of its key."""
    if key.endswith("_us"):
        return (1, " µs") if value < 999.5 else (1e3, " ms") if value < 999_500 else (1e6, " s")
    if key.endswith("_bytes"):
        return 1 << 20, " MiB"
    return 1, " %" if key.endswith("_percent") else "/s"


def measured(figures: rows.Figures, lines: Iterable[rows.Line]) -> list[rows.Line]:
    """A line that is newer than the stored results is left out."""
    return [line for line in lines if line.sides[0] in figures.get(line.key, {})]


def median_of(figures: rows.Figures, key: str, side: str) -> float:
    """Rounded as it is printed, so that a reader can compute each ratio from its row."""
    values = figures.get(key, {}).get(side)
    if not values:
        raise Refused(f"{key} was not measured for {side}")
    median = statistics.median(values)
    divisor, _ = unit_of(key, median)
    return float(f"{median / divisor:.3g}") * divisor


def cell(figures: rows.Figures, key: str, side: str = "tenure", with_range: bool = True) -> str:
    median = median_of(figures, key, side)
    values = figures[key][side]
    divisor, unit = unit_of(key, median)
    text = digits(median / divisor) + unit
    if with_range and len(values) > 1:
        text += f" ({digits(min(values) / divisor)}–{digits(max(values) / divisor)})"
    return text


def advantage(figures: rows.Figures, line: rows.Line) -> float:
    """How many times better tenure's figure is than the best of the others, as it is printed."""
    ours, *theirs = (median_of(figures, line.key, side) for side in line.sides)
    ratio = ours / max(theirs) if line.key.endswith("per_second") else min(theirs) / ours
    return float(f"{ratio:.2g}")


def advantage_cell(figures: rows.Figures, line: rows.Line) -> str:
    return digits(advantage(figures, line), 2) if len(line.sides) > 1 else "–"


def table(head: list[str], lines: list[list[str]]) -> str:
    first, *rest = (f"| {' | '.join(cells)} |" for cells in (head, *lines))
    return "\n".join((first, "|---" * len(head) + "|", *rest))


def names_of_sides(origin: Origin) -> list[str]:
    return ["tenure", f"etcd {origin.versions['bookworm']} (Debian 12)",
            f"etcd {origin.versions['trixie']} (Debian 13)"]


def comparison(origin: Origin, figures: rows.Figures, what: str,
               lines: tuple[rows.Line, ...]) -> str:
    return table([what, *names_of_sides(origin), "advantage", "ROW"], [
        [line.label, *(cell(figures, line.key, side) if side in line.sides else "–"
                       for side in rows.SIDES),
         advantage_cell(figures, line), f"`{line.key.partition('/')[0]}`"]
        for line in measured(figures, lines)])


def source(origin: Origin) -> str:
    return (f"Measured at commit {origin.commit} (version {origin.versions['tenure']}), on "
            f"{origin.machine}.\nThe members and the load share this machine, and use mTLS on the "
            "client port and the peer port.")


def etcd(origin: Origin, figures: rows.Figures) -> str:
    plan = origin.plan
    return "\n\n".join((
        f"{source(origin)}\nA figure with a range in brackets is the median of {plan.rounds} "
        f"rounds, or of {plan.kills} kills or {plan.freezes} freezes of the leader. "
        f"A round of a load lasts {plan.seconds:g} s, with a second load "
        f"{plan.background_seconds:g} s.\nThe load of Kubernetes lasts "
        f"{plan.kubernetes_seconds:g} s. Values have {rows.VALUE_BYTES} bytes unless a row gives "
        "another size.",
        comparison(origin, figures, "three members", rows.CLUSTER_LINES),
        comparison(origin, figures, f"one member with {plan.sized(rows.LARGE_KEYS):,} values of "
                   f"{rows.LARGE_VALUE_BYTES} bytes", rows.LARGE_LINES)))


def sizing(origin: Origin, figures: rows.Figures) -> str:
    stores = table(
        [f"keys with values of {rows.SIZING_VALUE_BYTES:,} bytes", "counted against the quota",
         "resident memory", "peak memory", "disk"],
        [[f"{origin.plan.sized(keys):,}",
          *(cell(figures, f"sizing-stores/{keys}/{name}_bytes") if keys or name != "quota" else "–"
            for name in ("quota", "memory", "peak", "disk"))] for keys in rows.SIZING_KEYS])
    loads = table(
        [f"{rows.SIZING_CLIENTS} clients over {rows.SIZING_CONNECTIONS} connections", "rate",
         "share of one core, at the busiest member", "history per minute"],
        [["no requests", "–", cell(figures, "sizing-rates/idle/core_percent"), "–"],
         *([rows.OPERATIONS[operation],
            *(cell(figures, f"sizing-rates/{operation}-{rate}/{name}")
              if operation == "put" or name != "history_bytes" else "–"
              for name in ("per_second", "core_percent", "history_bytes"))]
           for operation, rate in rows.SIZING_LOADS)])
    return "\n\n".join((
        f"Measured at commit {origin.commit}, on the machine of [the comparison with etcd]"
        "(performance.md#beside-etcd). A single member, after each key was written once "
        "(`sizing-stores`):", stores,
        f"Three members with mTLS, values of {rows.VALUE_BYTES} bytes, and "
        f"{origin.plan.sizing_seconds:g} s at each rate (`sizing-rates`):", loads))


def texts(origin: Origin, figures: rows.Figures) -> dict[str, str]:
    """The text of each name. Refuses if a figure is missing."""
    return {one.__name__: one(origin, figures) for one in (etcd, sizing)}


BESIDE_ETCD = Report("etcd", PAGES, rows.Plan(), texts)
