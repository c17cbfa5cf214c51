"""Schedules that start an assessment."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import Mock

import pytest
from django.test import Client
from django.utils import timezone

from apps.accounts.models import Team
from apps.assessments import services
from apps.assessments.models import Assessment
from apps.assessments.planning import Planned
from apps.notifications.models import Route
from apps.runs import services as runs
from apps.runs.models import Approval
from apps.schedules import assessing
from apps.schedules import services as schedules
from apps.schedules.models import Freeze, Schedule, Slot
from apps.targets.models import Environment, Target
from apps.targets.services import delete_target
from engine.assessment.plan_parts import EACH_CALL
from engine.assessment.reports.reporting import build_report
from engine.errors import BadInput, Refused
from tests.support.records.traced import plan_with_calls, traced_run
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, perform

pytestmark = pytest.mark.systems

HOURLY = {"service": "shop", "only": ["down"], "cron": "0 * * * *"}


def fire(hours: int = 2) -> Slot:
    """The slot at that full hour from now."""
    time = (timezone.now() + timedelta(hours=hours)).replace(minute=0, second=0, microsecond=0)
    schedules.tick(time)
    slot: Slot = Slot.objects.get(fire_time=time)
    return slot


def test_a_change_of_an_assessment_is_a_new_or_a_fixed_finding(shop: Target) -> None:
    route = Route.objects.create(name="nightly", events=[])
    schedule = schedules.save_schedule({**HOURLY, "notify": [route], "notify_when": "change"}, by="ada")
    for changes in (HARD, HARD, {}):
        perform(services.begin(shop, CACHE_DOWN, by="ada", trigger=f"schedule {schedule.pk}"), changes)
    told = [(notice.about["verdict"], notice.about["change"]["text"]) for notice in route.notices.all()]
    assert told == [("violated", "1 new finding"), ("held", "1 fixed finding")]


def test_the_next_assessment_puts_the_calls_last_that_the_previous_one_has_tried(
    shop: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    plan = plan_with_calls()
    planned = Planned(replace(plan, entry="shop", steps=(plan.step(EACH_CALL),)), [])
    schedule = schedules.save_schedule(HOURLY, by="ada")
    earlier = services.begin(shop, CACHE_DOWN, by="ada", trigger=f"schedule {schedule.pk}")
    services.stop(earlier, "ada")
    Assessment.objects.update(report=build_report(plan, [traced_run(plan)]).to_dict())
    monkeypatch.setattr(services, "begin", begin := Mock(return_value=earlier))

    assessing.start(Slot(schedule=schedule), planned)
    (step,) = begin.call_args.kwargs["prepared"].plan.steps
    assert "order: INSERT INTO orders: response-lost" in step.document["faults"][0]["fail-call"]["last"]


def test_a_schedule_of_an_unknown_service_is_refused(shop: Target) -> None:
    with pytest.raises(BadInput, match="Unknown service"):
        schedules.save_schedule({**HOURLY, "service": "shopp"}, by="ada")


def test_the_api_and_the_form_schedule_an_assessment(shop: Target, admin_client: Client) -> None:
    made = admin_client.post("/api/v1/schedules", HOURLY, content_type="application/json").json()
    assert (made["experiment"], made["service"], made["assesses"]["only"]) == (
        "Assessment of shop",
        "shop",
        ["down"],
    )
    address = f"/schedules/{made['id']}/edit/"
    assert f'<option value="{shop.pk}" selected>shop' in admin_client.get(address).text
    form = {"service": shop.pk, "restart": "on", "cron": "0 * * * *", "timezone": "UTC", "enabled": "on"}
    assert admin_client.post(address, form).status_code == 302

    assessment = fire().assessment
    assert assessment
    assert (assessment.state, assessment.steps, assessment.options["restart"]) == ("running", 2, True)
    assert Schedule.objects.get().duration == services.plan_of(assessment).duration
    assert f"assessment {assessment.pk}</a>" in admin_client.get("/schedules/").text
    services.stop(assessment, "ada")
    with pytest.raises(Refused, match="Delete the schedule first"):
        delete_target(shop)


@pytest.mark.parametrize(
    ("change", "where"),
    [
        ({"service": "nobody"}, "service"),
        ({"experiment": "x"}, "service"),
        ({"only": ["dbb"]}, "only"),
        ({"restart": 1}, "restart"),
    ],
)
def test_a_mistake_is_named_when_it_is_saved(shop: Target, change: dict[str, object], where: str) -> None:
    with pytest.raises(BadInput) as raised:
        schedules.save_schedule(HOURLY | change, by="ada")
    assert [problem.where for problem in raised.value.problems] == [where]


def test_the_next_one_is_refused_or_replaces_it(shop: Target) -> None:
    schedules.save_schedule(HOURLY, by="ada")
    first = fire().assessment
    assert first
    assert fire(4).state == "refused"
    Schedule.objects.update(busy="replace")
    assert fire(6).state == "started"
    assert list(Assessment.objects.values_list("state", flat=True)) == ["running", "stopped"]


def test_a_freeze_period_stops_it_until_a_person_resumes_it(shop: Target) -> None:
    schedules.save_schedule(HOURLY, by="ada")
    assessment, now = fire().assessment, timezone.now()
    assert assessment
    Freeze.objects.create(name="Sale", starts_at=now, ends_at=now + timedelta(days=1))
    assert fire(4).state == "skipped"
    assessment.refresh_from_db()
    assert (assessment.state, assessment.reason) == ("stopped", "Freeze period: Sale.")
    services.resume(assessment, "bob")
    fire(6)
    assert Assessment.objects.get().state == "running"


def test_a_freeze_period_stops_it_after_its_schedule_is_deleted(shop: Target) -> None:
    schedules.save_schedule(HOURLY, by="ada")
    fire()
    schedules.delete_schedule(Schedule.objects.get())
    now = timezone.now()
    schedules.tick(now)
    assert Assessment.objects.get().state == "running"
    Freeze.objects.create(name="Sale", starts_at=now, ends_at=now + timedelta(days=1))
    schedules.tick(now)
    assert Assessment.objects.values_list("state", "reason").get() == ("stopped", "Freeze period: Sale.")


def test_it_asks_for_an_approval_and_stays_within_the_team_once_its_author_has_left(shop: Target) -> None:
    Target.objects.filter(name="db").update(team=Team.objects.create(name="red"))
    Environment.objects.update(confirmation="approval")
    schedules.save_schedule(HOURLY, by="gone")
    slot = fire()
    assert slot.assessment
    assert [step.service for step in services.plan_of(slot.assessment).steps] == ["cache"]
    assert (slot.state, slot.assessment.state) == ("refused", "asked")
    runs.approve(Approval.objects.get(), "bob")
    assert (Slot.objects.get(pk=slot.pk).state, Assessment.objects.get().state) == ("started", "running")
