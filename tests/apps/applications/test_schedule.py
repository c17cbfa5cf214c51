"""The schedule of an application's list, Run now, and the list's notification."""

from datetime import timedelta

import pytest
from django.contrib.auth.models import User
from django.utils import timezone

from apps.assessments import services
from apps.assessments.lists import editing, running
from apps.assessments.lists.comparing import find_changes
from apps.assessments.lists.models import ListedResult, ListedTest
from apps.assessments.models import Assessment
from apps.audit.models import Entry
from apps.dashboard import attention
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment, save_experiment
from apps.notifications.models import Notice, Route
from apps.runs import gate
from apps.runs.models import Approval, Figures, Run
from apps.runs.services import request_run
from apps.schedules import services as schedules
from apps.schedules.models import Freeze, Schedule, Slot
from apps.schedules.upcoming import next_starts
from apps.targets import uses
from apps.targets.models import Environment, Target
from apps.targets.services import delete_target, save_target
from chaosboard.deactivation.duties import find_duties
from engine.errors import BadInput, Refused
from tests.apps.applications.conftest import FAILED, PASSED, perform
from tests.support.rows import factories, stored_assessments
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, end, result_of

JSON = "application/json"


@pytest.fixture
def schedule(test_list, shop):
    Route.objects.create(name="team", events=[])
    return schedules.save_schedule({"application": shop, "cron": "0 * * * *", "notify": ["team"]}, by="ada")


def tick(hours=0, minutes=0):
    """Ticks at the next full hour, or so much later. Returns the newest slot."""
    first = (Schedule.objects.first().since + timedelta(hours=1)).replace(minute=0, second=0, microsecond=0)
    schedules.tick(first + timedelta(hours=hours, minutes=minutes))
    return Slot.objects.first()


def freeze():
    now = timezone.now()
    Freeze.objects.create(name="Sale", starts_at=now, ends_at=now + timedelta(days=1))


def reach_the_saved_experiment(assessment):
    while (run := services.current_run(assessment)).assessment_id:
        end(run, result_of(run, {}))
    return run


def sale():
    return Experiment.objects.get(name="sale")


def test_one_click_schedules_the_list_and_a_second_leads_to_it(test_list, shop, admin_client):
    address = f"/schedules/add/?application={shop.pk}"
    page = admin_client.get(address)
    assert ("Tests of shop" in page.text, "Select an experiment" in page.text) == (True, False)
    sent = {field.name: field.value() for field in page.context["form"] if field.value()}
    assert admin_client.post(address, sent).url == f"/applications/{shop.pk}/"
    made = Schedule.objects.get()
    assert (made.cron, made.busy, made.enabled, made.test_list) == ("0 10 * * 2", "queue", True, test_list)
    edit = f"/schedules/{made.pk}/edit/"
    assert admin_client.get(address).url == admin_client.post(address, sent).url == edit
    assert "Run now" in admin_client.get(edit).text
    assert admin_client.post(edit, sent | {"cron": "@daily"}).url == f"/applications/{shop.pk}/"
    assert f'<a href="/applications/{shop.pk}/">Tests of shop</a>' in admin_client.get("/schedules/").text
    assert Entry.objects.filter(kind="schedule", name__startswith="Tests of shop").count() == 2


def test_the_api_takes_an_application_once(test_list, shop, admin_client):
    sent = {"application": "shop", "cron": "@daily"}
    made = admin_client.post("/api/v1/schedules", sent, JSON).json()
    assert (made["experiment"], made["application"], made["assesses"]) == ("Tests of shop", shop.pk, None)
    assert "already have schedule" in admin_client.post("/api/v1/schedules", sent, JSON).text
    address = f"/api/v1/schedules/{made['id']}"
    assert admin_client.put(address, {"enabled": False}, JSON).json()["application"] == shop.pk
    assert "its own settings" in admin_client.put(address, {"restart": True}, JSON).text
    assert admin_client.put(address, {"experiment": "sale"}, JSON).json()["application"] is None
    with pytest.raises(BadInput, match="only one of"):
        schedules.save_schedule(sent | {"service": "shop"}, by="ada")


