"""A report as JSON, as JUnit XML, as Markdown for a pull request, and as text for a terminal."""

import json
import shlex
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from xml.etree import ElementTree as xml

from engine.assessment import wording
from engine.assessment._markup import autolink, escape_around_code, escape_markdown, one_line, section, table
from engine.assessment.cluster import words as store_words
from engine.assessment.cluster.result import PASSED
from engine.assessment.commands.sarif import sarif as sarif
from engine.assessment.finding_evidence.excerpts import (
    code_lines,
    evidence_as_markdown,
    heading,
    shorten_excerpt,
    trace_link,
)
from engine.assessment.plan_parts import EXPERIMENT, NotTested
from engine.assessment.result import CLEAR, Cell, Finding, Report, ResultOfTest
from engine.assessment.wording import format_place
from engine.formats import text as words
from engine.judge.result_parts.journey_result import UNTESTED
from engine.records.verdict import Verdict

MAX_MARKDOWN = 60_000  # characters; a comment on GitHub takes 65,536
MAX_EXPLAINED = 4  # findings with their cause and their fix in a short result
MAX_REASONS = 3  # for what a complete assessment has not tested, in a short result
_CLEANUP = "Needs cleanup"
_UNFINISHED = {"asked": "Needs approval", "running": "Running", "waiting": "Waiting", "stopped": "Stopped"}
_ENDED = ("stopped", "done")


def as_json(report: Report) -> str:
    return json.dumps(report.to_dict(), indent=2) + "\n"


def cell_figures(cell: Cell) -> list[str]:
    """Returns what was measured of a cell, such as `read timeout 2.01 s` and `10 to 16 calls`."""
    return [*wording.data_figures(cell), *wording.call_figures(cell), *wording.recovery_figures(cell)]


def _group_gaps(gaps: Sequence[NotTested]) -> list[tuple[str, str]]:
    """Returns (services and questions, reason and remedy) for what was not tested, one pair for each reason."""
    questions: dict[tuple[str, str], list[str]] = {}
    for gap in gaps:
        why = f"{gap.reason.rstrip('.')}. {gap.remedy}".strip()
        questions.setdefault((format_place(gap.service, gap.dependency), why), []).append(gap.question)
    return [
        (f"{where} ({', '.join(dict.fromkeys(own))})" if all(own) else where, why)
        for (where, why), own in questions.items()
    ]


def _severity_label(finding: Finding) -> str:
    return {True: "new, ", False: "known, ", None: ""}[finding.new] + finding.severity


def _resolution(finding: Finding) -> list[str]:
    return [finding.resolution.text] if finding.resolution else []


def _fixed_title(report: Report) -> str:
    return "Fixed" if any(finding.resolution for finding in report.fixed) else "Fixed since the baseline"


def _finding_details(finding: Finding) -> list[str]:
    marks = [f"Test IDs: {', '.join(finding.marks)}"] if finding.marks else []
    lines = [*_resolution(finding), *_explanation(finding), *code_lines(finding)]
    lines += [f"{finding.fix_label}: {finding.fix}", *marks]
    for excerpt in finding.evidence:
        lines += [
            f"{heading(excerpt)}:",
            *(f"  | {line}" for line in shorten_excerpt(excerpt.text, finding.location)),
        ]
        lines += [f"  Trace: {trace_link(excerpt)}"] if excerpt.trace_id else []
    check = [f"Verify a fix with: --verify {shlex.quote(finding.key)}"] if finding.step else []
    return [*lines, *check, f"Run: {finding.run}"]


def _explanation(finding: Finding) -> list[str]:
    return list(
        filter(None, [finding.text, finding.cause, finding.missing and f"No location: {finding.missing}"])
    )


def _result_label(test: ResultOfTest, report: Report) -> str:
    if test.run or test.verdict is not Verdict.UNKNOWN:
        return words.display_word(test.verdict)
    return "Skipped" if report.state in ("", *_ENDED) else "Planned"


def _run_label(test: ResultOfTest) -> str:
    return test.link or (test.run and f"run {test.run}")


