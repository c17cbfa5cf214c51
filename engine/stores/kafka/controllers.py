"""Finds the brokers that are controllers too. Only they form Kafka's quorum."""

from collections.abc import Mapping

from engine.inspection import placement
from engine.inspection.configuration import node_settings
from engine.inspection.placement import Quorum
from engine.stores.kafka.names import ROLES, VOTERS
from engine.target import Target


def read_quorum(service: Target) -> Quorum:
    settings = node_settings.read({service.name: service}, placement.TIMEOUT)
    return quorum_from(settings[service.name, ROLES], settings[service.name, VOTERS])


def quorum_from(roles: Mapping[str, str], voters: Mapping[str, str]) -> Quorum:
    """Takes each node's value of the two settings. A dynamic quorum has no list of voters in its settings."""
    controllers = tuple(sorted(node for node, own in roles.items() if "controller" in own))
    listed = (len(ids.split(",")) for ids in voters.values() if ids)
    return Quorum(controllers, max([len(controllers), *listed]))
