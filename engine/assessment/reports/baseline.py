"""An earlier report as the baseline: only what it lacks is new."""

import json
import math
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from engine.assessment import _old_formats, kinds, rules
from engine.assessment.coverage import single_calls
from engine.assessment.coverage.table import row_of
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.plan_parts import ALL_CALLS, Case, NotTested, Trial
from engine.assessment.questions import Trait, circumstance
from engine.assessment.reports.reporting import add_verdict
from engine.assessment.result import (
    CLEAR,
    DEFECT,
    FOUND,
    RISK,
    UNKNOWN,
    Answer,
    Cell,
    CodeLine,
    CoverageRow,
    Finding,
    KindState,
    Report,
)
from engine.assessment.signs.proof import clean_runs
from engine.assessment.signs.sign import finding_key
from engine.errors import BadInput, Problem, shape, suggest
from engine.formats import text
from engine.judge.result_parts import traced_calls
from engine.judge.result_parts.journey_result import SLOWER, UNAFFECTED, UNTESTED
from engine.runtime import plugins

MAX_SIZE = 16 * 2**20  # bytes
REMEDY = "Use a file that `assess --json` wrote."
NEWLY_HARD = "Make {} work without {}, as it did before. If the change is intended, save a new baseline."
_LOCATION = re.compile(r".+:[1-9][0-9]{0,8}")


class _Wrong(Exception):
    """With the place in the file, and what is wrong there."""


def read_baseline(path: Path) -> Report:
    """Reads the report in a baseline file. Raises BadInput."""
    try:
        with path.open("rb") as file:
            return parse_baseline(file.read(MAX_SIZE + 1), str(path))
    except OSError as error:
        raise _unreadable(str(path), text.uncapitalize(error.strerror or str(error))) from None


def parse_baseline(data: bytes, name: str = "baseline") -> Report:
    """Parses only what a comparison needs of a report, so that people may trim the file. Raises BadInput."""
    if len(data) > MAX_SIZE:
        raise _unreadable(name, f"it is larger than {MAX_SIZE >> 20} MiB")
    try:
        if not data.strip():
            raise _Wrong("it is empty")
        return _parse_report(json.loads(data))
    except UnicodeError:
        raise _unreadable(name, "it is not UTF-8 or UTF-16 text") from None
    except json.JSONDecodeError as error:
        raise _unreadable(name, f"it is not JSON at line {error.lineno}, column {error.colno}") from None
    except (RecursionError, ValueError):
        raise _unreadable(name, "its values are too long or nested too deeply") from None
    except _Wrong as error:
        raise _unreadable(name, str(error)) from None


def _unreadable(name: str, why: str) -> BadInput:
    return BadInput([Problem("", f"Can't read the baseline {name}: {why}. {REMEDY}")])


def _parse_report(document: Any) -> Report:
    if not isinstance(document, dict) or "findings" not in document:
        raise _Wrong("it has no `findings`")
    report = Report(
        _text_under(document, "entry", ""),
        tuple(_parse_finding(*entry) for entry in _mappings_under(document, "findings", "")),
        tuple(_parse_cell(*entry) for entry in _mappings_under(document, "matrix", "")),
        calls=tuple(_parse_call(*entry) for entry in _mappings_under(document, "calls", "")),
    )
    return replace(report, coverage_table=tuple(_parse_coverage(document, report)))


def _parse_coverage(document: dict[str, Any], report: Report) -> Iterator[CoverageRow]:
    """Yields the coverage rows. A file of an earlier release has none, so its matrix stands in for them."""
    yield from (single_calls.row_of(call, result) for call in report.calls for result in call.results)
    for entry, place in _mappings_under(document, "coverage_table", ""):
        names = ("service", "dependency", "question", "state", "run", "call")
        service, dependency, question, state, run, call = (_text_under(entry, name, place) for name in names)
        if not call:
            yield CoverageRow(
                service, dependency, question, state, run=run, blocks_pass=bool(entry.get("blocks_pass"))
            )
    for cell in () if document.get("coverage_table") else report.matrix:
        for answer in cell.answers:
            service = cell.dependency if answer.step.startswith(ALL_CALLS) else cell.service
            yield CoverageRow(service, cell.dependency, answer.question, CLEAR, cell.journey)


def _parse_call(entry: dict[str, Any], place: str) -> traced_calls.TracedCall:
    journey, service, dependency, call = (
        _text_under(entry, name, place) for name in ("journey", "service", "dependency", "call")
    )
    number = entry.get("number")
    return traced_calls.TracedCall(
        0,
        journey,
        service,
        dependency,
        call,
        number if isinstance(number, int) else 1,
        results=tuple(_parse_call_result(*each) for each in _mappings_under(entry, "results", place)),
    )


def _parse_call_result(entry: dict[str, Any], place: str) -> traced_calls.CallResult:
    fault, result, level = (_text_under(entry, name, place) for name in ("fault", "result", "level"))
    began, ended = (_parse_seconds(entry.get(name)) for name in ("began", "ended"))
    return traced_calls.CallResult(fault, result, level, "", began=began, ended=ended)


