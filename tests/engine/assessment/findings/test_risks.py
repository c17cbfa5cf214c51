"""Risks follow from the set-up. They are counted apart, and pass where only defects fail."""

from dataclasses import replace
from xml.etree import ElementTree

import pytest

from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.assessment.signs import reading
from tests.support.records.assessed import BOTH, Taken, assessed, shop_plan, tried

BLIND = {"api -> db#down": Taken(failing=BOTH, blind=True)}
LENIENT = replace(shop_plan(), fail_on="defects")


@pytest.mark.parametrize(("plan", "status", "failures"), [(shop_plan(), 1, 2), (LENIENT, 0, 0)])
def test_risks_fail_unless_only_defects_do(plan, status, failures):
    found = build_report(*assessed(BLIND, plan))
    assert (found.verdict.exit_status, found.headline) == (
        status,
        "No defects, 2 risks · 1 not tested",
    )
    assert [finding["class"] for finding in found.to_dict()["findings"]] == ["risk", "risk"]
    assert len(ElementTree.fromstring(formats.junit(found)).findall(".//failure")) == failures
    assert "Risks: single-point (db), blind-health-check (api)\n" in formats.text(found)


def test_a_defect_fails_and_an_unfinished_assessment_does_not_pass():
    assert build_report(*assessed({"api": Taken(30, BOTH)}, LENIENT)).verdict == "violated"
    found = build_report(LENIENT, [tried(LENIENT, "db", {}, "1")])
    assert found.verdict == "unknown"
    assert found.headline.startswith("Incomplete, with no defects so far, 1 risk")


def test_a_risk_costs_no_second_run_and_its_advice_takes_no_replica_out():
    once = [tried(LENIENT, "api -> db", BLIND, "1")]
    assert not reading.steps_to_confirm(LENIENT, once)
    assert "Keep db out of its readiness and liveness checks" in build_report(LENIENT, once).findings[0].fix


@pytest.mark.parametrize(
    ("page", "risks"), [("/livez", 0), ("/actuator/health/liveness", 0), ("/delivery/health", 1)]
)
def test_a_liveness_page_may_ignore_dependencies(page, risks):
    plan = replace(LENIENT, services=tuple(replace(s, health_page=page) for s in LENIENT.services))
    assert len(build_report(plan, [tried(plan, "api -> db", BLIND, "1")]).risks) == risks


def test_findings_that_were_stored_without_a_class_get_theirs():
    found = build_report(*assessed({**BLIND, "api": Taken(30, BOTH)}))
    stored = found.to_dict()
    assert [finding.pop("class") for finding in stored["findings"]] == ["defect", "risk", "risk"]
    assert Report.from_dict(stored) == found
