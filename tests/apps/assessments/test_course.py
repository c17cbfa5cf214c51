"""The tick drives an assessment from run to run. The tests end each run, as a worker would."""

from dataclasses import replace
from typing import Any

import pytest
from django.test import Client

from apps.assessments import course, services
from apps.assessments.models import Assessment
from apps.audit.models import Entry
from apps.notifications.models import Notice
from apps.reports import trials
from apps.runs import services as runs
from apps.runs.models import Figures, Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Target
from chaosboard import tasks
from engine.assessment import Options
from engine.errors import Refused
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import OwnLoad
from tests.apps.assessments.conftest import let_pass
from tests.support.rows import factories
from tests.support.rows.stored_assessments import BROKEN, CACHE_DOWN, HARD, end, perform, refused, result_of

DOWN = Options(only=("down",))  # of cache, then of db


def steps(assessment: Assessment) -> list[str]:
    return list(assessment.attempts.values_list("step", flat=True))


def current(assessment: Assessment) -> Run:
    run = services.current_run(assessment)
    assert run
    return run


def state_of(assessment: Assessment) -> tuple[str, str]:
    assessment.refresh_from_db()
    return assessment.state, assessment.reason


@pytest.mark.slow
def test_it_runs_its_plan_and_floods_nothing(shop: Target, admin_client: Client) -> None:
    plan = services.preview(shop, by="ada")
    assert not Assessment.objects.exists()
    assessment = services.begin(shop, by="ada")
    assert services.plan_of(assessment) == plan
    assert [one.state for one in services.progress_of(assessment)] == ["running"] + ["open"] * 4
    services.tick()
    assert Run.objects.count() == 1

    perform(assessment, HARD)
    *planned, again = steps(assessment)
    hangs = [key for key in planned if key.endswith("#hanging")]
    assert (planned[0], len(hangs), again) == ("all -> cache#hanging", 2, "all -> cache#down")
    assert [plan.step(key).whole for key in planned if key not in hangs] == [step.key for step in plan.steps]
    assert (assessment.state, assessment.verdict, assessment.steps_done) == ("done", "violated", 5)
    (finding,) = services.open_findings()
    assert finding.key == "hard-dependency:shop:cache"
    (notice,) = Notice.objects.all()
    assert notice.title == "1 new finding: shop"
    assert finding.shown.text in notice.text

    assert admin_client.get("/api/v1/runs").json()["runs"] == []
    assert len(admin_client.get(f"/api/v1/runs?assessment={assessment.pk}").json()["runs"]) == 8
    assert admin_client.get("/api/v1/experiments").json()["experiments"] == []
    assert "All calls to" not in admin_client.get("/experiments/?archived").text
    assert not Figures.objects.exists()
    scores = trials.scores(Target.objects.all())
    assert [pk for pk, score in scores.items() if score.total is not None] == [shop.pk]
    (trial,) = scores[shop.pk].newest.values()  # the built results have one kind of fault
    assert (trial.held, trial.run, trial.recovered_in) == (False, finding.run_id, 9.4)
    cache, db = (Target.objects.get(name=name).pk for name in ("cache", "db"))
    assert services.measured_dependencies([shop.pk]) == {(shop.pk, cache): "hard", (shop.pk, db): "hard"}


def test_the_board_ticks_on_between_two_runs(shop: Target) -> None:
    assert services.tick in tasks.TICKS
    assessment = services.begin(shop, DOWN, by="ada")
    Run.objects.update(state="done")
    assert tasks._is_busy()
    services.stop(assessment, "ada")
    Notice.objects.all().delete()
    assert not tasks._is_busy()


@pytest.mark.slow
def test_a_stop_ends_its_run_and_a_resume_keeps_what_was_answered(shop: Target) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), runs=1)
    with pytest.raises(Refused, match=f"Assessment {assessment.pk} of shop is still active"):
        services.begin(shop, by="bob")
    run = current(assessment)
    services.stop(assessment, "bob")
    services.tick()
    assert state_of(assessment) == ("stopped", "Stopped by bob.")
    assert (Run.objects.get(pk=run.pk).ending, services.current_run(assessment)) == ("aborted", None)

    services.resume(assessment, "eva")
    assert current(assessment).requested_by == "eva"
    assert perform(assessment).verdict == "held"
    assert steps(assessment) == ["all -> cache#down", "all -> db#down", "all -> db#down"]
    logged = Entry.objects.filter(kind="assessment").order_by("pk").values_list("action", "by")
    assert list(logged) == [("started", "ada"), ("stopped", "bob"), ("resumed", "eva")]
    with pytest.raises(Refused, match="has ended"):
        services.resume(assessment, "eva")


@pytest.mark.slow
def test_a_run_that_lost_its_worker_is_repeated_but_one_that_a_person_aborted_stops_it(shop: Target) -> None:
    assessment = services.begin(shop, CACHE_DOWN, by="ada")
    end(current(assessment), Result(ending="aborted", ending_reason="worker stopped responding for 6 s"))
    again = current(assessment)
    assert steps(assessment) == ["all -> cache#down"] * 2
    runs.abort(again, "bob")
    services.tick()
    assert state_of(assessment) == ("stopped", f"Run {again.pk} was stopped: Not started: aborted by bob")


