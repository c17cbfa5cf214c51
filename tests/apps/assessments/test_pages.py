"""The pages of assessments, on built results."""

import html
import re
import subprocess
from dataclasses import replace

import pytest
from django.http import QueryDict
from django.test import Client

from apps.assessments import services
from apps.assessments.models import Assessment, Finding
from apps.assessments.page_parts import pages_charts, pages_matrix, pages_plan
from apps.dashboard import attention, service_map
from apps.runs.models import Event, Run
from apps.targets.models import Environment, Target
from apps.targets.pages import colors
from engine.assessment import Options
from engine.assessment.result import Finding as Found
from engine.assessment.signs import tipping
from engine.judge.result_parts.call_result import CallsOfJourney
from tests.support.records import assessed
from tests.support.rows import factories
from tests.support.rows.stored_assessments import BROKEN, HARD, perform, shop
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db
CACHE = "all -> cache"


@pytest.fixture
def entry() -> Target:
    return shop()


@pytest.fixture
def finding(entry: Target) -> Finding:
    """The one finding of an assessment that is done."""
    perform(services.begin(entry, Options(only=(CACHE,)), by="ada"), HARD)
    return Finding.objects.get()


def text(client: Client, address: str) -> str:
    return html.unescape(client.get(address).content.decode())


@pytest.mark.slow
def test_the_plan_says_what_it_kills_and_starts_only_the_selected_steps(admin_client, entry) -> None:
    address = f"/services/{entry.pk}/assess/"
    assert f'href="{address}">Assess<' in text(admin_client, f"/services/{entry.pk}/")
    shown = admin_client.get(address)
    assert "db" in shown.context["killed"]
    assert "No journey checks whether" in shown.content.decode()
    form = {"offered": [choice.value for choice in shown.context["choices"]], "step": [CACHE]}

    changed = admin_client.post(address, form, headers={"HX-Request": "true"})
    assert (changed.context["killed"], Assessment.objects.count()) == ([], 0)
    assert changed.context["duration"] < shown.context["duration"]
    refused = admin_client.post(address, {**form, "step": []})
    assert (refused.status_code, refused.context["error"]) == (400, "Select at least one step.")
    assert "not a service, question or step" in text(admin_client, f"{address}?only=nothing")

    started = admin_client.post(address, {**form, "step": [CACHE, "db"]})  # which is also a service's name
    assert started.url == Assessment.objects.get().get_absolute_url()
    assert {step.key for step in services.plan_of(Assessment.objects.get()).steps} == {CACHE, "db"}


def test_the_loads_of_a_tipping_point_are_one_choice_that_kills_nothing() -> None:
    plan = assessed.shop_plan()
    loads = tipping.plan_load_steps(plan.steps[:1], plan.journeys)
    (choice,) = pages_plan.step_choices(replace(plan, steps=loads))
    assert choice.value.splitlines() == [step.key for step in loads]


@pytest.mark.slow
def test_an_open_page_gets_the_progress_until_more_has_changed(admin_client, entry) -> None:
    assessment = services.begin(entry, Options(only=(CACHE,)), by="ada")
    poll = re.search(r'hx-get="(.*?)"', text(admin_client, assessment.get_absolute_url()))
    assert poll
    assert "HX-Retarget" not in admin_client.get(poll[1])
    perform(assessment, HARD)
    whole = admin_client.get(poll[1])
    assert whole["HX-Retarget"] == "#assessment"
    assert b"Hard dependency" in whole.content
    assert b"hx-get" not in whole.content


@pytest.mark.slow
def test_the_progress_says_what_the_run_does_now(admin_client, entry) -> None:
    assessment = services.begin(entry, Options(only=(CACHE,)), by="ada")
    run, shown = services.current_run(assessment), []
    fault = {"id": "f0", "line": "hang <calls> to cache"}
    for n, (kind, data) in enumerate(
        [
            ("phase", {"phase": "preflight"}),
            ("note", {"text": "Restarting n1", "activity": "Restarting the nodes"}),
            ("phase", {"phase": "baseline"}),
            ("fault", {**fault, "state": "planned"}),
            ("fault", {**fault, "state": "active"}),
            ("note", {"text": "of no interest"}),
            ("fault", {**fault, "state": "clean"}),
        ],
        1,
    ):
        run.events.create(n=n, at=n, kind=kind, data=data)
        shown += re.findall('id="activity">(.*?)<', admin_client.get(assessment.get_absolute_url()).text)
    assert shown == [
        "Checking that the application works",
        "Restarting the nodes",
        *["Measuring without a fault"] * 2,
        *["Fault active: hang &lt;calls&gt; to cache"] * 2,
        "Waiting for the application to recover",
    ]


@pytest.mark.slow
def test_it_is_stopped_and_resumed_on_its_page(admin_client, entry) -> None:
    page = services.begin(entry, by="ada").get_absolute_url()
    assert b"Stopped by admin" in admin_client.post(f"{page}stop/", follow=True).content
    assert b"has already ended" in admin_client.post(f"{page}stop/", follow=True).content
    admin_client.post(f"{page}resume/")
    assert Assessment.objects.get().state == "running"


