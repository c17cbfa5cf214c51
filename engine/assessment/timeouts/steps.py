"""The step that holds one call of each arrow."""

from dataclasses import replace

from engine.assessment.plan_parts import HELD_CALLS, Step, active_limit
from engine.experiment.reader import format_duration
from engine.formats.json_object import Json

MIN_ARROWS = 2  # for a single one, `hanging` takes as long and shows more
PASSES_APART = 2  # between two faults, so that each meets another pass
MIN_APART = 0.3  # seconds


def is_timeouts_step(step: Step) -> bool:
    return step.key == HELD_CALLS


def arrow_of(step: Step, fault: Json) -> tuple[str, str]:
    return fault.get("service", step.service), fault["hang"]["to"]


def stagger_faults(step: Step, rate: float, without_faults: float) -> Step:
    """Starts the step's faults shortly after one another, so that they overlap. `rate` is that of the slowest journey,
    and a run takes `without_faults` seconds by itself.
    """
    apart = max(MIN_APART, PASSES_APART / rate)
    faults = [
        {**fault, "at": format_duration(round(i * apart, 2))}
        for i, fault in enumerate(step.document["faults"], 1)
    ]
    recovery = {**step.document["recovery"], "after_each": False}
    each = (step.duration - without_faults) / len(faults)
    duration = round(without_faults + len(faults) * apart + each, 1)
    return replace(
        step,
        document={**step.document, "faults": faults, "together": True, "recovery": recovery},
        duration=duration,
        longest=round(duration + max(map(active_limit, faults)), 1),
    )
