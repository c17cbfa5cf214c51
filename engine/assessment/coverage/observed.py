"""The coverage rows of the faults that took effect."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from engine.assessment.coverage.table import Table, row_of
from engine.assessment.diagnosis.rule_checks import Checked, check_all, last_runs
from engine.assessment.plan_parts import SETTINGS, NotTested
from engine.assessment.questions import get_question
from engine.assessment.result import CLEAR, FOUND, UNKNOWN, CoverageRow, Finding
from engine.assessment.rules import NotMeasured
from engine.assessment.signs.observations import Observation, latest_of

UNCONFIRMED = "Seen once, not confirmed"


def build_observed_table(
    history: Sequence[Observation], unconfirmed: Sequence[Finding] = (), breaking: Collection[str] = ()
) -> Table:
    """Builds the coverage rows of the faults that ran. `breaking` are the dependencies whose faults leave the application
    broken, so that no run can confirm more.
    """
    checks = last_runs(check_all(history))
    by_observation = {id(checked.observation): checked for checked in checks}
    last_pulses = [by_observation[id(observation)] for observation in latest_of(history)]
    suspected = {finding.key for finding in unconfirmed}
    rows = [row for checked in [*last_pulses, *checks] for row in _journey_rows(checked, suspected)]
    rows += [_gap_row(checked, gap) for checked in last_pulses for gap in checked.gaps]
    rows += [_gap_row(checked, gap) for checked in checks for gap in checked.gaps if gap.is_inconclusive]
    rows += [
        _unconfirmed_finding_row(each, blocks_pass=each.dependency not in breaking) for each in unconfirmed
    ]
    return Table(rows, checks)


def _journey_rows(checked: Checked, suspected: Collection[str]) -> Iterator[CoverageRow]:
    observation = checked.observation
    place = observation.step.service, observation.dependency, observation.question
    row = CoverageRow(*place, CLEAR, step=observation.again, run=observation.run)
    shown = [sign.finding for sign in checked.signs]
    if observation.step.writes_data:
        yield replace(row, state=FOUND, findings=tuple(each.key for each in shown)) if shown else row
    for journey in observation.journeys:
        keys = tuple(each.key for each in shown if journey.name in each.journeys or not each.journeys)
        if any(key not in suspected for key in keys):
            yield replace(row, journey=journey.name, state=FOUND, findings=keys)
        elif not keys and _can_be_clear(observation):
            yield replace(row, journey=journey.name)
    for name, reason in observation.unknown_journeys.items():
        yield replace(row, journey=name, state=UNKNOWN, reason=str(reason), blocks_pass=True)


def _can_be_clear(observation: Observation) -> bool:
    """Returns whether the fault may count as passed. Single calls and barely hit faults get other rows."""
    has_missed = observation.hit_nothing and get_question(observation.question).if_missed
    return not (observation.part or observation.is_hardly_hit or has_missed)


def _gap_row(checked: Checked, gap: NotMeasured) -> CoverageRow:
    observation = checked.observation
    own_place = observation.step.service, observation.dependency, observation.question
    service, dependency, question = gap.place or own_place
    action = SETTINGS if service == dependency and not question else ""  # no fault is to blame
    missing = NotTested(service, dependency, question, gap.reason, gap.remedy, action)
    row = row_of(missing, UNKNOWN, blocks_pass=gap.is_inconclusive)
    return row if gap.place else replace(row, step=observation.again, run=observation.run)


def _unconfirmed_finding_row(finding: Finding, *, blocks_pass: bool) -> CoverageRow:
    return CoverageRow(
        finding.service,
        finding.dependency,
        finding.question,
        UNKNOWN,
        journey=finding.journey,
        step=finding.step,
        run=finding.run,
        findings=(finding.key,),
        reason=UNCONFIRMED,
        blocks_pass=blocks_pass,
    )
