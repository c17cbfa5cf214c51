"""The guard rails of an environment: which faults it allows, for how long and when, and who may change that."""

from dataclasses import replace
from datetime import datetime
from math import isclose
from zoneinfo import ZoneInfo

from django.db.models import Q

from apps import hours
from apps.rights import By
from apps.targets.models import Environment, Node, Target
from engine import units
from engine.errors import Problem
from engine.experiment import Experiment
from engine.target import Target as EngineTarget
from engine.target.entry import split_entry

PERMISSION = "targets.change_environment"


def problems(experiment: Experiment, environment: Environment) -> list[Problem]:
    """What the environment refuses of an experiment."""
    found = []
    for i, step in enumerate(experiment.faults):
        if why := why_not_allowed(step.kind, environment):
            found.append(Problem(f"faults.{i}.{step.kind}", why))
        if why := why_too_long(step.duration, environment):
            found.append(Problem(f"faults.{i}.for", why))
    return found


def why_not_allowed(fault: str, environment: Environment) -> str:
    if not environment.allowed_faults or fault in environment.allowed_faults:
        return ""
    return f"Environment {environment.name} doesn't allow {fault}. Allowed: {', '.join(environment.allowed_faults)}."


def why_too_long(duration: float, environment: Environment) -> str:
    if environment.max_duration is None or duration <= environment.max_duration:
        return ""
    cap = units.show(environment.max_duration, "duration")
    return f"Environment {environment.name} allows faults of at most {cap}. Enter a shorter duration."


def why_not_at(moment: datetime, environment: Environment) -> str:
    """Why no run may start at that time; "" where one may."""
    window = hours.window(environment.hours)
    if window is None or window.holds(moment.astimezone(ZoneInfo(environment.timezone))):
        return ""
    return f"Environment {environment.name} allows runs only {environment.hours} ({environment.timezone})."


def may_change(by: By) -> bool:
    return isinstance(by, str) or by.has_perm(PERMISSION)


def problems_of_service(
    described: EngineTarget, max_down: float | None, instance: Target | None, by: By
) -> list[Problem]:
    """Why `by` may not save a service so: that would loosen guard rails, or take a system out of them."""
    if may_change(by):
        return []
    found = []
    environment = Environment.objects.filter(name=described.environment).first()
    if (
        environment
        and environment.guarded
        and not isclose(max_down or environment.max_down, environment.max_down)
    ):
        why = f"{environment.name} has guard rails. Ask an administrator to change its blast radius."
        found.append(Problem("max_down", why))
    same = _same_system(described, instance)
    reached = Target.objects.filter(pk__in=[other.pk for other in same]).values_list("pk", flat=True)
    if len(reached) < len(same):
        if set(_same_system(replace(described, nodes=()), None)) - set(Target.objects.filter(pk__in=reached)):
            why = "A service that you may not change has this address. Ask an administrator."
            found.append(Problem("entry", why))
        else:
            why = "A service that you may not change has the address of a node. Ask an administrator."
            found.append(Problem("nodes", why))
    for other in Target.objects.select_related("environment").filter(pk__in=reached):
        if other.environment.guarded and other.environment != environment:
            why = f"{other.name} is in {other.environment}, which has guard rails. Ask an administrator to move it."
            found.append(Problem("environment", why))
    return found


def _same_system(described: EngineTarget, instance: Target | None) -> list[Target]:
    """The service itself as it is stored, and others with one of its addresses or the driver of a worker."""
    addresses = [node.address for node in described.nodes_and_entry if node.address]
    known = Target._base_manager.select_related("environment")
    same = Q(nodes__address__in=addresses) | Q(pk=instance.pk if instance else None)
    entries = Target._base_manager.exclude(entry="").values_list("pk", "entry")
    same |= Q(pk__in=[pk for pk, entry in entries if split_entry(entry)[0] in addresses])
    if workers := {node.key for node in described.nodes if node.portless}:
        controlled = Node._base_manager.filter(control__in={node.control for node in described.nodes})
        same |= Q(pk__in={row.target_id for row in controlled if _as_worker(row) in workers})
    return list(known.filter(same).distinct())


def _as_worker(row: Node) -> str:
    return replace(row.to_engine(), address="").key
