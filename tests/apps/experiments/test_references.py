"""What names a service or a node follows it, says so before it breaks, and looks broken afterwards."""

from importlib import import_module
from typing import Any

import pytest
from django.apps import apps
from django.test import Client
from django.urls import reverse

from apps.accounts.models import Team
from apps.audit.models import Entry
from apps.experiments import offers, validity
from apps.experiments.editor_page.editor import Editor
from apps.experiments.models import Experiment, ExperimentVersion, SavedTemplate
from apps.experiments.services import save_experiment
from apps.journeys import services as journeys
from apps.journeys.models import Journey
from apps.notifications.models import Route
from apps.runs import services as runs
from apps.runs.changes.storing import incomparable_figures
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Approval, Run
from apps.schedules.models import Schedule
from apps.schedules.services import save_schedule
from apps.status.models import ShownService, StatusPage
from apps.targets.models import Environment, Target
from apps.targets.services import delete_target, save_target
from engine.errors import Refused
from engine.formats.document import load
from tests.apps.experiments.test_pages import fields_of
from tests.support.rows import factories

TEXT = """\
# Größe matters
name: all places
target: web  # the shop
steady_state:
  - {probe: tcp}
  - {service: basic, probe: tcp}
watch: [basic, {service: "cache", expect: {recover_within: 5s}}]
abort_when:
  - {probe: basic tcp, tolerance: {availability: "< 10%"}}
journeys:
  - {name: buy, steps: [{get: /}, {get: /, service: basic}]}
faults:
  - {for: 1s, pause: {nodes: "web-1, web-2"}}  # two of three
  - {at: 2s, for: 1s, service: cache, pause: {nodes: [cache-1]}}
"""


def add_service(name: str, port: int) -> Target:
    made = factories.target(name)
    made.kind = "http"
    made.save()
    for i, row in enumerate(made.nodes.all(), 1):
        row.name, row.address = f"{name}-{i}", f"127.0.0.1:{port + i}"
        row.save()
    return made


def change(client: Client, name: str, /, **data: object) -> Any:
    key = Target.objects.get(name=name).pk
    return client.put(f"/api/v1/services/{key}", data, content_type="application/json")


def nodes_named(service: str, *names: str) -> list[dict[str, object]]:
    nodes = Target.objects.get(name=service).to_engine().to_dict()["nodes"]
    return [{**node, "name": name} for node, name in zip(nodes, names, strict=False)]


def text_of(experiment: Experiment) -> str:
    assert experiment.current
    return str(experiment.current.text)


@pytest.fixture
def experiment(db: None) -> Experiment:
    for port, name in enumerate(("web", "cache", "basic")):
        add_service(name, 10 * port)
    return save_experiment(TEXT, by="root")


def test_every_name_follows_its_service_or_node(admin_client: Client, experiment: Experiment) -> None:
    finished = factories.run(experiment, state="done")
    for old, new in (("web", "shop"), ("cache", "yes"), ("basic", "cache")):
        assert change(admin_client, old, name=new).status_code == 200
    nodes = nodes_named("shop", "web-2", "first", "web-1")
    assert change(admin_client, "shop", nodes=nodes, force=True).status_code == 200
    assert (
        text_of(experiment)
        == """\
# Größe matters
name: all places
target: shop  # the shop
steady_state:
  - {probe: tcp}
  - {service: cache, probe: tcp}
watch: [cache, {service: "yes", expect: {recover_within: 5s}}]
abort_when:
  - {probe: cache tcp, tolerance: {availability: "< 10%"}}
journeys:
  - {name: buy, steps: [{get: /}, {get: /, service: cache}]}
faults:
  - {for: 1s, pause: {nodes: "web-2, first"}}  # two of three
  - {at: 2s, for: 1s, service: "yes", pause: {nodes: [cache-1]}}
"""
    )
    followed = experiment.current
    assert followed
    assert Experiment.objects.get().problem == ""
    assert save_experiment(followed.text, by="root", instance=experiment).current == followed
    assert runs.request_run(Experiment.objects.get()).version == followed
    finished.refresh_from_db()
    assert finished.version.text == TEXT
    assert finished.version.present_document == followed.document
    assert not incomparable_figures(finished.version.document_without_names, followed.document_without_names)


def test_a_clone_of_an_earlier_version_gets_the_present_names_in_its_own_layout(
    admin_client: Client, experiment: Experiment
) -> None:
    first = experiment.current
    nodes = nodes_named("web", "one", "web-2", "web-3")
    assert change(admin_client, "web", nodes=nodes, force=True).status_code == 200
    assert Editor.cloned(first).text == TEXT.replace("web-1", "one")


