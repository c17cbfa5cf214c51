"""Prints the figures of each database, the slowest first, and counts those that miss a goal."""

import os
import re
import statistics
from collections.abc import Iterator
from typing import Any

OURS, PEER = "ours", "peer"
PAGE, EXPORT, REFRESH, COMMAND = "page", "export", "refresh", "command"
MAX_SECONDS = {PAGE: 0.2, REFRESH: 0.02}
MAX_GROWTH = {PAGE: 3, REFRESH: 3, EXPORT: 10, COMMAND: 3}
NOISE = 0.02  # seconds, below which growth says nothing
HAS_OWN_GOAL = re.compile(r"^/$|^/.*(pdf|pdf-full|export/)$|^chaosboard (list|run .*|manage help)$")
GROUPS = {"PDFs": re.compile(r"/pdf(-full)?$"), "`manage` commands": re.compile(r"^chaosboard manage ")}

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
    print("", *problems, sep="\n")
    for database, of_commits in figures.items():
        print(f"\n{database}, {[*of_commits[OURS]][-1]} size:", *summarize(of_commits), sep="\n  ")
    print("", f"speed: {len(problems)} problems (load {os.getloadavg()[0]:.1f})", sep="\n")
    return len(problems)


def summarize(of_commits: dict[str, BySize]) -> Iterator[str]:
    """Yields the figures that the goals are about, at the last size. A ratio is our time divided by the peer's."""
    last = {who: [*by_size.values()][-1] for who, by_size in of_commits.items()}
    for who, figures in last.items():
        if pages := seconds_of(figures, PAGE):
            slow, worst = (
                sum(each > MAX_SECONDS[PAGE] for each in pages.values()),
                max(pages, key=pages.__getitem__),
            )
            yield (
                f"{who}: {len(pages)} pages and API calls, median {statistics.median(pages.values()) * 1e3:.0f} ms, "
                f"{slow} above {MAX_SECONDS[PAGE] * 1e3:.0f} ms, worst {pages[worst] * 1e3:.0f} ms: {worst}"
            )
        for kind in (PAGE, EXPORT):
            noticeable = (name for name, each in seconds_of(figures, kind).items() if each > NOISE)
            factor, name = max(
                ((growth(of_commits[who], name) or 0, name) for name in noticeable), default=(0, "")
            )
            if factor:
                yield f"{who}: worst growth of any {kind}, {factor:.1f} times: {name}"
    ours, peer = seconds_of(last[OURS]), seconds_of(last.get(PEER, {}))
    for name, seconds in ours.items():
        if last[OURS][name]["kind"] == REFRESH or HAS_OWN_GOAL.search(name):
            beside = (
                f", {seconds / peer[name]:.2f} of the peer's {peer[name] * 1e3:.0f} ms"
                if name in peer
                else ""
            )
            yield f"{name}: {seconds * 1e3:.0f} ms{beside}"
    for group, pattern in GROUPS.items():
        if ratios := sorted(ours[name] / peer[name] for name in ours.keys() & peer if pattern.search(name)):
            spread = f"{ratios[0]:.2f} to {ratios[-1]:.2f}"
            yield f"{len(ratios)} {group}: median {statistics.median(ratios):.2f} of the peer, from {spread}"


def seconds_of(figures: dict[str, dict[str, Any]], kind: str = "") -> dict[str, float]:
    """Returns the time of each name that has one. A `kind` leaves out the others."""
    timed = {name: figure for name, figure in figures.items() if figure.get("seconds")}
    return {name: figure["seconds"] for name, figure in timed.items() if kind in ("", figure["kind"])}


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
