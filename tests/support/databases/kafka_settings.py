"""Lets Kafka brokers that don't run report their settings."""

from collections.abc import Collection, Mapping

import pytest

from engine.inspection.configuration import node_settings
from engine.stores.kafka.names import RACK, ROLES
from engine.target import Node


def reported_settings(
    monkeypatch: pytest.MonkeyPatch, racks: Mapping[str, str], only_brokers: Collection[str] = ()
) -> None:
    """`racks` are by the names of nodes. All nodes but `only_brokers` are controllers too."""

    async def read(service: str, kind: str, node: Node, found: node_settings.Found) -> None:
        found[service, RACK][node.name] = racks.get(node.name, "")
        found[service, ROLES][node.name] = "broker" if node.name in only_brokers else "broker,controller"

    monkeypatch.setattr(node_settings, "_read_node", read)
