"""The guard rails of an environment: which faults it allows, for how long and when, and who may change that."""

from collections.abc import Callable
from datetime import datetime
from math import isclose
from zoneinfo import ZoneInfo

from apps import hours
from apps.rights import By
from apps.targets import ownership
from apps.targets.models import Environment, Target
from engine.errors import Problem
from engine.experiment import Experiment
from engine.faults.shared.loss import Loss
from engine.formats import units
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget

PERMISSION = "targets.change_environment"


# Other apps add what follows when the guard rails of an environment were saved.
ON_CHANGE: list[Callable[[Environment], None]] = []
# Other apps add whether they have a rule for an environment, such as a freeze period.
OTHER_RULES: list[Callable[[Environment], bool]] = []


def problems(experiment: Experiment, environment: Environment) -> list[Problem]:
    """What the environment refuses of an experiment."""
    found = []
    for i, step in enumerate(experiment.entries):
        kinds = [step.kind, step.fault.part()[0]] if isinstance(step.fault, Loss) else [step.kind]
        if why := next(filter(None, (why_not_allowed(kind, environment) for kind in kinds)), ""):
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
    window = hours.parse_window(environment.hours)
    if window is None or window.holds(moment.astimezone(ZoneInfo(environment.timezone))):
        return ""
    return f"Environment {environment.name} allows runs only {environment.hours} ({environment.timezone})."


def may_change(by: By) -> bool:
    return isinstance(by, str) or by.has_perm(PERMISSION)


def problems_of_blast_radius(max_down: float, environment: str, where: str = "max_down") -> list[Problem]:
    """Returns a problem unless the document of a service repeats the blast radius of its environment."""
    stored = Environment.objects.filter(name=environment).first() or Environment()
    if isclose(max_down, stored.max_down):
        return []
    why = (
        f"Environment {environment} has a max blast radius of {units.show(stored.max_down, 'share')}. "
        "Remove max_down. An administrator sets it under Services, Environments."
    )
    return [Problem(where, why)]


def problems_of_spelling(name: str) -> list[Problem]:
    """Returns a problem if a new environment would differ from one with guard rails only in capitals."""
    similar = Environment.objects.filter(name__iexact=name)
    if name in (environment.name for environment in similar):
        return []
    return [
        Problem("environment", f"Environment {environment.name} already exists. Use that spelling.")
        for environment in similar
        if environment.guarded
    ]


def problems_of_service(described: EngineTarget, instance: Target | None, by: By) -> list[Problem]:
    """Why `by` may not save a service so: that would take a system out of its guard rails, or from another team."""
    if may_change(by):
        return []
    guarded = {environment.pk for environment in Environment.objects.all() if _holds_services(environment)}
    overlaps = ownership.overlaps([described], instance.site if instance else "", guarded=guarded)
    found = _problems_of_foreign(described, [one.node for one in overlaps if one.is_foreign], instance)
    same = [one.other.pk for one in overlaps] + ([instance.pk] if instance else [])
    for other in Target.objects.select_related("environment").filter(pk__in=same):
        if other.environment_id in guarded and other.environment.name != described.environment:
            why = f"{other.name} is in {other.environment}, which has guard rails. Ask an administrator to move it."
            found.append(Problem("environment", why))
    return found


def _holds_services(environment: Environment) -> bool:
    """Returns whether a service that leaves the environment would escape a rule."""
    return environment.guarded or any(has_rule(environment) for has_rule in OTHER_RULES)


def _problems_of_foreign(
    described: EngineTarget, foreign: list[EngineNode | None], instance: Target | None
) -> list[Problem]:
    """None stands for the entry address. What is stored already may stay, so that a collision locks no owner out."""
    if None in foreign and not (instance and instance.entry == described.entry):
        return [
            Problem(
                "entry",
                "This address belongs to a service that you are not allowed to change. Ask an administrator.",
            )
        ]
    known = [node.to_engine() for node in instance.nodes.all()] if instance else []
    if new := [node for node in foreign if node and node not in known]:
        what = "the address of a node, or its process or container" if new[0].address else "this worker"
        why = f"Another service, which you are not allowed to change, already uses {what}. Ask an administrator."
        return [Problem("nodes", why)]
    return []
