"""Stores with each experiment why it can't run, so that lists show that without checking anything."""

from collections.abc import Iterable
from datetime import timedelta

from django.db.models import F, Q
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.experiments import following, other_services, services
from apps.experiments.models import Experiment, ExperimentVersion
from apps.journeys import surroundings
from apps.targets import hidden, uses
from apps.targets.dependencies import dependencies
from apps.targets.documents import lost_places
from apps.targets.models import Environment, Target
from apps.targets.services import Change, cache_lookups
from engine.errors import BadInput, EngineError

# How long a check counts, since selectors, plug-ins and drivers change without a user.
MAX_AGE = timedelta(hours=1)
MAX_AGE_OF_PROBLEM = timedelta(minutes=1)
MAX_PER_TICK = 50


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_change(change: Change) -> None:
    """Updates the names in the experiments that use a changed or deleted service, and checks them again."""
    following.follow_in_templates()
    losing = Experiment.objects.filter(archived=False, versions__references__has_key="places")
    experiments = list(dict.fromkeys([*uses.experiments_of(change.key), *losing]))
    for experiment in experiments:
        following.follow_names(experiment, change.by)
    store_problems(experiments)


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_journeys(service: Target) -> None:
    """Checks the experiments that may send the journeys of this service, after one of those has changed."""
    naming = [experiment.pk for experiment in uses.experiments_of(service.pk)]
    rows = Experiment.objects.filter(Q(pk__in=naming) | Q(target__in=dependencies(service)), archived=False)
    is_broken = any(journey.problem for journey in service.journeys.all())
    store_problems(rows if is_broken else rows.exclude(problem=""))


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_guard_rails(environment: Environment) -> None:
    store_problems(Experiment.objects.filter(target__environment=environment, archived=False))


def check_oldest() -> None:
    """Checks again whether experiments can run, for up to `MAX_PER_TICK` of those checked longest ago."""
    now = timezone.now()
    is_due = Q(checked_at=None) | Q(checked_at__lt=now - MAX_AGE)
    is_due |= Q(checked_at__lt=now - MAX_AGE_OF_PROBLEM) & ~Q(problem="")
    due = Experiment.objects.filter(is_due, archived=False).order_by(F("checked_at").asc(nulls_first=True))
    store_problems(due[:MAX_PER_TICK])


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def store_problems(experiments: Iterable[Experiment]) -> None:
    """Checks the experiments, and stores with each why it can't run, or ""."""
    with cache_lookups():
        for experiment in experiments:
            version = following.follow_names(experiment)
            problem = _find_problem(version, experiment.target) if version and not experiment.archived else ""
            Experiment.objects.filter(pk=experiment.pk).update(problem=problem, checked_at=timezone.now())


def _find_problem(version: ExperimentVersion, target: Target) -> str:
    """Returns the first reason why the version can't run, in words that its whole team may read, or ""."""
    try:
        other_services.check_other_services(version, target)
    except EngineError as error:
        return error.message
    try:
        definition, target = services.check(version.document, environment=target.environment.name)
    except BadInput as error:
        return _hide_other_teams(error.problems[0].message, version, target)
    if journey := surroundings.find_broken_journey(definition, target):
        if journey.target.team_id != target.team_id:
            return f"A journey of {hidden.neutral(journey.target_id)} is invalid."
        return f"Journey {journey} is invalid: {journey.problem}"
    return ""


def _hide_other_teams(message: str, version: ExperimentVersion, target: Target) -> str:
    """Returns the message, or a general one if it might name another team's service.

    The engine's message may name any service of the document, or its nodes. For a lost zone or host, it may name the
    zones and hosts of the whole application.
    """
    around = lost_places.keys_around(target) if "places" in version.references else set()
    named = Target.objects.filter(pk__in={*version.service_keys.values(), *around})
    if any(team != target.team_id for team in named.values_list("team", flat=True)):
        return "It no longer fits its services."
    return message
