"""Nothing acts in the name of a deactivated user: an administrator hands it over, or it ends."""

import re
from datetime import timedelta
from types import SimpleNamespace

import pytest
from django.contrib.auth.models import User
from django.test import Client
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Token
from apps.accounts.roles import Role
from apps.audit.models import Entry
from apps.dashboard.overview import Overview, sharing
from apps.reports import services as reports
from apps.runs.controls import approvals
from apps.runs.models import Run
from apps.schedules.services import save_schedule
from apps.searches import services as searches
from apps.status.models import StatusPage
from apps.weekly.models import Subscription
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]


@pytest.fixture
def paul() -> SimpleNamespace:
    """An owner with a schedule and two links. olga is an owner too, otto an operator and vera a viewer."""
    user = factories.user("paul")
    for name, role in (("olga", "owner"), ("otto", "operator"), ("vera", "viewer")):
        factories.user(name, role)
    experiment = factories.experiment()
    run = factories.run(
        experiment, state="done", verdict="held", finished_at=timezone.now() - timedelta(days=1)
    )
    return SimpleNamespace(
        user=user,
        page=f"/people/{user.pk}/deactivate/",
        experiment=experiment,
        schedule=save_schedule({"experiment": experiment, "cron": "0 3 * * *"}, by="paul"),
        report=reports.share(run, 7, "paul"),
        overview=sharing.share(user, Overview(), 7),
    )


def choices(page: str) -> dict[str, list[str]]:
    """The users whom each row of the page offers."""
    selects = re.findall(r'<select[^>]* name="([a-z]+-\d+)"(.*?)</select>', page, re.DOTALL)
    return {name: re.findall(r'value="([^"]+)"', options) for name, options in selects}


def stored(row):
    return type(row).objects.get(pk=row.pk)


def working(paul: SimpleNamespace) -> list[bool]:
    return [Client().get(link.get_absolute_url()).status_code == 200 for link in (paul.report, paul.overview)]


def test_the_page_asks_first_and_offers_only_users_with_the_role(admin_client: Client, paul) -> None:
    Token.make(paul.user, "nightly CI")
    StatusPage.objects.create(title="Wall of the shop", key="k", created_by="paul")
    factories.user("gone", is_active=False)
    teams.set_role(factories.user("stranger", None), Role.OWNER, teams.save("Shipping"))
    assert f'href="{paul.page}"' in admin_client.get("/people/").text
    page = admin_client.get(paul.page).text
    assert choices(page) == {
        f"schedule-{paul.schedule.pk}": ["admin", "olga", "otto"],
        f"report-{paul.report.pk}": ["admin", "olga"],
        f"overview-{paul.overview.pk}": [
            "olga"
        ],  # the link would show more services in the name of the others
    }
    assert "nightly CI" in page
    assert "Wall of the shop" in page
    assert stored(paul.user).is_active


@pytest.mark.slow
def test_what_is_not_handed_over_ends_for_good(admin_client: Client, paul) -> None:
    weekly = Subscription.objects.create(user=paul.user, wanted=True, address="paul@example.org")
    approval = approvals.ask(
        paul.experiment.current, "paul", "hand", operator="paul", covers="", on_page=True
    )
    queued = factories.run(paul.experiment, requested_by="paul")
    search = searches.begin(paul.experiment, by=paul.user)
    others = save_schedule({"experiment": paul.experiment, "cron": "0 4 * * *"}, by="olga")
    assert working(paul) == [True, True]
    assert "paul deactivated" in admin_client.post(paul.page, follow=True).text
    admin_client.post(f"/people/{paul.user.pk}/link/")
    assert stored(paul.user).is_active
    assert working(paul) == [False, False]
    assert (stored(paul.schedule).enabled, stored(others).enabled, stored(weekly).wanted) == (
        False,
        True,
        False,
    )
    assert [stored(row).state for row in (approval, queued, search)] == ["refused", "done", "stopped"]
    assert not Run.objects.filter(state__in=Run.ACTIVE).exists()


@pytest.mark.slow
def test_what_is_handed_over_goes_on_and_is_logged(admin_client: Client, paul) -> None:
    search = searches.begin(paul.experiment, by=paul.user)
    admin_client.post(paul.page, dict.fromkeys(choices(admin_client.get(paul.page).text), "olga"))
    assert not stored(paul.user).is_active
    assert working(paul) == [True, True]
    assert (stored(paul.schedule).created_by, stored(paul.schedule).enabled) == ("olga", True)
    assert (stored(search).created_by, stored(search).state) == ("olga", "running")
    assert Run.objects.values_list("requested_by", "operator").get(state="queued") == ("olga", "olga")
    logged = Entry.objects.filter(by="admin", action="changed")
    assert {entry.kind for entry in logged if ["paul", "olga"] in entry.changes.values()} == {
        "schedule",
        "search",
        "report link",
        "Overview link",
    }


def test_a_choice_that_is_no_longer_possible_changes_nothing(admin_client: Client, paul) -> None:
    form = {f"schedule-{paul.schedule.pk}": "otto", f"report-{paul.report.pk}": "olga"}
    teams.set_role(User.objects.get(username="otto"), Role.VIEWER)
    page = admin_client.post(paul.page, form)
    assert (page.status_code, "otto can't take this over" in page.text) == (400, True)
    assert '<option value="olga" selected>' in page.text
    assert stored(paul.user).is_active
    assert (stored(paul.schedule).enabled, stored(paul.report).made_by) == (True, "paul")


def test_a_refused_deactivation_ends_nothing(admin_client: Client, paul) -> None:
    admin = User.objects.get(username="admin")
    link = reports.share(paul.report.run, 7, "admin")
    assert "only administrator" in admin_client.post(f"/people/{admin.pk}/deactivate/", follow=True).text
    assert stored(link).open


@pytest.mark.slow
def test_what_an_earlier_deactivation_left_is_suspended_until_it_is_handed_over(
    admin_client: Client, paul
) -> None:
    User.objects.filter(username="paul").update(is_active=False)
    assert working(paul) == [False, False]
    assert f'href="{paul.page}"' in admin_client.get("/people/").text
    admin_client.post(paul.page, {f"report-{paul.report.pk}": "olga"})
    assert working(paul) == [True, False]


@pytest.mark.slow
def test_what_an_earlier_deactivation_left_does_not_come_back(admin_client: Client, paul) -> None:
    User.objects.filter(username="paul").update(is_active=False)
    admin_client.post(f"/people/{paul.user.pk}/link/")
    assert stored(paul.user).is_active
    assert (working(paul), stored(paul.schedule).enabled) == ([False, False], False)


def test_reset_password_in_an_old_tab_reactivates_nobody(admin_client: Client, paul) -> None:
    assert 'name="is_active"' in admin_client.get("/people/").text
    admin_client.post(paul.page)
    page = admin_client.post(f"/people/{paul.user.pk}/link/", {"is_active": "1"}, follow=True)
    assert "paul is deactivated" in page.text
    assert not stored(paul.user).is_active
