"""The audit log has no gaps: deletions, links that need no sign-in, changes of team, and every new model."""

from datetime import timedelta

import pytest
from django.apps import apps
from django.contrib.auth.models import User
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.roles import Role
from apps.audit.models import Entry
from apps.audit.watched import WATCHED
from apps.dashboard.models import OverviewShare
from apps.experiments.models import SavedTemplate
from apps.histories.models import History
from apps.notifications.models import Route
from apps.reports import services as reports
from apps.reports.models import Link, Share
from apps.runs import retention, tasks
from apps.runs.models import Run
from apps.status.models import StatusPage
from apps.targets.models import Environment
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]

NOT_WATCHED = {  # the reason, and the models for which it holds
    "It is the log.": "audit.Entry",
    "The code that changes it writes the entry, with an action of its own.": """
        accounts.PasswordLink assessments.Assessment assessments.Finding experiments.ExperimentVersion
        assessments.ListedTest assessments.ListOfTests runs.Approval runs.Halt runs.Injection""",
    "It is a part of a watched row, whose entry shows the change.": "experiments.FaultService",
    "It shows its author and time itself, and people can't change or delete it.": """
        assessments.FindingEvent monitors.IncidentEvent reports.Note runs.Intervention runs.Judgement""",
    "It only sorts runs in lists.": "runs.Label",
    "It is one user's unsaved work.": "dashboard.Setup experiments.KeptDraft",
    "chaosboard measures or computes it.": """
        assessments.Source dashboard.Snapshot monitors.Bucket monitors.Certificate monitors.Incident
        monitors.IncidentSeries monitors.NodeBucket monitors.PastDays monitors.RoleChange monitors.Watch runs.Event runs.Figures
        runs.Outcome assessments.ListedResult assessments.VersionOfList dashboard.PastScore""",
    "It tracks chaosboard's own work.": """
        assessments.Attempt assessments.Repeat assessments.UnreadRun monitors.Watcher notifications.Closing
        notifications.Delivery notifications.Notice schedules.KeptSkip schedules.Slot weekly.Delivery""",
    "It tracks sign-ins, which have entries of their own.": """
        axes.AccessAttempt axes.AccessAttemptExpiration axes.AccessFailureLog axes.AccessLog sessions.Session""",
    "It belongs to a library, and no page or command changes it.": """
        account.EmailAddress account.EmailConfirmation auth.Group auth.Permission contenttypes.ContentType
        socialaccount.SocialApp socialaccount.SocialToken""",
}


def logged(kind: str) -> list[tuple[str, str, str]]:
    return list(Entry.objects.filter(kind=kind).order_by("pk").values_list("by", "action", "name"))


def test_each_model_is_watched_or_has_a_reason_not_to_be() -> None:
    exempt = [label for labels in NOT_WATCHED.values() for label in labels.split()]
    listed = sorted([*exempt, *(watched.model for watched in WATCHED)])
    assert sorted(model._meta.label for model in apps.get_models()) == listed, (
        "Add a new model to WATCHED in apps/audit/watched.py, or to NOT_WATCHED here."
    )


def test_each_team_and_each_public_link_is_watched() -> None:
    fields = {watched.model: watched.fields for watched in WATCHED}
    for model in apps.get_models():
        needed = {"team"} & {field.name for field in model._meta.fields}
        needed |= {"made_by", "ends_at", "revoked_at"} if issubclass(model, Link) else set()
        assert needed <= set(fields.get(model._meta.label, ())), model


