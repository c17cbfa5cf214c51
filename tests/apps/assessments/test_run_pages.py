"""The pages of a run that met its expectations and still showed a defect."""

import re

import pytest
from django.test import Client

from apps.assessments import services
from apps.assessments.models import Assessment, Finding
from apps.reports import contents
from apps.reports.services import share
from apps.runs.models import Run
from apps.targets.models import Target
from engine.assessment.reports import reporting
from tests.apps.reports.test_evidence import words
from tests.support.records import assessed
from tests.support.rows import factories
from tests.support.rows.stored_assessments import CACHE_DOWN, finished, perform


@pytest.fixture
def storm(shop: Target) -> Finding:
    """Only one of two journeys calls the recommendations."""
    plan, key = assessed.shop_plan(), "api -> recommendations#down"
    run = factories.run(factories.experiment(shop), state="done", verdict="held", trigger="assessment 7")
    tries = [assessed.tried(plan, key, {key: assessed.Taken(calls=16)}, str(run.pk + i)) for i in (1, 0)]
    found = reporting.build_report(plan, tries)
    finished(shop, run, 7)
    Run.objects.update(result=tries[1].result.to_dict())
    Assessment.objects.update(report=found.to_dict())
    Finding.objects.update(data=found.findings[0].to_dict())
    return Finding.objects.get()


@pytest.mark.slow
def test_each_page_of_the_run_leads_with_its_finding(storm: Finding, admin_client: Client) -> None:
    headline, address = f"Retry storm: {storm.shown.text.removesuffix('.')}", f"/runs/{storm.run_id}/"
    for page in (address, f"{address}report/", f"{address}report/html"):
        report = admin_client.get(page).text
        assert re.findall("<h1.*?>(.*?)</h1>", report) == [headline]
        assert 'pill large bad">1 defect<' in report
        assert "Try a longer fault" not in report
    listed = admin_client.get("/runs/?assessment=any").text.partition("<tbody>")[2]
    assert f"1 defect {headline}" in words(listed)
    assert "Passed" not in words(listed)
    assert admin_client.get(f"/api/v1/runs/{storm.run_id}").json()["verdict"] == "held"


def test_a_finding_that_tells_of_another_run_is_not_the_headline(
    storm: Finding, admin_client: Client
) -> None:
    other = storm.data | {
        "key": "other",
        "text": "A call was cut off.",
        "run": "99",
        "runs": ["99", storm.shown.run],
    }
    Assessment.objects.update(report=Assessment.objects.get().report | {"findings": [other, storm.data]})
    (headline,) = re.findall("<h1.*?>(.*?)</h1>", admin_client.get(f"/runs/{storm.run_id}/report/").text)
    assert "16 calls" in headline


def test_the_table_and_the_chart_count_calls_as_the_finding_does(
    storm: Finding, admin_client: Client
) -> None:
    to = storm.run.result["calls"][0]["to"]
    calls = [{"to": to, "calls": 80, "per_pass": 8.0, "wait": None}]
    data = {"t": 4.0, "width": 1.0, "probes": {}, "passes": {"browse": 5, "order": 5}, "calls": calls}
    storm.run.events.create(n=1, at=4, kind="interval", data=data)
    assert "16 calls instead of 1 for each request of journey browse" in storm.shown.text
    assert "16<small>journey browse, usually 1<" in admin_client.get(f"/runs/{storm.run_id}/report/").text
    assert contents.context(storm.run)["report_data"]["events"][0]["data"]["calls"][0]["per_pass"] == 16


@pytest.mark.slow
def test_a_run_has_passed_only_when_its_assessment_is_done(shop: Target, admin_client: Client) -> None:
    perform(services.begin(shop, CACHE_DOWN, by="ada"))
    page = f"/runs/{Run.objects.all()[0].pk}/report/"
    assert 'pill large ok">Passed<' in admin_client.get(page).text
    Assessment.objects.update(state="running")
    assert 'pill large unknown">Completed<' in admin_client.get(page).text


def test_a_shared_link_has_the_finding_without_its_evidence(storm: Finding, admin_client: Client) -> None:
    report = storm.assessment.report
    report["findings"][0] |= {"cause": "It logged crimson.", "location": "crimson.py:1"}
    Assessment.objects.update(report=report)
    assert admin_client.get(f"/runs/{storm.run_id}/report/").text.count("crimson") == 2
    shared = Client().get(share(storm.run, 1, "ada").get_absolute_url()).text
    assert ("Retry storm" in shared, "crimson" in shared) == (True, False)
