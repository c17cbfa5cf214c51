"""Assessments, their runs, and the findings that outlive both."""

from django.conf import settings
from django.core import signing
from django.db import models
from django.db.models import Q
from django.urls import reverse
from django.utils import timezone

from apps.accounts.per_reader import per_reader
from apps.accounts.visibility import VisibleManager
from apps.assessments import veiled
from apps.assessments.lists import models as lists  # noqa: F401 - Django finds them here
from apps.reports.models import Link
from apps.runs.models import ASSESSMENT
from engine.assessment import result, rules


@per_reader(
    plan=veiled.redact_plan,
    report=veiled.redact_report,
    options=veiled.redact_options,
    reason=veiled.redact_reason,
)
class Assessment(models.Model):
    """The plan for an entry service, and what its runs have shown: see `engine.assessment`."""

    class State(models.TextChoices):
        ASKED = "asked", "Needs approval"
        RUNNING = "running", "Running"
        WAITING = "waiting", "Waiting"
        STOPPED = "stopped", "Stopped"
        DONE = "done", "Done"

    UNDER_WAY = (State.RUNNING, State.WAITING)
    ACTIVE = (State.ASKED, *UNDER_WAY)
    is_public = False  # set on the instance that a shared link shows

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="assessments")
    finding = models.ForeignKey(
        "Finding", models.CASCADE, null=True, related_name="checks", help_text="that it runs again"
    )
    options = models.JSONField(default=dict, help_text="engine.assessment.Options")
    plan = models.JSONField(help_text="engine.assessment.Plan")
    report = models.JSONField(help_text="engine.assessment.Report, after the last run that ended")
    involved = models.JSONField(default=list, help_text="see apps.runs.visibility.involved")
    state = models.CharField(max_length=10, choices=State, default=State.RUNNING, db_index=True)
    reason = models.TextField(blank=True, help_text="why it waits, or was stopped")
    verdict = models.CharField(max_length=10, blank=True, help_text="empty until it is done")
    steps = models.PositiveSmallIntegerField(default=0, help_text="in the plan")
    steps_done = models.PositiveSmallIntegerField(default=0)
    states = models.JSONField(default=list, help_text="of each step: open, done or skipped")
    restart = models.BooleanField(
        default=False, help_text="whether a person wants this outage ended by a restart"
    )
    approval = models.ForeignKey("runs.Approval", models.SET_NULL, null=True, related_name="+")
    approved_as = models.CharField(
        max_length=120, blank=True, help_text="the environment, and what it asked for"
    )
    approved_until = models.DateTimeField(null=True)
    trigger = models.CharField(max_length=100, default="hand")
    created_by = models.CharField(max_length=150, blank=True)
    created_at = models.DateTimeField(default=timezone.now)
    resumed_by = models.CharField(max_length=150, blank=True)
    operator = models.CharField(
        max_length=150,
        blank=True,
        default="",
        db_default="",
        help_text="the user whose roles its runs need; empty for a command",
    )
    since = models.DateTimeField(default=timezone.now, help_text="when it was started or last resumed")
    finished_at = models.DateTimeField(null=True, help_text="when it was done or stopped")
    before_continue = models.JSONField(
        null=True, help_text="its result, while Continue waits for an approval"
    )
    is_list = models.BooleanField(default=False, db_default=False, help_text="whether its plan is one")
    is_in_list = models.BooleanField(
        default=False, db_default=False, help_text="whether its application's list has its results"
    )
    target_version = models.CharField(
        max_length=100, blank=True, default="", db_default="", help_text="of the application under test"
    )

    objects = VisibleManager()

    class Meta:
        ordering = ["-pk"]
        constraints = [
            models.UniqueConstraint(
                fields=["target"],
                condition=Q(state__in=("asked", "running", "waiting"), finding=None),
                name="one_assessment_at_a_time",
            )
        ]

    def __str__(self) -> str:
        return f"{self.pk}: {self.target}"

    def get_absolute_url(self) -> str:
        return reverse("assessments:detail", args=[self.pk])

    @property
    def active(self) -> bool:
        return self.state in self.ACTIVE

    @property
    def by(self) -> str:
        """Returns the name of the user for whom its runs are started."""
        return self.resumed_by or self.created_by

    @property
    def trigger_of_runs(self) -> str:
        return f"{ASSESSMENT}{self.pk}"