@pytest.mark.parametrize("way", ["page", "sweep"])
def test_each_deleted_run_has_an_entry(admin_client: Client, way: str) -> None:
    experiment = factories.experiment()
    old = timezone.now() - timedelta(days=9)
    runs = [factories.run(experiment, state="done", verdict="held", finished_at=old) for _ in range(2)]
    if way == "page":
        form = {"do": "delete", "run": [run.pk for run in runs], "confirmed": "2"}
        admin_client.post(reverse("runs:act"), form)
    else:
        retention.save(retention.Rules(keep_days=1), by="ada")
        tasks.sweep()
    assert not Run.objects.exists()
    deleted = Entry.objects.filter(action="deleted", kind="run").order_by("name")
    assert {entry.name for entry in deleted} == {f"{run.pk}: one node pauses" for run in runs}
    origin = ("chaosboard", "data retention") if way == "sweep" else ("admin", way)
    assert [(entry.by, entry.through) for entry in deleted] == [origin] * 2
    assert deleted[0].changes["target"] == ["orders", None]


def test_public_links_are_logged_without_their_address(admin_client: Client) -> None:
    run = factories.run(state="done", verdict="held")
    admin_client.post(reverse("runs:share", args=[run.pk]), {"days": "7"})
    admin_client.post(reverse("share_overview"), {"days": "7"})
    report, overview = Share.objects.get(), OverviewShare.objects.get()
    for _ in range(2):
        admin_client.post(reverse("runs:take_back", args=[report.pk]))
        admin_client.delete(f"/api/v1/overview/shares/{overview.pk}")
    name = f"{report.pk} to run {run.pk}"
    assert logged("report link") == [("admin", "created", name), ("admin", "revoked", name)]
    assert [action for _, action, _ in logged("Overview link")] == ["created", "revoked"]
    everything = str(list(Entry.objects.values()))
    assert report.token not in everything
    assert overview.token not in everything


@pytest.mark.parametrize(
    ("model", "values"),
    [
        (Route, {"name": "pager"}),
        (StatusPage, {"title": "Shop"}),
        (SavedTemplate, {"name": "pause", "document": {}}),
        (History, {"name": "orders", "size": 1}),
    ],
)
def test_a_change_of_team_and_a_deletion_are_logged(model, values) -> None:
    row = model.objects.create(**values, team=teams.save("red"))
    row.team = teams.save("blue")
    row.save()
    assert Entry.objects.first().changes == {"team": ["red", "blue"]}
    row.delete()
    assert Entry.objects.first().action == "deleted"


def test_a_removed_attachment_is_logged(admin_client: Client) -> None:
    run = factories.run(state="done", verdict="held")
    reports.detach(reports.attach(run, [b"text"], "notes.txt", "ada"))
    assert [(action, name) for _, action, name in logged("attachment")] == [
        ("created", "notes.txt"),
        ("deleted", "notes.txt"),
    ]


def test_a_deleted_team_logs_who_lost_a_role(admin_client: Client) -> None:
    shop, production = teams.save("Shop"), Environment.objects.create(name="production")
    teams.set_role(factories.user("eva", None), Role.OWNER, shop)
    teams.set_role(factories.user("bob", None), Role.OPERATOR, shop, production)
    admin_client.post(reverse("delete_team", args=[shop.pk]))
    deleted = Entry.objects.filter(action="deleted", kind="user", by="admin")
    lost = {entry.name: entry.changes["role"][0] for entry in deleted if "role" in entry.changes}
    assert lost == {"eva in Shop": "owner", "bob in Shop in production": "operator"}


def test_a_deactivation_has_an_action_of_its_own(admin_client: Client) -> None:
    paul: User = factories.user("paul")
    admin_client.post(reverse("deactivate", args=[paul.pk]))
    admin_client.post(reverse("password_link", args=[paul.pk]))
    assert logged("user")[-2:] == [("admin", "deactivated", "paul"), ("admin", "reactivated", "paul")]
    page = admin_client.get(reverse("audit:list"), {"action": "deactivated"}).text
    assert '<option value="deactivated" selected>Deactivated' in page
    assert page.count("user paul") == 1


def test_the_first_and_the_last_day_of_the_calendar_can_be_searched(admin_client: Client) -> None:
    days = {"since": "0001-01-01", "until": "9999-12-31"}
    assert "user admin" in admin_client.get(reverse("audit:list"), days).text
    assert b"admin" in b"".join(admin_client.get(reverse("audit:export"), days))
