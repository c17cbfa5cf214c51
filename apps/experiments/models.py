"""Experiments and their versions. Each run refers to the version that it was started with."""

from collections.abc import Iterable
from typing import Any

from django.apps import apps
from django.conf import settings
from django.db import models
from django.urls import reverse
from django.utils.functional import cached_property

from apps.accounts.per_reader import per_reader
from apps.accounts.visibility import VisibleManager, everything, is_limited, team_of_new_rows
from apps.targets.documents import lost_places, veiled_documents
from apps.targets.documents import references as named
from apps.targets.models import Target, qualified_names
from engine import experiment as engine_experiment
from engine.experiment import losses
from engine.formats.json_object import Json

ASSESSED = "assessment/"  # begins the origin of the archived experiments that assessments make for their runs
WHOLE_PLAN = (
    f"{ASSESSED}plan"  # the origin of the one that stands for an assessment in approvals and schedules
)
WHOLE_LIST = f"{ASSESSED}list"  # the same for an application's list of tests
LISTED = ~models.Q(archived=True, origin__startswith=ASSESSED)


class Experiments(VisibleManager):
    def listed(self) -> "models.QuerySet[Experiment]":
        """Without those of assessments. One that a person restores is an experiment like any other."""
        rows: models.QuerySet[Experiment] = self.filter(LISTED)
        return rows


class Experiment(models.Model):
    ENVIRONMENT = "target__environment__name"  # for `apps.targets.names`

    name = models.CharField(max_length=200)  # `services` keeps it unique within the environment
    target = models.ForeignKey("targets.Target", models.PROTECT, related_name="experiments")
    archived = models.BooleanField(default=False)
    origin = models.CharField(
        max_length=150,
        blank=True,
        default="",
        db_default="",
        help_text="the service and the template that it was made from: `12/leader-fails`",
    )
    problem = models.TextField(
        blank=True, default="", db_default="", editable=False, help_text="why it can't run; see `validity`"
    )
    checked_at = models.DateTimeField(null=True, editable=False, help_text="when `problem` was determined")
    created_by = models.CharField(max_length=150, blank=True)
    created_at = models.DateTimeField(auto_now_add=True)
    updated_at = models.DateTimeField(auto_now=True)

    objects = Experiments()

    class Meta:
        ordering = ["name", "pk"]
        constraints = [models.UniqueConstraint(fields=["name", "target"], name="experiment_name_of_service")]

    def __str__(self) -> str:
        return self.name

    def get_absolute_url(self) -> str:
        if self.archived and self.origin == WHOLE_PLAN:
            return reverse("targets:detail", args=[self.target_id])
        if self.archived and self.origin == WHOLE_LIST:
            return reverse("applications:detail", args=[self.target_id])
        return reverse("experiments:detail", args=[self.pk])

    @property
    def label(self) -> str:
        """Its name, with its environment if it has a namesake."""
        return qualified_names(Experiment).get(self.pk, self.name)

    @property
    def current(self) -> "ExperimentVersion | None":
        """The newest version; every saved experiment has one."""
        return self.versions.order_by("-number").first()

    @property
    def runs(self) -> models.QuerySet[Any]:
        """The runs of all versions, newest first. `apps.runs` imports this app, so the model is looked up."""
        run = apps.get_model("runs", "Run")
        runs = run.objects.filter(version__experiment=self).select_related("version", "target")
        return runs.defer("result", "target_document").order_by("-pk")

    @cached_property
    def last_run(self) -> Any:
        return self.runs.first()

    @cached_property
    def newest_number(self) -> int | None:
        """The number of the current version."""
        return self.versions.aggregate(newest=models.Max("number"))["newest"]


@per_reader(document=veiled_documents.redact_document)
class SavedTemplate(models.Model):
    """An experiment that is offered for all services of its kind, beside the templates of `engine.experiment`."""

    name = models.CharField(max_length=200, unique=True)
    kind = models.CharField(max_length=40, help_text="the kind of service that it fits")
    document = models.JSONField(help_text="the experiment without its name and service")
    references = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        help_text="see apps.targets.documents.references",
    )
    teaches = models.TextField(blank=True)
    good = models.TextField(blank=True)
    created_by = models.CharField(max_length=150, blank=True)
    created_at = models.DateTimeField(auto_now_add=True)
    team = models.ForeignKey(
        "accounts.Team", models.PROTECT, null=True, default=team_of_new_rows, related_name="+"
    )

    objects = VisibleManager()

    class Meta:
        ordering = ["name"]

    def __str__(self) -> str:
        return self.name


