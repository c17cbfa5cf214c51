"""Under which faults the requests of journeys stay open beyond their timeout. See `engine.journeys.patience`."""

from engine.experiment import Experiment, Step


def awaits_timeouts(experiment: Experiment, step: Step) -> bool:
    """Returns whether the run must see callers give up, and a journey could hang up before they do."""
    if step.until and step.until.timeouts:
        return True
    limit = experiment.expect.gives_up_within or 0.0
    return bool(step.fault.destination) and any(journey.timeout <= limit for journey in experiment.journeys)


def may_wait(experiment: Experiment) -> bool:
    """Returns whether requests may outlast their timeout, which holds unless a journey can abort the run."""
    names = {journey.name for journey in experiment.journeys}
    return names.isdisjoint(condition.probe for condition in experiment.abort_when)
