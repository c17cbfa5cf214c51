"""Only what a baseline lacks fails, and a baseline that can't be read says why."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.errors import BadInput
from tests.support.records.assessed import BOTH, Changes, Taken, assessed, example_report

HARD_CACHE = {"api -> cache#down": Taken(failing=BOTH)}


def saved(found: Report) -> Report:
    return baseline.parse_baseline(formats.as_json(found).encode())


def compared(before: Changes, now: Changes) -> Report:
    return baseline.compare_with_baseline(
        build_report(*assessed(now)), saved(build_report(*assessed(before)))
    )


def new(found: Report) -> list[str]:
    return [finding.key for finding in found.findings if finding.new]


@pytest.fixture(scope="module")
def example() -> Report:
    return example_report()


def test_known_findings_pass(example: Report) -> None:
    found = baseline.compare_with_baseline(example, saved(example))
    assert (found.verdict.exit_status, found.headline) == (
        0,
        "No new findings · 9 known · 1 not tested",
    )


@pytest.mark.slow
def test_an_optional_dependency_that_became_hard_fails_and_is_fixed_again() -> None:
    worse, better = compared({}, HARD_CACHE), compared(HARD_CACHE, {})
    assert (worse.verdict.exit_status, new(worse)) == (1, ["hard-dependency:api:cache"])
    assert (better.verdict.exit_status, [f.key for f in better.fixed]) == (0, ["hard-dependency:api:cache"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "now", "key"),
    [
        ({}, {"api -> payments#down": Taken(failing=BOTH)}, "hard-dependency:api:payments"),
        ({"api -> cache#down": Taken(failing=["order"])}, HARD_CACHE, "hard-dependency:api:cache"),
    ],
)
def test_a_journey_that_has_begun_to_fail_is_new(before: Changes, now: Changes, key: str) -> None:
    found = compared(before, now)
    assert new(found) == [key]
    assert found.findings[0].text.startswith("100% of the requests of journey browse failed while")


@pytest.mark.slow
def test_one_failed_pass_or_a_symptom_of_a_known_cause_is_not_new() -> None:
    assert not new(compared({}, {"api -> payments#down": Taken(failing=BOTH, share=0.04)}))
    endless, long = Taken(33, BOTH, waiting=32.8), Taken(12, BOTH, timeout=10.0)
    assert not new(compared({"api -> cache#hanging": endless}, {"api -> cache#hanging": long}))


def test_an_unfinished_assessment_neither_passes_nor_fixes() -> None:
    plan, tries = assessed({})
    found = baseline.compare_with_baseline(
        build_report(plan, tries[:1]), saved(build_report(*assessed(HARD_CACHE)))
    )
    assert (found.verdict.exit_status, found.fixed) == (2, ())


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
def test_a_trimmed_baseline_in_any_encoding_is_enough(example: Report, encoding: str) -> None:
    names = ("kind", "service", "dependency", "journey", "text", "run")
    findings = [{name: getattr(finding, name) for name in names} for finding in example.findings[1:]]
    data = json.dumps({"findings": findings}, indent=1).replace("\n", "\r\n").encode(encoding)
    expected = replace(example.findings[0], new=True)
    assert [
        one
        for one in baseline.compare_with_baseline(example, baseline.parse_baseline(data)).findings
        if one.new
    ] == [expected]


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (None, "no such file or directory"),
        (b" \n", "it is empty"),
        (b"\xff\xd8\xff\xe0", "it is not UTF-8 or UTF-16 text"),
        (b'{"findings": [\n<<<<<<< HEAD', "it is not JSON at line 2, column 1"),
        (b"[" * 100_000, "its values are too long or nested too deeply"),
        (b'{"verdict": "held"}', "it has no `findings`"),
        (b'{"findings": 3}', "`findings` is a number, not a list"),
        (b'{"findings": [], "matrix": [[]]}', "`matrix.0` is a list, not a mapping"),
        (b'{"findings": [{"kind": "no_timeout"}]}', "did you mean 'no-timeout'"),
        (
            b'{"findings": [{"kind": "no-timeout", "service": []}]}',
            "`findings.0.service` is a list, not a text",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_baseline_that_cannot_be_read_is_bad_input(tmp_path: Path, content: bytes | None, why: str) -> None:
    file = tmp_path / "old.json"
    if content is not None:
        file.write_bytes(content)
    with pytest.raises(BadInput, match=r"Can't read the baseline .*old\.json") as error:
        baseline.read_baseline(file)
    assert why in str(error.value)