def test_a_slot_runs_the_whole_list(schedule, admin_client):
    assessment = perform(tick().assessment)
    assert (assessment.is_list, assessment.report["headline"]) == (True, "3 of 3 tests passed")
    assert Figures.objects.get().is_scheduled
    assert "by a schedule of ada" in admin_client.get(f"/runs/{sale().last_run.pk}/report/").text
    assert f"assessment {assessment.pk}" in admin_client.get("/runs/").text


def test_the_name_follows_the_application(schedule, test_list, shop):
    save_target(shop.to_engine().to_dict() | {"name": "store"}, by="ada", instance=shop)
    assert Schedule.objects.get().experiment.name == "Tests of store"
    editing.save_name(Schedule.objects.get().test_list, "Checkout", "ada")
    assert Schedule.objects.get().experiment.name == "Tests of Checkout"


def test_deleting_a_service_names_the_schedule(schedule, shop):
    with pytest.raises(Refused, match="Delete the schedule first"):
        delete_target(shop)
    cache = Target.objects.get(name="cache")
    assert schedule in [use.row for use in uses.uses_of(cache).listed]
    delete_target(cache)
    assert perform(tick().assessment).report["headline"] == "2 of 2 tests passed"


def test_an_empty_list_looks_broken(schedule, test_list, shop, admin_client):
    assert next_starts(Schedule.objects.all(), timezone.now(), 5)
    editing.remove_tests(test_list, ListedTest.objects.listed(), "ada")
    assert not next_starts(Schedule.objects.all(), timezone.now(), 5)
    assert "The list has no tests" in admin_client.get("/schedules/").text
    assert any("Tests of shop is invalid" in item["text"] for item in attention.items())
    assert (tick().state, Notice.objects.get(route__name="team").text) == (
        "refused",
        Slot.objects.get().reason,
    )


@pytest.mark.parametrize(
    "change",
    [
        lambda test_list, by: editing.remove_tests(test_list, ListedTest.objects.listed()[:1], by),
        lambda test_list, by: editing.save_settings(test_list, {"restart": True}, by),
        lambda _, by: save_experiment(factories.document("db", name="new"), by=by),
        lambda _, by: save_experiment(
            factories.document("db", name="sale", baseline="9s"), by=by, instance=sale()
        ),
        lambda _, by: delete_experiment(sale(), by),
    ],
)
def test_the_user_who_changes_the_list_is_responsible(schedule, test_list, admin_user, change):
    change(test_list, admin_user)
    assert Schedule.objects.get().created_by == "admin"


def test_a_freeze_period_also_stops_a_saved_experiment(schedule):
    run = reach_the_saved_experiment(tick().assessment)
    freeze()
    with pytest.raises(gate.WrongTime, match="Sale"):
        gate.check(gate.Request.from_run(run.pk))


def test_a_successor_takes_over_the_queued_experiment(schedule, admin_user):
    Schedule.objects.update(created_by="admin", has_account=True)
    run = reach_the_saved_experiment(tick().assessment)
    of_schedule, of_assessment = find_duties(admin_user)
    assert of_schedule.name.startswith("Tests of shop")
    of_assessment.hand_over(User.objects.create_superuser("bob"))
    assert Run.objects.get(pk=run.pk).operator == "bob"


def test_it_waits_for_a_run_and_an_assessment_but_does_not_pile_up(schedule, shop, admin_client):
    run = request_run(sale())
    assert tick().reason == f"Waiting for run {run.pk} to end."
    other = services.begin(shop, CACHE_DOWN, by="bob")
    end(run, PASSED)
    assert (tick(1).state, Slot.objects.last().state) == ("refused", "due")
    assert f"Waiting for assessment {other.pk} to end." in admin_client.get("/schedules/").text
    stored_assessments.perform(other)
    tick(1)
    waited = Slot.objects.last()
    assert (waited.state, waited.reason, waited.assessment.is_list) == ("started", "", True)
    assert "of this schedule is still active" in tick(2).reason


def test_it_waits_for_an_hour_at_most(schedule):
    request_run(sale())
    tick()
    tick(1, minutes=5)
    assert Slot.objects.values_list("state", "waiting_since").last() == ("refused", None)
    assert "more than an hour" in Slot.objects.last().reason


