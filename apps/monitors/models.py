"""The results of monitoring: the last check of each service, checks by minute and hour, and incidents."""

import math
from typing import Any

from django.db import models
from django.db.models.lookups import In
from django.urls import reverse
from django.utils import timezone

from apps.accounts.visibility import Place, VisibleManager, rows
from apps.targets.models import Node, Target

EVIDENCE = ("checks", "logs")  # the large columns of an incident
ENTRY, JOURNEYS = "Entry address", "Journeys"  # the parts of a service beside its nodes
HEARTBEAT = "Heartbeat "  # begins the name of a part that is a heartbeat


class Status(models.TextChoices):
    UP = "up"  # all nodes
    PART = "part", "in part"  # some nodes
    FAILING = "failing"  # no node, but at least one answers
    DOWN = "down"  # no node answers


OUTAGES = (Status.FAILING, Status.DOWN)  # these lower the uptime


def condition_of(status: str) -> str:
    """Returns the word for a service that is not up."""
    return "down" if status in OUTAGES else "degraded"


class State(models.TextChoices):
    """Of one part of a service, at one check."""

    UP = "up"
    SLOW = "slow"
    ERRORS = "errors"
    TIMEOUT = "timeout", "No answer"
    DOWN = "down"


class Watcher(models.Model):
    """The host that monitors, in a single row. Others wait until it is silent."""

    holder = models.CharField(max_length=300)
    until = models.DateTimeField()
    receiving_until = models.DateTimeField(
        null=True, help_text="up to when heartbeats are known to have arrived"
    )

    def __str__(self) -> str:
        return f"{self.holder} until {self.until:%H:%M:%S}"


class Watch(models.Model):
    """The last check of a service, and the checks in a row that speak against its state so far.

    These are bad ones without an incident, and good ones during one. Enough of them change the state.
    """

    target = models.OneToOneField(Target, models.CASCADE, related_name="watch")
    looked_at = models.DateTimeField(null=True)
    status = models.CharField(max_length=10, choices=Status, blank=True)
    against = models.PositiveIntegerField(default=0, db_default=0)
    against_since = models.DateTimeField(null=True)
    against_run = models.BigIntegerField(null=True, help_text="the run that had a fault there at the first")

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"{self.target}: {self.status or 'no data'}"


def _buckets_in(places: frozenset[Place]) -> models.Q:
    """Keeps the team's condition off the index. Else SQLite would look up each of its services at each time."""
    services = Target._base_manager.filter(rows(Target, places)).order_by().values("pk")
    return models.Q(In(models.F("target") + 0, models.Subquery(services)))


class Bucket(models.Model):
    """The checks of a minute or an hour, counted by result. Checks during an experiment count as `hurt` only."""

    class Span(models.IntegerChoices):
        MINUTE = 60
        HOUR = 3600

    # A cascade or a constraint would read the buckets of all services. See `rollup.delete_with_service`.
    target = models.ForeignKey(
        Target, models.DO_NOTHING, related_name="buckets", db_index=False, db_constraint=False
    )
    span = models.PositiveIntegerField(choices=Span)
    start = models.DateTimeField()
    up = models.PositiveIntegerField(default=0)
    part = models.PositiveIntegerField(default=0)
    failing = models.PositiveIntegerField(default=0, db_default=0)
    down = models.PositiveIntegerField(default=0)
    hurt = models.PositiveIntegerField(default=0)
    seconds = models.FloatField(default=0.0, help_text="how much of it the looks stand for")
    # Buckets of earlier releases have neither of these. Read them with `_spans.TIMES`.
    up_seconds = models.FloatField(null=True)
    down_seconds = models.FloatField(null=True)
    latencies = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        help_text="good answers by the bin of their response time",
    )

    objects = VisibleManager()
    rows_in = staticmethod(_buckets_in)

    class Meta:
        ordering = ["start"]
        # The only index begins with the time, so new rows share pages. One that began with the service would
        # cost a page of disk writes for each row. Read with `rollup.between`.
        constraints = [models.UniqueConstraint(fields=["span", "start", "target"], name="buckets_by_time")]

    def __str__(self) -> str:
        return f"{self.target_id} {self.start:%Y-%m-%d %H:%M}"

    @staticmethod
    def bin_of(seconds: float) -> int:
        """The number of a response time in `latencies`; each bin is 9 % longer than the one before."""
        return round(8 * math.log2(max(seconds, 1e-6) * 1e6))

    @staticmethod
    def seconds_of(bin: int) -> float:
        return float(2 ** (bin / 8) / 1e6)


