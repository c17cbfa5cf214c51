"""Reads facts from the sentences that earlier releases stored where records now have a field."""

import re

from engine.records.causes import Cause

_CUT_SHORT = ("ended after ", "not measured after ")  # after the name of a node, where nodes differ
_BEGINNINGS = {"hit ": Cause.NO_HITS, "no effect": Cause.NEVER_ACTIVE}


def cause_of_untested(untested: str) -> Cause:
    """Reads why a fault was not tested from the sentence that releases up to 0.2.0 stored."""
    if any(words in untested for words in _CUT_SHORT):
        return Cause.CUT_SHORT
    return next((cause for words, cause in _BEGINNINGS.items() if untested.startswith(words)), Cause.OTHER)


def connections_hit(effect: str) -> int:
    """Reads how many connections a fault hit from the sentence that releases up to 0.3.0 stored."""
    hits = re.search(r"hit ([\d,]+) connection", effect)
    return int(hits[1].replace(",", "")) if hits else 0


def hit_nothing(effect: str) -> bool:
    """Reads whether a fault had nothing to hit from the sentence that releases up to 0.3.0 stored."""
    return effect == "nothing to hit"


def is_out_of_time(stopped: str) -> bool:
    """Reads whether the tries of single calls ran out of time from the sentence stored up to 0.3.0."""
    return "time ran out" in stopped


def why_unexpected(why: str) -> str:
    """Reads why a queue's value was unexpected from the sentence that releases up to 0.3.0 stored."""
    return why.removeprefix("it came out, and ")


def without_margin(measured: str) -> str:
    """Removes the ± margin that releases up to 0.4.0 stored with a recovery time."""
    return re.sub(r" ± [\d.]+\s\w+", "", measured)
