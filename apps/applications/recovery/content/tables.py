"""The tables of a recovery report, in words. Each row has its cells by the names of their columns."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby

from django.urls import reverse
from django.utils.text import Truncator

from apps.applications.recovery.content import words
from apps.applications.recovery.content.words import NOTHING, day_and_run, day_in_words
from apps.assessments.lists import states
from apps.assessments.lists.period import Figures, FiguresOfTest, FindingInPeriod, FormerTest, RunOfTest
from apps.assessments.lists.period.findings import ACCEPTED, FIXED
from apps.hours.periods import Period
from apps.reports.templatetags.figures import pill
from engine.formats.text import capitalize, count, display_word, seconds, uncapitalize
from engine.records.verdict import Verdict

IMPACTS = {"errors": "Got errors", "unaffected": "Not affected"}
ROLLBACKS = {True: "Verified", False: "Not verified", None: "Unknown"}
TAKEN_OFF = "Taken off the list"
MAX_VERSION = 24  # characters, since a version may be a whole commit hash
MAX_RUNS = 300  # on a page or on paper. JSON and CSV have all of them.


@dataclass(frozen=True)
class Cell:
    """`pill` is the color of a pill. A shared link leaves out `url` and `private_note`."""

    text: str
    note: str = ""
    private_note: str = ""
    url: str = ""
    pill: str = ""
    is_bad: bool = False


Row = dict[str, Cell]


def rows_of_tests(figures: Figures, period: Period) -> Iterator[Row]:
    """Yields a row for each test: the failed ones first, and those taken off the list last."""
    order = (states.FAILED, states.PASSED, states.OUTDATED, states.NEVER_RUN)
    for test in sorted(figures.tests, key=lambda test: order.index(test.state)):
        yield _test_row(test, test.latest, Cell(test.word, test.why_outdated, pill=test.pill), period)
    for former in figures.former_tests:
        yield _test_row(former, former.runs[-1], Cell(TAKEN_OFF, pill="unknown"), period)


def _test_row(
    test: FiguresOfTest | FormerTest, latest: RunOfTest | None, result: Cell, period: Period
) -> Row:
    last = test.runs[-1] if test.runs else latest
    is_undecided = last is not None and last.verdict == Verdict.UNKNOWN
    failed = sum(run.verdict == Verdict.VIOLATED for run in test.runs)
    others = [run for run in test.runs if run is not latest]
    return {
        "Test": Cell(test.title, url=_run_url(latest)),
        "Runs": Cell(f"{sum(run.is_counted for run in test.runs):,}"),
        "Failed": Cell(f"{failed:,}" if test.runs else NOTHING),
        "Recovery time": _recovery_cell(latest, others),
        "Lost data": _loss_cell(latest, others),
        "Result": result,
        "Last run": Cell(day_in_words(last.at, period) if last else NOTHING, "Inconclusive" * is_undecided),
    }


def _recovery_cell(run: RunOfTest | None, others: Sequence[RunOfTest] = ()) -> Cell:
    """Returns the run's recovery time. Notes the worst of the `others` if only those exceeded the RTO."""
    if run is None:
        return Cell(NOTHING)
    is_bad, note = run.meets_rto is False or not run.has_recovered, ""
    if run.needed_rollback and run.has_recovered:
        note = "needed the rollback"
    elif not is_bad and (exceeding := [other for other in others if other.meets_rto is False]):
        worst = max(exceeding, key=lambda other: (not other.has_recovered, other.recovery_time or 0.0))
        note = f"at worst {uncapitalize(words.recovery_in_words(worst))}"
    return Cell(words.recovery_in_words(run), note, is_bad=is_bad)


def _loss_cell(run: RunOfTest | None, others: Sequence[RunOfTest] = ()) -> Cell:
    if run is None:
        return Cell(NOTHING)
    worst = max([run, *others], key=lambda each: (each.lost_for or 0.0, each.lost or 0))
    note = f"at worst {words.loss_in_words(worst)}" if worst is not run else ""
    return Cell(words.loss_in_words(run), note, is_bad=words.is_loss_too_high(run))


def failure_rows(figures: Figures, period: Period) -> Iterator[Row]:
    """Yields one row for each series of failed runs of a test, the oldest first."""
    series: list[tuple[list[RunOfTest], RunOfTest | None, bool]] = []
    listed: list[FiguresOfTest | FormerTest] = [*figures.tests, *figures.former_tests]
    for test in listed:
        decided = (run for run in test.runs if run.verdict != Verdict.UNKNOWN)
        groups = [list(own) for _, own in groupby(decided, lambda run: run.verdict)]
        for own, following in zip(groups, [*groups[1:], []], strict=False):
            if own[0].verdict == Verdict.VIOLATED:
                series.append((own, next(iter(following), None), isinstance(test, FormerTest)))
    for failed, passed, is_former in sorted(series, key=lambda each: each[0][0].at):
        last = failed[-1]
        is_explained = last.meets_rto is False or words.is_loss_too_high(last)
        if passed:
            after = Cell(f"Passed again {day_and_run(passed.at, passed.run, period)}", url=_run_url(passed))
        else:
            after = Cell(TAKEN_OFF, pill="unknown") if is_former else Cell("Still failing", pill="bad")
        days = dict.fromkeys(day_in_words(run.at, period) for run in (failed[0], last))
        yield {
            "Test": Cell(last.title, url=_run_url(last)),
            "Failed": Cell(" to ".join(days), count(len(failed), "run")),
            "Last failed run": Cell(words.why_failed(last), private_note="" if is_explained else last.text),
            "Afterwards": after,
        }


