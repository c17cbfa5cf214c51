"""A schedule says whom to notify, and when."""

from datetime import UTC, datetime, timedelta

import pytest
from django.test import Client
from django.utils import timezone

from apps.accounts.models import Member, Team
from apps.monitors.models import Incident
from apps.notifications.models import Notice, Route
from apps.runs import transitions
from apps.runs.models import Run
from apps.schedules import services
from apps.schedules.models import Freeze, Schedule
from apps.targets.models import Environment, Target
from tests.apps.notifications.conftest import route_to, send_all
from tests.support.rows import factories
from tests.support.servers.addresses import state
from tests.support.servers.webhook import Receiver

__all__ = ["state"]
pytestmark = pytest.mark.usefixtures("db", "state")


@pytest.fixture
def schedule(receiver: Receiver) -> Schedule:
    route_to(f"http://{receiver.address}/", name="hook", events=[])
    data = {"experiment": factories.experiment(), "cron": "0 * * * *", "notify": ["hook"]}
    return services.save_schedule(data, by="ada")


def finish(schedule: Schedule, verdict: str, trigger: str = "", version: str = "2.4") -> int:
    row = {"state": "running", "worker": "me", "target_version": version}
    run = factories.run(schedule.experiment, trigger=trigger or f"schedule {schedule.pk}", **row)
    ending = "failed" if verdict == "unknown" else "finished"
    result = {"verdict": verdict, "ending": ending, "headline": "Users got errors", "impact": "errors"}
    transitions.finish(run, result)
    return run.pk


@pytest.mark.slow
@pytest.mark.parametrize(
    ("when", "sent"), [("always", range(7)), ("failure", [2, 3, 4, 6]), ("change", [2, 5, 6])]
)
def test_a_schedule_notifies_when_it_says(
    schedule: Schedule, receiver: Receiver, when: str, sent: list[int]
) -> None:
    Schedule.objects.update(notify_when=when)
    verdicts = ("held", "held", "violated", "unknown", "violated", "held", "violated")
    runs = [finish(schedule, verdict) for verdict in verdicts]
    finish(schedule, "violated", trigger="hand")
    send_all()
    assert [post.json["run"] for post in receiver.posts] == [runs[i] for i in sent]


def test_an_address_gets_one_message_with_the_facts_of_the_run(
    schedule: Schedule, receiver: Receiver
) -> None:
    Route.objects.update(events=["run_failed", "change"])
    schedule.notify.add(route_to(f"http://{receiver.address}/", name="the same", events=[]))
    finish(schedule, "held", version="2.3")
    run = finish(schedule, "violated")
    send_all()
    (body,) = [post.json for post in receiver.posts]
    link, text = f"http://localhost:8000/runs/{run}/report/", body["change"]["text"]
    assert body == {
        "title": "Failed: one node pauses (got worse)",
        "message": f"Users got errors\nImpact on users: errors\nGot worse with version 2.4: {text}\nService: orders\n{link}",
        "severity": "warning",
        "resolved": False,
        "count": 1,
        "url": link,
        "event": "run_failed",
        "service": "orders",
        "experiment": "one node pauses",
        "run": run,
        "verdict": "violated",
        "impact": "errors",
        "change": {"worse": True, "text": text, "version": "2.4"},
        "link": link,
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cause", "told"),
    [
        ("missed", {"hook", "general"}),
        ("busy", {"hook", "general"}),
        ("approval", {"hook", "general"}),
        ("incident", {"hook"}),
        ("canceled", {"hook"}),
        ("freeze", set()),
    ],
)
def test_a_run_that_could_not_start_is_a_failure(
    schedule: Schedule, admin_client: Client, cause: str, told: set[str]
) -> None:
    route_to("https://hooks.example/", name="general")
    now = timezone.now()
    time = (schedule.since + timedelta(hours=1)).replace(minute=30 if cause == "missed" else 0, second=1)
    if cause == "busy":
        Schedule.objects.update(busy="skip")
        factories.run(schedule.experiment, state="running")
    elif cause == "approval":
        Environment.objects.update(confirmation=Environment.Confirmation.APPROVAL)
    elif cause == "incident":
        Incident.objects.create(
            target=Target.objects.get(), status="down", hurt=False, began_at=now, seen_at=now
        )
    elif cause == "freeze":
        Freeze.objects.create(name="sale", starts_at=now, ends_at=now + timedelta(days=1))
    services.tick(time)
    if cause == "canceled":
        transitions.cancel(Run.objects.get().pk, "halted", "Not started: halted")
    assert sorted(Notice.objects.values_list("route__name", flat=True)) == sorted(told)
    for notice in Notice.objects.all():
        assert admin_client.get(notice.path, follow=True).status_code == 200


def test_a_typed_destination_is_saved_with_its_schedule_or_not_at_all(
    schedule: Schedule, admin_client: Client
) -> None:
    form = {"experiment": schedule.experiment_id, "timezone": "UTC", "notify_when": "change"}
    form |= {"new-provider": "webhook", "new-url": "https://hooks.example/typed"}
    assert "hooks.example/typed" in admin_client.post("/schedules/add/", {**form, "cron": "?"}).text
    assert Route.objects.count() == 1
    page = admin_client.post("/schedules/add/", {**form, "cron": "@daily"}, follow=True)
    assert "Webhook<small>On a change" in page.text
    assert Route.objects.get(name="Webhook").events == []


def test_undo_restores_whom_a_schedule_notifies(schedule: Schedule, admin_client: Client) -> None:
    for path in (f"/schedules/{schedule.pk}/delete/", f"/notifications/{Route.objects.get().pk}/delete/"):
        admin_client.post(path)
        assert not schedule.notify.exists()
        admin_client.post("/undo/")
        assert schedule.notify.exists()


def test_results_stay_within_the_team(schedule: Schedule, admin_client: Client, client: Client) -> None:
    blue, eva = Team.objects.create(name="blue"), factories.user("eva", None)
    Member.objects.create(user=eva, team=blue, role="editor")
    client.force_login(eva, "django.contrib.auth.backends.ModelBackend")
    Target.objects.update(team=blue)
    Route.objects.update(name="of another team")
    finish(schedule, "violated")
    assert not Notice.objects.exists()
    for path in ("/schedules/", f"/schedules/{schedule.pk}/edit/", "/api/v1/schedules"):
        assert "of another team" not in client.get(path).text
    for who, said in ((client, "Unknown destination"), (admin_client, "different teams")):
        answer = who.put(
            f"/api/v1/schedules/{schedule.pk}", {"notify": ["of another team"]}, "application/json"
        )
        assert said in answer.json()["error"]
    form = {"experiment": schedule.experiment_id, "new-url": "https://hooks.example/", "new-name": "ours"}
    admin_client.post("/schedules/add/?do=add", form)
    assert Route.objects.get(name="ours").team == blue


def test_a_freeze_period_is_entered_in_a_zone(admin_client: Client) -> None:
    times = {"starts_at": "2040-01-05T09:00", "ends_at": "2040-01-06T09:00"}
    admin_client.post("/schedules/freezes/add/", {"name": "sale", "timezone": "Asia/Tokyo", **times})
    assert Freeze.objects.get().starts_at == datetime(2040, 1, 5, tzinfo=UTC)
