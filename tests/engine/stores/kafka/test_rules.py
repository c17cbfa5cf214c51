"""What needs no real broker: the outcome of each answer, errors, settings, and the summary of a lag."""

import asyncio
import os
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from aiokafka.protocol.admin import ApiVersionResponse_v0
from aiokafka.protocol.metadata import MetadataResponse_v4
from aiokafka.protocol.produce import ProduceResponse_v3

from apps.reports._evidence import collect_evidence
from engine import inspection
from engine.clients import Failed, Unknown
from engine.collectors import Entry, NodeRecording
from engine.errors import BadInput
from engine.experiment import journeys
from engine.host.network import ports
from engine.inspection import checks
from engine.inspection.configuration.programs import kind_of
from engine.inspection.dependency_settings import bootstrap
from engine.judge.result import Result
from engine.lab import programs
from engine.lab.fetching import fetch
from engine.lab.programs import Program
from engine.records.calls import Call, DataSpec
from engine.runtime import extras
from engine.stores.kafka.client import Kafka
from engine.stores.kafka.kafka_lag.collector import KafkaLag
from engine.stores.kafka.protocol import records as kafka_records
from engine.stores.kafka.protocol.broker import Partition
from engine.target import Node, Target
from engine.target.connection import read_url

PRODUCE, METADATA, API_VERSIONS = 0, 3, 18
TOPIC = "chaosboard.workload.1800000000.x"


@asynccontextmanager
async def broker(code: int | None, produced: list[bytes], leader_at: int = 0) -> AsyncIterator[Target]:
    """Answers each record with the error `code`, or closes the connection for None. It is broker 1."""

    def answer(key: int, request: bytes) -> Any:
        if key == API_VERSIONS:
            return ApiVersionResponse_v0(0, [(PRODUCE, 3, 3), (METADATA, 4, 4)])
        if key == METADATA:
            brokers = [(1, "127.0.0.1", port, None), (2, "127.0.0.1", leader_at or 1, None)]
            partitions = [(0, 0, 2 if leader_at else 1, [1, 2], [1, 2])]
            return MetadataResponse_v4(0, brokers, "id", 1, [(0, TOPIC, False, partitions)])
        produced.append(request)
        return None if code is None else ProduceResponse_v3([(TOPIC, [(0, code, 0, 0)])], 0)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(EOFError, OSError):
            while request := await reader.readexactly(int.from_bytes(await reader.readexactly(4))):
                if (response := answer(int.from_bytes(request[:2]), request)) is None:
                    break
                body = request[4:8] + response.encode()
                writer.write(struct.pack(">I", len(body)) + body)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        yield Target("kafka", (Node("n1", f"127.0.0.1:{port}"),), "kafka")


async def enqueue(target: Target, acks: str) -> None:
    dataset: Any = Kafka(acks=acks).open(target, DataSpec("queue", "x"))
    dataset.topic = TOPIC
    async with dataset.session(0) as session:
        await session.call(Call("enqueue", 1))


