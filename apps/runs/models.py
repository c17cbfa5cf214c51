from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from django.conf import settings
from django.db import DatabaseError, models, transaction
from django.db.models import Q
from django.urls import reverse
from django.utils import timezone
from django.utils.functional import cached_property

from apps.accounts.per_reader import per_reader
from apps.accounts.visibility import VisibleManager, everything, is_limited, once
from apps.experiments.models import FaultService
from apps.runs.access import fault_places
from apps.runs.access.alerts import HiddenAlerts
from apps.runs.visibility.involved import Involved, involved_in_run
from apps.runs.visibility.public import PublicVeil
from apps.runs.visibility.veil import Veil
from apps.targets import dashboard, hidden
from apps.targets.models import Target
from apps.targets.ownership import alert_filter
from engine import state as files
from engine.alerts import Labels, Subject
from engine.formats.json_object import Json
from engine.formats.text import recovery_time
from engine.records.events import StoredEvent

ASSESSMENT = "assessment "  # begins the trigger of its runs and approvals; its number follows
LIST_RUN = "tests "  # the same for a saved experiment that it runs. That run counts as an ordinary one.
SCHEDULE = "schedule "  # begins the trigger of what a schedule starts; its number follows
RUN_NOW = f"run now of {SCHEDULE}"  # the same for a user's own start, of which the schedule only notifies


def is_by_hand(trigger: str) -> bool:
    """Returns whether a user has just asked for the start, and so sees at once what it waits for."""
    return trigger == "hand" or trigger.startswith(RUN_NOW)


def assessment_of(trigger: str) -> int | None:
    return int(trigger.removeprefix(ASSESSMENT)) if trigger.startswith(ASSESSMENT) else None


def assessment_behind(trigger: str) -> int | None:
    """Returns the assessment that has started a run, as one of its steps or as a saved experiment of its list."""
    return int(trigger.removeprefix(LIST_RUN)) if trigger.startswith(LIST_RUN) else assessment_of(trigger)


def schedule_of(trigger: str) -> int | None:
    return int(trigger.removeprefix(SCHEDULE)) if trigger.startswith(SCHEDULE) else None


@dataclass(frozen=True)
class Origin:
    """Who requested and approved a run, and the number of the schedule that started it."""

    requested_by: str
    approved_by: str
    schedule: int | None


def service_keys(target_id: int, version_id: int) -> list[int]:
    """Returns the keys of a target, and of the other services on which this version of an experiment has faults."""
    others = FaultService._base_manager.filter(version=version_id)
    return [target_id, *others.values_list("target", flat=True)]


# An assessment has dozens of runs and shows them itself, so lists have only those that are active.
LISTED = ~Q(trigger__startswith=ASSESSMENT, state="done")


class Runs(VisibleManager):
    def listed(self) -> "models.QuerySet[Run]":
        rows: models.QuerySet[Run] = self.filter(LISTED)
        return rows

    def hitting(self, services: Collection[int | None]) -> "models.QuerySet[Run]":
        """The runs that have one of these services as their target, or a fault on it."""
        versions = FaultService._base_manager.filter(target__in=services).values("version")
        rows: models.QuerySet[Run] = self.filter(Q(target__in=services) | Q(version__in=versions))
        return rows


