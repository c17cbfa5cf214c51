"""Prints each contradicted claim, and the sums of each application."""

import json
import statistics
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

from bench.witness._claims import COUNT, DURATION, FACT, Claim, claims
from bench.witness._facts import Facts
from bench.witness._screen import Screen

MOST_UNTOLD = 1 / 20  # share of the scenes
COLUMNS = (
    "application",
    "scenes",
    "median load",
    "false claims",
    "durations off",
    "counts off",
    "can't tell",
)


class Scene(NamedTuple):
    screen: Screen
    claims: list[Claim]
    load: float


def report(folder: Path) -> bool:
    """Returns whether all claims held, and enough scenes had a verdict."""
    applications: dict[str, list[Scene]] = defaultdict(list)
    for file in sorted(folder.glob("*/scene.json")):
        name, kept = file.parent.name, json.loads(file.read_text())
        if "screen" not in kept:
            print(f"{name}: the form refused: {kept['form']}")
            continue
        screen = Screen(**kept["screen"])
        scene = Scene(screen, list(claims(screen, Facts(kept))), kept["load"])
        applications[name.partition("-")[0]].append(scene)
        if screen.cannot_tell:
            print(f"{name}: can't tell: {screen.headline}")
        for claim in scene.claims:
            if claim.contradiction:
                print(f"{name}: “{claim.words}”, but the witness saw: {claim.contradiction}")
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
    return held and sum(scene.screen.cannot_tell for scene in scenes) <= MOST_UNTOLD * len(scenes)


def _row(name: str, scenes: list[Scene]) -> list[str]:
    def wrong(sort: str) -> str:
        made = [claim for scene in scenes for claim in scene.claims if claim.sort == sort]
        return f"{sum(bool(claim.contradiction) for claim in made)} of {len(made)}"

    load = statistics.median(scene.load for scene in scenes)
    untold = sum(scene.screen.cannot_tell for scene in scenes)
    return [name, str(len(scenes)), f"{load:.1f}", *map(wrong, (FACT, DURATION, COUNT)), str(untold)]
