"""The matrix of journeys by dependencies, and which calls are hard or optional as measured."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from engine.assessment import paths, questions, rules
from engine.assessment.diagnosis import rule_checks
from engine.assessment.diagnosis.rule_checks import Checked
from engine.assessment.plan_parts import Plan
from engine.assessment.questions import Trait
from engine.assessment.result import HARD, OPTIONAL, Answer, Arrow, Cell, Finding
from engine.assessment.rules import About
from engine.assessment.rules.shared import effect_rules
from engine.assessment.rules.slow_recovery import SLOW
from engine.assessment.signs import call_signs
from engine.assessment.signs.observations import CHECKS, Observation, Seen
from engine.judge.result_parts.journey_result import DUPLICATED, FAILED, LOST, SLOWER, UNAFFECTED, UNTESTED

IMPACTS = (UNTESTED, UNAFFECTED, SLOWER, FAILED)  # the worst last
QUEUED = 0.5  # seconds more for the median pass, from which on it queues behind other journeys


def build_cells(plan: Plan, every: Sequence[Observation]) -> Iterator[Cell]:
    """Yields a cell for each journey and each call that a step tests, or that could not be tested."""
    checks = [
        checked
        for checked in rule_checks.check_all(every)
        if not (checked.observation.part or questions.is_search(checked.observation.step))
        if not checked.observation.step.writes_data
    ]
    every = [seen for seen in every if not seen.part]
    columns = _columns(plan)
    # No service calls a worker or the entry service. Where its own end harms data, it gets a column for that.
    harming = (checked.observation.dependency for checked in checks if _data_findings(checked))
    columns += [(name, name) for name in dict.fromkeys(harming) if all(name != call[1] for call in columns)]
    for name, service in [(j.name, j.service) for j in plan.journeys] or [(CHECKS, plan.entry)]:
        for call in columns:
            yield replace(_build_cell(name, call, list(_trials(checks, name, call))), affected=service)


class _Trial(NamedTuple):
    """One journey under one fault."""

    checked: Checked
    journey: Seen
    harms_data: bool

    @property
    def observation(self) -> Observation:
        return self.checked.observation


def _trials(checks: Sequence[Checked], name: str, call: paths.Call) -> Iterator[_Trial]:
    """Yields each fault on the call's dependency that tells something about the journey `name`."""
    for checked in (checked for checked in checks if checked.observation.dependency == call[1]):
        observation = checked.observation
        harms_data = any(
            name in found.journeys and found.service in call for found in _data_findings(checked)
        )
        for journey in (journey for journey in observation.journeys if journey.name == name):
            is_telling = not observation.is_hardly_hit and not observation.traits & questions.LIFECYCLE
            if harms_data or (_does_fault_hit_call(observation, journey, call) and is_telling):
                yield _Trial(checked, journey, harms_data)


def _data_findings(checked: Checked) -> list[Finding]:
    """Returns the findings about effects that the fault caused."""
    if checked.observation.has(Trait.STARTS_CALLER):
        return []
    return [sign.finding for sign in checked.signs if sign.finding.effect and sign.finding.dependency]


def _columns(plan: Plan) -> list[paths.Call]:
    planned = {(caller, step.dependency) for step in plan.steps for caller in (step.service, *step.callers)}
    left_out = {(gap.service, gap.dependency) for gap in plan.not_tested}
    return [call for call in paths.calls(plan) if call in planned | left_out]


def _does_fault_hit_call(seen: Observation, journey: Seen, call: paths.Call) -> bool:
    """Returns whether the fault counts for this caller and dependency in the journey's row of the matrix.

    A fault on the dependency's nodes counts for each caller that the journey waits for.
    """
    if not seen.on_nodes:
        return (seen.step.service, seen.dependency) == call
    reached = paths.path(seen.plan, journey.service, call[0]) is not None
    return seen.dependency == call[1] and (reached or journey.under.impact == UNAFFECTED)


def _impact(seen: Observation, journey: Seen) -> str:
    """Returns the fault's impact on the journey. Slowness is not blamed on calls that it does not wait for."""
    under, calls = journey.under, call_signs.calls_of(seen, journey)
    is_late = any(
        effect.backlog and effect.backlog.fault == seen.fault.id for effect in journey.whole.effects
    )
    if is_late and under.impact in (UNAFFECTED, SLOWER):
        return SLOWER
    is_unrelated = (
        paths.in_background(seen.plan, seen.step.service)
        or seen.chain(journey) is None
        or (calls and calls.usual == 0 and not calls.calls)
    )
    added = (under.p50 or 0.0) - (journey.whole.usual_p50 or 0.0)
    # It can only have queued behind the calls of others if these took long.
    may_have_queued = added >= QUEUED and (not seen.calls or (seen.calls.longest_wait or 0.0) >= QUEUED)
    return UNAFFECTED if under.impact == SLOWER and is_unrelated and not may_have_queued else under.impact


