"""Finds the tests in a plan, and narrows the plan down to those of a list."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from engine.assessment import questions
from engine.assessment.cluster import question as of_cluster
from engine.assessment.commands import estimates
from engine.assessment.paths import service as planned_service
from engine.assessment.plan_parts import EXPERIMENT, FullPlan, NotTested, Place, Plan, Step, place_lost_in
from engine.assessment.questions import Trait
from engine.experiment import Experiment
from engine.formats.json_object import Json

NOT_PLANNED = "This test no longer applies to the application."
USUAL_RECOVERY = 10.0  # seconds of a saved experiment's run after its faults, with its start and its analysis
TAKE_OFF = "Take it off the list."


class PlannedTest(NamedTuple):
    """`step` asks only the question of this test. `pattern` is its title, with `{caller}` and `{dependency}` in it."""

    place: Place
    step: Step
    pattern: str
    duration: float  # its share of the seconds that the whole step usually takes


def tests_in(plan: Plan, steps: Sequence[Step]) -> Iterator[PlannedTest]:
    """Yields one test for each question in these steps of the plan. The steps of a search are one test."""
    seen = set()
    for step in steps:
        for question in step.asked:
            if (place := Place(step.service, step.dependency, question)) not in seen:
                seen.add(place)
                share = round(step.duration / len(step.asked), 1)
                yield PlannedTest(place, step.only([question]), title_pattern(place, plan), share)


def title_pattern(place: Place, plan: Plan | None = None) -> str:
    """Returns the title of a test, with `{caller}` and `{dependency}` in place of the names."""
    if lost := place_lost_in(place.question):
        return lost.loss.replace("{", "{{").replace("}", "}}")
    if question := of_cluster.all_cluster_questions().get(place.question):
        has_leader = not (plan and plan.store) or plan.store.has_leader
        nodes = planned_service(plan, plan.entry).nodes if plan else 0
        return question.title(nodes, has_leader=has_leader)
    pattern = questions.get_question(place.question).failure or f"{{dependency}}: {place.question}"
    is_of_one_caller = place.service != place.dependency and "{caller}" not in pattern
    return f"{pattern} for {{caller}}" if is_of_one_caller else pattern


def is_of_all_calls(question: str) -> bool:
    """Returns whether one test of this question covers the calls between all services."""
    return bool(questions.get_question(question).traits & (Trait.ONE_CALL | Trait.HOLDS_ONE_CALL))


def is_of_whole_application(question: str) -> bool:
    """Returns whether a test of this question is about all services, and not about the one that it names."""
    return is_of_all_calls(question) or place_lost_in(question) is not None


def title_of(pattern: str, caller: str, dependency: str) -> str:
    return pattern.format(caller=caller, dependency=dependency)


def description_of(question: str) -> str:
    """Returns the first sentence of the question's entry in the manual, or "" if this version lacks the question."""
    if not questions.is_known(question):
        return ""
    entry = " ".join((questions.get_question(question).__doc__ or "").split())
    sentence, period, _ = f"{entry} ".partition(". ")
    return f"{sentence}{period}".strip()


def experiment_step(experiment: Experiment, version: int = 0) -> Step:
    """Returns the step that stands for a saved experiment. It names the faults, but has none of their parameters."""
    faults: list[Json] = [
        {fault.kind: {}} | ({"service": fault.service} if fault.service else {})
        for fault in experiment.faults
    ]
    return Step(
        f"({EXPERIMENT} {experiment.name})",
        experiment.target,
        experiment.target,
        {f"f{i}": EXPERIMENT for i in range(len(faults) or 1)},
        {"name": experiment.name, "target": experiment.target, "faults": faults},
        duration=round(experiment.duration - max(0.0, experiment.recovery.timeout - USUAL_RECOVERY), 1),
        title=experiment.name,
        longest=experiment.duration,
        version=version,
    ).with_warning()


def skipped_experiment(name: str, service: str, reason: str, remedy: str = "") -> NotTested:
    """Returns the entry for a saved experiment that is on the list, but can't run."""
    return NotTested(service, service, EXPERIMENT, reason, remedy, experiment=name)


def narrow_plan(
    plan: Plan, places: Collection[Place], experiments: Sequence[Step] = (), skipped: Sequence[NotTested] = ()
) -> Plan:
    """Returns the plan of a list: the questions at these `places`, and then the saved `experiments`.

    `plan` is the full plan of the application. Its other tests stay in `full`, and don't run.
    `not_tested` then has only the tests of the list that can't run, including the `skipped` ones.
    """
    steps = []
    for step in plan.steps:
        if asked := [name for name in step.asked if Place(step.service, step.dependency, name) in places]:
            steps.append(step.only(asked))
    planned = {test.place for test in tests_in(plan, steps)}
    gaps = [why_not_planned(plan, place) for place in places if place not in planned]
    with_steps = estimates.with_steps(plan, [*steps, *experiments])
    return replace(
        with_steps,
        steps=tuple(steps),
        experiments=tuple(experiments),
        not_tested=(*gaps, *skipped),
        unlisted=(),
        full=FullPlan(plan.steps, plan.not_tested, plan.repairs),
        is_list=True,
    )


def why_not_planned(plan: Plan, place: Place) -> NotTested:
    """Returns why the plan lacks this test: its own reason, or else the reason for its pair of services."""
    for question in (place.question, ""):
        for gap in plan.not_tested:
            is_about_services = (gap.service, gap.dependency) == place[:2]
            if is_about_services and gap.question == question and (question or gap.dependency != plan.entry):
                return replace(gap, question=place.question)
    return NotTested(*place, NOT_PLANNED, TAKE_OFF)
