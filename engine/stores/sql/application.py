"""What the libraries of SQL servers share: one connection to a route, which they treat as a pool would."""

from collections.abc import Awaitable, Callable

from engine.clients import Failed
from engine.clients.application.route import Route, name_at, node_at
from engine.stores.sql.connections import Connection, ConnectionLost, Connections, SqlError
from engine.target import Target

Connect = Callable[[], Awaitable[tuple[Connection, str]]]  # also returns the address that it reached
CLOSE_AT_BALANCER = (
    "Let the balancer close its connections to a node that fails its check. "
    "In HAProxy, add `on-marked-down shutdown-sessions` to the servers."
)
CHECK_AT_BALANCER = (
    "Let the balancer check often which node is the leader, and send new connections only to that node."
)


def is_balanced(service: Target, route: Route) -> bool:
    """Tells whether the route leads to balancers or poolers, and to no node directly."""
    return not any(node_at(service, address) in service.nodes for address in route.addresses)


def missing_nodes(service: Target, route: Route) -> list[str]:
    """Returns the names of the nodes that the route does not list."""
    listed = [node_at(service, address) for address in route.addresses]
    return [node.name for node in service.nodes if node not in listed]


class PooledConnection(Connections):
    """Keeps one connection until it is closed or broken, whatever the server answers."""

    def __init__(self, service: Target, connect: Connect) -> None:
        self.service = service
        self.connect = connect
        self._needs_rollback = False

    async def to_primary(self) -> Connection:
        """Returns the kept connection, rolled back after an error, or opens a new one. Raises Failed."""
        if self.current and not self.current.is_open:
            self.close()
        if self.current is None:
            self.asked = ""
            try:
                self.current, address = await self.connect()
            except (SqlError, ConnectionLost) as error:
                raise Failed(str(error)) from None
            self.asked = name_at(self.service, address)
        if self._needs_rollback and self.current.in_transaction:
            await self.current.ask("ROLLBACK")
        self._needs_rollback = False
        return self.current

    def forget(self) -> None:
        self._needs_rollback = True

    def take_idle(self) -> Connections:
        return PooledConnection(self.service, self.connect)

    def close(self) -> None:
        if self.current:
            self.current.drop()
        self.current = None
