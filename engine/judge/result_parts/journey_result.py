"""The part of a result that is about journeys."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Annotated

from engine.formats.json_object import JsonObject
from engine.journeys.recorded import RequestCost as RequestCost
from engine.records.verdict import Verdict

UNAFFECTED, SLOWER, FAILED, UNTESTED = "unaffected", "slower", "failed", "untested"
LOST, DUPLICATED, PARTIAL = "lost", "duplicated", "partial"
MISSING = "missing"  # shown in place of LOST, and never stored
PASSES, LOGINS, CHECKS = "passes", "logins", "health checks"
OWN_RESET = "own"  # in place of a fault's id
MAX_MARKS = 200  # of each kind that an effect lists
MIN_LATE = 1.0  # seconds beyond the usual delay; the measurement is no finer
MIN_LATE_SHARE = 0.25  # of the usual delay, likewise: a short baseline may have missed the slowest write


@dataclass(frozen=True)
class WrongMark(JsonObject):
    """A pass whose effect was lost or duplicated, or lacks the one that it requires."""

    mark: Annotated[str, "to search for in logs"]
    kind: Annotated[str, "lost, duplicated or partial"]
    at: Annotated[float, "when the pass began; negative before the baseline"]
    time: Annotated[str, "the same in ISO 8601"]
    found: Annotated[int, "entries with the test ID"]
    acknowledged: bool
    fault: Annotated[
        str,
        "the id of the fault that it is counted for; empty without one, or `own` after the run's own reset of connections",
    ] = ""
    trace_id: Annotated[str, "what the pass sent in `traceparent`; empty where that is unknown"] = ""


@dataclass(frozen=True)
class FailedRequest(JsonObject):
    """The request at which a pass failed, with its answer. Secrets are masked."""

    at: Annotated[float, "when the pass failed"]
    node: Annotated[str, "the node that got the request, or else its address"]
    text: Annotated[str, "the request line, then the status and the start of the body, or the error"]
    trace_id: Annotated[str, "what the request sent in `traceparent`"] = ""


@dataclass(frozen=True)
class ChangedAnswers(JsonObject):
    """The good answers to one step that lacked what it always had without a fault."""

    step: Annotated[int, "its position in `steps`, from 0"]
    loss: Annotated[
        str, "what was empty: body, list, object or value; or error, for one in place of the content"
    ]
    count: Annotated[int, "answers with that loss"]
    total: Annotated[int, "good answers that were compared"]

    @property
    def words(self) -> str:
        special = {"error": "an error in place of the content", "value": "null or zero in place of a value"}
        return special.get(self.loss, f"an empty {self.loss}")


@dataclass(frozen=True)
class DelayPoint(JsonObject):
    """The slowest of the writes that were sent from one time until that of the next point."""

    at: float
    delay: float


@dataclass(frozen=True)
class Backlog(JsonObject):
    """The wait of the write that a fault delayed the most."""

    fault: Annotated[str, "its id"]
    start: Annotated[float, "when the write would usually have arrived"]
    end: Annotated[float, "when it arrived"]
    own_wait: Annotated[float, "of that time: chaosboard waited for a supervisor"] = 0.0
    after_rollback: Annotated[float, "the longest that any write was overdue after a rollback"] = 0.0
    is_lower_bound: Annotated[bool, "whether it may have arrived after `end`"] = False
    is_open: Annotated[bool, "whether it was still missing at `end`"] = False
    drained_at: Annotated[float | None, "when the last late write arrived; null if none did"] = None

    @property
    def excess(self) -> float:
        """Returns by how many seconds the write was late, without chaosboard's own wait."""
        return round(self.end - self.start - self.own_wait, 3)


