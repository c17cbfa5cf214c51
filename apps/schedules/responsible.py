"""The responsible user of a schedule: whoever last changed what it runs, or when. Its runs are that user's requests."""

from collections import defaultdict

from django.contrib.auth.models import User
from django.db import transaction
from django.db.models import OuterRef, Q, Subquery
from django.urls import reverse

from apps.accounts.roles import load_roles
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.experiments import outgoing, risk
from apps.experiments.models import Experiment, ExperimentVersion, FaultService
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.rights import By
from apps.runs import gate
from apps.schedules.models import Schedule
from apps.targets.models import Target


def assign(schedule: Schedule, username: str) -> None:
    """Makes this user responsible, without saving."""
    schedule.created_by = username
    schedule.has_account = User.objects.filter(username=username).exists()


def take_over_schedules(experiment: Experiment, user: User) -> None:
    """Makes the user who has changed an experiment responsible for its schedules."""
    _take_over(Q(experiment=experiment), user)


def take_over_list(test_list: ListOfTests, by: By) -> None:
    """Makes the user who has changed a list responsible for its schedule. A command is no user."""
    if isinstance(by, User):
        _take_over(Q(test_list=test_list), by)


def _take_over(changed: Q, user: User) -> None:
    for schedule in Schedule._base_manager.filter(changed).exclude(created_by=user.username):
        assign(schedule, user.username)
        schedule.save(update_fields=["created_by", "has_account"])


def stop_schedules_without_user() -> None:
    """Turns off each schedule whose user may no longer start its runs, and sends a notification."""
    enabled = Schedule.objects.filter(enabled=True).exclude(created_by="")
    if not (schedules := list(enabled.select_related("experiment__target"))):
        return
    users = User.objects.in_bulk({schedule.created_by for schedule in schedules}, field_name="username")
    load_roles(users.values())
    other_services = _other_services_by_experiment()
    for schedule in schedules:
        user = users.get(schedule.created_by)
        services = [schedule.experiment.target, *other_services[schedule.experiment_id]]
        needs_role = user is not None or schedule.has_account
        if needs_role and (why := gate.why_user_cannot_run(schedule.created_by, user, services)):
            _turn_off_and_notify(schedule, why)


def stop_at_new_risk(before: ExperimentVersion, after: ExperimentVersion) -> None:
    """Turns off the experiment's schedules if a store has moved into the zone or host that it takes down, risking data."""
    lists = ListedTest.objects.listed().filter(experiment=after.experiment).values("test_list")
    schedules = Schedule.objects.filter(Q(experiment=after.experiment) | Q(test_list__in=lists), enabled=True)
    if not schedules.exists():
        return
    target, known = after.experiment.target, {*before.fault_services.values_list("target", flat=True)}
    joined = {row.name for row in after.fault_services.all() if row.target_id not in known}
    if not any(target.pk in own.values() for own in before.references.get("places", {}).values()):
        joined.add(target.name)
    newly_whole = {*after.references.get("whole", ())} - {*before.references.get("whole", ())}
    joined |= set(Target._base_manager.filter(pk__in=newly_whole).values_list("name", flat=True))
    risks = risk.risks_to_confirm(outgoing.bind_services(after.to_engine(), target), target)
    if any(found.store.name in joined for found in risks):
        for schedule in schedules:
            _turn_off_and_notify(
                schedule, "A store has moved into the zone or onto the host that is lost, and can lose data."
            )


def _other_services_by_experiment() -> dict[int, list[Target]]:
    """Returns the services beside the target on which each scheduled experiment has faults."""
    versions = ExperimentVersion.objects.filter(experiment=OuterRef("version__experiment"))
    rows = FaultService.objects.filter(
        version=Subquery(versions.order_by("-number").values("pk")[:1]),
        version__experiment__schedules__enabled=True,
    )
    found = defaultdict(list)
    for row in rows.select_related("version", "target").defer("version__document", "version__text"):
        found[row.version.experiment_id].append(row.target)
    return found


@transaction.atomic
def _turn_off_and_notify(found: Schedule, why: str) -> None:
    """Turns the schedule off and notifies, unless another scheduler did so or a user has just taken it over."""
    unchanged = Schedule.objects.filter(pk=found.pk, enabled=True, created_by=found.created_by)
    if not (schedule := unchanged.select_for_update().first()):
        return
    schedule.enabled, schedule.stop_reason = False, why
    schedule.save(update_fields=["enabled", "stop_reason"])
    notify(
        Severity.WARNING,
        f"Schedule stopped: {schedule.experiment.name}",
        f"{why} To take the schedule over, turn it on again.",
        target=schedule.experiment.target_id,
        path=reverse("schedules:list"),
        about=About(Event.RUN_FAILED, schedule.experiment.name),
        trigger=f"schedule {schedule.pk}",
    )
