"""One real broker with three listeners: SASL over TLS, a plain one, and one that advertises a name which does not exist."""

import asyncio
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from aiokafka import AIOKafkaProducer
from aiokafka.admin import NewTopic

from engine import inspection, kinds
from engine.clients import Failed
from engine.errors import BadInput, Refused
from engine.experiment import Experiment, destinations
from engine.host.network import ports
from engine.inspection import checks, duties, placement
from engine.inspection.discovery import described
from engine.inspection.ports import protocols
from engine.inspection.sources.processes import PORTS, Processes
from engine.journeys.sending import Failure
from engine.lab.cluster import Cluster
from engine.probes import Reading
from engine.probes.checks import advertised_addresses
from engine.records.samples import Status
from engine.records.verdict import Verdict
from engine.run import runner
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.lab import Kafka
from engine.stores.kafka.probe import Kafka as Probe
from engine.stores.kafka.topics import Topics
from engine.target import Target, split_address
from tests.engine.journeys.application import Application
from tests.engine.journeys.effects.test_effects import FOUND, LISTED, MARKS, read
from tests.engine.lab.test_systems import need
from tests.support.databases import kafka
from tests.support.databases.kafka import eventually
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.patience import bear_stalls
from tests.support.harness.priority import hurried
from tests.support.runs import broker_libraries, operations
from tests.support.runs.leftovers import assert_removed_by_next_run, containers, run, usage
from tests.support.runs.leftovers import records as records_of_runs
from tests.support.runs.sessions import call, prepared
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
HIDDEN = "broker.invalid:9092"


