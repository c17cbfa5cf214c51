"""Goes on with the single calls after a broken application or a run's time limit, and joins the tables of these runs."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from engine.assessment.call_question.steps import FAULT, arrow_of, is_call_step, with_faults
from engine.assessment.paths import Call
from engine.assessment.plan_parts import Plan, Step
from engine.assessment.result import CoverageRow
from engine.judge.result import Result
from engine.judge.result_parts import traced_calls
from engine.target.disturbances import CALL_FAULTS

MAX_RUNS = 3  # that break the application
MAX_REMEMBERED = 2000  # tried faults of one arrow, from earlier assessments
MAX_FURTHER_RUNS = 50  # that each decide some more faults

Break = tuple[traced_calls.TracedCall, str]  # a call, and the fault on it that left the application broken


def remaining_step(step: Step, results: Sequence[Result], *, may_restart: bool) -> Step | None:
    """Returns the step without the faults that its runs have tried, or None if no run should follow."""
    if not results or any(fault[FAULT].get("only") for fault in step.document["faults"]):
        return None  # a verification has its answer
    may_go_on = breaking_calls(results[-1]) and sum(bool(breaking_calls(each)) for each in results) < MAX_RUNS
    after_break = _continue_after_break(step, results, may_restart=may_restart) if may_go_on else None
    return after_break or _continue_with_untried_classes(step, results, may_restart=may_restart)


def _continue_after_break(step: Step, results: Sequence[Result], *, may_restart: bool) -> Step | None:
    """Returns the step with the untried faults, except those likely to break the application again."""
    rows = merged_call_table(results)
    broken = [found for result in results for found in breaking_calls(result)]
    traced = {
        (each.service, each.dependency) for result in results for each in result.traced_arrows if each.traced
    }
    faults = []
    for fault in step.document["faults"]:
        arrow = arrow_of(step, fault)
        own = [row for row in rows if (row.service, row.dependency) == arrow]
        harmful = [failure for row, failure in broken if (row.service, row.dependency) == arrow]
        if harmful and not (may_restart and len(harmful) == 1 and _has_any_call_survived(harmful[0], own)):
            continue
        avoid = _faults_on_namesakes(broken, own)
        left = {
            row.entry(each.fault)
            for row in own
            for each in row.results
            if each.result == traced_calls.LEFT_OUT
        }
        if arrow not in traced or left - {*avoid}:
            tried = [
                row.entry(each.fault)
                for row in own
                for each in row.results
                if each.level != traced_calls.UNTESTED
            ]
            skip = [*fault[FAULT].get("skip", ()), *tried]
            changes = {"skip": skip, "continues": True, "avoid": avoid}
            faults.append({**fault, FAULT: fault[FAULT] | changes})
    return with_faults(step, faults)


def _faults_on_namesakes(broken: Sequence[Break], rows: Sequence[traced_calls.TracedCall]) -> list[str]:
    """Returns the faults to avoid: those on other calls named like a call that broke the application."""
    names = {(row.service, row.dependency, row.call) for row, _ in broken}
    known = {row.entry("") for row, _ in broken}
    namesakes = (row for row in rows if (row.service, row.dependency, row.call) in names)
    return [row.entry(each.fault) for row in namesakes if row.entry("") not in known for each in row.results]


def _continue_with_untried_classes(
    step: Step, results: Sequence[Result], *, may_restart: bool
) -> Step | None:
    """Returns a step that tries each untested group of similar calls once and avoids harmful faults."""
    latest = results[-1]
    if not any(_was_tried(each) for row in latest.traced_calls for each in row.results):
        return None
    if sum(map(_has_stopped, results)) > MAX_RUNS or (_has_stopped(latest) and not breaking_calls(latest)):
        return None
    rows, broken = (
        merged_call_table(results),
        [found for result in results for found in breaking_calls(result)],
    )
    faults = []
    for fault in step.document["faults"]:
        arrow = arrow_of(step, fault)
        own = [row for row in rows if (row.service, row.dependency) == arrow]
        harmful = {failure for row, failure in broken if (row.service, row.dependency) == arrow}
        cells = [(row, each) for row in own for each in row.results]
        avoid = {
            *_faults_on_namesakes(broken, own),
            *(row.entry(each.fault) for row, each in cells if each.fault in harmful),
        }
        skip = [
            *fault[FAULT].get("skip", ()),
            *(row.entry(each.fault) for row, each in cells if _was_tried(each)),
        ]
        tried = {row.group for row, each in cells if _was_tried(each)}
        classes = {row.group for row, each in cells if row.group and row.entry(each.fault) not in avoid}
        if classes - tried and (may_restart or not harmful):
            changes = {"skip": skip, "continues": True, "avoid": sorted(avoid), "one_per_group": True}
            faults.append({**fault, FAULT: fault[FAULT] | changes})
    return with_faults(step, faults)


def _has_stopped(result: Result) -> bool:
    """Returns whether the run's tries ended for another reason than lack of time, such as an exit."""
    return bool(breaking_calls(result)) or any(
        each.stopped and not each.out_of_time for each in result.traced_arrows
    )