@pytest.mark.parametrize("by_page", [False, True])
def test_a_rename_names_the_experiments_whose_alert_labels_keep_the_old_name(
    admin_client: Client, db: None, by_page: bool
) -> None:
    shop = save_target({"name": "shop", "kind": "tcp", "nodes": [{"address": "127.0.0.1:1"}]}, force=True)
    labels = {
        "same": "service=shop",
        "part": "job=prod/Shop-api",
        "other": "app=workshop",
        "new": "app=shop-2",
    }
    for name, line in labels.items():
        expect = {"no_alerts": True, "alert_labels": line}
        document = {"name": name, "target": "shop", "steady_state": [{"probe": "tcp"}], "expect": expect}
        save_experiment(document, by="root")
    assert "warnings" not in change(admin_client, "shop", description="No rename").json()
    if by_page:
        page = f"/services/{shop.pk}/edit/"
        fields = fields_of(admin_client.get(page).text) | {"name": "shop-2", "force": "on"}
        _, warning = map(str, admin_client.post(page, fields, follow=True).context["messages"])
    else:
        (warning,) = change(admin_client, "shop", name="shop-2").json()["warnings"]
    assert warning.startswith("The alert labels of “part” and “same” still name shop.")


def test_a_node_follows_a_form_that_also_changes_its_address(admin_client: Client, db: None) -> None:
    web = save_target(
        {"name": "web", "kind": "tcp", "nodes": [{"name": "a", "address": "127.0.0.1:1"}]}, force=True
    )
    key, page = web.nodes.get().pk, f"/services/{web.pk}/edit/"
    edits = {"nodes-0-name": "b", "nodes-0-address": "127.0.0.1:2", "force": "on"}
    assert admin_client.post(page, fields_of(admin_client.get(page).text) | edits).status_code == 302
    assert web.nodes.get(pk=key).name == "b"


def test_the_new_name_of_a_node_is_logged_and_makes_older_forms_stale(
    admin_client: Client, experiment: Experiment
) -> None:
    seen = admin_client.get(f"/api/v1/services/{experiment.target_id}").json()["version"]
    change(admin_client, "web", nodes=nodes_named("web", "first", "web-2", "web-3"), force=True)
    assert Entry.objects.filter(kind="node").latest("pk").changes == {"name": ["web-1", "first"]}
    assert change(admin_client, "web", description="late", version=seen).status_code == 409


def test_a_rename_changes_neither_responsibility_nor_what_waits(
    admin_client: Client, experiment: Experiment
) -> None:
    factories.user("eva")
    save_schedule({"experiment": experiment.name, "cron": "0 * * * *"}, by="eva")
    queued = runs.request_run(experiment)
    Environment.objects.update(confirmation="approval")
    with pytest.raises(ApprovalNeeded):
        runs.request_run(Experiment.objects.get(), by="eva")
    change(admin_client, "web", name="shop", nodes=nodes_named("web", "a", "b", "c"), force=True)
    queued.refresh_from_db()
    assert (queued.version, queued.target_document["name"]) == (experiment.current, "shop")
    assert Schedule.objects.get().created_by == "eva"
    approved = runs.approve(Approval.objects.get(), "admin")
    assert approved
    assert approved.version.document["target"] == "shop"


def test_templates_and_scheduled_assessments_follow(admin_client: Client, experiment: Experiment) -> None:
    document = load(TEXT)[0]
    offers.save_template(
        save_experiment({**document, "name": "one", "faults": document["faults"][:1]}, by=""), ""
    )
    schedule = save_schedule({"service": "web", "cron": "0 * * * *"}, by="admin")
    Schedule.objects.update(assesses={"only": ["basic", "web -> basic#down"]})
    change(admin_client, "basic", name="plain")
    change(admin_client, "web", name="we")
    assert SavedTemplate.objects.get().document["steady_state"][1]["service"] == "plain"
    schedule = Schedule.objects.get(pk=schedule.pk)
    assert schedule.assesses == {"only": ["plain", "we -> plain#down"]}
    assert schedule.experiment.name == "Assessment of we"
    delete_target(Target.objects.get(name="plain"))
    assert Schedule.objects.get().problem == "plain was deleted."
    assert SavedTemplate.objects.get().document["steady_state"][1]["service"] == "deleted:plain"


def test_a_namesake_inherits_nothing_and_all_lists_show_the_cause(
    admin_client: Client, experiment: Experiment
) -> None:
    save_schedule({"experiment": experiment.name, "cron": "0 * * * *"}, by="admin")
    delete_target(Target.objects.get(name="basic"))
    add_service("basic", 50)
    change(admin_client, "cache", name="store")
    for page in ("/", "/experiments/", experiment.get_absolute_url(), "/schedules/", f"/services/{experiment.target_id}/",
                 "/api/v1/experiments", "/api/v1/schedules"):  # fmt: skip
        assert "basic was deleted." in admin_client.get(page).text, page
    with pytest.raises(Refused, match="basic was deleted"):
        runs.request_run(experiment)
    save_experiment(text_of(experiment), by="root", instance=experiment)
    assert not Experiment.objects.get().problem
    assert runs.request_run(experiment)


