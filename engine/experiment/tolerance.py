"""Comparisons that say when a target is steady, such as `availability >= 99.9%`, `p99 <= 200ms`."""

import operator
import re
from collections.abc import Mapping
from dataclasses import dataclass

from engine.errors import suggest
from engine.formats import text, units

MEASURES = {"availability": "share", "p50": "duration", "p99": "duration", "max": "duration"}
OPERATORS = {">=": operator.ge, "<=": operator.le, ">": operator.gt, "<": operator.lt}
WORDS = {">=": "at least", "<=": "at most", ">": "above", "<": "below"}
_COMPARISON = re.compile(r"(>=|<=|>|<)\s*+(.+)\Z")


@dataclass(frozen=True)
class Comparison:
    """`measure` (see MEASURES) against `bound` in base units."""

    measure: str
    sign: str
    bound: float

    def holds(self, value: float | None) -> bool:
        """Returns whether `value` satisfies the comparison. None, for nothing measured, never does."""
        return value is not None and bool(OPERATORS[self.sign](value, self.bound))

    @property
    def unit(self) -> str:
        return MEASURES[self.measure]

    def text(self) -> str:
        return f"{self.sign} {units.show(self.bound, self.unit)}"

    def __str__(self) -> str:
        return f"{self.measure} {self.text()}"

    def in_words(self) -> str:
        """Returns words such as `availability below 20%`."""
        return f"{self.measure} {WORDS[self.sign]} {text.limit(self.bound, self.unit)}"


def comparison(measure: str, text: object) -> Comparison:
    """Reads `>= 99.9%`; raises ValueError saying what would be right."""
    if measure not in MEASURES:
        raise ValueError(f"{measure!r} is not measured; {suggest(measure, MEASURES)}")
    example = ">= 99.9%" if MEASURES[measure] == "share" else "<= 200ms"
    match = _COMPARISON.match(str(text).strip())
    if not match:
        raise ValueError(f"{text!r} is not a comparison; write it like {example}")
    bound = units.parse(match[2], MEASURES[measure])
    if MEASURES[measure] == "share" and bound > 1:
        raise ValueError(f"{text!r} can never be reached; a share is at most 100%")
    return Comparison(measure, match[1], bound)


@dataclass(frozen=True)
class Tolerance:
    """All of its comparisons must hold."""

    comparisons: tuple[Comparison, ...]

    def broken(self, values: Mapping[str, float | None]) -> list[Comparison]:
        """Returns the comparisons that `values` don't satisfy. It has each measure in base units."""
        return [c for c in self.comparisons if not c.holds(values.get(c.measure))]

    def bound(self, measure: str) -> float | None:
        return next((c.bound for c in self.comparisons if c.measure == measure), None)

    def to_dict(self) -> dict[str, str]:
        return {c.measure: c.text() for c in self.comparisons}

    def texts(self) -> list[str]:
        return [str(c) for c in self.comparisons]
