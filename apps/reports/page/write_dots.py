"""Each write as a mark, by its time and its latency on a logarithmic scale."""

from collections.abc import Sequence
from math import ceil, floor, log10
from typing import NamedTuple

from apps.reports.page.tracks import Scale
from engine.judge.result_parts.timeline_result import WriteSample

TOP, BOTTOM = 10, 90  # in the viewBox
FASTEST = 1e-4  # seconds; the scale ends here
DOT, RISE, CROSS = "h.1", "m0-3v6", "m-2-2l4 4m0-4l-4 4"
MARKS = {  # by outcome: its word and its shape. report.css makes the dots of unanswered writes square.
    "kept": ("kept", DOT),
    "acknowledged": ("acknowledged", DOT),
    "failed": ("error", RISE),
    "unanswered": ("no answer", DOT),
    "lost": ("lost", CROSS),
}


class Marks(NamedTuple):
    outcome: str
    word: str
    shape: str
    path: str


class Dots(NamedTuple):
    marks: list[Marks]
    top: str
    bottom: str
    is_thinned: bool
    is_unchecked: bool


def write_dots(samples: Sequence[WriteSample], scale: Scale) -> Dots | None:
    """Returns a mark for each sampled write, placed by its time and latency, or None without samples."""
    latencies = [max(latency, FASTEST) for sample in samples for latency in sample.latency]
    if not latencies:
        return None
    low, high = min(floor(log10(min(latencies))), -3), max(ceil(log10(max(latencies))), 0)

    def y(latency: float) -> int:
        return round(BOTTOM - (log10(max(latency, FASTEST)) - low) / (high - low) * (BOTTOM - TOP))

    def marks(sample: WriteSample) -> Marks:
        word, shape = MARKS[sample.outcome]
        places = zip(map(scale.x, sample.at), map(y, sample.latency), strict=True)
        return Marks(sample.outcome, word, shape, "".join(f"M{left} {top}{shape}" for left, top in places))

    return Dots(
        marks=list(map(marks, samples)),
        top=f"{10**high} s",
        bottom=f"{10 ** (low + 3):g} ms",
        is_thinned=any(sample.thinned for sample in samples),
        is_unchecked=any(sample.outcome == "acknowledged" for sample in samples),
    )
