"""The journeys of a run. Their passes are judged as the checks of probes are, each journey by its own limits."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from engine.experiment import dependents
from engine.experiment.journeys import JourneyState
from engine.formats import text
from engine.journeys import recorded
from engine.judge.availability.causes import failed_request
from engine.judge.availability.during_faults import limits_of_journey, period_of, readings_during, steps
from engine.judge.availability.probe_recovery import Recoveries
from engine.judge.availability.recovery import Recovery, Times, availability, measures
from engine.judge.expectations import NO_OUTAGE, NOT_RECOVERED, expectations
from engine.judge.journey_outcomes import journey_effects
from engine.judge.journey_outcomes._blame import Blame
from engine.judge.journey_outcomes._changed_answers import Answers
from engine.judge.journey_outcomes._failed_requests import first_failure
from engine.judge.journey_outcomes.journey_effects import Counted
from engine.judge.limits import expect_of_journey, judged_by, with_service_name
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.journey_result import (
    DUPLICATED,
    FAILED,
    LOST,
    PARTIAL,
    SLOWER,
    UNAFFECTED,
    UNTESTED,
    JourneyResult,
    JourneyUnderFault,
    Loss,
)
from engine.records.samples import Status
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS
from engine.wire.words import without_secrets

SLOWER_BY = 2.0  # times the usual median, for the median during a fault
MIN_SLOWER = 0.05  # seconds; a busy machine adds less than that to most passes
_HEALTH_PAGE = re.compile(r"health|ready|alive|live[zn]|\b(live|ping|status|up)\b| /$", re.IGNORECASE)


def judge_journeys(
    run: Recording, recoveries: Recoveries, ending: str
) -> tuple[list[JourneyResult], list[Judgement]]:
    """Returns the figures of each journey, and the judgements of its limits and its effects."""
    results, judgements = [], []
    for i, state in enumerate(run.journeys):
        effects = journey_effects.count_effects(run, i)
        results.append(_figures(run, i, recoveries[state.name], effects))
        with_backlogs = _with_backlogs(run, recoveries[state.name], results[-1])
        own = [*_judge_limits(run, i, with_backlogs, ending), *_judge_coverage(run, state)]
        if any(effect.result.missing or effect.result.wrong for effect in effects):
            own = [
                replace(each, measured="no errors") if each.measured == NO_OUTAGE else each for each in own
            ]
        judgements += [with_service_name(state.name, judgement) for judgement in own]
        judgements += [journey_effects.judgement(run, state.name, effect.result) for effect in effects]
    return results, judgements


def _with_backlogs(run: Recording, recoveries: Sequence[Recovery], journey: JourneyResult) -> list[Recovery]:
    """Extends the journey's recovery from each fault until its late writes have arrived."""
    by_fault = dict(zip((fault.id for fault in run.faults), recoveries, strict=True))
    for backlog in filter(None, (effect.backlog for effect in journey.effects)):
        own = by_fault[backlog.fault]
        if own.longest is not None or not own.broken:
            by_fault[backlog.fault] = replace(
                own,
                broken=True,
                longest=max(own.longest or 0, round(backlog.excess * NS)),
                from_healed=max(own.from_healed or 0, round(backlog.after_rollback * NS)),
            )
    return list(by_fault.values())


def _judge_limits(run: Recording, i: int, recoveries: Sequence[Recovery], ending: str) -> Iterator[Judgement]:
    """Judges the limits of journey `i`. If it never recovered, the headline names the failing request."""
    state = run.journeys[i]
    name, expect = state.name, expect_of_journey(run.experiment, state)
    raw, in_time = {name: run.readings[name]}, {name: run.judged[name]}
    own = judged_by(run.experiment, expect)
    for judgement in expectations(
        own, recoveries, raw, in_time, None, ending, waited=run.waited_for_recovery
    ):
        at = failed_request(run, i) if judgement.measured == NOT_RECOVERED else ""
        yield replace(judgement, headline=f"{judgement.headline} on {at}") if at else judgement
    yield from limits_of_journey(run, state, expect)


def _judge_coverage(run: Recording, state: JourneyState) -> Iterator[Judgement]:
    """Yields an inconclusive judgement if a fault fell between two passes, and so was not tested."""
    for step in steps(run.faults):
        periods = [period_of(run, fault) for fault in step]
        is_short = all(end - start < state.every * NS for start, end in periods)
        if is_short and not len(readings_during(run.readings[state.name], periods).good):
            why = f"Not tested: no request during {step[0].name}. Raise the rate"
            yield Judgement("passes", Verdict.UNKNOWN, why, "a request during each fault", "not tested")
            return


