"""A finding shows its cause, its location, its fix and its evidence."""

import html
import re

import pytest
from django.test import Client

from apps.assessments import finding_list, findings, services
from apps.assessments.models import Assessment, Finding
from apps.assessments.page import excerpts
from apps.targets.models import Target
from engine.assessment import Options
from engine.assessment.reports import formats
from engine.assessment.result import Excerpt
from tests.support.rows import factories
from tests.support.rows.explained import LOCATION, TRACE, TRACEBACK, explain
from tests.support.rows.stored_assessments import HARD, finished, perform

NEW_FIELDS = {"evidence": [], "location": None, "cause": "", "missing": "", "library": "", "code": []}


@pytest.fixture
def row(db: None) -> Finding:
    return explain(finished(factories.target("web"), None).findings.get())


def test_both_pages_lead_from_the_sentence_to_the_evidence(admin_client: Client, row: Finding) -> None:
    for address in (f"/findings/{row.pk}/", f"/assessments/{row.assessment_id}/"):
        page = admin_client.get(address).text
        parts = [
            f'"sentence">{row.shown.text}',
            f'waited at <code class="location">{LOCATION}</code>, in &lt;requests.get&gt;.',
            '<pre class="own"><span>41</span><span>get(&lt;planted&gt;)</span>',
            "Fix for planted-requests:</b> Pass <code>timeout=&lt;planted&gt;</code> to &lt;each&gt;",
            "<b>Exit</b>",
            "web1 · 0:08.1 · 1,200 such messages on this node",
            "12 more lines",
            "<b>Response</b>",
        ]
        assert sorted(parts, key=page.index) == parts
        assert "<img src=planted" not in page
        assert "<b>No location" not in page
        (issue,) = re.findall(r'as Markdown">(.*?)</textarea>', page, re.DOTALL)
        assert html.unescape(issue) == formats.issue(row.shown, f"http://testserver/findings/{row.pk}/")


def test_without_a_location_the_page_says_what_is_missing(admin_client: Client, row: Finding) -> None:
    page = admin_client.get(explain(row, location=None).get_absolute_url()).text
    assert "No location:</b> Install planted-spy." in page


def test_the_page_of_an_assessment_explains_a_missing_location_once(
    admin_client: Client, row: Finding
) -> None:
    assessment = Assessment.objects.get(findings=explain(row, location=None))
    first = assessment.report["findings"][0]
    assessment.report["findings"] = [
        first | {"evidence": first["evidence"] * 2},
        first | {"key": "other", "evidence": []},
    ]
    assessment.save()
    page = admin_client.get(assessment.get_absolute_url()).text
    assert [page.count(part) for part in ('class="sentence"', "<b>No location", "<b>Exit</b>")] == [2, 1, 1]


@pytest.mark.slow
def test_lists_show_the_location(admin_client: Client, row: Finding) -> None:
    explain(row, cause="")
    for address in ("/", "/findings/", f"/services/{row.target_id}/"):
        assert f">{LOCATION}</code>" in admin_client.get(address).text


def test_a_response_links_to_its_trace(
    admin_client: Client, row: Finding, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "Open trace" not in admin_client.get(row.get_absolute_url()).text
    monkeypatch.setenv("CHAOSBOARD_TRACE_URL", "https://traces.example/{trace_id}")
    link = f"https://traces.example/{TRACE}"
    assert f'href="{link}"' in admin_client.get(row.get_absolute_url()).text
    evidence = admin_client.get(f"/api/v1/findings/{row.pk}").json()["evidence"]
    assert [excerpt["trace_url"] for excerpt in evidence] == ["", "", link]


def test_sarif_is_a_download_and_in_the_api(admin_client: Client, row: Finding) -> None:
    address = f"/assessments/{row.assessment_id}/report/sarif"
    assert address in admin_client.get(f"/assessments/{row.assessment_id}/").text
    for prefix in ("", "/api/v1"):
        (result,) = admin_client.get(prefix + address).json()["runs"][0]["results"]
        assert result["locations"][0]["physicalLocation"]["region"]["startLine"] == 41


def test_a_crash_that_an_earlier_release_stored_keeps_its_row(row: Finding) -> None:
    row.key = "crash:web:db"
    row.save()
    for keys in (["crash:web:cache:in-library", "crash:web:db:event-0123abcd"], ["crash:web:db:in-library"]):
        findings.follow_key(row, dict.fromkeys(keys, row.shown))
    assert Finding.objects.get().key == "crash:web:db:event-0123abcd"


def test_a_finding_that_was_stored_without_evidence_opens(client: Client, row: Finding) -> None:
    old = {key: value for key, value in row.data.items() if key not in NEW_FIELDS}
    Finding.objects.update(data=old)
    Assessment.objects.all().delete()
    client.force_login(factories.user("vera", "viewer"), "django.contrib.auth.backends.ModelBackend")
    assert "Usual fix:" in client.get(row.get_absolute_url()).text
    assert client.get(f"/api/v1/findings/{row.pk}").json().items() >= NEW_FIELDS.items()


@pytest.mark.parametrize(
    ("text", "own"),
    [
        (TRACEBACK, [1, 2]),
        ("Error: lost\n    at a (/app/node_modules/pg/db.js:70:1)\n    at b (/app/db.js:7:3)", [2]),
        ("Error: lost\n    at a (/app/node_modules/pg/db.js:7:1)\n    at b (/app/db.js:7:3)", [2]),
        ("java.io.IOException\n\tat java.net.Socket.read(Socket.java:9)\n\tat com.shop.P.get(P.java:4)", [2]),
        ("no frames\n" * 30, []),
    ],
)
def test_own_frames_stand_out_and_no_line_is_lost(text: str, own: list[int]) -> None:
    stretches = excerpts.build_listing(Excerpt("log", "web1", 0.0, text), "com/shop/P.java:4").stretches
    lines = [(stretch.kind, line) for stretch in stretches for line in stretch.lines]
    assert [line for _, line in lines] == text.splitlines()
    assert [i for i, (kind, _) in enumerate(lines) if kind == "own"] == own


@pytest.mark.slow
def test_no_service_that_was_assessed_is_called_not_tested(admin_client: Client, shop: Target) -> None:
    other = factories.target("other")
    perform(services.begin(shop, Options(only=("down",)), by="ada"), HARD)
    service_scores = finding_list.service_scores(Target.objects.all())
    assert [key for key, scored in service_scores.items() if not scored.tested_at] == [other.pk]
    pages = {s.name: admin_client.get(f"/services/{s.pk}/").text for s in Target.objects.all()}
    assert [name for name in ("cache", "db", "other") if "Not tested" in pages[name]] == ["other"]
    assert "1 open finding in shop" in pages["shop"]
    assert "No open findings in cache" in pages["cache"]
