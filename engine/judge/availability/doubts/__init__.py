"""A result that a gap in the checks or an overloaded host may explain is inconclusive.

The run is judged again, assuming that doubtful checks succeeded. Only what fails then too has certainly failed.
A passed run with a gap must also pass if the missing checks had failed.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from engine.formats import text
from engine.judge import users as _users
from engine.judge.availability import node_recovery
from engine.judge.availability.doubts.best_case import BestCase
from engine.judge.availability.doubts.worst_case import WorstCase
from engine.judge.expectations import END_IN_DOUBT, NOT_RECOVERED
from engine.judge.recording import Recording
from engine.judge.result import Recovery, Result
from engine.judge.result_parts.journey_result import UNAFFECTED, UNTESTED, JourneyResult, JourneyUnderFault
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS

SAME_TIME = 1.0  # seconds by which a recovery time may differ from that at best
FAILING = {"errors", "down"}  # impacts
RECOVERY_TIMES = ("recovers", "recovery after rollback", _users.RECOVER, _users.AFTER_ROLLBACK)  # judgements


@dataclass
class Doubts:
    """`best` is the result at best; None if no check is in doubt. `reason` completes "Can't tell: "."""

    best: Result | None = None
    reason: str = ""
    _has_excused: bool = False

    @classmethod
    def of(cls, run: Recording, judge: Callable[[Recording], Result]) -> "Doubts":
        """Finds whether this host was overloaded, and if so analyzes the run as if doubtful checks had passed."""
        notes = (event.data for event in run.events if event.kind == "note")
        if evidence := next((note["ended_by_overload"] for note in notes if "ended_by_overload" in note), ""):
            return cls(None, f"this host was overloaded ({evidence})")
        best = BestCase(run.directory, run.experiment, run.target, run.events, run.watched)
        if best.overloads:
            evidence = best.overloads[len(best.overloads) // 2]["text"]
            return cls(judge(best), f"this host was overloaded ({evidence})")
        if run.gaps:
            lost = text.seconds(sum(gap.to - gap.from_ for gap in run.gaps))
            return cls(judge(best), f"no checks for {lost}, since this host was overloaded")
        return cls()

    def excused(self, judgements: Sequence[Judgement], met: Result) -> list[Judgement]:
        """Returns the judgements, with failures that host overload may explain made inconclusive. `met` is the result."""
        if self.best is None:
            return list(judgements)
        certain = {j.name: j for j in self.best.expectations if j.verdict is Verdict.VIOLATED}
        met = self.marked(met)
        return [
            self._excuse_failure(judgement, certain.get(judgement.name), met)
            if judgement.verdict is Verdict.VIOLATED
            else judgement
            for judgement in judgements
        ]

    def _excuse_failure(self, seen: Judgement, certain: Judgement | None, met: Result) -> Judgement:
        """Makes a failure inconclusive unless it is `certain`: it remains if all doubtful checks succeeded."""
        if certain is None:
            self._has_excused = True
            measured = END_IN_DOUBT if seen.measured == NOT_RECOVERED else "not tested"
            why = f"Can't tell: {self.reason}"
            return replace(seen, verdict=Verdict.UNKNOWN, headline=why, measured=measured)
        if seen.name == node_recovery.NAME:  # it names the nodes
            return certain
        if certain.measured in (seen.measured, NOT_RECOVERED) or not _is_in_doubt(seen, met):
            return seen
        if seen.name.rpartition(": ")[2] not in RECOVERY_TIMES:
            return replace(certain, headline=f"{certain.headline}, even allowing for the overloaded host")
        took = f"at least {certain.measured}"
        return replace(certain, headline=certain.headline.replace(certain.measured, took, 1), measured=took)

    def marked(self, seen: Result) -> Result:
        """Returns the result with recoveries that host overload may explain marked, and such impacts removed."""
        if (best := self.best) is None:
            return replace(seen, doubt=self.reason)
        probes = {own.probe: own for own in best.probes}
        nodes = {(own.service, own.node): own for own in best.nodes}
        marked = replace(
            seen,
            recovery=_mark_if_in_doubt(seen.recovery, probes.get(seen.recovery.probe)),
            services=tuple(_mark_if_in_doubt(own, probes[own.probe]) for own in seen.services),
            probes=tuple(_mark_if_in_doubt(own, probes[own.probe]) for own in seen.probes),
            nodes=tuple(_mark_if_in_doubt(own, nodes.get((own.service, own.node))) for own in seen.nodes),
            journeys=tuple(map(_journey, seen.journeys, best.journeys)),
            stopped=best.stopped,
        )
        marked = _with_users(marked, best)
        return replace(marked, doubt=self.reason) if self._has_excused or marked != seen else seen


def hidden_failure(run: Recording, judge: Callable[[Recording], Result]) -> Judgement | None:
    """Returns why a run that met its limits can't pass, if its gaps may hide a failure. Otherwise None."""
    worst = WorstCase(run.directory, run.experiment, run.target, run.events, run.watched)
    if not (run.faults and worst.long_gaps) or judge(worst).verdict is Verdict.HELD:
        return None
    lost = text.seconds(sum(end - start for start, end in worst.long_gaps) / NS)
    why = f"Can't tell: no checks for {lost}, which may hide a failure"
    return Judgement("measured", Verdict.UNKNOWN, why, "no gap that could hide a failure", "not tested")


