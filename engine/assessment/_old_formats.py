"""Reads what earlier releases stored. The names and sentences here are theirs, and never change."""


def is_risk(kind: str, sentence: str) -> bool:
    """Returns whether a finding of format 3, which has no `class`, is a risk, by its kind and sentence."""
    return kind == "blind-health-check" or (kind == "single-point" and " the only node of " in sentence)


def later_kind(kind: str) -> str:
    """Returns the kind that a baseline's finding may have today, or "" if it has not changed.

    Earlier releases reported a thread that ended as no-reconnect.
    """
    return "background-stopped" if kind == "no-reconnect" else ""
