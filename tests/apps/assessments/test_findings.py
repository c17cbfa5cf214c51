"""A finding keeps its row from one assessment to the next, until a run passes its step."""

import re
from dataclasses import replace

import pytest
from django.template.loader import render_to_string
from django.test import Client

from apps.assessments import findings, services
from apps.assessments.models import Finding
from apps.assessments.page_parts import paper
from apps.audit.models import Entry
from apps.experiments.models import Experiment
from apps.notifications.models import Notice
from apps.reports import trials
from apps.runs import retention
from apps.runs.models import Run
from apps.runs.pages import bulk_actions
from apps.targets.models import Node, Target
from apps.targets.services import delete_target
from engine.assessment import Options
from engine.assessment.result import Finding as Found
from engine.errors import BadInput, Refused
from tests.apps.assessments.conftest import let_pass
from tests.support.records.assessed import Changes, Taken
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, end, finished, perform, result_of

pytestmark = pytest.mark.systems


@pytest.fixture
def finding(shop: Target) -> Finding:
    assess(shop, HARD)
    found: Finding = Finding.objects.get()
    return found


def assess(shop: Target, changes: Changes, options: Options = CACHE_DOWN) -> str:
    """The title of its notification."""
    perform(services.begin(shop, options, by="ada"), changes)
    return str(Notice.objects.latest("pk").title)


def states() -> dict[int, str]:
    return dict(Finding.objects.values_list("pk", "state"))


def test_it_stays_accepted_until_it_is_fixed_and_is_new_when_it_comes_back(
    shop: Target, finding: Finding
) -> None:
    with pytest.raises(BadInput, match="Enter why"):
        services.accept(finding, " ", "bob")
    services.accept(finding, "The cache is replicated.", "bob")
    assert Entry.objects.get(action="accepted", by="bob").changes == {
        "reason": [None, "The cache is replicated."]
    }
    assert (assess(shop, HARD), states()) == ("No new findings: shop", {finding.pk: "accepted"})
    assert Experiment.objects.count() == 1
    assert (assess(shop, {}), states()) == ("No new findings: shop", {finding.pk: "closed"})
    with pytest.raises(Refused, match="is closed"):
        services.accept(finding, "Still fine.", "bob")
    assert (assess(shop, HARD), states()) == ("1 new finding: shop", {finding.pk: "open"})
    assert Finding.objects.get().reason == ""


def test_run_again_closes_it_and_raises_the_score(shop: Target, finding: Finding) -> None:
    before = trials.scores([shop])[shop.pk].total
    assert before is not None
    check = perform(services.run_again(finding, "bob"))
    assert (list(check.closed_findings.all()), services.latest(shop)) == ([finding], finding.assessment)
    assert (trials.scores([shop])[shop.pk].total or 0) > before


def test_it_still_counts_for_the_score_after_an_assessment_of_another_service(
    shop: Target, finding: Finding
) -> None:
    assert perform(services.begin(Target.objects.get(name="db"), by="ada")).state == "done"
    finding.refresh_from_db()
    trial = trials.scores([shop])[shop.pk].newest[finding.fault]
    assert (finding.state, trial.held, trial.run) == ("open", False, finding.run_id)


def test_a_run_that_tested_nothing_closes_nothing(shop: Target, finding: Finding) -> None:
    assess(shop, {}, Options(only=("all -> db#down",)))
    perform(services.run_again(finding, "bob"), {"all -> cache#down": Taken(untested="hit no call")})
    shop.journeys.filter(name="browse").delete()
    check = services.run_again(finding, "bob")
    while run := services.current_run(check):
        result = result_of(run, {})
        end(run, replace(result, journeys=result.journeys[1:]))
    assert states() == {finding.pk: "open"}


def test_the_old_runs_of_a_resumed_assessment_neither_close_nor_reopen_it(shop: Target) -> None:
    passed = perform(services.begin(shop, Options(only=("down",)), by="ada"), runs=1)
    services.stop(passed, "ada")
    assess(shop, HARD)
    services.resume(passed, "ada")
    perform(passed)
    (finding,) = Finding.objects.filter(state="open")

    failed = services.latest(shop)
    assert failed
    perform(services.run_again(finding, "bob"))
    failed.state = "stopped"
    failed.save()
    services.resume(failed, "ada")
    assert states() == {finding.pk: "closed"}


def test_it_follows_a_renamed_service(shop: Target, finding: Finding) -> None:
    Target.objects.filter(name="shop").update(name="store")
    check = services.run_again(Finding.objects.get(), "bob")
    assert (check.state, Finding.objects.get().key) == ("running", "hard-dependency:store:cache")
    assert finding.assessment
    assert [row for _, row in services.findings_of(finding.assessment)] == [finding]


