from datetime import timedelta

from django.conf import settings
from django.core import signing
from django.db import models
from django.urls import reverse
from django.utils import timezone

from apps.accounts.roles import Role, sight
from apps.accounts.visibility import Sight, VisibleManager
from apps.reports.models import Link

LOST_AFTER = timedelta(seconds=60)  # without a sign of a worker
KEPT = timedelta(days=1)


class Setup(models.Model):
    """The way from a service's address to its dependencies and its first journey. Only its person sees it."""

    class State(models.TextChoices):
        CHOOSING = "choosing"
        WAITING = "waiting"
        PLAYING = "playing"
        DONE = "done"

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="+")
    requested_by = models.CharField(max_length=150)
    state = models.CharField(max_length=10, choices=State, default=State.CHOOSING)
    path = models.TextField(blank=True, db_default="", help_text="of the first page, if not the health path")
    recording = models.TextField(blank=True, help_text="compressed and sealed; removed once it is a journey")
    requests = models.JSONField(default=list, help_text="of the recording: line, changes_data and chosen")
    progress = models.CharField(max_length=120, blank=True)
    error = models.TextField(blank=True)
    notes = models.JSONField(default=list)
    log_errors = models.JSONField(default=list, db_default=models.Value([], models.JSONField()))
    journey = models.ForeignKey("journeys.Journey", models.SET_NULL, null=True, related_name="+")
    heard_at = models.DateTimeField(default=timezone.now)

    objects = VisibleManager()

    def __str__(self) -> str:
        return str(self.target)

    @property
    def is_busy(self) -> bool:
        return self.state in (self.State.WAITING, self.State.PLAYING)


class Period(models.IntegerChoices):
    """The days that the Overview sums up."""

    DAY = 1, "Last 24 hours"
    WEEK = 7, "Last 7 days"
    MONTH = 30, "Last 30 days"


class Snapshot(models.Model):
    """A recent copy of a service's figures for the Overview. Any row may be deleted."""

    MIN_SERVICES = 25  # fewer are computed on each request

    target = models.OneToOneField("targets.Target", models.CASCADE, primary_key=True, related_name="+")
    at = models.DateTimeField()
    score = models.PositiveSmallIntegerField(null=True)
    earlier_scores = models.JSONField(null=True)
    tested_at = models.DateTimeField(null=True)
    checks = models.JSONField(help_text="good and bad ones, by the days of each period")

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"snapshot of service {self.pk}"


class PastScore(models.Model):
    """The score of a service from `since` until its next row."""

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="+", db_index=False)
    since = models.DateTimeField()
    score = models.PositiveSmallIntegerField(null=True)
    tested_at = models.DateTimeField(null=True)

    objects = VisibleManager()

    class Meta:
        indexes = [models.Index(fields=["target", "since"], name="scores_by_service")]

    def __str__(self) -> str:
        return f"score of service {self.target_id} since {self.since:%Y-%m-%d %H:%M}"


class OverviewShare(Link):
    """A link to the Overview. It shows the services that its maker may share at the time of reading."""

    signer = signing.Signer(salt="dashboard.overview")
    related = ("user",)

    user = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE, related_name="+")
    period = models.PositiveSmallIntegerField(choices=Period)
    first_day = models.DateField(null=True, help_text="with `last_day`, in place of `period`")
    last_day = models.DateField(null=True)

    class Meta:
        ordering = ["-id"]

    def __str__(self) -> str:
        return f"share {self.pk} of the Overview"

    def get_absolute_url(self) -> str:
        return reverse("shared_overview", args=[self.token])

    @property
    def sight(self) -> Sight:
        """Returns what the link shows: the services for which its maker has the role Owner."""
        owned = sight(self.user, Role.OWNER).reached
        return Sight(owned, owned, frozenset())

    @property
    def is_suspended(self) -> bool:
        """Returns whether the link's maker is deactivated or owns nothing. That can change again."""
        return not self.user.is_active or self.sight.seen == frozenset()
