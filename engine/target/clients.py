"""Clients of a node, by its service's connection: one place for TLS and logins, whoever asks."""

from collections.abc import Iterable

from engine.errors import Refused
from engine.target import Node
from engine.wire import reach
from engine.wire.http import Http


def refuse_forbidden(nodes: Iterable[Node]) -> None:
    """Raises Refused if a node's address is forbidden. Third-party clients don't ask `reach` themselves."""
    for node in (node for node in nodes if not node.portless):
        try:
            reach.permit(node.host, node.port)
        except reach.Forbidden as error:
            raise Refused(f"{node.name} can't be reached: {error.strerror}.") from None


def http_pool(node: Node, connections: int = 64, keep: bytes = b"") -> Http:
    """Returns a pool of HTTP connections to the node. To log in, send `node.connection.request_headers()`."""
    connection = node.connection
    return Http(node.host, node.port, connections, keep, connection.context(), connection.server_name)
