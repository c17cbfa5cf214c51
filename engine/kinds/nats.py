from typing import TYPE_CHECKING

from engine.kinds import Failover, Kind, Scheme

if TYPE_CHECKING:
    import asyncio


class Nats(Kind):
    """NATS servers, with or without JetStream."""

    label = "NATS"
    schemes = {"nats": Scheme(4222)}

    ports = (4222,)
    programs = ("nats-server",)
    images = ("nats",)
    tools = ("nats",)
    greeting = rb"INFO \{"
    admin_page = rb"href=\S*varz\b"
    auxiliary_ports = {"nats": (6222, 7422, 7777, 8222)}

    has_heartbeats = True
    failover = Failover(20.0, "")  # two elections, each after up to 9 s

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        await reader.readline()