def _figures(run: Recording, i: int, recoveries: Sequence[Recovery], effects: list[Counted]) -> JourneyResult:
    state = run.journeys[i]
    passes, in_time = run.readings[state.name], run.judged[state.name]
    usual = measures(passes.where(passes.completed < run.first_injection))
    wrong = Counter(
        (kind, fault) for kind, _, fault in {mark for effect in effects for mark in effect.faults}
    )
    failures = recorded.failures(run.directory, i)
    answers, blame = Answers(run, i), Blame(run, i)
    faults = (
        replace(
            blame.added_to(
                answers.added_to(_figures_under_fault(run, state, fault, recovery, usual["p50"]), fault),
                fault,
            ),
            lost=wrong[LOST, fault.id],
            loss=_loss(run, fault, effects),
            duplicated=wrong[DUPLICATED, fault.id],
            partial=wrong[PARTIAL, fault.id],
            first_failure=first_failure(run, failures, fault),
            first_failure_after=first_failure(run, failures, fault, after_rollback=True),
        )
        for fault, recovery in zip(run.faults, recoveries, strict=True)
    )
    return JourneyResult(
        name=state.name,
        service=state.service,
        steps=tuple(step.line for step in state.journey.steps),
        passes=len(in_time.good),
        good=int(in_time.good.sum()),
        availability=availability(in_time),
        usual_p50=usual["p50"],
        usual_p99=usual["p99"],
        faults=tuple(faults),
        effects=tuple(effect.result for effect in effects),
        varying_answers=answers.varying,
        usually_blamed=blame.usual,
    )


def _loss(run: Recording, fault: Fault, effects: Sequence[Counted]) -> Loss | None:
    times = {due for effect in effects for due, blamed in effect.certain if blamed == fault.id}
    return Loss(len(times), run.at(min(times)), run.at(max(times))) if times else None


def _figures_under_fault(
    run: Recording, state: JourneyState, fault: Fault, recovery: Recovery, usual: float | None
) -> JourneyUnderFault:
    """Measures a journey under a fault. It failed if its errors exceeded the tolerance before it recovered."""
    period, passes = period_of(run, fault), run.readings[state.name]
    values = measures(within := readings_during(passes, [period]))
    later = [start for start, _ in run.windows if start > period[0]]
    until = max(period[1], min([recovery.over or run.end, *later]))
    shares = (values["availability"], availability(readings_during(passes, [(period[0], until)])))
    least = state.tolerance.bound("availability") or 1.0
    if not len(within.good):
        impact = UNTESTED
    elif any(share is not None and share < least for share in shares):
        impact = FAILED
    else:
        slow = usual is not None and (values["p50"] or 0.0) > max(SLOWER_BY * usual, usual + MIN_SLOWER)
        impact = SLOWER if slow else UNAFFECTED
    probes = [s.name for s in run.experiment.steady_state if s.service == state.service]
    checks = [good for name in probes if len(good := readings_during(run.readings[name], [period]).good)]
    open_for = np.minimum(within.completed, period[1]) - np.maximum(within.scheduled, period[0])
    return JourneyUnderFault(
        fault=fault.id,
        impact=impact,
        passes=len(within.good),
        availability=values["availability"],
        p50=values["p50"],
        p99=values["p99"],
        recovered=not recovery.broken or recovery.longest is not None,
        time_to_recover_from_injected=_seconds(recovery.from_injected),
        time_to_recover_from_healed=_seconds(recovery.from_healed),
        lost=0,
        duplicated=0,
        probes_stayed_up=all(good.all() for good in checks) if checks else None,
        timed_out=int(np.isin(within.scheduled, _timed_out(run, state)).sum()),
        longest=_seconds(int(open_for.max())) if len(open_for) else None,
    )


def _timed_out(run: Recording, state: JourneyState) -> Times:
    """Returns when the journey's passes that timed out were due."""
    own = run.passes[run.passes["probe"] == run.journeys.index(state)]
    due: Times = own["scheduled"][own["status"] == Status.TIMEOUT]
    return due


def _seconds(ns: int | None) -> float | None:
    return None if ns is None else round(ns / NS, 6)


def judge_data_checks(run: Recording) -> list[Judgement]:
    """Returns the evidence that the journeys' effects could be read before the faults."""
    effects = [effect for state in recorded.states(run.directory) for effect in state["effects"]]
    working = sum(bool(effect.get("proven")) for effect in effects)
    figure = f"{text.count(working, 'data check')} worked before the fault"
    return [Judgement("instruments", Verdict.HELD, figure, measured=figure)] if effects else []


def health_only(run: Recording) -> list[str]:
    """Returns the web services that got only health checks and no journey. The target is named ""."""
    if run.experiment.load:  # it may use any of them
        return []
    services = {"": run.target} | {service.name: service for service in run.watched}
    known = [*services.values(), *run.experiment.targets]
    entries = {journey.service for journey in run.experiment.journeys}
    used = {name for name, s in services.items() if entries & {s.name, *dependents(s.name, known)}}
    if run.experiment.workload or entries - {
        service.name for service in known
    }:  # as of a dependent that is not watched
        used.add("")

    def is_shallow(name: str) -> bool:
        usual = f" {without_secrets(services[name].connection.path or '/')}"
        return all(
            state.kind == "tcp"
            or (state.kind == "http" and (line.endswith(usual) or _HEALTH_PAGE.search(line)))
            for state in run.experiment.steady_state
            if state.service == name
            for line in [run.requests.get(state.name, "")]
        )

    return [
        name for name, s in services.items() if s.kind == "http" and name not in used and is_shallow(name)
    ]
