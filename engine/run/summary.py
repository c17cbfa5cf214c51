"""The event with which a run begins."""

from collections.abc import Sequence

from engine.experiment import Experiment, SteadyState, journeys
from engine.experiment.plan import Plan
from engine.judge.recording import Instrument
from engine.judge.users import user_probes, watched_summary
from engine.records.events import ProbeSummary
from engine.records.events import Run as RunSummary
from engine.target import Node, Target


def summary(
    experiment: Experiment,
    services: Sequence[Target],
    plan: Plan,
    *,
    started_at: str,
    width: float,
    seed: str,
) -> RunSummary:
    """Returns the data of a run's first event. `services` are the target and then the watched ones."""
    target, *watched = services
    workload = experiment.workload
    result: RunSummary = {
        "name": experiment.name,
        "target": target.name,
        "kind": target.kind,
        "started_at": started_at,
        "width": width,
        "plan": plan.to_dict(),
        "seed": seed,
        "nodes": [node.name for node in target.nodes],
        "probes": [_summarize_probe(state, services) for state in _states(experiment)],
        "workload": {"name": workload[0], "line": workload[1].line()} if workload else None,
        "evidence": True,
    }
    if watched:
        result["watched"] = [watched_summary(service, target) for service in watched]
    users = [state.name for state in states_of_users(experiment, services)]
    for probe in result["probes"]:
        if probe["name"] in users:
            probe["users"] = True
    return result


def states_of_users(experiment: Experiment, services: Sequence[Target]) -> list[Instrument]:
    """Returns the probes or journeys that stand for users. `services` begin with the target."""
    target, *watched = services
    states = _states(experiment)
    described = {
        "target": target.name,
        "probes": [_summarize_probe(state, services) for state in states],
        "watched": [watched_summary(service, target) for service in watched],
    }
    names = user_probes(described).probes
    return [state for state in states if state.name in names]


def _states(experiment: Experiment) -> tuple[Instrument, ...]:
    return *experiment.steady_state, *journeys.journey_states(experiment)


def _summarize_probe(state: Instrument, services: Sequence[Target]) -> ProbeSummary:
    probe: ProbeSummary = {
        "name": state.name,
        "kind": state.kind,
        "every": state.every,
        "tolerance": state.tolerance.texts(),
    }
    if state.service:
        probe["service"] = state.service
    if line := request_line(state, services):
        probe["request"] = line
    if entry := _entry_node(state, services):
        probe["entry"] = entry.address
    return probe


def request_line(state: Instrument, services: Sequence[Target]) -> str:
    """Returns what the probe or journey asks, as in `GET /health`. `services` begin with the target."""
    if not isinstance(state, SteadyState):
        return state.journey.line
    service = next((s for s in services[1:] if s.name == state.service), services[0])
    return state.probe.line((_entry_node(state, services) or service).connection)


def _entry_node(state: Instrument, services: Sequence[Target]) -> Node | None:
    """Returns the entry address that the probe or journey uses, if any."""
    if isinstance(state, SteadyState) and not state.entry:
        return None
    return next((s.entry_node for s in services if s.name == (state.service or services[0].name)), None)
