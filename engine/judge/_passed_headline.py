"""The headline of a passed run."""

from engine.formats import text
from engine.judge import users
from engine.judge.availability.workload_recovery import write_pause
from engine.judge.journey_outcomes import journey_words
from engine.judge.limits import expect_of, expect_of_journey
from engine.judge.recording import Recording
from engine.judge.result import Operations, Recovery, Result
from engine.records.verdict import Verdict

MIN_OUTAGE = 0.001  # seconds; less is an error of rounding


def _lost_writes_clause(met: Result, operations: Operations | None) -> str:
    """Returns the headline's clause on lost writes: the workload's, or else those of the worst data check."""
    effects = [
        effect for journey in met.journeys for effect in journey.effects if effect.verdict is Verdict.HELD
    ]
    if queued := max((effect.missing for effect in effects if effect.stalled), default=0):
        return f", {text.count(queued, 'missing write')}"
    lost = max((effect.lost for effect in effects if effect.lost is not None), default=None)
    if operations and operations.acknowledged and operations.lost is not None:
        lost = operations.lost
    if lost is None:
        return ", no duplicate writes" if any(effect.duplicated == 0 for effect in effects) else ""
    return f", {text.count(lost, 'lost write') if lost else 'no lost writes'}"


def passed_headline(
    run: Recording, met: Result, recovery: Recovery, operations: Operations | None
) -> tuple[list[str], str]:
    """Returns versions of a passed run's headline with ever fewer details, and the clause that follows them."""
    writes = _lost_writes_clause(met, operations)
    if not run.experiment.faults:
        return [f"Stayed in steady state for {text.seconds(run.at(run.end))}"], writes
    late = journey_words.worst(met.journeys)
    is_only_late = met.impact_basis == users.LATE_WORK or not (met.users and met.users.faults)
    if late and late.fate is journey_words.Fate.LATE and is_only_late:
        return [late.sentence], ""
    if met.users and (sentences := users.sentences(run, met)):
        if met.users.source != "target":  # else a watched service may have users that the map does not show
            recovery = met.users.recovery
        if not met.impact:
            return sentences, ""
        if met.users.faults or not (recovery.broken or write_pause(run)):
            return sentences, writes
    if recovery.at_least:
        return [f"The outage lasted at least {text.seconds(recovery.at_least)}"], writes
    if recovery.in_doubt:
        return [f"The length of the outage is uncertain: {met.doubt}"], ""
    if met.impact_basis == users.PROCESS_CHECKS:
        writes += ", impact on users not measured"
    elif why := users.why_unmeasured(run, met):
        return [_describe_outage(run, recovery)], f", but {why}"
    return [_describe_outage(run, recovery)], writes


def _describe_outage(run: Recording, recovery: Recovery) -> str:
    """Says how long the service was down, and how long it was allowed to be."""
    state = next((state for state in run.journeys if state.name == recovery.probe), None)
    expect = (
        expect_of_journey(run.experiment, state) if state else expect_of(run.experiment, recovery.service)
    )
    limit, subject = expect.recover_within, state.name if state else recovery.service
    allowed = text.limit(run.experiment.recovery.timeout if limit is None else limit, "duration")
    if not recovery.broken:
        pause = write_pause(run)
        return "Stayed in steady state" if pause is None else f"Writes paused for {text.seconds(pause)}"
    if (down := recovery.out_of_tolerance - recovery.own_wait) < MIN_OUTAGE:
        line = f"Recovered in {text.seconds(recovery.time_to_recover_from_injected)}"
    else:
        how = "Slow" if recovery.probe and run.readings[recovery.probe].good.all() else "Down"
        times = len(recovery.outages)
        each = f" in {times} outages (allowed: {allowed} each)" if times > 1 else f" (allowed: {allowed})"
        line = f"{how} for {text.seconds(down)}{'' if run.experiment.has_user_limits else each}"
    return f"{subject}: {text.uncapitalize(line)}" if subject else line
