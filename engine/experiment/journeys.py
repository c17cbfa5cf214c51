"""The journeys of services, and which journeys a run performs."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import chain, count

from engine.errors import BadInput, Problem
from engine.experiment import Expect, Experiment, dependents
from engine.experiment.from_document import MAX_JOURNEYS, ExperimentReader
from engine.experiment.journey_reader import MAX_RATE
from engine.experiment.tolerance import Tolerance
from engine.formats import text
from engine.formats.document import Lines, check_depth
from engine.host.process_tracking import host_snapshot
from engine.journeys import KIND, Journey
from engine.target import Target

USUAL_TOLERANCE = {"availability": ">= 99%"}


@dataclass(frozen=True)
class JourneyState:
    """A journey with what a `SteadyState` tells of a probe, so that both are measured and judged alike."""

    journey: Journey
    name: str
    service: str  # empty for the target
    every: float  # seconds between two passes
    tolerance: Tolerance
    expect: Expect  # its own limits
    kind: str = KIND


def journey_states(experiment: Experiment) -> tuple[JourneyState, ...]:
    """Returns each of the experiment's journeys with its interval, tolerance and limits."""
    reader = ExperimentReader({})
    return tuple(
        JourneyState(
            journey,
            journey.name,
            "" if journey.service == experiment.target else journey.service,
            1 / (journey.rate * experiment.rate_factor),
            reader.tolerance(USUAL_TOLERANCE | journey.tolerance, "") or Tolerance(()),
            reader.expect(journey.expect),
        )
        for journey in experiment.journeys
    )


def read(document: object, lines: Lines | None = None) -> Journey:
    """Reads one journey and seals its secrets. Raises BadInput with problems at places like `steps.0.post`."""
    check_depth(document)
    reader = ExperimentReader({f".{place}".rstrip("."): line for place, line in (lines or {}).items()})
    journey = reader.journey(document, "")
    if reader.problems:
        raise BadInput(replace(p, where=p.where.lstrip(".")) for p in reader.problems)
    return journey


@host_snapshot.once
def stored_journeys_of(service: Target) -> tuple[Journey, ...]:
    """Returns the journeys stored with the service, each with its name as `service`. Raises BadInput."""
    reader = ExperimentReader({})
    journeys = reader.stored_journeys(service, f"{service.name}.journeys")
    if reader.problems:
        raise BadInput(reader.problems)
    return tuple(replace(journey, service=service.name) for journey in journeys)


def seal_journeys(service: Target) -> Target:
    """Returns the service with the secrets of its journeys sealed. Raises BadInput."""
    journeys = (replace(journey, service="").to_dict() for journey in stored_journeys_of(service))
    return replace(service, journeys=tuple(journeys)) if service.journeys else service


def _apply_pace(journey: Journey, experiment: Experiment, services: Sequence[Target]) -> Journey:
    if (pace := experiment.pace) is None:
        return journey
    if pace.few_logins and journey.setup and not journey.users:
        journey = replace(
            journey, users=max([1, *(len(s.nodes) for s in services if s.name == journey.service)])
        )
    return replace(journey, rate=min(journey.rate, pace.max_rate or journey.rate))


def _free_name(name: str, taken: set[str], experiment: Experiment) -> str:
    """Returns a journey name that is not taken, such as `Vote` or `vote 2` beside a service `vote`.

    A journey that an assessment or an abort condition refers to always gets a number.
    """
    numbered = (f"{name[:50]} {number}" for number in count(2))
    is_referred_to = experiment.pace or any(condition.of_journey for condition in experiment.abort_when)
    alike = [text.capitalize(name)] if name in experiment.watched and not is_referred_to else []
    return next(free for free in chain([name], alike, numbered) if free not in taken)


def with_all_journeys(experiment: Experiment, services: Sequence[Target]) -> Experiment:
    """Returns the experiment with every journey that its run performs, each with its service and a unique name.

    These are its own, and those of the target, the watched services and the target's dependents among `services`.
    Its own replace stored ones of the same name. Raises BadInput where a journey names none of the `services`.
    """
    own = [replace(journey, service=journey.service or experiment.target) for journey in experiment.journeys]
    involved = {experiment.target, *experiment.watched, *dependents(experiment.target, services)}
    involved = involved if experiment.stored_journeys else set()
    replaced = {(journey.service, journey.name) for journey in own}
    stored = [j for service in services if service.name in involved for j in stored_journeys_of(service)]
    taken, journeys = {*experiment.watched, *(state.name for state in experiment.steady_state)}, []
    for journey in (*own, *(j for j in stored if (j.service, j.name) not in replaced)):
        name = _free_name(journey.name, taken, experiment)
        taken.add(name)
        journeys.append(_apply_pace(replace(journey, name=name), experiment, services))
    known = {service.name for service in services}
    problems = [
        Problem("journeys", f"Journey {journey.name} names the unknown service “{name}”. Add that service.")
        for journey in journeys
        for name in journey.services
        if name not in known
    ]
    problems += [
        Problem("abort_when", f"Unknown journey “{condition.probe}”. Use a journey that this run sends.")
        for condition in experiment.abort_when
        if condition.of_journey and condition.probe not in [journey.name for journey in journeys]
    ]
    problems += [
        Problem("surge.factor", f"Journey {journey.name} would exceed {MAX_RATE:,.0f}/s. Lower the factor.")
        for journey in journeys
        if journey.rate * experiment.rate_factor > MAX_RATE
    ]
    if len(journeys) > MAX_JOURNEYS:
        why = f"The run would have {len(journeys):,} journeys. Use at most {MAX_JOURNEYS}."
        problems.append(Problem("journeys", why))
    if problems:
        raise BadInput(problems)
    return replace(experiment, journeys=tuple(journeys))
