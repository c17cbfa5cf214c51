"""Finds the applications that the present reader sees."""

from collections.abc import Collection
from dataclasses import dataclass

from django.shortcuts import get_object_or_404
from django.urls import reverse

from apps.accounts.visibility import all_that_is_seen
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.targets.applications import ServiceMap, applications
from apps.targets.dependencies import needed_by
from apps.targets.models import Target
from engine.errors import BadInput, Problem, suggest
from engine.formats.text import join


@dataclass(frozen=True)
class Application:
    """`members` are the keys of its services. `test_list` is unsaved until the application has one."""

    entry: Target
    name: str
    members: Collection[int]
    test_list: ListOfTests

    @property
    def pk(self) -> int:
        return int(self.entry.pk)

    def get_absolute_url(self) -> str:
        return reverse("applications:detail", args=[self.pk])


def get_application(key: int) -> Application:
    """Returns the application whose entry service has this key. Raises Http404 or PermissionDenied."""
    entry = get_object_or_404(Target.objects.select_related("environment"), pk=key)
    return _build_applications([entry], _VisibleServiceMap())[0]


def find(text: str, environment: str = "") -> Application:
    """Returns the application with this name, or with this name or key of its entry service.

    `text` may also be `ENVIRONMENT/NAME`. Raises BadInput if no application or several have it.
    """
    known = [one for one in all_applications() if environment in ("", one.entry.environment.name)]
    found = [one for one in known if text in _spellings(one)]
    if len(found) == 1:
        return found[0]
    if found:
        named = join([f"{one.entry.environment.name}/{one.name} (id {one.pk})" for one in found])
        message = f"{text!r} matches {named}. Name the environment, or use the id."
    else:
        place = f" in the environment {environment!r}" if environment else ""
        message = f"No application is named {text!r}{place}; {suggest(text, dict.fromkeys(one.name for one in known))}"
    raise BadInput([Problem("", message)])


def _spellings(application: Application) -> set[str]:
    names, environment = (application.name, application.entry.name), application.entry.environment.name
    return {str(application.pk), *names, *(f"{environment}/{name}" for name in names)}


def all_applications() -> list[Application]:
    """Returns the applications of the map, and each service inside one that has tests of its own."""
    service_map = _VisibleServiceMap()
    with_tests = ListedTest.objects.listed().order_by().values_list("test_list__entry", flat=True).distinct()
    entries = Target.objects.filter(pk__in={*service_map.names, *with_tests}).select_related("environment")
    found = _build_applications(list(entries.defer("seen_calls", "access")), service_map)
    return sorted(found, key=lambda one: (one.name.casefold(), one.entry.environment.name))


def search(text: str) -> list[Application]:
    """Returns the applications whose name and environment contain all words of `text`."""
    words = text.casefold().split()
    return [
        one
        for one in all_applications()
        if all(word in f"{one.name} {one.entry.environment}".casefold() for word in words)
    ]


class _VisibleServiceMap:
    def __init__(self) -> None:
        with all_that_is_seen():
            rows = list(Target.objects.values_list("pk", "name", "kind"))
            kinds = {key: kind for key, _, kind in rows}
            found = applications({key: name for key, name, _ in rows}, kinds)
            self.services = ServiceMap(kinds, needed_by())
        self.names = {one.entry: one.label for one in found}


def _build_applications(entries: list[Target], service_map: _VisibleServiceMap) -> list[Application]:
    stored = ListOfTests._base_manager.filter(entry__in=entries).select_related("schedule")
    lists = {row.entry_id: row for row in stored}
    found = []
    for entry in entries:
        test_list = lists.get(entry.pk) or ListOfTests()
        test_list.entry = entry
        name = service_map.names.get(entry.pk) or entry.application_name or entry.name
        found.append(Application(entry, name, service_map.services.members(entry.pk), test_list))
    return found