def _test_lines(report: Report) -> list[str]:
    """Returns one line for each test of a list."""
    if not report.is_list:
        return []
    lines, width = ["Tests"], max((len(_result_label(test, report)) for test in report.tests), default=0)
    for test in report.tests:
        details = [] if test.verdict is Verdict.HELD else filter(None, [test.text, _run_label(test)])
        lines.append(f"  {_result_label(test, report):<{width}}  {' · '.join([test.title, *details])}")
    return lines


def text(report: Report) -> str:
    """Returns the whole report for a terminal. The matrix is a list, since its cells are too wide for columns."""
    lines = [*_test_lines(report), *store_words.format_table(report.store), *_conditions(report)]
    lines += ["Matrix"] if report.matrix else []
    width = max(map(len, report.journeys), default=0)
    for service, dependency in report.columns:
        lines.append(f"  {format_place(service, dependency)}")
        for cell in (c for c in report.matrix if (c.service, c.dependency) == (service, dependency)):
            result = f"{wording.cell_label(cell, report).text}: {', '.join(cell_figures(cell))}".removesuffix(
                ": "
            )
            lines.append(f"    {cell.journey:<{width}}  {result}")
    for title, listed in (
        ("Calls", list(wording.call_lines(report.calls))),
        (
            "Kinds of findings",
            [f"  {state}: {names}" for state, names in _kinds_by_state(report, reasons=False)],
        ),
        ("Not tested", list(wording.gap_lines(report.not_tested))),
        *_undecided_and_fixed(report),
        ("Defects", [*_numbered_finding_lines(report.defects), *_missing_locations(report.defects)]),
    ):
        lines += [title, *listed] if listed else []
    lines += [f"Risks: {_summarize_risks(report)}"] if report.risks else []
    lines += _numbered_finding_lines(
        [risk for risk in report.risks if report.fails_on(risk) or _is_in_table(risk, report)]
    )
    return _join_with_verdict(lines, report)


def short_text(report: Report) -> str:
    """Returns what to fix and what is unknown, without the evidence, the matrix and the calls."""
    failing = list(filter(report.fails_on, report.findings))
    worst = wording.group_findings([f for f in failing if not f.is_risk] or failing)[:MAX_EXPLAINED]
    explained = [finding for habit in worst for finding in habit]
    is_told = report.defects or (report.store and report.store.has_checked_data)
    clear = () if is_told else [each for each in report.kinds if each.state == CLEAR or each.only_with]
    lines = [*_test_lines(report), *store_words.format_table(report.store), *_conditions(report)]
    lines += [
        f"{state}: {names}"
        for state, names in _kinds_by_state(replace(report, kinds=tuple(clear)), reasons=False)
    ]
    for title, listed in (
        (
            "Not tested",
            list(wording.gap_lines(report.not_tested)) if report.store else _gap_reason_lines(report),
        ),
        *_undecided_and_fixed(report),
        ("Defects", [*_short_finding_lines(report.defects, explained), *_missing_locations(report.defects)]),
    ):
        lines += [title, *listed] if listed else []
    lines += [f"Risks: {_summarize_risks(report)}"] if report.risks else []
    risks = [risk for risk in report.risks if risk in explained or _is_in_table(risk, report)]
    lines += _short_finding_lines(risks, risks)
    return _join_with_verdict(lines, report)


def _is_in_table(risk: Finding, report: Report) -> bool:
    """Returns whether a store's table shows the risk. Its row says only `Risk`, so the text must explain it."""
    return any(risk.key in row.findings for row in report.store.rows) if report.store else False


def _conditions(report: Report) -> list[str]:
    return [*filter(None, [report.pace]), *wording.budget_lines(report.budget)]


def _join_with_verdict(lines: Sequence[str], report: Report) -> str:
    """Joins the lines, what is left behind, and the verdict, so that a long report can't hide the last two."""
    left = [line for each in report.left_behind for line in (f"  {each.text}", f"    {each.remedy}")]
    verdict = words.verdict_line(report.verdict, report.headline)
    return "\n".join(map(one_line, [*lines, *([_CLEANUP, *left] if left else []), verdict])) + "\n"


