"""Every way of starting a run, crossed with every reason to refuse it. The reason arises after the request."""

import shutil
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from unittest.mock import Mock

import pytest
from django.conf import settings
from django.contrib.auth.models import User
from django.core.management import call_command
from django.db.models import F
from django.utils import timezone

from apps.accounts import people
from apps.accounts.roles import Role
from apps.accounts.services import set_role
from apps.assessments import services as assessments
from apps.assessments.finding_states import sources
from apps.assessments.models import Assessment, Finding
from apps.monitors.models import Incident
from apps.runs import services, transitions
from apps.runs.models import Approval, Run
from apps.schedules import services as schedules
from apps.schedules.models import Freeze, Schedule
from apps.searches import services as searches
from apps.searches.models import Search
from apps.targets.models import Environment, Node, Target
from engine import state as files
from engine.assessment import Options
from engine.judge.result import Result
from engine.records.verdict import Verdict
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories, stored_assessments
from tests.support.rows.snapshots import Snapshot

pytestmark = [pytest.mark.django_db(transaction=True), pytest.mark.usefixtures("sent")]
ONE_STEP = Options(only=("all -> cache#down",), allow_data_loss=True)


class Team:
    """Olga owns the shop and has an experiment on it. Paul is her colleague."""

    def __init__(self) -> None:
        self.olga, self.paul = factories.user("olga"), factories.user("paul")
        self.shop = stored_assessments.shop()
        self.experiment = factories.experiment(self.shop)
        self.client = client_of(self.olga)

    def fire_schedule(self, **values) -> None:
        subject = {} if "service" in values else {"experiment": self.experiment}
        schedules.save_schedule({"cron": "* * * * *", **subject, **values}, by="olga")
        Schedule.objects.update(since=timezone.now() - timedelta(seconds=60))
        schedules.tick()

    def approve(self) -> None:
        client_of(self.paul).post(Approval.objects.get().get_absolute_url())


@pytest.fixture
def team(monkeypatch) -> Team:
    monkeypatch.setattr("engine.host.sockets.call_record.Watcher", Mock(side_effect=OSError))
    return Team()


# The ways of starting a run. Each leaves one run in the queue.


def page(team):
    team.client.post(f"/experiments/{team.experiment.pk}/start/", {"confirmed": "yes"})


def api(team):
    team.client.post(f"/api/v1/experiments/{team.experiment.pk}/start")


def command(team):
    call_command("run_experiment", team.experiment.name, stdout=Mock())


def schedule(team):
    team.fire_schedule()


def caught_up_schedule(team):
    due = timezone.now() - timedelta(minutes=10)
    values = {"experiment": team.experiment, "cron": f"{due.minute} * * * *", "catch_up": "newest"}
    schedules.save_schedule(values, by="olga")
    Schedule.objects.update(since=due - timedelta(minutes=5))
    schedules.tick()


def schedule_that_waited_for_its_turn(team):
    other = transitions.claim(factories.run(team.experiment).pk)
    team.fire_schedule(busy="queue")
    services.execute(Run.objects.get(state="queued").pk, lambda *_, **__: pytest.fail("It did not wait."))
    transitions.finish(other, Result(Verdict.HELD, "Passed", "finished").to_dict())


def approved_run(team):
    Environment.objects.update(confirmation="approval")
    page(team)
    team.approve()


def approved_schedule(team):
    Environment.objects.update(confirmation="approval")
    team.fire_schedule()
    team.approve()


def run_for_a_site_that_was_down(team):
    page(team)
    Run.objects.update(site="elsewhere")
    services.execute(Run.objects.get().pk, lambda *_, **__: pytest.fail("It ran at the wrong site."))
    Run.objects.update(site=settings.CHAOSBOARD_SITE)


def assessment(team):
    assessments.begin(team.shop, ONE_STEP, by=team.olga)


def approved_assessment(team):
    Environment.objects.update(confirmation="approval")
    assessment(team)
    team.approve()


def scheduled_assessment(team):
    team.fire_schedule(service=team.shop, only=list(ONE_STEP.only), allow_data_loss=True)


def search(team):
    searches.begin(team.experiment, by=team.olga)


def verify_fix(team):
    stored_assessments.perform(assessments.begin(team.shop, ONE_STEP, by=team.paul), stored_assessments.HARD)
    team.client.post(
        f"/api/v1/findings/{Finding.objects.first().pk}/verify", {"allow_data_loss": True}, "application/json"
    )


def verify_fix_of_a_run(team):
    row = stored_assessments.finished(team.shop, None).findings.get()
    Finding.objects.update(experiment=team.experiment)
    sources.load_sources(row)
    row.sources.update(experiment=team.experiment, is_assessment=False)
    team.client.post(f"/api/v1/findings/{row.pk}/verify")