@dataclass(frozen=True)
class EffectResult(JsonObject):
    """What one effect listed after the recovery."""

    name: str
    times: Annotated[str, "once, at-least-once or at-most-once"]
    verdict: Verdict
    headline: Annotated[str, "the result in one sentence"]
    acknowledged: Annotated[int, "passes"] = 0
    found: Annotated[int | None, "passes that it listed; null where it was not read"] = None
    lost: Annotated[
        int | None,
        "acknowledged, and not listed; null where that was not tested, or says nothing of the faults",
    ] = None
    duplicated: Annotated[int | None, "passes listed more than once; null where that was not tested"] = None
    marks: Annotated[tuple[WrongMark, ...], "the first 200 of each kind"] = ()
    last_found_at: Annotated[float | None, "when the latest pass that it listed began; null without one"] = (
        None
    )
    missing_since: Annotated[int, "acknowledged passes after that one"] = 0
    vanished: Annotated[
        int | None,
        "lost passes that it had listed before the first fault, or that its `store` had later; null without such a reading",
    ] = None
    still_arriving: Annotated[bool, "whether missing marks still arrived when the time was over"] = False
    requires: Annotated[tuple[str, ...], "the effects of which one must list each of its marks"] = ()
    partial: Annotated[
        int | None, "failed passes that it lists without these; null where that was not tested"
    ] = None
    missing: Annotated[int, "acknowledged, and not listed, for whatever reason; 0 in older runs"] = 0
    lost_without_fault: Annotated[int, "those of them that were lost before the first fault"] = 0
    stalled: Annotated[
        int, "those of `lost` that may still be in a queue. Only the others are known to be lost"
    ] = 0
    delay: Annotated[
        float | None, "the longest time from sending a write until it listed the pass; null if not measured"
    ] = None
    least_delay: Annotated[
        float | None, "what is certain of it after the acknowledgment, also where the readings were far apart"
    ] = None
    usual_delay: Annotated[float | None, "as `least_delay`, before the first fault"] = None
    within: Annotated[float | None, "its own limit, if it has one"] = None
    why_not_counted: Annotated[str, "empty where it was read to the end"] = ""
    store: Annotated[str, "the service whose database it reads; empty for a request or a command"] = ""
    lost_span: Annotated[
        float | None, "the time from the first to the last pass that is lost for certain; null without one"
    ] = None
    delays: Annotated[tuple[DelayPoint, ...], "at most 100, for a chart"] = ()
    backlog: Annotated[Backlog | None, "null unless a fault made writes late"] = None
    found_later: Annotated[
        int, "passes that it listed only when the dashboard looked again after the run"
    ] = 0

    @property
    def certainly_lost(self) -> int | None:
        """Returns the lost writes without those that may still arrive, or None if that is unknown."""
        if self.lost is None or self.still_arriving or (self.stalled and self.stalled == self.lost):
            return None
        return self.lost - self.stalled

    def word_for(self, mark: WrongMark) -> str:
        """Returns the mark's kind, or `missing` while it may still arrive."""
        return MISSING if mark.kind == LOST and self.stalled else mark.kind

    @property
    def late_from(self) -> float:
        """Returns the delay in seconds from which a write counts as late."""
        usual = self.usual_delay or 0.0
        return usual + max(MIN_LATE, MIN_LATE_SHARE * usual)

    @property
    def is_late(self) -> bool:
        """Returns whether a write was certainly late. Some earlier releases stored only `delay`."""
        return ((self.delay if self.least_delay is None else self.least_delay) or 0.0) >= self.late_from

    @property
    def longest_delay(self) -> float:
        """Returns the longest delay of a write in seconds, or its lower bound if it was not measured."""
        return self.delay or self.least_delay or 0.0

    @property
    def wrong(self) -> int:
        """Returns the number of lost, duplicated and partial writes."""
        lost = self.missing if self.lost_without_fault else self.lost
        return (lost or 0) + (self.duplicated or 0) + (self.partial or 0)


@dataclass(frozen=True)
class Loss(JsonObject):
    """The passes that lost an effect for certain."""

    passes: int
    first_at: Annotated[float, "when the first of them began"]
    last_at: float


@dataclass(frozen=True)
class JourneyUnderFault(JsonObject):
    """How a journey took one fault. The figures are of the passes that were open while it was active."""

    fault: Annotated[str, "its id"]
    impact: Annotated[str, "unaffected, slower, failed, or untested without a pass"]
    passes: int
    availability: Annotated[float | None, "share of good passes, from 0 to 1"]
    p50: Annotated[float | None, "duration of good passes"]
    p99: float | None
    recovered: Annotated[bool, "whether it was in steady state afterwards"]
    time_to_recover_from_injected: Annotated[float | None, "null without an outage, or without a recovery"]
    time_to_recover_from_healed: Annotated[float | None, "0 where it was steady already"]
    lost: Annotated[int, "passes that lost an effect"]
    duplicated: Annotated[int, "passes with a duplicated effect"]
    probes_stayed_up: Annotated[
        bool | None, "whether each check of its service succeeded meanwhile; null without checks"
    ]
    timed_out: Annotated[int, "passes without an answer in time"] = 0
    longest: Annotated[float | None, "the longest that a pass was open while the fault was active"] = None
    first_failure: Annotated[FailedRequest | None, "the first one after the injection"] = None
    first_failure_after: Annotated[
        FailedRequest | None, "the first of a pass that began after the rollback"
    ] = None
    partial: Annotated[
        int, "failed passes that a data check found, but not the data check that it requires"
    ] = 0
    answers_compared: Annotated[bool, "whether enough answers before the faults showed their usual shape"] = (
        False
    )
    changed_answers: Annotated[ChangedAnswers | None, "good answers that had lost content"] = None
    changed_answer: Annotated[FailedRequest | None, "one of these"] = None
    blamed: Annotated[
        int | None, "passes that got status 401, 403 or 404, or the login page; null in older runs"
    ] = None
    blame: Annotated[str, "what the first of them got"] = ""
    sent_again: Annotated[int, "failed passes that were sent again after the run; only with `pace`"] = 0
    refused: Annotated[int, "those of them that were refused, although they lack an effect"] = 0
    never_done: Annotated[str, "that effect"] = ""
    first_blamed: Annotated[FailedRequest | None, "the request of the first pass in `blamed`"] = None
    loss: Annotated[Loss | None, "`lost` without those that may still arrive; null if none remain"] = None