@per_reader(
    headline=lambda run, text: run.veil.headline(text),
    result=lambda run, result: run.veil.result(result),
    target_document=lambda run, document: run.veil.target(document),
)
class Run(models.Model):
    """One execution of one version of an experiment. Only `apps.runs.transitions` changes its state."""

    class State(models.TextChoices):
        QUEUED = "queued"
        RUNNING = "running"
        DONE = "done"

    ACTIVE = (State.QUEUED, State.RUNNING)  # the index finds these, but not "all that are not done"

    version = models.ForeignKey("experiments.ExperimentVersion", models.PROTECT, related_name="runs")
    target = models.ForeignKey("targets.Target", models.PROTECT, related_name="runs")
    target_document = models.JSONField(help_text="the target as it was when the run was asked for")
    state = models.CharField(max_length=10, choices=State, default=State.QUEUED, db_index=True)
    phase = models.CharField(max_length=20, blank=True)
    verdict = models.CharField(max_length=10, blank=True)
    impact = models.CharField(max_length=10, null=True, help_text="on users; null until computed")
    impact_basis = models.CharField(max_length=20, blank=True, default="", db_default="")
    ending = models.CharField(max_length=10, blank=True)
    headline = models.TextField(blank=True)
    stop_reason = models.TextField(blank=True)
    stop_ending = models.CharField(max_length=10, blank=True, db_default="", help_text="aborted or halted")
    requested_by = models.CharField(max_length=150, blank=True)
    operator = models.CharField(
        max_length=150,
        blank=True,
        default="",
        db_default="",
        help_text="the user whose role it needs; empty for a command",
    )
    approved_as = models.CharField(
        max_length=120, blank=True, default="", db_default="", help_text="see approvals.scope"
    )
    approved_by = models.CharField(
        max_length=150, blank=True, default="", db_default="", help_text="the run, or its assessment"
    )
    trigger = models.CharField(max_length=100, default="hand")
    assessment_schedule = models.BigIntegerField(null=True, help_text="that started its assessment")
    created_at = models.DateTimeField(default=timezone.now)
    enqueued_at = models.DateTimeField(null=True)
    started_at = models.DateTimeField(null=True)
    finished_at = models.DateTimeField(null=True)
    heartbeat_at = models.DateTimeField(null=True)
    worker = models.CharField(max_length=200, blank=True, help_text="who holds the run, and by which claim")
    site = models.CharField(max_length=20, blank=True, db_default="", help_text="where its files are")
    result = models.JSONField(null=True)
    involved = models.JSONField(
        null=True, help_text="see apps.runs.visibility.involved; null where not yet known"
    )
    archived = models.BooleanField(default=False, help_text="hidden from lists; its report stays")
    target_version = models.CharField(
        max_length=100, blank=True, help_text="of the target, as whoever asked for the run named it"
    )
    annotate_at = models.DateTimeField(null=True, help_text="when its faults are sent to Grafana")
    look_again_at = models.DateTimeField(null=True, help_text="for its missing test IDs")
    annotated = models.PositiveSmallIntegerField(default=0, db_default=0, help_text="faults that Grafana has")
    traced = models.BooleanField(default=False, db_default=False, help_text="its trace was accepted")

    objects = Runs()
    is_public = False  # set on the instance that a shared link shows

    class Meta:
        ordering = ["-id"]
        constraints = [
            models.UniqueConstraint(
                fields=["target"], condition=Q(state="running"), name="one_hurt_at_a_time"
            ),
        ]
        indexes = [
            models.Index(fields=["verdict", "id"], name="runs_by_verdict"),
            models.Index(fields=["created_at", "id"], name="runs_by_time"),
            models.Index(fields=["requested_by", "id"], name="runs_by_person"),
            models.Index(fields=["annotate_at"], condition=~Q(annotate_at=None), name="runs_to_annotate"),
            models.Index(fields=["look_again_at"], condition=~Q(look_again_at=None), name="runs_to_look_at"),
            models.Index(fields=["id"], condition=Q(impact=None), name="runs_without_impact"),
        ]

    def __str__(self) -> str:
        return f"run {self.pk} of {self.name}"

    def get_absolute_url(self) -> str:
        return reverse("runs:detail", args=[self.pk])

    @property
    def name(self) -> str:
        return str(self.version.document.get("name") or self.version.experiment.name)

    @property
    def directory(self) -> Path:
        return Path(settings.CHAOSBOARD_STATE) / "runs" / str(self.pk)

    @property
    def service_keys(self) -> list[int]:
        """Of its target, and of the other services that get a fault."""
        return service_keys(self.target_id, self.version_id)

    @property
    def channel(self) -> str:
        return f"run.{self.pk}"

    @property
    def done(self) -> bool:
        return self.state == self.State.DONE

    @property
    def assessment_id(self) -> int | None:
        """Of the assessment that started it."""
        return assessment_of(self.trigger)

    @cached_property
    def planned_at(self) -> datetime | None:
        """The time for which a schedule had planned it."""
        if not self.is_scheduled:
            return None
        return self.slots.values_list("fire_time", flat=True).first()

    @property
    def origin(self) -> Origin:
        """It needs no query, and outlives the users, the approval, the schedule and the assessment."""
        schedule = self.assessment_schedule or schedule_of(self.trigger)
        return Origin(self.requested_by, self.approved_by, schedule)

    @property
    def is_scheduled(self) -> bool:
        """Whether a schedule has started it, also through an assessment that no user had resumed."""
        return self.origin.schedule is not None

    @property
    def shown_trigger(self) -> str:
        return self.trigger.replace(LIST_RUN, ASSESSMENT, 1)

    @property
    def dashboard(self) -> str:
        """The address of the team's own dashboard at the time of the run; "" where there is none."""
        end = self.finished_at or timezone.now()
        return dashboard.link(self.target, self.started_at, end) if self.started_at else ""

    @property
    def veil(self) -> Veil:
        """Hides from the present reader the services of other teams."""
        if not is_limited() or self.state == self.State.QUEUED:
            return Veil()
        return once((Veil, self.is_public, self.pk), self._new_veil)

    def _new_veil(self) -> Veil:
        veil = (PublicVeil if self.is_public else Veil)(self.involved_services())
        veil.alerts = HiddenAlerts(self._alerts, self._permits_alert)
        return veil

    def _alerts(self) -> list[Json]:
        """Those that may have to be hidden. An active run has them only in its events."""
        if not (self.is_public or hidden.known().hidden):
            return []
        with everything():
            judged = Run.objects.filter(pk=self.pk).values_list("result__alerting__alerts", flat=True).first()
            noted = self.events.filter(kind="note").values_list("data__alerting", flat=True)
            return [*(judged or ()), *filter(None, noted)]

    def _permits_alert(self, labels: Labels) -> bool:
        """A shared link gets only the alerts about the services of the run."""
        if self.is_public:
            with everything():
                own = [
                    Subject.from_service(self.target_document),
                    *(Subject.from_name(s["name"]) for s in self.involved_services()),
                ]
            if not any(subject.is_named_in(labels) for subject in own):
                return False
        return once(
            (alert_filter, self.target.team_id, self.target.environment_id), lambda: alert_filter(self.target)
        )(labels)

    def of_fault(self, text: str) -> str:
        """A sentence about one of its faults, as the present reader may see it."""
        return self.veil.fault(text) if self.involved else text

    def place_of(self, service: Target | None) -> fault_places.Place:
        """Of a fault on that service; None is the target."""
        if service is None:
            return fault_places.Place(self.target.name, self.of_fault)
        return fault_places.visible_place(service, self.involved or [])

    @everything()
    def involved_services(self) -> list[Involved]:
        """Returns the services that the run involves. For a run of an earlier release, it finds and stores them."""
        if self.involved is None:
            summary = self.events.filter(kind="run").values_list("data", flat=True).first()
            self.involved = involved_in_run(self.target_document, summary or {}, self.directory)
            with suppress(DatabaseError), transaction.atomic():  # else it is found again the next time
                Run.objects.filter(pk=self.pk, state=self.State.DONE).update(involved=self.involved)
        return self.involved

    def shown_events(self, limit: int | None = None, **conditions: object) -> list[StoredEvent]:
        """Its events in order, as the present reader may see them."""
        events = list(
            self.events.filter(**conditions).order_by("n").values("n", "at", "kind", "data")[:limit]
        )
        if events and is_limited() and not self.done:  # it may have begun since its row was read
            self.refresh_from_db(fields=["involved"])
            return self._new_veil().events(events)
        return self.veil.events(events)


