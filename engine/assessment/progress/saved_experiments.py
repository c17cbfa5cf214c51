"""Chooses the next saved experiment of a list. They run after all questions, once each, and as they were saved."""

from collections.abc import Sequence

from engine.assessment.plan_parts import Plan, Step
from engine.assessment.progress.course_record import MAX_FAILURES, MAX_RUNS
from engine.judge.result import Result
from engine.records.causes import aborts
from engine.records.verdict import Verdict

MAX_REFUSALS = 2  # runs that don't start. The application is checked between them.


def next_step(plan: Plan, runs: Sequence[tuple[Step, Result]]) -> Step | None:
    return next((step for step in plan.experiments if is_open(step, runs)), None)


def is_open(step: Step, runs: Sequence[tuple[Step, Result]]) -> bool:
    """Returns whether the experiment must run, or run again because its worker died or a person stopped it."""
    results = [result for own, result in runs if own.key == step.key]
    failures = [result for result in results if result.ending == "failed"]
    refusals = sum(not result.started for result in failures)
    has_runs_left = len(results) < MAX_RUNS and len(failures) < MAX_FAILURES and refusals < MAX_REFUSALS
    return has_runs_left and not any(map(has_ended_by_itself, results))


def has_ended_by_itself(result: Result) -> bool:
    """Returns whether the run reached a verdict, an abort condition or its end, so that it is not repeated."""
    is_decided = result.verdict is not Verdict.UNKNOWN or aborts.is_by_condition(result.ending_reason)
    return is_decided or (result.started and result.ending == "finished")
