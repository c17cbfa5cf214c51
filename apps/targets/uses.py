"""Lists what depends on a service. Editing, moving and deleting all show this list."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from typing import Any, NamedTuple

from django.apps import apps
from django.contrib.auth.models import User
from django.db.models import OuterRef, Q, Subquery
from django.urls import reverse

from apps.accounts.visibility import all_that_is_seen, everything
from apps.targets.dependencies import dependencies
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.errors import EngineError, Refused
from engine.experiment import Experiment as Definition
from engine.experiment import destinations
from engine.formats.text import count, join

MAX_TITLES = 10  # tests that are named for one application


class Use(NamedTuple):
    row: Any
    noun: str
    url: str
    role: str
    team: int | None
    problem: str = ""  # why it does not work
    keeps_service: bool = False  # whether it must be deleted before the service
    after_deletion: str = ""  # what the deletion of the service does to it

    @property
    def name(self) -> str:
        return str(self.row)


class Uses(NamedTuple):
    listed: Sequence[Use]
    hidden: int  # of other teams

    def __bool__(self) -> bool:
        return bool(self.listed or self.hidden)

    def __str__(self) -> str:
        names = [f"{use.noun} “{use.name}”" for use in self.listed]
        return join([*names, *filter(None, [self.others])])

    @property
    def others(self) -> str:
        return f"{count(self.hidden, 'use')} by other teams" if self.hidden else ""

    def after_deleting(self, target: Target) -> str:
        return f"{target.name} deleted." + (f" This affects {self}." if self else "")


class InUse(Refused):
    """A refusal whose text ends with what depends on the service. A page shows `uses` as a list instead."""

    def __init__(self, message: str, remedy: str, uses: Uses) -> None:
        super().__init__(message, remedy)
        self.uses = uses

    def __str__(self) -> str:
        return super().__str__() + (f" This affects {self.uses}." if self.uses else "")


class WouldBreak(InUse):
    """A change was not saved, because it would break these `uses`."""


def uses_of(target: Target) -> Uses:
    """Returns what depends on the service. It names what the reader sees, and only counts the rest."""
    return _split_by_visibility(_find_uses(target))


@contextmanager
def refusing_breaks(target: Target) -> Iterator[None]:
    """Raises WouldBreak if the block's change breaks a working use of the service. Use it in a transaction."""
    former_team, working = target.team_id, {use.row for use in _find_uses(target) if not use.problem}
    yield
    moved = target.team_id != former_team
    after = [
        use._replace(problem=use.problem or _problem_after_team_move(use, target)) if moved else use
        for use in _find_uses(target)
    ]
    if broken := [use for use in after if use.problem and use.row in working]:
        usage = _split_by_visibility(broken)
        cause = f" {usage.listed[0].problem}" if usage.listed else ""
        message = f"{target.name} not saved: the change would break what depends on it.{cause}"
        raise WouldBreak(message, "Change those first, or use `force`.", usage)


def _problem_after_team_move(use: Use, target: Target) -> str:
    """Returns why this use no longer works after the service has moved to another team, or ""."""
    if use.noun == "schedule":
        user = User.objects.filter(username=use.row.created_by).first()
        lacks_role = use.row.enabled and user and not user.has_perm("accounts.run", target)
        return f"{use.row.created_by} lacks the role Operator in the new team." if lacks_role else ""
    is_kept = use.team == target.team_id or use.noun == "application"  # which may test another team's service
    return "" if is_kept else f"Its team no longer sees {target.name}."


def _split_by_visibility(found: Sequence[Use]) -> Uses:
    with all_that_is_seen():
        seen = {
            row
            for model in {type(use.row) for use in found}
            for row in model.objects.filter(pk__in=[u.row.pk for u in found if type(u.row) is model]).only(
                "pk"
            )
        }
    listed = [use for use in found if use.row in seen]
    return Uses(listed, len(found) - len(listed))


def _manager_of(label: str) -> Any:
    """Returns the manager of a model by its label, since the other apps import this one."""
    return apps.get_model(label).objects


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def experiments_of(key: int) -> list[Any]:
    """Returns the experiments whose newest version names the service with this key, also the archived ones."""
    newest = (
        _manager_of("experiments.ExperimentVersion").filter(experiment=OuterRef("pk")).order_by("-number")
    )
    rows = _manager_of("experiments.Experiment").listed()
    references = rows.values_list("pk", Subquery(newest.values("references")[:1]))
    naming = [pk for pk, keys in references if key in (keys or {}).get("services", {}).values()]
    rows = rows.filter(Q(pk__in=naming) | Q(target=key)).select_related("target")
    return list(rows.annotate(document=Subquery(newest.values("document")[:1])))


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def _find_uses(target: Target) -> list[Use]:
    stored = _manager_of("journeys.Journey").exclude(target=target).select_related("target")
    journeys = [journey for journey in stored if target.pk in journey.services.values()]
    experiments = list(_uses_by_experiments(target, {journey.target for journey in journeys}))
    return [
        *experiments,
        *_uses_by_schedules(target, experiments),
        *(
            Use(
                row,
                "journey",
                row.get_absolute_url(),
                f"uses {target.name}",
                row.target.team_id,
                row.problem,
                after_deletion="It becomes invalid.",
            )
            for row in journeys
        ),
        *_uses_by_lists(target),
        *_uses_by_destinations(target),
        *_uses_by_status_pages(target),
        *_uses_by_heartbeats(target),
    ]


