"""The objectives of applications. Any service of an application can hold them, and the strictest count."""

from collections.abc import Collection, Mapping

from apps.targets.applications.service_map import ServiceMap, in_applications_of
from apps.targets.dependencies import needed_by
from apps.targets.models import Target
from engine.experiment import objectives
from engine.experiment.objectives import Objectives as Objectives


def stored_objectives() -> dict[int, Objectives]:
    """Returns the objectives of each visible service that has any, by its key."""
    rows = Target.objects.exclude(**dict.fromkeys(objectives.KINDS)).values_list("pk", *objectives.KINDS)
    return {key: Objectives(*limits) for key, *limits in rows}


def strictest(given: Mapping[int, Objectives], services: Collection[int]) -> Objectives:
    return objectives.strictest(given[key] for key in services if key in given)


def of_service(service: Target | None) -> Objectives:
    """Returns the strictest objectives of all applications that the service belongs to."""
    if service is None or not (given := stored_objectives()):
        return Objectives()
    return strictest(given, in_applications_of([service.pk], needed_by()))


def of_application(entry: Target) -> Objectives:
    """Returns the objectives of the application that users enter at this service."""
    if not (given := stored_objectives()):
        return Objectives()
    kinds = dict(Target.objects.values_list("pk", "kind"))
    return strictest(given, ServiceMap(kinds, needed_by()).members(entry.pk))
