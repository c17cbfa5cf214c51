"""The row of the timeline that shows where the time of a failover went."""

from typing import NamedTuple

from apps.reports.page.state_strip import LOOKS, StateStrip, state_strip
from apps.reports.page.tracks import Scale
from engine.formats import text
from engine.judge.result_parts.outage_result import APPLICATION, FAILOVER, NOTICEABLE, ROUTING, OutageParts
from engine.judge.result_parts.timeline_result import Period


class Part(NamedTuple):
    name: str
    style: str  # a class of report.css
    took: str
    until: str


class PartsRow(NamedTuple):
    strip: StateStrip
    parts: list[Part]


def parts_row(outage: OutageParts | None, scale: Scale) -> PartsRow | None:
    """Returns the row that splits an outage into failover, routing and application, or None for one part."""
    if outage is None or len(outage.seconds) < 2:
        return None
    periods, parts, start = [], [], outage.start
    for name, took in outage.seconds.items():
        periods += [Period(name, start, start + took)] if took else []
        is_open = not outage.is_over and took > 0 and name != FAILOVER and start + took >= outage.end
        until = "until the end of the run" if is_open else _describe_end_of_part(name, outage)
        parts.append(Part(name, LOOKS[name].style, text.seconds(took) if took else "0 s", until))
        start += took
    note = "uncertain" if outage.in_doubt else text.seconds(outage.total)
    return PartsRow(state_strip("Outage", note, periods, scale), parts)


def _describe_end_of_part(name: str, outage: OutageParts) -> str:
    through = f" through {outage.address}" if outage.address else ""
    routed = f"until all new connections{through} could write"
    if outage.failed_again >= NOTICEABLE:
        routed += f", and some failed again later for {text.seconds(outage.failed_again)}"
    elected = f"until {outage.to} accepted writes" if outage.to else routed
    if outage.to and not outage.failover:
        elected = f"since {outage.to} accepted writes before the outage"
    return {FAILOVER: elected, ROUTING: routed, APPLICATION: "until users were served"}[name]
