"""Finds services by name, and by what they depend on."""

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from django.db import models, transaction

from apps.targets.models import Target
from apps.targets.names import find_row, find_used_services, refuse_namesakes, services_in
from engine.errors import BadInput, Problem
from engine.experiment import Experiment
from engine.target import Target as EngineTarget

_known: ContextVar[dict[Any, Any] | None] = ContextVar("known", default=None)


@contextmanager
def cache_lookups(names: Collection[str] = (), environment: str = "") -> Iterator[None]:
    """Caches the lookups of services by name and of dependents, since a page repeats them many times.

    The services with these `names` in `environment` are read together.
    """
    before = _known.set({(environment, row.name): [row] for row in all_named(names, environment)})
    try:
        yield
    finally:
        _known.reset(before)


def _cached(key: Any, ask: Callable[[], Any]) -> Any:
    known = _known.get()
    if known is None:
        return ask()
    if key not in known:
        known[key] = ask()
    return known[key]


def complete() -> models.QuerySet[Target]:
    """Returns a query of the visible services, with all that `to_engine` reads prefetched."""
    services: models.QuerySet[Target] = Target.objects.select_related("environment")
    return services.prefetch_related("nodes", "depends_on")


def all_named(names: Collection[str], environment: str) -> list[Target]:
    """Returns the services that these names mean in the environment, with their nodes."""
    return list(services_in(environment, names, complete()).values()) if names else []


def service_named(name: str, environment: str) -> Target | None:
    """Returns the service that the name means in the environment, with its nodes, or None."""
    found: list[Target] = _cached((environment, name), lambda: all_named([name], environment))
    return found[0] if found else None


def find_beside(text: str, environment: str = "", where: str = "") -> Target | None:
    """Finds a service by `NAME` in the environment, or by `ENVIRONMENT/NAME`. Raises BadInput if ambiguous."""
    service: Target | None = service_named(text, environment) or _cached(
        text, lambda: find_row(complete(), text, where=where)
    )
    return service


@transaction.atomic
def add_dependency(caller: Target, called: Target) -> None:
    """Makes `caller` depend on `called`. Raises BadInput if that would connect two services of one name."""
    caller.depends_on.add(called)
    refuse_namesakes()


def dependents(target: Target) -> list[Target]:
    """Returns the services that need `target`, directly or through others, the nearest first."""
    return list(_cached(target.pk, lambda: _dependents(target)))


def _dependents(target: Target) -> list[Target]:
    order = dependent_keys(target.pk, needed_by(beside=target))
    rows = complete().in_bulk(order) if order else {}
    return [rows[pk] for pk in order if pk in rows]


def dependencies(target: Target) -> list[Target]:
    """Returns the services that `target` needs, directly or through others, the nearest first."""
    found = [target]
    for service in found:
        found += [other for other in complete().filter(needed_by=service) if other not in found]
    return found[1:]


def needed_by(beside: Target | None = None) -> dict[int, list[int]]:
    """Returns the keys of each service's direct callers, by its key.

    With `beside`, callers are left out that a run on this service could not tell from a namesake.
    """
    places = ("from_target__environment", "to_target__environment") if beside else ()
    rows = list(Target.depends_on.through.objects.values_list("from_target", "to_target", *places))
    if beside and any(start != end for _, _, start, end in rows):
        used = find_used_services(beside.environment.name)
        rows = [row for row in rows if row[0] in used]
    arrows: dict[int, list[int]] = {}
    for needing, needed, *_ in rows:
        arrows.setdefault(needed, []).append(needing)
    return arrows


def dependent_keys(key: int, arrows: Mapping[int, list[int]]) -> list[int]:
    """Returns all keys that the `arrows` lead to from `key`, directly or through others, the nearest first."""
    reached, nearest = {key}, [key]
    order = []
    while nearest:
        nearest = sorted({pk for needed in nearest for pk in arrows.get(needed, ())} - reached)
        reached.update(nearest)
        order += nearest
    return order


def watched_by(experiment: Experiment, target: Target) -> list[EngineTarget]:
    """Returns the services that a run watches besides `target`: its dependents and those that it names.

    Raises BadInput for an unknown name.
    """
    known = {
        name: other for name in experiment.watched if (other := service_named(name, target.environment.name))
    }
    if missing := [name for name in experiment.watched if name not in known]:
        raise BadInput([Problem("watch", f"Unknown service “{name}”.") for name in missing])
    found = dependents(target) if experiment.watches_dependents else []
    found = [other for other in found if other.demo != Target.Demo.OFF]
    found += [known[name] for name in experiment.watched if known[name] not in found]
    return [other.to_engine() for other in found]


def needed_first(documents: list[Any]) -> list[Any]:
    """Sorts service documents so that each follows those that it depends on, as far as cycles allow."""
    ordered, waiting = [], documents
    while waiting:
        names = {str(document.get("name")) for document in waiting if isinstance(document, Mapping)}
        ready = [document for document in waiting if names.isdisjoint(_names_needed(document))]
        ordered += ready or waiting
        waiting = [document for document in waiting if document not in ready] if ready else []
    return ordered


def _names_needed(document: Any) -> list[str]:
    lists = [document.get(key) for key in ("depends_on", "optional")] if isinstance(document, Mapping) else []
    return [str(name) for names in lists if isinstance(names, list) for name in names]
