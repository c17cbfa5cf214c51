"""Services that send to a broker and consume from it in the background, as those of Spring Boot do."""

from dataclasses import replace

import pytest

from engine.assessment.advice.libraries import advise_on_library
from engine.assessment.plan_parts import Try
from engine.assessment.reports.reporting import build_report
from engine.experiment import Experiment
from tests.support.records.applications import planned, shop
from tests.support.records.assessed import BOTH, SERVICES, Taken, result, shop_plan, step

KILL = step("api", "db", ["consumer-killed"] * 3)
CONTROLLER = ("com.example.Orders", "org.springframework.web.method.support.InvocableHandlerMethod")
LISTENER = ("com.example.Shipping", "org.springframework.kafka.listener.KafkaMessageListenerContainer")
POOL = ("org.postgresql.core.PGStream", "com.zaxxer.hikari.pool.ProxyPreparedStatement")
PRODUCER = "WARN [Producer clientId=orders-1] Got error produce response"
GAVE_UP = "ERROR o.s.kafka.listener.DefaultErrorHandler : Backoff FixedBackOff{maxAttempts=9} exhausted for orders-0@7"


def stack(*classes: str) -> str:
    return "\n".join(f"\tat {name}.run({name.rpartition('.')[2]}.java:1)" for name in classes)


@pytest.mark.parametrize(("kind", "asked"), [("kafka", ["api", "mailer"]), ("rabbitmq", []), ("redis", [])])
def test_the_users_of_kafka_are_killed_while_a_dependency_is_down(kind: str, asked: list[str]) -> None:
    queue = {"kind": kind, "nodes": tuple(replace(node, kind=kind) for node in shop()["queue"].nodes)}
    plan = planned(queue=queue, mailer={"depends_on": ("queue", "db")})
    steps = [each for each in plan.steps if "consumer-killed" in each.asked]
    assert sorted(each.service for each in steps if each.dependency == "db") == asked
    for each in steps:
        slow, down, kill = each.document["faults"]
        assert (slow["latency"]["to"], down["reset"]["to"]) == ("queue", each.dependency)
        assert each.dependency != "queue"
        assert (down["during"], kill["during"], "kill" in kill) == (True, True, True)
    for each in plan.steps:
        read = Experiment.from_dict(Experiment.from_dict(each.document).to_dict())
        assert read.recovery.redelivery == (60 if kind == "kafka" else 0)


@pytest.mark.parametrize(("lost", "kinds"), [(1, ["lost-effect"]), (0, [])])
def test_only_a_job_that_the_kill_has_lost_is_a_defect(lost: int, kinds: list[str]) -> None:
    taken = [Taken(2, lost={"mailed": lost}), Taken(3, BOTH, calls=16), Taken(1, BOTH, until=30)]
    found = build_report(
        replace(shop_plan(), steps=(KILL,)), [Try(KILL.key, run, result(KILL, taken)) for run in "12"]
    )
    assert [(each.kind, each.service) for each in found.findings] == [(kind, "api") for kind in kinds]
    assert all("only when it is done" in each.fix for each in found.findings)
    assert lost or next(each.state for each in found.kinds if each.kind == "lost-effect") == "clear"


@pytest.mark.parametrize(
    ("kind", "waited", "kinds"), [("kafka", 33, ["no-timeout"]), ("kafka", 3, []), ("redis", 33, [])]
)
def test_users_that_wait_while_a_producer_sends_again_have_no_timeout(
    kind: str, waited: float, kinds: list[str]
) -> None:
    asked = step("api", "queue", ["hanging"])
    services = tuple(replace(each, kind=kind) if each.name == "queue" else each for each in SERVICES)
    run = result(asked, [Taken(33, ["order"], timeout=min(30, waited))])
    journeys = tuple(
        replace(each, faults=(replace(each.faults[0], longest=waited),)) if each.name == "order" else each
        for each in run.journeys
    )
    tries = [Try(asked.key, number, replace(run, journeys=journeys)) for number in "12"]
    found = build_report(replace(shop_plan(), steps=(asked,), services=services), tries)
    assert [each.kind for each in found.defects] == kinds


@pytest.mark.parametrize(
    ("finding", "dependency", "texts", "code"),
    [
        ("no-timeout", "postgres", [stack(*POOL, *CONTROLLER)], ["data-source-properties.socketTimeout=3`"]),
        (
            "no-timeout",
            "mysql",
            [stack(*POOL[1:], *CONTROLLER)],
            ["data-source-properties.socketTimeout=3000`"],
        ),
        ("no-timeout", "postgres", [stack(*POOL, "com.example.Main")], ["setConnectionTimeout"]),
        ("no-timeout", "postgres", [stack(POOL[0], *CONTROLLER)], ["to the JDBC URL"]),
        (
            "no-timeout",
            "postgres",
            [stack(*POOL, *LISTENER)],
            ["hikari.connection-timeout", "DefaultErrorHandler"],
        ),
        ("no-timeout", "http", [stack(*LISTENER)], []),
        (
            "no-timeout",
            "kafka",
            [stack(*CONTROLLER), PRODUCER],
            ["spring.kafka.producer.properties.max.block.ms"],
        ),
        ("no-timeout", "kafka", [stack("com.example.Main"), PRODUCER], ["`delivery.timeout.ms"]),
        ("lost-effect", "postgres", [stack(*POOL, *LISTENER), GAVE_UP], ["DefaultErrorHandler"]),
        ("lost-effect", "postgres", [stack(*POOL, *LISTENER)], []),
        (
            "lost-effect",
            "worker",
            ["o.s.k.l.KafkaMessageListenerContainer : partitions assigned"],
            ["ack-mode"],
        ),
    ],
)
def test_the_fix_names_the_properties_of_spring_boot_only_there(
    finding: str, dependency: str, texts: list[str], code: list[str]
) -> None:
    found = advise_on_library(finding, dependency, texts)
    assert bool(found) == bool(code)
    assert all(found and each in found.words for each in code)
    assert not found or ("DefaultErrorHandler" in found.words) == ("DefaultErrorHandler" in code)


def test_a_celery_task_that_raises_is_told_to_retry() -> None:
    raised = "[ERROR/ForkPoolWorker-2] Task tasks.store[4e0afa6e-8009] raised unexpected: OperationalError()"
    found = advise_on_library("lost-effect", "postgres", [raised])
    assert found
    assert (found.library, "autoretry_for" in found.words) == ("Celery", True)
    assert not advise_on_library("lost-effect", "postgres", ["celery@host ready."])
