"""The advice for applications whose connections to a broker, ZooKeeper or Sentinel stay broken."""

from dataclasses import replace

import pytest

from engine import kinds
from engine.clients.application.route import Source
from engine.target import Node, Target
from tests.support.runs.broker_libraries import library_of, with_options

NODES = tuple(Node(f"n{i}", f"198.51.100.{i}:1000") for i in (1, 2, 3))


@pytest.mark.parametrize(
    ("kind", "method", "option", "value"),
    [
        ("rabbitmq", "advice_for_kept", "heartbeat", "5"),
        ("rabbitmq", "advice_for_kept", "connection_timeout", "1000"),
        ("rabbitmq", "advice_for_new", "connection_timeout", "1000"),
        ("nats", "advice_for_kept", "ping_interval", "2"),
        ("nats", "advice_for_new", "connect_timeout", "1"),
        ("zookeeper", "advice_for_kept", "timeout", "4"),
        ("zookeeper", "advice_for_new", "timeout", "4"),
        ("kafka", "advice_for_kept", "request_timeout_ms", "5000"),
        ("kafka", "advice_for_new", "request_timeout_ms", "5000"),
    ],
)
def test_an_option_is_advised_unless_the_url_has_it(kind: str, method: str, option: str, value: str) -> None:
    library = library_of(Target("store", NODES, kind))
    advice, route = getattr(library, method), library.usual_route()
    assert advice(with_options(route, target_session_attrs="any")) == advice(route)
    assert option in kinds.facts_of(kind)._library_options
    for options in ({}, {option: "0"}, {option: "60000"}):
        assert f"`{option}={value}`" in advice(with_options(route, **options))
    assert f"`{option}=" not in advice(with_options(route, **{option: value}))


@pytest.mark.parametrize("kind", ["rabbitmq", "nats", "zookeeper", "kafka"])
def test_one_address_follows_a_failover_only_through_a_balancer(kind: str) -> None:
    library = library_of(Target("store", NODES, kind))
    route = library.usual_route()
    single = replace(route, addresses=route.addresses[:1])
    assert library.why_not_following(route) == ""
    assert library.why_not_following(single).startswith("names a single ")
    assert "the balancer" in library.advice_for_new(replace(single, source=Source.ENTRY))


def test_a_url_with_one_sentinel_is_advised_to_name_all() -> None:
    library = library_of(Target("store", NODES, "redis"))
    usual = library.usual_route()
    route = replace(usual, source=Source.URL, sentinels=usual.connection)
    assert "Name every Sentinel" in library.advice_for_new(replace(route, addresses=route.addresses[:1]))
    assert "Name every Sentinel" not in library.advice_for_new(route)
