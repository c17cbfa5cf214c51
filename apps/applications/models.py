"""Signed recovery reports, and the links that show a recovery report without a login."""

from typing import Any

from django.core import signing
from django.db import models
from django.db.models import Q
from django.urls import reverse
from django.utils import timezone

from apps.accounts.visibility import Place, VisibleManager, rows
from apps.hours.periods import Period
from apps.reports.models import Link
from apps.targets.models import Target


class AboutPeriod(models.Model):
    """A row about some days of an application. It keeps the key of a deleted entry service, which *Undo* restores."""

    entry = models.ForeignKey("targets.Target", models.DO_NOTHING, db_constraint=False, related_name="+")
    first_day = models.DateField()
    last_day = models.DateField()

    class Meta:
        abstract = True

    @property
    def period(self) -> Period:
        return Period(self.first_day, self.last_day)


class SignedReport(AboutPeriod):
    """A recovery report as a user has signed it. It holds names and words, so that no later change reaches it."""

    application = models.TextField()
    environment = models.TextField()
    headline = models.TextField()
    document = models.TextField(help_text="JSON. A JSON column would change the order of its keys.")
    runs = models.JSONField(help_text="the numbers of the runs that data retention keeps for it")
    checksum = models.CharField(max_length=64)
    signed_by = models.CharField(max_length=150)
    signed_at = models.DateTimeField(default=timezone.now)
    comment = models.TextField(blank=True)
    last_team = models.BigIntegerField(null=True, help_text="the key of the team of a deleted entry service")

    objects = VisibleManager()

    class Meta:
        ordering = ["-id"]

    def __str__(self) -> str:
        return f"{self.application}, {self.period}"

    def save(self, *args: Any, **kwargs: Any) -> None:
        if not self._state.adding:
            raise TypeError("a signed report is never changed")
        super().save(*args, **kwargs)

    def get_absolute_url(self) -> str:
        return reverse("applications:signed", args=[self.pk])

    @staticmethod
    def rows_in(places: frozenset[Place]) -> Q:
        """Returns the filter for the signed reports that belong to these teams and environments.

        A report follows its entry service. When that is deleted, it stays with the service's last team.
        """
        teams = {place.team for place in places if not place.only}
        of_teams = Q(last_team__in=teams - {None}) | (Q(last_team=None) if None in teams else Q(pk__in=[]))
        return _has_entry_in(places) | (of_teams & ~Q(entry__in=Target._base_manager.all()))


class RecoveryShare(Link, AboutPeriod):
    """A link to a signed report, or else to the present figures of a period."""

    signer = signing.Signer(salt="applications.recovery")
    related = ("signed",)

    signed = models.ForeignKey(SignedReport, models.CASCADE, null=True, related_name="shares")

    objects = VisibleManager()

    class Meta:
        ordering = ["-id"]

    def __str__(self) -> str:
        return f"{self.pk} to the recovery report of service {self.entry_id}"

    def get_absolute_url(self) -> str:
        return reverse("shared_recovery", args=[self.token])

    @property
    def subject(self) -> str:
        return f"Signed report {self.signed_id}, {self.period}" if self.signed_id else str(self.period)

    @property
    def report_url(self) -> str:
        """Returns the URL of the same report in the dashboard."""
        if self.signed_id:
            return reverse("applications:signed", args=[self.signed_id])
        return f"{reverse('applications:recovery', args=[self.entry_id])}?{self.period.query}"

    @staticmethod
    def rows_in(places: frozenset[Place]) -> Q:
        signed = SignedReport._base_manager.filter(SignedReport.rows_in(places))
        return _has_entry_in(places) | Q(signed__in=signed)


def _has_entry_in(places: frozenset[Place]) -> Q:
    return Q(entry__in=Target._base_manager.filter(rows(Target, places)))
