"""A meter on the connections of a link, or on those of some openers."""

from collections.abc import Container, Iterable
from dataclasses import dataclass, field

from engine.proxy.links.connection import Connection
from engine.proxy.links.interfaces import AnyConnection
from engine.proxy.loop import Timer
from engine.proxy.metering.meter import Meter
from engine.proxy.metering.taps import Tap


@dataclass
class Measurement:
    openers: Container[str | None] | None = None
    meter: Meter = field(default_factory=Meter)
    lease: Timer | None = None

    def covers(self, opener: str | None) -> bool:
        return self.openers is None or opener in self.openers

    def follow(self, connection: AnyConnection, *, midstream: bool) -> None:
        """Starts measuring the connection's calls, unless that has begun already or its opener is not covered."""
        if not isinstance(connection, Connection) or not self.covers(connection.opener):
            return
        tap = connection.tap or Tap(connection)
        if self.meter not in tap.conversations:
            conversation = tap.conversations[self.meter] = self.meter.opened(
                connection.began, midstream, connection.pid
            )
            conversation.connected(connection.loop.now)

    def end(self, connections: Iterable[AnyConnection]) -> None:
        if self.lease is not None:
            self.lease.cancel()
        self.meter.open.clear()  # leaves no reference cycle
        for connection in connections:
            if isinstance(connection, Connection) and connection.tap is not None:
                connection.tap.leave(self.meter)
