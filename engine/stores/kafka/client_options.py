from collections.abc import Sequence

from engine.errors import Refused
from engine.stores.kafka.protocol import broker, cluster
from engine.target import Node


def kafka_cluster(nodes: Sequence[Node]) -> cluster.Cluster:
    """Returns a Kafka client for the nodes of one service. Needs aiokafka. Raises Refused for a bad option."""
    import aiokafka  # noqa: F401 - here, so that the first request does not take its time

    connection = nodes[0].connection
    mechanism = str(connection.options.get("sasl_mechanism", "")).upper()
    if mechanism and mechanism not in broker.MECHANISMS:
        raise Refused(
            f"sasl_mechanism: {mechanism} is not supported.", f"Use one of {', '.join(broker.MECHANISMS)}."
        )
    if connection.token:
        raise Refused(
            "Logging in to Kafka with a token is not supported.",
            "Enter user and password, or a client certificate.",
        )
    settings = broker.Settings(
        connection.context(), *connection.login(), (mechanism,) if mechanism else broker.MECHANISMS
    )
    return cluster.Cluster([(node.host, node.port) for node in nodes], settings)
