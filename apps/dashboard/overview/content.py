"""What the Overview says. Each section is read when it is first needed, with the teams of the present reader."""

from collections import Counter
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property
from typing import Generic, TypeVar
from urllib.parse import urlencode

from django.core.paginator import Paginator
from django.db.models import Max
from django.urls import reverse
from django.utils import timezone

from apps import paging
from apps.assessments import finding_list
from apps.assessments.lists import states
from apps.assessments.lists.period.findings import defects_open_at
from apps.dashboard import attention
from apps.dashboard.models import Period
from apps.dashboard.overview.applications import ApplicationRow, Table
from apps.dashboard.overview.changes import (
    ChangeRow,
    DefectEvent,
    defect_events,
    describe_comparison,
    merge_changes,
    rows_of,
)
from apps.dashboard.overview.defects import DefectRow, describe_defect
from apps.dashboard.overview.key_figures import KeyFigures, Tile, run_figures, tiles
from apps.dashboard.overview.objectives import ObjectiveRow, objective_rows
from apps.dashboard.overview.past_scores import PastScores
from apps.dashboard.overview.services import Service, status_line, visible_services
from apps.dashboard.overview.snapshots import ServiceScore, Snapshots
from apps.hours import periods
from apps.monitors import story
from apps.runs import changes as _changes
from apps.schedules.models import Schedule
from apps.schedules.upcoming import next_starts
from apps.targets.applications import Application, objectives
from apps.targets.models import Target
from engine.assessment import kinds, wording
from engine.formats.text import count

MAX_INCIDENTS = 3
MAX_CALLS = 40  # rows that are read for each listed defect, since a habit has one for each call
MAX_DEFECTS = 3
MAX_UPCOMING = 5
FIRST_CHANGES, MAX_CHANGES = 6, 100  # the page begins with a few
PAGE_SIZE = 10  # applications

T = TypeVar("T")


@dataclass(frozen=True)
class Excerpt(Generic[T]):
    rows: list[T]
    more: int


@dataclass(frozen=True)
class IncidentRow:
    headline: str
    detail: str
    url: str


@dataclass(frozen=True)
class UpcomingRun:
    at: datetime
    name: str
    url: str


