"""The management port of a node, beside its port for clients."""

from base64 import b64encode
from dataclasses import dataclass

from engine.errors import Refused
from engine.target import Node, split_address
from engine.wire import NO_TLS, NotConnected
from engine.wire.http import Http as Pool
from engine.wire.http import Response

NATS_DISTANCE = 8222 - 4222  # from the default port of clients to that for monitoring
RABBITMQ_DISTANCE = 15672 - 5672  # from the default port of clients to that of the management API


@dataclass
class Management:
    """Requests to the HTTP server for operators, which carry `headers`.

    Where the service speaks TLS, this server may not; it is asked in the clear only if there is no login to tell.
    """

    pool: Pool
    headers: dict[str, str]

    async def get(self, path: str) -> Response:
        try:
            return await self.pool.request("GET", path, headers=self.headers)
        except NotConnected as error:
            if str(error) != NO_TLS or self.headers:
                raise
        self.pool = Pool(self.pool.host, self.pool.port, self.pool.connections)
        return await self.pool.request("GET", path)


def management_client(
    node: Node, port: int | None, distance: int, *, tls: bool = True, headers: dict[str, str] | None = None
) -> Management:
    """Returns a client for `port`, else the option `management_port`, else the node's own port plus `distance`.

    It bypasses a link proxy. Raises Refused for a bad option.
    """
    port = port or _configured_port(node)
    host, own_port = split_address(node.own_address)
    connection = node.connection
    context = connection.context() if tls else None
    pool = Pool(host, port or own_port + distance, 4, tls=context, server_name=connection.server_name)
    return Management(pool, headers or {})


def _configured_port(node: Node) -> int | None:
    """Reads the option `management_port`, which is one port, or one for each node: `n1=8081 n2=8082`."""
    given, ports = str(node.connection.options.get("management_port", "")), {}
    for word in given.replace(",", " ").split():
        name, _, port = word.rpartition("=")
        if not (port.isdecimal() and 0 < int(port) < 65536):
            raise Refused(f"management_port: {word} is not a port.", "Write 15672, or n1=8081 n2=8082.")
        ports[name] = int(port)
    return ports.get(node.name, ports.get(""))


def rabbitmq_api(node: Node, user: str, password: str, port: int | None, tls: bool) -> Management:
    """Returns a client for RabbitMQ's management API. The arguments override the connection. Raises Refused."""
    token = b64encode(f"{user or 'guest'}:{password or 'guest'}".encode()).decode()
    tls = tls and str(node.connection.options.get("management_tls")).lower() not in ("no", "false")
    headers = {"Authorization": f"Basic {token}"}
    return management_client(node, port, RABBITMQ_DISTANCE, tls=tls, headers=headers)