@pytest.mark.parametrize(
    ("code", "acks", "outcome", "words"),
    [
        (19, "all", Failed, "NOT_ENOUGH_REPLICAS"),
        (20, "all", Unknown, "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
        (7, "all", Unknown, "REQUEST_TIMED_OUT"),
        (6, "all", Unknown, "NOT_LEADER"),
        (6, "1", Failed, "NOT_LEADER"),
        (999, "1", Unknown, "error 999"),
        (None, "1", Unknown, "closed before the answer"),
    ],
)
async def test_a_record_is_sent_once_and_fails_only_if_it_was_not_appended(
    code: int | None, acks: str, outcome: type[Exception], words: str
) -> None:
    async with broker(code, produced := []) as target:
        with pytest.raises(outcome, match=words):
            await enqueue(target, acks)
    assert len(produced) == 1


async def test_an_advertised_address_that_is_out_of_reach_is_named() -> None:
    (closed,) = ports.choose(1)
    async with broker(0, produced := [], leader_at=closed) as target:
        with pytest.raises(
            Failed,
            match=rf"broker 2 .* advertised address 127.0.0.1:{closed} \(connection refused\).*advertised.listeners",
        ):
            await enqueue(target, "all")
    assert not produced


async def test_no_record_goes_to_a_topic_of_the_user() -> None:
    with pytest.raises(ValueError, match="not a topic of chaosboard"):
        await kafka_records.append(None, Partition("chaosboard.orders", 0, 1), b"1")


def test_a_missing_extra_is_named_with_its_command(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_FETCH", "off")
    monkeypatch.setattr(extras, "find_spec", lambda name: name != "aiokafka")
    (node,) = checks.unreachable(Target("kafka", (Node("n1", f"127.0.0.1:{ports.choose(1)[0]}"),), "kafka"))
    assert "extra `kafka`" in node.answer
    assert "pip install 'aiokafka[lz4]" in node.answer


@pytest.mark.parametrize(
    "line",
    [
        "KAFKA_BOOTSTRAP_SERVERS=a:9092,b:9093",
        "export KAFKA_BROKERS='a:9092, b:9093'",
        "spring.kafka.bootstrap-servers: a:9092,b:9093",
        "--spring.kafka.consumer.bootstrap-servers=SASL_SSL://a:9092,SASL_SSL://b:9093",
        "-Dbootstrap.servers=a:9092,b:9093,a:9092",
        "Kafka__BootstrapServers=a:9092,b:9093",
    ],
)
def test_a_setting_lists_the_brokers(line: str) -> None:
    assert bootstrap.read(line) == ("kafka", ["a:9092", "b:9093"])


def test_other_settings_are_not_read_and_a_bad_one_is_refused() -> None:
    assert bootstrap.read("KAFKA_BROKER_ID=1") is bootstrap.read("DB_HOST=a:5432") is None
    with pytest.raises(BadInput, match="write host:port"):
        inspection.read("KAFKA_BOOTSTRAP_SERVERS=a")
    with pytest.raises(BadInput) as refusal:
        inspection.read("KAFKA_BOOTSTRAP_SERVERS=app:hunter2@a:9092")
    assert "hunter2" not in str(refusal.value)


def test_a_url_has_brokers_login_and_topic() -> None:
    kind, addresses, connection = read_url("kafka+ssl://app:pw@a,b:9094/orders?sasl_mechanism=PLAIN")
    assert (kind, addresses) == ("kafka", ["a:9093", "b:9094"])
    assert connection == {
        "tls": True,
        "user": "app",
        "password": "pw",
        "options": {"topic": "orders", "sasl_mechanism": "PLAIN"},
    }


def test_servers_are_known_by_image_and_class_and_their_tools_are_not() -> None:
    assert (
        kind_of(["cp-kafka"]) == kind_of(["java", "-cp", "libs/*", "kafka.Kafka", "s.properties"]) == "kafka"
    )
    assert kind_of(["kafka-ui"]) == kind_of(["java", "org.apache.kafka.tools.TopicCommand"]) == ""


def test_an_effect_names_one_topic() -> None:
    journey = {"name": "j", "steps": [{"post": "/{mark}"}], "effects": [{"name": "e", "kafka": "a, b"}]}
    with pytest.raises(BadInput, match="name of one topic"):
        journeys.read(journey)


def test_the_report_has_the_groups_that_fell_behind() -> None:
    lags = {-1: 2, 0.5: 3, 2: 900, 3: 1200, 4: 40, 5: 3, 6: 0}
    entries = [Entry(at, {"lags": {"mailer": lag, "idle": 5}}) for at, lag in lags.items()]
    rows = KafkaLag().summarize(NodeRecording(entries, [{"injected_at": 1.0}]))
    result = Result(measurements={"kafka-lag": [row | {"service": "kafka"} for row in rows]})
    ((entry,),) = (group.open for group in collect_evidence(result).groups)
    assert entry.title == "Group mailer was 1,200 records behind"
    assert entry.about.replace("\xa0", " ").startswith("kafka · at most 3 before the fault · caught up 2")


def test_the_lag_is_collected_only_where_a_run_has_kafka() -> None:
    cluster, app = Target("bus", (Node("n1", "a:1"),), "kafka"), Target("app", (), "http")
    assert not KafkaLag.applies([app], [cluster])
    assert KafkaLag.applies([Target("app", (), "http", depends_on=("bus",))], [cluster])


def test_a_failure_of_maven_is_quoted_and_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (mvn := tmp_path / "mvn").write_text(
        "#!/bin/sh\necho '[ERROR] Could not resolve a:toy:1'\necho '[ERROR] PKIX -> [Help 1]'\nexit 1"
    )
    mvn.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.delenv("CHAOSBOARD_FETCH", raising=False)
    toy = Program("Toy", (), "", maven=("a:toy:1",))
    assert "mvn says `Could not resolve a:toy:1 PKIX`" in fetch([toy], programs.folder(), list)[toy]
    assert not list((programs.folder() / "packages").iterdir())
