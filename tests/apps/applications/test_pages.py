"""The page of an application, and its buttons."""

import re
from datetime import timedelta

from django.db import connection
from django.test.utils import CaptureQueriesContext

from apps.accounts.models import Team
from apps.assessments.lists import running
from apps.assessments.lists.models import ListedResult, ListedTest, ListOfTests
from apps.assessments.models import Assessment
from apps.experiments.services import save_experiment
from apps.targets.models import Target
from tests.apps.applications.conftest import FAILED, perform, states_of
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories
from tests.support.rows.stored_assessments import HARD


def values(page, name, suffix=""):
    return re.findall(rf'name="{name}" value="([^"]*)"{suffix}', page.text)


def test_a_new_application_gets_its_first_list_from_the_proposals(shop, admin_client):
    url = f"/applications/{shop.pk}/"
    page = admin_client.get(url)
    assert "shop has no tests yet" in page.text
    assert f'hx-post="{url}propose/"' in page.text
    assert not ListOfTests.objects.exists()
    page = admin_client.post(f"{url}propose/")
    offered = values(page, "offered")
    assert values(page, "test", " checked") == offered != []
    assert "cache is down<small>Connections are reset.</small>" in page.text
    page = admin_client.post(f"{url}choose/", {"offered": offered, "test": offered[:2]}, follow=True)
    assert len(states_of(shop)) == 2
    assert "propose/" not in page.text
    assert "proposes" not in page.text
    assert values(page, "test", " checked") == []


def test_a_proposal_that_has_changed_since_the_page_is_not_added(test_list, shop, admin_client):
    url = f"/applications/{shop.pk}/"
    offered = values(admin_client.get(url), "offered")[:1]
    ListedTest.objects.filter(state="proposed").update(needed=["down stops 1"])
    page = admin_client.post(f"{url}choose/", {"offered": offered, "test": offered}, follow=True)
    assert "1 test changed in the meantime" in page.text
    assert len(states_of(shop)) == 3


def test_run_all_runs_what_the_page_has_shown(test_list, shop, admin_client):
    url = f"/applications/{shop.pk}/"
    shown = values(admin_client.get(url), "tests")[0]
    save_experiment(factories.document("db", name="added in another tab"), by="bob")
    page = admin_client.post(f"{url}run/", {"tests": shown, "version": "4.1"}, follow=True)
    assert "0 of 3 tests done" in page.text
    assert re.search(r"Now: <a [^>]*>cache is down</a>", page.text)
    assert "Run all" not in page.text
    assessment = Assessment.objects.get()
    assert "Tests of shop" in admin_client.get(assessment.get_absolute_url()).text
    perform(assessment, HARD, {"sale": FAILED})
    page = admin_client.get(url)
    assert "shop fails 2 of 4 tests" in page.text
    assert FAILED.headline in page.text
    assert "version 4.1" in page.text
    assert "1 of 3 tests passed, 2 failed" in admin_client.get(assessment.get_absolute_url()).text
    for tab in ("map", "findings", "history", "edit"):
        assert admin_client.get(f"{url}{tab}/").status_code == 200
    assert "1 of 4" in admin_client.get("/applications/").text


def test_a_pass_with_a_risk_says_so_and_the_estimate_follows_the_last_run(test_list, shop, admin_client):
    assessment = perform(running.start(test_list, by="ada"))
    Assessment.objects.update(since=assessment.finished_at - timedelta(minutes=7))
    ListedResult.objects.filter(test__dependency__name="db").update(text="db has one node.")
    page = admin_client.get(f"/applications/{shop.pk}/").text
    assert "shop passes all 3 tests, 1 with a risk" in page
    assert "Risk: db has one node." in page
    assert "Run all · about 7 min" in page


def test_each_role_gets_only_its_buttons(test_list, shop):
    url, test = f"/applications/{shop.pk}/", test_list.tests.filter(state="listed").first()
    viewer, operator = (client_of(factories.user(role, role)) for role in ("viewer", "operator"))
    assert "Run all" not in viewer.get(url).text
    assert "Remove" not in operator.get(url).text
    assert viewer.post(f"{url}run/", {"tests": test.pk}).status_code == 403
    assert operator.post(f"{url}tests/{test.pk}/remove/").status_code == 403
    assert operator.post(f"{url}choose/").status_code == 403
    operator.post(f"{url}run/", {"tests": test.pk})
    assert Assessment.objects.get().steps == 1


def test_a_service_of_another_team_has_a_neutral_name(test_list, shop):
    cache = Target.objects.get(name="cache")
    Target.objects.filter(pk=cache.pk).update(team=Team.objects.create(name="red"))
    perform(running.start(test_list, by="ada"), HARD)
    running.propose(test_list, "ada")
    client = client_of(factories.user("bob"))
    page = client.get(f"/applications/{shop.pk}/").text
    assert f"hidden-service-{cache.pk} is down" in page
    assert "cache" not in page
    assert client.get(f"/applications/{cache.pk}/").status_code == 404


def test_an_application_can_be_named_and_a_stale_form_is_refused(test_list, shop, admin_client):
    url = f"/applications/{shop.pk}/edit/"
    form = {"version": values(admin_client.get(url), "version")[0], "fail_on": "defects"}
    admin_client.post(url, form | {"name": "Orders <b>", "restart": "on"})
    assert "Orders &lt;b&gt; has not been tested yet" in admin_client.get(f"/applications/{shop.pk}/").text
    assert admin_client.post(url, form | {"name": "other"}).status_code == 409
    stored = ListOfTests.objects.get()
    assert (stored.entry.application_name, stored.options.restart) == ("Orders <b>", True)


def test_the_page_makes_as_many_queries_for_more_tests(test_list, shop, admin_client):
    def queries():
        perform(running.start(test_list, by="ada"), experiments=dict.fromkeys(["sale", "a", "b"], FAILED))
        admin_client.get(f"/applications/{shop.pk}/")
        with CaptureQueriesContext(connection) as made:
            admin_client.get(f"/applications/{shop.pk}/")
        return len(made)

    few = queries()
    for name in "ab":
        save_experiment(factories.document("db", name=name), by="ada")
    assert queries() == few
