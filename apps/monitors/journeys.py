"""Monitoring by journeys: one pass at each interval, with a kept login and without its effects."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from django.utils import timezone

from apps.journeys import services
from apps.journeys.models import Journey
from apps.monitors import logins
from apps.targets.models import Target
from engine.errors import EngineError
from engine.journeys import Journey as Definition
from engine.journeys.passes import obtained_secrets
from engine.target import Target as EngineTarget

RETRY = 2.0  # seconds until the next pass, while too few have failed for an incident

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Monitored:
    """A journey with its own service first. It counts as failing from `needed` failed passes in a row on."""

    definition: Definition
    services: tuple[EngineTarget, ...]
    every: float
    needed: int
    checked_at: datetime | None = field(compare=False)
    failures: int = field(compare=False)
    refusal: logins.Refusal | None = field(default=None, compare=False)
    reset_at: datetime | None = None


class _Result(NamedTuple):
    """What is stored of a pass beside its error. `reset_at` is that of the journey when the pass began."""

    is_made: bool
    refusal: logins.Refusal | None
    reset_at: datetime | None


@dataclass
class _Details:
    """What the database side needs of the passes, beside their errors."""

    secrets: deque[str] = field(
        default_factory=lambda: deque(maxlen=obtained_secrets.KEPT)
    )  # tokens and cookies
    timed_out: dict[int, bool] = field(default_factory=dict)  # by the key of a journey, as is the next
    latest: dict[int, _Result] = field(default_factory=dict)


class Results:
    """Stores the results of monitored journeys. The event loop calls `take`, and one thread all else."""

    def __init__(self) -> None:
        self.monitored: dict[int, Monitored] = {}  # by the keys of the journeys
        self.failing: dict[
            int, tuple[str, ...]
        ] = {}  # by the key of a service: its journeys with their errors
        self.details = _Details()
        self.failed_at: dict[int, datetime] = {}  # by the key of a service, as is the next
        self.timed_out: dict[int, bool] = {}
        self.unproven: dict[int, set[int]] = {}  # the journeys that failed last, until each has a good pass
        self._rows: dict[int, Journey] = {}
        self._taken: deque[tuple[int, datetime, str, _Result | None]] = deque()

    def load(self, ours: Sequence[Target], known: Sequence[Target]) -> None:
        """Reads the journeys of the services that this host monitors. `known` are all services."""
        keys, by_key = {target.pk: target for target in ours}, {target.pk: target for target in known}
        rows = [row for row in Journey.objects.exclude(every=None) if row.target_id in keys]
        self._rows, self.monitored = {row.pk: row for row in rows}, {}
        for row, document in zip(rows, services.documents(rows), strict=True):
            try:
                definition, own = services.definition_of(document), keys[row.target_id]
            except EngineError as error:
                log.warning("The journey %s is not monitored: %s", row, error)
                continue
            named = [own, *(by_key[key] for key in row.services.values() if key in by_key)]
            self.monitored[row.pk] = Monitored(
                definition,
                tuple(target.to_engine() for target in named),
                row.every,
                own.incident_checks,
                row.checked_at,
                row.failures,
                logins.Refusal.from_dict(row.refusal),
                row.reset_at,
            )
        self._find_failing()
        logins.warn_of_refused_logins()

    def take(self, key: int, error: str) -> None:
        """Queues the result of a pass for `store`. `error` is "" after a good pass."""
        self._taken.append((key, timezone.now(), error, self.details.latest.pop(key, None)))

    def store(self) -> None:
        while self._taken:
            key, at, error, result = self._taken.popleft()
            if row := self._rows.get(key):
                self._store(row, at, error[:300], result or _Result(True, None, row.reset_at))

    def _store(self, row: Journey, at: datetime, error: str, result: _Result) -> None:
        """Stores one result, unless the journey was edited meanwhile: a new password must not inherit the pause."""
        failures = row.failures + 1 if error and result.is_made else 0
        refusal = result.refusal._asdict() if result.refusal else None
        unedited = Journey.objects.filter(pk=row.pk, reset_at=result.reset_at)
        if unedited.update(checked_at=at, failures=failures, error=error, refusal=refusal):
            has_changed = refusal != row.refusal
            row.checked_at, row.failures, row.error, row.refusal = at, failures, error, refusal
            if result.is_made and not error:
                self.unproven.get(row.target_id, set()).discard(row.pk)
            self._find_failing()
            if has_changed:
                logins.warn_of_refused_logins()

    def _find_failing(self) -> None:
        self.failing, self.failed_at, self.timed_out = {}, {}, {}
        for key, monitored in self.monitored.items():
            if (row := self._rows[key]).failures >= monitored.needed:
                earlier = self.failing.get(row.target_id, ())
                self.unproven[row.target_id] = {key, *(self.unproven[row.target_id] if earlier else ())}
                self.failing[row.target_id] = (*earlier, f"Journey {row.name}: {row.error}")
                self.timed_out[row.target_id] = self.details.timed_out.get(key, False)
                if at := row.checked_at:
                    self.failed_at[row.target_id] = max(at, self.failed_at.get(row.target_id, at))


class Passes:
    """Sends the monitored journeys in a running loop. `report` gets a journey's key and its error, or ""."""

    def __init__(self, report: Callable[[int, str], None], details: _Details | None = None) -> None:
        self._report, self._details = report, details or _Details()
        self._running: dict[int, tuple[Monitored, asyncio.Task[None]]] = {}

    def watch(self, journeys: Mapping[int, Monitored]) -> None:
        """Starts a task for each new or changed journey, and cancels the tasks of the others."""
        for key, (monitored, task) in list(self._running.items()):
            if journeys.get(key) != monitored:
                task.cancel()
                del self._running[key]
        for key in journeys.keys() - self._running.keys():
            self._running[key] = journeys[key], asyncio.create_task(self._repeat(key, journeys[key]))

    async def _repeat(self, key: int, journey: Monitored) -> None:
        """Sends the journey at its interval, forever. A restart sends no extra pass, as one may change data."""
        session = logins.Session(
            journey.definition, journey.services, journey.every, journey.refusal, self._details.secrets.append
        )
        failures = journey.failures
        waited = (
            (timezone.now() - journey.checked_at).total_seconds() if journey.checked_at else journey.every
        )
        while True:
            is_paused = session.refusal and session.refusal.until  # its secret may change at any time
            is_unsure = 0 < failures < journey.needed
            interval = min(RETRY, journey.every) if is_paused or is_unsure else journey.every
            await asyncio.sleep(min(max(interval - waited, 0.0), interval))  # the schedule itself
            waited = 0.0
            if check := await session.check(is_decisive=failures + 1 >= journey.needed):
                failures = failures + 1 if check.error and check.is_made else 0
                self._details.timed_out[key] = check.timed_out
                self._details.latest[key] = _Result(check.is_made, session.refusal, journey.reset_at)
                self._report(key, check.error)
