"""Prints the figures of each database, the slowest first, and counts those that miss a goal."""

import os
from collections.abc import Iterator
from typing import Any

OURS, PEER = "ours", "peer"
PAGE, EXPORT, REFRESH, COMMAND = "page", "export", "refresh", "command"
MAX_SECONDS = {PAGE: 0.2, REFRESH: 0.02}
MAX_GROWTH = {PAGE: 3, REFRESH: 3, EXPORT: 10, COMMAND: 3}
NOISE = 0.02  # seconds, below which growth says nothing

BySize = dict[str, dict[str, dict[str, Any]]]  # and then by name
Figures = dict[str, dict[str, BySize]]  # by database, and by OURS or PEER


def print_tables(figures: Figures) -> int:
    """Returns the number of problems."""
    problems = []
    for database, of_commits in figures.items():
        columns = [(who, size) for who, by_size in of_commits.items() for size in by_size]
        print(
            f"\n{database}: ms of processor time\n",
            *(f"{f'{who} {size}':>11}" for who, size in columns),
            "growth",
        )
        ours = of_commits[OURS]
        largest = [*ours.values()][-1]
        for name in sorted(largest, key=lambda name: -largest[name].get("seconds", 0)):
            if "seconds" in largest[name]:
                cells = (of_commits[who][size].get(name, {}).get("seconds") for who, size in columns)
                times = (f"{seconds * 1e3:11.0f}" if seconds else f"{'–':>11}" for seconds in cells)
                factor = growth(ours, name)
                print("", *times, f"{factor:6.1f}" if factor else f"{'–':>6}", name)
        problems += [f"{database}, {problem}" for problem in find_problems(ours)]
    print("", *problems, f"speed: {len(problems)} problems (load {os.getloadavg()[0]:.1f})", sep="\n")
    return len(problems)


def growth(by_size: BySize, name: str) -> float | None:
    usual, large = (by_size.get(size, {}).get(name, {}).get("seconds") for size in ("usual", "large"))
    return large / usual if usual and large else None


def find_problems(by_size: BySize) -> Iterator[str]:
    for size, figures in by_size.items():
        for name, figure in figures.items():
            seconds, kind = figure.get("seconds", 0), figure["kind"]
            if "problem" in figure:
                yield f"{size}: NOT TIMED {name}: {figure['problem']}"
            elif seconds > MAX_SECONDS.get(kind, seconds):
                yield f"{size}: {name} takes {seconds * 1e3:.0f} ms"
            if (
                size == "large"
                and seconds > NOISE
                and (factor := growth(by_size, name) or 0) > MAX_GROWTH[kind]
            ):
                yield f"{name} grows {factor:.1f} times"
        with_format = {
            figure["export"] for figure in figures.values() if "export" in figure and "seconds" in figure
        }
        for route in sorted(
            {figure["export"] for figure in figures.values() if "export" in figure} - with_format
        ):
            yield f"{size}: NOT TIMED {route}: it has none of the formats"
