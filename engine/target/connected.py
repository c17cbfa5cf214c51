"""The servers of a service, reached by the service's connection, which undo records keep."""

from dataclasses import dataclass
from typing import Self

from engine.parameters import build, dump
from engine.target.capabilities import Captured
from engine.target.connection import Connection


@dataclass(frozen=True)
class Connected:
    connection: Connection

    @classmethod
    def of(cls, captured: Captured) -> Self:
        """Rebuilds the instance from the connection that `captured` put into an undo record."""
        return cls(build(Connection, captured.get("connection")))

    @property
    def captured(self) -> Captured:
        """The part of an undo record that holds the connection, with sealed secrets. It is empty for the default one."""
        connection = dump(self.connection)
        return {"connection": connection} if connection else {}
