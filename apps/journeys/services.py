"""Storing, reading and trying the journeys of services, for pages, API, runs and monitoring."""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from django.db import IntegrityError, transaction
from django.utils import timezone

from apps import rights
from apps.accounts.visibility import all_that_is_seen, everything
from apps.journeys import _logs
from apps.journeys.models import Journey
from apps.rights import By
from apps.targets import calls
from apps.targets.applications import with_workers
from apps.targets.documents import deleted
from apps.targets.hidden import neutral
from apps.targets.models import Target
from apps.targets.names import refuse_namesakes
from apps.targets.services import Change, all_named, complete
from engine import kinds
from engine.errors import BadInput, Problem, Unreachable
from engine.experiment import journeys
from engine.experiment.from_document import MAX_JOURNEYS
from engine.formats import units
from engine.formats.document import Lines, check_size, line_of
from engine.formats.json_object import Json
from engine.inspection.dependencies import call_traffic
from engine.journeys import Effect, Request, trial
from engine.journeys import Journey as Definition
from engine.runtime import extras
from engine.target import Target as EngineTarget

if TYPE_CHECKING:
    from engine.journeys.recording.replay import Proof

MONITOR = "monitor"  # the key of a journey that only the board knows
INTERVALS = (5.0, 86400.0)  # seconds between two passes of the monitor: the shortest and the longest
MAX_TRY = 60.0  # seconds
MAX_PROOF = 240.0  # seconds
MAX_STORES = 8  # in which effects are searched
# Other apps add what follows when a journey of a service was saved, deleted or became invalid.
ON_CHANGE: list[Callable[[Target], None]] = []


class Checked(NamedTuple):
    """A journey that may be stored: with the interval of its monitoring, and the other services that it names."""

    definition: Definition
    every: float | None
    others: list[Target]

    def document(self) -> Json:
        return self.definition.to_dict() | _monitor_entry(self.every)


def check(data: object, target: Target, by: By, lines: Lines | None = None) -> Checked:
    """Validates a journey, and that `by` may have chaosboard send it. Raises BadInput with all problems."""
    if not isinstance(data, Mapping):
        raise BadInput([Problem("", "Write a journey as a mapping with name and steps.")])
    check_size(data)
    every, problems = _parse_interval(data.get(MONITOR))
    try:
        definition = journeys.read({key: value for key, value in data.items() if key != MONITOR}, lines)
    except BadInput as error:
        raise BadInput([*error.problems, *problems]) from None
    if definition.service not in ("", target.name):
        problems.append(
            Problem("service", f"The journey already belongs to {target.name}. Remove `service`.")
        )
    definition = replace(definition, service="")
    others = all_named(definition.services, target.environment.name)
    problems += _unknown_service_problems(definition, {other.name for other in others})
    if problems := problems + rights.problems(definition.privileges(), by):
        raise BadInput(Problem(p.where, p.message, line_of(lines or {}, p.where)) for p in problems)
    return Checked(definition, every, others)


def _parse_interval(value: object) -> tuple[float | None, list[Problem]]:
    if value in (None, "", False):
        return None, []
    try:
        seconds = float(units.parse(value, "duration"))
    except ValueError:
        seconds = 0.0
    if not INTERVALS[0] <= seconds <= INTERVALS[1]:
        return None, [Problem(MONITOR, "Enter an interval from 5s to 24h, for example 1m.")]
    return seconds, []


def _monitor_entry(every: float | None) -> Json:
    return {MONITOR: units.show(every, "duration")} if every else {}


def _unknown_service_problems(definition: Definition, known: set[str]) -> list[Problem]:
    parts: dict[str, Sequence[Request | Effect]] = {
        "setup": definition.setup,
        "steps": definition.steps,
        "effects": definition.effects,
    }
    return [
        Problem(f"{name}.{i}.service", _why_unknown(part.service))
        for name, listed in parts.items()
        for i, part in enumerate(listed)
        if part.service and part.service not in known
    ]


def _why_unknown(name: str) -> str:
    if problem := deleted.find_problem(name):
        return f"{problem} Select another service, or remove this part."
    return f"Unknown service “{name}”. Use a service that you have permission to change."