def test_a_new_node_with_an_old_name_inherits_nothing(admin_client: Client, experiment: Experiment) -> None:
    first, *others = nodes_named("web", "web-1", "web-2", "web-3")
    refused = change(admin_client, "web", nodes=others)
    assert refused.status_code == 409
    assert "Node web-1 was deleted" in refused.text
    assert "all places" in refused.text
    assert Target.objects.get(name="web").nodes.count() == 3
    for nodes in (others, [first, *others]):
        assert change(admin_client, "web", nodes=nodes, force=True).status_code == 200
    assert Experiment.objects.get().problem == "Node web-1 was deleted."


def test_a_move_says_what_it_would_break(admin_client: Client, experiment: Experiment) -> None:
    save_schedule({"experiment": experiment.name, "cron": "0 * * * *"}, by="admin")
    Team.objects.create(name="other")
    assert "Its team no longer sees cache" in change(admin_client, "cache", team="other").text
    cache = Target.objects.get(name="cache")
    cache.nodes.update(control="", control_params={})
    page = f"/services/{cache.pk}/edit/"
    assert "injects a fault into cache" in admin_client.get(page).text
    fields = fields_of(admin_client.get(page).text) | {"environment": "staging", "force": "on"}
    asked = admin_client.post(page, fields)
    assert "would break" in asked.text
    assert "no longer in the environment" in asked.text
    assert "0 * * * *" in asked.text
    assert Target.objects.get(name="cache").environment.name == "default"
    assert not Experiment.objects.get().problem
    assert admin_client.post(page, fields | {"break": "on"}).status_code == 302
    assert Experiment.objects.get().problem == "cache is no longer in the environment of web."


def test_the_advice_of_the_delete_page_leads_to_the_goal(
    admin_client: Client, experiment: Experiment
) -> None:
    factories.run(experiment, state="done")
    page = f"/services/{experiment.target_id}/delete/"
    assert "Delete the experiment and run first." in admin_client.get(page).text
    admin_client.delete(f"/api/v1/experiments/{experiment.pk}")
    shown = admin_client.get(page).text
    assert "Delete the run first." in shown
    assert "/runs/?service=web" in shown
    assert "all places" not in shown
    Run.objects.get().delete()
    assert admin_client.post(page).status_code == 302
    assert not Experiment.objects.exists()
    assert not Target.objects.filter(name="web").exists()


def test_deleting_a_service_names_its_destinations_and_status_pages(admin_client: Client, db: None) -> None:
    service = factories.target()
    Route.objects.create(name="pager").targets.add(service)
    ShownService.objects.create(
        page=StatusPage.objects.create(title="Public", key="k"), target=service, name="Shop"
    )
    page = f"/services/{service.pk}/delete/"
    for answer in (admin_client.get(page), admin_client.post(page, follow=True)):
        assert "pager" in answer.text
        assert "Public" in answer.text


def test_a_journey_that_lost_its_service_says_so(admin_client: Client, experiment: Experiment) -> None:
    web, lost = experiment.target, add_service("dj-db", 50)
    steps = [{"get": "/"}, {"get": "/", "service": "dj-db"}]
    journey = journeys.save({"name": "order", "steps": steps}, web, "admin")
    delete_target(lost)
    add_service("dj-db", 60)
    tried = admin_client.post(reverse("journeys:edit", args=[journey.pk]), {"do": "try"})
    for answer in (tried, *map(admin_client.get, ("/", f"/services/{web.pk}/", "/experiments/"))):
        assert "dj-db was deleted." in answer.text
        assert "hidden-service" not in answer.text
    journeys.delete(Journey.objects.get())
    assert not Experiment.objects.get().problem


def test_stored_names_get_their_keys_or_make_the_experiment_invalid(experiment: Experiment) -> None:
    before = ExperimentVersion.objects.get().references
    store_keys = import_module("apps.experiments.migrations.0007_keys_of_stored_names").store_keys
    for old, new in (("web", "shop"), ("cache", "store"), ("basic", "plain")):
        Target.objects.filter(name=old).update(name=new)
    ExperimentVersion.objects.update(references={})
    store_keys(apps, None)
    assert ExperimentVersion.objects.get().references == before | {
        "services": before["services"] | {"basic": None}
    }
    assert Experiment.objects.get().problem == "basic was renamed or deleted."
    validity.check_oldest()
    assert "target: shop" in text_of(experiment)
    assert "service: basic" in text_of(experiment)
    assert Experiment.objects.get().problem == "basic was renamed or deleted."
