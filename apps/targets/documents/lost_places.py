"""The services that an experiment hits because they have a node in the zone or on the host that it loses."""

from collections.abc import Iterable

from apps.accounts.visibility import everything, is_limited
from apps.targets import hidden
from apps.targets.applications import in_applications_of
from apps.targets.dependencies import needed_by
from apps.targets.models import Target
from apps.targets.names import keys_in
from engine.experiment import losses
from engine.formats.json_object import Json
from engine.target import Node
from engine.target import Target as EngineTarget
from engine.target.places import Place

Members = dict[
    str, dict[str, int]
]  # by a selection such as `zone:a`, the keys of the services by their names


def find_lost_services(document: Json, environment: str) -> Json:
    """Returns the services of all teams that the document's losses hit now, as a version's references keep them.

    `places` are the `Members`, and `whole` are the keys of the services that have no node outside one of the places.
    """
    if not (places := losses.open_places(document.get("faults") or ())):
        return {}
    with everything():
        target = keys_in(environment, [document["target"]]).get(document["target"])
    services = _services_around(target, environment) if target else {}
    members = {
        place.word: {service.name: key for key, service in services.items() if place.nodes_of(service)}
        for place in places
    }
    whole = [
        key
        for key, service in services.items()
        if any(0 < len(place.nodes_of(service)) == len(service.nodes) for place in places)
    ]
    return {"places": members, "whole": sorted(whole)}


def candidates(target: Target, places: Iterable[Place]) -> list[EngineTarget]:
    """Returns the services that losing these zones or hosts may hit. A hidden one counts only if it has a node there."""
    lost, names = list(places), _neutral_names()
    found = []
    for key, service in _services_around(target.pk, target.environment.name).items():
        if key not in names:
            found.append(service)
        elif nodes := tuple(_placeholder_node(place) for place in lost if place.nodes_of(service)):
            found.append(EngineTarget(names[key], nodes))
    return found


def why_shared(target: Target, place: Place) -> str:
    """Returns why the zone or host can't be taken down, if a service of another environment has a node there, or ""."""
    with everything():
        members = Target.objects.filter(pk__in=in_applications_of([target.pk], needed_by()))
        shared = [row.to_engine() for row in members.exclude(environment=target.environment)]
    if not any(place.nodes_of(service) for service in shared):
        return ""
    reason = f"Can't lose {place}: a service of another environment has a node there."
    return f"{reason} List the other services under `services`."


def why_places_unknown(target: Target, place: Place) -> str:
    """Returns why a service may have moved into the place unnoticed, or "". Only monitoring follows a selector."""
    around = _services_around(target.pk, target.environment.name)
    spared = [key for key, service in around.items() if not place.nodes_of(service)]
    with everything():
        paused = Target.objects.filter(pk__in=spared, paused=True).exclude(selector={}).first()
    if not paused:
        return ""
    name = paused.name if paused.team_id == target.team_id else hidden.neutral(paused.pk)
    return f"Can't lose {place}: monitoring of {name} is paused, so its nodes may have moved there."


def _placeholder_node(place: Place) -> Node:
    """Returns a node that tells nothing about a hidden service, except that it has a node in this place."""
    return Node("", "", zone=place.name) if place.kind == "zone" else Node("", "", machine=place.name)


def keys_around(target: Target) -> set[int]:
    """Returns the keys of all services whose nodes a loss in an experiment on the target may hit."""
    return set(_services_around(target.pk, target.environment.name))


def names_for_reader(members: Members) -> dict[str, list[str]]:
    """Returns the services of each place, with those of other teams under their neutral names."""
    names = _neutral_names() if members else {}
    return {word: sorted(names.get(key, name) for name, key in own.items()) for word, own in members.items()}


def without_names(members: Members) -> dict[str, list[int]]:
    return {word: sorted(own.values()) for word, own in members.items()}


def _neutral_names() -> dict[int, str]:
    return {key: hidden.neutral(key) for key in hidden.known().hidden} if is_limited() else {}


def _services_around(target: int, environment: str) -> dict[int, EngineTarget]:
    """Returns the services that share an application and the environment with the target, by their keys."""
    with everything():
        keys = {target, *in_applications_of([target], needed_by())}
        rows = Target.objects.filter(pk__in=keys, environment__name=environment).select_related("environment")
        return {row.pk: row.to_engine() for row in rows.prefetch_related("nodes", "depends_on")}
