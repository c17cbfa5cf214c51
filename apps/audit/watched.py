"""What the audit log records by itself: changes of these models, wherever they are saved, and sign-ins.

Signals are used here alone: a call in each view, task and command would be forgotten in the next one.

django-auditlog does not fit, since it trusts any `X-Forwarded-For` and shows half of each secret.
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Any

from allauth.account.authentication import get_authentication_records
from django.apps import apps
from django.contrib.auth import get_user_model
from django.contrib.auth.signals import user_logged_in, user_logged_out, user_login_failed
from django.db.models.signals import m2m_changed, post_save, pre_delete, pre_save
from django.utils import timezone

from apps.audit.log import Changes, difference, record
from apps.audit.models import Entry
from apps.audit.origin import of_request, origin
from engine.credentials import SEALED

Action = Entry.Action
METHODS = {  # of signing in, as django-allauth calls them
    "password": "password",
    "totp": "authenticator app",
    "webauthn": "passkey",
    "recovery_codes": "recovery code",
    "socialaccount": "single sign-on",
}
MAX_FAILED = 100  # failed sign-ins that are recorded in an hour from one address


@dataclass(frozen=True)
class Watched:
    """A model, its word, its fields that people change, its relations to many rows, and fields that are never shown.

    `part_of` names the row whose form edits it. The fields `beside_form` have their own buttons, and raise no version.
    `owner` names a row whose save through the API replaces this one, so that both versions rise.
    `deletion` is the action that the log shows when a row is deleted.
    """

    model: str
    kind: str
    fields: tuple[str, ...]
    links: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    label: Callable[[Any], str] = str
    only_deletions: bool = False
    part_of: str = ""
    owner: str = ""
    beside_form: tuple[str, ...] = ()
    deletion: str = Action.DELETED

    def record(self, action: str, name: str, row: Any, changes: Changes) -> None:
        """Adds the entry, which raises the versions that the changes concern."""
        edited = getattr(row, self.part_of) if self.part_of else row
        if changes.keys() <= set(self.beside_form):
            edited = None
        record(action, self.kind, name, changes, edited=edited, owner=getattr(row, self.owner, None))

    def ignores(self, row: Any) -> bool:
        """Nodes that a selector finds, and freeze periods of a calendar, come and go without a person."""
        if self.kind == "freeze period":
            return row.calendar_id is not None
        return self.kind == "node" and bool(row.target.selector)

    def values(self, row: Any) -> dict[str, Any]:
        """The fields that are not empty."""
        values = {name: _plain(getattr(row, name)) for name in self.fields}
        if "role" in values:  # an owner is stored as "editor"
            values["role"] = row.get_role_display().lower()
        return {
            name: f"{SEALED}{value}" if name in self.secrets else value  # as `difference` hides it
            for name, value in values.items()
            if value not in (None, "", [], {})
        }


def _label_run(run: Any) -> str:
    return f"{run.pk}: {run.name}"


LINK_FIELDS = ("made_by", "ends_at", "revoked_at")
WATCHED = (
    Watched(
        "targets.Target", "service",
        ("name", "kind", "environment", "description", "connection", "selector", "look_every", "incident_checks",
         "incident_nodes", "certificate_days", "dashboard", "team", "paused", "maintenance_until", "optional",
         "entry", "collects_logs", "log_files", "rto", "rpo", "max_lost_writes", "max_lag", "stateless"),
        ("depends_on",), beside_form=("paused", "maintenance_until"),
    ),
    Watched("targets.Node", "node", ("name", "address", "upstream", "control", "control_params", "tags", "aliases",
             "zone", "host"),
            part_of="target"),
    Watched("monitors.Heartbeat", "heartbeat", ("name", "schedule", "timezone", "grace", "key"), secrets=("key",),
            beside_form=("key",)),
    Watched("monitors.PlannedMaintenance", "planned maintenance", ("when", "timezone")),
    Watched("journeys.Journey", "journey", ("document", "every", "commented_yaml"), secrets=("commented_yaml",),
            owner="target"),
    Watched("targets.Environment", "environment", ("name", "max_down", "max_duration", "allowed_faults", "hours", "timezone",
             "confirmation")),
    Watched("experiments.Experiment", "experiment", ("archived",)),
    Watched("experiments.SavedTemplate", "template", ("name", "team")),
    Watched("searches.Search", "search", ("max_runs", "created_by")),
    Watched("histories.History", "operation history", ("name", "filename", "team", "note"), secrets=("note",)),
    Watched("runs.Run", "run", ("target", "verdict", "requested_by"), label=_label_run, only_deletions=True),
    Watched("reports.Attachment", "attachment", ("run",)),
    Watched("reports.Share", "report link", LINK_FIELDS, label=lambda link: f"{link.pk} to run {link.run_id}"),
    Watched("assessments.AssessmentShare", "assessment link", LINK_FIELDS),
    Watched("dashboard.OverviewShare", "Overview link", (*LINK_FIELDS, "period", "first_day", "last_day"),
            label=lambda link: str(link.pk)),
    Watched("applications.RecoveryShare", "recovery report link", (*LINK_FIELDS, "subject")),
    Watched("applications.SignedReport", "signed report", ("signed_by", "environment", "headline", "checksum")),
    Watched("weekly.Subscription", "weekly e-mail", ("wanted", "address", "day", "hour", "timezone"),
            label=lambda row: str(row.user)),
    Watched("schedules.Schedule", "schedule",
            ("experiment", "cron", "timezone", "delay", "enabled", "busy", "catch_up", "window", "assesses", "agreed",
             "notify_when", "created_by"), ("notify",)),
    Watched("schedules.Freeze", "freeze period", ("name", "starts_at", "ends_at", "environment")),
    Watched("schedules.FreezeCalendar", "freeze calendar", ("name", "url", "timezone", "environment")),
    Watched("status.StatusPage", "status page", ("title", "public", "hides_experiments", "key", "team"), ("targets",), ("key",),
            beside_form=("key",)),
    Watched("status.ShownService", "shown service", ("name",), part_of="page",
            label=lambda row: f"{row.target} on {row.page}"),
    Watched(
        "notifications.Route", "notification route",
        ("name", "url", "severity", "events", "quiet_hours", "timezone", "enabled", "team"), ("targets", "environments"),
    ),
    Watched("runs.Retention", "retention rule", ("keep_last", "keep_days", "keep_tagged", "keep_violated")),
    Watched(
        "auth.User", "user", ("username", "email", "is_active", "is_superuser", "password"),
        ("user_permissions", "groups"),
    ),
    Watched("accounts.Team", "team", ("name",)),
    Watched("accounts.Member", "user", ("role", "team")),
    Watched("accounts.RoleInEnvironment", "user", ("role", "environment")),
    Watched("mfa.Authenticator", "second factor", ("user", "type")),
    Watched("socialaccount.SocialAccount", "single sign-on", ("user",)),
    Watched("accounts.AllowedHost", "SSH host", ("name",)),
    Watched("accounts.Token", "API token", ("user", "name", "scope", "expires_at"), deletion=Action.REVOKED),
)  # fmt: skip


def connect() -> None:
    for watched in WATCHED:
        model = apps.get_model(watched.model)
        saves = () if watched.only_deletions else ((pre_save, _remember), (post_save, _saved))
        for signal, receiver in (*saves, (pre_delete, _deleted)):
            signal.connect(partial(receiver, watched), sender=model, weak=False)
        for link in watched.links:
            through = getattr(model, link).through
            m2m_changed.connect(partial(_linked, watched, link), sender=through, weak=False)
    post_save.connect(_version_saved, sender=apps.get_model("experiments.ExperimentVersion"))
    post_save.connect(_run_requested, sender=apps.get_model("runs.Run"))
    user_logged_in.connect(_signed_in)
    user_logged_out.connect(_signed_out)
    user_login_failed.connect(_sign_in_failed)


def _plain(value: Any) -> Any:
    """The value as JSON has it, rows by their names."""
    return value if isinstance(value, str | int | float | list | dict | None) else str(value)


def _remember(watched: Watched, instance: Any, update_fields: Any = None, **_: Any) -> None:
    """Keeps what is stored until the row has been saved."""
    instance._audited = None
    if instance.pk and not {*watched.fields}.isdisjoint(update_fields or watched.fields):
        instance._audited = type(instance)._base_manager.filter(pk=instance.pk).first()


def _saved(watched: Watched, instance: Any, created: bool, **_: Any) -> None:
    if (not created and instance._audited is None) or watched.ignores(instance):
        return
    before, after = {} if created else watched.values(instance._audited), watched.values(instance)
    if created:  # what is off or zero says nothing of a new row
        after = {name: value for name, value in after.items() if value}
    if changes := difference(before, after):
        action = Action.CREATED if created else _name_change(changes)
        name = watched.label(instance if created else instance._audited)
        watched.record(action, name, instance, changes)


def _name_change(changes: Changes) -> str:
    if "is_active" in changes:
        return Action.REACTIVATED if changes["is_active"][1] else Action.DEACTIVATED
    return Action.REVOKED if "revoked_at" in changes else Action.CHANGED


def _deleted(watched: Watched, instance: Any, origin: Any = None, **_: Any) -> None:
    """Rows that go with another one have entries too, such as the roles in a team. The nodes of a service have none."""
    goes_with_service = watched.kind == "node" and origin == instance.target
    if not goes_with_service and not watched.ignores(instance):
        changes = difference(watched.values(instance), {})
        watched.record(watched.deletion, watched.label(instance), instance, changes)


def _linked(
    watched: Watched, link: str, instance: Any, action: str, pk_set: Any, model: Any, reverse: bool, **_: Any
) -> None:
    if action not in ("post_add", "post_remove") or not pk_set:
        return
    others = list(model._base_manager.filter(pk__in=pk_set))
    owners, linked = (others, [instance]) if reverse else ([instance], others)
    names = [str(row) for row in linked]
    change = [None, names] if action == "post_add" else [names, None]
    for owner in owners:
        record(Action.CHANGED, watched.kind, str(owner), {link: change}, edited=owner)


def _version_saved(instance: Any, created: bool, **_: Any) -> None:
    """A new version is what a change of an experiment is."""
    if not created:
        return
    before = instance.experiment.versions.filter(number__lt=instance.number).first()
    changes = difference(before.document if before else {}, instance.document)
    record(Action.CHANGED if before else Action.CREATED, "experiment", str(instance.experiment), changes)


def _run_requested(instance: Any, created: bool, **_: Any) -> None:
    if created:
        details = {"service": instance.target.name, "version": instance.version.number}
        record(
            Action.STARTED,
            "run",
            _label_run(instance),
            difference({}, details),
            by=instance.requested_by,
        )


def _signed_in(request: Any, user: Any, **_: Any) -> None:
    records = get_authentication_records(request, user)
    methods = dict.fromkeys(METHODS[record.get("type", record["method"])] for record in records)
    changes = difference({}, {"method": ", ".join(methods)} if methods else {})
    record(Action.SIGNED_IN, "user", str(user), changes, source=of_request(request, str(user)))


def _signed_out(request: Any, user: Any, **_: Any) -> None:
    if user is not None:
        record(Action.SIGNED_OUT, "user", str(user), source=of_request(request, str(user)))


def _sign_in_failed(credentials: Any, request: Any = None, **_: Any) -> None:
    """An unknown name is not kept: it may be a password, typed into the wrong field.

    Whoever guesses passwords fills no disk: entries can't be deleted.
    """
    source = of_request(request) if request else origin()
    recent = Entry.objects.filter(at__gt=timezone.now() - timedelta(hours=1), action=Action.SIGN_IN_FAILED)
    if recent.filter(address=source.address).count() >= MAX_FAILED:
        return
    name = str(credentials.get("username", ""))
    known = get_user_model().objects.filter(username=name).exists()
    changes = difference({}, {key: credentials[key] for key in ("second_factor",) if key in credentials})
    record(Action.SIGN_IN_FAILED, "user", name if known else "unknown user", changes, source=source)
