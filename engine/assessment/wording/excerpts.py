"""Leaves out the excerpts that say nothing new."""

import re
from collections.abc import Iterable
from difflib import SequenceMatcher

from engine.assessment.result import Excerpt
from engine.formats import stack_traces

MIN_ALIKE = 0.8  # share of their words


def distinct_excerpts(evidence: Iterable[Excerpt]) -> list[Excerpt]:
    """Keeps only the first of nearly equal excerpts, which is the most telling."""
    kept: list[Excerpt] = []
    for excerpt in evidence:
        if not any(_is_alike(excerpt, other) for other in kept):
            kept.append(excerpt)
    return kept


def _is_alike(one: Excerpt, other: Excerpt) -> bool:
    """Returns whether two excerpts share most words and their error type, since frames alone often agree."""
    if (one.type, one.service, _error_type(one)) != (other.type, other.service, _error_type(other)):
        return False
    first, second = (re.findall(r"[^\W\d]+", each.text) for each in (one, other))
    return SequenceMatcher(None, first, second, autojunk=False).quick_ratio() >= MIN_ALIKE


def _error_type(excerpt: Excerpt) -> str:
    trace = stack_traces.read(excerpt.text)
    return trace.error.partition(": ")[0] if trace else ""
