"""Small real servers in zones, and the experiment that loses one."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from engine.formats.json_object import Json
from engine.host.processes import listeners
from tests.support.targets.victims import Web

ZONES = {"api1": "a", "api2": "b", "db1": "a", "db2": "a", "db3": "b"}


class Zones:
    """Each node is a web server. Its service is its name without the number."""

    def __init__(self, folder: Path, zones: Mapping[str, str]) -> None:
        self.zones = zones
        self.servers: dict[str, Web] = {}
        for name in zones:
            (folder / name).mkdir()
            self.servers[name] = Web(folder / name)

    def services(self) -> list[Json]:
        nodes: dict[str, list[Json]] = {}
        for name, server in self.servers.items():
            node = {"name": name, "address": f"127.0.0.1:{server.port}", "zone": self.zones[name]}
            nodes.setdefault(name[:-1], []).append(node | {"driver": {"process": {"port": server.port}}})
        return [{"name": name, "kind": "http", "nodes": own} for name, own in nodes.items()]

    def down(self) -> list[str]:
        """Returns the nodes at whose ports no process listens."""
        return [name for name, server in self.servers.items() if not listeners(server.port)]


@contextmanager
def running_zones(folder: Path, zones: Mapping[str, str] = ZONES) -> Iterator[Zones]:
    running = Zones(folder, zones)
    try:
        yield running
    finally:
        for server in running.servers.values():
            server.close()


def losing(services: list[Json], *faults: Json, **more: object) -> Json:
    """Returns the document of an experiment whose target is the first service."""
    return {
        "name": "Zone a is lost",
        "targets": services,
        "steady_state": [{"probe": services[0].get("kind", "tcp")}],
        "baseline": "200ms",
        "faults": list(faults),
        "recovery": {"stable": "300ms"},
        **more,
    }