class PastDays(models.Model):
    """The sums of a service's hours for its status pages, by day: seconds up, seconds down, and checks during experiments."""

    target = models.OneToOneField(Target, models.CASCADE, primary_key=True, related_name="+")
    sums = models.JSONField()

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"past days of {self.target_id}"


class Incident(models.Model):
    """A period in which nodes failed, from the first failed check to the first good one."""

    target = models.ForeignKey(Target, models.CASCADE, related_name="incidents")
    status = models.CharField(max_length=10, choices=Status, help_text="the worst that was seen")
    hurt = models.BooleanField(default=False, help_text="it began while an experiment hurt the service")
    answer = models.CharField(max_length=300, blank=True)
    began_at = models.DateTimeField()
    seen_at = models.DateTimeField(help_text="the last look that still saw it")
    ended_at = models.DateTimeField(null=True)
    unwatched = models.FloatField(default=0.0, db_default=0.0, help_text="seconds of it without checks")
    run = models.ForeignKey(
        "runs.Run", models.SET_NULL, null=True, related_name="incidents", help_text="whose fault caused it"
    )
    acknowledged_at = models.DateTimeField(null=True)
    acknowledged_by = models.CharField(max_length=150, blank=True, db_default="")
    # Incidents of earlier releases have none of these.
    nodes = models.JSONField(null=True)  # the names of those that failed, the first one first
    checks = models.JSONField(null=True)  # at each change: epoch seconds, and the `State` of each part
    noticed = models.JSONField(null=True)  # see `_incident_details.dependents`
    exits = models.JSONField(null=True)  # by node: `Postmortem.exit`
    logs = models.JSONField(null=True)  # by node: `Postmortem.last_lines`
    problems = models.JSONField(null=True)  # by part: the subject and condition of each `Problem`
    # The incident that has the same cause and stands for this one. Without a constraint, so that the
    # version before can delete incidents during an upgrade.
    part_of = models.ForeignKey("self", models.SET_NULL, null=True, related_name="parts", db_constraint=False)
    doubt = models.CharField(max_length=200, blank=True, default="", db_default="")  # see `doubts.py`

    objects = VisibleManager()

    class Meta:
        ordering = ["-began_at", "-pk"]
        constraints = [
            models.UniqueConstraint(
                fields=["target"], condition=models.Q(ended_at=None), name="one_open_incident"
            )
        ]

    def __str__(self) -> str:
        return f"{self.target} {self.status} from {self.began_at:%Y-%m-%d %H:%M:%S}"

    def get_absolute_url(self) -> str:
        return reverse("monitors:incident", args=[self.pk])

    @property
    def condition(self) -> str:
        return condition_of(self.status)

    @property
    def lasted(self) -> float:
        """Seconds until the end, or until the last check if the incident is open. Times without checks don't count."""
        end: Any = self.ended_at or self.seen_at
        # the clock may have been put back before the end
        return max((end - self.began_at).total_seconds() - self.unwatched, 0.0)

    @property
    def elapsed(self) -> float:
        """Seconds until the end, or until now."""
        return (
            self.lasted
            if self.ended_at
            else max((timezone.now() - self.began_at).total_seconds() - self.unwatched, self.lasted)
        )


class IncidentEvent(models.Model):
    """An entry of an incident's timeline."""

    class Kind(models.TextChoices):
        OPENED = "opened"
        CHANGED = "changed"
        ACKNOWLEDGED = "acknowledged"
        NOTE = "note"
        CLOSED = "closed"

    incident = models.ForeignKey(Incident, models.CASCADE, related_name="events")
    at = models.DateTimeField()
    kind = models.CharField(max_length=12, choices=Kind)
    by = models.CharField(max_length=150, blank=True)
    text = models.TextField(blank=True)

    objects = VisibleManager()

    class Meta:
        ordering = ["at", "pk"]

    def __str__(self) -> str:
        return f"{self.kind} {self.at:%H:%M:%S}"


class Certificate(models.Model):
    """When the certificate of a node ends, as it was last read."""

    node = models.OneToOneField(Node, models.CASCADE, related_name="certificate")
    ends_at = models.DateTimeField(null=True)
    authority = models.CharField(
        max_length=200, default="", db_default="", help_text="its name, if it ends before the node's own"
    )
    read_at = models.DateTimeField()
    due_at = models.DateTimeField(help_text="when it is read again")

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"{self.node}: {self.ends_at}"


# The following rows have no constraint on their service or incident, so that the version before can delete these
# during an upgrade.


