"""What stopped, how, and whether users noticed. These sentences quote no log or answer, so they may be shared."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import takewhile
from typing import NamedTuple

from django.db.models import Q, QuerySet
from django.utils import timezone

from apps.monitors.incident_details import exits
from apps.monitors.incident_details.messages import failed_with, unconfirmed_note
from apps.monitors.incidents import WORST
from apps.monitors.models import ENTRY, EVIDENCE, JOURNEYS, Bucket, Incident, State, Status
from apps.monitors.uptime import SUMS, share_of
from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.formats.text import count, join, seconds

CAUSES = {"real": Q(hurt=False), "runs": Q(hurt=True), "all": Q()}
TABS = {**CAUSES, "real": Q(hurt=False, doubt=""), "unconfirmed": Q(hurt=False) & ~Q(doubt="")}
MAX_NAMED = 2  # nodes in a headline
CONDITIONS = {State.ERRORS: "failing", State.TIMEOUT: "unresponsive"}

# Incidents of earlier releases can have these: libpq's words for a node without an address, and the name that
# Compose gives a container while it replaces it.
NO_ADDRESS = re.compile(r"failed to resolve host '[^']+\.invalid'.*")
TEMPORARY = re.compile(r"\b[0-9a-f]{12}_(?=\w)")


class Service(NamedTuple):
    name: str
    look_every: float


@dataclass
class Summary:
    """An incident in words. `services` has those of `Incident.noticed` that the reader may see."""

    incident: Incident
    services: Mapping[int, Service]
    parts: Sequence[Incident] = ()  # those of other services with the same cause

    @property
    def error(self) -> str:
        return TEMPORARY.sub("", NO_ADDRESS.sub("not running, or not on a network", self.incident.answer))

    @property
    def is_recovering(self) -> bool:
        """Returns whether the incident has ended while some of its parts have not."""
        return bool(self.incident.ended_at) and any(part.ended_at is None for part in self.parts)

    @property
    def duration(self) -> str:
        return self._format_duration(self.incident.elapsed)

    def _format_duration(self, elapsed: float) -> str:
        if elapsed >= 2 * 86400:
            return count(int(elapsed // 86400), "day")
        return (
            f"{elapsed:.0f} s"
            if elapsed < 59.5
            else seconds(elapsed if self.incident.ended_at else max(60, elapsed // 60 * 60))
        )

    @property
    def failure(self) -> str:
        """Returns the `State` in which the first failed part was last seen failing, or "" if unrecorded."""
        parts = (self.incident.nodes or [])[:1] or (JOURNEYS, ENTRY)
        states = (states.get(part) for _, states in reversed(self.incident.checks or []) for part in parts)
        return next((state for state in states if state not in (None, State.UP, State.SLOW)), "")

    @property
    def nodes(self) -> list[str]:
        """Returns the nodes that failed. For an open incident, these are the ones that still fail."""
        incident, nodes = self.incident, self.incident.nodes or []
        last = incident.checks[-1][1] if incident.checks and not incident.ended_at else {}
        return [node for node in nodes if last.get(node) not in (State.UP, State.SLOW)] or nodes

    @property
    def _all_nodes(self) -> set[str]:
        parts = self.incident.checks[-1][1] if self.incident.checks else {}
        return set(parts) - {ENTRY, JOURNEYS, *(self.incident.problems or ())}

    @property
    def _failures(self) -> list[tuple[float, list[str]]]:
        """Returns the time and the failed parts of each change in which any part failed."""
        began = self.incident.began_at.timestamp()
        changes = (
            (at, [part for part, state in states.items() if state not in (State.UP, State.SLOW)])
            for at, states in self.incident.checks or ()
        )
        return [(at, failed) for at, failed in changes if failed and at >= began]

    def _seconds_failing(self, parts: Collection[str]) -> float:
        """Returns how long these parts failed: from the start of a closed incident, or until now in an open one."""
        incident, failures = self.incident, self._failures
        ordered = failures if incident.ended_at else failures[::-1]
        in_a_row = len(list(takewhile(lambda change: any(part in change[1] for part in parts), ordered)))
        if in_a_row in (0, len(failures)):
            return incident.elapsed
        if incident.ended_at:
            return min(ordered[in_a_row][0] - incident.began_at.timestamp(), incident.elapsed)
        return min(max(timezone.now().timestamp() - ordered[in_a_row - 1][0], 0.0), incident.elapsed)

    @property
    def _problem_part(self) -> str:
        """Returns the part that caused the incident if it is a `Problem`, such as a late heartbeat, or else "".

        For a closed incident, that is its first cause. For an open one, it is the oldest present cause.
        """
        if not (problems := self.incident.problems) or not (failures := self._failures):
            return ""
        _, failed = failures[0 if self.incident.ended_at else -1]
        oldest = max(failed, key=lambda part: self._seconds_failing([part]))
        return oldest if problems.keys() >= set(failed) else ""

    @property
    def problem(self) -> list[str]:
        """Returns the subject and condition of the incident's `Problem`, or [] if checks have failed."""
        return list((self.incident.problems or {}).get(self._problem_part, ()))

    @property
    def headline(self) -> str:
        """Returns a sentence such as `shop2 has been down for 4 min`."""
        incident, nodes = self.incident, self.nodes
        subject, is_plural = incident.target.name, False
        condition = {Status.DOWN: "down", Status.FAILING: "failing"}.get(Status(incident.status), "degraded")
        others = self._all_nodes - set(nodes)
        elapsed = incident.elapsed
        if problem := self.problem:
            elapsed = self._seconds_failing([self._problem_part])
            named, condition = problem
            subject = f"{named} of {subject}" if named else subject
        elif nodes and (incident.status == Status.PART or others):
            named = TEMPORARY.sub("", join(nodes)) if len(nodes) <= MAX_NAMED else count(len(nodes), "node")
            subject, is_plural = (
                named if named.startswith(subject) else f"{named} of {subject}",
                len(nodes) > 1,
            )
            condition = CONDITIONS.get(State(self.failure or State.DOWN), "down")
            if incident.problems:  # these may have begun earlier, or lasted longer
                elapsed = self._seconds_failing(nodes)
        verbs = ("was", "were") if incident.ended_at else ("has been", "have been")
        return f"{subject} {verbs[is_plural]} {condition} for {self._format_duration(elapsed)}"

    @property
    def exit(self) -> str:
        """Returns a sentence such as `It was killed by SIGTERM.`, or "" if no exit is known."""
        causing = exits.causing_exits(self.incident)
        node = next((node for node in self.nodes if node in causing), None)
        return f"{'It' if self.nodes == [node] else node} {causing[node]['how']}." if node else ""

    @property
    def audience(self) -> list[Json]:
        """Returns the rows of `Incident.noticed` whose checks stand for users: entry services, and those with journeys."""
        return [row for row in self.incident.noticed or () if row["is_entry"] or row["has_journeys"]]

    @property
    def impact(self) -> str:
        """Returns the impact on users: `errors`, `unaffected`, or "" if the checks can't tell."""
        incident, rows = self.incident, self.audience
        if incident.doubt:
            return ""
        if any(row["failed"] for row in rows if row["service"] in self.services):
            return "errors"
        if incident.problems or not rows or not all(map(self.was_checked, rows)):
            return ""
        if any(
            states.get(ENTRY, State.UP) not in (State.UP, State.SLOW) for _, states in incident.checks or ()
        ):
            return ""  # clients have failed, perhaps between two passes of a journey
        # A health page may pass although a whole service behind it is down.
        is_known = incident.status == Status.PART or any(row["has_journeys"] for row in rows)
        return "unaffected" if is_known else ""

    @property
    def only_waited(self) -> bool:
        """Returns whether each failed check that stands for users was a timeout."""
        return all(row["failed"] == row.get("timed_out", 0) for row in self.audience)

    @property
    def remaining(self) -> str:
        """Returns `2 of 3 nodes still answer` if the service's own nodes stand for its users, or else ""."""
        incident = self.incident
        if not incident.checks or [row["service"] for row in self.audience] != [incident.target_id]:
            return ""
        nodes = self._all_nodes
        up = len(nodes - set(self.nodes))
        present_tense = "answers" if up == 1 else "answer"
        verb = "answered" if incident.ended_at else present_tense
        return f"{up} of {len(nodes)} nodes still {verb}" if up else ""

    def was_checked(self, row: Json) -> bool:
        service = self.services.get(row["service"])
        return service is not None and self.incident.elapsed >= service.look_every

    @property
    def users(self) -> str:
        is_over = self.incident.ended_at is not None
        if self.impact == "errors":
            return "Users had to wait: checks timed out." if self.only_waited else "Users got errors."
        if self.impact and self.remaining:
            return f"{self.remaining}."
        if self.impact:
            return f"Users {'were' if is_over else 'are'} not affected."
        return "The impact on users is unknown." if self.incident.noticed else ""

    @property
    def text(self) -> str:
        """Returns the sentences that follow the headline."""
        run = self.incident.run_id
        names = list(dict.fromkeys(part.target.name for part in self.parts))
        others = f"{failed_with(names)}." if names else ""
        if self.incident.hurt:
            sentences = [f"{f'Run {run}' if run else 'A run'} caused this.", others]
        elif self.incident.doubt:
            sentences = [f"{unconfirmed_note(self.incident)}.", others]
        else:
            sentences = [f"It did not recover after run {run}." if run else "", self.exit, others, self.users]
        return " ".join(filter(None, sentences))


