"""Reads what earlier releases stored. The names and sentences here are theirs, and never change."""


def is_risk(kind: str, sentence: str) -> bool:
    """A finding of format 3 has no `class`. Only its sentence tells that a single point had one node."""
    return kind == "blind-health-check" or (kind == "single-point" and " the only node of " in sentence)


def later_kind(kind: str) -> str:
    """The kind under which a finding of a baseline may come now; "" if it has not changed.

    Earlier releases reported a thread that ended as no-reconnect.
    """
    return "background-stopped" if kind == "no-reconnect" else ""
