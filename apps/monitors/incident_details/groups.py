"""Makes one incident of the failures that have one cause. Each service keeps its row, which is `part_of` the main one."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta

from django.db.models import Q

from apps import rows
from apps.monitors.models import Incident, State, Status
from apps.targets import services
from apps.targets.applications import entries_by_service

EARLY = 2.5  # seconds by which a dependent may be seen to fail before its dependency, if both stop
TOGETHER = 15.0  # seconds between two stops; Docker waits 10 s for each container
LATE = 300.0  # seconds after which the loss of a dependency no longer explains new errors
GRACE = timedelta(seconds=60)  # in which the parts may recover after the main incident has ended


@dataclass(eq=False)
class _Open:
    """An open incident."""

    pk: int
    service: int
    began: float
    interval: float  # between its checks
    scope: tuple[object, ...]  # incidents are joined only within one team, environment and run
    is_whole: bool  # whether all nodes fail
    has_stopped: bool  # no node runs, as opposed to errors and timeouts
    is_doubtful: bool
    main: int


def group_incidents(new: Collection[Incident]) -> None:
    """Groups the new incidents with open ones, so that each becomes a part of the incident that caused it."""
    if not new or not (needed_by := services.needed_by()):
        return
    linked = set(needed_by).union(*needed_by.values())
    if not (keys := {incident.pk for incident in new if incident.target_id in linked}):
        return
    since = min(incident.began_at for incident in new) - timedelta(seconds=2 * LATE)
    ongoing = {one.service: one for one in _open_since(since) if one.service in linked}
    before = {one: one.main for one in ongoing.values()}
    explained = {  # the dependents whose failure each one accounts for
        one: [
            ongoing[key]
            for key in services.dependent_keys(one.service, needed_by)
            if key in ongoing and _explains(one, ongoing[key])
        ]
        for one in ongoing.values()
    }
    groups = _Groups(ongoing.values())
    # The deepest cause first.
    for one in sorted(explained, key=lambda one: (-len(explained[one]), one.began)):
        for dependent in explained[one]:
            if keys & {one.pk, dependent.pk}:
                groups.move_into(dependent, into=one)
    _join_stops([one for one in explained if one.has_stopped], keys, groups, entries_by_service(needed_by))
    _store_groups([one for one in ongoing.values() if one.main != before[one]])


class _Groups:
    def __init__(self, incidents: Collection[_Open]) -> None:
        self._by_key = {one.pk: one for one in incidents}
        self._members: dict[int, list[_Open]] = defaultdict(list)
        for one in incidents:
            self._members[one.main].append(one)

    def main_of(self, one: _Open) -> _Open:
        return self._by_key.get(one.main, one)

    def move_into(self, one: _Open, into: _Open) -> None:
        """Moves `one` and its parts into the group of `into`. A part stays, so a shared dependent joins no two causes."""
        if one.main == one.pk != into.main:
            for member in self._members.pop(one.pk):
                member.main = into.main
                self._members[into.main].append(member)


def _join_stops(stops: list[_Open], new: set[int], groups: _Groups, entries: dict[int, set[int]]) -> None:
    """Groups the services of an application that stopped at about the same time. A shared service links applications."""
    latest: dict[object, _Open] = {}  # the last stop in each application
    for one in sorted(stops, key=_by_start):
        places = [(entry, one.scope) for entry in entries.get(one.service, ())]
        previous = sorted((latest[place] for place in places if place in latest), key=_by_start)
        together = [other for other in previous if new & {one.pk, other.pk} and _stop_together(other, one)]
        first, *later = *together, one
        for other in later:
            groups.move_into(groups.main_of(other), into=first)
        latest |= dict.fromkeys(places, one)


def _by_start(one: _Open) -> tuple[float, int]:
    return one.began, one.pk


def _open_since(since: datetime) -> Iterable[_Open]:
    found = Incident.objects.filter(ended_at=None, began_at__gte=since).defer("logs", "exits", "noticed")
    for row in found.select_related("target").order_by("pk"):
        target, states = row.target, row.checks[-1][1] if row.checks else {}
        yield _Open(
            pk=row.pk,
            service=target.pk,
            began=row.began_at.timestamp(),
            interval=target.look_every,
            scope=(target.team_id, target.environment_id, row.hurt, row.run_id if row.hurt else None),
            is_whole=row.status != Status.PART,
            has_stopped=row.status == Status.DOWN and State.DOWN in states.values(),
            is_doubtful=bool(row.doubt),
            main=row.part_of_id or row.pk,
        )


def _explains(dependency: _Open, dependent: _Open) -> bool:
    """Returns whether the dependency's incident explains the dependent's, by their scope and timing.

    Errors can follow the loss of a dependency late, as when a pool runs out. A crash follows at once.
    """
    window = LATE if dependency.is_whole and not dependent.has_stopped else TOGETHER
    early = EARLY if dependency.has_stopped and dependent.has_stopped else 2 * EARLY
    delay = dependent.began - dependency.began
    return dependency.scope == dependent.scope and -early <= delay <= window + dependent.interval


def _stop_together(first: _Open, second: _Open) -> bool:
    return second.began - first.began <= TOGETHER + max(first.interval, second.interval)


def _store_groups(moved: list[_Open]) -> None:
    if not moved:
        return
    rows.update(Incident, ("part_of",), [(one.main, one.pk) for one in moved])
    ended = Incident.objects.filter(part_of__part_of__isnull=False)  # parts of a former main incident
    rows.update(Incident, ("part_of",), list(ended.values_list("part_of__part_of", "pk")))
    confirmed = {one.main for one in moved if not one.is_doubtful}  # its dependents return errors
    Incident.objects.filter(pk__in=confirmed).exclude(doubt="").update(doubt="")


def ungroup(incidents: Collection[Incident]) -> None:
    """Detaches these incidents from their main incidents and their parts, since their cause has changed."""
    if keys := [incident.pk for incident in incidents]:
        Incident.objects.filter(Q(pk__in=keys) | Q(part_of__in=keys)).update(part_of=None)


def outlasting_parts(mains: Collection[int], ended_before: datetime) -> list[Incident]:
    """Returns the open parts, unless a run caused them, of those `mains` that had ended by `ended_before`."""
    parts = Incident.objects.filter(part_of__in=mains, part_of__ended_at__lte=ended_before)
    return list(parts.filter(ended_at=None, hurt=False).select_related("target").defer("logs"))
