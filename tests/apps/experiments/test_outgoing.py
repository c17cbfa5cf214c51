"""Faults on outgoing calls in the editor, on the map and in exports."""

import os
from types import SimpleNamespace

import pytest
from django.test import Client
from django.urls import reverse

from apps.experiments.foreign import to_chaos_toolkit
from apps.experiments.models import Experiment, ExperimentVersion
from apps.experiments.services import save_experiment
from apps.journeys import services as journeys
from apps.targets import hidden
from apps.targets.documents import veiled_documents
from apps.targets.models import Target
from engine.errors import BadInput
from engine.formats.document import dump, load
from tests.apps.experiments.conftest import kill_document, make_target
from tests.apps.experiments.test_pages import ADD, DRAW, drawn, fields_of

WHOLE = {
    "faults": [{"at": "0s", "for": "5s", "lose-response": {"nodes": ["all"], "to": "db"}}],
    "journeys": [{"name": "order", "steps": [{"get": "/orders"}, {"get": "/", "service": "mail"}]}],
    "abort_when": [{"journey": "order", "tolerance": {"availability": "< 20%"}, "over": "5s"}],
    "expect": {"calls_per_pass": 4, "gives_up_within": "3s"},
}


@pytest.fixture
def api(db: None) -> Target:
    api = make_target("api", "http", control="process", control_params={"match": f"no such {os.getpid()}"})
    api.depends_on.add(make_target("db"))
    make_target("mail", "http")
    return api


@pytest.fixture
def lost(api: Target) -> Experiment:
    return save_experiment(kill_document(target="api", steady_state=[{"probe": "http"}], **WHOLE), by="ada")


@pytest.mark.slow
def test_a_link_opens_the_editor_with_a_fault_on_these_calls(ada: Client, api: Target) -> None:
    page = ada.get(reverse("experiments:add"), {"target": api.pk, "to": "db"}).text
    assert '<datalist id="destinations"><option value="db">' in page
    assert '<option value="lose-response" data-title' in page  # not disabled, although the nodes have no link
    fields = fields_of(ada.post(DRAW, {**fields_of(page), "step-0-fault": "lose-response"}).text)
    assert ada.post(ADD, {**fields, "name": "lost", "step-0-lose-response-nodes": "n0"}).status_code == 302
    assert Experiment.objects.get().current.document["faults"][0]["lose-response"]["to"] == "db"


@pytest.mark.slow
def test_the_form_and_the_yaml_keep_journeys_and_limits(ada: Client, lost: Experiment) -> None:
    address = reverse("experiments:edit", args=[lost.pk])
    assert ada.post(address, drawn(ada, address)).status_code == 302
    assert lost.versions.count() == 1
    text = fields_of(ada.post(DRAW, {**drawn(ada, address), "do": "yaml"}).text)["text"]
    assert load(str(text))[0] == lost.current.document


def test_an_export_has_the_services_that_faults_and_journeys_name(lost: Experiment) -> None:
    exported = load(to_chaos_toolkit(lost)["configuration"]["experiment"])[0]
    assert [service["name"] for service in exported["targets"]] == ["api", "db", "mail"]
    assert {key: exported[key] for key in WHOLE} == {key: lost.current.document[key] for key in WHOLE}


@pytest.mark.parametrize(("name", "where"), [("db", "faults.0.lose-response.to"), ("mail", "journeys")])
def test_an_unknown_service_is_refused(api: Target, name: str, where: str) -> None:
    Target.objects.filter(name=name).update(name="renamed")
    with pytest.raises(BadInput) as error:
        save_experiment(kill_document(target="api", steady_state=[{"probe": "http"}], **WHOLE), by="ada")
    assert [problem.where for problem in error.value.problems] == [where]


def test_a_document_hides_the_services_of_other_teams(
    lost: Experiment, monkeypatch: pytest.MonkeyPatch
) -> None:
    stored = lost.current.document
    monkeypatch.setattr(hidden, "known", lambda: SimpleNamespace(hidden={7: "db", 8: "mail"}))
    shown = veiled_documents.redact_document(ExperimentVersion(), stored)
    assert shown["faults"][0]["lose-response"]["to"] == hidden.neutral(7)
    assert shown["journeys"][0]["steps"][1]["service"] == hidden.neutral(8)


def test_the_page_of_a_service_tells_its_way(ada: Client, api: Target) -> None:
    address = reverse("experiments:ways", args=[api.pk])
    assert address in ada.get(reverse("targets:detail", args=[api.pk])).text
    assert "No running process" in ada.get(address).text
    Target.objects.get(name="db").nodes.update(upstream="127.0.0.1:5432")
    assert "Behind a link: db" in ada.get(address).text


def test_limits_on_calls_need_a_fault_with_to(api: Target) -> None:
    with pytest.raises(BadInput) as error:
        save_experiment(kill_document(target="api", expect=WHOLE["expect"]), by="ada")
    assert [p.where for p in error.value.problems] == ["expect.calls_per_pass", "expect.gives_up_within"]


def test_an_export_has_the_services_that_stored_journeys_name(api: Target, lost: Experiment) -> None:
    make_target("search", "http")
    journeys.save({"name": "find", "steps": [{"get": "/", "service": "search"}]}, api, "ada")
    exported = load(to_chaos_toolkit(lost)["configuration"]["experiment"])[0]
    assert "search" in [service["name"] for service in exported["targets"]]


@pytest.mark.parametrize(("password", "in_place"), [("hunter-two", True), ("it's: hunter", False)])
def test_the_stored_yaml_has_no_password(api: Target, password: str, in_place: bool) -> None:
    login = {"name": "login", "steps": [{"post": "/login", "json": {"password": password}}]}
    text = f"# ours\n{dump(kill_document(target='api', journeys=[login]))}"
    version = save_experiment(text, by="ada").current
    assert "hunter" not in version.text
    assert load(version.text)[0]["journeys"][0]["steps"] == version.document["journeys"][0]["steps"]
    assert version.text.startswith("# ours") == in_place
