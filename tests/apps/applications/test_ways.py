"""The ways to an application's page, and onto its list."""

from unittest.mock import Mock

import pytest
from selectolax.lexbor import LexborHTMLParser

from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import ListedTest
from apps.dashboard.overview import Overview
from apps.dashboard.overview.listed import public_view
from apps.dashboard.search import search
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.runs.models import Run
from apps.schedules.models import Schedule
from apps.targets.models import Target
from engine.formats.document import dump
from tests.apps.applications.conftest import FAILED, perform, states_of
from tests.apps.experiments.conftest import kill_document, make_target
from tests.apps.experiments.test_start import START, text
from tests.support.rows import factories


@pytest.fixture
def blog(shop):
    """A second application, which shares db with the shop."""
    entry = factories.target("blog")
    entry.depends_on.add(Target.objects.get(name="db"))
    return entry


def schedule_list(entry):
    stand_in = factories.experiment(entry, name="stand-in")
    Experiment.objects.filter(pk=stand_in.pk).update(archived=True)
    Schedule.objects.create(experiment=stand_in, test_list=proposals.list_of(entry), cron="0 3 * * 1")


def page_of(entry):
    return f"/applications/{entry.pk}/"


def test_save_puts_a_test_of_a_shared_store_on_that_list_once(shop, blog, admin_client):
    page = LexborHTMLParser(admin_client.get(START, {"application": blog.pk}).text)
    assert {name.text() for name in page.css(".picker .service b")} == {"blog", "db"}
    assert page.css_first("[name=application]").attributes["value"] == str(blog.pk)
    choices = {"application": blog.pk, "action": "pause", "target": Target.objects.get(name="db").pk}
    schedule_list(blog)
    summary = admin_client.post(f"{START}summary/", choices)
    assert text(summary, "#joins") == "This test goes on the list of blog. The list's schedule will run it."
    for _ in range(2):
        answer = admin_client.post(START, choices | {"save": "yes"}, follow=True)
        assert answer.redirect_chain[-1][0] == page_of(blog)
        assert "The schedule will run it." in answer.text
    assert (len(states_of(blog)), states_of(shop), Run.objects.count()) == (1, {}, 0)


def test_save_finds_the_application_of_a_service(shop, admin_client):
    choices = {"action": "pause", "target": Target.objects.get(name="db").pk, "save": "yes"}
    assert admin_client.post(START, choices, follow=True).redirect_chain[-1][0] == page_of(shop)
    assert len(states_of(shop)) == 1


def test_a_schedule_gets_a_risk_to_data_only_after_a_confirmation(db, admin_client):
    store = make_target(kind="redis")
    schedule_list(store)
    experiment = save_experiment(kill_document(), by="ada")
    address = f"/experiments/{experiment.pk}/list/?application={store.pk}"
    assert address in admin_client.get(experiment.get_absolute_url()).text
    assert "Add anyway" in admin_client.post(address).text
    assert states_of(store) == {}
    admin_client.post(address, {"confirmed": "yes"})
    assert list(states_of(store)) == [experiment.name]


def test_the_editor_and_the_templates_return_to_the_application(shop, blog, admin_client):
    choices = {"application": blog.pk, "action": "pause", "target": Target.objects.get(name="db").pk}
    editor = admin_client.post(START, choices | {"editor": "yes"})
    address = LexborHTMLParser(editor.text).css_first("#editor").attributes["action"]
    typed = {"mode": "yaml", "text": dump(factories.document("db", name="typed"))}
    assert admin_client.post(address, typed, follow=True).redirect_chain[-1][0] == page_of(blog)

    query = {"application": blog.pk, "target": choices["target"]}
    templates = LexborHTMLParser(admin_client.get("/experiments/templates/", query).text)
    assert {option.text() for option in templates.css("#target option")} == {"blog", "db"}
    button = templates.css_first("button[name=template]")
    for _ in range(2):
        given = {"template": button.attributes["value"]}
        answer = admin_client.post(button.parent.attributes["action"], given, follow=True)
        assert answer.redirect_chain[-1][0] == page_of(blog)
    assert (len(states_of(blog)), states_of(shop)) == (2, {})


def test_an_experiment_of_another_application_is_saved_but_not_added(shop, blog, admin_client):
    typed = {"mode": "yaml", "text": dump(factories.document("cache", name="typed"))}
    answer = admin_client.post(f"/experiments/add/?application={blog.pk}", typed, follow=True)
    assert "not part of this application" in answer.text
    assert (states_of(blog), list(states_of(shop))) == ({}, ["typed"])


@pytest.mark.parametrize("is_listed", [True, False])
def test_a_pass_is_outdated_after_its_limit_has_changed(test_list, shop, admin_client, is_listed):
    perform(running.start(test_list, by="ada"))
    sale = Experiment.objects.get(name="sale")
    if not is_listed:
        editing.remove_tests(test_list, ListedTest.objects.filter(experiment=sale), "ada")
    pages = ("/experiments/", sale.get_absolute_url())
    assert not any("Outdated" in admin_client.get(page).text for page in pages)
    save_experiment(sale.current.document | {"expect": {"recover_within": "1s"}}, by="ada", instance=sale)
    assert all("The experiment has changed since" in admin_client.get(page).text for page in pages)
    offered = "Remove from list" if is_listed else "Add to list"
    assert offered in text(admin_client.get(sale.get_absolute_url()), "#lists")


@pytest.mark.parametrize("has_run", [True, False])
def test_undoing_a_deletion_counts_as_a_change_of_the_list(
    test_list, shop, admin_client, monkeypatch, has_run
):
    sale = Experiment.objects.get(name="sale")
    if has_run:
        factories.run(sale, state="done")
    admin_client.post(f"/experiments/{sale.pk}/delete/")
    assert "sale" not in states_of(shop)
    monkeypatch.setattr(editing, "ON_CHANGE", [follow := Mock()])
    admin_client.post("/undo/")
    assert "sale" in states_of(shop)
    assert [(one.args[0], str(one.args[1])) for one in follow.call_args_list] == [(test_list, "admin")]


def test_the_other_pages_lead_to_the_application(test_list, shop, admin_client):
    perform(running.start(test_list, by="ada"), experiments={"sale": FAILED})
    db, run = Target.objects.get(name="db"), Run.objects.get(version__experiment__name="sale")
    for page in ("/", f"/services/{db.pk}/", f"/runs/{run.pk}/report/"):
        assert f'href="{page_of(shop)}"' in admin_client.get(page).text, page
    assert text(admin_client.get("/"), "#applications [data-label='Tests passed']") == "2 of 3"
    assert public_view(Overview()).applications.rows[0].tally.total == 3
    assert page_of(shop) in {hit.address for hit in search("shop", edits=False)}
    question = text(admin_client.get(f"/services/{Target.objects.get(name='cache').pk}/delete/"), "#uses")
    assert "Application shop has the test “cache is down" in question


@pytest.mark.parametrize(("control", "page"), [("memory", "/applications/{}/"), ("", "/services/{}/assess/")])
def test_a_new_cluster_asks_for_access_only_if_it_needs_it(db, admin_client, monkeypatch, control, page):
    cluster = make_target(kind="redis", control=control, control_params={})
    monkeypatch.setattr("engine.inspection.access.hosts.processes.is_this_host", lambda _: False)
    monkeypatch.setattr("apps.dashboard.setup_stores.add_cluster", lambda *_: (cluster, []))
    answer = admin_client.post("/services/address/add/", {"url": "redis://127.0.0.1:9100"})
    assert answer.url == page.format(cluster.pk)
