"""The four figures at the top of the Overview."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple

from apps.assessments.lists.period import recoveries_of, results_between, totals_of
from apps.assessments.models import Assessment
from apps.dashboard.models import Period
from apps.monitors.uptime import FAIR_DAY, GOOD_DAY
from engine.formats.text import capitalize, count, recovery_time, seconds, share

BEFORE = {Period.DAY: "the day before", Period.WEEK: "the week before", Period.MONTH: "the month before"}


@dataclass(frozen=True)
class KeyFigures:
    """`runs` are those of the applications' tests, without the `repeats` of *Verify fix* that did not fail.

    Recovery times are medians of the runs in which users had an outage.
    """

    open_defects: int
    critical_defects: int
    new_defects: int
    fixed_defects: int
    tested_services: int
    recovery_time: float | None
    recovery_time_before: float | None
    runs: int
    passed: int
    failed: int
    scheduled: int
    repeats: int
    assessments: int
    measured: int
    not_recovered: int
    uptime: float | None
    incidents: int
    open_incidents: int


class Tile(NamedTuple):
    key: str
    name: str
    value: str
    tone: str
    note: str


def run_figures(start: datetime, end: datetime) -> dict[str, Any]:
    results = results_between(start, end)
    totals, recoveries = totals_of(results), recoveries_of(results)
    return {
        "recovery_time": recoveries.median,
        "recovery_time_before": recoveries_of(results_between(start - (end - start), start)).median,
        "runs": totals.runs,
        "passed": totals.passed,
        "failed": totals.failed,
        "scheduled": totals.scheduled,
        "repeats": totals.repeats,
        "assessments": Assessment.objects.filter(finished_at__range=(start, end)).count(),
        "measured": recoveries.measured,
        "not_recovered": recoveries.not_recovered,
    }


def tiles(figures: KeyFigures, period: Period | None) -> list[Tile]:
    return [
        Tile("defects", "Open defects", *_defects_tile(figures)),
        Tile("recovery", "Median recovery time", *_recovery_tile(figures, period)),
        Tile("runs", "Runs passed", *_runs_tile(figures)),
        Tile("uptime", "Uptime", *_uptime_tile(figures)),
    ]


def _join_counts(**numbers: int) -> str:
    return " · ".join(f"{number:,} {word}" for word, number in numbers.items() if number)


def _defects_tile(f: KeyFigures) -> tuple[str, str, str]:
    if not f.open_defects and not f.tested_services:
        return "Unknown", "unknown", "no scores were recorded" if f.runs else "no service was tested yet"
    note = _join_counts(critical=f.critical_defects, new=f.new_defects, fixed=f.fixed_defects)
    tone = "bad" if f.open_defects else "ok"
    return f"{f.open_defects:,}", tone, note or f"in {count(f.tested_services, 'tested service')}"


def _recovery_tile(f: KeyFigures, period: Period | None) -> tuple[str, str, str]:
    """Returns the tile's value, tone and note. A longer median gets no color, as other tests may have run."""
    value = capitalize(recovery_time(f.recovery_time, broken=f.not_recovered > 0, measured=f.measured > 0))
    before = f.recovery_time_before
    note = f"{'none measured' if before is None else seconds(before)} {BEFORE[period] if period else 'in the period before'}"
    if f.not_recovered:
        return value, "warn", f"{count(f.not_recovered, 'run')} did not recover · {note}"
    return value, "unknown" if f.recovery_time is None else "", note


def _runs_tile(f: KeyFigures) -> tuple[str, str, str]:
    counts = _join_counts(failed=f.failed, inconclusive=f.runs - f.passed - f.failed, scheduled=f.scheduled)
    left_out = f"{count(f.repeats, 'repeat')} of Verify fix not counted" if f.repeats else ""
    note = " · ".join(filter(None, (counts, left_out))) or "in this period"
    return (f"{f.passed:,} of {f.runs:,}", "", note) if f.runs else ("No runs", "unknown", note)


def _uptime_tile(f: KeyFigures) -> tuple[str, str, str]:
    still_open = f" ({f.open_incidents:,} open)" if f.open_incidents else ""
    note = f"{count(f.incidents, 'incident')}{still_open}, experiments excluded"
    if f.uptime is None:
        return "No data", "unknown", note
    if f.uptime >= GOOD_DAY:
        return share(f.uptime), "" if f.open_incidents else "ok", note
    return share(f.uptime), "warn" if f.uptime >= FAIR_DAY else "bad", note
