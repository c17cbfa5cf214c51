"""The charts of a report as SVG, drawn on the server. Pure: intervals in, text out; every peak is kept."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import ceil

from django.utils.html import format_html, format_html_join
from django.utils.safestring import SafeString, mark_safe

from apps.axis import nice
from apps.reports.journeys import MarkRow
from apps.reports.traces import POINTS as POINTS
from apps.reports.traces import (
    Trace,
    apply_colors,
    availability,
    calls,
    latency,
    operations,
    resource_usage,
    step_path,
)
from engine.assessment import kinds
from engine.formats.text import shorten
from engine.judge.result import Fault, Gap
from engine.judge.result_parts.journey_result import DUPLICATED, LOST, MISSING, PARTIAL, marks_title
from engine.records.events import Interval

WIDTH, HEIGHT = 760, 128  # of one chart, in its own units
LEFT, RIGHT, TOP, BOTTOM = 62, 8, 22, 18
TICK_ROOM = 90  # between two times on the axis, at least
LETTER, MIN_LETTERS = 6.2, 4  # the width of a letter in a label, and the fewest that are drawn
MARK_SIGNS = {
    LOST: ("lost", "m-4 -4l8 8m0 -8l-8 8"),
    DUPLICATED: ("twice", "m0 -5l5 5l-5 5l-5 -5z"),
    PARTIAL: ("partial", "m0 -5l5 9h-10z"),
}


@dataclass(frozen=True)
class Chart:
    name: str
    unit: str
    traces: tuple[Trace, ...]
    top: float
    svg: SafeString
    key: str = ""


@dataclass(frozen=True)
class TimeAxis:
    """Called with a time, it gives its place in a chart of this width."""

    start: float
    end: float
    width: int

    def __call__(self, t: float) -> float:
        return _scale(self.start, self.end, LEFT, self.width - RIGHT)(min(max(t, self.start), self.end))

    @property
    def hatch(self) -> str:
        """The id of its pattern. A page hides the charts of one width, and their patterns with them."""
        return "hatch" if self.width == WIDTH else f"hatch-{self.width}"

    def ticks(self) -> list[float]:
        step = nice((self.end - self.start) / max(self.width // TICK_ROOM, 5)) or 1.0
        return [step * i for i in range(ceil(self.start / step), int(self.end / step) + 1)]


@dataclass(frozen=True)
class Band:
    label: str
    start: float
    end: float | None


@dataclass(frozen=True)
class Moment:
    """One point in time that is worth a line through all charts, and words in the first."""

    at: float
    text: str


def charts(
    intervals: Sequence[Interval],
    faults: Iterable[Fault],
    end: float | None,
    back: Moment | None = None,
    services: Mapping[str, str] | None = None,
    gaps: Iterable[Gap] = (),
    marks: Sequence[MarkRow] = (),
    *,
    only: str = "",
    start: float = 0.0,
    width: int = WIDTH,
    tones: Mapping[str, str] | None = None,
    users: Collection[str] = (),
    delays: Sequence[Trace] = (),
) -> list[Chart]:
    """Availability, latency, operations, outgoing calls, CPU and memory on one axis of time; none where nothing was measured.

    `back` is when the service was steady again. Where several services were watched, `services` has the name of each
    by its probe, and the others are left out. `gaps` are times without checks, `marks` those lost or duplicated.
    `only` is the key of the one chart that is wanted. `tones` has the colors of lines by their names.
    With `users`, the availability is one line for these probes. `delays` are those of data checks.
    """
    if not intervals:
        return []
    x = TimeAxis(start, max(end or 0.0, intervals[-1]["t"] + intervals[-1]["width"]), width)
    bands = [Band(fault.line, fault.injected_at, fault.healed_at) for fault in faults]
    empty = [Band("no checks", gap.from_, gap.to) for gap in gaps]
    drawn: list[Chart] = []
    quantiles = "p99" if services else "p50 and p99"
    for key, name, unit, traces, top in (
        (kinds.AVAILABILITY, "Availability", "%", availability(intervals, services, users), 100.0),
        (kinds.LATENCY, f"Latency {quantiles}", "ms", latency(intervals, services), None),
        ("operations", "Operations a second", "/s", operations(intervals), None),
        (kinds.CALLS, "Calls per journey", "", calls(intervals, "per_pass"), None)
        if any("passes" in interval for interval in intervals)
        else (kinds.CALLS, "Calls a second", "/s", calls(intervals, "calls"), None),
        (kinds.WAIT, "Caller's longest wait", "s", calls(intervals, "wait"), None),
        (kinds.DELAY, "Data delay", "s", delays, None),
        ("cpu", "CPU, as a share of one core", "%", resource_usage(intervals, "cpu", 100), None),
        ("memory", "Memory", "MiB", resource_usage(intervals, "memory", 2**-20), None),
    ):
        values = [v for trace in traces for _, v in trace.points if v is not None]
        if values and only in ("", key):
            highest = top or nice(max(values) or 1.0)
            lines = apply_colors(traces, tones or {})
            svg = _draw(name, unit, lines, highest, bands, empty, x, back, first=not drawn)
            drawn.append(Chart(name, unit, lines, highest, svg, key))
    if marks and only in ("", kinds.MARKS):
        drawn.insert(1, _marks(marks, bands, x, first=not drawn))
    return drawn


def _draw(
    name: str,
    unit: str,
    traces: Sequence[Trace],
    top: float,
    bands: Sequence[Band],
    gaps: Sequence[Band],
    x: TimeAxis,
    back: Moment | None,
    *,
    first: bool,
) -> SafeString:
    y = _scale(top, 0.0, TOP, HEIGHT - BOTTOM)
    longest = max(gaps, key=lambda gap: (gap.end or 0.0) - gap.start, default=None)
    parts = [
        *_bands(bands, x, named=first),
        *(_gap(gap, x, named=gap is longest) for gap in gaps),
        *(_level(top * share, unit, x, y) for share in (0.0, 0.5, 1.0)),
        *(_tick(t, x) for t in x.ticks()),
        *(_trace(trace, x, y) for trace in traces),
        *([_moment(back, x, named=first)] if back else []),
    ]
    return _svg(f"{name} over time, in {unit or 'calls'}", x, parts)


def _marks(marks: Sequence[MarkRow], bands: Sequence[Band], x: TimeAxis, *, first: bool) -> Chart:
    """A lane for each kind, with a sign where a pass began."""
    name = marks_title({row.kind for row in marks})
    parts = [*_bands(bands, x, named=first), *(_tick(t, x) for t in x.ticks())]
    for i, (kind, (word, sign)) in enumerate(MARK_SIGNS.items(), 1):
        y = round(TOP + (HEIGHT - TOP - BOTTOM) * (i - 0.5) / len(MARK_SIGNS))
        path = "".join(f"M{x(row.mark.at)} {y}{sign}" for row in marks if row.mark.kind == kind)
        is_open = any(row.kind == MISSING and row.mark.kind == kind for row in marks)
        parts += [
            _rule(x, y, MISSING if is_open else word),
            format_html('<path class="wrong {}" d="{}"/>', kind, path),
        ]
    return Chart(name, "", (), 0.0, _svg(f"{name} over time", x, parts), kinds.MARKS)


def _svg(label: str, x: TimeAxis, parts: Iterable[SafeString]) -> SafeString:
    return format_html(
        '<svg class="drawn" viewBox="0 0 {} {}" role="img" aria-label="{}">{}{}</svg>',
        x.width,
        HEIGHT,
        label,
        mark_safe(HATCH.replace('"hatch"', f'"{x.hatch}"')),
        mark_safe("".join(parts)),
    )


HATCH = mark_safe(
    '<defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">'
    '<rect class="ground" width="6" height="6"/><path class="stripe" d="M0 0V6"/></pattern></defs>'
)


def _scale(a: float, b: float, low: float, high: float) -> Callable[[float], float]:
    span = (b - a) or 1.0
    return lambda value: round(low + (value - a) / span * (high - low), 2)


def _bands(bands: Sequence[Band], x: TimeAxis, *, named: bool) -> Iterator[SafeString]:
    """A label is cut where the next band begins. The only one moves left instead, as far as it can."""
    starts = sorted({x(band.start) for band in bands if band.label})
    for band in bands:
        start, stop = x(band.start), x(x.end if band.end is None else band.end)
        yield format_html(
            '<rect class="hurt" fill="url(#{})" x="{}" y="{}" width="{}" height="{}"><title>{}</title></rect>',
            x.hatch,
            start,
            TOP,
            round(max(stop - start, 1.0), 2),
            HEIGHT - TOP - BOTTOM,
            band.label,
        )
        left = max(0.0, min(start, x.width - LETTER * len(band.label))) if len(starts) == 1 else start
        letters = round((next((other for other in starts if other > start), x.width) - left) / LETTER)
        if named and band.label and letters >= MIN_LETTERS:
            label = shorten(band.label, letters)
            yield format_html('<text class="label" x="{}" y="{}">{}</text>', round(left, 2), TOP - 8, label)


def _gap(gap: Band, x: TimeAxis, *, named: bool) -> SafeString:
    start, width = x(gap.start), round(max(x(gap.end or 0.0) - x(gap.start), 1.0), 2)
    return format_html(
        '<rect class="gap" x="{}" y="{}" width="{}" height="{}"><title>{}</title></rect>'
        '<text class="tick" x="{}" y="{}">{}</text>',
        start,
        TOP,
        width,
        HEIGHT - TOP - BOTTOM,
        gap.label,
        start + 2,
        TOP + 11,
        gap.label if named else "",
    )


def _moment(moment: Moment, x: TimeAxis, *, named: bool) -> SafeString:
    at, bottom = x(moment.at), HEIGHT - BOTTOM
    line = format_html('<path class="back" d="M{} {}V{}"/>', at, TOP, bottom)
    if not named:
        return line
    late = at > x.width * 0.75
    return line + format_html(
        '<text class="back-label" x="{}" y="{}" text-anchor="{}">{}</text>',
        at - 5 if late else at + 5,
        bottom - 6,
        "end" if late else "start",
        moment.text,
    )


def _level(value: float, unit: str, x: TimeAxis, y: Callable[[float], float]) -> SafeString:
    return _rule(x, y(value), f"{value:,g}{'' if unit == '%' else ' '}{unit}")


def _rule(x: TimeAxis, y: float, label: str) -> SafeString:
    return format_html(
        '<path class="rule" d="M{} {}H{}"/><text class="tick" x="{}" y="{}" text-anchor="end">{}</text>',
        LEFT,
        y,
        x.width - RIGHT,
        LEFT - 7,
        y + 4,
        label,
    )


def _tick(t: float, x: TimeAxis) -> SafeString:
    at = x(t)
    anchor = "start" if at < LEFT + 8 else "end" if at > x.width - RIGHT - 16 else "middle"
    return format_html(
        '<text class="tick" x="{}" y="{}" text-anchor="{}">{} s</text>', at, HEIGHT - 4, anchor, f"{t:g}"
    )


def _trace(trace: Trace, x: TimeAxis, y: Callable[[float], float]) -> SafeString:
    return format_html(
        '<path class="trace {}" d="{}"><title>{}</title></path>',
        trace.kind,
        step_path(trace.points, x, y),
        trace.name,
    )


def legend(chart: Chart) -> SafeString:
    return format_html_join("", '<span class="{}">{}</span>', ((t.kind, t.name) for t in chart.traces))
