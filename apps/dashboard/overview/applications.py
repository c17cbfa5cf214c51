"""The table of applications. Each has the worst health and the lowest score of its services, and all their defects."""

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property

from django.urls import reverse

from apps.accounts.visibility import once
from apps.assessments.lists import states
from apps.dashboard.attention import failing_under_test
from apps.dashboard.overview.past_scores import PastScores
from apps.dashboard.overview.services import Service
from apps.dashboard.overview.snapshots import ServiceScore, Snapshots
from apps.monitors import uptime
from apps.targets.applications import Application, applications
from engine.formats.text import count, join

MAX_NOTABLE = 8  # services of one application that get a row
MAX_NAMED = 5  # services in the line below these


@dataclass(frozen=True)
class ServiceRow:
    """`label` is the name that pages show. `status` is empty while all nodes are up.

    `health` has a state for each two minutes of the last hour.
    """

    id: int
    name: str
    label: str
    kind: str
    status: str
    is_down: bool
    health: list[str]
    defects: int
    tested_at: datetime | None
    score: int | None

    @property
    def url(self) -> str:
        return reverse("targets:detail", args=[self.id])

    @property
    def health_text(self) -> str:
        return uptime.bars_in_words(self.health)


@dataclass(frozen=True)
class ApplicationRow(ServiceRow):
    """`id` and `name` are its entry service's. `scores` are those of its weakest service after its last runs.

    `tests` counts the tests on its list: `passed`, `failed`, `outdated` and `never_run`.
    """

    scores: list[int]
    services: list[ServiceRow]
    tests: dict[str, int]

    @property
    def url(self) -> str:
        return reverse("applications:detail", args=[self.id])

    @property
    def tally(self) -> states.Tally:
        return states.Tally(**self.tests)

    @cached_property
    def notable(self) -> list[ServiceRow]:
        """Returns the services that get their own row: unhealthy ones, those with defects, and the weakest."""
        weakest = next((s for s in self.services if s.score is not None and s.score == self.score), None)
        rows = [s for s in self.services if s.status or s.defects or (s is weakest and s.id != self.id)]
        return rows[:MAX_NOTABLE] if len(self.services) > 1 else []

    @property
    def others(self) -> str:
        """Returns a sentence that sums up the services without a row of their own."""
        shown = {service.id for service in self.notable}
        rest = [s for s in self.services if s.id not in shown and len(self.services) > 1]
        if any(service.status or service.defects for service in rest):
            return count(len(rest), "more service")
        namesake = self.label if self.defects else None  # its line would contradict the application's row
        labels = {s.id: f"{s.label} (the service)" if s.label == namesake else s.label for s in rest}
        groups = {
            "up, with no open defects.": [labels[s.id] for s in rest if s.tested_at],
            "up, but not tested.": [labels[s.id] for s in rest if not s.tested_at],
        }
        return " ".join(f"{_names_with_verb(names)} {state}" for state, names in groups.items() if names)


def _names_with_verb(names: Sequence[str]) -> str:
    if len(names) > MAX_NAMED:
        return f"{count(len(names), 'service')} are"
    return f"{join(names)} {'is' if len(names) == 1 else 'are'}"


@dataclass(frozen=True)
class Table:
    """Builds the table of applications. Each mapping is by the key of a service."""

    services: Mapping[int, Service]
    service_scores: Mapping[int, ServiceScore]
    defects: Mapping[int, int]
    critical: Collection[int]  # the services with a critical defect

    def rank_applications(self) -> list[Application]:
        kinds = {key: service.kind for key, service in self.services.items()}
        names = {key: service.name for key, service in self.services.items()}
        return sorted(applications(names, kinds), key=lambda one: (self._rank(self._members(one)), one.label))

    def _members(self, application: Application) -> list[Service]:
        return [self.services[key] for key in sorted(application.labels)]

    def _rank(self, services: Sequence[Service]) -> tuple[bool, bool, float, int]:
        """Returns a sort key: critical defects first, then other defects, and then the lower scores."""
        defects = sum(self.defects[service.pk] for service in services)
        is_critical = any(service.pk in self.critical for service in services)
        return not is_critical, not defects, min(map(self._score, services)), -defects

    def _score(self, service: Service) -> float:
        total = self.service_scores[service.pk].score
        return math.inf if total is None else total

    def rows(
        self,
        shown: Sequence[Application],
        snapshots: Snapshots | PastScores,
        at_end: Mapping[int, states.ApplicationAtMoment],
        now: datetime,
    ) -> list[ApplicationRow]:
        services = {service.pk: service for one in shown for service in self._members(one)}
        strips, under_test = uptime.strips(services, now), once(failing_under_test, failing_under_test)
        own = {
            key: self._service_row(service, strips[key], service.status(is_under_test=key in under_test))
            for key, service in services.items()
        }
        weakest = [min(self._members(one), key=self._score) for one in shown]
        earlier = snapshots.earlier_scores({service.pk for service in weakest})
        rows = []
        for one, service in zip(shown, weakest, strict=True):
            ordered = sorted(
                self._members(one), key=lambda s: (not own[s.pk].is_down, self._rank([s]), s.name)
            )
            score = own[service.pk].score
            scores = [] if score is None else [*earlier.get(service.pk, ()), score]
            members = [replace(own[s.pk], label=one.labels[s.pk]) for s in ordered]
            rows.append(
                _build_application_row(
                    own[one.entry], one.label, members, scores, states.tally(at_end[one.entry].tests)
                )
            )
        return rows

    def _service_row(self, service: Service, strip: list[str], status: tuple[str, bool]) -> ServiceRow:
        key, (words, is_down) = service.pk, status
        score, tested_at = self.service_scores[key]
        return ServiceRow(
            key,
            service.name,
            service.name,
            service.kind,
            words,
            is_down,
            strip,
            self.defects[key],
            tested_at,
            score,
        )


def _build_application_row(
    entry: ServiceRow, label: str, services: list[ServiceRow], scores: list[int], tally: states.Tally
) -> ApplicationRow:
    down = sum(service.is_down for service in services)
    status_of_all = f"{down} unhealthy" if down else ""
    return ApplicationRow(
        entry.id,
        entry.name,
        label,
        entry.kind,
        status=entry.status if len(services) == 1 else status_of_all,
        is_down=down > 0,
        health=uptime.merge_strips(service.health for service in services),
        defects=sum(service.defects for service in services),
        tested_at=max(filter(None, (service.tested_at for service in services)), default=None),
        score=scores[-1] if scores else None,
        scores=scores,
        services=services,
        tests=tally._asdict(),
    )