def _was_tried(result: traced_calls.CallResult) -> bool:
    return result.result not in (traced_calls.LEFT_OUT, traced_calls.PENDING)


def put_tried_faults_last(plan: Plan, earlier: Plan, calls: Sequence[traced_calls.TracedCall]) -> Plan:
    """Returns the plan with the faults that earlier assessments tried moved to the end.

    `calls` come from the report of the `earlier` plan.
    """
    tried: dict[Call, list[str]] = {}
    for step in filter(is_call_step, earlier.steps):
        tried = {arrow_of(step, fault): [*fault[FAULT].get("last", ())] for fault in step.document["faults"]}
    for row in calls:
        entries = (row.entry(each.fault) for each in row.results if _was_tried(each))
        tried.setdefault((row.service, row.dependency), []).extend(entries)

    def reorder_step(step: Step) -> Step:
        faults = []
        for fault in step.document["faults"]:
            last = list(dict.fromkeys(tried.get(arrow_of(step, fault), ())))[-MAX_REMEMBERED:]
            faults.append({**fault, FAULT: {**fault[FAULT], "last": last}} if last else fault)
        return replace(step, document={**step.document, "faults": faults})

    return replace(
        plan, steps=tuple(reorder_step(step) if is_call_step(step) else step for step in plan.steps)
    )


def breaking_calls(result: Result) -> list[Break]:
    """Returns the calls after whose fault the application stayed broken, each with that fault."""
    cells = ((row, each) for row in result.traced_calls for each in row.results)
    return [(row, each.fault) for row, each in cells if any(problem.is_lasting for problem in each.problems)]


def _has_any_call_survived(failure: str, rows: Sequence[traced_calls.TracedCall]) -> bool:
    """Returns whether any call survived this fault. If not, the next would likely break the application too."""
    return any(
        each.fault == failure and each.level == traced_calls.SOUND for row in rows for each in row.results
    )


def narrow_to_undecided(
    step: Step, results: Sequence[Result], coverage: Iterable[CoverageRow]
) -> Step | None:
    """Returns the step with only the faults that still keep the assessment from passing; None if runs no longer help."""
    runs, wanted = continued_runs(results), [row for row in coverage if row.blocks_pass]
    if len(runs) > 1 and not any(map(_is_decided, runs[-1].traced_calls)):
        return None
    faults, rows = [], merged_call_table(results)
    for fault in (fault for fault in step.document["faults"] if not fault[FAULT].get("only")):
        arrow = arrow_of(step, fault)
        if entries := {row.call for row in wanted if (row.service, row.dependency) == arrow}:
            own = (row for row in rows if (row.service, row.dependency) == arrow)
            others = (row.entry(failure) for row in own for failure in CALL_FAULTS)
            skip = [entry for entry in [*fault[FAULT].get("skip", ()), *others] if entry not in entries]
            faults.append({**fault, FAULT: {**fault[FAULT], "skip": skip, "continues": True}})
    return with_faults(step, faults)


def _is_decided(row: traced_calls.TracedCall) -> bool:
    return any(each.level not in (traced_calls.UNTESTED, traced_calls.DOUBT) for each in row.results)


def continued_runs(results: Sequence[Result]) -> Sequence[Result]:
    """Returns the latest run and the earlier runs that it continues, oldest first."""
    starts = (
        i for i, result in enumerate(results) if not any(each.continues for each in result.traced_arrows)
    )
    return results[max(starts, default=0) :]


def merged_call_table(results: Sequence[Result]) -> list[traced_calls.TracedCall]:
    """Returns the latest run's table of calls, merged with the tables of the runs that it continues."""
    if len(runs := continued_runs(results)) < 2:
        return [row for result in runs for row in result.traced_calls]
    rows: dict[tuple[Call, str], traced_calls.TracedCall] = {}
    for result in runs:
        # This run knows better which faults are left: a call may be gone, or have no response to cut.
        retraced = {(each.service, each.dependency) for each in result.traced_arrows if each.traced}
        rows = {key: _drop_left_out_results(row) if key[0] in retraced else row for key, row in rows.items()}
        for row in result.traced_calls:
            key = (row.service, row.dependency), row.entry("")
            by_fault = {each.fault: each for each in (*rows.get(key, row).results, *row.results)}
            rows[key] = replace(
                row, results=tuple(by_fault[name] for name in CALL_FAULTS if name in by_fault)
            )
    return [replace(row, id=i) for i, row in enumerate(rows.values())]


def _drop_left_out_results(row: traced_calls.TracedCall) -> traced_calls.TracedCall:
    return replace(row, results=tuple(each for each in row.results if each.result != traced_calls.LEFT_OUT))