class Approval(models.Model):
    """A run that waits for a person's word, because its environment asks for one."""

    class State(models.TextChoices):
        ASKED = "asked", "Waiting"
        GIVEN = "given", "Approved"
        REFUSED = "refused", "Refused"

    version = models.ForeignKey("experiments.ExperimentVersion", models.CASCADE, related_name="approvals")
    requested_by = models.CharField(max_length=150, blank=True)
    operator = models.CharField(
        max_length=150, blank=True, default="", db_default="", help_text="as that of a run"
    )
    scope = models.CharField(
        max_length=120, blank=True, default="", db_default="", help_text="see approvals.scope"
    )
    trigger = models.CharField(max_length=100)
    target_version = models.CharField(max_length=100, blank=True)
    created_at = models.DateTimeField(default=timezone.now)
    ends_at = models.DateTimeField()
    state = models.CharField(max_length=10, choices=State, default=State.ASKED)
    decided_by = models.CharField(max_length=150, blank=True)
    decided_at = models.DateTimeField(null=True)
    run = models.ForeignKey(Run, models.SET_NULL, null=True, related_name="approvals")

    objects = VisibleManager()

    class Meta:
        ordering = ["-pk"]

    def __str__(self) -> str:
        return f"{self.pk}: {self.version}"

    def get_absolute_url(self) -> str:
        return reverse("runs:approval", args=[self.pk])

    @property
    def assessment_id(self) -> int | None:
        """Of the assessment whose whole plan it is for."""
        return assessment_of(self.trigger)

    @property
    def environment(self) -> Any:
        return self.version.experiment.target.environment

    @property
    def waiting(self) -> bool:
        return self.state == self.State.ASKED and self.ends_at > timezone.now()

    @property
    def shown_state(self) -> str:
        expired = self.state == self.State.ASKED and not self.waiting
        return "Expired" if expired else str(self.get_state_display())