@dataclass(frozen=True)
class Overview:
    period: Period = Period.WEEK
    end: datetime = field(default_factory=timezone.now)
    is_public: bool = False  # mails and shared links quote no logs, code or responses
    has_all_changes: bool = True
    q: str = ""  # with `page`, selects the applications
    page: str = ""
    days: periods.Period | None = None  # in place of `period`; see `choice`

    @property
    def start(self) -> datetime:
        return self.days.start if self.days else self.end - timedelta(days=self.period)

    @property
    def is_past(self) -> bool:
        return self.days is not None and self.days.end <= self.end

    @property
    def label(self) -> str:
        return str(self.days or self.period.label)

    @property
    def parameters(self) -> dict[str, str]:
        if self.days:
            return {"from": str(self.days.first), "to": str(self.days.last)}
        return {"period": str(self.period)}

    @property
    def query(self) -> str:
        return urlencode(self.parameters)

    @cached_property
    def services(self) -> dict[int, Service]:
        return visible_services(timezone.now())

    @cached_property
    def _snapshots(self) -> Snapshots:
        return Snapshots(set(self.services))

    @cached_property
    def _present_scores(self) -> dict[int, ServiceScore]:
        return self._snapshots.service_scores()

    @cached_property
    def _scores(self) -> Snapshots | PastScores:
        return PastScores(set(self.services), self.end) if self.is_past else self._snapshots

    @cached_property
    def _service_scores(self) -> dict[int, ServiceScore]:
        return self._scores.service_scores() if self.is_past else self._present_scores

    @cached_property
    def _open_defects(self) -> list[tuple[int, bool]]:
        """Returns the service of each open defect, and whether the defect is critical.

        The tested service stands in for one of another team.
        """
        defects = defects_open_at(self.end) if self.is_past else finding_list.open_defects()
        habits = defects.order_by().annotate(habit=finding_list.habit_expression()).values("habit")
        rows = habits.annotate(worst=Max("harm")).values_list("service", "target", "worst", "habit")
        return [
            (service if service in self.services else tested, kinds.severity(harm) == kinds.CRITICAL)
            for service, tested, harm, _ in rows
        ]

    @cached_property
    def _compared(self) -> _changes.Changes:
        return _changes.changes_between(self.start, self.end)

    @cached_property
    def _events(self) -> list[DefectEvent]:
        return defect_events(self.start, self.end, is_past=self.is_past)

    @cached_property
    def _open_incidents(self) -> list[story.Summary]:
        return story.open_incidents()

    @cached_property
    def incidents(self) -> Excerpt[IncidentRow]:
        found, rows = self._open_incidents, []
        for summary in found[:MAX_INCIDENTS]:
            by = summary.incident.acknowledged_by
            detail = f"{summary.text} Acknowledged by {by}." if by else summary.text
            rows.append(IncidentRow(f"{summary.headline}.", detail, summary.incident.get_absolute_url()))
        return Excerpt(rows, len(found) - len(rows))

    @cached_property
    def status(self) -> str:
        return status_line(self.services.values())

    @cached_property
    def figures(self) -> KeyFigures:
        new = {event.habit for event in self._events if event.kind != "fixed"}
        fixed = {event.habit for event in self._events if event.kind == "fixed"}
        known = None if self.days else self._snapshots.times(self.period, self.end)
        uptime, incidents = story.summarize_period(self.start, self.end, known)
        return KeyFigures(
            open_defects=len(self._open_defects),
            critical_defects=sum(is_critical for _, is_critical in self._open_defects),
            new_defects=len(new),
            fixed_defects=len(fixed),
            tested_services=_count_tested(self._service_scores),
            uptime=uptime,
            incidents=incidents,
            open_incidents=0
            if self.is_past
            else sum(not summary.incident.doubt for summary in self._open_incidents),
            **run_figures(self.start, self.end),
        )

    @property
    def tiles(self) -> list[Tile]:
        return tiles(self.figures, None if self.days else self.period)

    @cached_property
    def changes(self) -> Excerpt[ChangeRow]:
        items = merge_changes(self._compared.changes, self._events)
        limit = MAX_CHANGES if self.has_all_changes else FIRST_CHANGES
        return Excerpt(rows_of(items[:limit], self.services, is_public=self.is_public), len(items[limit:]))

    @property
    def all_changes_url(self) -> str:
        return "" if self.has_all_changes else f"{reverse('home')}?{self.query}&changes=all"

    @property
    def changed_urls(self) -> set[str]:
        return {change.url for change in self.changes.rows}

    @property
    def comparison(self) -> str:
        return describe_comparison(self._compared)

    @cached_property
    def _table(self) -> Table:
        critical = {service for service, is_critical in self._open_defects if is_critical}
        return Table(
            self.services, self._service_scores, Counter(key for key, _ in self._open_defects), critical
        )

    @cached_property
    def _ranked(self) -> list[Application]:
        return self._table.rank_applications()

    @cached_property
    def _at_end(self) -> dict[int, states.ApplicationAtMoment]:
        """Returns the applications as they were at the period's end, for those that are listed or may have objectives."""
        limited = objectives.stored_objectives().keys()
        wanted = (one for one in self._ranked if self.is_past or not limited.isdisjoint(one.labels))
        return states.applications_at({one.entry for one in (*self.listing.rows, *wanted)}, self.end)

    @cached_property
    def listing(self) -> paging.Listing:
        q, found = paging.search_text(self.q), self._ranked
        if q:
            matching = paging.matching(Target.objects.all(), q, "name", "kind", "environment__name")
            keys = set(matching.values_list("pk", flat=True))
            found = [one for one in found if one.matches(q) or not keys.isdisjoint(one.labels)]
        return paging.Listing(Paginator(found, PAGE_SIZE).get_page(self.page), q, self.parameters)

    @cached_property
    def applications(self) -> Excerpt[ApplicationRow]:
        rows = self._table.rows(self.listing.rows, self._scores, self._at_end, timezone.now())
        return Excerpt(rows, self.listing.total - self.listing.page.end_index())

    @cached_property
    def objectives(self) -> list[ObjectiveRow]:
        named = sorted((one.label, one.entry) for one in self._ranked if one.entry in self._at_end)
        return [row for label, entry in named for row in objective_rows(label, self._at_end[entry])]

    @cached_property
    def fix_first(self) -> list[DefectRow]:
        """Returns the most harmful open defects, with one row for those that share a cause."""
        rows = finding_list.open_defects().values_list("pk", finding_list.habit_expression())[
            : MAX_DEFECTS * MAX_CALLS
        ]
        habits = wording.by_habit(rows, lambda row: row[1])[:MAX_DEFECTS]
        calls = {own[0][0]: len(own) for own in habits}
        first = finding_list.open_defects().filter(pk__in=calls)
        return [describe_defect(row, calls[row.pk], is_public=self.is_public) for row in first]

    @property
    def nothing_to_fix(self) -> str:
        if not (tested := _count_tested(self._present_scores)):
            return "Nothing was tested yet. Run the tests of an application to find its defects."
        return f"No open defects. Tested so far: {tested:,} of {count(len(self.services), 'service')}."

    @cached_property
    def needs(self) -> list[attention.Item]:
        """Returns what needs attention. It may quote errors, so only the page and the API have it."""
        tested = ((key, self.services[key].name, one.tested_at) for key, one in self._present_scores.items())
        return attention.for_overview(tested)

    @cached_property
    def upcoming(self) -> list[UpcomingRun]:
        starts = next_starts(Schedule.objects.all(), timezone.now(), MAX_UPCOMING)
        return [
            UpcomingRun(
                at,
                schedule.experiment.name,
                schedule.experiment.get_absolute_url()
                if schedule.test_list_id
                else reverse("schedules:list"),
            )
            for at, schedule in starts
        ]

    @property
    def headline(self) -> str:
        """Returns the worst news in one line."""
        if bad := [change for change in self.changes.rows if not change.is_good]:
            return f"{bad[0].label}: {bad[0].subject}{', and more' if bad[1:] else ''}"
        if self.incidents.rows:
            return self.incidents.rows[0].headline.removesuffix(".")
        figures = self.figures
        runs = f"{figures.passed:,} of {count(figures.runs, 'run')} passed" if figures.runs else "No runs"
        return f"{runs}, {count(figures.open_defects, 'open defect')}" if figures.open_defects else runs


def _count_tested(scores: dict[int, ServiceScore]) -> int:
    return sum(scored.tested_at is not None for scored in scores.values())
