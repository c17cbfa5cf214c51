"""The figures of a recovery report as flat records, for JSON and CSV. They quote no errors, logs or reasons."""

import math
from dataclasses import asdict

from apps.applications.recovery.content import words
from apps.applications.recovery.content.tables import TAKEN_OFF
from apps.assessments.lists.period import (
    Figures,
    FiguresOfTest,
    FindingInPeriod,
    FormerTest,
    RealIncident,
    RunOfTest,
    StateOfObjective,
)
from apps.hours.periods import Period
from engine.formats.json_object import Json
from engine.formats.text import capitalize, display_word
from engine.records.verdict import Verdict

MEASURED = ("run", "at", "version", "recovery_time", "has_recovered", "needed_rollback", "lost", "lost_for")
JUDGED = ("verdict", "written", "meets_rto", "meets_rpo", "meets_max_lost_writes", "is_counted")
CONDUCT = ("requested_by", "approved_by", "is_scheduled", "is_rolled_back", "load")


def build_records(figures: Figures, period: Period) -> Json:
    tests = [
        _test_record(test, test.latest, test.state, test.word, test.why_outdated) for test in figures.tests
    ]
    tests += [_test_record(test, test.runs[-1], "removed", TAKEN_OFF, "") for test in figures.former_tests]
    return {
        "totals": asdict(figures.totals) | {"tests": figures.tally._asdict()},
        "objectives": [
            _objective_record(each) for each in (figures.rto, figures.rpo, figures.max_lost_writes)
        ],
        "changes_of_objectives": [
            {"at": change.at, **change.after.to_dict(), "before": change.before.to_dict()}
            for change in figures.changes_of_objectives
        ],
        "tests": tests,
        "runs": [_run_record(run) for run in figures.runs],
        "findings": [_finding_record(finding) for finding in figures.findings],
        "incidents": [
            _incident_record(each, is_over=figures.end == period.end) for each in figures.incidents
        ],
        "skipped_runs": [
            {"name": skipped.title, "at": skipped.at, "text": skipped.reason}
            for skipped in figures.not_covered.skipped
        ],
    }


def _read_fields(source: object, *names: str) -> Json:
    """Returns these attributes of `source` by name, each as None if there is no source."""
    return {name: getattr(source, name) if source else None for name in names}


def _objective_record(objective: StateOfObjective) -> Json:
    has_recovered = objective.worst != math.inf
    return {
        "name": objective.key,
        "result": objective.word,
        "worst": objective.worst if has_recovered else None,
        **({"has_recovered": has_recovered} if objective.key == "rto" else {}),
        **_read_fields(objective, "state", "limit", "exceeded_in", "open_in", "met_in"),
    }


def _test_record(
    test: FiguresOfTest | FormerTest, latest: RunOfTest | None, state: str, word: str, why: str
) -> Json:
    return {
        "id": test.id,
        "name": test.title,
        "state": state,
        "result": word,
        "text": why or (words.why_failed(latest) if latest else ""),
        "runs": sum(run.is_counted for run in test.runs),
        "failed": sum(run.verdict == Verdict.VIOLATED for run in test.runs),
        **_read_fields(latest, *MEASURED),
    }


def _run_record(run: RunOfTest) -> Json:
    return {
        "test": run.test,
        "name": run.title,
        "result": display_word(run.verdict),
        "text": words.why_failed(run),
        **_read_fields(run, *MEASURED, *JUDGED, *CONDUCT),
        **run.objectives.to_dict(),
    }


def _finding_record(finding: FindingInPeriod) -> Json:
    return {
        "name": finding.title,
        "result": capitalize(finding.state),
        "at": finding.found_at,
        "run": finding.found_in,
        **_read_fields(finding, "id", "state", "where", "text", "fix", "severity", "is_risk", "times_back"),
        **_read_fields(finding, "verified_at", "verified_in", "accepted_by"),
    }


def _incident_record(incident: RealIncident, *, is_over: bool) -> Json:
    """Returns the incident as a record. An open one has a duration only once the period `is_over`."""
    return {
        "name": incident.service,
        "at": incident.began_at,
        "duration": incident.duration if incident.ended_at or is_over else None,
        **_read_fields(incident, "id", "ended_at", "impact", "rto", "exceeds_rto"),
    }
