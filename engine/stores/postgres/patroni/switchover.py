"""The switchover of a Patroni cluster, which Patroni carries out when its REST API is asked to."""

import time
from collections.abc import Sequence
from contextlib import suppress

from engine.errors import EngineError, Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.managers import Switchover
from engine.stores.postgres.blocking import PostgresServers
from engine.stores.postgres.patroni.api import SWITCH_TIMEOUT, Api
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack

RUNNING = ("running", "streaming")
LEADING = ("leader", "promoted")  # Patroni 5 uses the second role until a promotion ends
# Patroni says so after twice its `loop_wait`, and goes on. The status is 503, as for a failure.
STILL_SWITCHING = "status unknown"
POLL_INTERVAL = 0.5  # seconds
REPLICA_NAME = r"SELECT substring(conninfo FROM 'application_name=''?([^ '']+)') FROM pg_stat_wal_receiver"


def capture(api: Api, node: Node, peers: Sequence[Node], to: str, back: bool) -> Captured:
    """Records the leader and the candidate for a switchover. Raises Refused if Patroni would reject it."""
    servers = PostgresServers(node.connection)
    if api.get("/cluster").get("pause"):
        raise Refused("Patroni is paused.", "Run `patronictl resume`.")
    members = api.members()
    if not (leader := _leader(members)):
        raise Refused("Patroni reports no leader.", "Wait until it has elected one.")
    replicas = [name for name, member in members.items() if name != leader and _may_lead(member)]
    synchronous = [name for name in replicas if members[name]["role"] == "sync_standby"]
    if not (fit := synchronous or replicas):
        raise Refused(f"{node.name} has no replica that may become the leader.", "See `patronictl list`.")
    candidate = _member_name(servers, peers, members, to) if to else ""
    if to and candidate not in fit:
        why = f"Patroni can't switch over to {to}: it is not a {'synchronous' if synchronous else 'running'} replica."
        raise Refused(why, f"Choose from: {join(fit)}.")
    if back and synchronous and len(replicas) > len(synchronous):
        why = f"{node.name} might not become the leader again: Patroni switches over only to a synchronous replica."
        raise Refused(why, "Leave out `back`.")
    api.switchover({"candidate": ""})  # checks the login: Patroni then rejects a request without a leader
    return {"patroni": api.url, "leader": leader, "candidate": candidate, "back": back, **servers.captured}


def _member_name(servers: PostgresServers, peers: Sequence[Node], members: dict[str, Json], to: str) -> str:
    """Returns Patroni's member name for the node `to`, or `to` unchanged, which may already be one."""
    peer = next((peer for peer in peers if to in (peer.name, peer.address)), None)
    if peer and (rows := servers.ask(peer.own_address, REPLICA_NAME)) and rows[0][0] in members:
        return str(rows[0][0])
    return to


def _leader(members: dict[str, Json]) -> str:
    return next((name for name, member in members.items() if member["role"] in LEADING), "")


def _may_lead(member: Json) -> bool:
    return member["state"] in RUNNING and not _is_barred(member.get("tags", {}))


def _is_barred(tags: Json) -> bool:
    """Returns whether a member's tags forbid a failover: `nofailover`, or else a priority below 1."""
    if tags.get("nofailover") is not None:
        return bool(tags["nofailover"])
    try:
        return int(tags.get("failover_priority", 1)) <= 0
    except (TypeError, ValueError):
        return False


class PatroniSwitchover(Switchover):
    """Patroni completes a switchover whose caller was killed."""

    @property
    def _api(self) -> Api:
        return Api(self.captured["patroni"], PostgresServers.of(self.captured).connection)

    def hand_over(self) -> str:
        self._switch(self.captured["leader"], self.captured["candidate"])
        return self.successor()

    def _switch(self, leader: str, candidate: str) -> None:
        status, text = self._api.switchover(
            {"leader": leader, **({"candidate": candidate} if candidate else {})}
        )
        if text.endswith(STILL_SWITCHING):
            self._await_successor(leader)
        elif status != 200:
            raise EngineError(f"Patroni did not switch over: `{text}`.", "See its log.")

    def _await_successor(self, former: str) -> None:
        end = time.monotonic() + SWITCH_TIMEOUT
        while self.leader() in ("", former):
            if time.monotonic() > end:
                raise EngineError(
                    "Patroni has begun the switchover, but has no new leader yet.", "See its log."
                )
            time.sleep(POLL_INTERVAL)

    def leader(self) -> str:
        return _leader(self._api.members())

    def successor(self) -> str:
        return "" if (leader := self.leader()) == self.captured["leader"] else leader

    def hand_back(self) -> None:
        members, old = self._api.members(), self.captured["leader"]
        if (leader := _leader(members)) != old and not _why_unsettled(members, old):
            with suppress(EngineError):  # `led` tells, and the rollback tries again
                self._switch(leader, old)

    def led(self) -> ReadBack:
        members, old = self._api.members(), self.captured["leader"]
        if why := _why_unsettled(members, old):
            return ReadBack(False, why, returning=True)
        if (leader := _leader(members)) == old:
            return ReadBack(True, f"{old} is the leader")
        if self.captured["back"]:
            return ReadBack(False, f"{old} is not the leader again yet", returning=True)
        return ReadBack(True, f"{leader} is the leader, and {old} follows it")


def _why_unsettled(members: dict[str, Json], old: str) -> str:
    """Returns why the cluster has no running leader that the `old` one follows, or "" if it has."""
    if not (leader := _leader(members)) or members[leader]["state"] not in RUNNING:
        return "Patroni has no leader yet"
    own = members.get(old, {})
    if own.get("state") not in RUNNING or own.get("timeline") != members[leader].get("timeline"):
        return f"{old} does not follow {leader} yet"
    return ""
