"""The rules on recorded assessments of small applications with real Redis, PostgreSQL, Celery and gunicorn.

A file has the plan and then each try, as the state directory keeps them, without the parts that no rule reads.
"""

import json
from pathlib import Path

import pytest

from engine.assessment import Plan, Try
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.judge.result import Result


def recording(name):
    file = Path(__file__).with_name("recorded") / f"{name}.jsonl"
    plan, *tries = map(json.loads, file.read_text().splitlines())
    results = (Result.from_dict({"verdict": "held"} | t["result"]) for t in tries)
    return Plan.from_dict(plan), [Try(t["step"], t["run"], r) for t, r in zip(tries, results, strict=True)]


def recorded(name):
    return build_report(*recording(name))


@pytest.mark.parametrize(
    ("name", "defects"),
    [
        ("subscriber-stops", ["no-reconnect:web:redis"]),
        ("subscriber-resumes", ["lost-effect:web:on-error"]),
        ("celery-stops", ["lost-effect:mailer:on-error", "no-reconnect:mailer:redis"]),
        ("gunicorn-kills-worker", ["no-timeout:web:db"]),
    ],
)
def test_the_defects_are_named_and_the_matrix_agrees(name, defects):
    found = recorded(name)
    assert ([defect.key for defect in found.defects], found.complete) == (defects, True)
    assert {found.cell(d.journey, d.service, d.dependency).impact for d in found.defects} == {"failed"}


def test_a_subscriber_that_resumes_is_fixed_although_it_loses_messages_meanwhile():
    found = baseline.compare_with_baseline(recorded("subscriber-resumes"), recorded("subscriber-stops"))
    assert [finding.key for finding in found.fixed] == ["no-reconnect:web:redis"]
    assert "pub/sub" in found.defects[0].fix


def test_the_death_of_a_worker_process_is_shown_as_no_timeout():
    (cell,) = recorded("gunicorn-kills-worker").matrix
    assert (cell.timeout, round(cell.waited)) == (None, 31)