def _undecided_and_fixed(report: Report) -> list[tuple[str, list[str]]]:
    return [
        ("Seen once, not confirmed", [f"  {f.kind}: {f.text}" for f in report.unconfirmed]),
        (
            _fixed_title(report),
            [f"  {f.kind}: {format_place(f.service, f.dependency)}" for f in report.fixed],
        ),
    ]


def _gap_reason_lines(report: Report) -> list[str]:
    """Returns a line for each reason why something was not tested. A complete assessment lists only a few."""
    lines = []
    for group in wording.group_by_remedy(report.not_tested):
        first, *others = (_with_places(reason, ", ".join(places)) for reason, places in group.reasons.items())
        lines += [f"  {line}".rstrip() for line in (f"{first} {group.remedy}", *others)]
    more = len(lines) - MAX_REASONS if report.complete else 0
    return [*lines[:MAX_REASONS], f"  {more:,} more reasons"] if more > 1 else lines


def _with_places(reason: str, places: str) -> str:
    return reason if reason.startswith(f"{places} ") else f"{places}: {reason}"


def _short_finding_lines(findings: Sequence[Finding], explained: Sequence[Finding]) -> Iterator[str]:
    for number, habit in enumerate(wording.group_findings(findings), 1):
        finding, at = habit[0], _location_sentence(habit[0])
        if len(habit) > 1:
            yield _title(number, habit)
            rows = (f"{each.text} {_location_sentence(each)}".rstrip() + _verify_hint(each) for each in habit)
            fixes = {
                each.library: f"{each.fix_label}: {each.fix}" for each in reversed(habit) if each in explained
            }
            yield from (f"     {line}" for line in (*rows, *reversed(fixes.values())))
        elif finding in explained:
            yield _title(number, habit) + _verify_hint(finding)
            names_location = finding.location and finding.location in finding.cause
            cause = finding.cause if names_location else f"{finding.cause} {at}".strip()
            details = filter(None, [finding.text, cause, f"{finding.fix_label}: {finding.fix}"])
            yield from (f"     {line}" for line in details)
        else:
            yield f"{number:>3}. {finding.kind} ({_severity_label(finding)}): {finding.text} {at}".rstrip()


def _verify_hint(finding: Finding) -> str:
    return f" · --verify {shlex.quote(finding.key)}" if finding.step else ""


def _location_sentence(finding: Finding) -> str:
    return f"At {finding.location}." if finding.location else ""


def _missing_locations(defects: Sequence[Finding]) -> list[str]:
    """Returns a line for each reason why defects have no code location, with the numbers of those defects."""
    numbered = enumerate(wording.group_findings(defects), 1)
    missing = dict.fromkeys(
        (str(number), f.missing) for number, habit in numbered for f in habit if f.missing
    )
    groups = words.group_by_text(missing)
    return [f"  No location for {line}" for line in groups]


def _kinds_by_state(report: Report, *, reasons: bool) -> list[tuple[str, str]]:
    """Returns each state with its kinds of findings. With `reasons`, untested kinds get a row for each reason."""
    names: dict[tuple[str, str], list[str]] = {}
    for each in report.kinds:
        state = f"{each.label} {each.scope}".strip()
        names.setdefault((state, each.reason if reasons else ""), []).append(each.kind)
    return [(state, ", ".join(own) + (why and f". {why}.")) for (state, why), own in names.items()]


def _summarize_risks(report: Report) -> str:
    """Returns a line such as `single-point (db, web), blind-health-check (web)`."""
    services: dict[str, list[str]] = {}
    for risk in report.risks:
        services.setdefault(risk.kind, []).append(f"{risk.service}: new" if risk.new else risk.service)
    return ", ".join(f"{kind} ({', '.join(names)})" for kind, names in services.items())


def _numbered_finding_lines(findings: Sequence[Finding]) -> Iterator[str]:
    for number, habit in enumerate(wording.group_findings(findings), 1):
        yield _title(number, habit)
        for finding in habit:
            shown = replace(finding, evidence=tuple(wording.distinct_excerpts(finding.evidence)), missing="")
            first, *details = _finding_details(shown)
            yield f"     {first}"
            yield from (f"{'':{5 if len(habit) == 1 else 7}}{line}" for line in details)


