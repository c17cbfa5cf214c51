"""Three real brokers, of which the user names one. bench/clusters/kafka.py has the lost records."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from engine import ROOT, inspection
from engine.experiment import Experiment
from engine.inspection import duties
from engine.inspection._places import Places
from engine.lab.cluster import Cluster
from engine.run import runner
from engine.stores.kafka.kind import API_VERSIONS
from engine.stores.kafka.lab import Kafka
from engine.target import Target
from tests.engine.journeys.application import Application
from tests.engine.journeys.effects.test_effects import FOUND, LISTED, read
from tests.engine.lab.test_systems import up
from tests.support.databases import kafka
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.copies import copies, gone, leader_of_data, persisted
from tests.support.runs.sessions import call, prepared
from tests.support.runs.wardens import end_warden

pytestmark = [pytest.mark.systems, pytest.mark.timing, pytest.mark.sweep]
ASKER = f"""
import socket, sys
def answers(port):
    try:
        with socket.create_connection(("127.0.0.1", int(port)), 30) as connection:
            connection.sendall({API_VERSIONS!r})
            return bool(connection.recv(1))
    except OSError:
        return False
for _ in sys.stdin:
    print(sum(map(answers, sys.argv[1:])), flush=True)
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with up(Kafka()) as cluster:
        yield cluster


def service(cluster: Cluster, nodes: int = 3, **options: str) -> Target:
    document = {**cluster.document(), "connection": {"timeout": "30s", "options": options}}
    return replace(whole := Target.from_dict(document), nodes=whole.nodes[:nodes])


@pytest.mark.parametrize("form", ["kafka://{}", "KAFKA_BOOTSTRAP_SERVERS={}"])
def test_one_address_leads_to_all_brokers(cluster: Cluster, form: str) -> None:
    (found,) = inspection.read(form.format(cluster.nodes[1].address))
    assert (found.service.kind, found.answers) == ("kafka", True)
    assert sorted(node.address for node in found.service.nodes) == sorted(n.address for n in cluster.nodes)


def first_partition(topic: Any) -> Any:
    return min(topic["partitions"], key=lambda each: each["partition"])


def test_the_leader_is_that_of_the_workload_or_else_of_the_named_partition(cluster: Cluster) -> None:
    asyncio.run(kafka.create(cluster, "orders", [2, 1, 3], [3, 1, 2], [3, 2, 1]))
    until(lambda: inspection.leader(service(cluster, topic="orders")) == "n2")
    assert inspection.leader(service(cluster, topic="orders", partition="1")) == "n3"
    assert inspection.leader(service(cluster)) == "n3"
    assert duties.resolve_selectors(["leader:orders-0", "leader:orders-1"], service(cluster)) == ["n2", "n3"]
    dataset: Any = asyncio.run(prepared(service(cluster).to_dict()))

    async def leader() -> str:
        async with kafka.admin(cluster) as admin:
            (topic,) = await admin.describe_topics([dataset.topic])
        return f"n{first_partition(topic)['leader']}" if topic["partitions"] else ""

    own = until(lambda: asyncio.run(leader()))
    for partition in "01":
        dataset.follow(service(cluster, topic="orders", partition=partition))
        until(lambda: leader_of_data(dataset) == own)
    assert asyncio.run(persisted(dataset.serving)) == [own]
    asyncio.run(dataset.remove())


async def test_each_replica_is_read_until_the_topic_is_gone(cluster):
    dataset = await prepared(service(cluster).to_dict(), replication_factor=2, acks=1)
    await persisted(lambda: call(dataset, "add", 7))
    found = await copies(dataset, "read")
    async with kafka.admin(cluster) as admin:
        (topic,) = await admin.describe_topics([dataset.topic])
        await admin.delete_topics([dataset.topic])
    assert found == {f"n{number}": [7] for number in first_partition(topic)["replicas"]}
    assert await gone(dataset, "read") == "topic"


async def test_an_effect_reads_the_partitions_of_all_brokers(cluster: Cluster, app: Application) -> None:
    await kafka.create(cluster, "mails", [1], [2], [3])
    for i, mark in enumerate(LISTED):
        await kafka.produce(cluster, "mails", [mark.encode()], i % 3)
    assert await read(app, service(cluster, 1), service="kafka", kafka="mails") == FOUND


def test_the_calls_to_all_brokers_are_one_dependency(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    addresses = [node.address for node in cluster.nodes]
    with kafka.caller(addresses, "kafka") as app:
        assert [call.name for call in kafka.learnt(app, service(cluster, 1)).dependencies] == ["kafka"]
        (found,) = kafka.learnt(replace(app, depends_on=())).found
    assert [node.control for node in found.service.nodes] == ["process"] * 3
    monkeypatch.setattr(Places, "endpoints", lambda *_: [])  # as if the brokers ran on other hosts
    with kafka.caller(addresses[:1], KAFKA_BOOTSTRAP_SERVERS=addresses[0]) as app:
        (found,) = kafka.learnt(app).found
    assert (found.service.kind, len(found.service.nodes)) == ("kafka", 3)


def test_a_fault_on_the_calls_reaches_all_brokers(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    command = [sys.executable, "-m", "engine", "exec", "--", sys.executable, "-c", ASKER]
    pipes: Any = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "cwd": ROOT}
    with subprocess.Popen([*command, *(str(node.port) for node in cluster.nodes)], **pipes) as app:

        def answering() -> int:
            print(file=app.stdin, flush=True)
            return int(app.stdout.readline())

        def emit(events: Any) -> None:
            if any(event.kind == "fault" and event.data["state"] == "active" for event in events):
                counts.append(answering())

        counts = [answering()]
        own = {"name": "app", "nodes": [{"name": "app", "driver": {"process": {"pid": app.pid}}}]}
        document = {
            "name": "reset",
            "target": "app",
            "targets": [own, service(cluster, 1).to_dict()],
            "steady_state": [{"probe": "worker", "every": "500ms", "timeout": "30s"}],
            "baseline": "1s",
            "faults": [{"for": "5s", "reset": {"to": "kafka"}}],
            "recovery": {"timeout": "60s", "stable": "500ms"},
        }
        options: Any = {"directory": tmp_path / "run", "state": tmp_path, "stop": str, "run_id": "reset"}
        try:
            result = runner.run(Experiment.from_dict(document), Target.from_dict(own), emit=emit, **options)
        finally:
            end_warden(tmp_path)
        assert [*counts, answering()] == [3, 0, 3], result.headline
