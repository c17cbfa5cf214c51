"""Warnings about a valid experiment: very long faults, and limits that let any outage pass."""

from collections.abc import Iterator

from apps.experiments.timeline import short_time
from engine.experiment import Expect, Experiment
from engine.experiment.parts import COMPARED_LIMITS, IMPACTS
from engine.inspection import catalogue

LONG_FAULT = 600.0  # seconds
REMEDY = "limit the impact on users under Expectations"


def warnings(experiment: Experiment) -> list[str]:
    if not experiment.faults:
        return []
    return [*_warn_of_long_fault(experiment), *_warn_of_lax_limits(experiment)]


def _warn_of_long_fault(experiment: Experiment) -> Iterator[str]:
    step = max(experiment.faults, key=lambda step: step.duration)
    if step.duration >= LONG_FAULT:
        title, duration = catalogue.title("faults", step.kind), short_time(step.duration)
        yield (
            f"This is a long fault: {title} lasts {'up to ' if step.until else ''}{duration}. "
            "Users may be affected for all that time."
        )


def _warn_of_lax_limits(experiment: Experiment) -> Iterator[str]:
    own = (part.expect for part in experiment.watch or ())
    expects = [expect for expect in (experiment.expect, *own) if expect]
    if any(map(_limits_outage, expects)) or any(journey.expect for journey in experiment.journeys):
        return
    if experiment.expect.alert_within is not None:  # it needs an outage
        return
    if experiment.tests_rto:  # an outage until the rollback does not pass
        return
    longest = max(step.duration for step in experiment.faults)
    times = [t for e in expects for t in (e.users_recover_within, e.recover_within) if t is not None]
    if times and min(times) >= longest:
        yield (
            f"The run would pass even with an outage during the whole {short_time(longest)} fault, given "
            f"the recovery limit of {short_time(min(times))}. Lower the limit, or {REMEDY}."
        )
    elif not times and not experiment.workload and not any(map(_expects_outage, expects)):
        yield f"This experiment would pass even with an outage during the fault. Set a recovery limit, or {REMEDY}."


def _limits_outage(expect: Expect) -> bool:
    """Returns whether requests that fail during a fault can fail the run."""
    floors = (getattr(expect, key) for key, measure in COMPARED_LIMITS.items() if measure == "availability")
    return expect.impact in IMPACTS[:-1] or any(floor and not floor.holds(0.0) for floor in floors)


def _expects_outage(expect: Expect) -> bool:
    """Returns whether the experiment accepts an outage, and only tests how it ends."""
    ends = (expect.users_recover_after_rollback, expect.recover_after_rollback, expect.new_leader_within)
    return any(end is not None for end in ends)
