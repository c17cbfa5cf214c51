"""The loss of a zone or a host: one entry of a document, and one step for each service that has a node there.

These steps are its parts. They are ordinary faults that follow each other in the list, and share their `loss`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import cast

from engine.errors import BadInput, Problem
from engine.experiment.parts import Step
from engine.faults import REGISTRY as FAULTS
from engine.faults import Fault, find_fault_class
from engine.faults.shared.loss import Loss
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import build, dump
from engine.records.causes import Reason, cause_of
from engine.target import Target
from engine.target.places import Place

MAX_NAMED = 8  # nodes in a sentence


def is_open(step: Step) -> bool:
    """Returns whether the step loses a zone or host, and is not yet split into one step for each service."""
    return isinstance(step.fault, Loss)


def split(steps: Iterable[Step], target: str) -> tuple[Step, ...]:
    """Returns the steps, with each lost zone or host that names its services split into one step for each."""
    return tuple(part for step in steps for part in _parts_of(step, target))


def _parts_of(step: Step, target: str) -> list[Step]:
    loss = step.fault
    if not (isinstance(loss, Loss) and loss.services):
        return [step]
    kind, fault = loss.part()
    return [
        replace(step, kind=kind, fault=fault, service="" if name == target else name, loss=loss)
        for name in sorted(loss.services, key=lambda name: name != target)
    ]


def split_entries(entries: Iterable[Json], target: str) -> list[Json]:
    """Returns an accepted document's `faults`, with each loss split into one entry for each service."""
    return [part for entry in entries for part in _parts_of_entry(entry, target) or [entry]]


def _parts_of_entry(entry: Json, target: str) -> list[Json]:
    if not (step := _loss_in(entry)):
        return []
    timing = {key: value for key, value in entry.items() if key != step.kind}
    return [
        {**timing, **({"service": part.service} if part.service else {}), part.kind: dump(part.fault)}
        for part in _parts_of(step, target)
        if part.loss
    ]


def open_places(entries: Iterable[Json]) -> list[Place]:
    """Returns the zones and hosts that the `faults` of a document lose without naming the services."""
    found = (step.fault for step in map(_loss_in, entries) if step)
    return [loss.place for loss in found if isinstance(loss, Loss) and not loss.services]


def name_services(entries: Iterable[Json], by_place: Mapping[str, Sequence[str]]) -> list[Json]:
    """Fills in the services of each lost zone or host in `faults`. `by_place` has keys such as `zone:a`."""
    completed = []
    for entry in entries:
        step = _loss_in(entry)
        if step and isinstance(loss := step.fault, Loss) and not loss.services:
            entry = entry | {step.kind: dump(loss.with_services(by_place.get(loss.place.word, ())))}
        completed.append(entry)
    return completed


def _loss_in(entry: Json) -> Step | None:
    """Returns a step without times if this entry of `faults` loses a zone or host, or else None."""
    name = next((key for key in entry if hasattr(find_fault_class(key), "with_services")), "")
    return Step(0.0, 0.0, name, build(FAULTS.get(name), entry[name])) if name else None


def resolve(steps: Sequence[Step], target: str, services: Iterable[Target]) -> tuple[Step, ...]:
    """Splits each lost zone or host into one step for each service there. Raises BadInput if there is none."""
    known = {service.name: service for service in services}
    resolved, problems = list(entries(steps, target)), []
    for i, step in enumerate(resolved):
        if isinstance(loss := step.fault, Loss) and not loss.services:
            if names := sorted(name for name, service in known.items() if loss.place.nodes_of(service)):
                resolved[i] = replace(step, fault=loss.with_services(names))
            else:
                refusal = loss.place.refusal_for(known.values())
                problems.append(Problem(f"faults.{i}.{step.kind}.{loss.place.kind}", str(refusal)))
    if problems:
        raise BadInput(problems)
    return split(resolved, target)


def _group_by_entry(steps: Sequence[Step]) -> list[list[Step]]:
    groups = groupby(enumerate(steps), key=lambda pair: id(pair[1].loss) if pair[1].loss else -pair[0])
    return [[step for _, step in group] for _, group in groups]


def entry_numbers(steps: Sequence[Step]) -> list[int]:
    """Returns for each step the index of the document's `faults` entry that it comes from."""
    return [i for i, parts in enumerate(_group_by_entry(steps)) for _ in parts]


def first_part(steps: Sequence[Step], step: Step) -> str:
    """Returns the id, such as `f0`, of the first step of the same lost zone or host, or "" for other faults."""
    return next((f"f{i}" for i, other in enumerate(steps) if step.loss and other.loss is step.loss), "")


def entries(steps: Sequence[Step], target: str) -> tuple[Step, ...]:
    """Returns one step for each entry of the document, joining the parts of each lost zone or host."""
    return tuple(_join_parts(parts, target) for parts in _group_by_entry(steps))


def _join_parts(parts: Sequence[Step], target: str) -> Step:
    if (loss := parts[0].loss) is None:
        return parts[0]
    whole = cast(Fault, loss.with_services([part.service or target for part in parts]))
    return replace(
        parts[0], kind=FAULTS.name_of(type(whole)), fault=whole, service="", victim=None, loss=None
    )


def move_problems_to_entries(
    problems: Iterable[Problem], steps: Sequence[Step], target: str
) -> list[Problem]:
    """Moves each problem of a step to the entry of the document that the step comes from."""
    origins = list(zip(entry_numbers(steps), steps, strict=True))
    placed = []
    for problem in problems:
        if problem.where.startswith("faults."):
            head, number, *rest = problem.where.split(".")
            i, step = origins[int(number)]
            if step.loss:
                rest = [_join_parts([step], target).kind]
                why = f"Can't lose {step.loss.place} in {step.service or target}: "
                problem = replace(problem, message=Reason(why + problem.message, cause_of(problem.message)))
            problem = replace(problem, where=".".join([head, str(i), *rest]))
        placed.append(problem)
    return placed


def notes(steps: Sequence[Step], services: Iterable[Target]) -> list[str]:
    """Names the nodes that a loss of a zone leaves alone only because their zone is unknown."""
    if not any(step.loss and step.loss.place.kind == "zone" for step in steps):
        return []
    names = list(dict.fromkeys(node.name for each in services for node in each.nodes if not node.zone))
    return [f"Nodes without a zone get no fault: {join(names, most=MAX_NAMED)}."] if names else []
