"""SARIF as GitHub's code scanning reads it."""

import json
from dataclasses import replace
from typing import Any

import pytest

from engine.assessment.plan_parts import NotTested
from engine.assessment.reports import baseline, formats
from engine.assessment.result import Cleared, Finding, Report


def finding(dependency: str, **more: Any) -> Finding:
    key = f"no-timeout:tours:{dependency}"
    return Finding("no-timeout", "tours", dependency, "plan", "tours waited.", "1", key, dependency, **more)


def run_of(report: Report) -> Any:
    (run,) = json.loads(formats.sarif(report))["runs"]
    return run


def alerts(report: Report) -> list[tuple[str, str]]:
    """The file and the fingerprint, by which GitHub recognizes each alert of a rule."""
    return [
        (
            result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"],
            result["partialFingerprints"]["primaryLocationLineHash"],
        )
        for result in run_of(report)["results"]
    ]


def compared(report: Report, *known: Finding) -> Report:
    return baseline.compare_with_baseline(
        report, baseline.parse_baseline(formats.as_json(Report("tours", known)).encode())
    )


def test_an_unanswered_question_is_a_warning_and_hides_no_finding() -> None:
    gap = NotTested("tours", "rates", "hanging", "The fault hit no call.", "Add a journey.")
    (invocation,) = run_of(Report("tours", (finding("maps"),), not_tested=(gap,)))["invocations"]
    assert invocation["executionSuccessful"]
    assert [each["message"]["text"] for each in invocation["toolExecutionNotifications"]] == [
        "The assessment is incomplete, so findings may be missing.",
        "Not tested (tours, rates, hanging): The fault hit no call. Add a journey.",
    ]


@pytest.mark.parametrize("complete", [True, False])
def test_without_findings_only_a_complete_assessment_replaces_the_alerts(complete: bool) -> None:
    run = run_of(compared(Report("tours", complete=complete), finding("maps")))
    assert run["invocations"][0]["executionSuccessful"] == bool(run["results"]) == complete


def test_a_known_finding_keeps_its_alert_until_a_run_rules_it_out() -> None:
    found, untested, seen_once, fixed, explained = (
        finding(name, location=f"{name}.py:7", fix="Set one.") for name in "abcde"
    )
    report = Report(
        "tours",
        (replace(found, covers=(explained.key,)),),
        unconfirmed=(seen_once,),
        cleared=(Cleared(fixed.step, (fixed.kind,), (fixed.journey,)),),
    )
    report = compared(report, found, untested, seen_once, fixed, explained)
    assert alerts(report) == alerts(Report("tours", (found, untested, seen_once)))
    kept = run_of(report)["results"][1]
    assert kept["level"] == "warning"
    assert (
        kept["message"]["text"]
        == "tours waited. Fix: Set one. This finding is from the baseline, and no run has shown that it is fixed."
    )


@pytest.mark.parametrize("location", ["maps.py", "maps.py:0", ":7", 7])
def test_a_damaged_location_in_the_baseline_is_replaced_by_the_service(location: object) -> None:
    report = compared(Report("tours", complete=True), finding("maps", location=location))
    assert [file for file, _ in alerts(report)] == ["tours"]


def test_findings_at_one_line_are_separate_alerts_that_follow_the_line() -> None:
    before, after = (
        alerts(Report("tours", (finding("maps", location=place), finding("rates", location=place))))
        for place in ("app.py:7", "app.py:9")
    )
    assert before == after
    assert len(set(before)) == 2


def test_braces_are_no_placeholders() -> None:
    (result,) = run_of(Report("tours", (finding("maps", cause="Logged {0}.", fix="Pass { signal }."),)))[
        "results"
    ]
    assert result["message"]["text"] == "tours waited. Logged {{0}}. Fix: Pass {{ signal }}."
