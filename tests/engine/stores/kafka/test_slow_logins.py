"""On a busy host, each connection with TLS and SASL takes a second or more."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from engine.inspection.checks import Answer, Health
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports import protocols
from engine.stores.kafka.protocol.broker import Broker, Settings


def test_discovery_waits_for_a_login_over_tls(monkeypatch: pytest.MonkeyPatch) -> None:
    async def answer_late(*arguments: object, views: bool) -> Answer:
        await asyncio.sleep(3 * protocols.TURN)
        return Answer(Health.UP, "", None)

    monkeypatch.setattr(protocols, "SILENT_TURNS", 1)
    monkeypatch.setattr(protocols, "ask", answer_late)
    monkeypatch.setattr(protocols, "_ask_cluster_name", lambda *arguments: asyncio.sleep(0, ""))
    broker = Endpoint("kafka", "127.0.0.1:1", "", kind="kafka", connection={"tls": True})
    ((_, spoken),) = asyncio.run(protocols.recognize([broker]))
    assert spoken.well


def test_a_mechanism_that_the_broker_lacks_is_tried_only_once() -> None:
    tried = []

    class OnlyScram256(Broker):
        @classmethod
        async def _connect_and_negotiate(cls, *arguments: object) -> Any:
            return SimpleNamespace(
                ask=shake_hands,
                log_in=lambda *_: asyncio.sleep(0, ""),
                metadata=lambda _: asyncio.sleep(0),
                close=lambda: None,
            )

    async def shake_hands(request: Any) -> SimpleNamespace:
        tried.append(request._mechanism)
        return SimpleNamespace(
            error_code=0 if tried[-1] == "SCRAM-SHA-256" else 33, enabled_mechanisms=["SCRAM-SHA-256"]
        )

    for _ in range(2):
        asyncio.run(OnlyScram256.open("scram.test", 1, Settings(user="app")))
    assert tried == ["SCRAM-SHA-512", "SCRAM-SHA-256", "SCRAM-SHA-256"]
