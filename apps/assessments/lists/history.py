"""Keeps a version of each list whenever its tests, their names or what their results rest on have changed.

The audit log says when to look, since it sees the changes of every page, command and API operation.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextvars import ContextVar
from datetime import datetime
from itertools import pairwise
from typing import NamedTuple

from django.db import transaction
from django.db.models import OuterRef, QuerySet, Subquery
from django.db.models.functions import Coalesce
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments.lists import basis
from apps.assessments.lists.models import ListedTest, ListOfTests, VersionOfList, shown_name
from apps.audit.models import Entry
from apps.targets.applications import visible_applications
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from engine.experiment.objectives import Objectives
from engine.formats.json_object import Json

KINDS = {"service", "node", "journey", "experiment", "environment", "list of tests"}  # in the audit log

_has_changed = ContextVar("has_changed", default=False)


class Content(NamedTuple):
    """An application at one moment. `bases` has each listed test, with what a result of it would have rested on."""

    members: set[int]
    objectives: Objectives
    bases: dict[ListedTest, basis.Basis]


class Names(NamedTuple):
    """The names of an application as its team reads them. `titles` and `services` are by key."""

    application: str
    environment: str
    titles: dict[int, str]
    services: dict[int, str]


def follow_audit_log(entry: Entry) -> None:
    if entry.kind in KINDS:
        note_change()


def note_change() -> None:
    """Schedules one check of all lists for changes, to run after the transaction commits."""
    _has_changed.set(True)
    transaction.on_commit(_store_noted_changes, robust=True)


def _store_noted_changes() -> None:
    if _has_changed.get():
        _has_changed.set(False)
        store_changes()


def store_changes() -> None:
    """Stores a new version of each list that differs from its last one."""
    now = timezone.now()
    with everything():
        lists = {row.entry_id: row for row in ListOfTests.objects.select_related("entry__environment")}
        if not lists:
            return
        contents = read_present(lists)
        names = _read_names([row.entry for row in lists.values()], contents)
        last = {row.test_list_id: row for row in _versions_at(lists, now)}
        new = (_new_version(row, now, contents[entry], names[entry]) for entry, row in lists.items())
        VersionOfList.objects.bulk_create(row for row in new if not row.equals(last.get(row.test_list_id)))


def _new_version(test_list: ListOfTests, now: datetime, content: Content, names: Names) -> VersionOfList:
    tests = [[test.pk, names.titles[test.pk], own] for test, own in content.bases.items()]
    return VersionOfList(
        test_list=test_list,
        since=now,
        application=names.application,
        environment=names.environment,
        objectives=content.objectives.to_dict(),
        services=[[key, name] for key, name in sorted(names.services.items())],
        tests=tests,
    )


def read_present(entries: Collection[int]) -> dict[int, Content]:
    """Returns the present content of the applications with these entry services, in a fixed number of queries."""
    rows = ListedTest.objects.listed().filter(test_list__entry__in=list(entries)).select_related("test_list")
    tests, present = list(rows), basis.Present(entries)
    contents = {entry: Content(present.members[entry], present.objectives(entry), {}) for entry in entries}
    for test, own in present.bases_of_tests(tests).items():
        contents[test.test_list.entry_id].bases[test] = own
    return contents


def _read_names(entries: Sequence[Target], contents: Mapping[int, Content]) -> dict[int, Names]:
    by_team, found = defaultdict(list), {}
    for entry in entries:
        by_team[entry.team_id].append(entry)
    with everything():
        members = {key for content in contents.values() for key in content.members}
        services = Target.objects.only("name").in_bulk(members)
    for own in by_team.values():
        with as_team_of(own[0]):
            labels = {application.entry: application.label for application in visible_applications()}
            for entry in own:
                found[entry.pk] = Names(
                    labels.get(entry.pk) or entry.application_name or entry.name,
                    entry.environment.name,
                    {test.pk: test.title for test in contents[entry.pk].bases},
                    {key: shown_name(services.get(key)) for key in contents[entry.pk].members},
                )
    return found


def _versions_at(entries: Collection[int], moment: datetime) -> QuerySet[VersionOfList]:
    """Returns the version that each list had at `moment`, or its first version if it had none yet."""
    own = VersionOfList._base_manager.filter(test_list=OuterRef("pk")).values("pk")
    before, first = own.filter(since__lte=moment).order_by("-since", "-pk"), own.order_by("since", "pk")
    lists = ListOfTests._base_manager.filter(entry__in=list(entries))
    keys = lists.annotate(version=Coalesce(Subquery(before[:1]), Subquery(first[:1]))).values("version")
    return VersionOfList._base_manager.filter(pk__in=keys).select_related("test_list")


def _replaced_versions(entries: Collection[int], moment: datetime) -> list[VersionOfList]:
    """Returns the version at `moment` of each list that has changed since then."""
    later = VersionOfList._base_manager.filter(test_list__entry__in=list(entries), since__gt=moment)
    changed = set(later.values_list("test_list__entry", flat=True))
    return list(_versions_at(changed, moment)) if changed else []


def contents_at(entries: Collection[int], moment: datetime) -> dict[int, Content]:
    """Returns each application's services, objectives and tests at `moment`, by its entry service's key."""
    versions = _replaced_versions(entries, moment)
    keys = [key for version in versions for key, _, _ in version.tests]
    tests = ListedTest._base_manager.select_related("test_list").in_bulk(keys)
    contents = {
        version.test_list.entry_id: Content(
            {key for key, _ in version.services},
            Objectives.from_dict(version.objectives),
            {tests[key]: own for key, _, own in version.tests if key in tests},
        )
        for version in versions
    }
    if unchanged := set(entries) - contents.keys():
        contents |= read_present(unchanged)
    return {entry: _without_later_tests(content, moment) for entry, content in contents.items()}


def _without_later_tests(content: Content, moment: datetime) -> Content:
    """Returns the content without the tests added after `moment`, which a list's first version may have."""
    bases = {test: own for test, own in content.bases.items() if not test.added_at or test.added_at < moment}
    return content._replace(bases=bases)


def names_at(entry: Target, moment: datetime) -> Names:
    for version in _replaced_versions([entry.pk], moment):
        titles = {key: title for key, title, _ in version.tests}
        return Names(version.application, version.environment, titles, dict(version.services))
    return _read_names([entry], read_present([entry.pk]))[entry.pk]


class ObjectivesOverTime:
    """The objectives of one application. Before the first version of its list, they are those of that version."""

    def __init__(self, entry: int) -> None:
        versions = VersionOfList._base_manager.filter(test_list__entry=entry).order_by("since", "pk")
        rows: list[tuple[datetime, Json]] = list(versions.values_list("since", "objectives"))
        self._times = [since for since, _ in rows]
        self._limits = [Objectives.from_dict(limits) for _, limits in rows] or [_present_objectives(entry)]
        self.recorded_since = self._times[0] if rows else timezone.now()

    def objectives_at(self, moment: datetime) -> Objectives:
        return self._limits[max(bisect_right(self._times, moment) - 1, 0)]

    def changes(self) -> Iterator[tuple[datetime, Objectives, Objectives]]:
        """Yields the time of each change, with the objectives before and after it."""
        for at, (before, after) in zip(self._times[1:], pairwise(self._limits), strict=True):
            if before != after:
                yield at, before, after


def _present_objectives(entry: int) -> Objectives:
    return basis.Present([entry]).objectives(entry)
