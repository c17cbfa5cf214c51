"""What a report shows of the services' own output, what it folds, and what a shared link withholds."""

import html
import re

import pytest
from django.template.loader import render_to_string
from django.test import Client
from django.utils.html import strip_tags

from apps.notifications.models import Notice, Route, Severity
from apps.reports import services
from apps.reports.files import exports, pdf
from engine.records.events import Event
from tests.apps.reports.test_contents import _state, finished, interval, result
from tests.support.rows import planted

__all__ = ["_state"]
pytestmark = pytest.mark.django_db
FAULT = {
    "id": "f0",
    "name": "pause",
    "line": "pause n1",
    "nodes": ["n1"],
    "injected_at": 1.0,
    "healed_at": 2.0,
}


def words(page: str) -> str:
    return " ".join(html.unescape(strip_tags(re.sub(r"(?s)<script.*?</script>", "", page))).split())


def test_a_report_and_its_export_have_all_evidence(
    admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_TRACE_URL", "https://traces.example.org/{trace_id}")
    run = finished(stored=result(**planted.in_result("orders", "prices")))
    page, export = admin_client.get(f"/runs/{run.pk}/report/").text, exports.as_html(run)
    for shown in (words(page), words(export)):
        assert "n1 exited with status 1 orders · started again after 2.00 s" in shown
        assert "GET / → 500 prices" in shown
        assert "8 of 9 threads of n1 waited in requests.get prices.py:41" in shown
        assert "TimeoutError: <b>prices</b> prices.py:41 Error · 6 times · n1" in shown
        assert " ".join(planted.traceback("prices").split()) in shown
        assert "1,200 log lines of n1" in shown
        assert "No stacks of n2: prices is not installed." in shown
    assert f'href="https://traces.example.org/{planted.TRACE}"' in page
    assert "<b>prices" not in page + export
    assert all(" open" in fold for fold in re.findall("<details[^>]*>", export))


def test_a_run_of_an_earlier_release_has_its_exits_and_claims_nothing_of_logs(admin_client: Client) -> None:
    exits = [{"service": "orders", "node": "n1", "at": 1.0, "back_at": None}]
    run = finished(stored=result(measurements={"exits": exits}))
    shown = words(admin_client.get(f"/runs/{run.pk}/report/").text)
    assert "n1 ended orders · no restart seen No logs were recorded for this run." in shown


@pytest.mark.slow
@pytest.mark.parametrize("state", ["clean", "unverified", "stuck"])
def test_a_rollback_is_told_once_and_folded_only_if_verified(admin_client: Client, state: str) -> None:
    faults = [FAULT | {"state": state, "text": "pid 7 was read"}]
    clean = {"name": "clean", "verdict": "held", "headline": ""}
    stored = result(faults=faults, expectations=[clean], clean=state == "clean", clean_text="pid 7 was read")
    page = admin_client.get(f"/runs/{finished(stored=stored).pk}/report/").text
    above, _, folded = page.partition("All metrics")[0].partition("data-tabs")
    assert [part.count("pid 7 was read") for part in (above, folded)] == (
        [0, 1] if state == "clean" else [1, 0]
    )


@pytest.mark.slow
@pytest.mark.parametrize("state", ["clean", "stuck"])
def test_a_broken_service_points_to_active_faults_only_if_there_is_one(
    admin_client: Client, state: str
) -> None:
    broken = {"name": "restored", "verdict": "violated", "headline": "Not recovered: n1"}
    stored = result(faults=[FAULT | {"state": state, "text": ""}], evidence=[broken], clean=False)
    page = admin_client.get(f"/runs/{finished(stored=stored).pk}/report/").text
    card = page.partition('id="rollback"')[2].partition("</section>")[0]
    assert ("All faults were rolled back" in card) is ("Open active faults" not in card) is (state == "clean")


@pytest.mark.slow
def test_a_shared_link_and_a_notification_quote_no_service(
    admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pdf, "as_pdf", pdf.as_html)  # the same template, and its text can be searched
    monkeypatch.setattr(
        pdf, "first_pages", lambda name, context, _: render_to_string(name, context | {"paper": True})
    )
    Route.objects.create(name="all", url="", severity=Severity.INFO)
    error = "status 500: crimson"
    stored = result(
        **planted.in_result("orders", "crimson"),
        headline=f"Run error: GET / fails: {error}",
        ending="failed",
        ending_reason=f"GET / fails: {error}. And crimson.",
        causes=[{"what": "GET /", "at": 1.0, "error": text} for text in (error, "ERR crimson")],
        load_output="crimson",
    )
    events = [Event(1, 0.0, "interval", interval(1, 0.0).data | {"errors": {error: 1}})]
    run = finished(stored=stored, events=events)
    link = services.share(run, 1, "ada").get_absolute_url()
    for form in ("", *exports.FORMATS):
        answer = admin_client.get(f"{link}{form}")
        assert (form, answer.status_code, re.findall(".{0,40}crimson", answer.text)) == (form, 200, [])
        assert (
            form == "intervals" or b"crimson" in admin_client.get(f"/runs/{run.pk}/report/{form}").getvalue()
        )
    shown = words(Client().get(link).text)
    assert "n1 exited with status 1" in shown
    assert "Shared links don't include logs" in shown
    assert Notice.objects.get().text == "Run error: GET / fails: status 500\nService: orders"
