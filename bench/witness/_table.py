"""Prints each contradicted claim, and the sums of each application."""

import json
import statistics
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

from bench.witness import _causes
from bench.witness._claims import COUNT, DURATION, FACT, Claim, claims
from bench.witness._facts import Facts
from bench.witness._screen import Screen

MOST_UNTOLD = 1 / 20  # share of the scenes
LEAST_SPECIFIC = 3 / 4  # share of the failed scenes
SORTS = (FACT, DURATION, COUNT, _causes.BLAME, _causes.ADVICE)
COLUMNS = (
    "application",
    "scenes",
    "median load",
    "false claims",
    "durations off",
    "counts off",
    "wrong causes",
    "wrong advice",
    "specific causes",
    "can't tell",
)


class Scene(NamedTuple):
    screen: Screen
    claims: list[Claim]
    load: float


def report(folder: Path) -> bool:
    """Returns whether all claims held, and enough scenes had a verdict and a specific cause."""
    applications: dict[str, list[Scene]] = defaultdict(list)
    for file in sorted(folder.glob("*/scene.json")):
        name, kept = file.parent.name, json.loads(file.read_text())
        if "screen" not in kept:
            print(f"{name}: the form refused: {kept['form']}")
            continue
        screen, facts = Screen(**kept["screen"]), Facts(kept)
        scene = Scene(screen, [*claims(screen, facts), *_causes.claims(screen, facts)], kept["load"])
        applications[name.partition("-")[0]].append(scene)
        if screen.cannot_tell:
            print(f"{name}: can't tell: {screen.headline}")
        for claim in scene.claims:
            if claim.contradiction:
                print(f"{name}: “{claim.words}”, but the witness saw: {claim.contradiction}")
    _print_findings(folder)
    scenes = [scene for own in applications.values() for scene in own]
    if not scenes:
        return False
    rows = [
        COLUMNS,
        ["---"] * len(COLUMNS),
        *(_row(*each) for each in (*applications.items(), ("all", scenes))),
    ]
    print("", *(f"| {' | '.join(row)} |" for row in rows), sep="\n")
    held = not any(claim.contradiction for scene in scenes for claim in scene.claims)
    specific, failed = _specific(scenes)
    held &= specific >= LEAST_SPECIFIC * failed
    return held and sum(scene.screen.cannot_tell for scene in scenes) <= MOST_UNTOLD * len(scenes)


def _print_findings(folder: Path) -> None:
    """Those of each assessment. A person checks their lines against the application's source."""
    for file in sorted(folder.glob("*-assessment.json")):
        for finding in json.loads(file.read_text())["findings"]:
            print(f"{file.stem}: {finding['key']} at {finding['location'] or 'no line'}")


def _specific(scenes: list[Scene]) -> tuple[int, int]:
    """Returns how many failed scenes have a specific cause, and how many failed."""
    failed = [scene.screen for scene in scenes if scene.screen.pills[0] == "Failed"]
    return sum(map(_causes.is_specific, failed)), len(failed)


def _row(name: str, scenes: list[Scene]) -> list[str]:
    def wrong(sort: str) -> str:
        made = [claim for scene in scenes for claim in scene.claims if claim.sort == sort]
        return f"{sum(bool(claim.contradiction) for claim in made)} of {len(made)}"

    load = statistics.median(scene.load for scene in scenes)
    untold = sum(scene.screen.cannot_tell for scene in scenes)
    specific = "{} of {}".format(*_specific(scenes))
    return [name, str(len(scenes)), f"{load:.1f}", *map(wrong, SORTS), specific, str(untold)]