@per_reader(data=lambda event, data: event.run.veil.event(event.kind, data))
class Event(models.Model):
    """An event of the engine, numbered from 1 without gaps; `at` is in seconds since the baseline began."""

    run = models.ForeignKey(Run, models.CASCADE, related_name="events")
    n = models.PositiveIntegerField()
    at = models.FloatField()
    kind = models.CharField(max_length=20)
    data = models.JSONField()

    objects = VisibleManager()

    class Meta:
        ordering = ["run", "n"]
        constraints = [models.UniqueConstraint(fields=["run", "n"], name="event_number")]

    def __str__(self) -> str:
        return f"{self.n} {self.kind}"

    def to_dict(self) -> StoredEvent:
        return {"n": self.n, "at": self.at, "kind": self.kind, "data": self.data}


class Intervention(models.Model):
    """What a person asked of a run while it went on; the run's recorder passes it to the engine, once."""

    run = models.ForeignKey(Run, models.CASCADE, related_name="interventions")
    by = models.CharField(max_length=150)
    kind = models.CharField(max_length=20)
    data = models.JSONField()
    created_at = models.DateTimeField(default=timezone.now)
    taken_at = models.DateTimeField(null=True)

    objects = VisibleManager()

    class Meta:
        db_table = "runs_order"
        ordering = ["id"]
        indexes = [models.Index(fields=["run"], condition=Q(taken_at=None), name="orders_to_take")]

    def __str__(self) -> str:
        return f"{self.kind} by {self.by}"


@per_reader(
    line=lambda row, text: row.place.sentence(text),
    text=lambda row, text: row.place.sentence(text),
    node=lambda row, name: row.place.node(name),
)
class Injection(models.Model):
    """The copy of one undo record: one fault on one node, from before its injection until it is clean."""

    UNFINISHED = ("injecting", "active", "healing", "unverified", "stuck")

    run = models.ForeignKey(Run, models.CASCADE, related_name="injections")
    step = models.CharField(max_length=20)
    service = models.ForeignKey(
        "targets.Target", models.SET_NULL, null=True, related_name="+", help_text="null for the run's target"
    )
    node = models.CharField(max_length=200)
    record_id = models.CharField(max_length=64, blank=True)
    line = models.TextField()
    state = models.CharField(max_length=12, db_index=True)
    text = models.TextField(blank=True)
    expires_at = models.DateTimeField(null=True)

    objects = VisibleManager()

    class Meta:
        constraints = [models.UniqueConstraint(fields=["run", "step", "node"], name="one_mirror_of_a_record")]

    def __str__(self) -> str:
        return f"{self.line}: {self.state}"

    @property
    def place(self) -> fault_places.Place:
        return self.run.place_of(self.service)


class Halt(models.Model):
    """A halt of everything, for all sites; the file `halt` in each state directory is what stops the runs."""

    at = models.DateTimeField(default=timezone.now)
    by = models.CharField(max_length=150)
    reason = models.TextField()
    site = models.CharField(max_length=20, blank=True, db_default="", help_text="that stored this row")
    lifted_at = models.DateTimeField(null=True)
    lifted_by = models.CharField(max_length=150, blank=True)

    class Meta:
        ordering = ["-at"]
        constraints = [
            models.UniqueConstraint(fields=["at"], condition=~Q(site=""), name="one_row_of_a_halt")
        ]

    def __str__(self) -> str:
        return str(files.Halt(self.at.isoformat(), self.by, self.reason))


class Label(models.Model):
    """A word by which runs are found: a tag that a person gave, or the kind of a planned fault."""

    class Sort(models.TextChoices):
        TAG = "tag"
        FAULT = "fault"

    run = models.ForeignKey(Run, models.CASCADE, related_name="labels")
    sort = models.CharField(max_length=5, choices=Sort)
    name = models.CharField(max_length=50)

    objects = VisibleManager()

    class Meta:
        ordering = ["name"]
        constraints = [models.UniqueConstraint(fields=["sort", "name", "run"], name="one_label_of_a_name")]

    def __str__(self) -> str:
        return self.name


