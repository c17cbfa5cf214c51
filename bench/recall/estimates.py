"""Whether the time left held in real assessments: `python -m bench.recall.estimates DIR …`.

It reads the assessments that `bench.recall` and `bench.applications` have left with `--keep DIR`. Before each step,
it compares the upper end of the printed range with the time that the remaining runs took. There is no peer.
The exit status is 1 if an assessment took longer than its first range.
"""

import math
import sys
from pathlib import Path
from typing import NamedTuple

from engine import state
from engine.assessment import Plan, Try
from engine.judge.result import Result
from engine.run.assess_progress import time_left


class Reading(NamedTuple):
    shown: str
    upper_end: int  # minutes, as printed
    took: float  # minutes

    @property
    def holds(self) -> bool:
        return self.took <= self.upper_end


def readings(folder: Path) -> list[Reading]:
    plan = Plan.from_dict(state.read(folder / "plan.json") or {})
    tries: list[Try] = []
    while one := state.read(folder / f"try-{len(tries)}.json"):
        tries.append(Try(one["step"], one["run"], Result.from_dict(one["result"]), one["took"]))
    found = []
    for i, step in enumerate(plan.step(each.step) for each in tries):
        if step.questions:
            left = time_left(plan, tries[:i], step)
            found.append(Reading(str(left), math.ceil(left.most / 60), sum(t.took for t in tries[i:]) / 60))
    return found


def main(folders: list[Path]) -> int:
    assessments = {
        plan.relative_to(folder).parts[0]: found
        for folder in folders
        for plan in sorted(folder.glob("*/**/assessments/*/plan.json"))
        if (found := readings(plan.parent))
    }
    if not assessments:
        sys.exit("No assessment found. Name a directory that a bench has written with --keep.")
    print("| assessment | first range | minutes | ranges that held |\n|---|---|---|---|")
    for name, found in assessments.items():
        held = sum(reading.holds for reading in found)
        print(f"| {name} | {found[0].shown} | {found[0].took:.1f} | {held} of {len(found)} |")
    first = [found[0].holds for found in assessments.values()]
    every = [reading.holds for found in assessments.values() for reading in found]
    print(f"\n{sum(first)} of {len(first)} first ranges held, and {sum(every)} of all {len(every)}.")
    return int(not all(first))


if __name__ == "__main__":
    sys.exit(main([Path(word) for word in sys.argv[1:]]))
