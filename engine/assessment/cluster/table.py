"""Builds the table of a store's assessment. Its states come from the coverage table."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine import kinds
from engine.assessment import paths
from engine.assessment.cluster import connection, measured, question, safer_client
from engine.assessment.cluster.result import (
    FAILED,
    NOT_TESTED,
    PASSED,
    PLANNED,
    RISK,
    FailureRow,
    StoreReport,
)
from engine.assessment.coverage.table import Table
from engine.assessment.plan_parts import SAFER_CLIENT, Plan, Step, place_lost_in
from engine.assessment.progress.course_record import Record, has_begun
from engine.assessment.progress.question_answers import reasons_unanswered
from engine.assessment.result import CLEAR, CoverageRow, Finding
from engine.formats import text
from engine.judge.clusters.analysis import summarize_healthy_shards
from engine.judge.result import Result


def build_store_report(
    plan: Plan, record: Record, coverage: Table, findings: Sequence[Finding]
) -> StoreReport | None:
    if not plan.store:
        return None
    service = paths.service(plan, plan.entry)
    steps = {step.asked[0]: step for step in plan.steps if step.writes_data}
    rows: list[FailureRow] = []
    titles = {
        name: asked.title(service.nodes, has_leader=plan.store.has_leader)
        for name, asked in question.all_cluster_questions().items()
    }
    for name in (*steps, *(gap.question for gap in plan.not_tested if not plan.journeys)):
        if place := place_lost_in(name):
            titles[name] = place.loss
    for name, title in titles.items():
        own = [row for row in coverage.rows if row.question == name]
        if step := steps.get(name):
            rows += _build_step_rows(plan, record, step, FailureRow(name, title, PLANNED), own, findings)
        elif gap := next((row for row in own if row.listed), None):
            rows.append(FailureRow(name, title, NOT_TESTED, reason=gap.reason))
    label = f"{kinds.facts_of(service.kind).label or service.kind}, {text.count(service.nodes, 'node')}"
    connected = connection.describe_actual_access(plan.store, record.runs)
    return StoreReport(label, plan.store.client, tuple(rows), connection=connected)


def with_unselected(store: StoreReport, plan: Plan) -> StoreReport:
    """Returns the report with `not_selected` set to the full plan's questions that have no row."""
    if not plan.full:
        return store
    possible = {name for step in plan.full.steps for name in step.asked}
    possible |= {gap.question for gap in plan.full.not_tested}
    missing = possible - {row.question for row in store.rows}
    return replace(
        store, not_selected=tuple(name for name in question.all_cluster_questions() if name in missing)
    )


def _build_step_rows(
    plan: Plan,
    record: Record,
    step: Step,
    row: FailureRow,
    coverage: Sequence[CoverageRow],
    findings: Sequence[Finding],
) -> Iterator[FailureRow]:
    """Yields a step's row, and that of its repeat. A run with a finding wins over a later one without."""
    runs = [
        one
        for one in record.tries
        if one.step == step.key and reasons_unanswered(step, one.result).get(row.question) == ""
    ]
    gap = next((each for each in coverage if each.blocks_pass or each.listed), None)
    if not runs:
        is_open = record.open_part(step) is not None
        yield row if is_open else replace(row, state=NOT_TESTED, reason=gap.reason if gap else "")
        return
    shown = max(reversed(runs), key=lambda one: any(one.run in each.runs for each in findings))
    own = [each for each in findings if shown.run in each.runs]
    measured_row = replace(
        _add_measured_figures(row, shown.result), run=shown.run, findings=tuple(f.key for f in own)
    )
    if own:
        yield replace(measured_row, state=RISK if all(each.is_risk for each in own) else FAILED)
    elif any(each.blocks_pass for each in coverage) or not any(each.state == CLEAR for each in coverage):
        yield replace(measured_row, state=NOT_TESTED, reason=gap.reason if gap else "")
    else:
        yield replace(measured_row, state=PASSED)
    if advice := safer_client.advice_for(plan, step, record.runs):
        yield _build_repeat_row(plan, record, step, replace(row, option=safer_client.format_options(advice)))


def _build_repeat_row(plan: Plan, record: Record, step: Step, row: FailureRow) -> FailureRow:
    """Returns the row of a repeat with safer client options. It neither opens nor closes a finding."""
    repeat = plan.step(step.key + SAFER_CLIENT)
    if not (result := safer_client.repeat_result(step, record.runs)):
        return row
    tried = next(one for one in record.tries if one.result is result)
    why = reasons_unanswered(repeat, tried.result).get(
        row.question, tried.result.ending_reason or tried.result.headline
    )
    row = replace(_add_measured_figures(row, tried.result) if has_begun(tried.result) else row, run=tried.run)
    if why or row.lost is None:  # No loss proves nothing here, so only a loss is shown.
        return replace(row, state=NOT_TESTED, reason=why, lost=row.lost or None)
    if row.lost or measured.why_not_recovered(tried.result):
        return replace(row, state=FAILED)
    if tried.result.cluster and any(not each.to for each in tried.result.cluster.takeovers):
        return replace(row, state=NOT_TESTED, reason="No other node took over this time.")
    return replace(row, state=PASSED if row.reads == measured.CORRECT else RISK)


def _add_measured_figures(row: FailureRow, result: Result) -> FailureRow:
    pause, reads, operations = (
        measured.longest_write_pause(result),
        measured.classify_reads(result),
        result.operations,
    )
    if pause:
        row = replace(
            row,
            resumed=pause.resumed,
            in_doubt=pause.in_doubt,
            after_rollback=pause.after_rollback,
            restart_wait=pause.restart_wait,
        )
    elif measured.may_block_only_new(row.question) and (clients := result.application_clients):
        only_new = clients.new and clients.new.pause
        row = replace(row, new_connections_stopped=only_new.duration if only_new else 0.0)
    checked = operations and (operations.acknowledged if operations.checked is None else operations.checked)
    takeovers = result.cluster.takeovers if result.cluster else ()
    shards = result.cluster.shards if result.cluster and result.faults else ()
    return replace(
        row,
        healthy_shards=summarize_healthy_shards(shards),
        writes_stopped=(pause.duration if pause else 0.0) if result.faults else None,
        leaders=measured.successive_leaders(result),
        is_late_leader=any(takeover.is_late for takeover in takeovers),
        acknowledged=checked or 0,
        lost=measured.count_lost_writes(result),
        reads=reads.state,
        stale_for=reads.stale_for,
        back_after=measured.nodes_back_after(result),
        write_latency=operations.write_latency if operations else None,
        two_holders=result.locks.overlap_time if result.locks else None,
        two_leaders=measured.two_leader_seconds(result),
        elections=result.cluster.elections if result.cluster else None,
    )