@pytest.mark.slow
def test_a_broken_application_asks_for_its_restart(admin_client, entry) -> None:
    assessment = perform(services.begin(entry, by="ada"), BROKEN)
    page = assessment.get_absolute_url()
    assert "Restart shop</button>" in text(admin_client, page)
    assert (assessment.reason, page) in [(item["text"], item["url"]) for item in attention.items()]
    admin_client.post(f"{page}restart/")
    assert Assessment.objects.get().restart


@pytest.mark.slow
def test_another_user_approves_the_plan_on_its_page(admin_client, client, entry) -> None:
    Environment.objects.update(confirmation="approval")
    page = admin_client.post(f"/services/{entry.pk}/assess/").url
    assert "Approve and start" not in text(admin_client, page)
    client.force_login(factories.user("bert", "operator"), "django.contrib.auth.backends.ModelBackend")
    shown = text(client, page)
    assert "All calls to cache" in shown
    form = re.search(r'action="(/runs/approvals/\d+/)".*Approve and start', shown, re.DOTALL)
    assert form
    assert client.post(form[1]).url == page
    assert Assessment.objects.get().state == "running"


def test_a_cell_has_its_result_in_words_with_figures_and_run() -> None:
    report = assessed.example_report()
    rows = {(row.caller, row.dependency): row for row in pages_matrix.matrix_rows(report)}
    browse, order = rows["api", "payments"].tiles
    assert (browse.word, order.word) == ("Unaffected", "Duplicate write")
    assert order.figures[:3] == ["12 duplicated", "timeout 2.02\u00a0s", "2 calls"]
    assert order.run == report.cell("order", "api", "payments").run
    assert rows["api", "recommendations"].strength == "hard, marked optional"


@pytest.mark.slow
def test_a_finding_has_the_chart_of_its_own_fault_while_the_run_has_events(admin_client, finding) -> None:
    address = finding.assessment.get_absolute_url()
    assert '<svg class="drawn"' not in text(admin_client, address)
    readings = {"probes": {"browse": {"good": 1, "total": 1}}, "width": 1.0}
    Event.objects.bulk_create(
        Event(run=run, n=1000 + t, at=t, kind="interval", data={"t": t, **readings})
        for run in Run.objects.all()
        for t in range(40)
    )
    first = max(Run.objects.all(), key=lambda run: len(run.result["faults"]))  # the fault is its last
    stored = Assessment.objects.get().report
    stored["findings"][0] |= {"run": str(first.pk), "fault": first.result["faults"][-1]["id"]}
    Assessment.objects.update(report=stored)
    wide, narrow = re.findall(r'<svg class="drawn".*?</svg>', text(admin_client, address))
    assert wide.count('class="hurt"') == narrow.count('class="hurt"') == 1
    assert ">0 s<" not in wide
    assert '<svg class="drawn"' in text(admin_client, finding.get_absolute_url())


@pytest.mark.slow
def test_open_findings_are_on_the_overview_until_they_are_accepted(admin_client, entry, finding) -> None:
    places = ("/", f"/services/{entry.pk}/", f"/services/{finding.dependency_id}/", "/findings/")
    assert all(finding.shown.text in text(admin_client, place) for place in places)
    assert finding.shown.text not in text(admin_client, f"/services/{Target.objects.get(name='db').pk}/")
    accept = f"/findings/{finding.pk}/accept/"
    assert b">Enter why" in admin_client.post(accept, {"reason": " "}, follow=True).content
    assert b"&lt;b&gt;later" in admin_client.post(accept, {"reason": "<b>later"}, follow=True).content
    assert not any(finding.shown.text in text(admin_client, place) for place in places)
    assert finding.shown.text in text(admin_client, "/findings/?state=accepted")
    admin_client.post(f"/findings/{finding.pk}/reopen/")
    assert finding.shown.text in text(admin_client, "/")


@pytest.mark.slow
@pytest.mark.parametrize(("changes", "heading"), [({}, "Fixed"), (HARD, "Found again")])
def test_run_again_says_whether_the_finding_is_fixed(admin_client, finding, changes, heading) -> None:
    page = admin_client.post(f"/findings/{finding.pk}/again/").url
    assert ">Verifying<" in text(admin_client, page)
    check = perform(finding.checks.get(), changes)
    assert f"<h1>{heading}: Hard dependency</h1>" in text(admin_client, check.get_absolute_url())
    assert (">Not fixed<" if changes else "<h2>After</h2>") in text(admin_client, page)


