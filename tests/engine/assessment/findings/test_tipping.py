"""The search for the tipping point, on built results of a shop that tips over above a given load."""

from dataclasses import replace

import pytest

from engine.assessment import plan_parts as asks
from engine.assessment.plan_parts import Plan, Try
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading, tipping
from engine.experiment import Experiment
from tests.support.records.assessed import JOURNEYS, Taken, result, shop_plan, step, tried

NEVER = 99.0


def tipping_plan(*calls: tuple[str, str]) -> Plan:
    steps = [step(*call, [asks.HANGING]) for call in calls]
    return replace(shop_plan(), steps=(*steps, *tipping.plan_load_steps(steps, JOURNEYS)), not_tested=())


def searched(plan: Plan, tips_at: float, queues_at: float = NEVER) -> list[Try]:
    """Loads are factors. From `queues_at` on, passes are slow before the stall, and fail until the load drops."""
    tries = [tried(plan, s.key, {}, s.key) for s in plan.steps if asks.HANGING in s.questions.values()]
    while upcoming := next(map(plan.step, reading.steps_to_confirm(plan, tries)), None) or tipping.next_step(
        plan, tries
    ):
        factor = upcoming.document["surge"]["factor"]
        heals = factor < min(tips_at, queues_at)
        made = result(upcoming, [Taken(5.0, ["order"], until=5.5 if heals else 28.0)])
        if factor >= queues_at:
            made = replace(made, journeys=tuple(replace(j, usual_p50=0.9) for j in made.journeys))
        tries.append(Try(upcoming.key, str(len(tries)), made))
    return tries


def loads(tries: list[Try]) -> list[str]:
    return [one.step.partition(" x")[2] for one in tries if " x" in one.step]


@pytest.mark.parametrize(
    ("tips_at", "expected", "rates"),
    [
        (1.5, ["2", "2", "1.5"], (15, 10)),
        (3, ["2", "4", "4", "3"], (30, 20)),
        (7, ["2", "4", "8", "8", "6"], (80, 60)),
    ],
)
def test_the_load_doubles_and_then_the_gap_is_halved(
    tips_at: float, expected: list[str], rates: tuple[int, int]
) -> None:
    plan = tipping_plan(("api", "db"), ("api", "payments"))
    tries = searched(plan, tips_at)
    found = build_report(plan, tries)
    (finding,) = found.findings
    assert loads(tries) == expected
    assert (finding.key, finding.dependency, found.complete, found.not_tested) == (
        "metastable:api",
        "db",
        True,
        (),
    )
    assert finding.text == (
        f"At {rates[0]} passes/s, journeys did not recover from a stall of db for 5.00 s until the load dropped "
        f"(they did at {rates[1]} passes/s)."
    )


@pytest.mark.parametrize(
    ("queues_at", "expected", "reason"),
    [
        (NEVER, ["2", "4", "8", "16"], "Loads above 160 passes/s, at which journeys still recovered"),
        (4, ["2", "4", "3"], "Loads above 30 passes/s, which were not steady before the stall"),
    ],
)
def test_an_application_that_heals_or_is_only_overloaded_has_no_tipping_point(
    queues_at: float, expected: list[str], reason: str
) -> None:
    plan = tipping_plan(("api", "db"), ("worker", "db"))
    tries = searched(plan, NEVER, queues_at)
    found = build_report(plan, tries)
    assert (loads(tries), found.findings, found.verdict) == (expected, (), "held")
    assert [gap.reason for gap in found.not_tested] == [reason, "No journey waits for db"]


def test_each_step_is_an_experiment_that_outlasts_its_surge() -> None:
    for planned in tipping_plan(("api", "db")).steps[1:]:
        experiment = Experiment.from_dict({**planned.document, "steady_state": [{"probe": "tcp"}]})
        assert experiment.surge
        assert (experiment.faults[0].duration, experiment.recovery.timeout - experiment.surge.hold) == (5, 60)
