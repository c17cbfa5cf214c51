"""An application's list, its tests and their results."""

from dataclasses import replace

from django.db import models
from django.db.models import Q
from django.urls import reverse

from apps.accounts.visibility import VisibleManager
from apps.targets import hidden
from apps.targets.models import Target
from engine.assessment import Options
from engine.assessment.lists import selection
from engine.assessment.lists.file import SETTINGS as SETTINGS
from engine.assessment.plan_parts import DEFECTS


class ListOfTests(models.Model):
    """The list of the application that users enter at `entry`. It stays there when the map changes."""

    entry = models.OneToOneField("targets.Target", models.CASCADE, related_name="test_list")
    settings = models.JSONField(default=dict, help_text="some of engine.assessment.Options")
    planned_for = models.CharField(
        max_length=16, blank=True, help_text="the checksum of the map for which its proposals were made"
    )
    warnings = models.JSONField(
        default=list,
        db_default=models.Value([], models.JSONField()),
        help_text="of that plan, about zones and hosts, as the application's team may read them",
    )

    objects = VisibleManager()

    def __str__(self) -> str:
        return str(self.entry)

    def get_absolute_url(self) -> str:
        return reverse("applications:detail", args=[self.entry_id])

    @property
    def options(self) -> Options:
        return replace(Options(fail_on=DEFECTS), **self.settings)

    @property
    def is_scheduled(self) -> bool:
        return hasattr(self, "schedule")


class ListedTests(VisibleManager):
    def existing(self) -> "models.QuerySet[ListedTest]":
        """Returns the tests whose services still exist, and whose experiment is not archived."""
        of_questions = Q(service__isnull=False, dependency__isnull=False)
        rows: models.QuerySet[ListedTest] = self.filter(of_questions | Q(experiment__archived=False))
        return rows.select_related("service", "dependency", "experiment__target")

    def listed(self) -> "models.QuerySet[ListedTest]":
        return self.existing().filter(state=ListedTest.State.LISTED)


class ListedTest(models.Model):
    """One failure of one application: a question about `dependency`, or else a saved `experiment`.

    Its texts are stored as the team of the application may read them.
    """

    class State(models.TextChoices):
        PROPOSED = "proposed"
        LISTED = "listed"
        REMOVED = "removed"  # or a proposal that a user has declined

    test_list = models.ForeignKey(ListOfTests, models.CASCADE, related_name="tests")
    state = models.CharField(max_length=10, choices=State, default=State.PROPOSED)
    added_at = models.DateTimeField(null=True, help_text="when it was first put on the list")
    removed_at = models.DateTimeField(null=True)
    # The test and its results outlast a deleted experiment, since they belong to the periods before.
    experiment = models.ForeignKey(
        "experiments.Experiment", models.DO_NOTHING, null=True, related_name="tests", db_constraint=False
    )

    question = models.CharField(max_length=100, blank=True)
    service = models.ForeignKey(
        "targets.Target",
        models.SET_NULL,
        null=True,
        related_name="+",
        help_text="the caller, or `dependency`",
    )
    dependency = models.ForeignKey("targets.Target", models.SET_NULL, null=True, related_name="+")
    pattern = models.CharField(max_length=200, blank=True, help_text="its title, without the names")
    agreed = models.JSONField(default=list, help_text="see apps.assessments.agreed_kills")
    needed = models.JSONField(default=list, help_text="the same, for what the latest plan would do")
    warning = models.TextField(blank=True, help_text="what it kills, stops, restarts or changes")
    problem = models.TextField(blank=True, help_text="why the latest plan can't run it")
    duration = models.FloatField(default=0.0, help_text="seconds that it usually takes")

    objects = ListedTests()

    class Meta:
        ordering = ["pk"]
        constraints = [
            models.UniqueConstraint(
                fields=["test_list", "service", "dependency", "question"], name="one_test_of_a_question"
            ),
            models.UniqueConstraint(fields=["test_list", "experiment"], name="one_test_of_an_experiment"),
        ]

    def __str__(self) -> str:
        return self.title

    @property
    def title(self) -> str:
        if self.experiment:
            return (
                f"An experiment of {shown_name(self.subject)}"
                if self.is_foreign
                else str(self.experiment.name)
            )
        return selection.title_of(self.pattern, shown_name(self.service), shown_name(self.dependency))

    @property
    def description(self) -> str:
        """Returns what the test's fault does, or "" for an experiment, which has its own page."""
        return "" if self.experiment_id else selection.description_of(self.question)

    @property
    def is_foreign(self) -> bool:
        """Returns whether the test is an experiment that the reader may not see."""
        return self.experiment is not None and self.experiment.target_id not in hidden.known().seen

    @property
    def subject(self) -> Target | None:
        """Returns the service that fails in this test."""
        subject: Target | None = self.experiment.target if self.experiment else self.dependency
        return subject

    @property
    def needs_consent(self) -> bool:
        """Whether the test would now kill, stop or change more than the user agreed to when adding it."""
        return self.state == self.State.LISTED and not set(self.needed) <= set(self.agreed)