@pytest.mark.parametrize(
    ("old", "key", "step"),
    [
        ("redis", "crash:{}:redis.eu", "{} -> redis.eu#down"),
        ("crash", "crash:web:{}:code-0a1b2c3d", "all -> {}#down"),
        ("hanging", "no-timeout:web:{}", "web -> {} x2#down,hanging"),
        ("responses", "missed-limit:{}:#4", "{} (responses)"),
    ],
)
def test_a_new_name_changes_fields_and_no_sentence(old: str, key: str, step: str) -> None:
    def named(name: str) -> Found:
        sentence = f"Catch `{old}.RedisError`, or {old} stays down."
        fields = {"key": key.format(name), "covers": (key.format(name),), "step": step.format(name)}
        return Found("crash", name, name, "", sentence, "1", fix=sentence, general_fix=sentence, **fields)

    row = Finding(data=named(old).to_dict(), involved=[{"name": old, "key": 1}])
    assert findings.with_service_names(row, {1: "sessions"}) == named("sessions")


def test_no_page_links_to_a_deleted_run(finding: Finding, admin_client: Client) -> None:
    def links() -> list[int]:
        pages = (admin_client.get(path).text for path in (finding.get_absolute_url(), "/findings/"))
        return [len(re.findall(r"/runs/\d+/report/", page)) for page in pages]

    assert all(links())
    delete_target(Target.objects.get(name="cache"))
    assert links() == [0, 0]


def test_it_outlives_its_runs_and_its_dependency(shop: Target, finding: Finding) -> None:
    let_pass(days=3)
    retention.save(retention.Rules(keep_days=1, keep_violated=False), "ada")
    assert retention.sweep() == 1
    assert Run.objects.get() == finding.run

    delete_target(Target.objects.get(name="cache"))
    kept = services.open_findings().get(target=shop)
    assert (kept.run, kept.dependency, kept.shown) == (None, None, finding.shown)
    assert kept.assessment
    assert [row for _, row in services.findings_of(kept.assessment)] == [finding]
    with pytest.raises(Refused, match="no longer in the plan"):
        services.run_again(kept, "bob")

    delete_target(shop)
    assert Entry.objects.get(action="deleted", kind="finding").changes == {"text": [finding.shown.text, None]}


def test_an_assessment_in_progress_keeps_its_services_and_repeats_deleted_runs(shop: Target) -> None:
    assessment = perform(services.begin(shop, Options(only=("down",)), by="ada"), runs=1)
    with pytest.raises(Refused, match=f"cache is part of assessment {assessment.pk}"):
        delete_target(Target.objects.get(name="cache"))
    let_pass(days=3)
    assert retention.due(retention.Rules(keep_days=1)) == []
    bulk_actions.delete(Run.objects.all())
    assert perform(assessment).verdict == "held"
    assert list(assessment.attempts.values_list("step", flat=True)) == ["all -> db#down", "all -> cache#down"]


def test_run_again_of_a_step_that_has_the_name_of_its_service_runs_no_other(shop: Target) -> None:
    finished(shop, None, needed="db")
    shop.assessments.update(plan=services.preview(shop, by="ada").to_dict())
    plan = services.plan_of(services.run_again(Finding.objects.get(), "bob"))
    assert [step.key for step in plan.steps] == ["db"]


@pytest.mark.slow
def test_a_finding_that_came_back_is_not_called_new(admin_client, shop) -> None:
    for changes in (HARD, {}, HARD):
        assessment = perform(services.begin(shop, CACHE_DOWN, by="ada"), changes)
    page = admin_client.get(assessment.get_absolute_url()).text
    assert (">Back again<" in page, ">New<" in page) == (True, False)


def test_the_exports_of_a_verification_are_about_its_finding(admin_client, finding: Finding) -> None:
    def exported(changes: Changes) -> tuple[str, str]:
        check = perform(services.run_again(finding, "bob"), changes)
        return check.verdict, admin_client.get(f"/assessments/{check.pk}/report/markdown").text

    verdict, markdown = exported({"all -> cache#down": Taken(untested="hit no call")})
    assert (verdict, f"Not tested: {finding.shown.title}" in markdown) == ("unknown", True)
    verdict, markdown = exported({})
    assert (verdict, f"Fixed: {finding.shown.title}" in markdown) == ("held", True)
    assert ("Only this finding was tested" in markdown, "No findings" in markdown) == (True, False)


def test_verify_fix_says_that_the_application_is_down(shop: Target, finding: Finding) -> None:
    Target.objects.update(kind="tcp")
    Node.objects.update(control="", upstream="", address="127.0.0.1:1")
    with pytest.raises(Refused, match="shop is not running"):
        services.run_again(finding, "bob")


def test_the_pdf_and_the_shared_page_list_what_was_seen_once(shop: Target) -> None:
    assessment = perform(services.begin(shop, CACHE_DOWN, by="ada"), HARD, runs=1)
    (doubt,) = services.report_of(assessment).unconfirmed
    page = render_to_string("assessments/paper.html", paper.paper_context(assessment))
    assert doubt.text in page.partition("<h2>Seen once</h2>")[2]