def with_bound(judgement: Judgement, met: Result) -> Judgement:
    """Adds "at most" or "at least" to a passed recovery time that is only a bound."""
    subject, _, name = judgement.name.rpartition(": ")
    if (
        judgement.verdict is not Verdict.HELD
        or name not in RECOVERY_TIMES
        or not judgement.measured[:1].isdigit()
    ):
        return judgement
    if _is_in_doubt(judgement, met):
        return replace(judgement, measured=f"at most {judgement.measured}")
    is_of_users = name in _users.LIMITS or subject == met.user_recovery.probe
    if is_of_users and met.user_recovery.at_least:
        return replace(judgement, measured=f"at least {judgement.measured}")
    return judgement


def _is_in_doubt(judgement: Judgement, met: Result) -> bool:
    """Returns whether the recovery of the judgement's subject is in doubt."""
    if judgement.name in _users.LIMITS:
        return met.user_recovery.in_doubt
    subject = judgement.name.rpartition(": ")[0]
    return any(own.in_doubt and subject == (own.probe if own.journey else own.service) for own in met.probes)


def _mark_if_in_doubt(seen: Recovery, best: Recovery | None) -> Recovery:
    """Marks a recovery as in doubt if it differs from the best case, whose time is then its lower bound."""
    best = best or Recovery()
    took, at_best = seen.time_to_recover_from_injected, best.time_to_recover_from_injected
    if took is None or at_best is None:
        differs = seen.broken and (took != at_best or not best.broken)
    else:
        differs = took - at_best > SAME_TIME
    return replace(seen, in_doubt=True, at_least=at_best) if differs else seen


def _with_users(seen: Result, best: Result) -> Result:
    if not seen.users or not best.users:
        return seen
    users = replace(seen.users, recovery=_mark_if_in_doubt(seen.users.recovery, best.users.recovery))
    if seen.impact in (best.impact, "unaffected") or not seen.impact:
        return replace(seen, users=users)
    if {seen.impact, best.impact} == FAILING:
        return replace(seen, users=users, impact="errors")
    return replace(seen, users=replace(users, faults=()), impact="")


def _journey(seen: JourneyResult, best: JourneyResult) -> JourneyResult:
    return replace(seen, faults=tuple(map(_under_fault, seen.faults, best.faults)))


def _under_fault(seen: JourneyUnderFault, best: JourneyUnderFault) -> JourneyUnderFault:
    if seen.impact in (best.impact, UNAFFECTED, UNTESTED):
        return seen
    return replace(seen, impact=UNTESTED if best.impact == UNAFFECTED else best.impact)