def shown_name(service: Target | None) -> str:
    """Returns the service's name, or a neutral one if the reader may not see it."""
    if service is None:
        return "a deleted service"
    return str(service.name) if service.pk in hidden.known().seen else hidden.neutral(service.pk)


class ListedResult(models.Model):
    """The result of a test in one run. It stays when data retention deletes the run. Times are in seconds."""

    test = models.ForeignKey(ListedTest, models.CASCADE, related_name="results")
    run = models.ForeignKey("runs.Run", models.SET_NULL, null=True, related_name="+")
    assessment = models.ForeignKey(
        "assessments.Assessment", models.SET_NULL, null=True, related_name="+", help_text="for a question"
    )
    at = models.DateTimeField(help_text="when the run began")
    verdict = models.CharField(max_length=10)
    text = models.TextField(
        blank=True, help_text="what a question showed, or why the run of an experiment did not pass"
    )
    recovery_time = models.FloatField(null=True, help_text="0 without an outage; null if unknown")
    has_recovered = models.BooleanField(default=True)
    lost = models.PositiveIntegerField(null=True, help_text="null if the writes were not checked")
    lost_for = models.FloatField(
        null=True, help_text="from the first lost write to the last; 0 without a loss; null if unknown"
    )
    needed_rollback = models.BooleanField(
        default=False, db_default=False, help_text="whether the outage lasted until the rollback"
    )
    written = models.PositiveIntegerField(default=0)
    version = models.CharField(max_length=100, blank=True, help_text="of the application, if it was named")
    basis = models.JSONField(help_text="see apps.assessments.lists.basis")
    run_number = models.BigIntegerField(null=True, help_text="stays when the run is deleted")
    is_scheduled = models.BooleanField(default=False, db_default=False)
    is_repeat = models.BooleanField(
        default=False, db_default=False, help_text="whether the same Verify fix has made an earlier run"
    )
    tests_alerts = models.BooleanField(
        default=False, db_default=False, help_text="whether it kept a service down until an alert came"
    )
    details = models.JSONField(null=True, help_text="see apps.assessments.lists.run_details")

    objects = VisibleManager()

    class Meta:
        ordering = ["-at", "-pk"]
        indexes = [
            models.Index(  # has all that the Overview sums up
                fields=["test", "at", "verdict", "version", "is_repeat", "is_scheduled", "tests_alerts",
                        "recovery_time", "has_recovered", "needed_rollback", "assessment"],
                name="results_in_period",
            ),
            models.Index(fields=["run"], condition=Q(details__isnull=True), name="results_without_details"),
        ]  # fmt: skip

    def __str__(self) -> str:
        return f"test {self.test_id} in run {self.run_id}: {self.verdict}"


class VersionOfList(models.Model):
    """What a list and its application were from `since` until the next version. See `history`."""

    test_list = models.ForeignKey(ListOfTests, models.CASCADE, related_name="versions", db_index=False)
    since = models.DateTimeField()
    application = models.TextField(help_text="its name")
    environment = models.TextField()
    objectives = models.JSONField(help_text="engine.experiment.objectives.Objectives")
    services = models.JSONField(help_text="the key and the name of each")
    tests = models.JSONField(help_text="the key, the title and the basis of each listed one")

    objects = VisibleManager()

    class Meta:
        indexes = [models.Index(fields=["test_list", "since"], name="versions_of_list")]

    def __str__(self) -> str:
        return f"list {self.test_list_id} since {self.since:%Y-%m-%d %H:%M:%S}"

    def equals(self, other: "VersionOfList | None") -> bool:
        compared = ("application", "environment", "objectives", "services", "tests")
        return other is not None and all(getattr(self, name) == getattr(other, name) for name in compared)