SCHEDULED = {schedule, caught_up_schedule, schedule_that_waited_for_its_turn, approved_schedule}
SCHEDULED.add(scheduled_assessment)
APPROVED = {approved_run, approved_schedule, approved_assessment}
WAYS = {page, api, command, run_for_a_site_that_was_down, assessment, search, verify_fix, verify_fix_of_a_run}
WAYS |= SCHEDULED | APPROVED


# The reasons to refuse it.


def halt(team):
    files.halt(settings.CHAOSBOARD_STATE, "paul", "checkout is failing")


def freeze(team):
    Freeze.objects.create(
        name="Release", starts_at=timezone.now(), ends_at=timezone.now() + timedelta(days=1)
    )


def other_hours() -> str:
    hour = (timezone.now().hour + 6) % 23
    return f"Mon-Sun {hour:02}:00-{hour:02}:30"


def end_of_allowed_hours(team):
    Environment.objects.update(hours=other_hours())


def end_of_the_schedules_hours(team):
    Schedule.objects.update(window=other_hours())


def forbidden_fault(team):
    Environment.objects.update(allowed_faults=["cpu"])


def shorter_faults(team):
    Environment.objects.update(max_duration=0.1)


def smaller_blast_radius(team):
    Environment.objects.update(max_down=0.1)


def move_to_production(team):
    Target.objects.update(environment=Environment.objects.create(name="production", confirmation="approval"))


def other_nodes(team):
    Node.objects.update(control_params={"cluster": "production"})


def incident(team):
    for service in Target.objects.all():
        Incident.objects.create(
            target=service, status="down", began_at=timezone.now(), seen_at=timezone.now()
        )


def deactivation(team):
    people.deactivate(team.olga)


def deleted_account(team):
    User.objects.filter(username="olga").delete()


def lost_role(team):
    set_role(team.olga, Role.VIEWER)


def schedule_turned_off(team):
    Schedule.objects.update(enabled=False)


def long_wait(team):
    Run.objects.update(created_at=F("created_at") - timedelta(minutes=61))
    Assessment.objects.update(since=F("since") - timedelta(minutes=61))


def restored_backup(team):
    state = settings.CHAOSBOARD_STATE
    for file in state.glob("restore-marker*"):
        shutil.copy2(file, state / "copy").replace(file)


@dataclass
class Rule:
    words: str
    ways: set[Callable]


REASONS = {
    halt: Rule("paul halted all experiments", WAYS),
    freeze: Rule("Freeze period: Release", SCHEDULED),
    end_of_allowed_hours: Rule("allows runs only", WAYS),
    end_of_the_schedules_hours: Rule("Outside of Mon-Sun", SCHEDULED),
    forbidden_fault: Rule("doesn't allow", WAYS),
    shorter_faults: Rule("allows faults of at most", WAYS),
    smaller_blast_radius: Rule("max blast radius", WAYS),
    move_to_production: Rule("Start it again", WAYS),
    other_nodes: Rule("have changed since the request", APPROVED),
    incident: Rule("has had an open incident", SCHEDULED),
    deactivation: Rule("olga is deactivated", WAYS - {command}),
    deleted_account: Rule("olga no longer exists", WAYS - {command}),
    lost_role: Rule("olga lacks the role Operator", WAYS - {command}),
    schedule_turned_off: Rule("schedule was turned off", set()),  # this refuses only a run that still waits
    long_wait: Rule("waited in the queue", WAYS),
    restored_backup: Rule("restore", WAYS),  # comes last, since no snapshot takes it back
}


def perform(injected, during_baseline, *_, permit_start, **__):
    """Stands in for the engine, whose own part is tested at the end of this file."""
    during_baseline()
    permit_start()
    injected.append(True)
    return Result(Verdict.HELD, "Passed", "finished")


def by_name(functions):
    return sorted(functions, key=lambda function: function.__name__)


@pytest.mark.slow
@pytest.mark.parametrize("way", by_name(WAYS))
def test_the_gate_decides_just_before_the_fault(team, way, tmp_path_factory):
    way(team)
    requested = Snapshot(tmp_path_factory.mktemp("requested"))
    for reason in REASONS:
        requested.restore()
        team.olga = User.objects.get(username="olga")
        assert_gate_decides(team, way, reason)


def assert_gate_decides(team, way, reason):
    run, rule, injected = Run.objects.get(state="queued"), REASONS[reason], []
    services.execute(run.pk, partial(perform, injected, partial(reason, team)))
    run.refresh_from_db()
    if way not in rule.ways:
        assert injected, run.headline
        return
    assert not injected
    assert run.headline.startswith("Not started: ")
    assert rule.words in run.stop_reason
    assessments.tick()
    searches.tick()
    assert not Run.objects.filter(state__in=Run.ACTIVE).exists()
    assert not Assessment.objects.filter(state__in=Assessment.ACTIVE).exists()
    assert not Search.objects.filter(state="running").exists()


