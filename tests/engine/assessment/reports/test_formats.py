"""A report for programs, build servers, pull requests and terminals."""

import json
from dataclasses import replace
from xml.etree import ElementTree as xml

import pytest
from markdown_it import MarkdownIt

from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from tests.support.records.assessed import example_report, shop_plan

ODD = "<b>a</b> | *b* _c_ [d](e) `f` ~~g~~ &amp; \\ @team #12 :tada: https://example.test\n# h\x1b[2J\x00"


def with_odd_names() -> Report:
    found = example_report()
    finding = replace(found.findings[0], service=ODD, text=ODD, fix=ODD)
    return replace(found, entry=ODD, findings=(finding,), matrix=(replace(found.matrix[0], journey=ODD),))


def test_json_begins_each_finding_with_the_promised_keys() -> None:
    document = json.loads(formats.as_json(example_report()))
    assert list(document["findings"][0])[:6] == ["kind", "service", "dependency", "journey", "text", "run"]
    assert all(isinstance(document[key], list) and document[key] for key in ("matrix", "not_tested"))


def test_junit_fails_for_each_new_finding_and_errs_while_incomplete() -> None:
    def totals(found: Report) -> list[str | None]:
        suites = xml.fromstring(formats.junit(found))
        assert suites.get("tests") == str(len(suites.findall("testsuite/testcase")))
        return [suites.get(name) for name in ("failures", "errors", "skipped")]

    found = example_report()
    assert totals(found) == ["9", "0", "1"]
    assert totals(baseline.compare_with_baseline(found, replace(found, findings=found.findings[2:]))) == [
        "2",
        "0",
        "8",
    ]
    assert totals(build_report(shop_plan(), []))[:2] == ["0", "1"]
    assert totals(with_odd_names())[0] == "1"


def test_the_text_of_users_stays_text_in_markdown() -> None:
    source = formats.markdown(with_odd_names())
    tokens = MarkdownIt("commonmark").enable(["table", "strikethrough"]).parse(source)
    parts = [part for token in tokens for part in token.children or () if "team" in token.content]
    assert {part.type for part in parts} == {"text"}
    shown = [part.content for part in parts]
    assert [text.replace("\u2060", "").count(ODD.partition("\n")[0]) for text in shown] == [1] * 5
    assert not any(link in text for text in shown for link in ("@team", "#12", ":tada", "://"))


def test_markdown_that_is_too_long_for_a_comment_keeps_its_findings() -> None:
    found = example_report()
    gaps = tuple(replace(found.not_tested[0], service=f"service {i}") for i in range(1000))
    source = formats.markdown(replace(found, not_tested=gaps))
    assert len(source) < 65_536
    assert "12 orders were charged twice" in source
    assert source.endswith("|\n\nThe rest is in the JSON report.\n")


@pytest.mark.slow
def test_the_terminal_gets_no_control_characters_and_the_verdict_last() -> None:
    lines = formats.text(example_report()).splitlines()
    assert (
        "    browse  Hard dependency, no timeout, retry storm: "
        "waited > 32.8 s, 16 calls, recovery time 6.40 s, failed until 300 ms after the fault"
    ) in lines
    assert lines[-1] == "FAILED (violated): 7 defects (4 critical), 2 risks · 1 not tested"
    assert all(line.isprintable() for line in formats.text(with_odd_names()).split("\n"))
