"""The notifications of an assessment. Its runs send none."""

from apps.assessments import veiled
from apps.assessments.lists.comparing import ChangeOfTest, find_changes
from apps.assessments.models import Assessment, Finding
from apps.assessments.steps.experiments import name_of_list
from apps.notifications.event_kinds import About, Change, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.targets.hidden import as_team_of
from engine.assessment.lists.results import NOT_REACHED
from engine.assessment.result import Report, ResultOfTest
from engine.formats.text import count, display_word
from engine.records.verdict import Verdict

MAX_LISTED = 10  # new findings, or tests under one heading


def notify_of_end(assessment: Assessment) -> None:
    if assessment.is_list:
        _notify_of_list_end(assessment)
        return
    rows = list(assessment.new_findings.filter(state=Finding.State.OPEN))
    with as_team_of(assessment.target):
        new = [row.shown.text for row in rows]
    closed = assessment.closed_findings.count()
    is_conclusive = assessment.verdict in (Verdict.HELD, Verdict.VIOLATED)
    if assessment.state == Assessment.State.STOPPED:
        title = "Assessment stopped"
    elif new:
        title = count(len(new), "new finding")
    else:
        title = "No new findings" if is_conclusive else "Assessment inconclusive"
    lines = [
        f"{assessment.report['headline']}{f' · {closed:,} closed' if closed else ''}.",
        *_limit_lines(new),
    ]
    is_quiet = is_conclusive and not (new or assessment.reason)
    _notify(
        assessment,
        Severity.INFO if is_quiet else Severity.WARNING,
        title,
        lines,
        change=_change_of_findings(len(new), closed),
    )


def _notify_of_list_end(assessment: Assessment) -> None:
    """Sends a notification of the tests that failed, got worse or better, or have no result."""
    with as_team_of(assessment.target):
        report, changed = Report.from_dict(assessment.report), find_changes(assessment)
    undecided = [test for test in report.tests if test.verdict is Verdict.UNKNOWN]
    skipped = [test for test in undecided if not test.run]
    sections = {
        "Failed": [_test_line(test) for test in report.tests if test.verdict is Verdict.VIOLATED],
        "Got worse": [f"{each.title}: {each.text}" for each in changed if each.worse],
        "Inconclusive": [_test_line(test) for test in undecided if test.run],
        "Skipped": [test.title if test.text == NOT_REACHED else _test_line(test) for test in skipped],
        "Got better": [f"{each.title}: {each.text}" for each in changed if not each.worse],
    }
    lines = [f"{report.headline}."]
    if assessment.target_version:
        lines.append(f"Version: {assessment.target_version}")
    new = assessment.new_findings.filter(state=Finding.State.OPEN).count()
    if of_findings := _change_of_findings(new, assessment.closed_findings.count()):
        lines.append(of_findings["text"])
    for heading, tests in sections.items():
        lines += [f"{heading}:", *_limit_lines([f"- {test}" for test in tests])] if tests else []
    change = _main_change(changed, assessment.target_version) or of_findings
    is_quiet = assessment.verdict == Verdict.HELD and not sections["Got worse"]
    title = "Stopped" if assessment.state == Assessment.State.STOPPED else display_word(assessment.verdict)
    _notify(assessment, Severity.INFO if is_quiet else Severity.WARNING, title, lines, change=change)


def _test_line(test: ResultOfTest) -> str:
    return f"{test.title}: {test.text}" if test.text else test.title


def _limit_lines(lines: list[str]) -> list[str]:
    return [*lines[:MAX_LISTED], f"+{len(lines) - MAX_LISTED} more"] if len(lines) > MAX_LISTED else lines


def _main_change(changed: list[ChangeOfTest], version: str) -> Change | None:
    if not changed:
        return None
    main = max(changed, key=lambda each: each.worse)
    return Change(worse=main.worse, text=f"{main.title}: {main.text}", version=version or None)


def _change_of_findings(new: int, fixed: int) -> Change | None:
    text = ", ".join(count(n, noun) for n, noun in ((new, "new finding"), (fixed, "fixed finding")) if n)
    return Change(worse=bool(new), text=text, version=None) if text else None


def notify_of_wait(assessment: Assessment) -> None:
    """Warns that a fault has left the application broken, once for each assessment."""
    _notify(assessment, Severity.WARNING, "Assessment waits", [], key=f"{assessment.trigger_of_runs} waits")


def _notify(
    assessment: Assessment,
    severity: int,
    title: str,
    lines: list[str],
    key: str = "",
    change: Change | None = None,
) -> None:
    stored = {"reason": assessment.reason, "lines": lines}
    with as_team_of(assessment.target):
        visible = veiled.redact_value(stored, assessment.involved)
    entry = assessment.target
    name = name_of_list(entry) if assessment.is_list else None
    place = f" in {entry.environment}" if entry.label != entry.name else ""
    notify(
        severity,
        f"{title}: {name or entry.name}{place}",
        "\n".join(filter(None, [visible["reason"], *visible["lines"]])),
        target=assessment.target_id,
        path=assessment.get_absolute_url(),
        key=key,
        about=About(Event.ASSESSMENT, name, verdict=assessment.verdict or None, change=change),
        trigger=assessment.trigger,
    )