def summaries(incidents: Iterable[Incident]) -> list[Summary]:
    """Returns a Summary of each incident, in two queries. Select the incidents with their `target`."""
    rows = list(incidents)
    named = Target.objects.filter(pk__in={0, *(one["service"] for row in rows for one in row.noticed or ())})
    services = {key: Service(*values) for key, *values in named.values_list("pk", *Service._fields)}
    parts: dict[int | None, list[Incident]] = defaultdict(list)
    inside = Incident.objects.filter(part_of__in=[row.pk for row in rows]).order_by("began_at", "pk")
    for part in inside.select_related("target").defer(*EVIDENCE):
        parts[part.part_of_id].append(part)
    return [Summary(row, services, parts[row.pk]) for row in rows]


def main_incidents(condition: Q) -> QuerySet[Incident]:
    """Returns one matching incident for each cause. A part counts if its main one is hidden or doesn't match."""
    found: QuerySet[Incident] = Incident.objects.filter(condition)
    return found.exclude(part_of__in=found.values("pk"))


def open_incidents() -> list[Summary]:
    """Returns the visible real incidents, one for each cause: the worst first, then the oldest."""
    rows = Incident.objects.filter(CAUSES["real"], ended_at=None).select_related("target").defer("logs")
    by_cause: dict[int, Incident] = {}
    for row in sorted(rows, key=lambda row: (WORST.index(row.status), row.began_at)):
        if row.part_of_id:  # it stands in where the main one has ended
            by_cause.setdefault(row.part_of_id, row)
        else:
            by_cause[row.pk] = row
    return summaries(by_cause.values())


class Period(NamedTuple):
    uptime: float | None  # the share of the checked time of all services; None without checks
    incidents: int  # real ones that were open at any time in it


def uptime_by_service(start: datetime, end: datetime) -> dict[int, tuple[float, float]]:
    """Returns the seconds of uptime and of downtime of each service, in the hours that overlap the period."""
    hours = Bucket.objects.filter(span=Bucket.Span.HOUR, start__gt=start - timedelta(hours=1), start__lt=end)
    sums = hours.order_by().values_list("target").annotate(good=SUMS["uptime"], bad=SUMS["downtime"])
    return {key: (good, bad) for key, good, bad in sums}


def summarize_period(
    start: datetime, end: datetime, known: Iterable[tuple[float, float]] | None = None
) -> Period:
    """Returns the period's uptime and its number of real incidents. `known` are its uptimes, if already read."""
    real = main_incidents(TABS["real"] & Q(began_at__lt=end) & ~Q(ended_at__lt=start))
    return Period(share_of(list(known or uptime_by_service(start, end).values())), real.count())
