from typing import Any

from django.db import models
from django.utils import timezone

from apps.accounts.visibility import VisibleManager, once, team_of_new_rows
from engine.drivers import is_local, privileges_of
from engine.experiment.objectives import Objectives
from engine.parameters import Privilege, build
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget
from engine.target.connection import Connection

LOOK_EVERY = 5.0  # seconds


def has_namesake(model: Any) -> models.Exists:
    """The condition that another row has the name of this service or experiment."""
    same = model._base_manager.filter(name=models.OuterRef("name"))
    return models.Exists(same.exclude(pk=models.OuterRef("pk")))


def qualified_names(model: Any) -> dict[int, str]:
    """Returns `ENVIRONMENT/NAME` by key, for the services or experiments with a namesake. A request asks once."""

    def find() -> dict[int, str]:
        rows = model._base_manager.filter(has_namesake(model)).values_list("pk", model.ENVIRONMENT, "name")
        return {key: f"{environment}/{name}" for key, environment, name in rows}

    return once((qualified_names, model), find)


class Environment(models.Model):
    """An environment such as staging, with the guard rails of its services: see `apps.targets.guard_rails`."""

    class Confirmation(models.TextChoices):
        NONE = "", "None"
        TYPED = "typed", "Typed confirmation"
        APPROVAL = "approval", "Second person's approval"

    name = models.CharField(max_length=100, unique=True)
    confirmation = models.CharField(
        max_length=10,
        choices=Confirmation,
        blank=True,
        default="",
        db_default="",
        help_text="before a run starts",
    )
    max_down = models.FloatField(
        default=1.0, help_text="the max blast radius, as a share of a service's nodes"
    )
    max_duration = models.FloatField(null=True, blank=True, help_text="seconds that a fault may last")
    allowed_faults = models.JSONField(
        default=list,
        db_default=models.Value([], models.JSONField()),
        blank=True,
        help_text="their names; empty: all",
    )
    hours = models.CharField(
        "allowed hours",
        max_length=100,
        blank=True,
        default="",
        db_default="",
        help_text="in which runs start",
    )
    timezone = models.CharField("time zone", max_length=64, default="UTC", db_default="UTC")

    class Meta:
        ordering = ["name"]

    def __str__(self) -> str:
        return self.name

    @property
    def guarded(self) -> bool:
        """Whether administrators have set a rule that other users may not loosen."""
        return any((self.max_down < 1, self.max_duration, self.allowed_faults, self.confirmation, self.hours))

    @property
    def typed(self) -> bool:
        """Whether who starts a run types the environment's name."""
        return self.confirmation == self.Confirmation.TYPED