@pytest.mark.slow
def test_a_halt_stops_it_even_if_it_is_lifted_before_the_next_tick(shop: Target) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), BROKEN)
    assert assessment.state == "waiting"
    runs.halt("checkout is failing", "bob")
    with pytest.raises(Refused, match="Assessment not started: bob halted"):
        services.resume(assessment, "ada")
    runs.resume("bob")
    services.tick()
    assert state_of(assessment) == ("stopped", "Halted by bob: “checkout is failing”")


@pytest.mark.slow
def test_it_waits_for_a_broken_application_until_a_check_passes(shop: Target) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), BROKEN)
    assert state_of(assessment) == (
        "waiting",
        "The application does not work after “All calls to cache”. Restart shop.",
    )
    assert "no-reconnect" in {row.shown.kind for row in services.open_findings()}
    services.tick()
    assert services.current_run(assessment) is None

    services.resume(assessment, "ada")
    end(current(assessment), refused())
    assert (state_of(assessment)[0], services.current_run(assessment)) == ("waiting", None)
    let_pass(minutes=11)
    services.tick()
    assert perform(assessment).state == "done"
    assert steps(assessment) == ["all -> cache#down", *["(check)"] * 3, "all -> db#down"]
    waiting, _ended = Notice.objects.order_by("pk")
    assert waiting.title == "Assessment waits: shop"


@pytest.mark.slow
def test_the_call_for_a_restart_goes_as_soon_as_a_check_gets_answers(
    shop: Target, admin_client: Client
) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), BROKEN)
    waiting = state_of(assessment)
    services.resume(assessment, "ada")
    Run.objects.filter(pk=current(assessment).pk).update(phase="baseline")
    services.tick()
    page = admin_client.get(f"/assessments/{assessment.pk}/").text
    assert ("has answered again" in page, "Restart shop" in page) == (True, False)

    end(current(assessment), refused())
    assert (state_of(assessment), Notice.objects.count()) == (waiting, 1)


@pytest.mark.slow
def test_it_does_not_wait_for_ever(shop: Target) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), BROKEN)
    let_pass(minutes=31)
    services.tick()
    end(current(assessment), refused())
    assert state_of(assessment)[0] == "stopped"
    assert "Restart shop. Stopped after 30" in assessment.reason


@pytest.mark.slow
def test_a_restart_is_made_only_where_a_person_asks_for_it(shop: Target) -> None:
    assessment = perform(services.begin(shop, DOWN, by="ada"), BROKEN)
    assert services.restartable(assessment) == ["shop"]
    services.restart(assessment, "bob")
    end(current(assessment), Result(ending="finished"))
    perform(assessment, runs=1)
    assert steps(assessment) == [
        "all -> cache#down",
        "(check)",
        "(restart shop)",
        "(check)",
        "all -> db#down",
    ]
    assert not assessment.restart
    assert Entry.objects.get(action="restarted").by == "bob"
    with pytest.raises(Refused, match="is not waiting for a restart"):
        services.restart(assessment, "bob")


def test_no_run_begins_beside_another_one_on_the_application(shop: Target) -> None:
    other = factories.run(factories.experiment(Target.objects.get(name="db")))
    assessment = services.begin(shop, CACHE_DOWN, by="ada")
    services.tick()
    assert (state_of(assessment), steps(assessment)) == (
        ("running", f"Waiting for run {other.pk} to end."),
        [],
    )
    runs.abort(other, "bob")
    services.tick()
    assert (state_of(assessment), len(steps(assessment))) == (("running", ""), 1)


@pytest.mark.slow
def test_it_goes_on_with_a_renamed_service_and_spares_one_that_took_its_name(shop: Target) -> None:
    assessment = services.begin(shop, DOWN, by="ada")
    cache = Target.objects.get(name="cache")
    Target.objects.filter(pk=cache.pk).update(name="sessions")
    factories.target("cache")
    perform(assessment, HARD, runs=2)
    repeat = current(assessment)  # which confirms what the first run showed
    assert (repeat.target, repeat.version.document["target"]) == (cache, "sessions")
    Run.objects.filter(pk=repeat.pk).update(involved=of_services(["sessions", "shop", "db"]))
    end(repeat, replace(result_of(repeat, HARD), target="sessions"))
    assert (state_of(assessment)[0], assessment.verdict) == ("done", "violated")
    assert {tried.result.target for tried in course.tries_of(assessment)} == {"db", "cache"}
    assert [service["name"] for service in assessment.involved if service["key"] == cache.pk] == ["cache"]
    assert assessment.findings.get().dependency == cache


@pytest.mark.slow
def test_a_defect_ends_the_assessment_and_not_the_tick(shop: Target, monkeypatch: Any) -> None:
    assessment = services.begin(shop, CACHE_DOWN, by="ada")
    monkeypatch.setattr("engine.assessment.reports.reporting.build_report", lambda plan, tries: 1 / 0)
    perform(assessment)
    assert state_of(assessment) == (
        "stopped",
        "Internal error: ZeroDivisionError. See the log of the worker.",
    )


@pytest.mark.slow
def test_a_lower_load_runs_under_the_same_plan_and_is_shown(shop: Target, admin_client: Client) -> None:
    assessment = services.begin(shop, by="ada", options=DOWN)
    end(current(assessment), Result(started=False, own_load=OwnLoad(capacity=2.5)))
    services.tick()

    first, second = steps(assessment)
    assert (second, current(assessment).version.document["pace"]["max_rate"]) == (first, "1/s")
    perform(assessment)
    assert "Load lowered to 1/s" in admin_client.get(f"/assessments/{assessment.pk}/").text
