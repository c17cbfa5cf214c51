"""Finds the brokers that are controllers too. Only they form Kafka's quorum."""

from engine.inspection.placement import Quorum, Settings
from engine.stores.kafka.names import ROLES, VOTERS


def read_quorum(setting: Settings) -> Quorum:
    """Returns the controller nodes and the quorum's size. A dynamic quorum lists no voters in its settings."""
    controllers = tuple(sorted(node for node, roles in setting(ROLES).items() if "controller" in roles))
    listed = (len(ids.split(",")) for ids in setting(VOTERS).values() if ids)
    return Quorum(controllers, max([len(controllers), *listed]))
