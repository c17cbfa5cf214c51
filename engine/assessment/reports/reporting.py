"""The report of an assessment, finished or not."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment import rules, wording
from engine.assessment.aftermath import left_behind
from engine.assessment.call_question import continuing
from engine.assessment.cluster import pods, safer_client
from engine.assessment.cluster import table as store_table
from engine.assessment.cluster import words as store_words
from engine.assessment.coverage import building, kind_states, planned
from engine.assessment.coverage.table import Table
from engine.assessment.diagnosis import rule_checks
from engine.assessment.finding_evidence import recorded_evidence
from engine.assessment.lists import results
from engine.assessment.plan_parts import Plan, Try
from engine.assessment.progress.course_record import Record
from engine.assessment.reports import matrix
from engine.assessment.result import Finding, Report
from engine.assessment.signs import observations, reading
from engine.assessment.signs.proof import clean_runs
from engine.judge.calls.call_table import with_call_name
from engine.judge.result_parts import traced_calls
from engine.records.verdict import Verdict


def build_report(plan: Plan, tries: Sequence[Try]) -> Report:
    every = rule_checks.FixedHistory(observations.list_observations(plan, tries))
    findings, unconfirmed = read = reading.derive_findings(every)
    record = Record(plan, tries)
    coverage = building.build_table(plan, record, every, read)
    cells = tuple(matrix.build_cells(plan, every))
    calls = continuing.merged_call_table(record.call_results)
    if store := store_table.build_store_report(plan, record, coverage, findings):
        store = store_table.with_unselected(store, plan)
        findings = [
            safer_client.add_repeats_to_fix(finding, plan, record.runs, store) for finding in findings
        ]
        findings = [pods.add_hook_to_fix(finding, plan) for finding in findings]
    if coverage.is_complete and not plan.is_list and store_words.has_tested_nothing(store):
        coverage = Table(
            [*coverage.rows, planned.obstacle_row(plan, "No failure was tested.")], coverage.checks
        )
    without_tests = Report(
        plan.entry,
        tuple(
            _name_waiting_call(recorded_evidence.add_evidence(finding, every), calls) for finding in findings
        ),
        cells,
        coverage.not_tested,
        arrows=tuple(matrix.classify_arrows(plan, cells)),
        complete=coverage.is_complete,
        unconfirmed=tuple(unconfirmed),
        tested=coverage.tested,
        pace=record.pacing.sentence,
        max_rate=record.pacing.max_rate,
        check_interval=record.pacing.check_interval,
        kinds=kind_states.list_kind_states(read, coverage, plan),
        fail_on=plan.fail_on,
        cleared=coverage.cleared,
        calls=tuple(row.public() for row in calls),
        coverage_table=coverage.rows,
        budget=plan.budget,
        clean_runs=clean_runs.list_clean_runs(every.checks),
        store=store,
        left_behind=left_behind.list_left_behind([one.result for one in tries]),
        is_list=plan.is_list,
    )
    tests = results.add_durations(list(results.list_test_results(plan, without_tests, every, tries)), tries)
    return add_verdict(replace(without_tests, tests=tests))


def _name_waiting_call(finding: Finding, table: Sequence[traced_calls.TracedCall]) -> Finding:
    """Names the request's first call to the dependency in the finding's text, since a hang stops it there."""
    arrow = finding.service, finding.dependency
    own = [row for row in table if (row.service, row.dependency) == arrow and row.journey == finding.journey]
    first = min(own, key=lambda row: row.at, default=None)
    if first and rules.get_rule(finding.kind).fits_deadline(first.deadline):
        return replace(finding, text=with_call_name(finding.text, first))
    return finding


def add_verdict(report: Report) -> Report:
    """Returns the report with its verdict and headline. Findings that a baseline has don't count."""
    report = replace(report, tests=tuple(results.with_verdict(test, report) for test in report.tests))
    verdicts = {test.verdict for test in report.tests} if report.is_list else set()
    misses_rto = any(test.misses_rto for test in report.tests)
    if Verdict.VIOLATED in verdicts or misses_rto or any(map(report.fails_on, report.findings)):
        verdict = Verdict.VIOLATED
    else:
        verdict = Verdict.HELD if report.complete and Verdict.UNKNOWN not in verdicts else Verdict.UNKNOWN
    is_counted = report.is_list or store_words.share_tested(report.store)  # the summary then has this count
    untested = f" · {len(report.not_tested):,} not tested" if report.not_tested and not is_counted else ""
    return replace(report, verdict=verdict, headline=wording.summary(report) + untested)