def _title(number: int, habit: Sequence[Finding]) -> str:
    return f"{number:>3}. {habit[0].kind} ({_severity_label(habit[0])}): {_place_of(habit)}"


def _place_of(habit: Sequence[Finding]) -> str:
    return format_place(
        habit[0].service, habit[0].dependency if len(habit) == 1 else f"{len(habit):,} dependencies"
    )


def issue(finding: Finding, url: str = "") -> str:
    """Returns one finding as Markdown for an issue tracker. `url` is its page in the dashboard."""
    facts = {
        "Severity": f"{finding.severity} {finding.class_}",
        "Location": finding.location and escape_around_code(f"`{finding.location}`"),
        "Journeys": escape_markdown(", ".join(finding.journeys)),
        "Test IDs": escape_markdown(", ".join(finding.marks)),
        "Run": escape_markdown(finding.run),
        "Details": url and autolink(url),
        "Run again": finding.step
        and not finding.experiment  # the command knows only the findings of assessments
        and escape_around_code(f"`chaosboard assess FILE_OR_SERVICE --verify {shlex.quote(finding.key)}`"),
    }
    lines = [
        f"## {escape_markdown(finding.title)}: {escape_markdown(format_place(finding.service, finding.dependency))}",
        "",
        " ".join(map(escape_markdown, _explanation(finding))),
        "",
        f"**{escape_markdown(finding.fix_label)}:** {escape_around_code(finding.fix)}",
        "",
        *(f"- {name}: {value}" for name, value in facts.items() if value),
        *section("Evidence", list(evidence_as_markdown(finding))),
    ]
    return "\n".join(lines) + "\n"


def _findings_table(findings: Sequence[Finding]) -> list[str]:
    rows = [
        [
            words.capitalize(_severity_label(habit[0])),
            f"`{habit[0].kind}`",
            escape_markdown(_place_of(habit)),
            "<br>".join(line for f in habit for line in _measurement(f) if line),
            "<br>".join(reversed({f.library: _fix(f) for f in reversed(habit)}.values())),
        ]
        for habit in wording.group_findings(findings)
    ]
    return table(["Severity", "Kind", "Service", "Measurement", "Usual fix"], rows)


def _measurement(finding: Finding) -> list[str]:
    """Returns the Markdown lines of a finding's measurement. The location is code, so that it can be copied."""
    at = escape_around_code(f"At `{finding.location}`.") if finding.location else ""
    resolution = (f"**{escape_markdown(line)}**" for line in _resolution(finding))
    return [escape_markdown(finding.text), escape_markdown(finding.cause), at, *resolution]


def _fix(finding: Finding) -> str:
    return (
        escape_around_code(f"{finding.library}: {finding.fix}")
        if finding.library
        else escape_markdown(finding.fix)
    )


