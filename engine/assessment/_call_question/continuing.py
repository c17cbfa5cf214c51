"""Goes on with the single calls after one of them has broken the application, and joins the tables of these runs."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment._call_question.steps import FAULT, arrow_of, with_faults
from engine.assessment.paths import Call
from engine.assessment.plan_parts import Step
from engine.judge._call_table import traced_calls
from engine.judge.result import Result

MAX_RUNS = 3


def rest(step: Step, results: Sequence[Result], *, may_restart: bool) -> Step | None:
    """Returns the step without the faults that `results`, its runs, have tried; None where nothing should follow."""
    if not results or len(results) >= MAX_RUNS or not _breaks(results[-1]):
        return None
    if any(fault[FAULT].get("only") for fault in step.document["faults"]):  # a verification has its answer
        return None
    rows = table(results)
    breaks = [found for result in results for found in _breaks(result)]
    traced = {
        (each.service, each.dependency) for result in results for each in result.traced_arrows if each.traced
    }
    faults = []
    for fault in step.document["faults"]:
        arrow = arrow_of(step, fault)
        own = [row for row in rows if (row.service, row.dependency) == arrow]
        harmful = [failure for row, failure in breaks if (row.service, row.dependency) == arrow]
        if harmful and not (may_restart and len(harmful) == 1 and _has_passed(harmful[0], own)):
            continue
        if arrow not in traced or any(
            each.result == traced_calls.LEFT_OUT for row in own for each in row.results
        ):
            tried = [
                row.entry(each.fault)
                for row in own
                for each in row.results
                if each.level != traced_calls.UNTESTED
            ]
            skip = [*fault[FAULT].get("skip", ()), *tried]
            faults.append({**fault, FAULT: {**fault[FAULT], "skip": skip, "continues": True}})
    return with_faults(step, faults)


def _breaks(result: Result) -> list[tuple[traced_calls.TracedCall, str]]:
    """Returns the calls after whose fault the application stayed broken, each with that fault."""
    cells = ((row, each) for row in result.traced_calls for each in row.results)
    return [(row, each.fault) for row, each in cells if any(problem.is_lasting for problem in each.problems)]


def _has_passed(failure: str, rows: Sequence[traced_calls.TracedCall]) -> bool:
    """If no other call has survived this fault, the next one would likely break the application too."""
    return any(
        each.fault == failure and each.level == traced_calls.SOUND for row in rows for each in row.results
    )


def table(results: Sequence[Result]) -> list[traced_calls.TracedCall]:
    """Returns the table of the latest run. If that continued earlier ones, it includes their results."""
    starts = (
        i for i, result in enumerate(results) if not any(each.continues for each in result.traced_arrows)
    )
    chain = results[max(starts, default=0) :]
    if len(chain) < 2:
        return [row for result in chain for row in result.traced_calls]
    rows: dict[tuple[Call, str], traced_calls.TracedCall] = {}
    for row in (row for result in chain for row in result.traced_calls):
        key = (row.service, row.dependency), row.entry("")
        results_by_fault = {each.fault: each for each in (*rows.get(key, row).results, *row.results)}
        rows[key] = replace(row, results=tuple(results_by_fault.values()))
    return [replace(row, id=i) for i, row in enumerate(rows.values())]
