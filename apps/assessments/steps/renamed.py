"""Lets an assessment go on after its services were renamed. Its plan and its report keep the names that they began with."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from apps.assessments.models import Assessment
from apps.runs.visibility.involved import Involved
from apps.targets.documents import references
from apps.targets.models import Target
from engine.assessment import Step
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json

# The keys of a result whose values are names of services
NAMING = frozenset({"target", "service", "dependency", "to", "store", "reset", "not_running", "health_only"})
OF_NODES = ("leader_changes",)  # whose `to` is a node


def present_names(assessment: Assessment) -> dict[str, str]:
    """Returns the name that each service has now, by its name in the plan. Deleted services are left out."""
    names = dict(Target.objects.filter(pk__in=_keys_by_name(assessment).values()).values_list("pk", "name"))
    return {name: names[key] for name, key in _keys_by_name(assessment).items() if key in names}


def with_present_names(assessment: Assessment, step: Step) -> Step:
    """Returns the step with the names that its services have now. Its key stays the same."""
    names = present_names(assessment)
    keys: references.Keys = {
        "services": {old: _keys_by_name(assessment)[old] for old, new in names.items() if old != new}
    }
    if not keys["services"]:
        return step
    return replace(
        step,
        service=names.get(step.service, step.service),
        dependency=names.get(step.dependency, step.dependency),
        document=references.follow(step.document, keys).document,
    )


def refuse_namesakes(assessment: Assessment, step: Step, target: Target) -> None:
    """Raises BadInput if a name in the step has passed to another service, after the planned one was deleted or moved."""
    planned = _keys_by_name(assessment)
    for name, key in references.find_keys(step.document, target.environment.name)["services"].items():
        if key and name in planned and key not in planned.values():
            raise BadInput([Problem("", f"{name} was deleted or moved after the assessment began.")])


def planned_names(assessment: Assessment, of_run: Mapping[str, int | None]) -> dict[str, str]:
    """Maps each service's name in a run to its name in the plan, where they differ. `of_run` has their keys."""
    planned = {key: name for name, key in _keys_by_name(assessment).items()}
    return {name: planned[key] for name, key in of_run.items() if key and planned.get(key, name) != name}


def with_planned_names(result: Json, names: Mapping[str, str]) -> Json:
    """Returns a stored result with the plan's names in its fields. Its sentences stay."""
    if not names:
        return result
    return {
        key: value if key in OF_NODES else _replace_service_names(value, key, names)
        for key, value in result.items()
    }


def merge_involved(known: Sequence[Involved], of_run: Sequence[Involved]) -> list[Involved]:
    """Returns the `known` services, with the probe requests and new names that a run has added.

    Readers of other teams must not see these either.
    """
    by_name = {service["name"]: service for service in known}
    by_key = {service["key"]: service for service in known if service["key"]}
    for service in of_run:
        own = by_key.get(service["key"] or 0) or by_name.setdefault(service["name"], service)
        own["requests"] = list(dict.fromkeys([*own["requests"], *service["requests"]]))
        if own["name"] != service["name"]:
            own["former_names"] = list(dict.fromkeys([*own.get("former_names", ()), service["name"]]))
    return list(by_name.values())


def _keys_by_name(assessment: Assessment) -> dict[str, int]:
    return {service["name"]: service["key"] for service in assessment.involved if service["key"]}


def _replace_service_names(value: Any, key: str, names: Mapping[str, str]) -> Any:
    if isinstance(value, dict):
        return {name: _replace_service_names(item, name, names) for name, item in value.items()}
    if isinstance(value, list):
        return [_replace_service_names(item, key, names) for item in value]
    return names.get(value, value) if key in NAMING and isinstance(value, str) else value
