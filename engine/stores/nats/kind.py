from typing import TYPE_CHECKING

from engine.kinds import Failover, Kind, Remedy, Safeguard, Scheme, Setting
from engine.kinds.shared.safeguards import WAITS_FOR_DISK, current_reads

if TYPE_CHECKING:
    import asyncio

_NO_SETTING = Remedy("Let your clients retry during an election. NATS has no setting for its elections.")


class Nats(Kind):
    """NATS servers, with or without JetStream. The leader is that of one stream, or else of the metadata."""

    label = "NATS"
    schemes = {"nats": Scheme(4222)}
    options = ("stream", "management_port", "read_from", "replicas_of")
    _library_options = (
        "connect_timeout",
        "ping_interval",
        "max_outstanding_pings",
        "reconnect_time_wait",
        "max_reconnect_attempts",
    )

    has_pub_sub = True
    ports = (4222,)
    membership = {"": "engine.stores.nats.members:read"}
    programs = ("nats-server",)
    images = ("nats",)
    tools = ("nats",)
    greeting = rb"INFO \{"
    admin_page = rb"href=\S*varz\b"
    auxiliary_ports = {"nats": (6222, 7422, 7777, 8222)}

    # `STORE` in capitals is more likely a variable, which may name any directory.
    data_settings = ("sd|store_?dir|(?-i:[Ss]tore)",)
    data_folder = "jetstream"
    leader_remedy = (
        "Enable JetStream and `http_port`, and set the connection's option `management_port` to that port"
    )
    has_heartbeats = True
    failover = Failover(20.0, "")  # two elections, each after up to 9 s
    needs_majority = True

    settings = ("sync_interval",)
    safeguards = (
        Safeguard(
            ("power-failure",),
            (Setting("sync_interval", "always"),),
            WAITS_FOR_DISK,
            "in the `jetstream` block of each server",
            syntax="{}: {}",
            note="This setting needs NATS 2.10 or later.",
            is_proven=True,
        ),
        Safeguard(
            ("failover",),
            (Setting("num_replicas", "3", as_good="4|5", option="client.replicas_of"),),
            "each write waits for a majority",
            "for each stream",
            syntax="{}: {}",
        ),
        current_reads("allow_direct: false", "the stream's leader answers all reads", "for each stream"),
    )
    advice = {
        "crash": Remedy(
            "Check that each stream has file storage, and what the servers logged when they restored it."
        ),
        "slow-failover": Remedy(
            "Allow more time for a failover. The election timeout of NATS has no setting."
        ),
        "follower-partition": _NO_SETTING,
        "link-broken": _NO_SETTING,
        "leader-slow": _NO_SETTING,
    }

    async def start_tls(self, reader: "asyncio.StreamReader", writer: "asyncio.StreamWriter") -> None:
        await reader.readline()
