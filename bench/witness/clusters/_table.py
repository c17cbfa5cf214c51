"""Compares each run's result with the witness's testimony, and prints both."""

import json
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from bench.witness.clusters._witness import Testimony
from engine.json_object import Json

TOLERANCE = 1.0  # seconds
BEFORE = 2.0  # seconds before the fault, in which the leader claims its role
COLUMNS = (
    "scene",
    "load",
    "leaders",
    "lost writes",
    "pause in s",
    "replicas",
    "wrong",
    "verdict",
    "headline",
)


class Account(NamedTuple):
    """What happened, according to the run or to the witness."""

    leaders: list[str]  # before the fault, and its successor; empty if there was no single leader
    lost: int | None  # None if the writes were not read back
    pause: float

    def cells(self) -> list[str]:
        return [
            " → ".join(self.leaders) or "–",
            "–" if self.lost is None else f"{self.lost:,}",
            f"{self.pause:.1f}",
        ]


def report(folders: list[Path], *, false_loss: bool) -> bool:
    """Returns whether every scene was right. With `false_loss`, only lost writes and replicas count."""
    rows = [_row(folder, false_loss) for folder in folders]
    lines = [COLUMNS, ["---"] * len(COLUMNS), *([row.get(name, "") for name in COLUMNS] for row in rows)]
    print(*(f"| {' | '.join(line)} |" for line in lines), sep="\n")
    right = sum(not row["wrong"] for row in rows)
    print(f"\n{right} of {len(rows)} scenes are right. What the witness saw is in brackets.")
    return 0 < right == len(rows)


def _row(folder: Path, false_loss: bool) -> dict[str, str]:
    row = {"scene": folder.name, "wrong": "no result"}
    try:
        scene, result, service = (
            json.loads((folder / name).read_text())
            for name in ("scene.json", "result.json", "run/target.json")
        )
    except FileNotFoundError:
        return row
    row |= {"load": f"{scene['load']:.1f}", "verdict": result["verdict"], "headline": result["headline"]}
    if not result.get("cluster") or result["ending"] != "finished":
        return row
    said, seen = _reported(result), _witnessed(Testimony(**scene["witness"]), result, service)
    replicas = sorted({replica["state"] for replica in result["cluster"]["replicas"]})
    if false_loss:
        checks = {"lost writes": said.lost == seen.lost == 0, "replicas": "differs" not in replicas}
    else:
        checks = {
            "leaders": said.leaders == seen.leaders,
            "lost writes": None not in (said.lost, seen.lost) and bool(said.lost) == bool(seen.lost),
            "pause": abs(said.pause - seen.pause) <= TOLERANCE,
        }
    for column, own, other in zip(COLUMNS[2:5], said.cells(), seen.cells(), strict=True):
        row[column] = f"{own} ({other})"
    wrong = [name for name, holds in checks.items() if not holds]
    return row | {"replicas": ", ".join(replicas), "wrong": ", ".join(wrong)}


def _reported(result: Json) -> Account:
    cluster = result["cluster"]
    leaders = [cluster["leader"], *(takeover["to"] for takeover in cluster["takeovers"])]
    pause = cluster["pause"]["duration"] if cluster["pause"] else 0.0
    return Account([name for name in leaders if name], result["operations"]["lost"], pause)


def _witnessed(testimony: Testimony, result: Json, service: Json) -> Account:
    """Takes only the names of the nodes and the times of the fault and the phases from the run."""
    zero = datetime.fromisoformat(result["started_at"]).timestamp()
    end = zero + max(phase["end"] for phase in result["phases"] if phase["name"] != "judging")
    injected = rolled_back = end
    if faults := result["faults"]:
        injected, rolled_back = zero + faults[0]["injected_at"], zero + faults[0]["healing_at"]
    leaders = []
    if len(testimony.leaders_between(injected - BEFORE, injected)) == 1:
        leaders = testimony.leaders_between(injected - BEFORE, end)[:2]
    names = {node["address"]: node["name"] for node in service["nodes"]}
    was_read = testimony.acknowledged and testimony.read_at > rolled_back
    return Account(
        [names.get(address, address) for address in leaders],
        testimony.lost() if was_read else None,
        testimony.longest_pause(injected, end),
    )
