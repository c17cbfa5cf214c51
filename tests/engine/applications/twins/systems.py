"""Systems for twins that the lab doesn't have."""

import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from engine.lab.health import is_healthy
from engine.lab.programs import VALKEY, Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.stores.redis.valkey.lab import _are_replicas_connected

APP = Path(__file__).with_name("app.py")


def app_command(host: str, port: int, page: str, sound: bool, argument: object = "") -> tuple[str, ...]:
    return sys.executable, str(APP), host, str(port), page, "sound" if sound else "weak", str(argument)


@dataclass(frozen=True, kw_only=True)
class App(System):
    """One process of `app.py`. Its argument is its data directory, unless another one is given."""

    kinds: ClassVar[Mapping[str, str]] = {"": "http"}
    needs: ClassVar[tuple[Program, ...]] = ()

    page: str
    sound: bool
    argument: object = None
    nodes: int = 1

    def lay_out(self, site: Site) -> list[Server]:
        (place,), ((port,),) = site.places, site.ports(8080)
        argv = app_command(place.host, port, self.page, self.sound, self.argument or site.fresh("web.data"))
        return [Server("web", f"{place.host}:{port}", site.directory, place, argv)]

    def ready(self, cluster: ClusterServers) -> bool:
        return is_healthy(f"http://{cluster.nodes[0].address}/")


@dataclass(frozen=True)
class Redis(System):
    """A primary and its replicas without Sentinels. `settings` are added to the configuration of each."""

    kinds: ClassVar[Mapping[str, str]] = {"": "redis"}
    needs: ClassVar[tuple[Program, ...]] = (VALKEY,)

    settings: str = ""

    def lay_out(self, site: Site) -> list[Server]:
        ports = [port for (port,) in site.ports(6379)]
        servers = []
        for name, place, port in zip(self.names, site.places, ports, strict=True):
            file = site.fresh(f"{name}.data") / "redis.conf"
            follows = f"replicaof {place.host} {ports[0]}" if servers else ""
            file.write_text(
                f'bind {place.host}\nport {port}\ndir {file.parent}\nset-proc-title no\nsave ""\n'
                f"repl-diskless-sync-delay 0\n{follows}\n{self.settings}\n"
            )
            argv = (VALKEY.get(), str(file))
            servers.append(Server(name, f"{place.host}:{port}", site.directory, place, argv))
        return servers

    def ready(self, cluster: ClusterServers) -> bool:
        return _are_replicas_connected(cluster.nodes)
