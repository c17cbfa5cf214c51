"""Schedules, and one row for each slot, so that no slot can start twice."""

from django.db import models
from django.utils.functional import cached_property
from django.utils.timezone import now

from apps.accounts.visibility import VisibleManager
from apps.assessments.lists.models import ListedTest
from apps.hours.cron import Delay
from apps.notifications.event_kinds import When
from apps.targets.documents import deleted


def with_has_tests(schedules: "models.QuerySet[Schedule]") -> "models.QuerySet[Schedule]":
    """Reads `has_tests` together with the schedules."""
    listed = ListedTest.objects.listed().filter(test_list=models.OuterRef("test_list"))
    return schedules.annotate(has_tests=models.Exists(listed))


class Schedule(models.Model):
    class CatchUp(models.TextChoices):
        SKIP = "skip", "Skip"
        NEWEST = "newest", "Run the latest once"

    class Busy(models.TextChoices):
        SKIP = "skip", "Skip"
        QUEUE = "queue", "Wait for it"
        REPLACE = "replace", "Abort it, if it is scheduled"

    experiment = models.ForeignKey("experiments.Experiment", models.PROTECT, related_name="schedules")
    cron = models.CharField(max_length=100)
    timezone = models.CharField("time zone", max_length=64, default="UTC")
    enabled = models.BooleanField(default=True)
    catch_up = models.CharField("after an absence", max_length=10, choices=CatchUp, default=CatchUp.SKIP)
    window = models.CharField(
        max_length=100,
        blank=True,
        default="",
        db_default="",
        help_text="days and hours in which runs may start",
    )
    delay = models.FloatField(default=0.0, db_default=0.0, help_text="seconds within which a run starts")
    busy = models.CharField(
        "while another run is active",
        max_length=10,
        choices=Busy,
        default=Busy.QUEUE,
        db_default="skip",
        help_text="on the same service",
    )
    assesses = models.JSONField(
        null=True,
        help_text="engine.assessment.Options, where it starts an assessment of the experiment's service",
    )
    test_list = models.OneToOneField(
        "assessments.ListOfTests",
        models.PROTECT,
        null=True,
        editable=False,
        related_name="schedule",
        help_text="where it runs all tests of an application",
    )
    agreed = models.JSONField(
        "allowed kills and restarts",
        null=True,
        editable=False,
        help_text="see apps.assessments.agreed_kills; null where it was saved before these were stored",
    )
    duration = models.FloatField(
        null=True, editable=False, help_text="seconds that such an assessment usually takes"
    )
    notify = models.ManyToManyField("notifications.Route", blank=True, related_name="schedules")
    notify_when = models.CharField(max_length=10, choices=When, default=When.FAILURE, db_default="failure")
    since = models.DateTimeField(default=now, help_text="Fire times before this are not its own.")
    next_at = models.DateTimeField(null=True, editable=False, help_text="the next fire time")
    planned_at = models.DateTimeField(null=True, editable=False, help_text="when that was worked out")
    created_by = models.CharField("responsible user", max_length=150, blank=True)
    has_account = models.BooleanField(
        default=False, db_default=False, editable=False, help_text="whether that name was an account's"
    )
    stop_reason = models.TextField(
        blank=True, default="", db_default="", editable=False, help_text="why chaosboard has turned it off"
    )
    created_at = models.DateTimeField(auto_now_add=True)

    objects = VisibleManager()

    class Meta:
        ordering = ["experiment__name", "pk"]

    def __str__(self) -> str:
        return f"{self.experiment}: {self.cron} ({self.timezone})"

    @property
    def is_assessment(self) -> bool:
        """Whether it starts an assessment, whose plan may be a list. Its experiment then only stands for that."""
        return bool(self.assesses or self.test_list_id)

    @cached_property
    def has_tests(self) -> bool:
        return bool(ListedTest.objects.listed().filter(test_list=self.test_list_id).exists())

    @property
    def problem(self) -> str:
        """Why its runs can't start, or ""."""
        if self.test_list_id:
            return "" if self.has_tests else "The list has no tests. Add one on the application's page."
        if self.assesses is None:
            return str(self.experiment.problem)
        return next(filter(None, map(deleted.find_problem, self.assesses.get("only", ()))), "")

    @property
    def random_delay(self) -> Delay:
        return Delay(self.delay, str(self.pk))


class FreezeCalendar(models.Model):
    """An iCalendar address whose events are freeze periods."""

    name = models.CharField(max_length=100)
    url = models.TextField(help_text="sealed: who knows it can read the calendar")
    timezone = models.CharField("time zone", max_length=64, help_text="For all-day events.")
    environment = models.ForeignKey(
        "targets.Environment", models.CASCADE, null=True, blank=True, related_name="+"
    )
    read_at = models.DateTimeField(null=True, editable=False)
    due_at = models.DateTimeField(default=now, editable=False, help_text="when it is read again")
    problem = models.CharField(max_length=300, blank=True, editable=False, help_text="of the last reading")
    left_out = models.TextField(
        blank=True,
        default="",
        db_default="",
        editable=False,
        help_text="events of the last reading, in words",
    )
    created_by = models.CharField(max_length=150, blank=True)

    class Meta:
        ordering = ["name", "pk"]

    def __str__(self) -> str:
        return self.name


class Freeze(models.Model):
    """A period in which no scheduled run starts."""

    calendar = models.ForeignKey(
        FreezeCalendar, models.CASCADE, null=True, editable=False, related_name="freezes"
    )

    name = models.CharField(max_length=100)
    starts_at = models.DateTimeField("from")
    ends_at = models.DateTimeField("until")
    environment = models.ForeignKey(
        "targets.Environment", models.CASCADE, null=True, blank=True, related_name="+"
    )
    created_by = models.CharField(max_length=150, blank=True)

    class Meta:
        ordering = ["starts_at"]

    def __str__(self) -> str:
        return self.name


class Slot(models.Model):
    class State(models.TextChoices):
        DUE = "due"
        STARTED = "started"
        MISSED = "missed"
        SKIPPED = "skipped"
        REFUSED = "refused"

    schedule = models.ForeignKey(Schedule, models.CASCADE, related_name="slots")
    fire_time = models.DateTimeField()
    state = models.CharField(max_length=10, choices=State, default=State.DUE)
    run = models.ForeignKey("runs.Run", models.SET_NULL, null=True, blank=True, related_name="slots")
    reason = models.TextField(blank=True)
    approval = models.ForeignKey(
        "runs.Approval", models.SET_NULL, null=True, related_name="slots", help_text="that its run waits for"
    )
    assessment = models.ForeignKey("assessments.Assessment", models.SET_NULL, null=True, related_name="+")
    waiting_since = models.DateTimeField(
        null=True, db_index=True, help_text="while its assessment waits for other work on the application"
    )

    objects = VisibleManager()

    class Meta:
        ordering = ["-fire_time"]
        constraints = [models.UniqueConstraint(fields=["schedule", "fire_time"], name="a_slot_starts_once")]
        indexes = [models.Index(fields=["fire_time"], name="slots_by_time")]

    def __str__(self) -> str:
        return f"{self.schedule_id} at {self.fire_time:%Y-%m-%d %H:%M:%S}: {self.state}"


class KeptSkip(models.Model):
    """A run that did not start, of a schedule that was deleted since. Recovery reports still list it."""

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="+")
    experiment = models.BigIntegerField(null=True, help_text="its key; null for an assessment of the target")
    fire_time = models.DateTimeField()
    reason = models.TextField(blank=True)

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"{self.target_id} at {self.fire_time:%Y-%m-%d %H:%M:%S}"
