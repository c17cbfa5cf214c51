"""Rolling checks up into buckets of minutes and hours, and deleting old ones."""

from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import product
from operator import attrgetter

from django.db import transaction
from django.db.models import Count, Exists, OuterRef, Q

from apps import rows
from apps.monitors import attribution, charts, incidents
from apps.monitors._spans import RETENTION as RETENTION
from apps.monitors._spans import TIMES
from apps.monitors._spans import buckets_between as buckets_between
from apps.monitors._spans import floor as floor
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import OUTAGES, Bucket, Incident, NodeBucket, RoleChange
from apps.runs import retention
from apps.targets import services
from apps.targets.models import Target
from apps.targets.node_checks import results

MAX_INCIDENTS = 500  # per service
LOG_DAYS = 30  # for which an incident keeps its log lines, unless runs are kept for less
DISTURBED_PHASES = ("fault", "recovery")  # of a run
DISTURBED_STATES = ("injecting", "active", "healing", "unverified", "stuck")  # of an injection
COUNTS = ("up", "part", "failing", "down", "hurt", "seconds", "latencies")  # of a bucket
COLUMNS = (*COUNTS, "up_seconds", "down_seconds")
columns = attrgetter(*COLUMNS)


def disturbed() -> dict[int, int]:
    """The keys of the services that a fault can affect, or that recover from one, with the run's."""
    first, *more = (
        Target.objects.filter(**condition).order_by().values_list("pk", f"{runs}__pk")
        for runs in ("runs", "faulted_by__version__runs")
        for condition in (
            {f"{runs}__state": "running", f"{runs}__phase__in": DISTURBED_PHASES},
            {f"{runs}__injections__state__in": DISTURBED_STATES},
        )
    )
    hit = dict(first.union(*more))
    needed_by = services.needed_by() if hit else {}
    reached = attribution.reach_of(attribution.current_faults()) if hit else {}
    dependents = {pk: run for target, run in hit.items() for pk in services.dependent_keys(target, needed_by)}
    return {pk: reach.run for pk, reach in reached.items() if reach.run in hit.values()} | dependents | hit


@transaction.atomic
def store(checks: Iterable[ServiceCheck]) -> set[int]:
    """Stores checks, the oldest first, except those of services that were deleted in the meantime.

    Returns the services whose state is not settled: more checks will open or close an incident, or not.
    """
    checks = list(checks)
    known = incidents.thresholds({check.target for check in checks})
    checks = [check for check in checks if check.target in known]
    results.store((check.target, check.at, check.answers) for check in checks)
    RoleChange.objects.bulk_create(copy(check.role_change) for check in checks if check.role_change)
    _store_problems({check.target: check for check in checks})
    counted = [check for check in checks if check.planned and not check.maintenance]
    for span in Bucket.Span:
        by_start: dict[datetime, list[ServiceCheck]] = {}
        for check in counted:
            by_start.setdefault(floor(check.at, span), []).append(check)
        for start, of_bucket in by_start.items():
            _fill_buckets(of_bucket, span, start)
    return incidents.update(checks, known)


def _store_problems(latest: Mapping[int, ServiceCheck]) -> None:
    """Leaves `updated_at` as it is, by which the monitor knows of a changed service."""
    stored = dict(Target.objects.exclude(problem="").order_by().values_list("pk", "problem"))
    texts = {key: " ".join(one.text for one in check.problems)[:300] for key, check in latest.items()}
    rows.update(
        Target, ("problem",), [(text, key) for key, text in texts.items() if text != stored.get(key, "")]
    )


@dataclass(slots=True)
class _Tally:
    """The counts of a bucket; its fields are `COLUMNS`."""

    up: int = 0
    part: int = 0
    failing: int = 0
    down: int = 0
    hurt: int = 0
    seconds: float = 0.0
    latencies: dict[str, int] = field(default_factory=dict)
    up_seconds: float = 0.0
    down_seconds: float = 0.0

    def take(self, check: ServiceCheck, span: int) -> None:
        """Counts a check, and the time for which it stands."""
        kind = check.status.value if check.run is None else "hurt"
        setattr(self, kind, getattr(self, kind) + 1)
        self.seconds = min(self.seconds + check.every, float(span))
        if kind in OUTAGES:
            self.down_seconds += check.every
        elif check.run is None:
            self.up_seconds += check.every
        for bin in check.bins if check.run is None else ():
            self.latencies[bin] = self.latencies.get(bin, 0) + 1


def _fill_buckets(checks: Sequence[ServiceCheck], span: int, start: datetime) -> None:
    """Adds checks to the buckets of their services that begin at `start`."""
    last = {check.target: check.at for check in checks}
    stored = Bucket.objects.filter(span=span, start=start, target__in=last).order_by()
    tallies = {
        key: _Tally(*counts) for key, *counts in stored.values_list("target_id", *COUNTS, *TIMES.values())
    }
    fresh = {key: at for key, at in last.items() if key not in tallies}
    for check in checks:
        if check.target not in tallies:
            tallies[check.target] = _Tally()
        tallies[check.target].take(check, span)
    rows.upsert(
        Bucket,
        ("target", "span", "start"),
        COLUMNS,
        [(key, span, start, *columns(tally)) for key, tally in tallies.items()],
    )
    if fresh and span == Bucket.Span.HOUR:
        _delete_old(fresh)


def delete_with_service(target: Target) -> None:
    for model, span in product((Bucket, NodeBucket), Bucket.Span):
        of_span = model._base_manager.filter(span=span)
        times = of_span.values_list("start", flat=True)
        if (first := times.order_by("start").first()) and (last := times.order_by("start").last()):
            are_few = last - first < 2 * RETENTION[span]  # a clock that has jumped leaves too many to name
            named = buckets_between(span, first - timedelta(seconds=span), last) if are_few else Q()
            of_span.filter(named, target=target).delete()


def _delete_old(fresh: Mapping[int, datetime]) -> None:
    """Of services that begin a new hour at the given time."""
    now = max(fresh.values())
    charts.keep_for_incidents(now - RETENTION[Bucket.Span.MINUTE])
    for span, age in RETENTION.items():  # of all services at once, which frees whole pages
        for model in (Bucket, NodeBucket):
            model.objects.filter(span=span, start__lt=now - age).delete()
    newer = RoleChange.objects.filter(target=OuterRef("target"), at__gt=OuterRef("at"))
    oldest = now - RETENTION[Bucket.Span.HOUR]  # the last change before it has the roles at that time
    RoleChange.objects.filter(Exists(newer.filter(at__lt=oldest)), at__lt=oldest).delete()
    expired = Q(ended_at__lt=now - timedelta(days=LOG_DAYS))
    if days := retention.current().keep_days:
        expired |= Q(ended_at__lt=now - timedelta(days=min(days, LOG_DAYS))) & retention.covered(Incident)
    Incident.objects.filter(expired, logs__isnull=False).update(logs=None)
    counted = (
        Incident.objects.filter(target__in=fresh).order_by().values("target").annotate(number=Count("pk"))
    )
    for pk in counted.filter(number__gt=MAX_INCIDENTS).values_list("target", flat=True):
        real_first = Incident.objects.filter(target=pk).exclude(ended_at=None).order_by("hurt", "-began_at")
        old = real_first.values_list("pk", flat=True)[MAX_INCIDENTS:]
        Incident.objects.filter(pk__in=list(old)).delete()
