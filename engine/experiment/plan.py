"""The plan of a run: what will happen when, and to which nodes. Pages show it, the runner performs it."""

import random
from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, replace
from itertools import islice

from engine.clients.shared.client_choice import client_for
from engine.drivers.shared import backends as _backends
from engine.errors import BadInput, EngineError, Problem
from engine.experiment import Experiment, Step, _turns, destinations, links, losses
from engine.experiment.compatibility import probe_problems
from engine.experiment.timing import Moments
from engine.formats.text import count
from engine.records import events
from engine.runtime import extras
from engine.target import Target, blast_radius, why_too_many_nodes

MAX_CONFLICTS = 3  # that are named for one step
MAX_UNSUPPORTED = 12  # nodes that are named for one step


@dataclass(frozen=True)
class PlannedStep:
    """One period in which a step's fault is active; times in seconds since the baseline began.

    `id` is that of the step, `f0`, and with several periods also the number of the period, `f0.2`. `nodes` holds
    the nodes that are known in advance, `reach` says how many there can be. `cuts` are the links that would be
    cut; where that depends on chance or on the leader, they are an example, and `open` says so. `measured` is false
    where a driver cannot measure the effect.
    """

    id: str
    fault: str
    line: str
    nodes: tuple[str, ...]
    start: float
    end: float
    reach: str
    cuts: tuple[links.Cut, ...] = ()
    open: str = ""
    measured: bool = True
    service: str = ""  # the target if empty
    loss: str = ""  # as in `Zone a is lost`, if it is a part of that
    part_of: str = ""  # the id of the first part of that loss

    def to_dict(self) -> events.StepPlan:
        result: events.StepPlan = {
            "id": self.id,
            "fault": self.fault,
            "line": self.line,
            "nodes": list(self.nodes),
            "start": self.start,
            "end": self.end,
            "reach": self.reach,
            "cuts": [cut.to_dict() for cut in self.cuts],
            "open": self.open,
            "measured": self.measured,
        }
        if self.service:
            result["service"] = self.service
        if self.loss:
            result |= {"loss": self.loss, "part_of": self.part_of}
        return result


@dataclass(frozen=True)
class PlannedPhase:
    name: str
    start: float
    end: float


@dataclass(frozen=True)
class Plan:
    """`watched` are the names of the services that are watched beside the target.

    `installs` are the clients that the run installs first, in words. `backends` name the Docker engines and Kubernetes
    clusters that get a fault. `to_dict` leaves both out, so that no event has the address of an engine.
    """

    duration: float
    phases: tuple[PlannedPhase, ...]
    steps: tuple[PlannedStep, ...]
    watched: tuple[str, ...] = ()
    installs: tuple[str, ...] = ()
    backends: tuple[str, ...] = ()

    def to_dict(self) -> events.Plan:
        return {
            "duration": self.duration,
            "phases": [{"name": p.name, "start": p.start, "end": p.end} for p in self.phases],
            "steps": [step.to_dict() for step in self.steps],
            "watched": list(self.watched),
        }


def plan(experiment: Experiment, target: Target, seed: str = "", leader: str | None = None) -> Plan:
    """Returns the timeline of a run. Raises BadInput if a step is impossible on `target`.

    `seed` is that of the run, unless the experiment has its own. Without any, random moments are not known yet, and
    such a step is one period.
    `leader` is the current leader, where it is known.
    """
    problems = problems_of(experiment, target)
    if problems:
        raise BadInput(problems)
    experiment = experiment.with_lost_services([*experiment.targets, target])
    seed = experiment.seed or seed
    start = experiment.baseline
    end = start + max((s.at + s.duration for s in experiment.faults), default=0.0)
    phases = [PlannedPhase("baseline", 0.0, start)]
    if experiment.faults:
        phases.append(PlannedPhase("fault", start, end))
    phases.append(PlannedPhase("recovery", end, end + experiment.recovery.timeout))
    steps: list[PlannedStep] = []
    for i, step in enumerate(destinations.bind_services(experiment).faults):
        periods = _plan_periods(
            i, step, step.service_in(target), start, seed, None if step.service else leader
        )
        if step.loss:
            first = losses.first_part(experiment.faults, step)
            periods = [replace(period, loss=step.loss.place.loss, part_of=first) for period in periods]
        steps += periods
    installs = tuple(extras.to_install(plug_ins(experiment, target)).values())
    backends = _backends.describe_backends(
        step.service_in(target) for step in destinations.bind_services(experiment).faults
    )
    return Plan(phases[-1].end, tuple(phases), tuple(steps), experiment.watched, installs, tuple(backends))