def _build_answer(trial: _Trial) -> Answer:
    seen, journey = trial.observation, trial.journey
    under = journey.under
    recovery = under.time_to_recover_from_healed if under.recovered else None
    wrong = _count_wrong_answers(trial)
    return Answer(
        seen.question,
        FAILED if trial.harms_data or wrong else _impact(seen, journey),
        under.availability,
        under.p50,
        recovery,
        seen.run,
        seen.fault.id,
        lasting=seen.is_lasting(journey) or bool(wrong),
        step=seen.again,
        lost=_count_wrong_passes(trial, LOST),
        duplicated=_count_wrong_passes(trial, DUPLICATED),
        partial=under.partial if trial.harms_data else 0,
        wrong=wrong,
    )


def _count_wrong_answers(trial: _Trial) -> int:
    found = (sign.finding for sign in trial.checked.signs if sign.finding.is_about(About.CHANGED_ANSWERS))
    changed = trial.journey.under.changed_answers
    return changed.count if changed and any(trial.journey.name in each.journeys for each in found) else 0


def _count_wrong_passes(trial: _Trial, kind: str) -> int:
    wrong = effect_rules.during_fault(trial.observation, kind) if trial.harms_data else []
    return max((each.number for each in wrong if each.journey.name == trial.journey.name), default=0)


def _build_cell(name: str, call: paths.Call, trials: list[_Trial]) -> Cell:
    """Builds one cell from the last run of each question, or from an earlier run that harmed data."""
    latest = list(
        {trial.observation.again: trial for trial in sorted(trials, key=lambda t: t.harms_data)}.values()
    )
    own = [(trial.observation, trial.journey) for trial in latest]
    answers = sorted(map(_build_answer, latest), key=lambda a: questions.get_question(a.question).order)
    absence = Trait.KILLS if call[0] == call[1] else Trait.UNAVAILABLE
    if not any(answer.has(absence) or answer.impact == FAILED for answer in answers):
        return Cell(name, *call, UNTESTED, answers=tuple(answers))
    run = max(answers, key=_rank_by_recovery).run  # the cell links to it
    worst = max((answer for answer in answers if answer.run == run), key=_severity_rank)
    of_data = (found for trial in latest if trial.harms_data for found in _data_findings(trial.checked))
    has_stopped = any(rules.get_rule(found.kind).category == rules.RECOVERY for found in of_data)
    recovered = all(journey.under.recovered for _, journey in own) and not has_stopped
    recovery, outage = _longest_recovery(latest, run) if recovered else (None, None)
    calls, usual = _calls_per_pass(own)
    is_felt = any(
        _impact(seen, other) != UNAFFECTED for seen, _ in own if not seen.on_nodes for other in seen.journeys
    )
    is_user = usual or worst.impact != UNAFFECTED or (usual is None and not is_felt)
    cell = Cell(
        name,
        *call,
        worst.impact,
        calls=calls,
        recovery=recovery,
        recovery_time=outage,
        run=worst.run,
        question=worst.question,
        availability=worst.availability,
        usual_calls=usual,
        recovered=recovered,
        answers=tuple(answers),
        lost=sum(answer.lost for answer in answers),
        duplicated=sum(answer.duplicated for answer in answers),
        partial=sum(answer.partial for answer in answers),
        wrong=sum(answer.wrong for answer in answers),
        failover=max(filter(None, map(_failover_outage, latest)), default=None),
        ranges={"calls": counts} if (counts := _range_of_calls(trials, calls)) else {},
    )
    return (
        _add_timeouts(cell, [t.checked for t in trials if t.observation.has(Trait.SILENT)])
        if is_user
        else cell
    )


def _longest_recovery(trials: list[_Trial], run: str) -> tuple[float | None, float | None]:
    """Returns the run's longest recovery, as seconds since the rollback and since the injection."""
    times = [
        (answer.recovery, trial.journey.under.time_to_recover_from_injected or 0.0)
        for trial in trials
        for answer in [_build_answer(trial)]
        if answer.run == run and answer.impact == FAILED and answer.recovery is not None
        if answer.recovery or answer.availability != 1
    ]
    recovery, outage = max(times, default=(None, None))
    return recovery, outage or None


def _failover_outage(trial: _Trial) -> float | None:
    """Returns the seconds of an outage that ended while the killed node was still down, or None."""
    observation, outage = trial.observation, trial.journey.under.time_to_recover_from_injected
    if observation.has(Trait.STOPS_REPLICATION):  # that failover began before the kill
        return None
    has_others = paths.service(observation.plan, observation.dependency).nodes > 1
    return (
        outage
        if observation.has(Trait.KILLS) and has_others and (outage or 0.0) < observation.duration
        else None
    )


