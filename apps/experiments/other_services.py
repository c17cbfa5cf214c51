"""What an experiment needs for faults on other services than its target.

All of them share the target's environment, so its guard rails, freeze periods and approvals cover each one.
"""

from collections.abc import Mapping

from apps.accounts.visibility import all_that_is_seen, everything, is_limited
from apps.experiments.models import ExperimentVersion
from apps.targets import hidden
from apps.targets.documents import lost_places, veiled_documents
from apps.targets.models import Target
from apps.targets.names import keys_in
from apps.targets.services import service_named
from engine.errors import BadInput, Problem, Refused
from engine.experiment import Experiment as Definition
from engine.experiment import losses

ASK = "Ask an administrator."


def with_lost_services(definition: Definition, target: Target) -> Definition:
    """Returns the definition with the services in each zone or host that it takes down. Raises BadInput."""
    if not definition.has_open_loss:
        return definition
    places = losses.open_places(definition.to_document()["faults"])
    for place in places:
        if why := lost_places.why_shared(target, place):
            raise BadInput([Problem("faults", why)])
    return definition.with_lost_services(lost_places.candidates(target, places))


def problems(definition: Definition, target: Target) -> list[Problem]:
    """Returns a problem for each fault on a service that the present request may not use."""
    reasons = {name: _why_not_allowed(name, target) for name in definition.fault_services}
    steps = enumerate(definition.faults)
    found = [Problem(f"faults.{i}.service", why) for i, step in steps if (why := reasons.get(step.service))]
    return losses.move_problems_to_entries(found, definition.faults, definition.target)


def _why_not_allowed(name: str, target: Target) -> str:
    if service := service_named(name, target.environment.name):
        if service.environment_id == target.environment_id:
            return ""
        return f"{name} is in environment {service.environment}. Select a service in {target.environment}."
    with all_that_is_seen():
        if Target.objects.filter(name=name).exists() or veiled_documents.stand_ins([name]):
            return f"Your role doesn't allow faults on {name}. {ASK}"
    return f"Unknown service {name!r}. Add it first, or correct the name."


def check_other_services(version: ExperimentVersion, target: Target) -> list[Target]:
    """Returns the other services that get a fault.

    Raises Refused if the present request lacks its role for one, or the version names something that is gone.
    """
    with everything():
        followed = version.followed()
        if lost := followed.lost or _check_names_still_match(followed.references.get("services", {}), target):
            raise Refused(lost[0], "Edit the experiment.")
        rows = version.fault_services.select_related("target") if version.fault_names else ()
        services = [row.target for row in rows]
    for service in services:
        if not Target.objects.filter(pk=service.pk).exists():
            raise Refused(f"Your role doesn't allow faults on {_visible_name(service, target)}.", ASK)
        if service.environment_id != target.environment_id:
            why = f"{_visible_name(service, target)} is no longer in the environment of {target.name}."
            raise Refused(why, "Move it back, or remove its faults.")
    return services


def _check_names_still_match(keys: Mapping[str, int | None], target: Target) -> list[str]:
    """Returns an error if a name in an earlier version now means another service, or else []."""
    others = {name: key for name, key in keys.items() if key and key != target.pk}
    meant = keys_in(target.environment.name, others)
    is_shadowed = any(meant.get(name) != key for name, key in others.items())
    return [f"One of its names now means another service in {target.environment}."] if is_shadowed else []


def _visible_name(service: Target, target: Target) -> str:
    """Returns the service's name, or a neutral one. Without a reader, the target's team decides which."""
    is_seen = service.pk in hidden.known().seen if is_limited() else service.team_id == target.team_id
    return service.name if is_seen else hidden.neutral(service.pk)