def markdown(report: Report) -> str:
    """Returns the report as Markdown. Findings come first, since a comment that is too long loses its end."""
    summary = f"<details><summary>{words.count(len(report.risks), 'risk')}</summary>"
    risks = ["", summary, *_findings_table(report.risks), "", "</details>"] if report.risks else []
    matrix = [
        [
            escape_markdown(format_place(*column)),
            *(_markdown_cell(report.cell(j, *column), report) for j in report.journeys),
        ]
        for column in report.columns
    ]
    fixed = [[f"`{f.kind}`", escape_markdown(format_place(f.service, f.dependency))] for f in report.fixed]
    doubts = [[f"`{f.kind}`", escape_markdown(f.text)] for f in report.unconfirmed]
    left = [f"- {escape_around_code(f'{each.text} {each.remedy}')}" for each in report.left_behind]
    outcome = _UNFINISHED.get(report.state) or words.display_word(report.verdict)
    whole = "\n".join(
        [
            f"## {_subject(report)} of {escape_markdown(report.entry)}: {outcome}",
            "",
            " · ".join(
                filter(None, [report.headline, report.fixed_since, escape_markdown(_version_line(report))])
            ),
            *table(["Test", "Result", "Details", "Run"], list(_test_rows(report))),
            *(line for condition in _conditions(report) for line in ("", escape_markdown(condition))),
            *section(_CLEANUP, left),
            *section("Failures", _store_failures_table(report)),
            *section("Defects", _findings_table(report.defects)),
            *risks,
            *section(_fixed_title(report), table(["Kind", "Service"], fixed)),
            *section("Seen once, not confirmed", table(["Kind", "Measurement"], doubts)),
            *section("Matrix", table(["Dependency", *map(escape_markdown, report.journeys)], matrix)),
            *section(
                "Kinds of findings",
                table(
                    ["Result", "Kinds"],
                    [[*map(escape_markdown, row)] for row in _kinds_by_state(report, reasons=True)],
                ),
            ),
            *section("Not tested", table(["Service", "Faults", "Reason", "Remedy"], list(_gap_rows(report)))),
        ]
    )
    if len(whole) > MAX_MARKDOWN:
        whole = whole[:MAX_MARKDOWN].rpartition("\n")[0] + "\n\nThe rest is in the JSON report."
    for finding in report.defects:
        place = format_place(finding.service, finding.dependency)
        title = f"Evidence: {escape_markdown(finding.title)}, {escape_markdown(place)}"
        folded = "\n".join(
            ["", "", f"<details><summary>{title}</summary>", *evidence_as_markdown(finding), "", "</details>"]
        )
        whole += folded if finding.evidence and len(whole + folded) <= MAX_MARKDOWN else ""
    return whole + "\n"


def _version_line(report: Report) -> str:
    return report.target_version and f"Version: {report.target_version}"


def _subject(report: Report) -> str:
    return "Tests" if report.is_list else "Assessment"


def _test_rows(report: Report) -> Iterator[list[str]]:
    for test in report.tests if report.is_list else ():
        result, run = _result_label(test, report), escape_markdown(test.run)
        yield [
            escape_markdown(test.title),
            f"**{result}**" if test.verdict is Verdict.VIOLATED else result,
            escape_around_code(test.text),
            f"[{run}]({autolink(test.link)})" if test.link else run,
        ]


def _store_failures_table(report: Report) -> list[str]:
    if not report.store:
        return []
    rows: list[list[str]] = []
    for group, own in store_words.group_rows(report.store):
        rows += [[f"**{group}**", *[""] * (len(store_words.COLUMNS) - 1)]] if group else []
        for row, (*cells, result) in own:
            is_left_out = row.is_planned and report.state in _ENDED
            rows.append(
                [
                    escape_around_code(str(cell))
                    for cell in (*cells, store_words.NOT_RUN if is_left_out else result)
                ]
            )
    conditions = store_words.describe_conditions(report.store)
    return [*table(store_words.COLUMNS, rows), *(["", escape_around_code(conditions)] if conditions else [])]


def _gap_rows(report: Report) -> Iterator[list[str]]:
    for group in wording.group_by_remedy(report.not_tested):
        remedy = group.remedy
        for reason, places in group.reasons.items():
            for name, faults in places.items():
                yield [escape_markdown(cell) for cell in (name, ", ".join(faults), reason, remedy)]
                remedy = remedy and "As above"


def _markdown_cell(cell: Cell | None, report: Report) -> str:
    if cell is None:
        return "–"
    result, tone = wording.cell_label(cell, report, report.closed_keys)
    return "<br>".join(
        [
            f"**{escape_markdown(result)}**" if tone == "bad" else escape_markdown(result),
            *map(escape_markdown, cell_figures(cell)),
        ]
    )


