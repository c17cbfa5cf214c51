"""All that the page and the API say about one incident."""

from datetime import UTC, datetime, timedelta
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple
from urllib.parse import urlencode

from django.urls import reverse
from django.utils import timezone

from apps.monitors._service_check import Change
from apps.monitors.incident_details import exits
from apps.monitors.models import JOURNEYS, Incident, IncidentEvent, State
from apps.monitors.story.summary import Summary, summaries
from apps.notifications.models import Notice
from apps.notifications.services import KEPT, told_of
from apps.runs.models import Run
from apps.runs.results import result_of
from engine.formats.json_object import Json
from engine.formats.text import join, recovery_time

LEAD = 30.0  # seconds that the strips show before the incident, at least
NEAR = timedelta(seconds=30)  # by which monitoring may notice a dependency's incident later
BARS = {  # the class, top and height of each state in a strip, as in a report
    State.UP: ("up", 7, 16),
    State.SLOW: ("partly", 6, 18),
    **dict.fromkeys((State.ERRORS, State.TIMEOUT, State.DOWN), ("down", 4, 22)),
}
ACTIONS = {"kill": "Kill", "slow": "Slow down", "cut": "Cut off"}


class Strip(NamedTuple):
    name: str
    note: str
    paths: dict[str, str]


class Dependent(NamedTuple):
    id: int
    name: str
    failed_checks: int | None  # None until it was checked
    incident: Incident | None


class Experiment(NamedTuple):
    title: str
    url: str