class Figures(models.Model):
    """The figures of a run that is over, in a narrow row, since trends read thousands; times in seconds."""

    run = models.OneToOneField(Run, models.CASCADE, primary_key=True, related_name="figures")
    experiment = models.ForeignKey("experiments.Experiment", models.CASCADE, related_name="+")
    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="+")
    at = models.DateTimeField(help_text="when the run began")
    version = models.PositiveIntegerField(help_text="of the experiment")
    target_version = models.CharField(max_length=100, blank=True)
    target_print = models.CharField(max_length=12, help_text="changes when the registered target does")
    verdict = models.CharField(max_length=10)
    ending = models.CharField(max_length=10)
    detect = models.FloatField(null=True)
    recover = models.FloatField(null=True, help_text="from injected")
    recover_healed = models.FloatField(null=True)
    uncertainty = models.FloatField(null=True)
    broken = models.BooleanField(default=False, help_text="whether a reading was out of tolerance")
    availability = models.FloatField(null=True)
    readings = models.PositiveIntegerField(default=0, help_text="that the availability is a share of")
    lost_writes = models.PositiveIntegerField(null=True, help_text="null where the run did not count them")
    evidence = models.JSONField(null=True, help_text="what the run says for the score of its service")
    shared = models.BooleanField(
        default=False,
        db_default=False,
        help_text="whether its outcomes count for scores, in place of this row",
    )
    is_scheduled = models.BooleanField(default=False, db_default=False)
    comparison = models.JSONField(null=True, help_text="with earlier runs; null until computed")
    certainty = models.JSONField(null=True, help_text="see apps.runs.scoring.certainty; null until computed")

    objects = VisibleManager()

    class Meta:
        indexes = [
            models.Index(fields=["experiment", "run", "verdict", "at"], name="figures_of_experiment"),
            models.Index(fields=["target", "run"], name="figures_of_target"),
            models.Index(fields=["at"], name="figures_by_time"),
            models.Index(  # has all that the Overview sums up
                fields=["target", "at", "verdict", "recover", "broken", "availability", "is_scheduled"],
                name="figures_of_period",
            ),
            models.Index(fields=["run"], condition=Q(comparison__isnull=True), name="figures_to_compare"),
        ]

    def __str__(self) -> str:
        return f"figures of run {self.run_id}"

    @property
    def recovery_in_words(self) -> str:
        measured, has_lost = self.availability is not None, bool(self.lost_writes)
        return recovery_time(self.recover, broken=self.broken, measured=measured, has_wrong_data=has_lost)


class Outcome(models.Model):
    """What a run with several services says for the score of one of them: see `apps.runs.scoring.outcomes`."""

    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="+")
    run = models.ForeignKey(Run, models.CASCADE, related_name="outcomes")
    at = models.DateTimeField(help_text="when the run began")
    verdict = models.CharField(max_length=10, help_text="held or violated")
    recover = models.FloatField(null=True, help_text="seconds, from injected")
    evidence = models.JSONField()
    assessed = models.CharField(
        max_length=50,
        blank=True,
        help_text="the kind of fault, where it sums up all such faults of an assessment",
    )

    objects = VisibleManager()

    def __str__(self) -> str:
        return f"run {self.run_id} for service {self.target_id}: {self.verdict}"


@per_reader(
    headline=lambda earlier, text: earlier.run.veil.headline(text),
    result=lambda earlier, result: earlier.run.veil.result(result),
)
class Judgement(models.Model):
    """An earlier result of a run that was judged again."""

    run = models.ForeignKey(Run, models.CASCADE, related_name="judgements")
    at = models.DateTimeField(default=timezone.now, help_text="when it was replaced")
    by = models.CharField(max_length=150)
    verdict = models.CharField(max_length=10)
    headline = models.TextField(blank=True)
    result = models.JSONField(null=True)

    objects = VisibleManager()

    class Meta:
        ordering = ["-pk"]

    def __str__(self) -> str:
        return f"run {self.run_id} was {self.verdict} until {self.at:%Y-%m-%d %H:%M}"


class Retention(models.Model):
    """Which runs are kept, in a single row; without it, all are."""

    keep_last = models.PositiveIntegerField(null=True, blank=True, help_text="of each experiment")
    keep_days = models.PositiveIntegerField(null=True, blank=True)
    keep_tagged = models.BooleanField(default=True)
    keep_violated = models.BooleanField(default=True)
    changed_by = models.CharField(max_length=150, blank=True)
    changed_at = models.DateTimeField(auto_now=True)
    swept_at = models.DateTimeField(null=True)
    swept = models.PositiveIntegerField(default=0, help_text="runs that the last sweep deleted")

    def __str__(self) -> str:
        return f"keep {self.keep_last or 'all'} of each experiment, {self.keep_days or 'all'} days"