@per_reader(document=veiled_documents.redact_document, text=veiled_documents.redact_text)
class ExperimentVersion(models.Model):
    experiment = models.ForeignKey(Experiment, models.CASCADE, related_name="versions")
    number = models.PositiveIntegerField()
    document = models.JSONField()
    references = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        help_text="see apps.targets.documents.references",
    )
    text = models.TextField(help_text="The document as YAML, as it was written.")
    created_by = models.CharField(max_length=150, blank=True)
    created_at = models.DateTimeField(auto_now_add=True)

    objects = VisibleManager()

    class Meta:
        ordering = ["-number"]
        constraints = [models.UniqueConstraint(fields=["experiment", "number"], name="one_version_a_number")]

    def __str__(self) -> str:
        return f"{self.experiment} v{self.number}"

    def save(self, *args: Any, **kwargs: Any) -> None:
        """Binds the names of a new version to the services and nodes that have them, unless it brings its keys."""
        if self._state.adding and not self.references:
            self.references = self.find_keys()
        with everything():
            names = self.fault_names if self._state.adding else set()
        super().save(*args, **kwargs)
        keys = {self.service_keys.get(name): name for name in names}
        for service in Target.objects.filter(pk__in=keys):
            FaultService.objects.create(version=self, target=service, name=keys[service.pk])

    def find_keys(self) -> named.Keys:
        """Returns the keys that its names have now, in the environment of its experiment."""
        return named.find_keys(self.document, self.experiment.target.environment.name)

    @everything()
    def followed(self) -> named.Followed:
        """Returns the stored document with the present names. It may name what the reader must not see."""
        return named.follow(self.document, self.references or self.find_keys())

    @property
    def present_document(self) -> Json:
        """The document with the present names, as the reader may see it. Use it to edit, clone or run this version."""
        followed = self.followed()
        return (
            veiled_documents.redact_document(followed, followed.document)
            if is_limited()
            else followed.document
        )

    @property
    def service(self) -> Target | None:
        """The service that this version targets; None if it is deleted, or hidden from the reader."""
        keys = self.followed().references["services"]
        service: Target | None = Target.objects.filter(pk=keys.get(self.present_document["target"])).first()
        return service

    @property
    @everything()
    def document_without_names(self) -> Json:
        """It is the same for two versions that differ only by a rename."""
        return named.without_names(self.document, self.references)

    def to_engine(self) -> engine_experiment.Experiment:
        return engine_experiment.Experiment.from_dict(self._with_lost_services())

    def _with_lost_services(self) -> Json:
        """Returns the document in which each lost zone or host names the services that this version hits."""
        document: Json = self.document
        if not (names := lost_places.names_for_reader(self.references.get("places", {}))):
            return document
        return document | {"faults": losses.name_services(document["faults"], names)}

    @property
    def service_keys(self) -> dict[str, int | None]:
        """The keys of the services that it names, or that have a node in a zone or on a host that it loses."""
        lost = self.references.get("places", {}).values()
        return {
            name: key for own in (self.references.get("services", {}), *lost) for name, key in own.items()
        }

    @property
    def fault_entries(self) -> list[Json]:
        """The document's faults in the order of a run, with one for each service that a loss hits."""
        document = self._with_lost_services()
        return losses.split_entries(document.get("faults") or (), document.get("target", ""))

    @property
    def fault_names(self) -> set[str]:
        """The names of the services beside the target that get a fault."""
        return {fault.get("service", "") for fault in self.fault_entries} - {"", self.document.get("target")}


class FaultService(models.Model):
    """A service beside the target that gets a fault. It repeats a part of `references`, for use in queries."""

    version = models.ForeignKey(ExperimentVersion, models.CASCADE, related_name="fault_services")
    target = models.ForeignKey("targets.Target", models.CASCADE, related_name="faulted_by")
    name = models.TextField(help_text="in the document")

    objects = VisibleManager()

    def __str__(self) -> str:
        return self.name


class KeptDraft(models.Model):
    """What a user has entered at one address of the editor, and not saved."""

    MAX_ADDRESS = 1000

    user = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE, related_name="+")
    address = models.CharField(max_length=MAX_ADDRESS)
    sealed = models.TextField(blank=True, help_text="the form's fields; empty once saved or discarded")
    edited_at = models.DateTimeField()

    class Meta:
        constraints = [models.UniqueConstraint(fields=["user", "address"], name="one_draft_an_address")]

    def __str__(self) -> str:
        return self.address


def last_runs(experiments: Iterable[int]) -> dict[int, Any]:
    """The last run of each experiment that has one, by the number of the experiment."""
    run = apps.get_model("runs", "Run")
    runs = run.objects.filter(version__experiment__in=list(experiments)).order_by()
    newest = runs.values("version__experiment").annotate(last=models.Max("pk")).values("last")
    rows = run.objects.select_related("version__experiment", "target").defer("result", "target_document")
    return {row.version.experiment_id: row for row in rows.filter(pk__in=newest)}


def longest(experiments: Iterable[int]) -> dict[int, float]:
    """The seconds that a run of each experiment lasts at most, by the number of the experiment."""
    versions = ExperimentVersion.objects.filter(experiment__in=experiments).order_by("number")
    newest = {version.experiment_id: version for version in versions.defer("text")}
    return {key: version.to_engine().duration for key, version in newest.items()}


def with_last_runs(experiments: Iterable[Experiment]) -> list[Experiment]:
    """The experiments of a list, with what each would ask the database for by itself: two queries for all."""
    by_key = {experiment.pk: experiment for experiment in experiments}
    last = last_runs(by_key)
    versions = ExperimentVersion.objects.filter(experiment__in=by_key).order_by().values_list("experiment")
    numbers = dict(versions.annotate(models.Max("number")))
    for key, experiment in by_key.items():
        experiment.last_run = last.get(key)
        experiment.newest_number = numbers.get(key)
    return list(by_key.values())
