"""A report as JUnit XML, as build servers read it: a test case for each expectation and kind of evidence."""

from typing import Any
from xml.etree import ElementTree as xml

from apps.reports import figures
from apps.reports.templatetags.evidence import evidence_rows
from apps.reports.templatetags.figures import Judged, judged
from apps.runs.models import Run
from engine.formats.text import printable
from engine.judge.result import Result, with_reason
from engine.judge.result_parts.journey_result import wrong_marks
from engine.judge.users import key_figures
from engine.records.verdict import Verdict
from engine.runtime.crash import log_wording_errors

BROKEN, HELD = ("violated", "stuck"), ("held", "clean")


def as_xml(run: Run, result: Result) -> str:
    """Violated is a failure; unknown is an error, because it is no pass."""
    rows = [row for row in judged(result) if row.counted]
    rows += [row._replace(service="Evidence") for row in evidence_rows(result)]
    if result.verdict is not Verdict.HELD and all(row.verdict in HELD for row in rows):
        rows.append(Judged("Run", result.verdict, result.headline))
    failed = sum(row.verdict in BROKEN for row in rows)
    unknown = sum(row.verdict not in (*BROKEN, *HELD) for row in rows)
    counts = {"tests": len(rows), "failures": failed, "errors": unknown, "time": result.duration or 0}
    totals = {name: str(value) for name, value in counts.items()}
    suites = xml.Element("testsuites", {"name": "chaosboard", **totals})
    suite = xml.SubElement(
        suites, "testsuite", {"name": _text(result.name), "id": str(run.pk), **totals, "skipped": "0"}
    )
    if result.started_at:
        suite.set("timestamp", result.started_at[:19])
    properties = xml.SubElement(suite, "properties")
    for figure in figures.with_origin(result, run.origin):
        value = "" if figure.value is None else str(figure.value)
        xml.SubElement(properties, "property", {"name": figure.key, "value": _text(value)})
    for row in rows:
        _case(suite, f"{result.target}.{result.name}", row)
    lines = [with_reason(result.headline, result.ending_reason), *map(str, result.causes)]
    with log_wording_errors("the key figures"):
        lines += [*wrong_marks(result.journeys), *key_figures(result)]
    xml.SubElement(suite, "system-out").text = _text("\n".join(lines))
    xml.indent(suites, " ")
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + xml.tostring(suites, "unicode") + "\n"


def _case(suite: xml.Element, classname: str, row: Judged) -> None:
    case = xml.SubElement(
        suite, "testcase", {"classname": _text(classname), "name": _text(row.title), "time": "0"}
    )
    text = _text(f"expected {row.expected or 'to pass'}; measured {row.measured or row.headline}")
    if row.verdict in HELD:
        xml.SubElement(case, "system-out").text = text
    else:
        tag = "failure" if row.verdict in BROKEN else "error"
        xml.SubElement(case, tag, {"type": row.verdict, "message": text}).text = _text(row.headline)


def _text(value: Any) -> str:
    return printable(value or "")
