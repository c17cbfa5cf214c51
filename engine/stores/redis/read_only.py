import time
from collections.abc import Callable
from contextlib import suppress

from engine.drivers.shared.processes import wait_until
from engine.drivers.shared.stores import RENEW_INTERVAL
from engine.errors import EngineError, Refused, Unreachable
from engine.stores.redis.blocking import LoginRefused, RedisServers
from engine.target import Node
from engine.target.capabilities import Captured

PAUSE = 1.0  # seconds, which the actor renews. CLIENT UNPAUSE would also end the pause of another client
PATIENCE = 0.4  # seconds for which a write must wait to show the pause
# Each waits as a write does, and stores nothing. A restricted user may be allowed only one of them.
PROBES: tuple[tuple[str | int, ...], ...] = (
    ("PUBLISH", "chaosboard", ""),
    ("EVAL", "return 0", 0),
    ("PFCOUNT", "chaosboard:none"),
)


class RedisStore:
    def capture_lock(self, node: Node, table: str, database: str) -> Captured:
        """Checks that the server's writes can be paused, and records how to reach it."""
        if table:
            raise Refused("Redis has no tables to lock.", "Leave `table` empty to pause all writes.")
        servers = RedisServers(node.connection)
        me = servers.address_of(node)
        try:
            servers.ask(me, "CLIENT", "PAUSE", 0, "WRITE")
        except Unreachable:
            raise
        except EngineError as error:
            remedy = "This fault needs Redis 6.2 and the ACL permission +client|pause, which a managed service may withhold."
            raise Refused(f"Can't pause the writes: {error.message}", remedy) from None
        captured = {"me": me, **servers.captured}
        self.is_locked(captured, "")  # refuses a login that could not verify the rollback
        return captured

    def hold_lock(
        self, captured: Captured, mark: str, alive: Callable[[], bool], ready: Callable[[], None]
    ) -> None:
        """Keeps the server's writes paused for as long as `alive` returns true."""
        while alive():
            RedisServers.of(captured).ask(captured["me"], "CLIENT", "PAUSE", int(PAUSE * 1000), "WRITE")
            ready()
            time.sleep(RENEW_INTERVAL)  # each pause is short, so that it ends soon after a kill

    def is_locked(self, captured: Captured, mark: str) -> bool:
        """Returns whether writes are paused, by sending a harmless command that waits as a write does."""
        servers = RedisServers.of(captured)
        for probe in PROBES:
            try:
                servers.ask(captured["me"], *probe, timeout=PATIENCE)
            except Unreachable:
                _require_answer(servers, captured["me"])
                return True
            except LoginRefused:
                raise
            except EngineError:
                continue
            return False
        raise Refused(
            "Can't see whether writes wait: the login is not allowed to run PUBLISH, EVAL or PFCOUNT.",
            "Grant +publish and the channel &chaosboard.",
        )

    def unlock(self, captured: Captured, mark: str) -> None:
        """Waits for the last pause to expire."""
        with suppress(EngineError):  # `is_locked` tells
            wait_until(lambda: not self.is_locked(captured, mark), 2 * PAUSE, 0.01)


def _require_answer(servers: RedisServers, address: str) -> None:
    """Raises Unreachable if the server is down, rather than paused. A refused PING counts as an answer."""
    try:
        servers.ask(address, "PING")
    except Unreachable:
        raise
    except EngineError:
        return
