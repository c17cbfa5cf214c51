from collections.abc import Mapping, Sequence

from engine.errors import Refused
from engine.formats.json_object import Json
from engine.kinds import NEEDLESS_FAILOVERS, SETUP, SLOW_FAILOVERS, Failover, Remedy, Safeguard, Setting
from engine.managers import Elector, Manager, Quorum, Switchover
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.sentinel import DOWN_AFTER, SETTINGS, demotion, electors, watchers
from engine.stores.redis.sentinel.switchover import SentinelSwitchover
from engine.target import Node, Target
from engine.target.capabilities import Captured

SENTINEL = "Sentinel"


def sentinel_failover(down_after: int | None = None) -> Failover:
    """Returns the expected failover time: `down_after` milliseconds, and time to elect and promote."""
    return Failover.by((down_after or 30_000) / 1000 + 5, f"Sentinel's {DOWN_AFTER}", down_after)


class Sentinel(Manager):
    """Sentinels watch a Redis or Valkey primary, and promote a replica once most of them agree that it is down.

    chaosboard finds them through the servers that they watch.
    """

    label = SENTINEL
    manages = "redis"
    rank = 0
    coordinator = "Sentinels"

    settings = SETTINGS
    safeguards = (
        Safeguard(
            SLOW_FAILOVERS,
            (Setting(DOWN_AFTER, "3000", unit=0.001),),
            NEEDLESS_FAILOVERS,
            "on each Sentinel",
            syntax="{} {}",
            setups=(SENTINEL,),
            is_proven=True,
        ),
        Safeguard(
            ("host-down",),
            (Setting("quorum", "2", as_good="1"),),
            "fewer Sentinels must agree that the primary is down",
            "on each Sentinel",
            syntax="{} {}",
            note="It is the last argument of `sentinel monitor`. With five Sentinels, 3 works too.",
            if_set="Run at least three Sentinels, each on another host. "
            "Whatever the quorum is, a failover needs the votes of most Sentinels.",
            setups=(SENTINEL,),
            is_proven=True,
        ),
        Safeguard(
            ("second-failover",),
            (Setting("failover-timeout", "10000", unit=0.001),),
            "a promotion that takes longer is canceled, and replicas may all sync at once",
            "on each Sentinel",
            syntax="{} {}",
            note="It helps only after an attempt that failed, for which a Sentinel logs `Next failover delay`. "
            "Otherwise check that a replica had rejoined, and had finished its sync.",
            setups=(SENTINEL,),
        ),
    )
    advice = {
        "switchover": Remedy(
            "Pause the primary's writes with `CLIENT PAUSE 30000 WRITE` before `SENTINEL FAILOVER`, "
            "or add `COORDINATED` to that command on Valkey 9. That pause also holds the Sentinels' messages, "
            "so clients without a short timeout wait for all of it. Sentinel does not stop the primary's writes, "
            "and `WAIT` can count a replica that is not promoted. Test your own procedure with a failover command."
        )
    }

    demoter = demotion.Sentinels
    demotes_within = demotion.DEMOTES_WITHIN
    demotion_fix = (
        "Check that the Sentinels reach the node after a restart, can log in, and may run `REPLICAOF` there. "
        "`SENTINEL REPLICAS` shows the address that they use."
    )
    when_detached = "Sentinels watch it: after some seconds they make it a replica again"

    async def read_settings(self, node: Node, pids: Sequence[int] = ()) -> Json:
        from engine.stores.redis.sentinel import settings  # not above: bare remote hosts lack its libraries

        found = await settings.read(node)
        return {} if found is None else {SETUP: SENTINEL} | found

    def failover(self, settings: Json, *, survives: bool = False) -> Failover:
        return sentinel_failover(int(settings[DOWN_AFTER]) if DOWN_AFTER in settings else None)

    def is_coordinator(self, service: Target) -> bool:
        return bool(service.connection.sentinel)

    def quorum(self, members: int, settings: Mapping[str, str]) -> Quorum:
        majority, quorum = super().quorum(members, settings), int(settings.get("quorum", 0))
        return Quorum(quorum, "quorum") if quorum > majority.members else majority

    def electors(self, node: Node) -> list[Elector]:
        return electors.read(node)

    def capture(
        self,
        node: Node,
        peers: Sequence[Node] = (),
        pids: Sequence[int] = (),
        to: str = "",
        back: bool = False,
    ) -> Captured:
        servers = RedisServers(node.connection)
        watching = watchers.find_sentinels(servers, servers.address_of(node))
        if watching and (to or back):
            raise Refused(
                f"Sentinels of {node.name} choose the next primary themselves, so you can't choose it.",
                "Leave out `to` and `back`.",
            )
        return watching

    def switchover(self, captured: Captured) -> Switchover | None:
        return SentinelSwitchover(captured) if captured.get("sentinels") else None
