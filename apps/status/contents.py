"""What visitors of a status page see: no addresses, nodes, answers, or names that were not chosen for them."""

from collections import Counter
from dataclasses import dataclass
from datetime import datetime, timedelta

from django.core.cache import cache
from django.utils import timezone

from apps.experiments.models import longest
from apps.monitors import uptime
from apps.monitors.models import EVIDENCE, OUTAGES, Incident
from apps.monitors.recorder import WRITE_INTERVAL, write_interval
from apps.monitors.rollup import disturbed
from apps.monitors.uptime import DailyUptime
from apps.schedules import upcoming
from apps.schedules.models import Schedule
from apps.status.models import StatusPage
from apps.targets.models import Target
from engine.formats.text import count

DAYS = 90  # with a bar each
PAST = timedelta(days=14)  # for which ended incidents are shown
AHEAD = timedelta(days=7)  # for which planned experiments are shown
MAX_LISTED = 20  # incidents, and experiments
MAX_SILENCE = timedelta(minutes=1)  # beyond the check interval, after which the state is unknown
KEPT = 3  # seconds for which all visitors see the same
STATES = {"down": "Down", "part": "Degraded", "none": "No data", "maintenance": "Maintenance", "up": "Up"}

TROUBLE = {"down": "down", "part": "degraded", "none": "without data", "maintenance": "in maintenance"}
PILLS = {"down": "bad", "part": "warn", "up": "ok"}


@dataclass(frozen=True)
class ServiceStatus:
    name: str
    state: str  # a key of `STATES`, which has the worst first
    since: datetime | None  # of its open incident
    experiment: bool  # whether one runs there
    bars: list[str]  # of the last hour
    days: DailyUptime

    @property
    def word(self) -> str:
        return STATES[self.state]

    @property
    def text(self) -> str:
        return uptime.bars_in_words(self.bars)

    @property
    def pill(self) -> str:
        return PILLS.get(self.state, "unknown")


@dataclass(frozen=True)
class ShownIncident:
    name: str
    state: str
    began_at: datetime
    lasted: float | None  # seconds; None while it is open
    experiment: bool  # whether one caused it

    @property
    def word(self) -> str:
        return STATES[self.state]


@dataclass(frozen=True)
class PlannedExperiment:
    start: datetime
    name: str  # of the service
    lasts: float  # seconds, at most


@dataclass(frozen=True)
class Status:
    at: datetime
    services: list[ServiceStatus]  # the worst first
    open: list[ShownIncident]
    past: list[ShownIncident]
    planned: list["PlannedExperiment"]

    @property
    def state(self) -> str:
        """The worst."""
        return self.services[0].state if self.services else "none"

    @property
    def headline(self) -> str:
        """`1 service down, 2 degraded`."""
        counts = Counter(service.state for service in self.services)
        parts = [f"{counts[state]} {words}" for state, words in TROUBLE.items() if counts[state]]
        if not parts:
            return "All services up" if self.services else "No services on this page"
        number, _, words = parts[0].partition(" ")
        return ", ".join([f"{count(int(number), 'service')} {words}", *parts[1:]])

    @property
    def tile_size(self) -> str:
        """On the wall board."""
        sizes = {4: "large", 9: "medium", 20: "small"}
        return next((size for most, size in sizes.items() if len(self.services) <= most), "tiny")


def latest(page: StatusPage) -> Status:
    """As it was a moment ago, however many look at it."""
    status: Status = cache.get_or_set(f"status:{page.key}", lambda: _read(page), KEPT)
    return status


def _read(page: StatusPage) -> Status:
    now = timezone.now()
    names = dict(page.services.values_list("target", "name"))
    targets = list(Target.objects.filter(pk__in=names).select_related("watch").prefetch_related("nodes"))
    recent = Incident.objects.filter(target__in=names, hurt=False, began_at__gt=now - PAST).defer(*EVIDENCE)
    ongoing = Incident.objects.filter(target__in=names, ended_at=None).defer(*EVIDENCE)
    of_runs = ongoing.filter(hurt=True).exclude(run__injections__state="stuck")
    planned = set(of_runs.values_list("target", flat=True))
    outages = [incident for incident in ongoing if incident.target_id not in planned]
    since = {incident.target_id: incident.began_at for incident in outages}
    hours, experiments = uptime.strips([target.pk for target in targets], now), disturbed()
    stored_late = write_interval(Target.objects.count()) - WRITE_INTERVAL  # on a large installation
    days = uptime.daily(targets, DAYS, now)
    services = [
        ServiceStatus(
            names[target.pk],
            _state(target, target.pk in since, now - stored_late, is_planned=target.pk in planned),
            since.get(target.pk),
            target.pk in experiments,
            hours[target.pk],
            days[target.pk],
        )
        for target in targets
    ]
    worst = list(STATES)
    return Status(
        now,
        sorted(services, key=lambda service: (worst.index(service.state), service.name.lower())),
        [_shown(incident, names) for incident in outages],
        [_shown(incident, names) for incident in recent.exclude(ended_at=None)[:MAX_LISTED]],
        [] if page.hides_experiments else _planned(names, now),
    )


def _state(target: Target, incident: bool, now: datetime, *, is_planned: bool = False) -> str:
    watch = getattr(target, "watch", None)
    if target.in_maintenance:
        return "maintenance"
    silence = MAX_SILENCE + timedelta(seconds=target.look_every)
    if target.paused or watch is None or watch.looked_at is None or now - watch.looked_at > silence:
        return "none"
    if not incident:  # single failed checks are none
        return "maintenance" if is_planned else "up"
    return "down" if watch.status in OUTAGES else "part"


def _shown(incident: Incident, names: dict[int, str]) -> ShownIncident:
    lasted = incident.lasted if incident.ended_at else None
    caused = incident.run_id is not None
    state = "down" if incident.status in OUTAGES else "part"
    return ShownIncident(names[incident.target_id], state, incident.began_at, lasted, caused)


def _planned(names: dict[int, str], now: datetime) -> list[PlannedExperiment]:
    """The next start of each scheduled experiment."""
    starts = upcoming.next_starts(Schedule.objects.filter(experiment__target__in=names), now, MAX_LISTED)
    lengths = longest({start.schedule.experiment_id for start in starts})
    return [
        PlannedExperiment(
            at,
            names[schedule.experiment.target_id],
            schedule.delay + (schedule.duration or lengths[schedule.experiment_id]),
        )
        for at, schedule in starts
        if at < now + AHEAD
    ]
