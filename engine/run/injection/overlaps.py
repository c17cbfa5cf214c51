"""Checks that faults which the plan has active together really were."""

from engine.formats.text import seconds
from engine.run.injection.schedule import Schedule
from engine.run.injection.window import FaultWindow

MAX_SKEW = 5.0  # seconds between faults with the same time; a service may fail over in between
MIN_LOSS = 0.5  # seconds of the shared time; less is lost to the usual delays


def why_apart(schedule: Schedule, window: FaultWindow) -> str:
    """Returns how this fault failed to overlap with an earlier one as planned, or "" if it did overlap.

    Two faults must share at least half of their planned overlap.
    """
    if not (window.injected_at and (began := window.took_effect_at)):
        return ""
    for other, planned in schedule.planned_overlaps(window):
        if not (other.injected_at and (other_began := other.took_effect_at)) or other_began > began:
            continue
        shared = max(0, min(window.ends, other.ends) - began) / 1e9
        is_too_short = shared < planned / 2 and planned - shared > MIN_LOSS
        if window.begins_with(other):
            if is_too_short or abs(window.injected_at - other.injected_at) > MAX_SKEW * 1e9:
                return f"began {seconds((began - other_began) / 1e9)} apart from “{other.line}”"
        elif is_too_short:
            return f"active with “{other.line}” for {seconds(shared)} instead of {seconds(planned)}"
    return ""