@dataclass(frozen=True)
class WithHiddenListener(Kafka):
    port: int = 0

    def _settings(self, number: int, rows: Any) -> Any:
        settings = super()._settings(number, rows)
        settings["listeners"] += f",HIDDEN://127.0.0.1:{self.port}"
        settings["advertised.listeners"] += f",HIDDEN://{HIDDEN}"
        settings["listener.security.protocol.map"] += ",HIDDEN:PLAINTEXT"
        return settings | {"broker.rack": "rack-7"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    need(Kafka.missing())
    system = WithHiddenListener(nodes=1, secure=True, port=ports.choose(1)[0])
    cluster = Cluster(system, tmp_path_factory.mktemp("kafka"), name="kafka")
    try:
        with hurried():
            cluster.start(300)
        yield cluster
    finally:
        cluster.stop()


def service(cluster: Cluster, address: str = "", **connection: Any) -> Any:
    """At the listener with SASL over TLS, or else at `address`."""
    document: Any = cluster.document()
    document["connection"] = {**({} if address else document["connection"]), "timeout": "60s", **connection}
    document["nodes"][0]["address"] = address or document["nodes"][0]["address"]
    return document


def hidden(cluster: Cluster) -> Any:
    return service(cluster, f"127.0.0.1:{cluster.system.port}")


async def look(document: Any, **parameters: Any) -> Reading:
    session = Probe(**parameters).session(Target.from_dict(document).nodes[0])
    try:
        return await session.look()
    finally:
        await session.close()


@pytest.mark.parametrize("mechanism", ["", "PLAIN", "SCRAM-SHA-256", "scram-sha-512"])
def test_it_logs_in_over_tls_and_refuses_a_wrong_password(cluster: Cluster, mechanism: str) -> None:
    options = {"sasl_mechanism": mechanism}
    assert inspection.check(Target.from_dict(service(cluster, options=options))).leader == "n1"
    (node,) = checks.unreachable(Target.from_dict(service(cluster, options=options, password="wrong")))
    assert (node.field, node.health) == ("password", "failing")


def test_its_rack_is_its_zone_and_it_is_the_only_controller(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(placement, "TIMEOUT", DEADLINE)
    target = Target.from_dict(service(cluster))
    assert [node.zone for node in placement.add_reported_zones(target).nodes] == ["rack-7"]
    assert placement.read_quorum(target, live=True) == (("n1",), 1)


def test_each_wrong_setting_is_named(cluster: Cluster) -> None:
    cases = {
        "wants a SASL login": service(cluster, user="", password=""),
        "not trusted": service(cluster, ca=""),
        "has no SASL": service(cluster, kafka.peers(cluster), user="lab", password="x"),
        "KRaft controller": service(cluster, cluster.nodes[0].doors[1].listen),
        "GSSAPI is not supported": service(cluster, options={"sasl_mechanism": "GSSAPI"}),
    }
    for words, document in cases.items():
        assert words in checks.unreachable(Target.from_dict(document))[0].answer


async def test_the_probe_creates_no_topic(cluster: Cluster) -> None:
    reading = await look(service(cluster, options={"topic": "absent"}))
    assert reading == Reading(False, "topic absent: UNKNOWN_TOPIC_OR_PARTITION")
    assert "absent" not in await kafka.topics(cluster)


async def test_a_broker_whose_advertised_name_is_unknown_here_is_reached_at_its_node(
    cluster: Cluster,
) -> None:
    dataset = await prepared(hidden(cluster), "set", acks=1)
    await eventually(lambda: call(dataset, "add", 7), bool)
    assert await call(dataset, "read", last=True) == [7]
    assert (await look(hidden(cluster))).ok
    await dataset.remove()
    await eventually(lambda: kafka.topics(cluster), lambda names: dataset.topic not in names)


def test_only_topics_with_a_record_are_deleted_and_a_kept_one_after_a_day(
    cluster: Cluster, tmp_path: Path
) -> None:
    def topics() -> set[str]:
        return asyncio.run(kafka.topics(cluster))

    what, of_user = service(cluster), "chaosboard.workload.1026011500.results"
    asyncio.run(kafka.create(cluster, of_user, [1]))
    until(lambda: of_user in topics())
    before = topics()
    run(tmp_path, what, client={"keep": True})
    (kept,) = topics() - before
    run(tmp_path, what)
    until(lambda: topics() == {*before, kept})
    with mock.patch("engine.run.preparation.leftover_data.LIFETIME", 0):
        run(tmp_path, what)
    until(lambda: topics() == before)
    assert records_of_runs(tmp_path) == []


async def test_the_topic_of_a_killed_run_stops_counting(cluster: Cluster) -> None:
    left = f"chaosboard.workload.{int(time.time()) - 600}.killed"
    await kafka.create(cluster, left, [1])
    await kafka.produce(cluster, left, [b"1"])
    with kafka_cluster(Target.from_dict(service(cluster)).nodes) as client:
        await (topics := Topics(client, "")).metadata()
        assert topics.tested == left
        with mock.patch("engine.stores.kafka.topics.IDLE", -1.0):
            await (topics := Topics(client, "")).metadata()
        assert topics.tested == ""
    async with kafka.admin(cluster) as admin:
        await admin.delete_topics([left])
    await eventually(lambda: kafka.topics(cluster), lambda names: left not in names)


async def test_more_replicas_than_brokers_are_refused(cluster: Cluster) -> None:
    with pytest.raises(Failed, match="INVALID_REPLICATION_FACTOR"):
        await prepared(service(cluster), replication_factor=3)
    with pytest.raises(Failed, match="more than the number of brokers"):
        await prepared(service(cluster), min_insync_replicas=2)


async def test_a_topic_is_an_effect_without_a_group_and_without_aborted_records(
    cluster: Cluster, app: Application
) -> None:
    await kafka.create(cluster, "mails", [1], [1])
    for i, codec in enumerate(["gzip", "snappy", "lz4", "zstd"]):
        await kafka.produce(
            cluster, "mails", [f"{LISTED[i]}{' ' * 500}".encode()], i % 2, compression_type=codec
        )
    async with AIOKafkaProducer(bootstrap_servers=kafka.peers(cluster), transactional_id="t") as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("mails", MARKS.mark(9).encode(), partition=0)
        await producer.abort_transaction()
        async with producer.transaction():
            await producer.send_and_wait(
                "mails", b"", headers=[("ref", LISTED[4].encode())], partition=0, timestamp_ms=1
            )
    broker = Target.from_dict(service(cluster))
    async with kafka.admin(cluster) as admin:
        groups = await admin.list_consumer_groups()
        await eventually(lambda: read(app, broker, service="kafka", kafka="mails"), lambda found: 3 in found)
        assert await read(app, broker, service="kafka", kafka="mails") == FOUND
        assert await admin.list_consumer_groups() == groups
    with pytest.raises(Failure, match="topic absent: UNKNOWN_TOPIC"):
        await read(app, broker, service="kafka", kafka="absent")


def test_a_run_loses_nothing_measures_the_lag_and_leaves_no_topic(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.setattr("engine.stores.kafka.kafka_lag.collector.ROUND_TIMEOUT", DEADLINE)
    bear_stalls(monkeypatch.setattr)
    document, directory = service(cluster), tmp_path / "run"

    async def lag_behind() -> set[str]:
        await kafka.create(cluster, "orders", [1], [1])
        await kafka.produce(cluster, "orders", [b"a"] * 5)
        await kafka.produce(cluster, "orders", [b"b"] * 4, 1)
        assert (await look(document, check="lag", group="mailer")).why is Status.UNTESTED
        await kafka.commit(cluster, "mailer", "orders", 2)
        await eventually(lambda: look(document, check="lag", group="mailer", max_lag=7), lambda r: r.ok)
        assert "more than 6 records" in (await look(document, check="lag", group="mailer", max_lag=6)).error
        return await kafka.topics(cluster)

    def emit(events: Any) -> None:
        if any(event.kind == "phase" and event.data["phase"] in ("baseline", "recovery") for event in events):
            operations.wait_for_more(directory, "writes")
            until(lambda: (file := directory / "collected-kafka-lag.jsonl").exists() and file.read_text())

    before = asyncio.run(lag_behind())
    words = ["coordinator:mailer", "leader:orders-1"]
    assert duties.resolve_selectors(words, Target.from_dict(hidden(cluster))) == ["n1", "n1"]
    experiment = {
        "name": "paused",
        "targets": [document],
        "steady_state": [{"probe": "kafka", "every": "500ms", "timeout": "30s"}],
        "workload": {"queue": {"clients": 2, "rate": "20/s", "timeout": "30s"}},
        "baseline": "1s",
        "faults": [{"at": "0s", "for": "1s", "pause": {"nodes": "leader"}}],
        "recovery": {"timeout": "90s", "stable": "1s"},
        "expect": {"lost_writes": 0},
    }
    options: Any = {"directory": directory, "state": tmp_path, "emit": emit, "stop": str, "run_id": "paused"}
    try:
        result = runner.run(Experiment.from_dict(experiment), Target.from_dict(document), **options)
    finally:
        end_warden(tmp_path)
    assert result.verdict is Verdict.HELD, result.headline
    assert result.operations.read_back == result.operations.acknowledged > 0
    assert [(row["group"], row["peak"]) for row in result.measurements["kafka-lag"]] == [("mailer", 7)]
    asyncio.run(eventually(lambda: kafka.topics(cluster), before.__eq__))


def test_discovery_finds_the_process_and_knows_the_protocol(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    own = [cluster.nodes[0].address, *(door.listen for door in cluster.nodes[0].doors)]
    monkeypatch.setenv(PORTS, ",".join(str(split_address(address)[1]) for address in own))
    (found,) = described([e for e in Processes().endpoints() if e.address in own], "test")
    assert (found.service.name, found.service.kind, found.answers) == ("kafka", "kafka", True)
    assert [node.control for node in found.service.nodes] == ["process"]
    (secured,) = inspection.read(f"kafka+ssl://{own[0]}")
    assert (secured.service.kind, secured.missing) == ("kafka", ("user", "password"))
    knock = kinds.facts_of("kafka").knock
    assert re.match(knock.answer, asyncio.run(protocols._first_reply(own[1], knock.message, DEADLINE)))


def test_calls_to_another_listener_are_those_of_the_service(cluster: Cluster) -> None:
    broker = Target.from_dict(service(cluster))
    with kafka.caller([kafka.peers(cluster)], "kafka") as app:
        seen = kafka.learnt(app, broker).dependencies
    assert [(call.name, call.is_listed) for call in seen] == [("kafka", True)]
    document = {
        "name": "x",
        "targets": [app.to_dict(), broker.to_dict()],
        "target": "app",
        "steady_state": [{"probe": "worker"}],
        "faults": [{"for": "1s", "hang": {"to": "kafka"}}],
    }
    (step,) = destinations.bind_services(Experiment.from_dict(document)).faults
    assert set(step.fault_with_addresses().destination.addresses) == {
        broker.nodes[0].address,
        kafka.peers(cluster),
        HIDDEN,
    }
    locked = replace(broker, connection=replace(broker.connection, user=""))
    advertised_addresses._seen.clear()
    with pytest.raises(Refused, match="Can't find all addresses of kafka: it wants a SASL login"):
        replace(step, destination=locked).fault_with_addresses()


def test_the_workload_copies_an_existing_topic(cluster: Cluster, tmp_path: Path) -> None:
    async def create() -> None:
        async with kafka.admin(cluster) as admin:
            settings = {"unclean.leader.election.enable": "true", "flush.messages": "1"}
            await admin.create_topics([NewTopic("copied", 1, 1, topic_configs=settings)])

    asyncio.run(create())
    what = cluster.document()
    until(lambda: "copied" in containers(what)[1])
    assert usage(what).options == {"acks": "all", "replication_factor": 1}
    found = usage(what, "copied")
    assert found.options == {
        "acks": "all",
        "replication_factor": 1,
        "min_insync_replicas": 1,
        "unclean_election": True,
        "flush_messages": 1,
    }
    with pytest.raises(BadInput, match="has no topic absent"):
        usage(what, "absent")
    with pytest.raises(Refused, match="refuses the user or the password"):
        usage({**what, "connection": {**what["connection"], "password": "wrong"}})
    (kept := tmp_path / "kept").mkdir()
    run(kept, what, "queue", client={"keep": True})
    assert not [name for name in containers(what)[1] if name.startswith("chaosboard.workload.")]
    assert_removed_by_next_run(
        tmp_path, what, lambda: asyncio.run(kafka.topics(cluster)), "queue", client=found.options
    )


@pytest.mark.parametrize("listener", [service, hidden])
async def test_the_usual_library_writes_with_truthful_outcomes(cluster: Cluster, listener: Any) -> None:
    """One listener needs SASL over TLS, and the other advertises a name that does not exist."""
    dataset = await prepared(listener(cluster), "queue")
    await broker_libraries.assert_truthful(cluster, dataset, request_timeout_ms="60000")
    await dataset.remove()
