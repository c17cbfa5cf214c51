"""The consent to data loss for a store of an application: in its plan, on resuming, in Verify fix and in schedules."""

import pytest

from apps.assessments import services
from apps.assessments.models import Assessment, Finding
from apps.schedules.services import save_schedule
from apps.targets.models import Target
from engine.assessment import Options, Plan
from tests.apps.assessments.test_schedules import fire
from tests.support.records import evidence
from tests.support.records.assessed import Taken
from tests.support.rows.stored_assessments import perform

pytestmark = pytest.mark.slow
RESTART = Options(only=("db#restart",))
LOST = "db1 has no volume."


@pytest.fixture
def shop(shop):
    Target.objects.filter(name="db").update(kind="etcd")
    return shop


def ends_db(plan: Plan) -> bool:
    return any(name == "db" for step in plan.steps for _, _, name in step.endings)


def test_the_plan_of_an_application_has_the_checkbox_if_a_store_needs_it(shop, admin_client):
    address = f"/services/{shop.pk}/assess/"
    with evidence.known():
        page = admin_client.get(address)
    assert ends_db(page.context["plan"])
    assert 'name="allow_data_loss"' not in page.text

    with evidence.known(why_empty=LOST):
        page = admin_client.get(address)
        assert not ends_db(page.context["plan"])
        assert LOST in page.text
        assert 'name="allow_data_loss"' in page.text
        page = admin_client.post(address, {"allow_data_loss": "on"}, headers={"HX-Request": "true"})
    assert "<b>May destroy the data of</b> db." in page.text
    assert 'name="allow_data_loss"' in page.text


def test_resuming_asks_if_the_data_is_at_risk_by_then(shop, admin_client):
    with evidence.known():
        assessment = services.begin(shop, RESTART, by="ada")
    services.stop(assessment, "ada")
    perform(assessment)
    address = f"/assessments/{assessment.pk}/resume"
    with evidence.known(why_empty=LOST):
        assert LOST in admin_client.post(f"/api/v1{address}").json()["error"]
        assert LOST in admin_client.post(f"{address}/").text
        assert Assessment.objects.get().state == "stopped"
        admin_client.post(f"{address}/", {"confirmed": "yes"})
    assert Assessment.objects.get().state == "running"


def test_verify_fix_is_refused_if_the_data_is_at_risk_by_then(shop, admin_client):
    with evidence.known():
        perform(
            services.begin(shop, RESTART, by="ada"),
            {"db#restart": Taken(failing=["browse"], stuck=["browse"])},
            1,
        )
    services.stop(Assessment.objects.get(), "ada")
    row = Finding.objects.filter(data__question="restart").first()
    api = f"/api/v1/findings/{row.pk}/verify"
    with evidence.known(why_empty=LOST):
        assert LOST in admin_client.post(api).json()["error"]
        assert "Data at risk" in admin_client.post(f"/findings/{row.pk}/again/").text
        assert not row.checks.exists()
        admin_client.post(api, {"allow_data_loss": True}, content_type="application/json")
    assert Plan.from_dict(row.checks.get().plan).steps[0].may_lose_data


def test_a_schedule_leaves_out_an_agreed_kill_once_it_can_destroy_data(
    shop, django_capture_on_commit_callbacks
):
    with django_capture_on_commit_callbacks(
        execute=True
    ):  # the nodes are asked, and their driver loses nothing
        save_schedule({"cron": "0 * * * *", "timezone": "UTC", "enabled": True, "service": "shop"}, by="ada")
    assessment = fire(1).assessment
    assert ends_db(Plan.from_dict(assessment.plan))
    services.stop(assessment, "ada")
    with evidence.known(why_empty=LOST):
        assert not ends_db(Plan.from_dict(fire(4).assessment.plan))
