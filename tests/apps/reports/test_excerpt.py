"""The log line on a report's first screen."""

from dataclasses import replace

import pytest

from apps.reports._evidence import main_excerpt
from tests.engine.assessment.findings.test_causes import logged
from tests.support.records.ordinary_runs import record

CANCELED = "ERROR failed to get shipping quote: rpc error: code = Canceled desc = context canceled"
TIMEOUT = "ERROR redis: i/o timeout"


def shown(log: str, service: str = "shop") -> str | None:
    run = record("cut")  # of the calls from shop to redis
    (fault,) = run.result.faults
    rows = logged(log, service=service, fault=fault.id, at=fault.injected_at + 1)
    entry = main_excerpt(replace(run.result, measurements={"logs": rows}), run)
    return entry and entry.title


def test_the_error_of_the_dependency_is_shown_although_another_came_first() -> None:
    assert shown(f"{CANCELED}\n{TIMEOUT}") == TIMEOUT


@pytest.mark.parametrize(
    "log",
    [CANCELED, "ERROR postgres: i/o timeout", 'ERROR Get "http://ads": timeout', "ERROR no such template"],
)
def test_no_other_error_is_shown(log: str) -> None:
    assert shown(log) is None


def test_a_service_that_is_no_known_caller_must_name_the_dependency() -> None:
    assert (shown("ERROR i/o timeout", "mailer"), shown(TIMEOUT, "mailer")) == (None, TIMEOUT)


def test_a_reader_gets_no_line_that_only_the_whole_record_has() -> None:
    run = record("kill")
    assert main_excerpt(run.result, run)
    assert not main_excerpt(replace(run.result, measurements={}), run)
