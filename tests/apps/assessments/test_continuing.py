"""A quick assessment goes on with what it left out."""

import re
from collections import Counter

import pytest

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments import page as _page
from apps.assessments import services
from apps.assessments.models import Assessment
from apps.targets.models import Environment, Target
from engine.assessment import Options
from engine.errors import Refused
from tests.apps.assessments.conftest import client_of, let_pass
from tests.support.records.assessed import Taken
from tests.support.rows import factories
from tests.support.rows.stored_assessments import CACHE_DOWN, perform

QUICK = Options(quick=True)
CHARGED_TWICE = Taken(duplicated={"charged": 3})


@pytest.fixture(autouse=True)
def _short_quick(monkeypatch) -> None:
    """The whole plan of this small shop would fit into three minutes."""
    monkeypatch.setattr("engine.assessment.plan_tuning.quick.PLANNED", 45.0)


def faults(steps) -> Counter:
    return Counter((step.whole, name) for step in steps for name in step.asked)


@pytest.mark.slow
def test_it_runs_each_remaining_fault_once_in_the_same_assessment(admin_client, shop) -> None:
    assessment = perform(services.begin(shop, QUICK, by="ada"))
    page, before = assessment.get_absolute_url(), assessment.attempts.count()
    remaining = admin_client.get(f"/api/v1/assessments/{assessment.pk}").json()["remaining"]
    shown = admin_client.get(page).text
    assert f"Continue with the {len(remaining)} remaining steps" in shown
    assert shown.count("Data that is only in their memory is lost.") == 1
    assert f"Not tested {len(assessment.report['not_tested'])}<" in shown
    assert shown.count("Add a journey that changes data") == 1

    admin_client.post(f"{page}continue/")
    plan = services.plan_of(perform(assessment))
    ran = [plan.step(attempt.step) for attempt in assessment.attempts.all()]
    assert faults(ran[before:]) == faults(plan.step(step["key"]) for step in remaining)
    assert faults(ran) == faults(services.preview(shop, by="ada").steps)
    assert (assessment.state, assessment.report["complete"]) == ("done", True)
    again = admin_client.post(f"{page}continue/", follow=True).text
    assert "has no remaining steps" in again
    assert "Continue with" not in again


@pytest.mark.slow
def test_a_plan_of_the_last_release_continues_with_the_steps_that_had_no_time(shop) -> None:
    assessment = services.begin(shop, QUICK, by="ada")
    stored = {key: part for key, part in assessment.plan.items() if key != "full"}
    Assessment.objects.update(plan=stored | {"time_limit": 1.0})
    perform(assessment, {f"{services.plan_of(assessment).steps[0].whole}#hanging": CHARGED_TWICE})
    assert len(services.remaining_steps(assessment)) == assessment.steps - assessment.steps_done > 0
    services.run_remaining(assessment, "ada")
    assert perform(assessment).steps_done == assessment.steps


@pytest.mark.slow
def test_the_first_approval_does_not_cover_the_remaining_steps(admin_client, shop) -> None:
    Environment.objects.update(confirmation="approval")
    shop.environment.refresh_from_db()
    assessment = services.begin(shop, CACHE_DOWN, by="ada")
    admin_client.post(assessment.approval.get_absolute_url())
    assert perform(assessment).state == "done"
    answer = client_of(factories.user("bert", "operator")).post(
        f"/api/v1/assessments/{assessment.pk}/continue"
    )
    assessment.refresh_from_db()
    assert (answer.status_code, assessment.state, services.current_run(assessment)) == (409, "asked", None)
    assert "<b>Kills and restarts nodes of</b>" in admin_client.get(assessment.get_absolute_url()).text
    admin_client.post(assessment.approval.get_absolute_url())
    assert services.current_run(assessment)


@pytest.mark.slow
def test_a_canceled_request_to_continue_keeps_the_result(admin_client, shop) -> None:
    assessment = perform(services.begin(shop, CACHE_DOWN, by="ada"))
    result = Assessment.objects.values("state", "verdict", "plan", "report", "options", "finished_at")
    before = result.get()
    Environment.objects.update(confirmation="approval")
    admin_client.post(f"{assessment.get_absolute_url()}continue/")
    assert result.get()["state"] == "asked"
    services.stop(assessment, "ada")
    assert result.get() == before
    assert assessment.approval.state != "asked"


@pytest.mark.slow
def test_it_does_not_repeat_the_faults_of_deleted_runs(shop) -> None:
    assessment = perform(services.begin(shop, QUICK, by="ada"))
    assessment.attempts.first().run.delete()
    with pytest.raises(Refused, match="runs were deleted"):
        services.run_remaining(assessment, "ada")


@pytest.mark.slow
def test_a_refusal_leaves_the_assessment_as_it_was(shop) -> None:
    assessment = perform(services.begin(shop, CACHE_DOWN, by="ada"))
    before = Assessment.objects.values().get()
    viewer = client_of(factories.user("vera", "viewer"))
    assert viewer.post(f"{assessment.get_absolute_url()}continue/").status_code == 403
    services.begin(shop, CACHE_DOWN, by="ada")
    with pytest.raises(Refused, match="is still active"):
        services.run_remaining(assessment, "ada")
    assert Assessment.objects.values().get(pk=assessment.pk) == before


@pytest.mark.slow
def test_the_remaining_steps_need_a_role_for_each_of_their_services(shop) -> None:
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    Target.objects.update(team=blue)
    Target.objects.filter(name="db").update(team=red, name="ledger")
    assessment = perform(services.begin(shop, CACHE_DOWN, by="root"))
    teams.set_role(bert := factories.user("bert", None), Role.OPERATOR, blue)
    client, address = client_of(bert), f"/api/v1/assessments/{assessment.pk}"
    shown = client.post(f"{assessment.get_absolute_url()}continue/", follow=True).text
    assert "you don&#x27;t have the role Operator" in shown
    assert "ledger" not in shown + client.get(address).text + client.get(f"{address}/plan").text
    assert Assessment.objects.get().state == "done"


def test_the_time_left_falls_during_a_run_and_rises_when_that_is_overdue(shop) -> None:
    assessment = services.begin(shop, by="ada")
    first = services.time_left(assessment)
    assert first == pytest.approx(assessment.plan["duration"], abs=10)
    let_pass(seconds=10)
    assert services.time_left(assessment) < first
    let_pass(minutes=5)
    assert services.time_left(assessment) > first


@pytest.mark.slow
def test_the_page_gives_a_time_that_follows_a_lowered_load(shop, admin_client) -> None:
    assessment = services.begin(shop, by="ada")
    usual = _page.estimate_seconds_left(assessment)
    assessment.report |= {"pace": "Load lowered.", "max_rate": 0.2, "check_interval": 7.0}
    assessment.save()
    lowered = _page.estimate_seconds_left(assessment)
    assert lowered > 2 * usual
    assert re.search(r"· about \d+ min left", admin_client.get(assessment.get_absolute_url()).text)
