"""The stored parts of an application, in the form that its file has. They still have their sealed secrets."""

import re
from collections.abc import Collection
from typing import Any

from django.db.models import Model

from apps.accounts.visibility import all_that_is_seen
from apps.applications import lookup
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.experiments.models import Experiment
from apps.experiments.services import export_experiment, normalize
from apps.journeys import services as journeys
from apps.journeys.models import Journey
from apps.schedules.models import Schedule
from apps.targets.models import Target
from apps.targets.services import complete
from engine import drivers
from engine.assessment import questions
from engine.assessment.lists import file
from engine.credentials import SEALED
from engine.experiment import objectives
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.yaml_rewriting import find_comments
from engine.parameters import dump
from engine.target import Target as EngineTarget

_DURATIONS = ("look_every", "max_lag", "delay")
_OF_BOARD = [key for key in file.BOARD_KEYS if key != "team" and key not in objectives.KEYS]
_OF_SCHEDULE = [key for key in file.SCHEDULE_KEYS if key not in ("cron", "notify")]


def services_of(entry: Target) -> list[Target]:
    """Returns the application's services that the reader sees in its environment, beginning with the entry."""
    with all_that_is_seen():
        members = lookup.get_application(entry.pk).members
        rows = complete().filter(pk__in=members, environment=entry.environment_id)
        return sorted(rows, key=lambda row: (row != entry, row.name))


def service_document(row: Target) -> Json:
    """Returns the service as its file has it.

    That leaves out its journeys, default settings, and dependencies in other teams or environments.
    """
    with all_that_is_seen():
        needed = list(Target.objects.filter(needed_by=row, environment=row.environment_id).order_by("name"))
    arrows = {
        "depends_on": [other.name for other in needed],
        "optional": [other.name for other in needed if other.pk in row.optional],
    }
    document: Json = {"name": row.name, "kind": row.kind, **({"team": row.team.name} if row.team else {})}
    document |= {key: names for key, names in arrows.items() if names}
    document |= _non_default_fields(row, _OF_BOARD)
    document |= objectives.write(row.objectives)
    return document | engine_part(row.to_engine())


def engine_part(service: EngineTarget) -> Json:
    """Returns the keys that say how the service is reached and controlled."""
    document: Json = dict(service.to_dict())
    for key in ("environment", "max_down", "depends_on", "optional", "journeys"):
        document.pop(key, None)
    nodes = document.pop("nodes")
    if selector := drivers.selector_of(service):
        return document | {"selector": {next(iter(service.selector)): dump(selector)}}
    return document | {"nodes": [{key: value for key, value in node.items() if value} for node in nodes]}


def service_defaults() -> Json:
    """Returns the values of the keys that a saved service would otherwise keep."""
    of_engine: Json = {"connection": {}, "entry": "", "logs": True, "stateless": False}
    return of_engine | _field_values(Target(team=None), _OF_BOARD) | dict.fromkeys(objectives.KINDS)


def journeys_of(service: Target) -> dict[Journey, Json]:
    with all_that_is_seen():
        rows = list(Journey.objects.filter(target=service))
    return dict(zip(rows, journeys.documents(rows), strict=True))


def is_journey_within(document: Json, services: Collection[str]) -> bool:
    """Returns whether the journey uses only these services."""
    return set(journeys.definition_of(document).services) <= set(services)


def experiment_document(experiment: Experiment) -> Json:
    with all_that_is_seen():
        assert experiment.current
        return dict(normalize(experiment.current.present_document))


def experiment_text(experiment: Experiment) -> str:
    """Returns the experiment's YAML, without any secret that was sealed within a comment."""
    with all_that_is_seen():
        text = export_experiment(experiment)
    for comment in find_comments(text):
        text = text.replace(comment, re.sub(rf"{SEALED}[\w=-]+", "…", comment))
    return text


def tests_within(test_list: ListOfTests, services: Collection[Target]) -> tuple[list[ListedTest], int]:
    """Returns the listed tests that need only these services, and the number of the other tests."""
    keys = {service.pk for service in services}

    def is_within(test: ListedTest) -> bool:
        if test.experiment is None:
            return {test.service_id, test.dependency_id} <= keys and questions.is_known(test.question)
        version = test.experiment.current
        return version is not None and set(version.followed().references["services"].values()) <= keys

    with all_that_is_seen():
        listed = list(ListedTest.objects.listed().filter(test_list__entry=test_list.entry_id))
        within = list(filter(is_within, listed))
    return within, len(listed) - len(within)


def settings_of(test_list: ListOfTests) -> Json:
    return {key: getattr(test_list.options, key) for key in file.SETTINGS}


def schedule_document(schedule: Schedule) -> Json:
    names = sorted(route.name for route in schedule.notify.all())
    return {
        "cron": schedule.cron,
        **_non_default_fields(schedule, _OF_SCHEDULE),
        **({"notify": names} if names else {}),
    }


def schedule_defaults() -> Json:
    return _field_values(Schedule(), _OF_SCHEDULE) | {"notify": []}


def _field_values(row: Model, keys: Collection[str]) -> Json:
    def format_value(key: str, value: Any) -> object:
        if key in _DURATIONS:
            return units.show(value, "duration")
        return str(value) if isinstance(value, str) else value  # a default may be a member of `TextChoices`

    return {key: format_value(key, getattr(row, key)) for key in keys}


def _non_default_fields(row: Model, keys: Collection[str]) -> Json:
    defaults = service_defaults() if isinstance(row, Target) else schedule_defaults()
    return {key: value for key, value in _field_values(row, keys).items() if value != defaults[key]}
