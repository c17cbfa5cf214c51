"""Calls that were seen in traffic change what a plan tests, and what it says it does not."""

from dataclasses import replace
from typing import Any

import pytest

from engine.assessment import Options, Plan
from engine.assessment.coverage.planned import left_out_rows
from engine.assessment.paths import in_background
from engine.assessment.plans import planning
from engine.errors import Refused
from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.inspection.dependencies import call_traffic
from engine.inspection.dependencies.call_learning import Dependency
from engine.target import Target
from tests.support.records import evidence

PAY = Dependency("web", "pay.example.test:443", "pay.example.test:443")
SOCKETS = [Dependency(a, b, f"/run/{b}.sock", True, True) for a, b in (("web", "php"), ("php", "db"))]


def service(name: str, kind: str, port: int, *needs: str) -> Target:
    node = {"address": port and f"127.0.0.1:{port}", "driver": {"process": {"pid": 4711}}}
    return Target.from_dict({"name": name, "kind": kind, "nodes": [node], "depends_on": needs})


def planned(*calls: Dependency, **options: Any) -> Plan:
    web = service("web", "http", 8080, "php")
    known = [
        replace(service("php", "worker", 0, "db"), stateless=True),
        service("db", "mariadb", 3306),
        service("ratings", "http", 8081),
    ]
    browse = {"name": "browse", "steps": [{"get": "/"}]}
    with evidence.known():
        return planning.plan(web, known, [browse], rehearse=False, calls=calls, **options)


def test_what_is_called_but_not_listed_is_named_and_gets_no_fault() -> None:
    only = Options(only=("hanging",))
    plan = planned(PAY, Dependency("web", "ratings", "127.0.0.1:8081"), options=only)
    assert plan.steps == planned(options=only).steps
    assert [gap.reason for gap in plan.not_tested[:2]] == [
        "web calls pay.example.test:443, which is not among its dependencies.",
        "web calls ratings at 127.0.0.1:8081, which is not among its dependencies.",
    ]


def test_an_unlisted_call_alone_does_not_make_an_assessment_incomplete() -> None:
    plan = planning.plan(service("web", "http", 8080), [], rehearse=False, calls=[PAY])
    assert not any(row.blocks_pass for row in left_out_rows(plan))
    assert any(row.blocks_pass for row in left_out_rows(replace(plan, unlisted=())))


def test_a_dependency_behind_a_unix_socket_is_paused_and_stopped_and_the_plan_says_so() -> None:
    plan = planned(*SOCKETS)
    for name in ("php", "db"):
        step = plan.step(f"all -> {name}")
        assert step.asked == ("hanging", "down")
        assert step.reach == f"Pauses and stops {name} itself, for all its callers."
        assert step.endings == [("down", "stops", name)]
    faults = [fault for step in plan.steps for fault in step.document["faults"]]
    assert not [
        part for fault in faults for part in fault.values() if isinstance(part, dict) and "to" in part
    ]
    (slow,) = (gap for gap in plan.not_tested if (gap.dependency, gap.question) == ("db", "slow"))
    assert slow.reason == "php calls db over a Unix socket, which network faults don't reach."
    assert not in_background(plan, "php")


def test_guard_rails_keep_a_stop_out_of_the_plan() -> None:
    def allow(document: Json) -> None:
        if any("stop" in fault for fault in document["faults"]):
            raise Refused("stop is not allowed.")

    plan = planned(*SOCKETS, allow=allow)
    assert plan.step("all -> db").asked == ("hanging",)
    assert ("db", "down", "stop is not allowed.") in [
        (g.dependency, g.question, g.reason) for g in plan.not_tested
    ]


@pytest.mark.parametrize(
    ("setup", "expected"),
    [([], [["/", "/cart/{id}"], ["/about"]]), ([{"post": "/login"}], [["/"], ["/about"]])],
)
def test_a_dry_run_sends_only_what_reads(setup: list[Json], expected: list[list[str]]) -> None:
    steps = [
        {"get": "/", "keep": {"id": "id"}},
        {"get": "/cart/{id}"},
        {"post": "/orders"},
        {"get": "/about"},
    ]
    journey = journeys.read({"name": "order", "setup": setup, "steps": steps})
    parts = call_traffic._reading_parts(journey)
    assert [[request.url for request in part.requests] for part in parts] == expected


def test_the_plan_of_a_dependency_does_not_ask_its_caller_to_list_it_again() -> None:
    call = Dependency("web", "ratings", "127.0.0.1:8081", is_listed=True)
    caller = service("web", "http", 8080, "ratings")
    plan = planning.plan(service("ratings", "http", 8081), [caller], rehearse=False, calls=[call])
    assert [gap.reason for gap in plan.not_tested if gap.service == "web"] == []
