"""Two crashes of one service and dependency: when they are one finding, and how each closes."""

import json
from dataclasses import replace

import pytest

from engine.assessment.commands import verification
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from tests.engine.assessment.findings.test_causes import logged, traceback
from tests.support.records.assessed import BOTH, Taken, shop_plan, tried

PLAN = shop_plan()
DOWN, KEY = "api -> payments#down", "crash:api:payments"
THROWN = "/srv/app.js:263\n  throw err;\n  ^\n\nError: {} ECONNRESET\n    at TCP.done (node:internal/stream:217:20)\n"
REJECTION = THROWN.format("write")
EVENT = (
    THROWN.format("read") + "Emitted 'error' event on Client instance at:\n    at emit (node:events:5:2)\n"
)
CHARGE, REFUND = (traceback(7, "OSError: reset", function=name) for name in ("charge", "refund"))


def runs(*logs):
    """Two runs, in which the API exits once for each log."""
    exits = [{"status": 1, "at": 1.0 + 6 * i, "back_at": 2.0 + 6 * i} for i in range(len(logs))]
    rows = [row for i, log in enumerate(logs) for row in logged(log, at=4.0 + 6 * i, last_at=4.0 + 6 * i)]
    for number in "12":
        run = tried(PLAN, DOWN, {DOWN: Taken(12, BOTH, exits=exits)} if logs else {}, number)
        yield replace(run, result=replace(run.result, measurements=run.result.measurements | {"logs": rows}))


def assessed(*logs):
    return build_report(PLAN, list(runs(*logs)))


def stored(*findings):
    return baseline.parse_baseline(json.dumps({"findings": findings}).encode())


@pytest.mark.parametrize(("first", "second"), [(CHARGE, REFUND), (EVENT, REJECTION)])
def test_two_crashes_are_two_findings_and_the_first_closes(first, second):
    weak = assessed(first, second).defects
    assert {finding.evidence[1].text for finding in weak} == {first.strip(), second.strip()}
    (gone,) = assessed(first).defects
    compared = baseline.compare_with_baseline(
        assessed(second), stored(*(finding.to_dict() for finding in weak))
    )
    assert [finding.key for finding in compared.fixed] == [gone.key]
    assert ([finding.new for finding in compared.defects], compared.still_open) == ([False], ())
    assert reading.is_finding_fixed(gone, PLAN, list(runs(second)))


@pytest.mark.parametrize("later", [traceback(19, "KeyError: id", function="charge"), REJECTION, ""])
def test_a_crash_stays_one_open_finding_with_another_line_or_error_or_without_its_frames(later):
    (found,) = assessed(CHARGE, later).defects
    compared = baseline.compare_with_baseline(assessed(later), stored(found.to_dict()))
    assert ([finding.new for finding in compared.defects], compared.fixed) == ([False], ())
    assert not reading.is_finding_fixed(found, PLAN, list(runs(later)))


def test_a_crash_under_the_key_of_an_earlier_release_stays_known_and_closes():
    old = replace(assessed(EVENT).defects[0], key=KEY)
    assert verification.finding_of(KEY, assessed(EVENT)).key != KEY
    compared = baseline.compare_with_baseline(assessed(EVENT), stored(old.to_dict()))
    assert ([finding.new for finding in compared.defects], compared.fixed) == ([False], ())
    assert baseline.compare_with_baseline(assessed(), stored(old.to_dict())).fixed
    assert reading.is_finding_fixed(old, PLAN, list(runs()))