class Target(models.Model):
    """A registered service."""

    class Demo(models.TextChoices):
        ON = "on"
        OFF = "off"

    ENVIRONMENT = "environment__name"  # for `apps.targets.names`

    name = models.CharField(max_length=100)
    kind = models.CharField(max_length=40)
    environment = models.ForeignKey(Environment, on_delete=models.PROTECT, related_name="targets")
    description = models.TextField(blank=True)
    application_name = models.CharField(
        max_length=100, blank=True, default="", db_default="", help_text="of the application that begins here"
    )
    depends_on = models.ManyToManyField(
        "self",
        symmetrical=False,
        blank=True,
        related_name="needed_by",
        help_text="what it needs to do its work",
    )
    optional = models.JSONField(
        default=list,
        db_default=models.Value([], models.JSONField()),
        blank=True,
        help_text="the keys of those in depends_on that it should survive without",
    )
    connection = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        blank=True,
        help_text="engine.target.connection, sealed",
    )
    selector = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        blank=True,
        help_text="finds the nodes, see engine.drivers.find; empty where they are listed",
    )
    entry = models.CharField(blank=True, default="", db_default="", help_text="see engine.target.entry")
    entry_error = models.CharField(
        max_length=300, null=True, editable=False, help_text="of its last check; empty after a good one"
    )
    collects_logs = models.BooleanField(default=True, db_default=True)
    log_files = models.JSONField(default=list, db_default=models.Value([], models.JSONField()), blank=True)
    stateless = models.BooleanField(
        default=False, db_default=False, help_text="whether its owner says that it keeps no data"
    )
    seen_calls = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        editable=False,
        help_text="see apps.targets._seen",
    )
    access = models.JSONField(
        default=dict,
        db_default=models.Value({}, models.JSONField()),
        editable=False,
        help_text="see apps.targets._access",
    )
    look_every = models.FloatField(default=LOOK_EVERY, help_text="seconds between two looks of the monitor")
    incident_checks = models.PositiveSmallIntegerField(
        default=3, db_default=3, help_text="checks in a row that open or close an incident"
    )
    incident_nodes = models.PositiveSmallIntegerField(
        default=1, db_default=1, help_text="nodes that fail in an incident, at least"
    )
    certificate_days = models.PositiveSmallIntegerField(
        default=14,
        db_default=14,
        help_text="days before a certificate expires, from which on it is a warning",
    )
    max_lag = models.FloatField(
        default=30.0,
        db_default=30.0,
        help_text="seconds for which a replica may be behind without an incident",
    )
    problem = models.CharField(
        max_length=300,
        default="",
        db_default="",
        editable=False,
        help_text="of its replication or of a heartbeat, at the last check",
    )
    rto = models.FloatField(
        null=True, blank=True, db_column="max_downtime", help_text="seconds: an objective of its application"
    )
    rpo = models.FloatField(null=True, blank=True, help_text="likewise")
    max_lost_writes = models.PositiveIntegerField(null=True, blank=True, help_text="likewise")
    dashboard = models.CharField(
        max_length=1000,
        blank=True,
        default="",
        db_default="",
        help_text="the team's own, see apps.targets.dashboard",
    )
    paused = models.BooleanField(default=False, db_default=False, help_text="whether monitoring is off")
    demo = models.CharField(
        max_length=3,
        choices=Demo,
        default="",
        db_default="",
        editable=False,
        help_text="whether the demo runs its servers; empty for a user's own service",
    )
    maintenance_until = models.DateTimeField(null=True, help_text="until then, nothing counts as an incident")
    site = models.CharField(
        max_length=20, blank=True, db_default="", help_text="that local drivers mean by “this host”"
    )
    created_by = models.CharField(max_length=150, blank=True)
    created_at = models.DateTimeField(auto_now_add=True)
    updated_at = models.DateTimeField(auto_now=True)
    team = models.ForeignKey(
        "accounts.Team", models.PROTECT, null=True, default=team_of_new_rows, related_name="targets"
    )

    objects = VisibleManager()

    class Meta:
        ordering = ["name", "pk"]
        constraints = [models.UniqueConstraint(fields=["name", "environment"], name="name_in_environment")]

    def __str__(self) -> str:
        return self.name

    @property
    def label(self) -> str:
        """Its name, with its environment if it has a namesake. Lists show this, and `names.find_row` takes it."""
        return qualified_names(Target).get(self.pk, self.name)

    @property
    def objectives(self) -> Objectives:
        """Those that this service holds. Others of its application may be stricter."""
        return Objectives(self.rto, self.rpo, self.max_lost_writes)

    def to_engine(self) -> EngineTarget:
        return EngineTarget(
            name=self.name,
            nodes=tuple(node.to_engine() for node in self.nodes.all()),
            kind=self.kind,
            environment=self.environment.name,
            max_down=self.environment.max_down,
            depends_on=tuple(needed.name for needed in self.depends_on.all()),
            connection=build(Connection, self.connection),
            selector=self.selector,
            optional=tuple(self.optional_names),
            entry=self.entry,
            logs=self.logs,
            stateless=self.stateless,
        )

    @property
    def logs(self) -> bool | tuple[str, ...]:
        return self.collects_logs and (tuple(self.log_files) or True)

    def privileges(self) -> list[Privilege]:
        """What the drivers of its nodes have chaosboard do with its own rights."""
        return [taken for node in self.nodes.all() for taken in privileges_of(node.to_engine(), "driver")]

    @property
    def optional_names(self) -> list[str]:
        return [needed.name for needed in self.depends_on.all() if needed.pk in self.optional]

    @property
    def local(self) -> bool:
        """Whether only the host of `site` reaches its nodes."""
        return any(is_local(node.to_engine()) for node in self.nodes.all())

    @property
    def found_by(self) -> str:
        """The selector as a line: `kubernetes: port 8080, labels app=web, namespace shop`."""

        def text(value: Any) -> str:
            pairs = [f"{key}={item}" for key, item in value.items()] if isinstance(value, dict) else value
            return " ".join(pairs) if isinstance(pairs, list) else str(pairs)

        parts = [(name, text(value)) for values in self.selector.values() for name, value in values.items()]
        return f"{next(iter(self.selector), '')}: {', '.join(f'{name} {value}' for name, value in parts)}"

    @property
    def up(self) -> int:
        return sum(node.up is True for node in self.nodes.all())

    @property
    def state(self) -> str:
        """ok, warn, bad or unknown, from the last check."""
        nodes = list(self.nodes.all())
        if not nodes or any(node.up is None for node in nodes):
            return "unknown"
        if all(node.up for node in nodes) and not self.entry_error and not self.problem:
            return "ok"
        return "warn" if any(node.up for node in nodes) else "bad"

    @property
    def in_maintenance(self) -> bool:
        return self.maintenance_until is not None and self.maintenance_until > timezone.now()

    @property
    def leader(self) -> str:
        return next((node.name for node in self.nodes.all() if node.up and node.leads), "")

    @property
    def uptime(self) -> float | None:
        """The share of recent checks in which a node was up; None before the first check."""
        seen = [up is True for node in self.nodes.all() for up in node.recent]
        return sum(seen) / len(seen) if seen else None