def notes(experiment: Experiment, target: Target) -> list[str]:
    """Returns notes on what the faults would touch on this host. They contain paths, so events leave them out."""
    steps = destinations.bind_services(experiment).faults
    found = [note for step in steps for note in step.fault.plan_notes(step.service_in(target))]
    services = [target, *experiment.targets, *(step.service_in(target) for step in steps)]
    return list(dict.fromkeys([*found, *losses.notes(steps, services)]))


def plug_ins(experiment: Experiment, *services: Target) -> list[str]:
    """Returns the names of the probes, kinds and drivers that a run with these services uses."""
    known = (*services, *experiment.watched_targets, *experiment.targets)
    return [*(name for s in known for name in s.plug_ins), *(state.kind for state in experiment.steady_state)]


def active_periods(i: int, step: Step, seed: str) -> list[tuple[str, float, float]]:
    """Returns the (id, start, duration) of each period of step `i`, in seconds after the baseline."""
    windows = step.windows(random.Random(f"{seed} {i}"))
    ids = [f"f{i}"] if len(windows) == 1 else [f"f{i}.{k}" for k in range(1, len(windows) + 1)]
    return [(id, start, length) for id, (start, length) in zip(ids, windows, strict=True)]


def _plan_periods(
    i: int, step: Step, target: Target, baseline: float, seed: str, leader: str | None
) -> list[PlannedStep]:
    names = {node.name for node in target.nodes}
    nodes = tuple(n for n in step.fault.nodes if n in names)
    if step.loss:
        nodes = tuple(node.name for node in step.loss.place.nodes_of(target))
    line = step.announced(target)
    line += ", during the previous fault" if step.during else ""
    line += f", until {step.until.text()}" if step.until else ""
    periods = active_periods(i, step, seed)
    if isinstance(step.rhythm, Moments) and not seed:
        line = f"{line}, at random moments: {step.rhythm.text()}"
        periods = [(f"f{i}", step.at, step.duration)]
    at_most, measured = describe_reach(step, target), step.fault.is_measured(target)
    cuts, open = links.preview(step.fault, target, leader)
    return [
        PlannedStep(
            id=id,
            fault=step.kind,
            line=line,
            nodes=nodes,
            start=baseline + start,
            end=baseline + start + length,
            reach=at_most,
            cuts=cuts,
            open=open,
            measured=measured,
            service=step.service,
        )
        for id, start, length in periods
    ]


def problems_of(experiment: Experiment, target: Target) -> list[Problem]:
    """Returns why the experiment is impossible on `target`, such as a missing client, capability or blast radius."""
    try:
        experiment = experiment.with_lost_services([*experiment.targets, target])
    except BadInput as error:
        return list(error.problems)
    problems = _missing_extras(experiment, target) + _workload_problems(experiment, target)
    problems += probe_problems(experiment, target) + destinations.destination_problems(experiment)
    by_service: dict[str, dict[int, Step]] = {}
    for i, step in enumerate(destinations.bind_services(experiment).faults):
        by_service.setdefault(step.service, {})[i] = step
    for name, steps in by_service.items():
        first = next(iter(steps.values()))
        if name and (why := _why_no_faults(first, target)):
            problems += [Problem(f"faults.{i}.service", why) for i in steps]
        elif why := _backends.why_changed(service := first.service_in(target)):
            problems.append(Problem("", f"Can't target {service.name}: {why}"))
        else:
            problems += _fault_problems(experiment, steps, service)
    return losses.move_problems_to_entries(problems, experiment.faults, experiment.target)


