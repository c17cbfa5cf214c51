"""The recovery time of each run, as data for Plotly and for the PDF. `x` counts days, and `y` seconds."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime
from math import ceil

from apps.applications.recovery.content import words
from apps.assessments.lists.period import Figures, RunOfTest
from apps.axis import nice
from apps.hours.periods import DAY, Period, midnight_before, to_local_time
from engine.formats.json_object import Json
from engine.formats.text import count, display_word
from engine.records.verdict import Verdict

TONES = ("slate", "cyan", "brown", "olive", "rose", "blue")  # of the tests that get a line
ABOVE = 1.25  # the height of the runs that did not recover, as a multiple of the highest time
LABEL_GAP = 0.085  # between two names, as a share of the chart's height
MAX_TICKS = 7


def build_chart(figures: Figures, period: Period) -> Json | None:
    """Returns the data of the recovery chart, or None if no run has measured a recovery."""
    by_test = defaultdict(list)
    for run in figures.runs:
        if run.verdict != Verdict.UNKNOWN and (run.recovery_time is not None or not run.has_recovered):
            by_test[run.test].append(run)
    if not by_test:
        return None
    days, runs = _days_since_start(period.end, period), [run for own in by_test.values() for run in own]
    limits = list(_rto_lines(figures, period))
    highest = max([*(run.recovery_time or 0.0 for run in runs), *(line["y"] for line in limits)]) or 1.0
    above = highest * ABOVE
    y_ticks = _time_ticks(highest, limits)
    if has_unrecovered := not all(run.has_recovered for run in runs):
        y_ticks.append({"y": above, "text": "Not recovered"})
    top = (above if has_unrecovered else highest) * 1.08
    series = _build_series(sorted(by_test.values(), key=_rank), above, period)
    _spread_labels(series, top)
    ticks = {"x_ticks": _day_ticks(period), "y_ticks": y_ticks}
    return {"days": days, "top": top, "limits": limits, "series": series, **ticks}


def _days_since_start(moment: datetime, period: Period) -> float:
    return round((to_local_time(moment) - period.start) / DAY, 3)


def _rank(runs: Sequence[RunOfTest]) -> tuple[bool, bool, float]:
    """Returns a sort key for the runs of a test: failed tests first, and then the slowest."""
    has_passed = all(run.verdict == Verdict.HELD for run in runs)
    return runs[-1].has_recovered, has_passed, -max(run.recovery_time or 0.0 for run in runs)


def _build_series(by_test: Sequence[Sequence[RunOfTest]], above: float, period: Period) -> list[Json]:
    """Returns a line for each of the first tests, and one series of dots for all others."""

    def point(run: RunOfTest) -> Json:
        when = words.day_and_run(run.at, run.run, period)
        return {
            "x": _days_since_start(run.at, period),
            "y": run.recovery_time if run.has_recovered else above,
            "is_failed": run.verdict == Verdict.VIOLATED,
            "has_recovered": run.has_recovered,
            "text": [run.title, f"{when}: {display_word(run.verdict)}", words.recovery_in_words(run)],
        }

    series: list[Json] = [
        {
            "name": runs[-1].title,
            "tone": tone if runs[-1].has_recovered else "red",
            "has_line": True,
            "points": [point(run) for run in runs],
        }
        for runs, tone in zip(by_test, TONES, strict=False)
    ]
    if others := by_test[len(TONES) :]:
        points = [point(run) for runs in others for run in runs]
        name = count(len(others), "other test")
        series.append({"name": name, "tone": "muted", "has_line": False, "points": points})
    return series


def _spread_labels(series: Sequence[Json], top: float) -> None:
    """Sets the height of each series' label: near its last point, but clear of the other labels."""
    gap, lowest = top * LABEL_GAP, 0.0
    ordered = sorted(series, key=lambda each: each["points"][-1]["y"])
    for place, each in enumerate(ordered):
        highest = top - gap * (len(ordered) - place - 0.5)
        each["label_y"] = min(max(each["points"][-1]["y"], lowest), highest)
        lowest = each["label_y"] + gap


def _rto_lines(figures: Figures, period: Period) -> Iterator[Json]:
    """Yields a horizontal line for each stretch of time in which an RTO was set."""
    changes = [each for each in figures.changes_of_objectives if each.before.rto != each.after.rto]
    edges = [period.start, *(change.at for change in changes), period.end]
    limits = [*(change.before.rto for change in changes), figures.rto.limit]
    for start, end, rto in zip(edges, edges[1:], limits, strict=False):
        if rto is not None:
            yield {"from": _days_since_start(start, period), "to": _days_since_start(end, period), "y": rto}


def _time_ticks(highest: float, limits: Sequence[Json]) -> list[Json]:
    """Returns the ticks of the y axis: each RTO, and round times where there is room."""
    step, names = nice(highest / 4), dict[float, str]()
    wanted = [(line["y"], "RTO ") for line in reversed(limits)]
    wanted += [(step * i, "") for i in range(int(highest / step) + 1)]
    for y, prefix in wanted:
        if all(abs(y - taken) > highest / 8 for taken in names):
            names[y] = prefix + words.limit_in_words("rto", y)
    return [{"y": y, "text": text} for y, text in names.items()]


def _day_ticks(period: Period) -> list[Json]:
    days = [period.first + DAY * i for i in range((period.last - period.first).days + 1)]
    months = [day for day in days if day.day == 1]
    if len(months) < 3:
        named = {day: f"{day.day} {day:%b}" for day in days}
    elif period.first.year == period.last.year:
        named = {day: f"{day:%B}" if len(months) <= 4 else f"{day:%b}" for day in months}
    else:
        named = {day: f"{day:%b %Y}" for day in months}
    chosen = list(named)[:: ceil(len(named) / MAX_TICKS)]
    return [{"x": _days_since_start(midnight_before(day), period), "text": named[day]} for day in chosen]