@pytest.mark.slow
@pytest.mark.parametrize("reason", by_name(REASONS))
def test_a_run_that_is_refused_in_the_queue_does_not_even_prepare_its_faults(team, reason):
    approved_schedule(team)
    reason(team)
    services.execute(Run.objects.get().pk, lambda *_, **__: pytest.fail("It was performed."))
    run = Run.objects.get()
    assert (run.state, run.started_at) == ("done", None)
    assert REASONS[reason].words in run.stop_reason
    assert "Not started" in client_of(team.paul).get("/schedules/").text


@pytest.mark.slow
@pytest.mark.parametrize(
    "reason", [freeze, end_of_allowed_hours, other_nodes, deactivation, schedule_turned_off]
)
def test_the_page_of_an_approval_says_why_its_run_cannot_start(team, reason):
    Environment.objects.update(confirmation="approval")
    team.fire_schedule()
    reason(team)
    assert REASONS[reason].words in client_of(team.paul).get(Approval.objects.get().get_absolute_url()).text
    team.approve()
    assert (Run.objects.count(), Approval.objects.get().state) == (0, "asked")


@pytest.mark.slow
def test_the_approval_of_an_assessment_covers_only_the_nodes_of_its_request(team):
    Environment.objects.update(confirmation="approval")
    assessment(team)
    other_nodes(team)
    team.approve()
    assert not Run.objects.exists()
    assessment(team)
    client_of(team.paul).post(Approval.objects.first().get_absolute_url())
    assert Run.objects.count() == 1


def test_a_run_for_a_site_that_stays_down_expires(team):
    page(team)
    Run.objects.update(site="elsewhere")
    services.look_after()
    assert Run.objects.get().state == "queued"
    long_wait(team)
    services.look_after()
    assert Run.objects.get().headline == "Not started: the run waited in the queue for more than an hour"


@pytest.mark.slow
@pytest.mark.parametrize("way", [assessment, search])
def test_after_a_restore_nothing_goes_on_by_itself(team, way):
    faults = [{"at": f"{2 * n}s", "for": "1s", "pause": {"nodes": f"shop-n{n}"}} for n in (1, 2)]
    team.experiment = factories.experiment(team.shop, name="two faults", faults=faults)
    way(team)
    Run.objects.update(state="done", ending="aborted", verdict="unknown", finished_at=timezone.now())
    restored_backup(team)
    assessments.tick()
    searches.tick()
    assert Run.objects.count() == 1
    page(team)
    assert Run.objects.count() == 2


@pytest.mark.parametrize("reason", [freeze, end_of_allowed_hours])
def test_a_missed_run_is_not_caught_up_at_a_forbidden_time(team, reason):
    reason(team)
    caught_up_schedule(team)
    assert not Run.objects.exists()
    assert Schedule.objects.get().slots.get().state == "skipped"


def test_a_schedule_waits_for_the_run_that_has_caused_an_incident(team):
    other = transitions.claim(factories.run(team.experiment).pk)
    now = timezone.now()
    Incident.objects.create(target=team.shop, status="down", began_at=now, seen_at=now, hurt=True, run=other)
    team.fire_schedule(busy="queue")
    assert Run.objects.filter(state="queued").exists()


def test_a_run_beyond_the_blast_radius_is_refused_at_once(team):
    smaller_blast_radius(team)
    answer = team.client.post(f"/api/v1/experiments/{team.experiment.pk}/start")
    assert (answer.status_code, Run.objects.count()) == (409, 0)
    assert "max blast radius of default" in answer.json()["error"]


def test_the_real_start_stands_beside_the_planned_time(team):
    caught_up_schedule(team)
    services.execute(Run.objects.get().pk, partial(perform, [], lambda: None))
    run = Run.objects.get()
    assert run.started_at - run.planned_at > timedelta(minutes=9)
    for address in ("/schedules/", f"/runs/{run.pk}/"):
        text = team.client.get(address, follow=True).text
        assert all(f"{time:%Y-%m-%dT%H:%M:%S}" in text for time in (run.planned_at, run.started_at))


@pytest.mark.systems
def test_the_engine_asks_after_the_baseline_and_after_the_wait_for_the_first_fault(team):
    from engine.run import runner

    team.experiment = factories.experiment(
        factories.target(), name="late", faults=[{"at": "1s", "for": "1s", "pause": {"nodes": ["one"]}}]
    )
    schedule(team)

    def freeze_in_the_fault_phase(*arguments, emit, **options):
        def follow(events):
            emit(events)
            if any(event.data.get("phase") == "fault" for event in events):
                freeze(team)

        return runner.run(*arguments, emit=follow, **options)

    services.execute(Run.objects.get().pk, freeze_in_the_fault_phase)
    run = Run.objects.get()
    assert (run.headline, run.injections.count()) == ("Not started: Freeze period: Release", 0)