class NodeBucket(models.Model):
    """The CPU, memory, lag and restarts of a service's nodes in a minute or an hour. See `_nodes.slots`."""

    target = models.ForeignKey(
        Target, models.DO_NOTHING, related_name="+", db_index=False, db_constraint=False
    )
    span = models.PositiveIntegerField(choices=Bucket.Span)
    start = models.DateTimeField()
    nodes = models.JSONField()

    objects = VisibleManager()
    rows_in = staticmethod(_buckets_in)

    class Meta:  # the index is as that of `Bucket`
        constraints = [
            models.UniqueConstraint(fields=["span", "start", "target"], name="node_buckets_by_time")
        ]

    def __str__(self) -> str:
        return f"{self.target_id} {self.start:%Y-%m-%d %H:%M}"


class RoleChange(models.Model):
    """The roles in a cluster, from one check until the next change."""

    target = models.ForeignKey(Target, models.CASCADE, related_name="+", db_index=False, db_constraint=False)
    at = models.DateTimeField(db_index=True)
    roles = models.JSONField(help_text="by node; empty while monitoring is paused")
    leader = models.CharField(max_length=100, blank=True, help_text="the last one, also while there is none")
    is_failover = models.BooleanField(default=False)
    former_leader = models.CharField(max_length=100, blank=True, help_text="of a failover, if it is known")
    members = models.JSONField(default=list, help_text="the nodes that have replicated with a single leader")
    run = models.BigIntegerField(null=True, help_text="the run that had a fault there")

    objects = VisibleManager()

    class Meta:
        indexes = [models.Index(fields=["target", "at"], name="roles_by_service")]

    def __str__(self) -> str:
        return f"{self.target_id} {self.at:%Y-%m-%d %H:%M:%S}"


class IncidentSeries(models.Model):
    """The lines in the charts of an incident, copied before the buckets of its minutes are deleted."""

    incident = models.OneToOneField(Incident, models.CASCADE, related_name="series", db_constraint=False)
    series = models.JSONField()

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"Charts of incident {self.incident_id}"


class PlannedMaintenance(models.Model):
    """Maintenance that starts at a later time, once or again and again."""

    target = models.ForeignKey(
        Target, models.CASCADE, related_name="planned_maintenance", db_constraint=False
    )
    when = models.CharField(max_length=200, help_text="as the user wrote it")
    timezone = models.CharField(max_length=64)
    starts = models.TextField(help_text="a line of apps.hours.cron")
    ends = models.TextField(blank=True, help_text="such a line, unless the maintenance has a length")
    length = models.DurationField(null=True)
    next_at = models.DateTimeField(db_index=True, help_text="its next start")
    until = models.DateTimeField(null=True, help_text="the end that belongs to its last start")

    objects = VisibleManager()

    class Meta:
        ordering = ["next_at", "pk"]

    def __str__(self) -> str:
        return f"{self.target.name}: {self.when}"


class Heartbeat(models.Model):
    """A worker or a cron job that calls a secret URL each time that it has done its work."""

    target = models.ForeignKey(Target, models.CASCADE, related_name="heartbeats", db_constraint=False)
    name = models.CharField(max_length=60)
    key = models.CharField(max_length=40, unique=True, help_text="the secret part of its URL")
    schedule = models.CharField(max_length=100, help_text="a duration or a cron expression")
    timezone = models.CharField(max_length=64, default="UTC", help_text="of a cron expression")
    grace = models.FloatField(help_text="seconds by which a call may be late")

    called_at = models.DateTimeField(null=True)
    failure = models.CharField(max_length=60, blank=True, help_text="that the last call has reported")
    late_at = models.DateTimeField(null=True, db_index=True, help_text="null before the first call")
    excusable_from = models.DateTimeField(
        null=True, help_text="an outage from then on may lose the next call"
    )
    started_at = models.DateTimeField(null=True, help_text="of the latest job, until it reports its end")
    rid = models.CharField(
        max_length=64, blank=True, db_default="", default="", help_text="the ID that this job has sent"
    )
    duration = models.FloatField(null=True, help_text="seconds that the last job took, if it sent its start")
    burst_began_at = models.DateTimeField(null=True)
    burst = models.PositiveIntegerField(default=0, help_text="calls since then")

    objects = VisibleManager()

    class Meta:
        ordering = ["name"]
        constraints = [models.UniqueConstraint(fields=["target", "name"], name="heartbeat_name_in_service")]

    def __str__(self) -> str:
        return f"{self.target.name}/{self.name}"

    @property
    def running(self) -> bool:
        """Whether a job has started, and still has time to report its end."""
        return (
            self.started_at is not None and (timezone.now() - self.started_at).total_seconds() <= self.grace
        )