def _parse_seconds(value: object) -> float:
    return value if isinstance(value, float) and math.isfinite(value) else 0.0


def _mappings_under(parent: dict[str, Any], name: str, place: str) -> Iterator[tuple[dict[str, Any], str]]:
    """Yields each mapping in the list under `name`, with its place for error messages."""
    entries = parent.get(name, [])
    if not isinstance(entries, list):
        raise _Wrong(f"`{place}{name}` is {shape(entries)}, not a list")
    for i, entry in enumerate(entries):
        if not isinstance(entry, dict):
            raise _Wrong(f"`{place}{name}.{i}` is {shape(entry)}, not a mapping")
        yield entry, f"{place}{name}.{i}."


def _text_under(entry: dict[str, Any], name: str, place: str) -> str:
    value = entry.get(name)
    if not isinstance(value, str | None):
        raise _Wrong(f"`{place}{name}` is {shape(value)}, not a text")
    return value or ""


def _parse_finding(entry: dict[str, Any], place: str) -> Finding:
    names = ("kind", "service", "dependency", "journey", "text")
    kind, service, dependency, journey, sentence = (_text_under(entry, name, place) for name in names)
    if not plugins.NAME.fullmatch(kind):  # any other may come from a plug-in, or from a later version
        raise _Wrong(f"`{place}kind` is unknown ({suggest(kind, rules.REGISTRY.names())})")
    if not service and not dependency:
        raise _Wrong(f"`{place}service` is missing")
    covers = entry.get("covers")
    call, shown_by = _text_under(entry, "call", place), entry.get("shown_by")
    location, fix, severity = str(entry.get("location")), entry.get("fix"), entry.get("severity")
    return Finding(
        kind,
        service,
        dependency,
        journey,
        sentence,
        run="",
        key=finding_key(kind, service, dependency, is_in_doubt=entry.get("class") == RISK and bool(call))
        + key_suffixes.suffix_of_key(str(entry.get("key"))),
        call=call,
        shown_by=tuple(map(str, shown_by)) if isinstance(shown_by, list) else (),
        step=_text_under(entry, "step", place),
        question=_text_under(entry, "question", place),
        covers=tuple(map(str, covers)) if isinstance(covers, list) else (),
        effect=_text_under(entry, "effect", place),
        situation=None if entry.get("situation") is None else _text_under(entry, "situation", place),
        fault_duration=_fault_duration(entry),
        role=_text_under(entry, "role", place),
        other_cases=tuple(_parse_case(*each) for each in _mappings_under(entry, "other_cases", place)),
        trials=tuple(
            Trial("", each.get("is_shown") is True) for each, _ in _mappings_under(entry, "trials", place)
        ),
        class_=RISK if entry.get("class") == RISK else DEFECT,
        location=location if location.isprintable() and _LOCATION.fullmatch(location) else None,
        fix=fix if isinstance(fix, str) else "",
        severity=severity if isinstance(severity, str) else kinds.LOW,
        code=tuple(
            CodeLine(each["line"], _text_under(each, "text", at))
            for each, at in _mappings_under(entry, "code", place)
            if isinstance(each.get("line"), int)
        ),
    )


def _parse_case(entry: dict[str, Any], place: str) -> Case:
    names = ("step", "question", "dependency", "journey", "effect", "role")
    step, question, dependency, journey, effect, role = (_text_under(entry, name, place) for name in names)
    return Case(step, question, dependency, journey, effect, _fault_duration(entry), role)


def _fault_duration(entry: dict[str, Any]) -> float:
    duration = entry.get("fault_duration")
    return duration if isinstance(duration, int | float) else 0.0


def _parse_cell(entry: dict[str, Any], place: str) -> Cell:
    journey, service, dependency, impact = (
        _text_under(entry, name, place) for name in ("journey", "service", "dependency", "impact")
    )
    answers = tuple(
        Answer(
            _text_under(answer, "question", at),
            _text_under(answer, "impact", at),
            None,
            None,
            None,
            "",
            step=_text_under(answer, "step", at),
        )
        for answer, at in _mappings_under(entry, "answers", place)
    )
    return Cell(journey, service, dependency, impact, answers=answers)