def save(
    data: object,
    target: Target,
    by: By,
    instance: Journey | None = None,
    lines: Lines | None = None,
    write_yaml: Callable[[Json], str] | None = None,
) -> Journey:
    """Adds a journey to the service, or changes `instance`. Raises BadInput.

    `write_yaml` returns the checked journey with its new comments. Without it, the stored comments stay.
    """
    checked = check(data, target, by, lines)
    if instance is None and target.journeys.count() >= MAX_JOURNEYS:
        raise BadInput(
            [Problem("", f"{target.name} has {MAX_JOURNEYS} journeys, which is the limit. Delete one.")]
        )
    row = instance or Journey(target=target, created_by=str(by))
    row.name, row.document, row.every = checked.definition.name, checked.definition.to_dict(), checked.every
    row.services = {other.name: other.pk for other in checked.others}
    if write_yaml:
        row.commented_yaml = write_yaml(checked.document())
    _forget_results(row)
    try:
        with transaction.atomic():
            row.save()
            refuse_namesakes()
            _announce_change(target)
    except IntegrityError:
        raise BadInput(
            [Problem("name", f"Journey “{row.name}” already exists. Choose another name.")]
        ) from None
    return row


def _forget_results(row: Journey) -> None:
    """Clears the journey's monitoring results, so that the monitor sends a pass as soon as it is saved."""
    row.checked_at, row.failures, row.error, row.refusal, row.reset_at = None, 0, "", None, timezone.now()


def save_all(target: Target, listed: Sequence[Json], by: By, only: bool) -> None:
    """Adds journeys, or changes those of the same names. With `only`, the service keeps no others. Raises BadInput."""
    rows = list(target.journeys.all())
    stored = {row.name: (row, document) for row, document in zip(rows, documents(rows), strict=True)}
    names = [" ".join(str(data.get("name")).split()) for data in listed]
    for name in stored.keys() - set(names) if only else ():
        delete(stored[name][0])
    for i, (name, data) in enumerate(zip(names, listed, strict=True)):
        row, document = stored.get(name, (None, None))
        try:
            if data != document:  # which needs no right, and keeps the results of monitoring
                save(data, target, by, None if name in names[:i] else row)
        except BadInput as error:
            raise BadInput(
                replace(p, where=f"journeys.{i}.{p.where}".rstrip(".")) for p in error.problems
            ) from None


@transaction.atomic
def delete(row: Journey) -> str:
    row.delete()
    _announce_change(row.target)
    return f"Journey {row.name} deleted."


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def mark_deleted(service: Target) -> None:
    """Marks a service as deleted in the journeys that use it. Call it just before the deletion."""
    for row, name in _journeys_using(service):
        _replace_name(row, service, deleted.mark(name), None)
        _forget_results(row)
        row.save()
        _announce_change(row.target)


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_rename(change: Change) -> None:
    """Stores a service's new name in the journeys that use it, so that a form with the old name is stale."""
    if change.name == change.former_name:
        return
    for service in Target.objects.filter(pk=change.key):
        for row, name in _journeys_using(service):
            if service.pk not in (row.services.get(name), row.services.get(service.name)):
                _replace_name(row, service, name, service.pk)
                row.save(update_fields=["document", "services"])


def _journeys_using(service: Target) -> Iterator[tuple[Journey, str]]:
    """Yields the journeys of other services that use this one, each with the name that its team may see."""
    for row in Journey.objects.exclude(target=service).select_related("target"):
        if service.pk in row.services.values():
            yield row, service.name if service.team_id == row.target.team_id else neutral(service.pk)


def _replace_name(row: Journey, service: Target, name: str, key: int | None) -> None:
    row.document = _with_names(row, {service.pk: name})
    row.services = {old: other for old, other in row.services.items() if other != service.pk} | {name: key}


def _announce_change(target: Target) -> None:
    tell_monitor(target)
    for follow in ON_CHANGE:
        follow(target)


def tell_monitor(target: Target) -> None:
    """Touches the service's `updated_at`, which makes the monitor reload it."""
    target.save(update_fields=["updated_at"])


def documents(rows: Iterable[Journey]) -> list[Json]:
    """Returns the journeys as `save` takes them, with present or neutral names for their services."""
    rows = list(rows)
    keys = {key for row in rows for key in row.services.values() if key}
    with all_that_is_seen():
        seen = dict(Target.objects.filter(pk__in=keys).values_list("pk", "name")) if keys else {}
    names = {key: seen.get(key, neutral(key)) for key in keys}
    return [_with_names(row, names) | _monitor_entry(row.every) for row in rows]