def _rank_by_recovery(answer: Answer) -> tuple[float, ...]:
    """Returns a sort key for answers: by impact, then harmed data, then a slow or missing recovery."""
    impact, harmed, *rest = _severity_rank(answer)
    recovery = math.inf if answer.recovery is None else answer.recovery
    return impact, harmed, recovery if recovery > SLOW else 0.0, *rest


def _severity_rank(answer: Answer) -> tuple[float, ...]:
    slowness = (answer.p50 or 0.0) if answer.impact == SLOWER else 0.0
    share = round(answer.availability or 0.0, 1)
    return (
        IMPACTS.index(answer.impact),
        answer.lost + answer.duplicated + answer.partial,
        answer.lasting,
        slowness,
        answer.has(Trait.REFUSES),
        -share,
    )


def _calls_per_pass(own: list[tuple[Observation, Seen]]) -> tuple[float | None, float | None]:
    """Returns the highest number of calls in a pass while the dependency failed, and the usual number."""
    counted = [
        (seen.has(Trait.SILENT), found)
        for seen, journey in own
        if seen.has(Trait.UNAVAILABLE)
        and (found := call_signs.calls_of(seen, journey))
        and found.calls is not None
    ]
    quick = [found for is_silent, found in counted if not is_silent]
    # Fewer calls than usual during a hang mean that passes queued before they could call.
    hung = [found for _, found in counted if (found.calls or 0.0) >= (found.usual or 0.0)]
    most = max(quick or hung[:1], key=lambda found: found.calls or 0.0, default=None)
    return (
        (call_signs.round_if_nearly_whole(most.calls), call_signs.round_if_nearly_whole(most.usual))
        if most
        else (None, None)
    )


def _range_of_calls(trials: list[_Trial], shown: float | None) -> list[float]:
    """Returns the lowest and highest call count among the runs of the questions behind the `shown` count."""
    counts = [(t.observation.again, _calls_per_pass([(t.observation, t.journey)])[0]) for t in trials]
    steps = {step for step, count in counts if count == shown}
    return call_signs.range_if_disagreeing(count for step, count in counts if step in steps)


def _add_timeouts(cell: Cell, hangs: list[Checked]) -> Cell:
    """Adds the caller's timeouts, or else how long it still waited when the hang ended."""
    calls = [checked.observation.calls for checked in hangs if checked.observation.calls]
    reading = [checked for checked in hangs if not checked.observation.has(Trait.BLOCKS_CONNECTS)]
    timeouts = {
        "timeout": [call_signs.read_timeout(checked.observation) for checked in reading],
        "connect_timeout": [each.connect_timeout for each in calls],
    }
    if reading:
        observation = reading[-1].observation
        if any(sign.finding.is_about(About.TIMEOUT) for sign in reading[-1].signs):
            timeouts["timeout"] = []  # some calls may have a timeout, but not all
        if not any(timeouts["timeout"]):
            waited = call_signs.endless_wait(observation) or call_signs.unfinished_wait(observation)
            has_died = bool(waited and observation.calls and observation.calls.died_after == waited)
            restarted = has_died and any(row["back_at"] for row in observation.exits(cell.service))
            cell = replace(cell, waited=waited and round(waited, 3), restarted=restarted)
    known = {name: [round(time, 3) for time in times if time is not None] for name, times in timeouts.items()}
    return replace(
        cell,
        timeout=next(reversed(known["timeout"]), None),
        is_read_timeout=bool(known["timeout"]) and any(each.read_timeout for each in calls),
        connect_timeout=next(reversed(known["connect_timeout"]), None),
        ranges=cell.ranges
        | {name: both for name, times in known.items() if (both := call_signs.range_if_disagreeing(times))},
    )


def classify_arrows(plan: Plan, matrix: Sequence[Cell]) -> Iterator[Arrow]:
    """Yields each call as hard if a journey fails while the dependency is unavailable, or else as optional.

    No journey waits for a worker, so that says nothing of the worker's calls.
    """
    for call in paths.calls(plan):
        own = [cell for cell in matrix if (cell.service, cell.dependency) == call]
        answers = [(cell.journey, a) for cell in own for a in cell.answers if a.has(Trait.UNAVAILABLE)]
        failing = tuple(dict.fromkeys(journey for journey, answer in answers if answer.lasting))
        is_known = answers and plan.journeys and not paths.in_background(plan, call[0])
        unless_failing = OPTIONAL if is_known else ""
        measured = HARD if failing else unless_failing
        yield Arrow(*call, OPTIONAL if paths.is_optional(plan, call) else HARD, measured, failing)
