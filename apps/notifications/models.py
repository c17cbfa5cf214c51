"""Who is told of what, and each message that was sent."""

from datetime import datetime
from zoneinfo import ZoneInfo

from django.db import models
from django.db.models import Q

from apps import hours
from apps.accounts.visibility import VisibleManager, team_of_new_rows
from apps.notifications.event_kinds import Event
from engine import credentials
from engine.errors import EngineError


class Severity(models.IntegerChoices):
    INFO = 1, "Info"
    WARNING = 2, "Warning"
    CRITICAL = 3, "Critical"


_EVENTS_BY_SEVERITY: dict[int, set[Event]] = {
    Severity.INFO: {*Event},
    Severity.WARNING: {*Event} - {Event.RUN_PASSED, Event.RUN_OUTAGE, Event.SEARCH, Event.CHANGE},
    Severity.CRITICAL: {Event.SERVICE_DOWN, Event.ROLLBACK_FAILED, Event.CERTIFICATE},
}


class Route(models.Model):
    """An address with what is sent to it. Pages call it a destination."""

    name = models.CharField(max_length=100, unique=True)
    url = models.TextField(help_text="of Apprise, sealed")
    shown_url = models.CharField(max_length=300, help_text="without its secrets")
    severity = models.PositiveSmallIntegerField(
        "minimum severity", choices=Severity, default=Severity.WARNING
    )
    events = models.JSONField(null=True, help_text="values of Event; null where `severity` decides")
    targets = models.ManyToManyField(
        "targets.Target", verbose_name="services", blank=True, help_text="All services if none is selected."
    )
    environments = models.ManyToManyField(
        "targets.Environment", blank=True, help_text="All environments if none is selected."
    )
    quiet_hours = models.CharField(max_length=100, blank=True, default="", db_default="")
    timezone = models.CharField("time zone", max_length=64, default="UTC", db_default="UTC")
    enabled = models.BooleanField(default=True)
    created_by = models.CharField(max_length=150, blank=True)
    team = models.ForeignKey(
        "accounts.Team", models.PROTECT, null=True, default=team_of_new_rows, related_name="+"
    )

    objects = VisibleManager()

    class Meta:
        ordering = ["name"]

    def __str__(self) -> str:
        return self.name

    @property
    def selected_events(self) -> list[Event]:
        """For a route with a minimum severity, the events that can reach it."""
        selected = _EVENTS_BY_SEVERITY[self.severity] if self.events is None else self.events
        return [event for event in Event if event in selected]

    def revealed_url(self) -> str:
        """With its secrets; "" if it was sealed with another key."""
        try:
            return credentials.reveal(self.url)
        except EngineError:
            return ""

    def is_quiet(self, now: datetime) -> bool:
        window = hours.parse_window(self.quiet_hours)
        return window is not None and window.holds(now.astimezone(ZoneInfo(self.timezone)))


class Delivery(models.Model):
    """One message with all that happened since the one before, and what the service last answered."""

    class State(models.TextChoices):
        WAITING = "waiting", "Retrying"
        SENT = "sent", "Sent"
        FAILED = "failed", "Failed"

    route = models.ForeignKey(Route, models.CASCADE, related_name="deliveries")
    created_at = models.DateTimeField()
    severity = models.PositiveSmallIntegerField(choices=Severity)
    title = models.CharField(max_length=200)
    text = models.TextField()
    state = models.CharField(max_length=10, choices=State, default=State.WAITING)
    incident = models.BigIntegerField(null=True, help_text="the number of the incident that it is about")
    resolved = models.BooleanField(
        default=False, db_default=False, help_text="whether it tells the end of that"
    )
    closed = models.BooleanField(
        default=False, db_default=False, help_text="whether a Closing resolves its alert"
    )
    attempts = models.PositiveSmallIntegerField(default=0)
    refusals = models.PositiveSmallIntegerField(
        default=0, db_default=0, help_text="attempts in which the service objected to the message"
    )
    due_at = models.DateTimeField(help_text="when it is sent, or sent again")
    answer = models.CharField(max_length=300, blank=True)
    reached = models.JSONField(null=True, help_text="digests of the receivers that a retry leaves out")

    objects = VisibleManager()

    class Meta:
        ordering = ["-created_at", "-pk"]
        indexes = [models.Index(fields=["due_at"], condition=Q(state="waiting"), name="deliveries_to_send")]

    def __str__(self) -> str:
        return f"{self.title}: {self.state}"


class Notice(models.Model):
    """Something that happened, for one route; it waits a moment for others, to be sent with them."""

    route = models.ForeignKey(Route, models.CASCADE, related_name="notices")
    at = models.DateTimeField()
    key = models.CharField(max_length=200, blank=True, help_text="tells the same event from another")
    severity = models.PositiveSmallIntegerField(choices=Severity)
    title = models.CharField(max_length=200)
    text = models.TextField(blank=True)
    path = models.CharField(max_length=200, blank=True, help_text="of the page about it")
    incident = models.BigIntegerField(null=True, help_text="the number of the incident that it is about")
    resolved = models.BooleanField(
        default=False, db_default=False, help_text="whether it tells the end of that"
    )
    about = models.JSONField(null=True, help_text="the fields of About, and `service`")
    delivery = models.ForeignKey(Delivery, models.CASCADE, null=True, related_name="notices")

    objects = VisibleManager()

    class Meta:
        ordering = ["at", "pk"]
        constraints = [
            models.UniqueConstraint(fields=["route", "key"], condition=~Q(key=""), name="one_notice_an_event")
        ]
        indexes = [
            models.Index(fields=["at"], condition=Q(delivery=None), name="notices_to_send"),
            models.Index(fields=["incident"], name="notices_of_incident"),
        ]

    def __str__(self) -> str:
        return self.title


class Closing(models.Model):
    """An alert that is still to be resolved at a pager. It outlives its route."""

    url = models.TextField(help_text="of Apprise, sealed")
    key = models.CharField(max_length=300)
    attempts = models.PositiveSmallIntegerField(default=0)
    due_at = models.DateTimeField()

    def __str__(self) -> str:
        return self.key
