"""The journeys of a result as rows of its report: how each took the faults, and its lost and duplicated marks. Pure."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import NamedTuple

from engine.formats import text
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import (
    DUPLICATED,
    FAILED,
    SLOWER,
    UNAFFECTED,
    UNTESTED,
    JourneyResult,
    JourneyUnderFault,
    WrongMark,
)

IMPACTS = {  # the worst first, each with its word and its pill
    FAILED: ("Errors", "bad"),
    SLOWER: ("Slower", "warn"),
    UNAFFECTED: ("No errors", "ok"),
    UNTESTED: ("Not tested", "unknown"),
}


class Impact(NamedTuple):
    fault: str
    word: str
    pill: str
    details: str


class Row(NamedTuple):
    journey: JourneyResult
    impacts: list[Impact]


class MarkRow(NamedTuple):
    effect: str  # `order: charged`
    mark: WrongMark
    kind: str  # that of the mark, or `missing`

    @property
    def what(self) -> str:
        return f"Found {self.mark.found:,} times" if self.mark.kind == DUPLICATED else self.kind.capitalize()

    @property
    def time(self) -> str:
        """Returns the time in UTC with milliseconds, as logs have it."""
        return f"{datetime.fromisoformat(self.mark.time).astimezone(UTC):%Y-%m-%d %H:%M:%S.%f}"[:-3]


def rows(result: Result) -> list[Row]:
    lines = {fault.id: fault.line for fault in result.faults}
    return [Row(journey, list(_impacts(journey, lines, result.was_stopped))) for journey in result.journeys]


def _impacts(journey: JourneyResult, lines: dict[str, str], was_stopped: bool) -> Iterator[Impact]:
    """Yields the journey's impact under each fault. For a repeated fault, it is the worst one."""
    steps: dict[str, list[JourneyUnderFault]] = {}
    for fault in journey.faults:
        steps.setdefault(fault.fault.partition(".")[0], []).append(fault)
    for times in steps.values():
        worst = min(times, key=lambda fault: list(IMPACTS).index(fault.impact))
        word, pill = IMPACTS[worst.impact]
        failed = round(worst.passes * (1 - (worst.availability or 0.0)))
        has_only_waited = worst.impact == FAILED and 0 < failed <= worst.timed_out
        yield Impact(
            lines.get(worst.fault, ""),
            "No answer" if has_only_waited else word,
            pill,
            _describe_impact(worst, journey.service, was_stopped),
        )


def _describe_impact(fault: JourneyUnderFault, service: str, was_stopped: bool) -> str:
    if fault.impact != FAILED and (changed := fault.changed_answers):
        return f"{changed.count:,} of {changed.total:,} responses had {changed.words}"
    if fault.impact == SLOWER:
        return f"requests took {text.seconds(fault.p50)}"
    if fault.impact != FAILED:
        return ""
    parts = [f"{text.share(fault.availability)} of requests succeeded"] if fault.passes else []
    parts += [] if fault.recovered or was_stopped else ["not recovered"]
    parts += [f"while every health check of {service} succeeded"] if fault.probes_stayed_up else []
    return ", ".join(parts)


def marks(result: Result) -> list[MarkRow]:
    """Returns the test IDs that were lost or duplicated, the earliest first."""
    found = [
        MarkRow(f"{journey.name}: {effect.name}", mark, effect.word_for(mark))
        for journey in result.journeys
        for effect in journey.effects
        for mark in effect.marks
    ]
    return sorted(found, key=lambda row: row.mark.at)


def unlisted_marks(result: Result) -> int:
    effects = [effect for journey in result.journeys for effect in journey.effects]
    return sum(effect.wrong - len(effect.marks) for effect in effects)
