"""Waits for Sentinels to demote a Redis primary that has returned, and demotes it if they don't."""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from engine.errors import EngineError
from engine.managers import Demoter, Demotion
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.sentinel import watchers
from engine.target import join_address, normalize_address, split_address
from engine.target.capabilities import Captured

POLL_INTERVAL = 0.25  # seconds
DEMOTES_WITHIN = 30.0  # seconds; a Sentinel reads INFO every 10, and must have seen the wrong role for 8
RECONNECT_TIMEOUT = 12.0  # seconds for a Sentinel to recognize a restarted server; it reads INFO every ten
# A Sentinel gives up a primary that reports to be a replica after down-after-milliseconds and 20 s more.
FAILOVER_MARGIN = 45.0  # seconds, with the INFO that shows the role, and the election
MAX_WAIT = 120.0  # seconds

Fields = dict[str, Any]  # of a server's INFO, or of SENTINEL MASTER


class Sentinels(Demoter):
    def watches(self, address: str) -> bool:
        is_sentinel = bool(self.connection.sentinel)
        return not is_sentinel and watchers.count_sentinels(RedisServers(self.connection), address) > 0

    def settle(self, own: str, names: Mapping[str, Sequence[str]]) -> Demotion:
        """Waits until the Sentinels demote the returned primary at `own`, and demotes it if they don't."""
        servers, watching, outcome = RedisServers(self.connection), Captured(), Demotion()
        began = sane_since = time.monotonic()
        while True:
            watching = watching or _find_sentinels(servers, list(names))
            named, is_tilted = _ask_sentinels(servers, watching)
            infos, waited = _ask_servers(servers, list(names)), time.monotonic() - began
            primaries = [address for address, info in infos.items() if info["role"] == "master"]
            chosen = _find_named_server(named, infos, names)
            may_fail_over = bool(named) and waited < _failover_timeout(named)
            if chosen and chosen not in primaries and may_fail_over:
                sane_since, outcome = (
                    time.monotonic(),
                    Demotion("the Sentinels named a replica as the primary"),
                )
            elif own in primaries and own != chosen and len(primaries) > 1:
                if is_tilted and may_fail_over:  # a Sentinel in TILT mode changes nothing
                    sane_since = time.monotonic()
                if time.monotonic() > sane_since + DEMOTES_WITHIN:
                    primary = join_address(named["ip"], named["port"]) if chosen in primaries else ""
                    return _demote(servers, own, infos, primary)
                outcome = Demotion("it was one of two primaries until the Sentinels demoted one")
            elif waited > RECONNECT_TIMEOUT or (own in infos and watching and (chosen or not named)):
                return outcome
            else:
                sane_since = time.monotonic()
            time.sleep(POLL_INTERVAL)


def _failover_timeout(named: Fields) -> float:
    return min(int(named["down-after-milliseconds"]) / 1000 + FAILOVER_MARGIN, MAX_WAIT)


def _find_sentinels(servers: RedisServers, addresses: Sequence[str]) -> Captured:
    for address in addresses:
        with suppress(EngineError):
            if watching := watchers.find_sentinels(servers, address):
                return watching
    return {}


def _ask_sentinels(servers: RedisServers, watching: Captured) -> tuple[Fields, bool]:
    """Returns the primary of the newest configuration, and whether a Sentinel is in TILT mode."""
    views, is_tilted = [], False
    for address in watching.get("sentinels", ()):
        with suppress(EngineError):
            views.append(servers.ask_sentinel(address, "SENTINEL MASTER", watching["master"]))
            is_tilted |= bool(servers.ask_sentinel(address, "INFO", "sentinel").get("sentinel_tilt"))
    return max(views, key=lambda view: int(view["config-epoch"]), default={}), is_tilted


def _ask_servers(servers: RedisServers, addresses: Sequence[str]) -> dict[str, Fields]:
    infos = {}
    for address in addresses:
        with suppress(EngineError):
            infos[address] = servers.ask(address, "INFO")
    return infos


def _find_named_server(named: Fields, infos: Mapping[str, Fields], names: Mapping[str, Sequence[str]]) -> str:
    """Returns the address of the server that the Sentinels name, if it answers. Its ID changes with a restart."""
    if not named:
        return ""
    by_id = (address for address, info in infos.items() if info["run_id"] == named["runid"])
    by_name = (
        address
        for address in infos
        if normalize_address(join_address(named["ip"], named["port"])) in names[address]
    )
    return next(by_id, "") or next(by_name, "")


def _demote(servers: RedisServers, own: str, infos: Mapping[str, Fields], primary: str) -> Demotion:
    """Makes `own` a replica of `primary`. Without one, the primary that has run the longest stays."""
    if not primary:
        primaries = (address for address in sorted(infos) if infos[address]["role"] == "master")
        oldest = max(primaries, key=lambda address: infos[address]["uptime_in_seconds"])
        if oldest == own:
            return Demotion()
        # Its replicas know an address that works inside the servers' network.
        history = infos[oldest]["master_replid"]
        replicas = (i for i in infos.values() if i["role"] == "slave" and i["master_replid"] == history)
        primary = next((join_address(info["master_host"], info["master_port"]) for info in replicas), oldest)
    servers.ask(own, "REPLICAOF", *split_address(primary))
    return Demotion(f"the Sentinels did not demote it, so chaosboard made it a replica of {primary}", True)
