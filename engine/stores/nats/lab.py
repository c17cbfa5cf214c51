from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

import httpx

from engine.formats.json_object import Json
from engine.lab.health import is_healthy
from engine.lab.links import Door
from engine.lab.places import Place
from engine.lab.programs import Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param
from engine.target import split_address

NATS = Program("NATS", ("nats-server",), "nats-server")
MONITOR_OFFSET = 4000  # from the port of clients to that of monitoring: 4222 and 8222

CONF = """\
server_name: {name}
listen: "{host}:{port}"
http: "{host}:{monitor}"
pid_file: "{folder}/nats.pid"
jetstream {{ store_dir: "{folder}" }}
cluster {{
  name: lab
  listen: "{host}:{route}"
  advertise: "{door}"
  no_advertise: true
  routes: [{routes}]
}}
"""
Row = tuple[str, Place, int, int, Door]  # name, place, client port, route port, where others reach that


@dataclass(frozen=True)
class Nats(System):
    """NATS servers with JetStream, which replicates streams and metadata with Raft."""

    kinds: ClassVar[Mapping[str, str]] = {"": "nats"}
    needs: ClassVar[tuple[Program, ...]] = (NATS,)

    linked: ClassVar[str] = "servers, and clients and each server"

    nodes: int = param(3, help="how many nodes; storing data needs at least three", least=3, most=9)

    def lay_out(self, site: Site) -> list[Server]:
        binary, rows = NATS.get(), self._rows(site)
        servers = []
        for row in rows:
            name, place, port, _, door = row
            own = site.door(f"{place.host}:{port}")
            argv = (binary, "-c", self._configure(site, row, rows))
            servers.append(
                Server(name, own.listen, site.directory, place, argv, behind=own.upstream, doors=(door,))
            )
        return servers

    def _rows(self, site: Site) -> list[Row]:
        numbers = site.ports(4222, 6222, offset=MONITOR_OFFSET)
        return [
            (name, place, client, route, site.door(f"{place.host}:{route}"))
            for name, place, (client, route) in zip(self.names, site.places, numbers, strict=True)
        ]

    def _configure(self, site: Site, row: Row, rows: list[Row]) -> str:
        """Writes one server's configuration, which advertises its link proxy, and returns its path."""
        name, place, port, route, own = row
        others = ", ".join(f'"nats://{door.listen}"' for other, *_, door in rows if other != name)
        folder = site.fresh(f"{name}.data")
        file = site.directory / f"{name}.conf"
        file.write_text(
            CONF.format(
                name=name,
                host=place.host,
                port=port,
                monitor=port + MONITOR_OFFSET,
                folder=folder,
                route=route,
                door=own.listen,
                routes=others,
            )
        )
        return str(file)

    def ready(self, cluster: ClusterServers) -> bool:
        """Returns whether all servers are healthy, name the same leader, and are up to date with it.

        Only the leader is asked for the members: a follower may go on telling the size that the cluster once had.
        """
        views = {node.name: _read_meta_cluster(node) for node in cluster.nodes}
        leader, *others = {view.get("leader") for view in views.values()}
        if others or leader not in views:
            return False
        return [peer.get("current") for peer in views[leader].get("replicas", ())] == [True] * (
            self.nodes - 1
        )


def _read_meta_cluster(node: Server) -> Json:
    host, port = split_address(node.behind)
    url = f"http://{host}:{port + MONITOR_OFFSET}"
    if not is_healthy(f"{url}/healthz"):
        return {}
    try:
        answer = httpx.get(f"{url}/jsz", timeout=1.0, trust_env=False, verify=False)
        return dict(answer.json().get("meta_cluster") or {})
    except httpx.HTTPError:
        return {}
