"""Nothing that is stored gains a kill, stop or restart when a question does."""

from collections.abc import Callable

import pytest
from django.test import Client

from apps.assessments import agreed_kills, services
from apps.assessments.models import Assessment, Finding
from apps.journeys import services as journeys
from apps.runs.services import approve
from apps.schedules.models import Schedule
from apps.schedules.services import save_schedule
from apps.targets.models import Environment, Node, Target
from engine.assessment import Options, Plan, questions
from engine.assessment.questions import Asking, Scenario, Subject
from engine.errors import Refused
from tests.apps.assessments.test_schedules import fire
from tests.support.records.applications import planned
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, perform

Upgrade = Callable[[], None]


@pytest.fixture
def upgrade(monkeypatch: pytest.MonkeyPatch) -> Upgrade:
    """Makes the question `down` also kill the shop."""

    def scenarios(self: object, subject: Subject) -> list[Scenario]:
        kill = Asking("kill", {"nodes": "one"}, 1, 1, service="shop", during=True)
        return [[Asking("reset", subject.calls, 2, 2), kill]]

    return lambda: monkeypatch.setattr(questions.REGISTRY.get("down"), "scenarios", scenarios)


def killing(assessment: Assessment | None) -> set[str]:
    """Stops it, and returns its questions that kill."""
    assert assessment
    services.stop(assessment, "ada")
    return {question for step in services.plan_of(assessment).steps for question, _, _ in step.endings}


@pytest.mark.slow
@pytest.mark.parametrize("is_earlier", [False, True])
def test_a_schedule_leaves_it_out_until_a_person_allows_it(
    shop: Target, upgrade: Upgrade, admin_client: Client, is_earlier: bool
) -> None:
    hourly = {"cron": "0 * * * *", "timezone": "UTC", "enabled": True}
    schedule = save_schedule({**hourly, "service": "shop", "only": ["down", "node-killed"]}, by="ada")
    if is_earlier:
        Schedule.objects.update(agreed=None)
    upgrade()
    address, form = f"/schedules/{schedule.pk}/edit/", {**hourly, "service": shop.pk}
    assert admin_client.post(address, form).status_code == 302
    assert killing(fire().assessment) == {"node-killed"}
    gap = services.plan_of(Assessment.objects.get()).not_tested[-1]
    assert (gap.question, gap.reason) == ("down", "This test kills shop, which needs consent.")

    (new,) = (kill for kill in admin_client.get(address).context["kills"] if not kill.is_agreed)
    assert new.label == "Kills shop (down)"
    admin_client.post(address, {**form, "offered": new.token, "agreed": new.token})
    assert killing(fire(4).assessment) == {"node-killed", "down"}


def test_a_frozen_leader_needs_consent_and_a_frozen_follower_does_not() -> None:
    asked = {kill.question: kill.verb for kill in agreed_kills.kills_in_steps(planned().steps, []).values()}
    assert (asked["leader-silent"], "frozen-node" in asked) == ("freezes the leader of", False)


@pytest.fixture
def writing_shop(shop: Target) -> Target:
    shop.optional = []
    shop.save()
    Target.objects.filter(name="cache").update(kind="redis")
    Node.objects.filter(name__in=["cache-n2", "cache-n3"]).delete()
    journeys.save({"name": "pay", "steps": [{"post": "/payments"}]}, shop, "ada")
    return shop


def test_the_plan_names_what_it_changes(writing_shop: Target, admin_client: Client) -> None:
    page = admin_client.get(f"/services/{writing_shop.pk}/assess/")
    assert "<b>Locks</b> cache." in page.text
    assert "Locks cache</small>" in page.text
    assert page.text.count("Data that is only in their memory is lost.") == 1


@pytest.mark.slow
def test_a_stored_schedule_locks_no_store_until_a_person_allows_it(
    writing_shop: Target, admin_client: Client
) -> None:
    hourly = {"cron": "0 * * * *", "timezone": "UTC", "enabled": True}
    schedule = save_schedule({**hourly, "service": "shop", "only": ["down", "locked"]}, by="ada")
    Schedule.objects.update(agreed=None)  # as releases stored it

    def fired(hours: int) -> Plan:
        assessment = fire(hours).assessment
        services.stop(assessment, "ada")
        return services.plan_of(assessment)

    plan = fired(1)
    assert not any(step.changes for step in plan.steps)
    assert "This test locks cache, which needs consent." in [gap.reason for gap in plan.not_tested]

    address = f"/schedules/{schedule.pk}/edit/"
    (new,) = (kill for kill in admin_client.get(address).context["kills"] if not kill.is_agreed)
    assert new.label == "Locks cache (locked)"
    admin_client.post(
        address, {**hourly, "service": writing_shop.pk, "offered": new.token, "agreed": new.token}
    )
    assert [change for step in fired(4).steps for change in step.changes] == [("locked", "locks", "cache")]


@pytest.mark.slow
def test_an_approval_and_a_resume_keep_the_plan_that_was_shown(shop: Target, upgrade: Upgrade) -> None:
    Environment.objects.update(confirmation="approval")
    assessment = services.begin(shop, Options(only=("down",)), by="ada")
    upgrade()
    assert assessment.approval
    approve(assessment.approval, "bob")
    services.stop(assessment, "ada")
    services.resume(assessment, "ada")
    assert perform(assessment).state == "done"
    assert set(assessment.attempts.values_list("run__labels__name", flat=True)) == {"reset"}


@pytest.mark.slow
def test_run_again_refuses_a_kill_that_the_finding_did_not_need(shop: Target, upgrade: Upgrade) -> None:
    perform(services.begin(shop, CACHE_DOWN, by="ada"), HARD)
    upgrade()
    with pytest.raises(Refused, match="needs an additional kill"):
        services.run_again(Finding.objects.get(), "ada")


def test_the_run_of_a_step_holds_each_service_with_a_fault(shop: Target, upgrade: Upgrade) -> None:
    upgrade()
    assessment = services.begin(shop, CACHE_DOWN, by="ada")
    run = services.current_run(assessment)
    assert run
    assert run.service_keys[1:] == [shop.pk]