@pytest.mark.parametrize("subject", [{"application": "shop"}, {"experiment": "sale"}, {"service": "shop"}])
def test_run_now_is_the_start_of_the_user(test_list, admin_client, subject):
    route = Route.objects.create(name="team", events=[])
    sent = {"cron": "@daily", "enabled": False, "notify": [route], "notify_when": "always"}
    made = schedules.save_schedule(sent | subject, by="ada")
    freeze()
    assert admin_client.post(f"/schedules/{made.pk}/run/").status_code == 302
    run = Run.objects.get()
    assert (run.requested_by, run.operator, run.is_scheduled) == ("admin", "admin", False)
    gate.check(gate.Request.from_run(run.pk))
    assert Entry.objects.get(kind="schedule", action="started").by == "admin"
    if assessment := Assessment.objects.first():
        services.stop(assessment, "admin")
    else:
        end(run, PASSED)
    assert (route.notices.count(), Schedule.objects.get().created_by) == (1, "ada")


def test_run_now_needs_the_confirmation_of_the_environment(schedule, admin_client):
    Environment.objects.update(confirmation="typed")
    address = f"/api/v1/schedules/{schedule.pk}/run"
    assert admin_client.post(address).status_code == 409
    approval = Approval.objects.get()
    assert (approval.requested_by, approval.version.experiment.name) == ("admin", "Tests of shop")
    started = admin_client.post(address, {"confirm": "default"}, JSON).json()
    assert Assessment.objects.get(pk=started["assessment"]).state == "running"


def test_run_now_asks_before_it_puts_data_at_risk(admin_client, state):
    cache = factories.target("cache")
    Target.objects.update(kind="redis")
    kills = factories.experiment(cache, faults=[{"at": "0s", "for": "1s", "kill": {"nodes": ["all"]}}])
    address = f"/schedules/{Schedule.objects.create(experiment=kills, cron='0 3 * * *').pk}/run/"
    assert ("Data at risk" in admin_client.post(address).text, Run.objects.count()) == (True, 0)
    assert admin_client.post(address, {"confirmed": "yes"}).url == Run.objects.get().get_absolute_url()


def test_one_notification_says_what_failed_got_worse_and_was_skipped(test_list):
    perform(running.start(test_list, by="ada", version="4.1"))
    killing = ListedTest.objects.filter(test_list=test_list).exclude(needed=[]).exclude(question="down")
    skipped = editing.add(test_list, killing[:1], "ada")[0]
    ListedTest.objects.filter(pk=skipped.pk).update(agreed=[])
    Notice.objects.all().delete()
    perform(running.start(test_list, by="ada", version="4.2"), experiments={"sale": FAILED})
    notice = Notice.objects.get()
    assert notice.title == "Failed: Tests of shop"
    assert notice.text.splitlines()[1:7] == [
        "Version: 4.2",
        "Failed:",
        "- sale: Recovery took 9 s (limit 5 s)",
        "Got worse:",
        "- sale: passed before with version 4.1",
        "Skipped:",
    ]
    assert f"- {skipped.title}: " in notice.text


def test_a_slower_recovery_of_a_question_is_worse(test_list):
    perform(running.start(test_list, by="ada"))
    assessment = running.start(test_list, by="ada")
    reach_the_saved_experiment(assessment)
    ListedResult.objects.filter(assessment=assessment, test__dependency__name="db").update(recovery_time=40)
    found = find_changes(assessment)
    assert [(change.title, change.worse) for change in found] == [("db is down", True)]
    assert "recovery time rose" in found[0].text


@pytest.mark.parametrize(
    ("when", "told"),
    [
        ("always", ["Passed", "Passed", "Failed", "Failed"]),
        ("failure", ["Failed", "Failed"]),
        ("change", ["Failed"]),
    ],
)
def test_the_notification_reaches_the_destinations_of_the_schedule(schedule, when, told):
    Schedule.objects.update(notify_when=when)
    for hours, changes in enumerate([{}, {}, HARD, HARD]):
        perform(tick(hours).assessment, changes)
    titles = Notice.objects.filter(route__name="team").order_by("pk").values_list("title", flat=True)
    assert list(titles) == [f"{word}: Tests of shop" for word in told]
