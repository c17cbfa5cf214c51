"""The abort conditions of a file, carried into the experiment of each step of its assessment."""

from dataclasses import replace

from engine.assessment import Plan, Step
from engine.errors import BadInput, Problem, suggest
from engine.experiment import AbortCondition, Experiment, SteadyState


def refuse_unknown_journeys(file: Experiment, plan: Plan) -> None:
    """Raises BadInput if an abort condition of the file names a journey that the plan lacks."""
    known = [journey.name for journey in plan.journeys]
    for condition in file.abort_when:
        if _probe_of(condition, file) is None and condition.probe not in known:
            why = f"Unknown journey {condition.probe!r}; {suggest(condition.probe, known)}"
            raise BadInput([Problem("abort_when", why)])


def add_abort_conditions(experiment: Experiment, step: Step, file: Experiment) -> Experiment:
    """Copies the file's abort conditions and their probes into the experiment, unless the step is a repair."""
    if not step.questions:
        return experiment
    states, conditions = list(experiment.steady_state), []
    in_run = {planned: name for name, planned in step.journeys.items()}
    for condition in file.abort_when:
        if (state := _probe_of(condition, file)) is None:
            name = in_run.get(condition.probe, condition.probe)
            conditions.append(replace(condition, probe=name, of_journey=True))
            continue
        service = state.service or file.target
        own = "" if service == experiment.target else service
        state = replace(state, name=f"{state.name} of {service}", service=own)
        if state not in states:
            states.append(state)
        conditions.append(replace(condition, probe=state.name))
    return replace(experiment, steady_state=tuple(states), abort_when=tuple(conditions))


def _probe_of(condition: AbortCondition, file: Experiment) -> SteadyState | None:
    """Returns the probe that the condition watches, or None if it watches a journey."""
    states = () if condition.of_journey else file.steady_state
    return next((state for state in states if state.name == condition.probe), None)