def _why_no_faults(step: Step, target: Target) -> str:
    """Returns why the service that the step names can't get any fault, or "" if it can."""
    try:
        service = step.service_in(target)
    except EngineError as error:
        return str(error)
    if not service.nodes:
        return f"No node of {service.name} was found. Start it, or correct its selector."
    used = (service.kind, *(node.control for node in service.nodes))
    return why_too_many_nodes(service.nodes) or next(filter(None, map(extras.why_not_installed, used)), "")


def _fault_problems(experiment: Experiment, steps: Mapping[int, Step], target: Target) -> list[Problem]:
    """Returns where one service's faults exceed its blast radius, lack support or collide. `steps` are by index."""
    problems, turns = [], _turns.turn_indexes(experiment.faults)
    most: dict[int, int] = {}  # by step: the nodes that it can hit
    certain: dict[int, Set[str]] = {}  # and those that it hits in any case
    refused: dict[int, str] = {}
    for i, step in steps.items():
        try:
            most[i], certain[i] = step.fault.max_nodes(target), step.fault.certain(target)
        except EngineError as error:
            refused[i] = str(error)
    for i, step in steps.items():
        where = f"faults.{i}.{step.kind}"
        if i in refused:
            problems.append(Problem(f"{where}.nodes", refused[i]))
            continue
        nested = [j for j in most if j != i and turns[j] == turns[i]]
        others = [j for j in most if turns[j] != turns[i] and _overlap(step, steps[j])]
        added = sum(max(most[j] - min(len(certain[i] & certain[j]), most[i]), 0) for j in nested)
        at_once = min(most[i] + added + sum(most[j] for j in others), len(target.nodes))
        if why := blast_radius.why_not_at_once(at_once, target):
            problems.append(Problem(f"{where}.nodes", why))
        reasons = step.fault.why_not_supported(target)
        if len(reasons) > MAX_UNSUPPORTED:
            reasons = [f"{reasons[0]} The same fault is refused on {len(reasons) - 1} more nodes."]
        problems += [Problem(where, why) for why in reasons]
        conflicts = _conflicts(experiment, i, others, certain)
        problems += [Problem(f"{where}.nodes", why) for why in islice(conflicts, MAX_CONFLICTS)]
    return problems


def _missing_extras(experiment: Experiment, target: Target) -> list[Problem]:
    used = dict.fromkeys((target.kind, *(node.control for node in target.nodes)), "target")
    for i, steady in enumerate(experiment.steady_state):
        used.setdefault(steady.kind, f"steady_state.{i}.probe")
    return [Problem(where, why) for name, where in used.items() if (why := extras.why_not_installed(name))]


def _workload_problems(experiment: Experiment, target: Target) -> list[Problem]:
    if experiment.workload is None:
        return []
    try:
        requests = experiment.connection.get("requests", target.connection.requests)
        client_for(*experiment.workload, target.kind, requests)
    except BadInput as error:
        return list(error.problems)
    return []


def _conflicts(
    experiment: Experiment, i: int, overlapping: list[int], certain: Mapping[int, Set[str]]
) -> Iterator[str]:
    """Yields a sentence for the nodes of step `i` that have an earlier step's fault at the same time."""
    for j in () if experiment.together else overlapping:
        if j < i and (shared := certain[i] & certain[j]):
            kinds = f"{experiment.faults[j].kind} and {experiment.faults[i].kind}"
            yield (
                f"{', '.join(sorted(shared))} would get the faults {kinds} at the same time. Set `together: "
                "yes` to allow it."
            )


def _overlap(a: Step, b: Step) -> bool:
    return b.at < a.at + a.duration and a.at < b.at + b.duration


def describe_reach(step: Step, target: Target) -> str:
    """Says how many nodes the step hits and may hit, as in `at most 1 of 3 nodes at once (…)`."""
    target = step.service_in(target)
    most = step.fault.max_nodes(target)
    return (
        f"at most {most} of {count(len(target.nodes), 'node')} at once "
        f"(the {target.environment} environment allows {blast_radius.max_faulty_nodes(target)})"
    )