class AssessmentShare(Link):
    """A link to one assessment."""

    signer = signing.Signer(salt="assessments.share")
    related = ("assessment__target__environment",)

    assessment = models.ForeignKey(Assessment, models.CASCADE, related_name="shares")

    objects = VisibleManager()

    class Meta:
        ordering = ["-id"]

    def __str__(self) -> str:
        return f"{self.pk} to assessment {self.assessment_id}"

    def get_absolute_url(self) -> str:
        return reverse("assessments:shared", args=[self.token])


@per_reader(step=lambda attempt, key: veiled.redact_column(attempt.assessment, key))
class Attempt(models.Model):
    """A run of an assessment. A step whose run was deleted counts as not run."""

    assessment = models.ForeignKey(Assessment, models.CASCADE, related_name="attempts")
    run = models.OneToOneField("runs.Run", models.CASCADE, related_name="attempt")
    step = models.TextField(help_text="its key in the plan")
    read = models.BooleanField(default=False, help_text="whether the report has its result")

    objects = VisibleManager()

    class Meta:
        ordering = ["pk"]

    def __str__(self) -> str:
        return f"run {self.run_id} of assessment {self.assessment_id}"


@per_reader(key=veiled.redact_column, data=veiled.redact_finding)
class Finding(models.Model):
    """A weakness. Each assessment or failed run that shows it updates the same row.

    `target` is the service that was tested. Its team sees the finding.
    """

    class State(models.TextChoices):
        OPEN = "open", "Open"
        ACCEPTED = "accepted", "Accepted"
        CLOSED = "closed", "Closed"

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="findings")
    key = models.TextField()
    data = models.JSONField(help_text="engine.assessment.Finding, as it was last seen")
    involved = models.JSONField(default=list, help_text="see apps.runs.visibility.involved")
    service = models.ForeignKey(
        "targets.Target", models.SET_NULL, null=True, related_name="+", help_text="that must change"
    )
    dependency = models.ForeignKey("targets.Target", models.SET_NULL, null=True, related_name="+")
    fault = models.CharField(max_length=50, blank=True, help_text="the kind of fault that showed it")
    harm = models.PositiveSmallIntegerField(default=0)
    state = models.CharField(max_length=10, choices=State, default=State.OPEN, db_index=True)
    assessment = models.ForeignKey(
        Assessment, models.SET_NULL, null=True, related_name="findings", help_text="that saw it last"
    )
    run = models.ForeignKey("runs.Run", models.SET_NULL, null=True, related_name="findings")
    seen_at = models.DateTimeField(default=timezone.now)
    opened_in = models.ForeignKey(
        Assessment, models.SET_NULL, null=True, related_name="new_findings", help_text="for which it was new"
    )
    opened_at = models.DateTimeField(default=timezone.now)
    reason = models.TextField(blank=True, help_text="why it was accepted")
    accepted_by = models.CharField(max_length=150, blank=True)
    accepted_at = models.DateTimeField(null=True)
    closed_in = models.ForeignKey(Assessment, models.SET_NULL, null=True, related_name="closed_findings")
    closed_at = models.DateTimeField(null=True)
    closed_by = models.ForeignKey(
        "runs.Run", models.SET_NULL, null=True, related_name="+", help_text="the run that verified the fix"
    )
    experiment = models.ForeignKey(
        "experiments.Experiment",
        models.SET_NULL,
        null=True,
        related_name="findings",
        help_text="of `run`, unless that is a step of an assessment",
    )
    affected = models.ForeignKey(
        "targets.Target", models.SET_NULL, null=True, related_name="+", help_text="whose users noticed"
    )
    is_risk = models.BooleanField(default=False, db_default=False)
    is_withdrawn = models.BooleanField(
        default=False, db_default=False, help_text="closed without a fix, by a new analysis of its run"
    )
    assignee = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True, related_name="+")

    objects = VisibleManager()

    class Meta:
        ordering = ["-harm", "pk"]
        constraints = [models.UniqueConstraint(fields=["target", "key"], name="one_row_of_a_finding")]

    def __str__(self) -> str:
        return f"{self.pk}: {self.data['kind']} of {self.target}"

    def get_absolute_url(self) -> str:
        return reverse("assessments:finding", args=[self.pk])

    @property
    def shown(self) -> result.Finding:
        return result.Finding.from_dict(self.data)

    @property
    def where(self) -> str:
        """Returns `in cache`, or `from shop to cache` if the finding is about those calls."""
        found = self.shown
        is_call = {"service", "dependency"} <= {*rules.get_rule(found.kind).identity}
        if is_call and found.dependency not in ("", found.service):
            return f"from {found.service} to {found.dependency}"
        return f"in {found.service}"

    @property
    def shown_state(self) -> str:
        if self.state == self.State.CLOSED:
            return "Withdrawn" if self.is_withdrawn else "Fixed"
        return str(self.get_state_display())

    @property
    def resolution(self) -> result.Resolution | None:
        if self.state == self.State.OPEN:
            return None
        time = self.closed_at or self.accepted_at
        at = time.isoformat(timespec="seconds") if time else ""
        if self.state == self.State.ACCEPTED:
            return result.Resolution(result.ACCEPTED, at, self.accepted_by, self.reason)
        return result.Resolution(result.WITHDRAWN if self.is_withdrawn else result.FIXED, at)