@dataclass(frozen=True)
class JourneyResult(JsonObject):
    """A journey. Its outages and its recovery are in `probes`, under its name."""

    name: str
    service: Annotated[str, "empty for the target"]
    steps: Annotated[tuple[str, ...], "as in `POST /orders`"]
    passes: Annotated[int, "that were measured"]
    good: int
    availability: Annotated[float | None, "share of good passes, from 0 to 1"]
    usual_p50: Annotated[float | None, "duration of good passes before the first fault"]
    usual_p99: float | None
    faults: tuple[JourneyUnderFault, ...] = ()
    effects: tuple[EffectResult, ...] = ()
    varying_answers: Annotated[
        dict[str, list[int]], "by `loss`, the steps that had it before the first fault"
    ] = field(default_factory=dict)
    usually_blamed: Annotated[int, "as `blamed`, before the first fault"] = 0


@dataclass(frozen=True)
class Rejections(JsonObject):
    """Answers as from a rate limiter, to one journey or to the checks of one node."""

    of: Annotated[str, "passes, logins or health checks"]
    error: Annotated[str, "the first one"]
    at: Annotated[float, "when that came; 0 before the baseline"] = 0.0
    admitted: Annotated[float, "passes or checks per second that got through"] = 0.0
    other_errors: Annotated[bool, "whether some failed in another way"] = False


@dataclass(frozen=True)
class OwnLoad(JsonObject):
    """How the application took the passes and checks of a run with `pace`."""

    max_rate: Annotated[float | None, "as in `pace`"] = None
    check_interval: Annotated[float, "of the first HTTP probe; 0 without one"] = 0.0
    check_duration: Annotated[float, "the least that the slowest health page took"] = 0.0
    capacity: Annotated[float | None, "passes per second of the fastest journey, where that was too few"] = (
        None
    )
    rejections: Annotated[tuple[Rejections, ...], "the earliest first"] = ()
    retry_after: Annotated[float, "the longest wait that a rejection asked for"] = 0.0
    logins_waited: Annotated[bool, "whether a rate limit delayed the first logins, or some were refused"] = (
        False
    )
    blocked: Annotated[str, "the error of a first request that a rate limit never admitted"] = ""
    refused_login: Annotated[str, "the error of a login that was refused at the start, or until the end"] = ""
    reset: Annotated[tuple[str, ...], "services whose connections chaosboard reset before the baseline"] = ()
    failed_after_reset: Annotated[int, "passes, until the application had replaced these connections"] = 0
    requests: Annotated[tuple[RequestCost, ...], "the steps of all journeys, if each had a good pass"] = ()
    closed_loop: Annotated[bool, "as in `pace`"] = False


def marks_title(words: Collection[str]) -> str:
    """Returns the heading for a list of wrong writes. `words` are their kinds, such as "missing"."""
    first = "Missing" if MISSING in words else "Lost"
    return f"{first}, duplicated and partial writes" if PARTIAL in words else f"{first} and duplicated writes"


def wrong_marks(journeys: Iterable[JourneyResult]) -> list[str]:
    """Returns a line for each lost, duplicated or partial mark, for terminals and build servers."""
    lines = []
    for journey in journeys:
        for effect in journey.effects:
            for mark in effect.marks:
                what = f"{mark.found} times" if mark.kind == DUPLICATED else effect.word_for(mark)
                lines.append(
                    f"{mark.mark}  {mark.time} ({mark.at:.2f} s)  {journey.name}, {effect.name}: {what}"
                )
            if more := effect.wrong - len(effect.marks):
                lines.append(f"+{more:,} more of {journey.name}, {effect.name}")
    return lines