def _with_names(row: Journey, names: Mapping[int, str]) -> Json:
    """Returns the stored document, in which the services with these keys have these names."""

    def with_new_name(part: Json) -> Json:
        key = row.services.get(part.get("service"))
        return part | {"service": names[key]} if key in names else part

    document: Json = row.document
    return document | {
        name: list(map(with_new_name, parts)) for name, parts in document.items() if isinstance(parts, list)
    }


def definition_of(document: Json) -> Definition:
    """Parses a stored journey's document, without its monitoring interval."""
    return journeys.read({key: value for key, value in document.items() if key != MONITOR})


def with_journeys(services: Iterable[EngineTarget]) -> list[EngineTarget]:
    """Returns the same services, each with the journeys that are stored with it."""
    services = list(services)
    rows = list(
        Journey.objects.filter(target__name__in=[s.name for s in services]).select_related(
            "target__environment"
        )
    )
    stored: dict[tuple[str, str], list[Json]] = {}
    for row, document in zip(rows, documents(rows), strict=True):
        stored.setdefault((row.target.environment.name, row.target.name), []).append(
            {key: v for key, v in document.items() if key != MONITOR}
        )
    return [replace(one, journeys=tuple(stored.get((one.environment, one.name), ()))) for one in services]


def try_once(checked: Checked, target: Target, *, by: By | None = None) -> trial.Trial:
    """Sends one pass, and looks for its effects. Raises an EngineError where that can't be done."""
    services = [service.to_engine() for service in (target, *checked.others)]
    extras.install(service.kind for service in services)
    logging = _logs.services_to_read(checked.definition, target, by)
    with calls.record_calls(target), suppress(TimeoutError):
        with _logs.collect_log_errors(logging, checked.definition, target) as errors:
            tried = asyncio.run(asyncio.wait_for(trial.perform(checked.definition, services), MAX_TRY))
        if tried.ok:
            _end_pause(checked.definition, target)
        return replace(tried, log_errors=tuple(errors))
    raise Unreachable(f"The journey did not end within {MAX_TRY:g} s.", "Lower its timeout.")


def _end_pause(working: Definition, target: Target) -> None:
    """Lets the monitor retry a journey at once whose login was refused, since that login has just worked."""
    for row in target.journeys.filter(name=working.name, refusal__isnull=False):
        if definition_of(documents([row])[0]) == working:
            _forget_results(row)
            row.save(update_fields=["checked_at", "failures", "error", "refusal", "reset_at"])
            tell_monitor(target)


def prove(checked: Checked, target: Target, *, is_proposed: bool = False, by: By | None = None) -> "Proof":
    """Sends the journey several times, corrects it, and looks for the data that it stores. Raises EngineError."""
    from engine.journeys.recording import replay  # too slow for the start of every command

    service, document = target.to_engine(), checked.definition.to_dict()
    others = [
        row.to_engine()
        for row in dict.fromkeys([*checked.others, *_stores_to_search(target)])
        if row != target
    ]
    extras.install(other.kind for other in others)
    proof = None
    with calls.record_calls(target), suppress(TimeoutError):
        proving = replay.prove_document(document, service, others, is_proposed=is_proposed)
        proof = asyncio.run(asyncio.wait_for(proving, MAX_PROOF))
    if proof is None:
        raise Unreachable(f"The test did not end within {MAX_PROOF:g} s.", "Use fewer requests.")
    *earlier, last = proof.trials
    if last.ok or last.effects:  # its requests succeeded
        last = replace(last, log_errors=logged_errors(proof.document, target, by))
    return replace(proof, document=proof.document | _monitor_entry(checked.every), trials=(*earlier, last))


def logged_errors(document: Json, target: Target, by: By | None) -> tuple[str, ...]:
    """Sends the final journey again, and returns the errors in the logs. Earlier ones may predate a correction."""
    journey = definition_of(document)
    if not (logging := _logs.services_to_read(journey, target, by)):
        return ()
    services = [row.to_engine() for row in (target, *all_named(journey.services, target.environment.name))]
    with _logs.collect_log_errors(logging, journey, target) as errors:
        call_traffic.send(services[0], [journey], services, writes=True)
    return tuple(errors)


def _stores_to_search(target: Target) -> list[Target]:
    """Returns the editable stores that the service or its workers need, or else those of its environment."""
    stores = [row for row in complete() if kinds.facts_of(row.kind).stores]
    needed = with_workers(target)[1:]
    near = [row for row in stores if row in needed] or [
        r for r in stores if r.environment == target.environment
    ]
    return [row for row in near if not row.connection.get("port_only")][:MAX_STORES]
