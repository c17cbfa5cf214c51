"""The shop's queue: a Redis primary, two replicas and one Sentinel."""

from collections.abc import Sequence
from contextlib import suppress

import redis

from engine.lab.places import Place
from engine.lab.programs import VALKEY
from engine.lab.server import Server
from engine.lab.site import Site

QUEUE, SENTINEL = "queue", "sentinel"
SEATS = 4
COMMON_CONF = """\
bind {host}
port {port}
protected-mode no
set-proc-title no
dir {folder}
"""
SERVER_CONF = """\
requirepass {password}
masterauth {password}
replica-announce-ip {host}
save ""
appendonly yes
appendfsync no
repl-diskless-sync no
"""
# See valkey.py for why a primary counts as down only after 3 s.
SENTINEL_CONF = """\
sentinel monitor queue {primary} 1
sentinel auth-pass queue {password}
sentinel down-after-milliseconds queue 3000
sentinel failover-timeout queue 5000
"""


def lay_out(site: Site, places: Sequence[Place], ports: Sequence[int], password: str) -> list[Server]:
    """Configures the three Redis servers and the Sentinel. They get no link proxy, since the Sentinel names their own
    addresses.
    """
    replica = SERVER_CONF + "replicaof {primary}\n"
    roles = {"q1": SERVER_CONF, "q2": replica, "q3": replica, SENTINEL: SENTINEL_CONF}
    values = {"password": password, "primary": f"{places[0].host} {ports[0]}"}
    servers = []
    for (name, conf), place, port in zip(roles.items(), places, ports, strict=True):
        file = site.fresh(f"{name}.data") / "node.conf"
        file.write_text((COMMON_CONF + conf).format(host=place.host, port=port, folder=file.parent, **values))
        group, flags = (SENTINEL, ("--sentinel",)) if name == SENTINEL else (QUEUE, ())
        argv = (VALKEY.get(), str(file), *flags)
        servers.append(Server(name, f"{place.host}:{port}", site.directory, place, argv, group=group))
    return servers


def is_replicated(primary: Server, password: str) -> bool:
    with suppress(redis.RedisError), _client(primary.host, primary.port, password) as client:
        info = client.info("replication")
        return all(info.get(f"slave{i}", {}).get("state") == "online" for i in range(2))
    return False


def has_worker(sentinel: Server, password: str) -> bool:
    """Whether a worker is connected to the primary that the Sentinel names."""
    with suppress(redis.RedisError), _client(sentinel.host, sentinel.port) as asked:
        primary = asked.sentinel_master(QUEUE)
        with _client(primary["ip"], primary["port"], password) as client:
            return any(connection["name"] == "worker" for connection in client.client_list())
    return False


def _client(host: str, port: int, password: str | None = None) -> redis.Redis:
    url = f"redis://{host}:{port}"  # a client made from a URL does not retry
    return redis.Redis.from_url(url, password=password, socket_timeout=1, decode_responses=True)
