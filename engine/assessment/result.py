"""The report of an assessment. Times are in seconds, and a run is named by its id as text."""

from dataclasses import dataclass
from typing import Annotated

from engine.assessment import kinds, questions, rules
from engine.assessment.plan_parts import NotTested
from engine.json_object import JsonObject
from engine.verdict import Verdict

HARD, OPTIONAL = "hard", "optional"


@dataclass(frozen=True)
class Finding(JsonObject):
    """One weakness, however many runs and journeys show it."""

    kind: Annotated[str, "such as no-timeout"]
    service: Annotated[str, "whose code or setup must change"]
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
    chart: Annotated[str, "of the run: availability, latency, calls, wait or marks"] = kinds.AVAILABILITY
    journeys: Annotated[tuple[str, ...], "all that suffered"] = ()
    runs: Annotated[tuple[str, ...], "all that show it"] = ()
    marks: Annotated[tuple[str, ...], "of the first lost or duplicated passes, to search for in logs"] = ()
    covers: Annotated[tuple[str, ...], "keys of the symptoms that it explains"] = ()
    new: Annotated[bool | None, "whether the baseline lacks it; null without a baseline"] = None
    effect: Annotated[str, "of `journey`, which was lost or duplicated"] = ""
    fault_duration: Annotated[float, "that its fault needed; one that is cut off sooner can't close it"] = 0.0

    @property
    def title(self) -> str:
        return getattr(rules.named(self.kind), "title", self.kind)


@dataclass(frozen=True)
class Cleared(JsonObject):
    """The weaknesses that one fault would have shown, and did not."""

    step: Annotated[str, "the key of the step with its one question"]
    kinds: tuple[str, ...]
    journeys: tuple[str, ...]
    effects: Annotated[tuple[str, ...], "of these journeys, which were counted"] = ()
    cut_after: Annotated[float | None, "the fault's limit, if that ended it"] = None

    def closes(self, finding: Finding) -> bool:
        return (
            self.step == finding.step
            and finding.kind in self.kinds
            and finding.journey in ("", *self.journeys)
            and finding.effect in ("", *self.effects)
            and (self.cut_after is None or self.cut_after >= finding.fault_duration)
        )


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

    def has(self, trait: questions.Trait) -> bool:
        return trait in questions.named(self.question).traits


@dataclass(frozen=True)
class Cell(JsonObject):
    """One journey and one dependency."""

    journey: str
    service: Annotated[str, "the caller"]
    dependency: str
    impact: Annotated[str, "the worst of its answers: unaffected, slower or failed; untested without any"]
    timeout: Annotated[float | None, "after which the caller gave up a call; null if not seen"] = None
    calls: Annotated[float | None, "for each request while the dependency failed"] = None
    recovery: Annotated[float | None, "the longest from a rollback to steady state; null without outage"] = (
        None
    )
    run: Annotated[str, "of the worst answer"] = ""
    question: Annotated[str, "of the worst answer"] = ""
    availability: Annotated[float | None, "of the worst answer, from 0 to 1"] = None
    waited: Annotated[float | None, "without `timeout`: how long the caller still waited"] = None
    usual_calls: Annotated[float | None, "for each request without a fault"] = None
    recovered: Annotated[bool, "false where the journey still failed when a run ended"] = True
    answers: tuple[Answer, ...] = ()
    affected: Annotated[str, "the service of the journey"] = ""


@dataclass(frozen=True)
class Arrow(JsonObject):
    """A call from one service to another, as declared and as measured."""

    service: Annotated[str, "the caller"]
    dependency: str
    declared: Annotated[str, "hard or optional"]
    measured: Annotated[str, "hard where a journey fails without it, else optional; empty where not tested"]
    journeys: Annotated[tuple[str, ...], "that fail without it"] = ()


@dataclass(frozen=True)
class Report(JsonObject):
    """What the runs of an assessment have shown so far."""

    entry: Annotated[str, "the service that users call"]
    findings: Annotated[tuple[Finding, ...], "the most harmful first"] = ()
    matrix: tuple[Cell, ...] = ()
    not_tested: tuple[NotTested, ...] = ()
    verdict: Annotated[Verdict, "`violated` with findings; else `unknown` unless `complete`"] = (
        Verdict.UNKNOWN
    )
    headline: Annotated[str, "the result in one sentence"] = ""
    arrows: tuple[Arrow, ...] = ()
    complete: Annotated[bool, "whether each step has an answer"] = False
    unconfirmed: Annotated[tuple[Finding, ...], "seen by one run only, and so no findings yet"] = ()
    fixed: Annotated[tuple[Finding, ...], "of the baseline, which were tested again and are gone"] = ()
    tested: Annotated[
        tuple[str, ...], "the keys of the steps, each with one question, that were fully measured"
    ] = ()
    cleared: Annotated[tuple[Cleared, ...], "by the last run of each question. Only these fix a finding"] = ()

    @property
    def journeys(self) -> tuple[str, ...]:
        """The rows of the matrix."""
        return tuple(dict.fromkeys(cell.journey for cell in self.matrix))

    @property
    def columns(self) -> tuple[tuple[str, str], ...]:
        """The columns of the matrix: each caller with a dependency."""
        return tuple(dict.fromkeys((cell.service, cell.dependency) for cell in self.matrix))

    def cell(self, journey: str, service: str, dependency: str) -> Cell | None:
        place = journey, service, dependency
        return next((c for c in self.matrix if (c.journey, c.service, c.dependency) == place), None)
