import sys
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

import httpx

from engine import ROOT
from engine.host.network import ports
from engine.lab.links import Door
from engine.lab.places import Place
from engine.lab.programs import Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.target import split_address

RABBITMQ = Program(
    "RabbitMQ",
    (),
    "rabbitmq-server",
    elsewhere=("/usr/lib/rabbitmq/lib/rabbitmq_server-*/sbin/rabbitmq-server",),
)
MANAGEMENT_OFFSET = 10000  # from the port of clients to that of the HTTP API: 5672 and 15672
QUEUE = "chaosboard"
DECLARE_TIMEOUT = 60.0  # seconds; a request that is given up may leave the queue half made
EPMD = "epmd"
ERLANG_FLAGS = "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"
# The management API waits for an unreachable node until that counts as disconnected, by default for a minute: hence
# net_ticktime. Without cluster_partition_handling, partitioned nodes stay apart until they are restarted by hand.
CONF = """\
cluster_formation.peer_discovery_backend = classic_config
net_ticktime = 8
cluster_partition_handling = pause_minority
{members}
loopback_users = none
management.tcp.ip = {host}
management.tcp.port = {management}
collect_statistics_interval = 1000
"""


@dataclass(frozen=True)
class Rabbitmq(System):
    """A RabbitMQ cluster with a quorum queue called chaosboard, replicated with Raft."""

    kinds: ClassVar[Mapping[str, str]] = {"": "rabbitmq"}
    needs: ClassVar[tuple[Program, ...]] = (RABBITMQ,)
    linked: ClassVar[str] = "nodes, and clients and each node"

    def lay_out(self, site: Site) -> list[Server]:
        binary, numbers = RABBITMQ.get(), site.ports(5672, 25672, offset=MANAGEMENT_OFFSET)
        epmd = ports.choose(1)[0]
        doors = [site.door(f"{p.host}:{row[1]}") for p, row in zip(site.places, numbers, strict=True)]
        erlang_names = [f"{name}@{host}" for name, host in zip(self.names, site.hosts, strict=True)]
        members = "\n".join(
            f"cluster_formation.classic_config.nodes.{i + 1} = {member}"
            for i, member in enumerate(erlang_names)
        )
        mapper = [self._port_mapper(site, epmd, doors)] if site.links else []
        started = {"ERL_AFLAGS": "-start_epmd false"} if mapper else {}
        nodes = []
        for name, place, (port, dist), door in zip(self.names, site.places, numbers, doors, strict=True):
            own = site.door(f"{place.host}:{port}")
            environ = _environ(site, name, place, port, members) | started
            environ |= {"RABBITMQ_DIST_PORT": str(dist), "ERL_EPMD_PORT": str(epmd)}
            nodes.append(
                Server(
                    name,
                    own.listen,
                    site.directory,
                    place,
                    (binary,),
                    environ=environ,
                    behind=own.upstream,
                    doors=(door,),
                )
            )
        return [*nodes, *mapper]

    def _port_mapper(self, site: Site, port: int, doors: list[Door]) -> Server:
        """Returns a stand-in for Erlang's epmd that answers with the ports of the nodes' link proxies."""
        place = site.places[0]
        pairs = (f"{n}={d.listen.rpartition(':')[2]}" for n, d in zip(self.names, doors, strict=True))
        argv = (sys.executable, "-m", "engine.lab.serving.epmd", place.host, str(port), *pairs)
        return Server(
            EPMD,
            f"{place.host}:{port}",
            site.directory,
            place,
            argv,
            environ={"PYTHONPATH": str(ROOT)},
            group=EPMD,
        )

    def form(self, cluster: ClusterServers) -> None:
        cluster.launch(cluster.group(EPMD))
        cluster.wait(lambda: not any(ports.free(mapper.port) for mapper in cluster.group(EPMD)))
        cluster.launch(cluster.nodes)
        cluster.wait(lambda: all(self._sees_all_nodes(node) for node in cluster.nodes))
        body = {"durable": True, "arguments": {"x-queue-type": "quorum"}}
        declare = partial(_api, cluster.nodes[0], "PUT", f"queues/%2F/{QUEUE}", body, DECLARE_TIMEOUT)
        cluster.wait(lambda: declare() is not None)
        cluster.wait()

    def _sees_all_nodes(self, node: Server) -> bool:
        seen = _api(node, "GET", "nodes") or []
        return [node_status.get("running") for node_status in seen] == [True] * self.nodes

    def ready(self, cluster: ClusterServers) -> bool:
        return all(self._sees_all_nodes(node) and self._is_queue_healthy(node) for node in cluster.nodes)

    def _is_queue_healthy(self, node: Server) -> bool:
        """Whether the queue has a leader and all of its members are online."""
        queue = _api(node, "GET", f"queues/%2F/{QUEUE}") or {}
        return bool(queue.get("leader")) and len(queue.get("online") or ()) == self.nodes


def _environ(site: Site, name: str, place: Place, port: int, members: str) -> dict[str, str]:
    folder = site.fresh(f"{name}.data")
    (folder / "rabbitmq.conf").write_text(
        CONF.format(members=members, host=place.host, management=port + MANAGEMENT_OFFSET)
    )
    (folder / "plugins").write_text("[rabbitmq_management].\n")
    (folder / "env.conf").touch()
    cookie = folder / ".erlang.cookie"
    cookie.write_text("lab")
    cookie.chmod(0o600)
    return {
        "HOME": str(folder),
        "RABBITMQ_NODENAME": f"{name}@{place.host}",
        "RABBITMQ_USE_LONGNAME": "true",
        "RABBITMQ_NODE_PORT": str(port),
        "RABBITMQ_NODE_IP_ADDRESS": place.host,
        "RABBITMQ_MNESIA_BASE": str(folder),
        "RABBITMQ_LOGS": str(site.directory / f"{name}.log"),
        "RABBITMQ_LOG_BASE": str(site.directory),  # of other logs; by default only its own user may write
        "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
        "RABBITMQ_CONF_ENV_FILE": str(folder / "env.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
        "RABBITMQ_PID_FILE": str(folder / "rabbitmq.pid"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": ERLANG_FLAGS,
        "RUNNING_UNDER_SYSTEMD": "true",  # its script becomes the server then, under the same pid
    }


def _api(node: Server, method: str, path: str, body: Any = None, timeout: float = 3.0) -> Any:
    """Calls a node's management API, and returns the JSON answer, or None on any error."""
    host, port = split_address(node.behind)
    url = f"http://{host}:{port + MANAGEMENT_OFFSET}/api/{path}"
    try:
        answer = httpx.request(
            method, url, json=body, auth=("guest", "guest"), timeout=timeout, trust_env=False, verify=False
        )
        return (answer.json() if answer.content else {}) if answer.is_success else None
    except (httpx.HTTPError, ValueError):
        return None
