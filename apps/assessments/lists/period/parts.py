"""What was true of an application in a period. Durations are in seconds.

Titles and texts are as the application's team read them then. The numbers of runs stay when the runs are deleted.
"""

from dataclasses import dataclass
from datetime import datetime

from apps.assessments.lists import states
from engine.experiment.objectives import Objectives
from engine.records.verdict import Verdict

MET, EXCEEDED, OPEN, NOT_SET = "met", "exceeded", "open", "not-set"  # the states of an objective
WORDS = {MET: "Met", EXCEEDED: "Exceeded", OPEN: "Open", NOT_SET: "Not set"}
PILLS = {MET: "ok", EXCEEDED: "bad", OPEN: "unknown", NOT_SET: "unknown"}


@dataclass(frozen=True)
class RunOfTest:
    """The result of one test in one run, with the `objectives` that held then.

    A `meets_…` is None if that objective was not set, or if the run can't tell.
    """

    test: int
    title: str
    run: int | None  # None if the run was deleted before its number was kept
    is_stored: bool  # whether the run still has a page
    assessment: int | None
    at: datetime
    verdict: str
    text: str  # why it did not pass. It may quote errors, so it is not for shared links.
    version: str
    recovery_time: float | None  # 0 without an outage, and None if unknown or not recovered
    has_recovered: bool
    needed_rollback: bool
    lost: int | None  # None if the writes were not checked
    lost_for: float | None
    written: int
    objectives: Objectives
    meets_rto: bool | None
    meets_rpo: bool | None
    meets_max_lost_writes: bool | None
    requested_by: str | None  # None if unknown, and for a run of another team
    approved_by: str | None  # "" if the run needed no approval
    is_scheduled: bool
    is_rolled_back: bool | None  # whether the rollback was verified; None if unknown
    is_repeat: bool  # whether one *Verify fix* had already made a run of this test
    load: float | None  # passes of journeys and operations of the workload per second

    @property
    def is_counted(self) -> bool:
        """The repeats of one *Verify fix* count only if they fail."""
        return not self.is_repeat or self.verdict == Verdict.VIOLATED


@dataclass(frozen=True)
class FiguresOfTest:
    """A test as it stood at the period's end, with its `runs` in the period, oldest first.

    `latest` is the run that gave the state. It may be older than the period.
    """

    id: int
    title: str
    state: str  # one of `states.WORDS`
    why_outdated: str
    latest: RunOfTest | None
    runs: tuple[RunOfTest, ...]

    @property
    def word(self) -> str:
        return states.WORDS[self.state]

    @property
    def pill(self) -> str:
        return states.PILLS[self.state]

    @property
    def run_count(self) -> int:
        return sum(run.is_counted for run in self.runs)

    @property
    def failures(self) -> tuple[RunOfTest, ...]:
        return tuple(run for run in self.runs if run.verdict == Verdict.VIOLATED)


@dataclass(frozen=True)
class FormerTest:
    """A test that ran in the period, and was off the list at its end."""

    id: int
    title: str
    runs: tuple[RunOfTest, ...]


@dataclass(frozen=True)
class StateOfObjective:
    """`key` is rto, rpo or max_lost_writes. The other fields are about the latest result of each listed test.

    `worst` is infinite if a test did not recover, and None if none has measured it.
    `exceeded_in`, `open_in` and `met_in` are keys of tests. `worst_run` is the number of a run that still has a page.
    """

    key: str
    limit: float | None
    state: str
    worst: float | None = None
    worst_at: datetime | None = None
    worst_run: int | None = None
    exceeded_in: tuple[int, ...] = ()
    open_in: tuple[int, ...] = ()
    met_in: tuple[int, ...] = ()

    @property
    def word(self) -> str:
        return WORDS[self.state]

    @property
    def pill(self) -> str:
        return PILLS[self.state]


@dataclass(frozen=True)
class ChangeOfObjectives:
    at: datetime
    before: Objectives
    after: Objectives


@dataclass(frozen=True)
class FindingInPeriod:
    """A finding that was not closed at some time in the period. Its texts quote no logs, code or responses.

    `state` is open, accepted or fixed, at the period's end. A later run has verified each fix.
    """

    id: int
    title: str
    where: str
    text: str
    fix: str  # the advice
    severity: str
    is_risk: bool
    state: str
    found_at: datetime
    found_in: int | None  # the number of the run
    times_back: int  # how often it came back after a fix, up to the period's end
    verified_at: datetime | None = None
    verified_in: int | None = None
    accepted_by: str = ""
    reason: str = ""  # why it was accepted


@dataclass(frozen=True)
class RealIncident:
    """`duration` ends with the period. `impact` on users is errors, unaffected, or "" if unknown."""

    id: int
    service: str
    began_at: datetime
    ended_at: datetime | None  # None if it was open at the period's end
    duration: float
    impact: str
    rto: float | None  # that held when it began
    exceeds_rto: bool


@dataclass(frozen=True)
class SkippedRun:
    """A scheduled run that did not start. `title` is its test's, or "" for the whole list."""

    at: datetime
    title: str
    reason: str


@dataclass(frozen=True)
class Totals:
    """Counts runs, without the passed repeats of *Verify fix*. A run that answers several tests counts for each."""

    runs: int
    passed: int
    failed: int
    scheduled: int
    repeats: int  # that are not among `runs`

    @property
    def inconclusive(self) -> int:
        return self.runs - self.passed - self.failed


@dataclass(frozen=True)
class NotCovered:
    """`load` is the lowest and the highest of the runs. `unknown` are sentences about data that was not recorded."""

    never_run: tuple[FiguresOfTest, ...]
    not_run_in_period: tuple[FiguresOfTest, ...]  # their state comes from an earlier run
    skipped: tuple[SkippedRun, ...]
    load: tuple[float, float] | None
    environment: str
    unknown: tuple[str, ...]
    backups: str = "No backup was restored."


@dataclass(frozen=True)
class Figures:
    """The period includes `start` and excludes `end`. Names are those at its end. `runs` are oldest first."""

    entry: int
    application: str
    environment: str
    start: datetime
    end: datetime
    tests: tuple[FiguresOfTest, ...]
    former_tests: tuple[FormerTest, ...]
    tally: states.Tally
    rto: StateOfObjective
    rpo: StateOfObjective
    max_lost_writes: StateOfObjective
    changes_of_objectives: tuple[ChangeOfObjectives, ...]
    runs: tuple[RunOfTest, ...]
    totals: Totals
    findings: tuple[FindingInPeriod, ...]
    incidents: tuple[RealIncident, ...]
    not_covered: NotCovered