def finding_rows(figures: Figures, period: Period) -> Iterator[Row]:
    known = [*(test.latest for test in figures.tests if test.latest), *figures.runs]
    titles = {run.run: run.title for run in known if run.run}
    for finding in sorted(figures.findings, key=lambda finding: finding.state == FIXED):
        back = f"Came back {count(finding.times_back, 'time')}" if finding.times_back else ""
        url = reverse("assessments:finding", args=[finding.id])
        grade = "Risk" if finding.is_risk else capitalize(finding.severity)
        test = titles.get(finding.found_in or finding.verified_in or 0)
        yield {
            "Finding": Cell(
                f"{finding.title} {finding.where}".strip(),
                f"{grade} · Test: {test}" if test else grade,
                url=url,
            ),
            "Found": Cell(day_and_run(finding.found_at, finding.found_in, period), back),
            "Advised fix": Cell(finding.fix.replace("`", "") or NOTHING),
            "Fix verified": _verified_cell(finding, period),
        }


def _verified_cell(finding: FindingInPeriod, period: Period) -> Cell:
    if finding.verified_at:
        return Cell("Fixed", day_and_run(finding.verified_at, finding.verified_in, period), pill="ok")
    if finding.state == ACCEPTED:
        return Cell("Accepted", f"by {finding.accepted_by}", private_note=finding.reason, pill="unknown")
    return Cell("Open", pill="bad")


def incident_rows(figures: Figures, period: Period) -> Iterator[Row]:
    for incident in figures.incidents:
        if incident.ended_at:
            duration = Cell(seconds(incident.duration))
        elif figures.end < period.end:
            duration = Cell("Ongoing")
        else:
            duration = Cell(seconds(incident.duration), "until the end of the period")
        rto = f"RTO {words.limit_in_words('rto', incident.rto)}"
        if incident.exceeds_rto:
            objective = Cell("Exceeded", rto, pill="bad")
        else:
            objective = Cell(rto) if incident.rto is None else Cell("Not exceeded", rto, pill="ok")
        yield {
            "Service": Cell(incident.service, url=reverse("monitors:incident", args=[incident.id])),
            "Began": Cell(words.time_in_words(incident.began_at, period)),
            "Duration": duration,
            "Users": Cell(IMPACTS.get(incident.impact, "Unknown")),
            "Objective": objective,
        }


def people_rows(figures: Figures, period: Period) -> Iterator[Row]:
    """Yields one row for the runs that have the same requester, approver and way of starting."""
    groups = defaultdict(list)
    for run in figures.runs:
        groups[tuple(_people_cells(run).items())].append(run)
    for cells, runs in groups.items():
        repeats = sum(not run.is_counted for run in runs)
        days = dict.fromkeys(day_in_words(run.at, period) for run in (runs[0], runs[-1]))
        yield dict(cells) | {
            "Runs": Cell(f"{len(runs) - repeats:,}", f"and {count(repeats, 'repeat')}" if repeats else ""),
            "When": Cell(" to ".join(days)),
        }


def _people_cells(run: RunOfTest) -> Row:
    unknown = "Unknown" if run.requested_by is None else ""
    return {
        "Requested by": Cell(run.requested_by or unknown or NOTHING),
        "Approved by": Cell(run.approved_by or unknown or "Not required"),
        "Started": Cell("By schedule" if run.is_scheduled else "On request"),
    }


def run_rows(figures: Figures, period: Period) -> Iterator[Row]:
    has_versions = any(run.version for run in figures.runs)
    for run in figures.runs[-MAX_RUNS:]:
        version = Cell(Truncator(run.version).chars(MAX_VERSION) or NOTHING)
        yield {
            "Run": Cell(str(run.run or NOTHING), url=_run_url(run)),
            "Time": Cell(words.time_in_words(run.at, period)),
            "Test": Cell(run.title, "" if run.is_counted else "Repeat to verify a fix, not counted"),
            "Result": Cell(display_word(run.verdict), pill=pill(run.verdict)),
            "Recovery time": _recovery_cell(run),
            "Lost data": _loss_cell(run),
            **({"Version": version} if has_versions else {}),
            **_people_cells(run),
            "Rollback": Cell(ROLLBACKS[run.is_rolled_back], is_bad=run.is_rolled_back is False),
        }


def _run_url(run: RunOfTest | None) -> str:
    return reverse("runs:report", args=[run.run]) if run and run.is_stored else ""