def _uses_by_experiments(target: Target, with_journey: set[Target]) -> Iterator[Use]:
    """Yields the experiments that use `target`, also through a stored journey of the services `with_journey`."""
    roles = {row: _role_in_experiment(row, target) for row in experiments_of(target.pk)}
    for service in with_journey:
        called = _manager_of("experiments.Experiment").listed().filter(target__in=dependencies(service))
        for row in (*experiments_of(service.pk), *called.select_related("target")):
            if row not in roles and _sends_journeys(row, service):
                roles[row] = f"runs a journey that uses {target.name}", False
    for row, (role, keeps) in roles.items():
        if not row.archived:
            effect = "" if keeps else "It becomes invalid."
            yield Use(
                row,
                "experiment",
                row.get_absolute_url(),
                role,
                row.target.team_id,
                row.problem,
                keeps,
                effect,
            )


def _role_in_experiment(experiment: Any, target: Target) -> tuple[str, bool]:
    """Returns what the experiment does with the service, and whether that is a fault on its nodes."""
    name = target.name
    if experiment.target_id == target.pk:
        return f"targets {name}", True
    with suppress(EngineError):  # it can't be read, as when its plug-in is gone
        definition = Definition.from_dict(experiment.document)
        if name in definition.fault_services:
            return f"injects a fault into {name}", True
        if name in destinations.called_services(definition):
            return f"injects a fault into calls to {name}", False
        if name in definition.journey_services:
            return f"has a journey that uses {name}", False
    return f"watches {name}", False


def _sends_journeys(experiment: Any, service: Target) -> bool:
    with suppress(EngineError):
        definition = experiment.current.to_engine()
        is_watched = service.name in (experiment.target.name, *definition.watched)
        return bool(definition.stored_journeys and (is_watched or experiment.target in dependencies(service)))
    return False


def _uses_by_schedules(target: Target, experiments: Sequence[Use]) -> Iterator[Use]:
    by_experiment = {use.row.pk: use for use in experiments}
    rows = _manager_of("schedules.Schedule").filter(
        Q(experiment__target=target) | Q(experiment__in=by_experiment)
    )
    for row in rows.select_related("experiment__target"):
        started = by_experiment.get(row.experiment_id)
        whole = "runs the application's tests" if row.test_list_id else "starts an assessment"
        role, keeps = ("starts the experiment", started.keeps_service) if started else (whole, True)
        url, team = reverse("schedules:edit", args=[row.pk]), row.experiment.target.team_id
        yield Use(
            row, "schedule", url, role, team, row.problem, keeps, "" if keeps else "It starts no more runs."
        )
    names_target = Q(service=target) | Q(dependency=target) | Q(experiment__in=by_experiment)
    tests = (
        _manager_of("assessments.ListedTest").listed().filter(names_target).exclude(test_list__entry=target)
    )
    of_lists = _manager_of("schedules.Schedule").filter(test_list__in=tests.values("test_list"))
    for row in of_lists.select_related("experiment__target"):
        url, team = reverse("schedules:edit", args=[row.pk]), row.experiment.target.team_id
        effect = "It goes on without these tests."
        yield Use(row, "schedule", url, f"runs tests with {target.name}", team, after_deletion=effect)


def _uses_by_lists(target: Target) -> Iterator[Use]:
    """Yields the service's own list, and each other list that has one of chaosboard's tests about the service."""
    needing = Q(test_list__entry=target) | Q(service=target) | Q(dependency=target)
    tests = _manager_of("assessments.ListedTest").listed().filter(needing).select_related("test_list__entry")
    for row, own in groupby(tests.order_by("test_list", "pk"), lambda test: test.test_list):
        with as_team_of(row.entry):
            titles = [f"“{test.title}”" for test in own]
        more = [f"{len(titles) - MAX_TITLES} more"] if len(titles) > MAX_TITLES else []
        role = f"has the test{'s' if titles[1:] else ''} {join([*titles[:MAX_TITLES], *more])}"
        effect = "Its list is deleted." if row.entry == target else "Its list loses these."
        yield Use(row, "application", row.get_absolute_url(), role, row.entry.team_id, after_deletion=effect)


def _uses_by_destinations(target: Target) -> Iterator[Use]:
    routes = _manager_of("notifications.Route")
    for row in routes.filter(targets=target).prefetch_related("targets"):
        is_alone = len(row.targets.all()) == 1
        effect = (
            "It gets only the results of its schedules, or is disabled if it has none." if is_alone else ""
        )
        url = reverse("notifications:edit", args=[row.pk])
        yield Use(
            row, "destination", url, f"gets the events of {target.name}", row.team_id, after_deletion=effect
        )


def _uses_by_status_pages(target: Target) -> Iterator[Use]:
    for row in _manager_of("status.StatusPage").filter(targets=target).prefetch_related("services"):
        effect = "It shows no service any more." if len(row.services.all()) == 1 else ""
        url = reverse("status:edit", args=[row.pk])
        yield Use(row, "status page", url, f"shows {target.name}", row.team_id, after_deletion=effect)


def _uses_by_heartbeats(target: Target) -> Iterator[Use]:
    effect = "It is deleted, and its URL answers 404."
    for row in _manager_of("monitors.Heartbeat").filter(target=target).select_related("target"):
        url = reverse("monitors:edit_heartbeat", args=[row.pk])
        yield Use(row, "heartbeat", url, "monitors a job", target.team_id, after_deletion=effect)
