"""Which runs belong to a period, and their totals."""

from datetime import datetime
from statistics import median
from typing import NamedTuple

from django.db.models import Count, Q, QuerySet

from apps.assessments.lists.models import ListedResult
from apps.assessments.lists.period.objectives import meets_objective
from apps.assessments.lists.period.parts import RunOfTest, Totals
from engine.experiment.objectives import Objectives
from engine.records.verdict import Verdict

COUNTED = Q(is_repeat=False) | Q(verdict=Verdict.VIOLATED)


def results_between(start: datetime, end: datetime) -> QuerySet[ListedResult]:
    """Returns the visible results in the period, of the tests that had joined a list by its end."""
    rows: QuerySet[ListedResult] = ListedResult.objects.filter(
        at__gte=start, at__lt=end, test__added_at__lt=end
    )
    return rows


def totals_of(results: QuerySet[ListedResult]) -> Totals:
    return Totals(
        **results.aggregate(
            runs=Count("pk", filter=COUNTED),
            passed=Count("pk", filter=COUNTED & Q(verdict=Verdict.HELD)),
            failed=Count("pk", filter=Q(verdict=Verdict.VIOLATED)),
            scheduled=Count("pk", filter=COUNTED & Q(is_scheduled=True)),
            repeats=Count("pk", filter=~COUNTED),
        )
    )


class Recoveries(NamedTuple):
    """`median` is of the runs in which users had an outage, and `measured` counts those without one too."""

    median: float | None
    measured: int
    not_recovered: int


def recoveries_of(results: QuerySet[ListedResult]) -> Recoveries:
    """Returns the median recovery time of these results, with the counts behind it.

    Leaves out the outages that chaosboard chose to keep: those of alert tests, and of questions until their rollback.
    """
    decided = results.filter(COUNTED, tests_alerts=False).exclude(verdict=Verdict.UNKNOWN).order_by()
    decided = decided.exclude(needed_rollback=True, has_recovered=True, assessment__isnull=False)
    measured = decided.filter(Q(recovery_time__isnull=False) | Q(has_recovered=False))
    times: list[float | None] = list(measured.values_list("recovery_time", flat=True))
    outages = list(filter(None, times))
    return Recoveries(median(outages) if outages else None, len(times), times.count(None))


def describe_run(result: ListedResult, title: str, limits: Objectives) -> RunOfTest:
    details = result.details or {}
    return RunOfTest(
        test=result.test_id,
        title=title,
        run=result.run_number,
        is_stored=result.run_id is not None and details.get("requested_by") is not None,
        assessment=result.assessment_id,
        at=result.at,
        verdict=result.verdict,
        text=result.text,
        version=result.version,
        recovery_time=result.recovery_time,
        has_recovered=result.has_recovered,
        needed_rollback=result.needed_rollback,
        lost=result.lost,
        lost_for=result.lost_for,
        written=result.written,
        objectives=limits,
        meets_rto=meets_objective(result, "rto", limits),
        meets_rpo=meets_objective(result, "rpo", limits),
        meets_max_lost_writes=meets_objective(result, "max_lost_writes", limits),
        requested_by=details.get("requested_by"),
        approved_by=details.get("approved_by"),
        is_scheduled=result.is_scheduled,
        is_rolled_back=details.get("is_rolled_back"),
        is_repeat=result.is_repeat,
        load=details.get("load"),
    )
