"""The report of an assessment. Times are in seconds, and a run is named by its id as text.

It records which weaknesses were ruled out, so that the dashboard and baseline files close a finding by the same criteria.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Annotated, Any, Self

from engine.assessment import _old_formats, kinds, questions, rules
from engine.assessment.cluster.result import StoreReport
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.plan_parts import DEFECTS, FINDINGS, Case, NotTested, Place, Trial
from engine.formats.json_object import JsonObject
from engine.judge.result_parts import traced_calls
from engine.records.verdict import Verdict

HARD, OPTIONAL = "hard", "optional"
DEFECT, RISK = "defect", "risk"
FOUND, CLEAR, NOT_TESTED = "found", "clear", "not-tested"
LEFT_OUT, UNKNOWN = "left-out", "unknown"  # with FOUND and CLEAR, the states of a coverage row
ACCEPTED, FIXED, WITHDRAWN = "accepted", "fixed", "withdrawn"  # the states of a resolution
_FIRST_SENTENCE = re.compile(r"(?:`[^`]*`|(?![.:](?: |$)).)*")  # or up to a colon; code may contain both


@dataclass(frozen=True)
class Excerpt(JsonObject):
    """One piece of evidence, as the run recorded it. Secrets are masked."""

    type: Annotated[str, "response, exit, log, stack or event"]
    node: Annotated[str, "that it comes from"]
    at: Annotated[float, "when, on the time axis of the finding's run"]
    text: Annotated[str, "may have several lines"]
    service: Annotated[str, "of that node"] = ""
    count: Annotated[int, "log lines with this pattern, or threads with this stack"] = 1
    trace_id: Annotated[str, "of a response: what its request sent in `traceparent`"] = ""
    is_awaited: Annotated[
        bool, "of a stack: `count` is of calls that wait in an event loop, not of threads"
    ] = False


@dataclass(frozen=True)
class CodeLine(JsonObject):
    """One line of a source file. Secrets are masked."""

    line: Annotated[int, "its number"]
    text: str


@dataclass(frozen=True)
class Resolution(JsonObject):
    """What became of a finding in the dashboard."""

    state: Annotated[str, "accepted, fixed, or withdrawn by a new analysis of its run"]
    at: Annotated[str, "when, in ISO 8601"] = ""
    by: Annotated[str, "who accepted it"] = ""
    reason: Annotated[str, "why it was accepted"] = ""

    @property
    def text(self) -> str:
        """Returns words such as `Accepted by ada on 2026-03-01: “It is replaced soon”`."""
        parts = [self.state.capitalize(), self.by and f"by {self.by}", self.at and f"on {self.at[:10]}"]
        return " ".join(filter(None, parts)) + (f": “{self.reason}”" if self.reason else "")


@dataclass(frozen=True)
class Finding(JsonObject):
    """One weakness, however many runs and journeys show it."""

    kind: Annotated[str, "such as no-timeout"]
    service: Annotated[str, "the service whose code or setup must change"]
    dependency: Annotated[str, "what got the fault; the same as `service` where its own node was killed"]
    journey: Annotated[str, "the one that suffered most; empty where no user noticed"]
    text: Annotated[str, "one sentence with the measurement"]
    run: Annotated[str, "the run that shows it"]
    key: Annotated[str, "the same in each assessment that finds this weakness"] = ""
    step: Annotated[str, "the key of the step that runs it again"] = ""
    fault: Annotated[str, "the id of the fault in that run"] = ""
    question: Annotated[str, "what that fault asked, such as hanging"] = ""
    affected: Annotated[str, "the service whose users were affected; its score counts the finding"] = ""
    fix: Annotated[str, "what usually fixes it"] = ""
    harm: Annotated[int, "to users, from 0 to 100"] = 0
    severity: Annotated[str, "critical, high, medium or low"] = kinds.LOW
    chart: Annotated[str, "of the run: availability, latency, calls, wait, marks or delay"] = (
        kinds.AVAILABILITY
    )
    journeys: Annotated[tuple[str, ...], "all that suffered"] = ()
    runs: Annotated[tuple[str, ...], "all that show it"] = ()
    marks: Annotated[tuple[str, ...], "of the first lost or duplicated passes, to search for in logs"] = ()
    covers: Annotated[tuple[str, ...], "keys of the symptoms that it explains"] = ()
    new: Annotated[bool | None, "whether the baseline lacks it; null without a baseline"] = None
    effect: Annotated[str, "of `journey`, which was lost or duplicated"] = ""
    fault_duration: Annotated[float, "that its fault needed; one that is cut off sooner can't close it"] = 0.0
    class_: Annotated[
        str, "defect if a change of code or settings fixes it; risk if it follows from the set-up"
    ] = DEFECT
    evidence: Annotated[tuple[Excerpt, ...], "from `run`, the most telling first"] = ()
    location: Annotated[
        str | None, "file:line of the innermost frame in the service's own code; null where none was seen"
    ] = None
    cause: Annotated[str, "what the evidence shows, in one sentence. It may quote a log"] = ""
    missing: Annotated[str, "why there is no `location`, and how to get one"] = ""
    library: Annotated[str, "that the evidence names; `fix` then gives its own setting"] = ""
    general_fix: Annotated[str, "with a `library`: the fix that does not name it"] = ""
    experiment: Annotated[str, "the id of the experiment whose run found it; empty for an assessment"] = ""
    label: Annotated[str, "its title, if that is not the title of its kind"] = ""
    limit: Annotated[str, "of a run: the missed limit, which a later run must meet"] = ""
    fault_kinds: Annotated[tuple[str, ...], "without a `step`: the faults that showed it, such as kill"] = ()
    call: Annotated[str, "the single call whose fault showed it, such as `POST /v1/charges`"] = ""
    shown_by: Annotated[
        tuple[str, ...], "each journey, call and fault that did; a verification repeats these"
    ] = ()
    code: Annotated[tuple[CodeLine, ...], "the lines around `location`, if its file could be read"] = ()
    situation: Annotated[
        str | None,
        "what the fault must meet to show it: job, write, request, failover or busy-failover, "
        "margin if it missed a limit narrowly, or chance if it showed in some runs for no known reason. "
        "Empty if it does not depend on timing; null if unknown",
    ] = None
    is_between: Annotated[bool, "whether the cause may lie anywhere from `service` to `dependency`"] = False
    may_lose_data: Annotated[bool, "whether its step can destroy existing data, and so needs consent"] = False
    resolution: Annotated[Resolution | None, "in an export of the dashboard; null while it is open"] = None
    role: Annotated[str, "of the one node that its fault hit, such as leader; empty if any node will do"] = ""
    node: Annotated[str, "with a `role`: the name of that node"] = ""
    ends_early: Annotated[bool | None, "of a run: whether a fault had `until`; null if unknown"] = None
    fault_checksums: Annotated[tuple[str, ...], "of a run: one for the settings of each fault"] = ()
    other_cases: Annotated[tuple[Case, ...], "the other faults that showed it, which must pass too"] = ()
    trials: Annotated[
        tuple[Trial, ...], "with a `situation`: the runs of its fault since it first showed"
    ] = ()

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Self:
        found = super().from_dict(data)
        was_risk = "class" not in data and _old_formats.is_risk(found.kind, found.text)
        return replace(found, class_=RISK) if was_risk else found

    def is_about(self, subject: rules.About) -> bool:
        return subject in rules.get_rule(self.kind).about

    @property
    def cases(self) -> tuple[Case, ...]:
        """Returns all faults that showed the finding, first the one that it quotes."""
        return Case(**{each.name: getattr(self, each.name) for each in fields(Case)}), *self.other_cases

    def split_by_case(self) -> list[Self]:
        """Returns one copy of the finding for each fault that showed it."""
        return [replace(self, **vars(case), other_cases=()) for case in self.cases]

    def is_closed_by(self, cleared: Sequence["Cleared"]) -> bool:
        """Returns whether each fault that showed the finding has now passed."""
        return all(any(each.closes(case) for each in cleared) for case in self.split_by_case())

    @property
    def is_risk(self) -> bool:
        return self.class_ == RISK

    @property
    def is_closed(self) -> bool:
        return self.resolution is not None and self.resolution.state != ACCEPTED

    @property
    def line(self) -> int:
        """Returns the line number in `location`, or 0."""
        return int(self.location.rpartition(":")[2]) if self.location else 0

    @property
    def fix_label(self) -> str:
        return f"Fix for {self.library}" if self.library else "Fix"

    @property
    def title(self) -> str:
        return self.label or str(getattr(rules.get_rule(self.kind), "title", self.kind))

    @property
    def place(self) -> str:
        """Returns the words that follow the title, such as `from shop to cache` or `in cache`."""
        if self.is_between:
            return f"between {self.service} and {self.dependency}"
        is_of_calls = self.is_about(rules.About.CALLS) and self.dependency not in ("", self.service)
        return f"from {self.service} to {self.dependency}" if is_of_calls else f"in {self.service}"

    @property
    def lines(self) -> list[str]:
        """Returns the finding, its cause and its fix as lines for a terminal."""
        details = filter(None, [self.cause, f"{self.fix_label}: {self.fix}"])
        return [f"{self.title} {self.place} ({self.severity}): {self.text}", *(f"  {d}" for d in details)]

    @property
    def hint(self) -> str:
        """Returns one line for lists: the location in backticks, or else the start of the fix."""
        return f"`{self.location}`" if self.location else str(_FIRST_SENTENCE.findall(self.fix)[0])


@dataclass(frozen=True)
class Cleared(JsonObject):
    """The weaknesses that one fault would have shown, and did not."""

    step: Annotated[str, "the key of the step with its one question"]
    kinds: tuple[str, ...]
    journeys: tuple[str, ...]
    effects: Annotated[tuple[str, ...], "of these journeys, which were counted"] = ()
    cut_after: Annotated[float | None, "the fault's limit, if that ended it"] = None
    only_effects: Annotated[bool, "whether it closes only findings about these effects"] = False
    dependency: Annotated[str, "of the question calls: whose calls failed"] = ""
    calls: Annotated[int, "how many of these were tried"] = 0
    entries: Annotated[tuple[str, ...], "as in `shown_by`, those that were tried; empty if all were"] = ()
    other_than: Annotated[tuple[str, ...], "keys of the crashes that it did show; it closes only others"] = ()
    lasted: Annotated[float, "how long the fault was active"] = 0.0
    roles: Annotated[tuple[str, ...], "of the nodes that it hit"] = ()
    is_inconclusive: Annotated[bool, "whether its run was, and so closes nothing"] = False

    def closes(self, finding: Finding, *, is_same_test: bool | None = None) -> bool:
        """Returns whether this fault repeats the one that showed the finding, and proves its fix.

        It must last as long as the original, unless it is the same test or the finding is about a timeout. An
        assessment's finding counts as the same test by default.
        """
        may_end_early = not finding.experiment if is_same_test is None else is_same_test
        may_end_early |= finding.is_about(rules.About.TIMEOUT)  # any call that was given up proves one
        return (
            self.contradicts(finding)
            and not self.is_inconclusive
            and finding.role in ("", *self.roles)
            and (may_end_early or self.lasted >= finding.fault_duration)
        )

    def contradicts(self, finding: Finding) -> bool:
        """Returns whether the same question ran again and did not show the finding."""
        if any(key_suffixes.may_be_same(finding.key, key) for key in self.other_than):
            return False
        if self.entries and not (finding.shown_by and {*finding.shown_by} <= {*self.entries}):
            return False
        return self.dependency in ("", finding.dependency) and (
            self.step in (finding.step, f"{finding.step}#{finding.question}")  # it may have gained questions
            and finding.kind in self.kinds
            and finding.journey in ("", *self.journeys)
            and (finding.effect in self.effects if finding.effect else not self.only_effects)
            and (self.cut_after is None or self.cut_after >= finding.fault_duration)
        )


@dataclass(frozen=True)
class CleanRun(JsonObject):
    """A run in which one question left one effect sound."""

    run: str
    cleared: Cleared
    met: Annotated[tuple[str, ...], "each `situation`, once for each fault that met it"] = ()


@dataclass(frozen=True)
class CoverageRow(JsonObject):
    """What an assessment knows about one journey under one fault on a dependency or on a single call."""

    service: Annotated[str, "the caller; the same as `dependency` for a fault on its own nodes"]
    dependency: str
    question: Annotated[str, "such as hanging; empty for all"]
    state: Annotated[str, "found, clear, left-out on purpose, or unknown"]
    journey: Annotated[str, "empty for all journeys, and for a background call"] = ""
    call: Annotated[str, "the single call with its fault, as in `shown_by`"] = ""
    step: Annotated[str, "the key of the step that asks only this question"] = ""
    run: Annotated[str, "the run that measured it; empty for single calls"] = ""
    findings: Annotated[tuple[str, ...], "keys of the findings and symptoms that the fault showed"] = ()
    reason: Annotated[str, "why it is left out or unknown"] = ""
    remedy: str = ""
    action: Annotated[str, "as in `not_tested`"] = ""
    blocks_pass: Annotated[bool, "whether the assessment can't pass while this row is unknown"] = False
    listed: Annotated[bool, "whether `not_tested` has it"] = False

    @property
    def has_result(self) -> bool:
        return self.state in (FOUND, CLEAR)


@dataclass(frozen=True)
class KindState(JsonObject):
    """Whether the assessment tested for one kind of weakness, and with which result."""

    kind: str
    state: Annotated[str, "found, clear or not-tested"]
    reason: Annotated[str, "why it was not tested"] = ""
    scope: Annotated[str, "what a clear result covers, such as `for the data check stored`"] = ""
    only_with: Annotated[
        tuple[str, ...], "the questions that did not show it, if others that might were skipped or unanswered"
    ] = ()

    @property
    def title(self) -> str:
        return getattr(rules.get_rule(self.kind), "title", self.kind)

    @property
    def label(self) -> str:
        if self.only_with:
            return "Partly tested"
        return {FOUND: "Found", CLEAR: "Tested and not found"}.get(self.state, "Not tested")

    @property
    def heading(self) -> str:
        """Returns the reason if there is one, or else the label, for a list without a column for reasons."""
        return self.reason or self.label


@dataclass(frozen=True)
class Answer(JsonObject):
    """How a journey took one fault of a dependency."""

    question: Annotated[str, "what the fault asked, such as hanging"]
    impact: Annotated[str, "unaffected, slower or failed"]
    availability: Annotated[float | None, "share of good passes, from 0 to 1"]
    p50: Annotated[float | None, "duration of good passes"]
    recovery: Annotated[float | None, "from the rollback to steady state; null without a recovery"]
    run: str
    fault: Annotated[str, "its id in that run"] = ""
    lasting: Annotated[bool, "whether it failed until the rollback, and not only for a moment"] = False
    step: Annotated[str, "the key of the step that asks it again"] = ""
    lost: Annotated[int, "passes that lost an effect"] = 0
    duplicated: Annotated[int, "passes with a duplicated effect"] = 0
    partial: Annotated[int, "failed passes with a partial effect"] = 0
    wrong: Annotated[int, "successful answers that had lost their content"] = 0

    def has(self, trait: questions.Trait) -> bool:
        return trait in questions.get_question(self.question).traits


@dataclass(frozen=True)
class Cell(JsonObject):
    """One journey and one dependency."""

    journey: str
    service: Annotated[str, "the caller"]
    dependency: str
    impact: Annotated[str, "the worst of its answers: unaffected, slower or failed; untested without any"]
    timeout: Annotated[
        float | None, "after which the caller gave up waiting for an answer; null if not seen"
    ] = None
    calls: Annotated[float | None, "for each request while the dependency failed"] = None
    recovery: Annotated[
        float | None, "in `run`, the longest from a rollback to steady state; null without outage"
    ] = None
    run: Annotated[str, "of the worst answer"] = ""
    question: Annotated[str, "of the worst answer"] = ""
    availability: Annotated[float | None, "of the worst answer, from 0 to 1"] = None
    waited: Annotated[float | None, "without `timeout`: how long the caller still waited"] = None
    usual_calls: Annotated[float | None, "for each request without a fault"] = None
    recovered: Annotated[bool, "false where the journey still failed when a run ended"] = True
    answers: tuple[Answer, ...] = ()
    affected: Annotated[str, "the service of the journey"] = ""
    is_read_timeout: Annotated[bool, "false where `timeout` may as well be one of connecting"] = False
    connect_timeout: Annotated[
        float | None, "after which the caller gave up connecting; null if not seen"
    ] = None
    lost: Annotated[int, "passes that lost an effect, under all faults"] = 0
    duplicated: Annotated[int, "passes with a duplicated effect, under all faults"] = 0
    failover: Annotated[float | None, "the longest outage that ended while a killed node was still down"] = (
        None
    )
    ranges: Annotated[
        dict[str, list[float]],
        "the lowest and highest `calls`, `timeout` or `connect_timeout`, where runs disagree",
    ] = field(default_factory=dict)
    partial: Annotated[int, "failed passes with a partial effect, under all faults"] = 0
    wrong: Annotated[int, "successful answers that had lost their content, under all faults"] = 0
    restarted: Annotated[bool, "whether a restart of the caller ended the wait in `waited`"] = False
    recovery_time: Annotated[
        float | None, "of the same fault, from its injection to steady state; null without outage"
    ] = None


@dataclass(frozen=True)
class Arrow(JsonObject):
    """A call from one service to another, as declared and as measured."""

    service: Annotated[str, "the caller"]
    dependency: str
    declared: Annotated[str, "hard or optional"]
    measured: Annotated[str, "hard where a journey fails without it, else optional; empty where not tested"]
    journeys: Annotated[tuple[str, ...], "that fail without it"] = ()


@dataclass(frozen=True)
class LeftBehind(JsonObject):
    """Nodes of one service that did not work after the last run, or test data that is still there."""

    kind: Annotated[str, "node or data"]
    service: str
    state: Annotated[str, "as in a run's `nodes_at_end` or `test_data`"]
    names: Annotated[tuple[str, ...], "of the nodes or the data"] = ()
    text: Annotated[str, "one sentence"] = ""
    remedy: Annotated[str, "with commands in backticks"] = ""


@dataclass(frozen=True)
class ResultOfTest(JsonObject):
    """What became of one test: a question about one service, or a saved experiment."""

    service: Annotated[str, "the caller; the same as `dependency` for a fault on its own nodes"]
    dependency: str
    question: Annotated[str, "such as hanging; `experiment` for a saved experiment"]
    title: Annotated[str, "the failure in words, or the name of the experiment"]
    verdict: Annotated[Verdict, "`unknown` if it was inconclusive or did not run"] = Verdict.UNKNOWN
    text: Annotated[str, "what it showed, or why it has no verdict; may be empty for a pass"] = ""
    run: Annotated[str, "that gave the result; empty if it did not run"] = ""
    findings: Annotated[tuple[str, ...], "the keys of those that its question showed"] = ()
    is_answered: Annotated[bool, "whether its faults took effect, and were fully measured"] = False
    recovery_time: Annotated[float | None, "from the injection; 0 without an outage, null if unknown"] = None
    has_recovered: Annotated[bool, "false if the application was still broken when the run ended"] = True
    lost: Annotated[int | None, "acknowledged writes; null if they were not checked"] = None
    written: Annotated[int, "acknowledged writes whose loss would show"] = 0
    link: Annotated[str, "in the dashboard's export of a list: the page of its run"] = ""
    duration: Annotated[float, "of its run, divided evenly among the tests of that run"] = 0.0
    lost_for: Annotated[
        float | None, "from the first lost write to the last; 0 without a loss, null if unknown"
    ] = None
    needed_rollback: Annotated[bool, "whether the outage lasted until chaosboard ended the fault"] = False
    misses_rto: Annotated[bool, "of a question: whether it fails for its recovery time"] = False

    @property
    def place(self) -> Place:
        return Place(self.service, self.dependency, self.question)


@dataclass(frozen=True)
class Report(JsonObject):
    """What the runs of an assessment have shown so far."""

    entry: Annotated[str, "the service that users call"]
    findings: Annotated[tuple[Finding, ...], "defects before risks, the most harmful first"] = ()
    matrix: tuple[Cell, ...] = ()
    not_tested: tuple[NotTested, ...] = ()
    verdict: Annotated[Verdict, "`violated` with findings that count; else `unknown` unless `complete`"] = (
        Verdict.UNKNOWN
    )
    headline: Annotated[str, "the result in one sentence"] = ""
    arrows: tuple[Arrow, ...] = ()
    complete: Annotated[bool, "whether each step has an answer"] = False
    unconfirmed: Annotated[tuple[Finding, ...], "seen by one run only, and so no findings yet"] = ()
    fixed: Annotated[tuple[Finding, ...], "of the baseline or the dashboard: tested again, and gone"] = ()
    tested: Annotated[
        tuple[str, ...], "the keys of the steps, each with one question, that were fully measured"
    ] = ()
    cleared: Annotated[tuple[Cleared, ...], "by the last run of each question. Only these fix a finding"] = ()
    fail_on: Annotated[str, "findings, or defects where risks pass"] = FINDINGS
    pace: Annotated[str, "to what the load was lowered, and why; empty where it ran as planned"] = ""
    kinds: Annotated[tuple[KindState, ...], "one for each rule; empty in reports of earlier releases"] = ()
    still_open: Annotated[tuple[Finding, ...], "of the baseline, neither found again nor ruled out"] = ()
    calls: Annotated[
        tuple[traced_calls.TracedCall, ...], "each call of each journey, and what each fault on it did"
    ] = ()
    max_rate: Annotated[float | None, "with `pace`: passes per second of each journey, at most"] = None
    check_interval: Annotated[float, "with `pace`: between two HTTP checks, at least"] = 0.0
    coverage_table: Annotated[
        tuple[CoverageRow, ...], "what was tested, and what was not; empty before release 0.5.0"
    ] = ()
    budget: Annotated[float | None, "with --changed: the seconds planned for unchanged calls, at most"] = None
    clean_runs: Annotated[tuple[CleanRun, ...], "a finding with a `situation` needs enough of these"] = ()
    store: Annotated[StoreReport | None, "null unless the entry service is a store or a cluster"] = None
    left_behind: Annotated[tuple[LeftBehind, ...], "what a person must still put right; nodes first"] = ()
    state: Annotated[str, "in an export of the dashboard: asked, running, waiting, stopped or done"] = ""
    target_version: Annotated[str, "in an export: the version under test, if it was named"] = ""
    tests: Annotated[tuple[ResultOfTest, ...], "one for each question and each saved experiment"] = ()
    is_list: Annotated[
        bool, "whether it is about an application's list, and passes only if all `tests` do"
    ] = False

    @property
    def closed_keys(self) -> list[str]:
        return [finding.key for finding in self.findings if finding.is_closed]

    @property
    def fixed_since(self) -> str:
        """Returns words such as `1 of 3 fixed since`, or "" if no finding is fixed."""
        return f"{len(self.closed_keys):,} of {len(self.findings):,} fixed since" if self.closed_keys else ""

    def fails_on(self, finding: Finding) -> bool:
        return finding.new is not False and not (finding.is_risk and self.fail_on == DEFECTS)

    @property
    def defects(self) -> list[Finding]:
        return [finding for finding in self.findings if not finding.is_risk]

    @property
    def risks(self) -> list[Finding]:
        return [finding for finding in self.findings if finding.is_risk]

    @property
    def journeys(self) -> tuple[str, ...]:
        """Returns the journeys that form the rows of the matrix."""
        return tuple(dict.fromkeys(cell.journey for cell in self.matrix))

    @property
    def columns(self) -> tuple[tuple[str, str], ...]:
        """Returns the columns of the matrix: each caller with a dependency."""
        return tuple(dict.fromkeys((cell.service, cell.dependency) for cell in self.matrix))

    def cell(self, journey: str, service: str, dependency: str) -> Cell | None:
        place = journey, service, dependency
        return next((c for c in self.matrix if (c.journey, c.service, c.dependency) == place), None)