def compare_with_baseline(report: Report, baseline: Report) -> Report:
    """Returns the report with each finding marked as new or not, and a verdict that only new ones fail.

    A journey that has begun to fail without a dependency is a finding, too, even where that is a required one.
    """
    known = {name for finding in baseline.findings for name in (finding.key, *finding.covers)}
    for finding in baseline.findings:
        if kind := _old_formats.later_kind(finding.kind):
            known.add(finding_key(kind, finding.service, finding.dependency))
    findings = {
        finding.key: replace(finding, new=not _is_among(finding, known)) for finding in report.findings
    }
    explained = {
        (f.service, f.dependency)
        for f in findings.values()
        if f.new and rules.get_rule(f.kind).category == rules.OUTAGE
    }
    for cell in report.matrix:
        old = baseline.cell(cell.journey, cell.service, cell.dependency)
        if old and (answer := _newly_failing(cell, old)) and (cell.service, cell.dependency) not in explained:
            found = _new_hard_dependency(report, cell, answer)
            findings[found.key] = found
            explained.add((cell.service, cell.dependency))
    present = {name for f in (*findings.values(), *report.unconfirmed) for name in (f.key, *f.covers)}
    absent = [finding for finding in baseline.findings if not _is_among(finding, present)]
    fixed = [finding for finding in absent if _is_fixed(finding, report)]
    gaps = [gap for finding in absent if finding not in fixed and (gap := _why_still_open(finding, report))]
    settled = {name for f in findings.values() for name in (f.key, *f.covers)} | {f.key for f in fixed}
    still_open = {f.key: replace(f, new=False) for f in baseline.findings if not _is_among(f, settled)}
    rows = [
        *(_mark_row_as_found(row, findings.values()) for row in report.coverage_table),
        *(row_of(gap, UNKNOWN) for gap in gaps),
    ]
    report = replace(
        report,
        coverage_table=tuple(rows),
        not_tested=(*report.not_tested, *gaps),
        still_open=tuple(still_open.values()),
    )
    ranked = sorted(
        findings.values(), key=lambda finding: (finding.is_risk, not finding.new, -finding.harm, finding.key)
    )
    shown = {finding.kind for finding in ranked}
    states = tuple(KindState(each.kind, FOUND) if each.kind in shown else each for each in report.kinds)
    return add_verdict(replace(report, findings=tuple(ranked), kinds=states, fixed=tuple(fixed)))


def _is_fixed(finding: Finding, report: Report) -> bool:
    return finding.is_closed_by(report.cleared) and clean_runs.is_luck_ruled_out(finding, report.clean_runs)


def _mark_row_as_found(row: CoverageRow, findings: Iterable[Finding]) -> CoverageRow:
    """Turns a clear row into a found one if the comparison with the baseline has given it a finding."""
    keys = tuple(f.key for f in findings if (f.step, f.run, f.journey) == (row.step, row.run, row.journey))
    return replace(row, state=FOUND, findings=keys) if keys and row.state == CLEAR else row


def _is_among(finding: Finding, keys: set[str]) -> bool:
    return any(key_suffixes.may_be_same(finding.key, key) for key in keys)


def _why_still_open(finding: Finding, report: Report) -> NotTested | None:
    """Says why a baseline finding is neither found again nor fixed, or returns None if it was not tested."""
    if finding.kind not in rules.REGISTRY:
        why, remedy = "this version has no such rule", "Install its plug-in, or upgrade chaosboard."
    elif (proof := clean_runs.build_proof(finding, report.clean_runs)).situation and proof.passes:
        why = f"it was {text.uncapitalize(proof.summary)}. {proof.reason.removesuffix('.')}"
        remedy = "To prove a fix, use --verify, which makes these runs."
    elif finding.step in report.tested:
        why, remedy = (
            "no run could rule it out",
            "Use the same journey, data check, faults and fault duration that produced the finding.",
        )
    else:
        return None
    return NotTested(
        finding.service, finding.dependency, "", f"The baseline has {finding.kind}, and {why}.", remedy
    )


def _newly_failing(cell: Cell, old: Cell) -> Answer | None:
    """Returns the answer in which the journey now fails without the dependency, but worked in the baseline."""
    before = {answer.question: answer.impact for answer in old.answers}
    for answer in reversed(cell.answers):
        was = before.get(answer.question, "") if before else old.impact
        # An answer is untested if its requests succeeded, and a busy host may have slowed them.
        had_worked = was in (UNAFFECTED, SLOWER) or before.get(answer.question) == UNTESTED
        if answer.lasting and answer.has(Trait.UNAVAILABLE) and had_worked:
            return answer
    return None


def _new_hard_dependency(report: Report, cell: Cell, answer: Answer) -> Finding:
    kind, failed = rules.get_rule(kinds.HARD_DEPENDENCY), 1 - (answer.availability or 0.0)
    when = circumstance(answer.question, cell.dependency)
    return Finding(
        kinds.HARD_DEPENDENCY,
        cell.service,
        cell.dependency,
        cell.journey,
        f"{text.share(failed)} of the requests of journey {cell.journey} failed {when}, but none failed in the baseline.",
        answer.run,
        key=finding_key(kinds.HARD_DEPENDENCY, cell.service, cell.dependency),
        step=answer.step,
        fault=answer.fault,
        question=answer.question,
        affected=cell.affected or report.entry,
        fix=NEWLY_HARD.format(cell.service, cell.dependency),
        harm=kind.harm,
        severity=kinds.severity(kind.harm),
        chart=kind.chart,
        journeys=(cell.journey,),
        runs=(answer.run,),
        new=True,
    )
