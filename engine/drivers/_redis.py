"""Commands to Redis and Valkey servers, and the Sentinels that watch them."""

import time
from collections import Counter
from dataclasses import dataclass
from typing import Any

from engine.drivers._connected import Connected
from engine.errors import EngineError, Unreachable
from engine.target import Node, split_address
from engine.target.capabilities import Captured, ReadBack
from engine.wire import WANTS_PASSWORD, WRONG_PASSWORD, reason, without_arguments

TIMEOUT = 2.0  # seconds for a server to answer
HELLO_CHANNEL = "__sentinel__:hello"  # every two seconds, each Sentinel announces its address here
HELLO_TIMEOUT = 4.5  # seconds within which every Sentinel is heard there
FAILOVER_TIMEOUT = 10.0  # seconds for another server to lead
POLL_INTERVAL = 0.05  # seconds


class LoginRefused(EngineError):
    pass


@dataclass(frozen=True)
class Servers(Connected):
    """The servers of a service and their Sentinels, by the service's connection."""

    def _client(self, address: str, *, login: bool = True, timeout: float = TIMEOUT) -> Any:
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
        """The reply, asked once. Raises Unreachable, or EngineError with the server's own words."""
        import redis

        try:
            with self._client(address, login=login, timeout=timeout) as client:
                return client.execute_command(*words)
        except redis.AuthenticationError as error:
            advice = WRONG_PASSWORD if self.connection.password else WANTS_PASSWORD
            raise LoginRefused(f"{address} can't be queried: {advice}.") from error
        except redis.ResponseError as error:
            raise EngineError(f"{address} says: {without_arguments(error)}.") from None
        except (redis.RedisError, OSError) as error:
            why = reason(error.__cause__ or error)
            raise Unreachable(f"{address} is not responding: {why}.", "Start it and try again.") from None

    def role(self, address: str) -> list[Any]:
        """As ROLE tells it: master or slave first. Raises EngineError where a server tells something else."""
        role = self.ask(address, "ROLE")
        if isinstance(role, list) and len(role) >= 3 and role[0] in ("master", "slave"):
            return role
        raise EngineError(f"{address} is not a Redis or Valkey server.")

    def ask_sentinel(self, address: str, *words: str | int) -> Any:
        """As `ask`. Most Sentinels want no login, also where the servers want one, and refuse it then."""
        try:
            return self.ask(address, *words, login=False)
        except LoginRefused:
            return self.ask(address, *words)

    def address_of(self, node: Node) -> str:
        """Where the server itself listens; of a node that is a Sentinel, the primary that it names."""
        address = node.own_address.replace("localhost:", "127.0.0.1:")
        if not self.connection.sentinel:
            return address
        named = self.ask_sentinel(address, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.connection.sentinel)
        if not named:
            raise EngineError(f"{address} monitors no service called {self.connection.sentinel}.")
        return at(*named)

    def run_id(self, address: str) -> str:
        return str(self.ask(address, "INFO", "server")["run_id"])

    def version(self, address: str) -> tuple[int, ...]:
        text = str(self.ask(address, "INFO", "server").get("redis_version", "0"))
        return tuple(int(part) for part in text.split(".")[:2] if part.isdecimal())

    def count_sentinels(self, address: str) -> int:
        (_, number), *_ = _pairs(self.ask(address, "PUBSUB", "NUMSUB", HELLO_CHANNEL))
        return number

    def watching(self, address: str) -> Captured:
        """The Sentinels that watch the server, and their name for its service; empty where there are none."""
        number = self.count_sentinels(address)
        if not number:
            return {}
        said = self._hellos(address, number)
        if not said:
            raise Unreachable(
                f"Sentinels monitor {address}, but chaosboard could not find their addresses.", "Try again."
            )
        names = Counter(words[4] for words in said)
        places = sorted({at(words[0], words[1]) for words in said})
        return {"sentinels": places, "master": names.most_common(1)[0][0]}

    def _hellos(self, address: str, number: int) -> list[list[str]]:
        """The announcements of `number` Sentinels: host, port, id, epoch, name of the service, its primary, …"""
        import redis

        heard: dict[str, list[str]] = {}
        end = time.monotonic() + HELLO_TIMEOUT
        try:
            with self._client(address) as client, client.pubsub() as line:
                line.subscribe(HELLO_CHANNEL)
                while len(heard) < number and time.monotonic() < end:
                    message = line.get_message(timeout=0.2)
                    words = (
                        str(message["data"]).split(",") if message and message["type"] == "message" else []
                    )
                    if len(words) >= 8:
                        heard[words[2]] = words
        except redis.RedisError as error:
            raise Unreachable(f"{address} is not responding: {error}.", "Start it and try again.") from None
        return list(heard.values())

    def named(self, captured: Captured) -> tuple[str | None, str]:
        """The primary that most of the Sentinels name, or None, and how many name it, in words."""
        votes: Counter[str] = Counter()
        for place in captured["sentinels"]:
            try:
                host, port = self.ask_sentinel(
                    place, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", captured["master"]
                )
                votes[at(host, port)] += 1
            except EngineError:
                continue
        if not votes:
            raise Unreachable("None of the Sentinels answers.", "Check that they are running.")
        place, number = votes.most_common(1)[0]
        said = f"{number} of {len(captured['sentinels'])} Sentinels"
        return (place if 2 * number > len(captured["sentinels"]) else None), said

    def replace_primary(self, captured: Captured) -> str:
        """Waits until most Sentinels name another primary, and returns its address."""
        before, _ = self.named(captured)
        why = EngineError("No Sentinel accepted the failover command.")
        for place in captured["sentinels"]:
            try:
                self.ask_sentinel(place, "SENTINEL", "FAILOVER", captured["master"])
                break
            except EngineError as error:
                if "INPROG" in str(error):
                    break
                why = error
        else:
            raise why
        end = time.monotonic() + FAILOVER_TIMEOUT
        while time.monotonic() < end:
            now, _ = self.named(captured)
            if now not in (None, before):
                return str(now)
            time.sleep(POLL_INTERVAL)
        raise EngineError(f"The Sentinels did not elect a new primary within {FAILOVER_TIMEOUT:.0f} s.")

    def led_by_sentinels(self, captured: Captured) -> ReadBack:
        place, number = self.named(captured)
        if place is None:
            return ReadBack(False, "the Sentinels disagree about the primary")
        if self.role(place)[0] != "master":
            return ReadBack(False, f"{place} is named by {number}, but is not the primary yet")
        old = captured["me"]
        if self._takes_itself_for_primary(old) and self.run_id(old) != self.run_id(place):
            return ReadBack(False, f"{place} is the primary, and {old} still acts as one too")
        return ReadBack(True, f"{place} is the primary, confirmed by {number}")

    def _takes_itself_for_primary(self, address: str) -> bool:
        try:
            return bool(self.role(address)[0] == "master")
        except EngineError:
            return False


def at(host: str, port: str | int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def replicas_in(role: Any) -> list[str]:
    return [at(host, port) for host, port, *_ in role[2]]


def _pairs(flat: Any) -> list[tuple[Any, int]]:
    """A mapping of a reply that the client returns as pairs, or as one flat list."""
    if flat and isinstance(flat[0], list | tuple):
        return [(name, int(number)) for name, number in flat]
    return [(flat[0], int(flat[1]))]
