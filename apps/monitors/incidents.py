"""Incidents: opened and closed by enough checks in a row, with a timeline."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from operator import attrgetter
from typing import NamedTuple

from django.db import transaction
from django.db.models import Q
from django.utils import timezone

from apps import rows
from apps.monitors._service_check import Change as Change
from apps.monitors._service_check import ServiceCheck as ServiceCheck
from apps.monitors.incident_details import dependents, groups, messages, recovery
from apps.monitors.incident_details.problems import Problem
from apps.monitors.models import (
    OUTAGES,
    Incident,
    IncidentEvent,
    State,
    Status,
    Watch,
    condition_of,
)
from apps.notifications import alerts
from apps.notifications.services import forget_target
from apps.runs.models import Run
from apps.targets.models import Target
from engine.formats.text import capitalize, join, seconds
from engine.inspection import Health

THRESHOLDS = ("pk", "name", "incident_checks", "incident_nodes", "paused")
# fields of `Watch`, and of `_Watch`
WATCHED = ("looked_at", "status", "against", "against_since", "against_run")
watched = attrgetter(*WATCHED)
# fields of a stored `Incident`
CHANGING = ("status", "hurt", "began_at", "seen_at", "ended_at", "unwatched", "doubt", "problems")
changing = attrgetter(*CHANGING)
WORST = (Status.DOWN, Status.FAILING, Status.PART)  # first
Kind = IncidentEvent.Kind
MAX_CHANGES = 200  # in `Incident.checks`; beyond that, the middle ones go
MAX_GAP = 15.0  # seconds by which a check may be overdue; after that, the time counts as unwatched
_MAX_DOUBT = 60.0  # seconds without an answer, which no busy host explains


class Thresholds(NamedTuple):
    """Of the incidents of a service."""

    name: str  # of the service
    checks: int  # in a row
    nodes: int  # that fail at once
    paused: bool = False  # checks from before the pause may still arrive


def thresholds(keys: Collection[int]) -> dict[int, Thresholds]:
    """Those of the services with these keys that still exist."""
    services = Target.objects.filter(pk__in=keys).order_by()
    return {key: Thresholds(*values) for key, *values in services.values_list(*THRESHOLDS)}


@dataclass(slots=True)
class _Watch:
    """A row of `Watch`, at a small part of the time that a model takes."""

    looked_at: datetime
    status: str
    against: int = 0
    against_since: datetime | None = None
    against_run: int | None = None

    def settle(self) -> None:
        self.against, self.against_since, self.against_run = 0, None, None


class _Changes:
    """What a batch of checks does to incidents. It is stored at once, since a broken network may open thousands."""

    def __init__(self, ongoing: Iterable[Incident]) -> None:
        self.incidents = list(ongoing)
        self._events: list[IncidentEvent] = []
        self._messages: list[messages.Message] = []
        self.regrouped: list[Incident] = []  # stored ones whose cause has changed
        self._redrawn: dict[int, Incident] = {}
        self.newly_failing: list[str] = []  # the nodes that the last check has added to its incident
        self.deleted = False  # whether the page of the incident is about to go

    def log(self, incident: Incident, at: datetime, kind: str, text: str = "") -> None:
        self._events.append(IncidentEvent(incident=incident, at=at, kind=kind, text=text))

    def add_checks(self, incident: Incident, check: ServiceCheck) -> None:
        known, nodes = incident.checks or [], incident.nodes or []
        later = [change for change in check.changes if not known or change[0] > known[-1][0]]
        failing = check.failing if incident.hurt == (check.run is not None) else []
        further = [node["name"] for node in failing if node["name"] not in nodes]
        self.newly_failing = further
        if later or further:
            incident.checks, incident.nodes = [*known, *later], [*nodes, *further]
            del incident.checks[MAX_CHANGES // 2 : -MAX_CHANGES // 2]
            if incident.pk:
                self._redrawn[incident.pk] = incident

    def tell(self, incident: Incident, name: str, what: str, news: str = "") -> None:
        self._messages.append(messages.build_message(incident, name, what, news))

    def save(self) -> None:
        """Those that ended before the new ones, since a service has one open incident at most."""
        rows.update(Incident, CHANGING, [(*changing(i), i.pk) for i in self.incidents if i.pk])
        rows.update(
            Incident, ("nodes", "checks"), [(i.nodes, i.checks, i.pk) for i in self._redrawn.values()]
        )
        dependents.start_counting(new := [i for i in self.incidents if not i.pk])
        Incident.objects.bulk_create(new)
        IncidentEvent.objects.bulk_create(self._events)
        groups.ungroup(self.regrouped)
        groups.group_incidents([*new, *self.regrouped])
        messages.send(self._messages, has_links=not self.deleted)


@transaction.atomic(savepoint=False)
def update(checks: Sequence[ServiceCheck], targets: Mapping[int, Thresholds]) -> set[int]:
    """Opens, continues and closes incidents. Returns the services whose state is not settled."""
    ongoing = {incident.target_id: incident for incident in _locked(targets)}
    troubled = Watch.objects.filter(~Q(against=0) | Q(target__in=ongoing), target__in=targets)
    watches = {key: _Watch(*values) for key, *values in troubled.values_list("target_id", *WATCHED)}
    changes = _Changes(ongoing.values())
    for check in checks:
        incident, limits = ongoing.get(check.target), targets[check.target]
        if watch := watches.get(check.target):
            _leave_out_gap(watch, incident, check, changes)
            if incident and watch.status == Status.UP != check.status:
                watch.settle()  # good checks don't count toward another cause
            watch.looked_at, watch.status = check.at, check.status
        else:
            watch = watches[check.target] = _Watch(check.at, check.status)
        if incident:
            _put_clock_back(incident, check.at)
            changes.add_checks(incident, check)
        if limits.paused:
            watch.settle()
        elif incident := _decide(limits, watch, incident, check, changes):
            ongoing[check.target] = incident
        else:
            ongoing.pop(check.target, None)
    changes.save()
    if mains := {one.part_of_id for one in ongoing.values() if one.part_of_id and not one.hurt}:
        _release(mains, timezone.now() - groups.GRACE)
    failed = (check for check in checks if check.status_of_checks in OUTAGES)
    dependents.count_failed_checks((check.target, check.at, check.only_timed_out) for check in failed)
    rows.upsert(Watch, ("target",), WATCHED, [(key, *watched(watch)) for key, watch in watches.items()])
    return {key for key, watch in watches.items() if watch.against}


def _leave_out_gap(watch: _Watch, incident: Incident | None, check: ServiceCheck, changes: _Changes) -> None:
    """A time without checks, as while chaosboard was stopped, is no part of an incident and ends a row of checks."""
    gap = (check.at - watch.looked_at).total_seconds() - check.every
    if gap > MAX_GAP:
        watch.settle()
        if incident:
            incident.unwatched += gap
            changes.log(
                incident, check.at, Kind.CHANGED, f"No data for {seconds(gap)}. This time is not counted."
            )


def _release(mains: Collection[int], ended_before: datetime) -> None:
    """A part that outlasts its main incident has a cause of its own, and alerts."""
    changes = _Changes(())
    changes.regrouped = groups.outlasting_parts(mains, ended_before)
    for part in changes.regrouped:
        changes.log(part, timezone.now(), Kind.CHANGED, f"Continues after incident {part.part_of_id} ended")
        changes.tell(part, part.target.name, f"still {part.condition}")
    changes.save()


def _locked(targets: Iterable[int]) -> list[Incident]:
    """The open incidents of these services. A check must not write one back that a person has just ended."""
    ongoing = Incident.objects.filter(target__in=targets, ended_at=None).defer("logs", "exits", "noticed")
    return list(ongoing.select_for_update().order_by("pk"))


def end_paused() -> None:
    """Closes the incidents of paused services, which no check will close."""
    for target in Target.objects.filter(paused=True, incidents__isnull=False, incidents__ended_at=None):
        end(target)


def end_with_service(target: Target) -> None:
    """Before a service is deleted."""
    end(target, deleted=True)
    forget_target(target.pk)


@transaction.atomic
def end(target: Target, *, deleted: bool = False) -> None:
    """Closes the incident and resolves the alerts of a service that is paused or deleted."""
    changes = _Changes(_locked([target.pk]))
    changes.deleted = deleted
    cause = "service deleted" if deleted else "monitoring paused"
    for incident in changes.incidents:
        incident.ended_at = max(timezone.now(), incident.seen_at)
        changes.log(incident, incident.ended_at, Kind.CLOSED, cause.capitalize())
        changes.tell(incident, target.name, f"no longer checked: {cause}")
    changes.save()
    for incident in changes.incidents:
        _release([incident.pk], incident.ended_at or timezone.now())
    Watch.objects.filter(target=target).update(against=0, against_since=None, against_run=None)
    alerts.resolve(f"certificate {target.pk}")


def _decide(
    limits: Thresholds, watch: _Watch, incident: Incident | None, check: ServiceCheck, changes: _Changes
) -> Incident | None:
    """The incident after this check, if there is one."""
    bad = len(check.failing) >= min(limits.nodes, len(check.nodes)) or bool(
        check.errors_of_clients or check.own_problems
    )
    if bad and check.maintenance:  # this opens no incident, and an open one goes on without further messages
        watch.settle()
        if incident:
            incident.seen_at = check.at
        return incident
    if (bad and incident.hurt == (check.run is not None)) if incident else not bad:
        watch.settle()
        return _continued(incident, check, limits.name, changes) if incident else None
    if not watch.against or watch.against_since is None or watch.against_since > check.at:
        watch.against_since = check.at  # or the clock was put back
    watch.against += 1
    watch.against_run = watch.against_run or check.run
    if watch.against < limits.checks:
        return incident
    since, run = watch.against_since, None if check.is_unrelated else check.run or watch.against_run
    watch.settle()
    if incident and bad and incident.hurt and not check.is_unrelated:
        incident.hurt = False
        changes.regrouped.append(incident)
        still = f"still {condition_of(check.status)} after an experiment"
        changes.log(incident, check.at, Kind.CHANGED, still.capitalize())
        changes.tell(incident, limits.name, still)
        return _continued(incident, check, limits.name, changes)
    if incident:
        incident.ended_at = since
        _announce_end(incident, since, check, limits.name, changes, is_bad=bad)
    elif check.own_problems and not check.failing:  # a problem counts only after a wait
        since = min(since, datetime.fromtimestamp(min(one.since for one in check.own_problems), UTC))
    return _opened(check, since, run, limits.name, changes) if bad else None


def _announce_end(
    incident: Incident, at: datetime, check: ServiceCheck, name: str, changes: _Changes, *, is_bad: bool
) -> None:
    """Says that the service is up again only if something that failed was seen to work."""
    if is_bad:
        what, note = "now affected by an experiment", "Followed by an incident with a different cause"
    elif parts := recovery.unrecovered_parts(incident, check):
        what = f"no longer checked as before: {join(parts)} changed or removed"
        note = capitalize(what)
    else:
        what, note = f"up again after {seconds(incident.lasted)}", ""
    changes.log(incident, at, Kind.CLOSED, note)
    changes.tell(incident, name, what)


def _opened(check: ServiceCheck, since: datetime, run: int | None, name: str, changes: _Changes) -> Incident:
    nodes = sorted(check.failing, key=lambda node: node["health"] != Health.DOWN)
    answers = [*(f"{node['name']}: {node['answer']}" for node in nodes), *check.errors_of_clients]
    answers += [problem.text for problem in check.own_problems]
    incident = Incident(
        target_id=check.target,
        status=check.status,
        hurt=check.run is not None,
        run_id=run if run and Run._base_manager.filter(pk=run).exists() else None,  # it may be deleted
        answer=answers[0][:300],
        began_at=since,
        seen_at=check.at,
        doubt="" if run else check.doubt,
        problems=_described(check.own_problems) or None,
    )
    changes.incidents.append(incident)
    changes.add_checks(incident, check)
    changes.log(incident, since, Kind.OPENED, incident.answer)
    changes.tell(incident, name, incident.condition)
    return incident


def _continued(incident: Incident, check: ServiceCheck, name: str, changes: _Changes) -> Incident:
    incident.seen_at = check.at
    if not check.doubt or incident.lasted > _MAX_DOUBT:
        incident.doubt = ""
    worst = min(Status(incident.status), check.status, key=WORST.index)
    # Soon after checks have failed, further errors, a late heartbeat and a lagging replica are consequences.
    is_consequence = incident.lasted < groups.LATE and not _began_with_problem(incident)
    news = " ".join(_further_causes(incident, check, changes))
    is_down_now = condition_of(worst) != incident.condition
    incident.status = worst
    if is_down_now or news:
        word = incident.condition.capitalize()
        changes.log(incident, check.at, Kind.CHANGED, f"{word}: {news}" if news else word)
        if not incident.hurt and (is_down_now or not is_consequence):
            changes.tell(incident, name, incident.condition, news)
    return incident


def _began_with_problem(incident: Incident) -> bool:
    """Whether no check was failing when the incident opened, so that a heartbeat or the replication was the cause."""
    problems = (incident.problems or {}).keys()
    seen = (states for at, states in incident.checks or () if at >= incident.began_at.timestamp())
    failed = (
        {part for part, state in states.items() if state not in (State.UP, State.SLOW)} for states in seen
    )
    return problems >= next(filter(None, failed), set())


def _further_causes(incident: Incident, check: ServiceCheck, changes: _Changes) -> list[str]:
    """A service has one open incident. One about a late heartbeat must not hide that a node fails, or the reverse."""
    known = incident.problems or {}
    new = [problem for problem in check.own_problems if problem.part not in known]
    if new:
        incident.problems = known | _described(new)
    nodes = [node for node in check.failing if known and node["name"] in changes.newly_failing]
    return [*(problem.text for problem in new), *(f"{node['name']}: {node['answer']}" for node in nodes)]


def _described(problems: Iterable[Problem]) -> dict[str, list[str]]:
    return {problem.part: [problem.subject, problem.condition] for problem in problems}


def _put_clock_back(incident: Incident, now: datetime) -> None:
    """What has passed until then stays, where the clock was put back."""
    if incident.seen_at > now:
        incident.began_at -= incident.seen_at - now
        incident.seen_at = now


def acknowledge(incident: Incident, by: str) -> None:
    """Says that a person takes care of the incident and its parts; the first one counts."""
    now = timezone.now()
    incident.parts.filter(acknowledged_at=None).update(acknowledged_at=now, acknowledged_by=by)
    if Incident.objects.filter(pk=incident.pk, acknowledged_at=None).update(
        acknowledged_at=now, acknowledged_by=by
    ):
        incident.events.create(at=now, kind=Kind.ACKNOWLEDGED, by=by)


def add_note(incident: Incident, by: str, text: str) -> None:
    incident.events.create(at=timezone.now(), kind=Kind.NOTE, by=by, text=text.strip()[:5000])
