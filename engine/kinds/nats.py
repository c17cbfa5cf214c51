from typing import TYPE_CHECKING

from engine.kinds import Failover, Kind, Scheme

if TYPE_CHECKING:
    import asyncio


class Nats(Kind):
    """NATS servers, with or without JetStream. The leader is that of one stream, or else of the metadata."""

    label = "NATS"
    schemes = {"nats": Scheme(4222)}
    options = ("stream", "management_port")

    has_pub_sub = True
    ports = (4222,)
    membership = {"": "engine.probes._membership.nats:read"}
    programs = ("nats-server",)
    images = ("nats",)
    tools = ("nats",)
    greeting = rb"INFO \{"
    admin_page = rb"href=\S*varz\b"
    auxiliary_ports = {"nats": (6222, 7422, 7777, 8222)}

    leader_remedy = (
        "Enable JetStream and `http_port`, and set the connection's option `management_port` to that port"
    )
    has_heartbeats = True
    failover = Failover(20.0, "")  # two elections, each after up to 9 s

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        await reader.readline()