class Details(Summary):
    def __init__(self, incident: Incident) -> None:
        (summary,) = summaries([incident])
        super().__init__(incident, summary.services, summary.parts)
        margin = timedelta(seconds=max(LEAD, incident.elapsed / 5))
        self.start = incident.began_at - margin
        # The checks that close an incident are its last.
        self.end = (
            incident.ended_at + timedelta(seconds=incident.target.incident_checks)
            if incident.ended_at
            else timezone.now()
        )

    @cached_property
    def run(self) -> Run | None:
        """Returns the run that caused the incident, or None if there is none or it is another team's."""
        return Run.objects.filter(pk=self.incident.run_id).first() if self.incident.run_id else None

    @cached_property
    def recovery_in_report(self) -> str:
        measured = result_of(self.run).users if self.run and self.run.done else None
        users = measured.recovery if measured else None
        return (
            recovery_time(users.time_to_recover_from_injected, broken=users.broken, measured=True)
            if users
            else ""
        )

    @property
    def exits(self) -> list[Json]:
        by_node = (self.incident.exits or {}).items()
        rows = [{**end, "node": node, "at": datetime.fromtimestamp(end["at"], UTC)} for node, end in by_node]
        return sorted(rows, key=lambda row: row["at"])

    @property
    def first_exit(self) -> Json | None:
        causing = exits.causing_exits(self.incident)
        return next((end for end in self.exits if end["node"] in causing), None)

    @cached_property
    def main(self) -> Incident | None:
        """The incident that this one is part of, if the reader may see it."""
        key = self.incident.part_of_id
        return Incident.objects.filter(pk=key).select_related("target").first() if key else None

    @cached_property
    def part_summaries(self) -> list[Summary]:
        return summaries(
            self.incident.parts.select_related("target").defer("logs").order_by("began_at", "pk")
        )

    @property
    def timeline(self) -> list[IncidentEvent]:
        ends = (IncidentEvent(at=e["at"], kind="exit", text=f"{e['node']} {e['how']}") for e in self.exits)
        return sorted([*ends, *self.incident.events.all()], key=lambda event: event.at)

    @property
    def checks(self) -> list[Json]:
        changes = self.incident.checks or ()
        return [{"at": datetime.fromtimestamp(at, UTC), "states": states} for at, states in changes]

    @property
    def is_old(self) -> bool:
        """Returns whether the incident is so old that its notifications may have been deleted."""
        return timezone.now() - self.end > KEPT

    @property
    def logs(self) -> list[Json]:
        logs = self.incident.logs if self.incident.target.collects_logs else None
        return [{"node": node, **row} for node, rows in sorted((logs or {}).items()) for row in rows]

    @property
    def basis(self) -> str:
        """Returns a phrase that says which checks show the incident's impact on users."""
        rows = [row for row in self.audience if row["service"] in self.services]
        if failed := [row for row in rows if row["failed"]]:
            return f"checks of {self._names(failed)} failed"
        if self.incident.problems or not (rows := list(filter(self.was_checked, rows))):
            return "no check measures the impact on users"
        if any(row["has_journeys"] for row in rows):
            return f"checks and journeys of {self._names(rows)} passed"
        return self.remaining or f"health checks of {self._names(rows)} passed, no journey is monitored"

    def _names(self, rows: list[Json]) -> str:
        return join([self.services[row["service"]].name for row in rows])

    def _concurrent_incidents(self, **condition: object) -> list[Incident]:
        rows = (
            Incident.objects.filter(began_at__lt=self.end, **condition).select_related("target").defer("logs")
        )
        return list(rows.exclude(ended_at__lt=self.incident.began_at))

    @cached_property
    def dependents(self) -> list[Dependent]:
        incidents = {other.target_id: other for other in self._concurrent_incidents(target__in=self.services)}
        return [
            Dependent(
                key,
                self.services[key].name,
                row["failed"] or (0 if self.was_checked(row) else None),
                incidents.get(key),
            )
            for row in self.incident.noticed or ()
            if (key := row["service"]) in self.services and key != self.incident.target_id
        ]

    @property
    def other_dependents(self) -> list[Dependent]:
        """Returns the dependents that are not listed as parts of the incident."""
        inside = {part.target_id for part in self.parts}
        return [dependent for dependent in self.dependents if dependent.id not in inside]

    @cached_property
    def dependencies(self) -> list[Incident]:
        """The incidents of the service's dependencies that were open when this one began, the latest first."""
        return self._concurrent_incidents(
            target__needed_by=self.incident.target_id, began_at__lte=self.incident.began_at + NEAR
        )

    @cached_property
    def notices(self) -> list[Notice]:
        own = list(told_of(self.incident.pk))
        return [*told_of(self.main.pk), *own] if self.main else own

    @property
    def notified(self) -> list[str]:
        """The destinations that have accepted a message."""
        sent = (n for n in self.notices if n.delivery and n.delivery.state == n.delivery.State.SENT)
        return sorted({notice.route.name for notice in sent})

    @cached_property
    def strips(self) -> list[Strip]:
        start, end = self.start.timestamp(), self.end.timestamp()
        scale, strips = 1000 / max(end - start, 1.0), dict[str, Strip]()
        for (at, states), (until, _) in pairwise([*self._checks_since_problem(), (end, {})]):
            left, right = (max(at, start) - start) * scale, (min(until, end) - start) * scale
            for part, state in states.items() if right > left else ():
                kind, top, height = BARS[state]
                paths = strips[part].paths if part in strips else {}
                paths[kind] = f"{paths.get(kind, '')}M{left:.1f} {top}H{right:.1f}v{height}H{left:.1f}z"
                is_problem = part in (self.incident.problems or ())  # which has a state only while it lasts
                strips[part] = Strip(part, "" if is_problem else State(state).label, paths)
        return sorted(strips.values(), key=lambda strip: strip.name)

    def _checks_since_problem(self) -> list[Change]:
        """Returns the checks with each problem dated back to the start of the incident.

        A problem is among the checks only once it has lasted long enough, but its incident began earlier.
        """
        checks: list[Change] = [(at, states) for at, states in self.incident.checks or ()]
        problems, began = set(self.incident.problems or ()), self.incident.began_at.timestamp()
        noticed = next(
            ((at, states) for at, states in checks if at >= began and problems & set(states)), None
        )
        if noticed is None or self.incident.nodes:
            return checks
        noticed_at, first = noticed
        failing = {part: first[part] for part in problems & set(first)}
        before = [(at, states) for at, states in checks if at < began]
        since = [*((began, states) for _, states in before[-1:]), *checks[len(before) :]]
        return [*before, *((at, states | failing if at < noticed_at else states) for at, states in since)]

    @cached_property
    def experiment(self) -> Experiment:
        """Returns a test that reproduces the incident. Errors without an exit are traced to a failed dependency."""
        seen, cause = {self.incident.pk}, self
        while cause.failure != State.DOWN and not cause.first_exit:
            if not (further := [other for other in cause.dependencies if other.pk not in seen]):
                break
            seen.add(further[-1].pk)
            cause = Details(further[-1])
        return cause._own_experiment()

    def _own_experiment(self) -> Experiment:
        incident, target, action = self.incident, self.incident.target, "kill"
        failed, nodes = incident.nodes or [], list(target.nodes.values_list("name", flat=True))
        if self.failure == State.TIMEOUT and not self.first_exit:
            # Answers are also slow as a partition ends, so only those before the first timeout count.
            before = [states for at, states in incident.checks or () if at < incident.began_at.timestamp()]
            was_slow = any(states.get(node) == State.SLOW for states in before[-1:] for node in failed)
            only_journeys = not failed and any(strip.name == JOURNEYS for strip in self.strips)
            action = "slow" if was_slow or only_journeys else "cut"
        query, name = {"action": action, "target": target.pk}, target.name
        if len(nodes) > 1 and set(failed) >= set(nodes):
            query["nodes"] = "all"
        elif failed and target.selector:
            query["nodes"] = "one"
        elif failed and failed[0] in nodes:
            query["nodes"] = name = failed[0]
        return Experiment(f"{ACTIONS[action]} {name}", f"{reverse('experiments:start')}?{urlencode(query)}")