class Source(models.Model):
    """What one experiment last showed of a finding. The finding stays open while an experiment still shows it.

    All assessments share one row. Times are those at which the runs began. `data` is never shown to a reader.
    """

    finding = models.ForeignKey(Finding, models.CASCADE, related_name="sources")
    experiment = models.ForeignKey("experiments.Experiment", models.SET_NULL, null=True, related_name="+")
    is_assessment = models.BooleanField(default=False)
    run = models.ForeignKey("runs.Run", models.SET_NULL, null=True, related_name="+")
    seen_at = models.DateTimeField()
    data = models.JSONField(help_text="engine.assessment.Finding")
    involved = models.JSONField(help_text="see apps.runs.visibility.involved")
    fault = models.CharField(max_length=50, blank=True)
    cleared_by = models.ForeignKey("runs.Run", models.SET_NULL, null=True, related_name="+")
    cleared_at = models.DateTimeField(null=True)
    trials = models.JSONField(null=True, help_text="its later runs, if the finding depends on timing")

    objects = VisibleManager()

    class Meta:
        ordering = ["-seen_at", "-pk"]

    def __str__(self) -> str:
        return f"finding {self.finding_id} in run {self.run_id}"


class Repeat(models.Model):
    """What a Verify fix waits for: a run that recreates the finding's situation, its approval, or an assessment."""

    finding = models.OneToOneField(Finding, models.CASCADE, primary_key=True, related_name="+")
    run = models.ForeignKey("runs.Run", models.CASCADE, null=True, related_name="+")
    approval = models.ForeignKey("runs.Approval", models.CASCADE, null=True, related_name="+")
    assessment = models.ForeignKey(Assessment, models.CASCADE, null=True, related_name="+")
    number = models.PositiveSmallIntegerField(default=1, help_text="of the run in this verification")
    versions = models.JSONField(
        default=list, db_default=[], help_text="the ids of the experiments' versions that the click covers"
    )

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"repeat {self.number} of finding {self.finding_id}"


class FindingEvent(models.Model):
    """One line in the history of a finding."""

    class Kind(models.TextChoices):
        NEW = "new", "New"
        FIXED = "fixed", "Fixed"
        BACK = "back", "Back again"
        WITHDRAWN = "withdrawn", "Withdrawn"
        ACCEPTED = "accepted", "Accepted"
        REOPENED = "reopened", "Reopened"
        ASSIGNED = "assigned", "Assigned"
        UNASSIGNED = "unassigned", "Unassigned"

    finding = models.ForeignKey(Finding, models.CASCADE, related_name="history")
    kind = models.CharField(max_length=12, choices=Kind)
    at = models.DateTimeField(default=timezone.now, db_index=True)
    by = models.CharField(max_length=150, blank=True)
    note = models.TextField(blank=True, help_text="the reason for accepting, or the assignee")
    run = models.ForeignKey("runs.Run", models.SET_NULL, null=True, related_name="finding_events")
    run_number = models.BigIntegerField(null=True, help_text="stays when the run is deleted")
    assessment = models.ForeignKey(Assessment, models.SET_NULL, null=True, related_name="+")

    objects = VisibleManager()

    class Meta:
        ordering = ["-at", "-pk"]

    def __str__(self) -> str:
        return f"finding {self.finding_id}: {self.kind}"


class UnreadRun(models.Model):
    """A run whose findings are not stored yet, such as one that failed before the upgrade."""

    run = models.OneToOneField("runs.Run", models.CASCADE, primary_key=True, related_name="+")

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"run {self.run_id}"
