"""Objectives are entered in four ways, and experiments refer to them."""

import re

import pytest
import yaml

from apps.applications import content, lookup
from apps.applications.files import exporting
from apps.assessments.lists import basis, editing, running
from apps.assessments.lists.models import ListedResult
from apps.audit.models import Entry
from apps.experiments.editor_page.draft import Draft
from apps.experiments.models import Experiment
from apps.experiments.services import import_experiment, save_experiment
from apps.runs import services as runs
from apps.targets.models import Environment, Target
from engine.errors import BadInput
from engine.experiment.objectives import Objectives
from tests.apps.applications.conftest import PASSED, perform, states_of
from tests.support.rows import factories

PAUSE = {"id": "f0", "name": "pause", "line": "", "nodes": [], "state": "clean", "text": "", "injected_at": 3}


def form_of(page):
    """Returns what a browser would send of the settings."""
    inputs = re.findall(r'<input type="(?:text|hidden)" name="([^"]+)"(?: value="([^"]*)")?', page.text)
    return dict(inputs) | {"fail_on": "defects"}


def stored(service):
    return Target.objects.get(pk=service.pk).objectives


def test_the_settings_change_them_and_that_is_audited_and_outdates_passes(test_list, shop, admin_client):
    perform(running.start(test_list, by="ada"))
    url = f"/applications/{shop.pk}/edit/"
    first, second = form_of(admin_client.get(url)), form_of(admin_client.get(url))

    page = admin_client.post(url, first | {"rpo": "5"})
    assert (page.status_code, "Enter a time with its unit" in page.text) == (400, True)
    assert set(states_of(shop).values()) == {"passed"}
    assert admin_client.post(url, first | {"rpo": "5m"}).status_code == 302
    assert admin_client.post(url, second | {"rpo": "1m"}).status_code == 409

    assert stored(shop) == Objectives(rpo=300)
    assert Entry.objects.filter(kind="service").latest("pk").changes == {"rpo": [None, 300]}
    assert set(states_of(shop).values()) == {basis.CHANGES["objectives"]}
    assert yaml.safe_load(exporting.export_application(lookup.get_application(shop.pk)))["objectives"] == {
        "rpo": "5m"
    }


def test_the_settings_keep_what_another_form_has_changed_and_name_a_stricter_limit(shop, admin_client):
    url = f"/applications/{shop.pk}/edit/"
    opened = form_of(admin_client.get(url))
    Target.objects.filter(name="shop").update(rto=60)
    Target.objects.filter(name="db").update(rto=8)
    admin_client.post(url, opened | {"max_lost_writes": "0"})
    assert stored(shop) == Objectives(rto=60, max_lost_writes=0)
    assert "Another of its services sets 8" in admin_client.get(url).text


def test_results_from_before_there_was_an_rpo_stay_valid(test_list, shop):
    Target.objects.filter(name="shop").update(rto=30, max_lost_writes=0)
    perform(running.start(test_list, by="ada"))
    assert {row.basis["objectives"] for row in ListedResult.objects.all()} == {basis.checksum([30.0, 0])}


def test_the_api_takes_both_names_of_the_rto(shop, admin_client):
    service = {
        "name": "shop",
        "kind": shop.kind,
        "nodes": [node.to_dict() for node in shop.to_engine().nodes],
    }

    def put(**given):
        return admin_client.put(f"/api/v1/services/{shop.pk}", service | given, "application/json").json()

    answer = put(rto="1m", rpo="0s")
    assert [answer[key] for key in ("rto", "max_downtime", "rpo")] == [60, 60, 0]
    assert put(max_downtime="2m")["rto"] == 120
    assert "another name of" in str(put(rto="1m", max_downtime="2m"))


@pytest.mark.parametrize(("max_duration", "longest"), [(None, "70s"), (30, "30s")])
def test_a_new_test_refers_to_the_rto_within_the_guard_rails(shop, admin_client, max_duration, longest):
    Target.objects.filter(name="shop").update(rto=60)
    Environment.objects.update(max_duration=max_duration)
    given = {"target": Target.objects.get(name="db").pk, "action": "kill", "schedule": "yes"}
    admin_client.post("/experiments/start/", given)
    document = Experiment.objects.latest("pk").current.document
    assert (document["faults"][0]["for"], document["faults"][0]["until"]) == (longest, "10s, recovered")
    assert document.keys().isdisjoint(("expect", "objectives"))


def test_the_editor_proposes_a_limit_only_without_an_rto(shop):
    Target.objects.filter(name="shop").update(rto=8)
    draft = Draft.fresh(Target.objects.get(name="db").to_engine())
    assert draft.values["expect_users_recover_within"] == ""
    draft.aim(factories.target("other").to_engine())
    assert draft.values["expect_users_recover_within"] == "5s"


def test_each_run_gets_the_present_objectives_and_no_experiment_copies_them(shop):
    experiment, given = save_experiment(factories.document("db", name="sale"), by="ada"), []
    for rpo in (10, 60):
        Target.objects.filter(name="shop").update(rpo=rpo)
        run = runs.request_run(experiment, by="ada")
        runs.execute(run.pk, lambda definition, *_, **__: given.append(definition.limits.rpo) or PASSED)
    assert given == [10, 60]
    with pytest.raises(BadInput, match="use the objectives of their application"):
        save_experiment(factories.document("db", name="copy", objectives={"rpo": "1m"}), by="ada")


def test_an_imported_file_gives_its_objectives_to_its_new_service(db):
    service = factories.target("sample").to_engine().to_dict() | {"name": "blog"}
    Target.objects.all().delete()
    document = factories.document("blog", targets=[service], objectives={"rpo": "1m"})
    experiment = import_experiment(yaml.safe_dump(document), by="ada")
    assert (stored(experiment.target), "objectives" in experiment.current.text) == (Objectives(rpo=60), False)


def test_earlier_runs_of_a_new_test_keep_their_loss_and_their_rollback(test_list):
    experiment = factories.experiment(Target.objects.get(name="db"), name="earlier")
    result = {"lost_for": 20.0, "limits": {}, "faults": [PAUSE | {"needed_rollback": True}]}
    result |= {"operations": {"acknowledged": 900, "lost": 400}}
    factories.run(experiment, state="done", ending="finished", verdict="violated", result=result)
    editing.add_experiment(test_list, experiment, "ada")
    row = ListedResult.objects.get()
    assert (row.lost, row.lost_for, row.needed_rollback) == (400, 20.0, True)
    assert content.lost_in_words(row).replace("\xa0", " ") == "400 writes, over 20.0 s"
