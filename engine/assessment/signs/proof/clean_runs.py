"""The runs of an assessment that found the data sound, as trials for a finding."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import rules
from engine.assessment.diagnosis.rule_checks import Checked
from engine.assessment.plan_parts import Trial
from engine.assessment.result import CleanRun, Cleared, Finding, Report
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.proof import situations
from engine.assessment.signs.proof.trials import Proof
from engine.judge.result_parts.journey_result import LOST


def list_clean_runs(checks: Sequence[Checked]) -> tuple[CleanRun, ...]:
    """Returns the runs that left an effect or a workload's data sound, with the situations that they met."""
    every = (
        run
        for observation, _, all_cleared, _ in checks
        if not (observation.part or observation.traits & situations.ARRANGED)
        for cleared in all_cleared
        for journey in observation.journeys
        if journey.name in cleared.journeys
        for run in _clean_runs_by_effect(observation, cleared, journey)
    )
    of_workloads = (
        CleanRun(
            observation.run,
            cleared,
            situations.situations_met(observation.result, [observation.fault], "", ""),
        )
        for observation, _, all_cleared, _ in checks
        if observation.step.writes_data
        for cleared in all_cleared
    )
    by_chance = (
        CleanRun(observation.run, cleared)
        for observation, _, all_cleared, _ in checks
        if (verified := observation.plan.verifies) and verified.situation == situations.CHANCE
        for cleared in all_cleared
        if verified.kind in cleared.kinds
    )
    return tuple(dict.fromkeys([*every, *of_workloads, *by_chance]))


def _clean_runs_by_effect(observation: Observation, cleared: Cleared, journey: Seen) -> Iterator[CleanRun]:
    """Yields a clean run for each counted effect. An effect with any loss clears no finding about losses."""
    result = observation.result
    pulses = {f.id: f for f in result.faults if observation.step.question(f.id) == observation.question}
    for effect in (each for each in journey.whole.effects if each.name in cleared.effects):
        kinds = cleared.kinds
        if any(mark.kind == LOST and mark.fault in pulses for mark in effect.marks):
            kinds = tuple(kind for kind in kinds if rules.About.LOSSES not in rules.get_rule(kind).about)
        yield CleanRun(
            observation.run,
            replace(cleared, kinds=kinds, journeys=(journey.name,), effects=(effect.name,)),
            situations.situations_met(result, list(pulses.values()), journey.whole.name, effect.name),
        )


def build_proof(finding: Finding, runs: Sequence[CleanRun]) -> Proof:
    """Returns the proof of a fix, from the finding's earlier trials and the clean runs that close it."""
    situation = situations.situation_needed(finding)
    met = {each.run: each.met.count(situation) for each in runs if each.cleared.closes(finding)}
    earlier = [trial for trial in finding.trials if trial.run not in met]
    return Proof(situation, [*earlier, *(Trial(run, met=times) for run, times in met.items())])


def is_luck_ruled_out(finding: Finding, runs: Sequence[CleanRun]) -> bool:
    return not situations.situation_needed(finding) or build_proof(finding, runs).is_fixed


def find_same_loss(finding: Finding, report: Report) -> Finding | None:
    """Returns the finding of the report in which the same fault lost the same data, whichever service it blames."""
    if not (situations.situation_needed(finding) and finding.is_about(rules.About.LOSSES)):
        return None
    losses = (each for each in report.findings if each.is_about(rules.About.LOSSES))
    place = finding.step, finding.journey, finding.effect
    return next((each for each in losses if (each.step, each.journey, each.effect) == place), None)
