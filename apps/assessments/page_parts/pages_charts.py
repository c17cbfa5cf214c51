"""The chart that shows a finding: one chart of its run, around its fault."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from apps.assessments.page_parts.pages_matrix import fault_name
from apps.reports import contents, journeys
from apps.reports.charts import Chart, charts
from apps.reports.page import outgoing_calls
from apps.reports.traces import Trace
from apps.runs.models import Run
from apps.targets.pages import colors
from engine.assessment import kinds, questions, rules
from engine.assessment.plan_parts import CALLS
from engine.assessment.result import Finding
from engine.judge.result import Fault, Result
from engine.records.events import Interval

WIDE, NARROW = 660, 330  # of the drawing on a wide page and on a telephone
LEAD = 3.0  # seconds that are drawn before the fault
MAX_CHARTS = 20  # on a page, for the worst findings


class Drawing(NamedTuple):
    wide: Chart
    narrow: Chart


def has_chart(finding: Finding) -> bool:
    """Returns whether the finding can be drawn. Those of single calls and of stores have tables instead."""
    return finding.question != CALLS and not questions.get_question(finding.question).of_cluster


def drawings(
    findings: Iterable[Finding], most: int = MAX_CHARTS, *, is_public: bool = False
) -> dict[str, Drawing]:
    """Returns the chart of each finding whose run still has its events, by the finding's key."""
    first = [finding for finding in findings if finding.run.isdecimal() and has_chart(finding)][:most]
    runs = Run.objects.select_related("version__experiment", "target__environment").in_bulk(
        {f.run for f in first}
    )
    drawn, service_tones = {}, colors.tones(next(iter(runs.values())).target) if runs else {}
    for pk, run in runs.items():
        run.is_public = is_public
        result = contents.report(run)
        intervals = list(outgoing_calls.rescale_calls_per_pass(contents.intervals(run), result))
        tones = service_tones | {result.target: colors.tone(run.target_id)}
        for finding in first:
            if finding.run == str(pk) and (drawing := draw_finding(finding, result, intervals, tones)):
                drawn[finding.key] = drawing
    return drawn


def draw_finding(
    finding: Finding, result: Result, intervals: Sequence[Interval], tones: Mapping[str, str]
) -> Drawing | None:
    """Draws the finding's chart in two widths. Falls back to availability if the run lacks its data."""
    faults, start, end = _fault_window(finding, result)
    name = f"{finding.dependency}: {fault_name(finding.question) or ', '.join(finding.fault_kinds)}"
    ids = {fault.id for fault in faults}
    labels = _line_labels(finding, result)
    owners = {labels[p.probe]: p.service or result.target for p in result.probes if p.probe in labels}
    owners |= {f"to {calls.to}": calls.to for calls in result.calls}
    draw = partial(
        charts,
        [interval for interval in intervals if start <= interval["t"] < end],
        [replace(fault, line="" if i else name) for i, fault in enumerate(faults)],
        None,
        services=labels,
        tones={line: tones.get(service, "muted") for line, service in owners.items()},
        marks=[row for row in journeys.marks(result) if start <= row.mark.at < end or row.mark.fault in ids],
        delays=_delay_lines(result, start, end),
        start=start,
    )
    for key in (finding.chart, kinds.AVAILABILITY):
        if wide := draw(only=key, width=WIDE):
            titled = replace(wide[0], name=_title(wide[0], finding, result))
            return Drawing(titled, *draw(only=key, width=NARROW))
    return None


def _delay_lines(result: Result, start: float, end: float) -> list[Trace]:
    """Returns a line for each data check, by the time at which each write was sent."""
    return [
        Trace(
            f"Journey {journey.name}, {effect.name}",
            "blue",
            tuple((point.at, point.delay) for point in effect.delays if start <= point.at < end),
        )
        for journey in result.journeys
        for effect in journey.effects
        if effect.delays
    ]


def _title(chart: Chart, finding: Finding, result: Result) -> str:
    """Returns the chart's title, which says so if the calls per request are a mean of several journeys."""
    if chart.key == kinds.MARKS:
        return "Requests with wrong data"
    if chart.key != kinds.CALLS or chart.unit:
        return chart.name
    counted = (own for calls in result.calls if calls.to == finding.dependency for own in calls.journeys)
    callers = {own.journey for own in counted if own.calls or own.usual or own.calls is own.usual is None}
    return "Calls per request" + (f", mean of {len(callers)} journeys" if len(callers) > 1 else "")


def _fault_window(finding: Finding, result: Result) -> tuple[list[Fault], float, float]:
    """Returns each injection of the finding's fault, and the chart's start and end in seconds of the run."""
    step = finding.fault.partition(".")[0]
    own = [fault for fault in result.faults if fault.id.partition(".")[0] == step] or list(result.faults)
    began = min((fault.injected_at for fault in own), default=0.0)
    others = [fault for fault in result.faults if fault not in own]
    earlier = [fault.healed_at for fault in others if fault.healed_at and fault.healed_at <= began]
    ended = max((fault.healing_at or fault.injected_at for fault in own), default=0.0)
    later = [fault.injected_at for fault in others if fault.injected_at > ended]
    return own, max([began - LEAD, 0.0, *earlier]), min(later, default=float("inf"))


def _line_labels(finding: Finding, result: Result) -> dict[str, str]:
    """Returns the labels of the lines to draw, by probe: the journeys, the affected one first.

    Health checks are drawn if they are the finding, or if there are no journeys.
    """
    labels = contents.probe_labels(result)
    names = sorted((journey.name for journey in result.journeys), key=lambda name: name != finding.journey)
    shown = {name: labels.get(name, f"Journey {name}") for name in names}
    if rules.get_rule(finding.kind).charts_health:
        checks = (
            p for p in result.probes if not p.journey and (p.service or result.target) == finding.service
        )
        return dict(list(shown.items())[:1]) | {p.probe: p.request or p.probe for p in checks}
    return shown or labels
