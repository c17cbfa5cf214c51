"""What an assessment has asked: each kind of weakness is found, clear or not tested."""

from collections.abc import Sequence

from engine.assessment._checking import Checked
from engine.assessment.reading import Reading
from engine.assessment.result import CLEAR, FOUND, NOT_TESTED, KindState
from engine.assessment.rules import REGISTRY


def states(reading: Reading, latest: Sequence[Checked], *, is_quick: bool) -> tuple[KindState, ...]:
    """`latest` are the checks of the last run of each question."""
    every = (_state(kind, reading, latest, is_quick) for kind in REGISTRY.names())
    return tuple(sorted(every, key=lambda each: (FOUND, CLEAR, NOT_TESTED).index(each.state)))


def _state(kind: str, reading: Reading, latest: Sequence[Checked], is_quick: bool) -> KindState:
    rule = REGISTRY.get(kind)()
    if any(finding.kind == kind for finding in reading.findings):
        return KindState(kind, FOUND)
    if any(finding.kind == kind for finding in reading.unconfirmed):
        return KindState(kind, NOT_TESTED, "Seen once, not confirmed")
    for finding in (*reading.findings, *reading.unconfirmed):
        if any(key.partition(":")[0] == kind for key in finding.covers):
            return KindState(kind, NOT_TESTED, f"Hidden by {finding.kind}")
    clear = (checked.observation for checked in latest if any(kind in each.kinds for each in checked.cleared))
    if any(map(rule.is_tested_by, clear)):
        return KindState(kind, CLEAR)
    return KindState(kind, NOT_TESTED, f"Needs {'the full assessment, or ' * is_quick}{rule.needs}")
