"""Commands to Redis and Valkey servers, and to Sentinels."""

from dataclasses import dataclass
from typing import Any

from engine.errors import EngineError, Unreachable
from engine.stores.redis.replies import Role, parse_role
from engine.target import Node, join_address, normalize_address, split_address
from engine.target.connected import Connected
from engine.wire import WANTS_PASSWORD, WRONG_PASSWORD, reason, without_arguments

TIMEOUT = 2.0  # seconds for a server to answer


class LoginRefused(EngineError):
    pass


@dataclass(frozen=True)
class RedisServers(Connected):
    """The servers of a service and their Sentinels, by the service's connection."""

    def client(self, address: str, *, login: bool = True, timeout: float = TIMEOUT) -> Any:
        import redis  # not above: hosts without Redis may not have the client
        from redis.backoff import NoBackoff
        from redis.retry import Retry

        host, port = split_address(address)
        context = self.connection.context()

        class Encrypted(redis.Connection):
            def _connect(self) -> Any:
                assert context is not None
                plain: Any = super()._connect()  # type: ignore[no-untyped-call]
                return context.wrap_socket(plain, server_hostname=host)

        user, password = self.connection.login() if login else ("", "")
        pool = redis.ConnectionPool(
            connection_class=Encrypted if context else redis.Connection,
            host=host,
            port=port,
            username=(password and user) or None,
            password=password or None,
            socket_timeout=timeout,
            socket_connect_timeout=TIMEOUT,
            decode_responses=True,
            retry=Retry(NoBackoff(), 0),
        )
        return redis.Redis.from_pool(pool)

    def ask(self, address: str, *words: str | int, login: bool = True, timeout: float = TIMEOUT) -> Any:
        """Sends a command once and returns the reply. Raises Unreachable, or EngineError with the server's message."""
        import redis

        try:
            with self.client(address, login=login, timeout=timeout) as client:
                return client.execute_command(*words)
        except redis.AuthenticationError as error:
            advice = WRONG_PASSWORD if self.connection.password else WANTS_PASSWORD
            raise LoginRefused(f"{address} can't be queried: {advice}.") from error
        except redis.ResponseError as error:
            raise EngineError(f"{address} says: {without_arguments(error)}.") from None
        except (redis.RedisError, OSError) as error:
            why = reason(error.__cause__ or error)
            raise Unreachable(f"{address} is not responding: {why}.", "Start it and try again.") from None

    def role(self, address: str) -> Role:
        """Returns the server's role. Raises EngineError unless it is a primary or a replica."""
        role = parse_role(self.ask(address, "ROLE"))
        if role.name in ("master", "slave"):
            return role
        raise EngineError(f"{address} is not a Redis or Valkey server.")

    def ask_sentinel(self, address: str, *words: str | int) -> Any:
        """Sends a command to a Sentinel, first without a login, since most of them refuse one."""
        try:
            return self.ask(address, *words, login=False)
        except LoginRefused:
            return self.ask(address, *words)

    def address_of(self, node: Node) -> str:
        """Returns the server's own address, or for a Sentinel, that of the primary which it names."""
        address = normalize_address(node.own_address)
        if not self.connection.sentinel:
            return address
        named = self.ask_sentinel(address, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.connection.sentinel)
        if not named:
            raise EngineError(f"{address} monitors no service called {self.connection.sentinel}.")
        return join_address(*named)

    def is_primary(self, address: str) -> bool:
        return self.role(address).name == "master"

    def is_in_cluster(self, address: str) -> bool:
        return bool(self.ask(address, "INFO", "cluster").get("cluster_enabled"))

    def run_id(self, address: str) -> str:
        return str(self.ask(address, "INFO", "server")["run_id"])

    def version(self, address: str) -> tuple[int, ...]:
        text = str(self.ask(address, "INFO", "server").get("redis_version", "0"))
        return tuple(int(part) for part in text.split(".")[:2] if part.isdecimal())
