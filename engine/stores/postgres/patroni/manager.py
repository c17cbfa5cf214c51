import asyncio
from collections.abc import Collection, Sequence

from engine import kinds
from engine.formats.json_object import Json
from engine.kinds import NEEDLESS_FAILOVERS, WAITS_FOR_REPLICA, Failover, Remedy, Safeguard, Setting
from engine.managers import Identity, Listing, Manager, Switchover
from engine.stores.postgres.patroni import api, members, processes, switchover
from engine.stores.postgres.patroni.starter import PATRONI, PatroniStarter
from engine.target import Node, Target
from engine.target.capabilities import Captured
from engine.target.connection import Connection

# Patroni gives these settings as arguments to the servers that it starts.
UNDER_PATRONI = """(
    SELECT count(*) = 4 FROM pg_settings WHERE source = 'command line'
    AND name IN ('cluster_name', 'max_locks_per_transaction', 'track_commit_timestamp', 'wal_log_hints')
)"""
_IN_PATRONI = "in `patronictl edit-config`"
# Patroni requires that loop_wait + 2 * retry_timeout is at most ttl, which is at least 20.
_SHORT_LOCK = (
    Setting("ttl", "20", unit=1),
    Setting("loop_wait", "2", unit=1),
    Setting("retry_timeout", "5", unit=1),
)
_OTHER_STANDBY = Remedy(
    "If a synchronous standby was cut off, check `synchronous_mode: quorum` (Patroni 4.0 or later), "
    "or a shorter `wal_sender_timeout`. Commits wait for that standby until Patroni chooses another."
)


def patroni_settings(configured: Json) -> Json:
    """Adds Patroni's defaults to its dynamic configuration."""
    defaults = {
        "ttl": 30,
        "loop_wait": 10,
        "retry_timeout": 10,
        "primary_start_timeout": configured.get("master_start_timeout", 300),
        "synchronous_mode": False,
        "synchronous_mode_strict": False,
        "maximum_lag_on_failover": 1048576,
        "failsafe_mode": False,
    }
    return {name: configured.get(name, default) for name, default in defaults.items()}


def patroni_failover(settings: Json, *, survives: bool = False) -> Failover:
    """Returns the expected failover time: `ttl`, or the start timeout if Patroni `survives` its server."""
    values, name = patroni_settings(settings), "primary_start_timeout" if survives else "ttl"
    wait, loop_wait = float(values[name]), float(values["loop_wait"])
    named = f"{name} ({wait:g}) and loop_wait ({loop_wait:g})" if settings else f"{name} and loop_wait"
    return Failover(wait + 2 * loop_wait + 5, f"Patroni's {named}")


class Patroni(Manager):
    """Patroni runs beside each PostgreSQL server, and keeps the leader's lock in etcd, Consul, ZooKeeper or Kubernetes.

    chaosboard reads its settings, and asks for a switchover, through its REST API.
    """

    label = PATRONI
    manages = "postgres"
    rank = 0
    condition = UNDER_PATRONI
    coordinator = "coordinator of Patroni"
    starter = PatroniStarter

    admin_page = rb'"patroni": *\{'
    auxiliary_ports = {manages: (8008,), "patroni": (8008,), "spilo": (8008, 8080)}
    settings = tuple(patroni_settings({}))
    safeguards = (
        Safeguard(
            ("failover",),
            (
                Setting("synchronous_mode", "true", as_good="on|yes|1|quorum"),
                Setting("synchronous_mode_strict", "true", as_good="on|yes|1"),
            ),
            WAITS_FOR_REPLICA,
            _IN_PATRONI,
            syntax="{}: {}",
            setups=(PATRONI,),
            is_proven=True,
        ),
        Safeguard(
            ("slow-failover",),
            (Setting("primary_start_timeout", "0", unit=1), *_SHORT_LOCK),
            "each crash causes a failover, which loses the commits that no replica has",
            _IN_PATRONI,
            syntax="{}: {}",
            setups=(PATRONI,),
        ),
        Safeguard(
            ("slow-detection",),
            _SHORT_LOCK,
            NEEDLESS_FAILOVERS,
            _IN_PATRONI,
            syntax="{}: {}",
            setups=(PATRONI,),
        ),
        Safeguard(
            ("coordinator-down",),
            (Setting("failsafe_mode", "true", as_good="on|yes|1"),),
            "the leader stays only while it reaches the REST API of every member",
            _IN_PATRONI,
            syntax="{}: {}",
            note="This setting needs Patroni 3.0 or later.",
            if_set="Check that the leader reaches the REST API of every member. "
            "`failsafe_mode` is on, but one silent member makes the leader step down.",
            setups=(PATRONI,),
            is_proven=True,
        ),
    )
    advice = {
        "host-down": Remedy(
            "Run at least three members of Patroni's etcd or ZooKeeper, each on another host. "
            "Patroni promotes no replica unless most of them answer."
        ),
        "disk-stall": Remedy(
            "Add a check that writes to the data disk, and stops the host if that hangs. "
            "Patroni has no setting for this, and keeps the leader's lock while it can run."
        ),
        "follower-partition": _OTHER_STANDBY,
        "link-broken": _OTHER_STANDBY,
        "no-recovery": Remedy(
            "Check that a replica is within `maximum_lag_on_failover`, "
            "and that `use_pg_rewind` lets the former leader follow it."
        ),
    }

    def is_named_by(self, connection: Connection) -> bool:
        return bool(connection.manager)

    def is_coordinator(self, service: Target) -> bool:
        return kinds.facts_of(service.kind)._keeps_leader_locks

    async def members(self, node: Node, hosts: Sequence[str], cluster_name: str) -> Listing | None:
        return await members.list_via_server(node, hosts, cluster_name)

    async def members_at(self, url: str, connection: Connection) -> Listing | None:
        return await members.list_via_api(url, connection)

    async def identity(
        self, url: str, connection: Connection, addresses: Collection[str], port: int
    ) -> Identity | None:
        return await members.identity(url, connection, addresses, port)

    async def read_settings(self, node: Node, pids: Sequence[int] = ()) -> Json:
        found = await asyncio.to_thread(api.find_cluster_api, node, (), pids)
        return patroni_settings(await found.read("/config"))

    def failover(self, settings: Json, *, survives: bool = False) -> Failover:
        return patroni_failover(settings, survives=survives)

    def processes(self, pids: Sequence[int]) -> list[int]:
        return processes.processes_of(pids)

    def coordinators(self, pids: Sequence[int]) -> list[str]:
        return processes.coordinators(pids)

    def capture(
        self,
        node: Node,
        peers: Sequence[Node] = (),
        pids: Sequence[int] = (),
        to: str = "",
        back: bool = False,
    ) -> Captured:
        return switchover.capture(api.find_cluster_api(node, peers, pids), node, peers, to, back)

    def switchover(self, captured: Captured) -> Switchover | None:
        return switchover.PatroniSwitchover(captured) if "patroni" in captured else None
