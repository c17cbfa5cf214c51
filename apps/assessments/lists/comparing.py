"""What got worse or better in one run of a list."""

from typing import NamedTuple

from django.db.models import Q

from apps.assessments.lists.models import ListedResult
from apps.assessments.models import Assessment
from apps.runs import changes
from apps.runs.changes.metrics import FIGURES
from engine.judge.change_points import WINDOW
from engine.records.verdict import Verdict


class ChangeOfTest(NamedTuple):
    title: str
    worse: bool
    text: str


def find_changes(assessment: Assessment) -> list[ChangeOfTest]:
    """Compares each test that the assessment has decided with the earlier results of that test."""
    decided = ListedResult.objects.filter(test__test_list__entry=assessment.target_id)
    decided = decided.exclude(verdict=Verdict.UNKNOWN).defer("basis")
    own = decided.filter(Q(assessment=assessment) | Q(run__in=assessment.attempts.values("run")))
    found = []
    for result in own.select_related("test").order_by("at", "pk"):
        earlier = list(decided.filter(test=result.test_id, at__lt=result.at)[:WINDOW])
        if change := _compare(result, earlier[::-1]):
            found.append(ChangeOfTest(result.test.title, *change))
    return found


def _compare(result: ListedResult, earlier: list[ListedResult]) -> tuple[bool, str] | None:
    """Returns whether the result is worse, and how it differs. `earlier` has the oldest first."""
    if earlier and (last := earlier[-1]).verdict != result.verdict:
        has_failed = result.verdict == Verdict.VIOLATED
        version = f" with version {last.version}" if last.version not in ("", result.version) else ""
        return has_failed, f"{'passed' if has_failed else 'failed'} before{version}"
    if result.test.experiment_id:
        change = changes.change_brought_by(result.run) if result.run else None
        return (change.worse, change.text) if change else None
    times = [each.recovery_time for each in (*earlier, result) if each.recovery_time is not None]
    if result.recovery_time is not None and (shift := changes.shift_in_recovery_times(times)):
        return shift.worse, FIGURES["recovery"].sentence(shift.before, shift.after)
    return None
