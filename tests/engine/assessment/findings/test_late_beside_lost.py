"""A run with both late and lost writes has two findings, which need different fixes."""

from dataclasses import replace

from engine.assessment import runs
from engine.assessment.runs import failures
from engine.records.verdict import Verdict
from tests.support.records.kafka_pipeline import record


def test_late_writes_do_not_get_the_fix_for_lost_ones() -> None:
    run = record("consumer")
    (late,), (journey,) = runs.findings_of(run), run.result.journeys
    effect = replace(journey.effects[0], lost=1, verdict=Verdict.VIOLATED)
    with_loss = replace(run, result=replace(run.result, journeys=(replace(journey, effects=(effect,)),)))
    found = failures.find_missed_limit(with_loss, [replace(late, effect=effect.name)], lambda rank: False)
    assert found
    assert (found.label, found.fix) == ("Late writes", late.fix)
