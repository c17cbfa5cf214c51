"""A role for one environment opens that environment alone."""

from datetime import timedelta
from importlib import import_module

import pytest
from django.apps import apps
from django.contrib.auth.models import User
from django.core.management import call_command
from django.db import connection
from django.test import Client
from django.utils import timezone

from apps.accounts import single_sign_on, teams
from apps.accounts.models import Member, RoleInEnvironment, Team
from apps.accounts.roles import Role
from apps.assessments.finding_list.assigning import assignable_users
from apps.assessments.models import Finding
from apps.audit.models import Entry
from apps.notifications.models import Route
from apps.targets.models import Environment, Target
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]


@pytest.fixture
def eva(admin_client: Client) -> User:
    """An operator of Payments in production. Payments and "no team" each have a service there and elsewhere."""
    payments, production = teams.save("Payments"), Environment.objects.create(name="production")
    for name in ("pay-live", "pay-staging", "shared-live", "shared-staging"):
        factories.target(name)
    Target.objects.filter(name__startswith="pay").update(team=payments)
    Target.objects.filter(name__endswith="live").update(environment=production)
    user = factories.user("eva", None)
    give(admin_client, user, "Payments", "production", "operator")
    return user


def give(admin: Client, user: User, team: str, environment: str, role: str) -> None:
    form = {"team": team, "environment": environment, "role": role}
    assert admin.post(f"/people/{user.pk}/roles/", form).status_code == 302


def seen_by(user: User) -> set[str]:
    client = Client()
    client.force_login(user, "django.contrib.auth.backends.ModelBackend")
    found = (
        row for row in Target.objects.all() if client.get(f"/api/v1/services/{row.pk}").status_code == 200
    )
    return {row.name for row in found}


def test_only_that_environment_opens(admin_client: Client, eva: User) -> None:
    assert seen_by(eva) == {"pay-live"}
    assert "All others" not in admin_client.get(f"/people/{eva.pk}/roles/").text
    assert "Operator in production" in admin_client.get("/people/teams/").text
    give(admin_client, eva, "", "production", "viewer")
    assert seen_by(eva) == {"pay-live", "shared-live"}
    findings = [Finding(target=Target.objects.get(name=name)) for name in ("pay-live", "pay-staging")]
    assert [eva in assignable_users(finding) for finding in findings] == [True, False]


def test_each_remove_button_removes_its_own_row(admin_client: Client, eva: User) -> None:
    remove = f"/people/roles/{Member.objects.get(user=eva).pk}/remove/"
    give(admin_client, eva, "Payments", "", "viewer")
    assert seen_by(eva) == {"pay-live", "pay-staging"}
    admin_client.post(remove)
    assert seen_by(eva) == {"pay-live"}
    give(admin_client, eva, "Payments", "", "viewer")
    exception = {"exception": RoleInEnvironment.objects.get().pk}
    for _tab in range(2):
        admin_client.post(remove, exception)
    assert seen_by(eva) == {"pay-live", "pay-staging"}
    admin_client.post(remove)
    assert not Member.objects.filter(user=eva).exists()


def test_commands_and_single_sign_on_open_no_more_than_they_name(
    admin_client: Client, eva: User, settings
) -> None:
    give(admin_client, eva, "", "production", "viewer")
    settings.OIDC_ROLES = {"sre": "operator"}
    single_sign_on._follow_groups(User.objects.get(pk=eva.pk), set())
    call_command("user", "eva", use_host="no")
    assert seen_by(eva) == {"pay-live", "shared-live"}
    call_command("user", "eva", role="viewer")
    assert seen_by(eva) == {"pay-live", "shared-live", "shared-staging"}
    settings.OIDC_ROLES = {"pay": "Payments:viewer"}
    single_sign_on._follow_groups(User.objects.get(pk=eva.pk), {"pay"})
    assert "pay-staging" in seen_by(eva)


def test_the_upgrade_removes_the_roles_that_were_added_unasked(eva: User) -> None:
    """Version 0.6.0 logged both rows in the same request. A person needs longer for two roles."""
    payments, production = Team.objects.get(), Environment.objects.get(name="production")

    def store(name: str, *entries: tuple[int, str, str]) -> User:
        user = factories.user(name, None)
        (member,) = Member.objects.bulk_create([Member(user=user, team=payments, role=Role.VIEWER)])
        RoleInEnvironment.objects.bulk_create(
            [RoleInEnvironment(member=member, environment=production, role=Role.OPERATOR)]
        )
        for second, action, place in entries:
            at = timezone.now() + timedelta(seconds=second)
            Entry.objects.create(
                at=at, action=action, kind="user", name=f"{name} in {place}", changes={"role": []}
            )
        return user

    together = [(0, "created", "Payments"), (0, "created", "Payments in production")]
    unasked = store("unasked", *together)
    kept = [
        store("asked", (0, "created", "Payments"), (9, "created", "Payments in production")),
        store("changed", *together, (60, "changed", "Payments")),
        store("unlogged"),
    ]
    import_module("apps.accounts.migrations.0007_remove_unasked_roles").remove_unasked_roles(
        apps, connection.schema_editor()
    )
    assert seen_by(unasked) == {"pay-live"}
    assert [seen_by(user) for user in kept] == [{"pay-live", "pay-staging"}] * 3
    assert Entry.objects.get(through="upgrade").name == "unasked in Payments"


def test_an_owner_of_one_environment_adds_no_destination_that_hears_of_the_others(
    admin_client: Client, eva: User
) -> None:
    give(admin_client, eva, "Payments", "production", "editor")
    client = Client()
    client.force_login(eva, "django.contrib.auth.backends.ModelBackend")
    route = {"name": "pager", "url": "json://127.0.0.1:1/", "timezone": "UTC"}
    answers = [
        client.post("/notifications/add/", route),
        client.post("/api/v1/notifications", route, content_type="application/json"),
    ]
    assert not Route.objects.exists()
    assert all("Owner in all of the team" in answer.text for answer in answers)