def junit(report: Report) -> str:
    """Returns the report as JUnit XML, with a case for each test of a list, or else for each finding."""
    suite = xml.Element("testsuite", name=one_line(f"{_subject(report)} of {report.entry}"))
    if report.target_version:
        properties = xml.SubElement(suite, "properties")
        xml.SubElement(properties, "property", name="version", value=one_line(report.target_version))

    def add_case(
        where: str, name: str, outcome: str, details: Sequence[str], kind: str = "", seconds: float = 0
    ) -> None:
        names = {"classname": one_line(where), "name": one_line(name)}
        element = xml.SubElement(suite, "testcase", names, time=f"{seconds:g}")
        attributes = {} if outcome == "system-out" else {"message": one_line(details[0])}
        inner = xml.SubElement(element, outcome, attributes | ({"type": kind} if kind else {}))
        inner.text = "\n".join(map(one_line, details))

    (_add_tests if report.is_list else _add_findings)(report, add_case)
    tags = {"tests": "testcase", "failures": "*/failure", "errors": "*/error", "skipped": "*/skipped"}
    totals = {name: str(len(suite.findall(tag))) for name, tag in tags.items()}
    totals["time"] = f"{sum(test.duration for test in report.tests):g}"
    suite.attrib |= totals
    suites = xml.Element("testsuites", {"name": "chaosboard"} | totals)
    suites.append(suite)
    xml.indent(suites, " ")
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + xml.tostring(suites, "unicode") + "\n"


def _add_tests(report: Report, case: Callable[..., None]) -> None:
    """Adds a JUnit case for each test of a list. An inconclusive test is an error, and one not run is skipped."""
    for test in report.tests:
        where = "experiments" if test.question == EXPERIMENT else format_place(test.service, test.dependency)
        findings = [finding for finding in report.findings if finding.key in test.findings]
        details = [test.text or _result_label(test, report)]
        details += [f"Run: {test.link or test.run}"] if test.run else []
        details += [_version_line(report)] if report.target_version else []
        details += [
            line
            for each in findings
            for line in (f"{each.title} ({_severity_label(each)})", *_finding_details(each))
        ]
        if test.verdict is Verdict.VIOLATED:
            case(where, test.title, "failure", details, test.verdict.value, test.duration)
        elif test.verdict is Verdict.HELD:
            case(where, test.title, "system-out", details, seconds=test.duration)
        elif test.run:
            case(where, test.title, "error", details, test.verdict.value, test.duration)
        else:
            case(where, test.title, "skipped", details)


def _add_findings(report: Report, case: Callable[..., None]) -> None:
    """Adds the JUnit cases of an assessment. An incomplete one is an error, because it is no pass.

    A finding is a failure, unless it is accepted, or the baseline or `fail_on` lets it pass. Then it is skipped, as is
    what was not tested or is left behind. Closed findings pass, as do tested calls without one.
    """
    for finding in (*report.findings, *(each for each in report.fixed if each.is_closed)):
        outcome = _junit_outcome(finding, report)
        kind = finding.kind if outcome == "failure" else ""
        case(
            format_place(finding.service, finding.dependency),
            finding.kind,
            outcome,
            _finding_details(finding),
            kind,
        )
    weak = {(finding.service, finding.dependency) for finding in report.findings}
    for cell in report.matrix:
        if cell.impact != UNTESTED and (cell.service, cell.dependency) not in weak:
            measured = ", ".join([wording.cell_label(cell, report).text, *cell_figures(cell)])
            case(
                format_place(cell.service, cell.dependency),
                f"journey {cell.journey}",
                "system-out",
                [measured],
            )
    for row, cells in store_words.rows_with_cells(report.store) if report.store else ():
        if row.state == PASSED and not row.option:
            case(report.entry, row.failure, "system-out", [store_words.describe_row(row, cells)])
    for where, why in _group_gaps(report.not_tested):
        case(where, f"not tested: {words.shorten(why, 80)}", "skipped", [why])
    for left in report.left_behind:
        case(left.service, f"needs cleanup: {left.kind} {left.state}", "skipped", [left.text, left.remedy])
    if report.verdict is Verdict.UNKNOWN:
        case(report.entry, "assessment", "error", [report.headline], report.verdict.value)
    elif report.verdict is Verdict.HELD:
        case(report.entry, "assessment", "system-out", [report.headline])
    elif not any(_junit_outcome(finding, report) == "failure" for finding in report.findings):
        # Accepting or fixing a finding does not change the verdict.
        case(report.entry, "assessment", "failure", [report.headline], report.verdict.value)


def _junit_outcome(finding: Finding, report: Report) -> str:
    if finding.is_closed:
        return "system-out"
    return "failure" if report.fails_on(finding) and not finding.resolution else "skipped"
