"""A replica of MySQL or MariaDB that receives nothing from its source.

Only its I/O thread is stopped. The SQL thread runs on, which shows that the server is still a replica and not promoted.
"""

import time
from dataclasses import dataclass
from typing import ClassVar

from engine.drivers import Driver
from engine.drivers.shared.processes import wait_until
from engine.drivers.shared.stores import LacksRight
from engine.errors import Refused
from engine.runtime import extras
from engine.stores.mysql.blocking import Servers
from engine.stores.mysql.protocol import ServerError
from engine.stores.mysql.read_only import MysqlStore
from engine.stores.mysql.role import Channel, Member
from engine.target import Node, normalize_address
from engine.target.capabilities import Captured, ReadBack, Server

TIMEOUT = 15.0  # seconds for a thread to stop or start
POLL_INTERVAL = 0.1  # seconds
LATE_ORDER_TIME = 0.5  # seconds in which an order of a killed process may still take effect
IDENTITY = "SELECT @@hostname, @@port, @@server_id, @@version"  # the version tells Cloud SQL
DENIED = (1045, 1227)  # older MariaDB gives the first for a missing privilege


@dataclass(frozen=True)
class Mysql(MysqlStore, Driver):
    """Replication, locks and sessions of MySQL and MariaDB. Included with services of type mysql and mariadb.

    Uses the sign-in of the service's connection, which needs the privileges to see and to control replication.
    """

    chosen: ClassVar[bool] = False
    kinds: ClassVar[tuple[str, ...]] = ("mariadb", "mysql")

    def why_not_offered(self, capability: type) -> str:
        return extras.why_not_installed("mariadb")

    def identify(self, node: Node) -> Server:
        async def ask(member: Member) -> Server:
            ((host, port, number, version),) = await member.server.ask(IDENTITY)
            ((_, uptime),) = await member.server.ask("SHOW GLOBAL STATUS LIKE 'Uptime'")
            place, is_source = f"{host}:{port}", not await member.why_not_source()
            return Server(place, f"{place} {number}", float(uptime), is_source, "-google" in version)

        return Servers(node.connection).ask(node.own_address, ask)

    def capture_following(self, node: Node) -> Captured:
        """Records the replica's running channels. A harmless START shows that the user may roll back."""

        async def list_running_channels(member: Member) -> list[str]:
            channels = await member.channels()
            if channels is None and await member.replicates():
                raise _lacks_privileges(node, member)
            if channels is None:
                raise Refused(f"Can't see whether {node.name} is a replica.", _grant_advice(member))
            if not channels:
                raise Refused(
                    f"{node.name} is not a replica, so it can't be detached.", "Select the followers."
                )
            names = [channel.name for channel in channels if channel.receiver == "Yes" and channel.applies]
            if not names:
                raise Refused(f"{node.name} is not replicating.", "Start its source and its replication.")
            try:
                await member.set_receiver(names[0], runs=True)
            except ServerError as error:
                raise _lacks_privileges(node, member) if error.code in DENIED else error from None
            return names

        servers, me = Servers(node.connection), normalize_address(node.own_address)
        return {"me": me, "channels": servers.ask(me, list_running_channels, TIMEOUT), **servers.captured}

    def detach(self, captured: Captured) -> str:
        _set_receivers(captured, captured["channels"], runs=False)
        return ""

    def attach(self, captured: Captured) -> None:
        """Restarts the stopped replication, unless the replica was promoted meanwhile. Idempotent."""
        if not _stopped_channels(captured):
            time.sleep(LATE_ORDER_TIME)  # a killed injector's STOP may still be on its way
        _set_receivers(captured, _stopped_channels(captured), runs=True)
        wait_until(lambda: not any(map(_is_starting, _channels(captured))), TIMEOUT, POLL_INTERVAL)

    def follows(self, captured: Captured) -> ReadBack:
        """Verifies that the replica receives from its source again, or is no longer a replica."""
        me, channels = captured["me"], _channels(captured)
        if not channels:
            return ReadBack(True, f"{me} is no longer a replica")
        for channel in channels:
            if channel.receiver == "No":
                why = f": {channel.error}" if channel.error else ""
                return ReadBack(False, f"{me} does not replicate from {channel.source}{why}")
        verb = "follows" if channels[0].receiver == "Yes" else "tries to reach"
        return ReadBack(True, f"{me} {verb} {channels[0].source}")


def _channels(captured: Captured) -> list[Channel]:
    """Returns the detached channels that still exist, or none if the server was promoted."""

    async def read_channels(member: Member) -> list[Channel]:
        channels = await member.channels()
        if channels is None:
            raise Refused(
                f"{captured['me']} no longer reports its replication status.", _grant_advice(member)
            )
        own = [channel for channel in channels if channel.name in captured["channels"]]
        return own if await member.is_read_only() else [channel for channel in own if channel.applies]

    return Servers.of(captured).ask(captured["me"], read_channels, TIMEOUT)


def _stopped_channels(captured: Captured) -> list[str]:
    return [channel.name for channel in _channels(captured) if channel.receiver == "No"]


def _is_starting(channel: Channel) -> bool:
    return channel.receiver not in ("Yes", "No") and not channel.error


def _set_receivers(captured: Captured, channels: list[str], *, runs: bool) -> None:
    async def order(member: Member) -> None:
        for channel in channels:
            await member.set_receiver(channel, runs=runs)

    Servers.of(captured).ask(captured["me"], order, TIMEOUT)


def _lacks_privileges(node: Node, member: Member) -> Refused:
    return LacksRight(
        f"Can't detach {node.name}: the database user is not allowed to control replication.",
        _grant_advice(member),
    )


def _grant_advice(member: Member) -> str:
    if member.is_mariadb:
        return "Grant REPLICA MONITOR, BINLOG MONITOR and REPLICATION SLAVE ADMIN."
    return "Grant REPLICATION CLIENT and REPLICATION_SLAVE_ADMIN."
