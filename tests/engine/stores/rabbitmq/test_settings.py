"""What needs no broker: URLs, options, templates and the classes of errors."""

import asyncio
from typing import Any
from unittest import mock

import pytest
from aiormq import exceptions
from pamqp.commands import Basic

from engine.clients import Failed, Unknown
from engine.clients.shared.client_choice import client_for
from engine.errors import BadInput, Refused
from engine.experiment import Experiment
from engine.experiment.templates import templates
from engine.records.calls import Call, DataSpec
from engine.run.child_processes.test_clients.connections import _Reconnecting
from engine.stores.rabbitmq import application as test_clients
from engine.stores.rabbitmq import client
from engine.stores.rabbitmq import protocol as amqp
from engine.stores.rabbitmq.probe import Rabbitmq
from engine.stores.rabbitmq.protocol import Channel, Endpoint, ServerError, _translate_error
from engine.target import Target
from engine.target.connection import from_url
from engine.wire import Lost, NotConnected
from engine.workloads.queue import Queue
from tests.support.harness.deadline import DEADLINE


def brokers(**options: str) -> Target:
    nodes = [{"name": f"n{i}", "address": f"127.0.0.1:567{i}"} for i in (1, 2, 3)]
    document = {"name": "mq", "kind": "rabbitmq", "nodes": nodes, "driver": {"memory": {}}}
    return Target.from_dict({**document, "connection": {"options": options}})


@pytest.mark.parametrize(
    ("url", "address", "given"),
    [
        ("amqp://mq/%2F?heartbeat=10", "mq:5672", {"database": "/", "url_options": {"heartbeat": "10"}}),
        ("amqp://a:p%40@mq:1/b%2Fc", "mq:1", {"user": "a", "password": "p@", "database": "b/c"}),
        ("amqps://mq?cacertfile=/ca&server_name_indication=x", "mq:5671", {"tls": True, "ca": "/ca", "server_name": "x"}),
        ("amqps://mq?verify=verify_none", "mq:5671", {"tls": True, "verify": False}),
        ("amqp://mq?queue=orders", "mq:5672", {"options": {"queue": "orders"}}),
    ],
)  # fmt: skip
def test_a_url_gives_the_connection(url: str, address: str, given: Any) -> None:
    assert from_url(url) == ("rabbitmq", address, given)


@pytest.mark.parametrize(
    ("option", "ports"),
    [("", [15671, 15672, 15673]), ("80", [80, 80, 80]), ("n1=81, n3=83", [81, 15672, 83])],
)
def test_each_node_has_its_management_port(option: str, ports: list[int]) -> None:
    sessions: Any = map(Rabbitmq().session, brokers(management_port=option).nodes)
    assert [session.management.pool.port for session in sessions] == ports


def test_a_management_port_must_be_a_port() -> None:
    with pytest.raises(Refused, match="n1=http is not a port"):
        Rabbitmq().session(brokers(management_port="n1=http").nodes[0])


@pytest.mark.parametrize(
    ("workload", "why"),
    [
        (Queue(client={"durable": False}), "always durable"),
        (Queue(client={"queue_type": "classic", "members": 3}), "only a quorum queue"),
        (Queue(read_from="replicas"), "only the leader"),
    ],
)
def test_a_queue_that_cannot_exist_is_refused(workload: Queue, why: str) -> None:
    with pytest.raises(BadInput, match=why):
        client_for("queue", workload, "rabbitmq")


@pytest.mark.parametrize("name", ["leader-fails", "database-crashes", "minority-lost", "majority-lost"])
def test_templates_look_for_lost_messages(name: str) -> None:
    (template,) = (template for template in templates() if template.name == name)
    stored = Experiment.from_dict(template.fitted(brokers())).on(brokers()).to_dict()
    experiment = Experiment.from_dict(stored)
    assert experiment.workload
    assert (experiment.workload[1].checkers, experiment.expect.lost_writes) == (("at-least-once",), 0)


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (exceptions.ChannelAccessRefused("ACCESS_REFUSED - access to exchange refused"), ServerError),
        (exceptions.ChannelNotFoundEntity("NOT_FOUND - no queue"), ServerError),
        (exceptions.DeliveryError(None, Basic.Nack()), Lost),
        (exceptions.ConnectionClosed(320, "CONNECTION_FORCED - broker forced connection closure"), Lost),
        (exceptions.ConnectionInternalError("INTERNAL_ERROR"), Lost),
        (Exception(), Lost),
    ],
)
def test_only_a_refusal_certainly_had_no_effect(error: Exception, outcome: type) -> None:
    assert type(_translate_error(error)) is outcome


async def test_a_connection_that_ends_in_the_handshake_is_an_error() -> None:
    """As on a port for TLS. The causes of aiormq's error then form a circle."""

    async def alert(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readexactly(8)
        writer.write(bytes.fromhex("1503030002020a"))
        writer.close()

    async with await asyncio.start_server(alert, "127.0.0.1", 0) as server:
        with pytest.raises(NotConnected, match="connection closed"):
            await Channel.open(Endpoint(*server.sockets[0].getsockname()))


async def test_a_host_that_is_gone_is_left_sooner_than_one_that_is_frozen(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A container that has crashed answers no packet. For that case, pika has a shorter timeout."""
    dialed = []

    async def never_connect(host: str, port: int, tls: object) -> None:
        dialed.append(port)
        await asyncio.Event().wait()

    monkeypatch.setattr(amqp, "open_connection", never_connect)
    monkeypatch.setattr(test_clients, "DIAL_TIMEOUT", 0.01)
    monkeypatch.setattr(test_clients, "NEXT_NODE_AFTER", DEADLINE)
    service, library = brokers(), test_clients.Aiormq(brokers())
    dataset = client.Rabbitmq().open(service, DataSpec("queue", "chaosboard/gone"))
    async with asyncio.timeout(DEADLINE / 2), library.session(dataset, library.usual_route(), 0) as session:
        with pytest.raises(Failed):
            await session.call(Call("enqueue", 1))
    assert dialed == [5671, 5672, 5673]


async def test_a_new_connection_may_take_long_but_its_first_write_may_not(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The node freezes right after the client has connected."""

    async def never_confirm(*_: object) -> None:
        await asyncio.Event().wait()

    async def open_slowly(*_: object) -> mock.Mock:
        await asyncio.sleep(0.05)
        return mock.Mock(is_open=True, publish=never_confirm, close=mock.AsyncMock())

    monkeypatch.setattr(Channel, "open", open_slowly)
    monkeypatch.setattr(test_clients, "NEXT_NODE_AFTER", DEADLINE)
    library = test_clients.Aiormq(brokers())
    dataset = client.Rabbitmq().open(brokers(), DataSpec("queue", "chaosboard/frozen"))
    reconnecting = _Reconnecting(lambda: library.session(dataset, library.usual_route(), 0), 0.01)
    async with asyncio.timeout(DEADLINE), reconnecting:
        with pytest.raises(Unknown, match="no answer within"):
            await reconnecting.call(Call("enqueue", 1))