@pytest.mark.slow
def test_run_again_is_not_fixed_by_closing_another_finding(admin_client, finding) -> None:
    key = "no-reconnect:shop:cache"
    other = replace(finding.shown, kind="no-reconnect", key=key)
    Finding.objects.create(target=finding.target, key=key, data=other.to_dict())
    check = perform(services.run_again(finding, "bob"), HARD)
    assert check.closed_findings.get().key == key
    assert "<h1>Found again: Hard dependency</h1>" in text(admin_client, check.get_absolute_url())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("order", "peak", "title"),
    [
        ((0, 0), 16, "Calls per request"),
        ((None, 0), 16, "Calls per request"),
        ((None, None), 8, "Calls per request, mean of 2 journeys"),
    ],
)
def test_the_chart_of_a_retry_storm_has_its_figure_or_says_what_it_counts(entry, order, peak, title) -> None:
    stored = assessed.tried(assessed.shop_plan(), "api -> cache#down", {}, "1").result
    journeys = CallsOfJourney("browse", 16, 1), CallsOfJourney("order", *order)
    stored = replace(stored, calls=(replace(stored.calls[0], journeys=journeys),))
    run = factories.run(factories.experiment(entry), state="done", result=stored.to_dict())
    calls = [{"to": "cache", "calls": 80, "per_pass": 8, "wait": None}]
    data = {"t": 6, "width": 1, "probes": {}, "passes": {"browse": 5, "order": 5}, "calls": calls}
    Event.objects.create(run=run, n=1, at=6, kind="interval", data=data)
    storm = Found("retry-storm", "api", "cache", "browse", "", str(run.pk), chart="calls")
    ((chart, _),) = pages_charts.drawings([storm]).values()
    (line,) = chart.traces
    assert (chart.name, line.points[0][1]) == (title, peak)
    assert line.kind == colors.tones(entry)["cache"]


@pytest.mark.slow
def test_the_matrix_follows_a_verified_fix(admin_client, finding) -> None:
    def cell() -> tuple[str, str, str]:
        tile = admin_client.get(finding.assessment.get_absolute_url()).context["matrix"][0].tiles[0]
        return tile.word, tile.pill, tile.fixed

    assert cell() == ("Hard dependency", "bad", "")
    check = perform(services.run_again(finding, "bob"))
    assert cell() == ("Unaffected", "ok", "Hard dependency")
    assert "were not selected" in text(admin_client, finding.assessment.get_absolute_url())
    assert "1 of 1 fixed since" in text(admin_client, finding.assessment.get_absolute_url())
    assert "Continue with" not in text(admin_client, check.get_absolute_url())


@pytest.mark.slow
def test_a_run_leads_back_to_its_assessment(admin_client, finding) -> None:
    for address in (f"/runs/{finding.run_id}/", f"/runs/{finding.run_id}/report/"):
        shown = text(admin_client, address)
        assert f'href="/assessments/{finding.assessment_id}/"' in shown
        assert "/start/" not in shown


@pytest.mark.slow
def test_the_map_shows_what_is_marked_until_it_is_measured(entry) -> None:
    def strengths() -> dict[str, str]:
        (own,) = (one for one in service_map.context(QueryDict())["services"] if one["name"] == "shop")
        return {name: strength for name, _, strength in own["needed"]}

    assert strengths() == {"cache": "marked optional", "db": ""}
    perform(services.begin(entry, by="ada"), HARD)
    assert strengths() == {"cache": "hard, marked optional", "db": "hard"}


@pytest.mark.slow
def test_the_files_have_the_finding(admin_client, finding) -> None:
    address = f"/assessments/{finding.assessment_id}/report"
    for form in ("json", "junit", "markdown"):
        assert b"cache" in admin_client.get(f"{address}/{form}").content
    assert admin_client.get(f"{address}/doc").status_code == 404


@pytest.mark.systems
def test_the_pdf_has_two_pages_also_for_many_findings(admin_client, finding) -> None:
    report = assessed.example_report()
    cells = [replace(cell, dependency=f"{cell.dependency}{i}") for i in range(4) for cell in report.matrix]
    Assessment.objects.update(
        report=replace(report, findings=report.findings * 3, matrix=tuple(cells)).to_dict()
    )
    pdf = admin_client.get(f"/assessments/{finding.assessment_id}/report/pdf").content
    words = subprocess.run(
        ["pdftotext", "-", "-"], input=pdf, capture_output=True, check=True
    ).stdout.decode()
    first, second = words.split("\f")[:-1]
    assert report.findings[0].title in first
    assert "more findings" in first + second
    assert "more rows" in second


def test_a_quick_assessment_has_its_time_limit_and_no_tipping_point(admin_client, shop) -> None:
    admin_client.post(f"/services/{shop.pk}/assess/", {"quick": "on", "tipping_point": "on"})
    plan = Assessment.objects.get().plan
    asked = {name for step in plan["steps"] for name in step["questions"].values()}
    assert (plan["time_limit"], "down" in asked, "tipping-point" in asked) == (180, True, False)


def test_selecting_a_quick_assessment_shortens_the_duration_in_the_summary(admin_client, entry, monkeypatch):
    def expected(form: dict[str, str]) -> list[str]:
        page = admin_client.post(f"/services/{entry.pk}/assess/", form, headers={"HX-Request": "true"})
        return re.findall(r'id="duration">([^<]+)', page.text)

    monkeypatch.setattr("engine.assessment.plan_tuning.quick.TIME_LIMIT", 30.0)
    assert (expected({"quick": "on"}), expected({"restart": "on"})) == (["About 30 s"], ["About 2 min"])
