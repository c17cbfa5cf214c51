"""Test clients of Kafka, which append to the workload's partition with aiokafka's producer."""

import asyncio
import logging
from typing import Any

from engine.clients import Dataset, Failed, Session, Unknown, first_line
from engine.clients.application.broker import (
    BrokerLibrary,
    Timeout,
    close_in_background,
    close_soon,
    numeric_options,
)
from engine.clients.application.route import Route, name_at
from engine.formats.json_object import Json
from engine.records.calls import Answer, Call
from engine.stores.kafka.client import _Dataset
from engine.target import Target, join_address


class Aiokafka(BrokerLibrary):
    name = "aiokafka"
    for_kept = Timeout(
        "request_timeout_ms",
        5000,
        "Set {} for your producers. They look for a new leader only after a request to the silent one has timed out.",
    )
    for_new = Timeout(
        "request_timeout_ms", 5000, "Set {} for your producers, so that they try the next broker after 5 s."
    )

    def advice_for_url(self) -> str:
        return "List several brokers as bootstrap servers. A client learns of the others only after it has connected."

    def session(self, dataset: Dataset, route: Route, number: int) -> Session:
        assert isinstance(dataset, _Dataset)
        return _Producer(dataset, route, self.service)


class _Producer(Session):
    """The producer repeats requests. So once it has taken a record, no error proves that the record is not stored."""

    def __init__(self, dataset: _Dataset, route: Route, service: Target) -> None:
        self.dataset = dataset
        self.service = service
        self.options = _options(dataset, route)
        self.producer: Any = None

    async def call(self, call: Call) -> Answer:
        from aiokafka.errors import KafkaError

        try:
            self.producer = self.producer or await self._start()
            delivery = await self.producer.send(self.dataset.topic, str(call.value).encode(), partition=0)
        except (KafkaError, OSError) as error:
            raise Failed(first_line(error)) from None
        except asyncio.CancelledError:
            raise Failed("no answer in time, and nothing was sent") from None
        self._note_leader()
        try:
            await delivery
        except KafkaError as error:
            raise Unknown(first_line(error)) from None
        self._note_leader()  # a repeated request may have gone to another leader
        return Answer(call.value)

    async def _start(self) -> Any:
        from aiokafka import AIOKafkaProducer

        logging.getLogger("aiokafka").setLevel(logging.CRITICAL)  # it logs each attempt that fails
        producer = AIOKafkaProducer(**self.options)
        advertised = producer.client.cluster.broker_metadata
        producer.client.cluster.broker_metadata = lambda number: self._with_node_address(advertised(number))
        try:
            await producer.start()
        except BaseException:
            close_in_background(_stop(producer))
            raise
        return producer

    def _with_node_address(self, broker: Any) -> Any:
        """Returns the broker with its node's address, since it may advertise one that works only in its network."""
        if broker is None or not (known := self.dataset.address_of(broker.nodeId)):
            return broker
        return broker._replace(host=known[0], port=known[1])

    def _note_leader(self) -> None:
        from aiokafka import TopicPartition

        cluster = self.producer.client.cluster
        leader = cluster.broker_metadata(cluster.leader_for_partition(TopicPartition(self.dataset.topic, 0)))
        self.asked = name_at(self.service, join_address(leader.host, leader.port)) if leader else ""

    async def close(self) -> None:
        producer, self.producer = self.producer, None
        if producer:
            await close_soon(_stop(producer))


def _options(dataset: _Dataset, route: Route) -> Json:
    connection = route.connection
    options: Json = {
        "bootstrap_servers": list(route.addresses),
        "acks": 1 if dataset.client.acks == "1" else "all",
        "security_protocol": "SSL" if connection.tls else "PLAINTEXT",
        "ssl_context": connection.context(),
    }
    user, password = connection.login()
    if user:
        options |= {
            "security_protocol": f"SASL_{options['security_protocol']}",
            "sasl_mechanism": dataset.sasl_mechanism,
            "sasl_plain_username": user,
            "sasl_plain_password": password,
        }
    return options | numeric_options(route, "kafka")


async def _stop(producer: Any) -> None:
    """Discards unsent records first. `stop` would go on sending them, and could create a deleted topic again."""
    from aiokafka.errors import ProducerClosed

    sender = producer._sender.sender_task
    while sender and sender.cancel():  # after the first cancellation, it waits for its open request
        await asyncio.sleep(0)
    producer._message_accumulator.fail_all(ProducerClosed())
    await producer.stop()