class Node(models.Model):
    """A node of a service, with the result of its last check from `up` on."""

    target = models.ForeignKey(Target, on_delete=models.CASCADE, related_name="nodes")
    name = models.CharField(max_length=100)
    address = models.CharField(max_length=255, blank=True)
    upstream = models.CharField(max_length=255, blank=True)
    control = models.CharField(max_length=40, blank=True)
    control_params = models.JSONField(default=dict, blank=True)
    tags = models.JSONField(default=list, blank=True)
    aliases = models.JSONField(default=list, db_default=models.Value([], models.JSONField()), blank=True)
    zone = models.CharField(max_length=253, blank=True, default="", db_default="")
    host = models.CharField(
        max_length=253,
        blank=True,
        default="",
        db_default="",
        help_text="empty: the one that its driver names",
    )
    read_zone = models.CharField(
        max_length=253,
        blank=True,
        default="",
        db_default="",
        editable=False,
        help_text="from a label or a setting",
    )
    placed_at = models.DateTimeField(
        null=True, editable=False, help_text="when its zone or host last changed"
    )
    position = models.PositiveIntegerField(default=0)
    addressed_at = models.DateTimeField(
        null=True, editable=False, help_text="when it got its address; null: when its service was added"
    )

    up = models.BooleanField(null=True, editable=False)
    failing = models.BooleanField(
        default=False, db_default=False, editable=False, help_text="not up, but it answers"
    )
    leads = models.BooleanField(null=True, editable=False)
    seen_at = models.DateTimeField(null=True, editable=False)
    answer = models.CharField(max_length=300, blank=True, editable=False)
    recent = models.JSONField(default=list, blank=True, editable=False)

    objects = VisibleManager()

    class Meta:
        ordering = ["position", "id"]
        constraints = [models.UniqueConstraint(fields=["target", "name"], name="node_name_in_target")]

    def __str__(self) -> str:
        return f"{self.target.name}/{self.name}"

    def to_engine(self) -> EngineNode:
        return EngineNode(
            name=self.name,
            address=self.address,
            upstream=self.upstream,
            control=self.control,
            control_params=dict(self.control_params),
            tags=tuple(self.tags),
            aliases=tuple(self.aliases),
            zone=self.zone,
            machine=self.host,
        )

    @property
    def is_zone_corrected(self) -> bool:
        """Whether a user has set its zone, which then stays when chaosboard reads another one."""
        return self.zone != self.read_zone

    @property
    def absent(self) -> bool:
        """Whether the selector of the service found the node without an address."""
        return self.to_engine().absent

    @property
    def uptime(self) -> float | None:
        return sum(up is True for up in self.recent) / len(self.recent) if self.recent else None
