from datetime import datetime

from django.db import models
from django.urls import reverse

from apps.accounts.visibility import VisibleManager
from apps.targets.documents import deleted
from apps.targets.models import Target


class Journey(models.Model):
    """A journey that is stored with its service. From `checked_at` on, the fields are results of monitoring."""

    target = models.ForeignKey(Target, models.CASCADE, related_name="journeys")
    name = models.CharField(max_length=100)
    document = models.JSONField(help_text="engine.journeys.Journey, sealed")
    services = models.JSONField(
        default=dict, help_text="the keys of the other services that it names, by name"
    )
    commented_yaml = models.TextField(
        blank=True,
        default="",
        db_default="",
        help_text="keeps the comments; `document` has the values that count",
    )
    every = models.FloatField(null=True, help_text="seconds between two passes of the monitor; null for none")
    created_by = models.CharField(max_length=150, blank=True)

    checked_at = models.DateTimeField(null=True)
    failures = models.PositiveIntegerField(default=0, help_text="passes in a row")
    error = models.CharField(max_length=300, blank=True, help_text="of the last pass")
    refusal = models.JSONField(null=True, help_text="of its login, since the last good pass")
    reset_at = models.DateTimeField(null=True, help_text="results of passes from before are dropped")

    objects = VisibleManager()

    class Meta:
        ordering = ["name"]
        constraints = [models.UniqueConstraint(fields=["target", "name"], name="journey_name_in_target")]

    def __str__(self) -> str:
        return f"{self.target.name}/{self.name}"

    def get_absolute_url(self) -> str:
        return f"{reverse('targets:detail', args=[self.target_id])}#journeys"

    @property
    def problem(self) -> str:
        """Returns why the journey can't be sent, or "". A deleted service stays in `services` without a key."""
        return next((deleted.describe(name) for name, key in self.services.items() if key is None), "")

    @property
    def next_login_at(self) -> datetime | None:
        """Returns when monitoring tries again, if the login of the last pass was refused."""
        until = (self.refusal or {}).get("until")
        return datetime.fromisoformat(until) if until else None
