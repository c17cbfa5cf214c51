"""A running system of the lab: laid out in a directory, started, stopped and restored."""

import subprocess
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import marked
from engine.lab import CannotRun
from engine.lab.links import Links
from engine.lab.places import Place, loopback
from engine.lab.server import LAB, Server
from engine.lab.site import Site
from engine.lab.systems import REGISTRY, System
from engine.target import NodeDocument, NodeOptions, TargetDocument, TargetOptions

POLL_INTERVAL, MAX_POLL_INTERVAL = 0.05, 0.5  # seconds between two checks of starting servers
STOP_GRACE = 0.5  # seconds before a server is killed: a system starts without its old data anyway


class Cluster:
    """One system, whose servers carry the mark of the state directory `state`; on loopback if there are no `places`.

    With `linked` it is behind the link proxy of `state`, or of the state directory `proxy`.
    """

    def __init__(
        self,
        system: System,
        directory: Path,
        state: Path | None = None,
        *,
        name: str = "",
        environment: str = "lab",
        places: Sequence[Place] = (),
        preferred: tuple[int, ...] = (),
        linked: bool = False,
        proxy: Path | None = None,
    ) -> None:
        self.system = system
        self.directory = directory.resolve()
        self.state = (state or directory).resolve()
        self.proxy = (proxy or self.state).resolve()
        self.name = name or REGISTRY.name_of(type(system))
        self.environment = environment
        links = Links() if linked else None
        self.site = Site(self.directory, tuple(places) or loopback(system.seats), preferred, links)
        self.servers: list[Server] = []
        self._launched: dict[str, subprocess.Popen[bytes]] = {}

    @property
    def nodes(self) -> list[Server]:
        """The servers that clients use."""
        return self.group("")

    def group(self, name: str) -> list[Server]:
        return [server for server in self.servers if server.group == name]

    def node(self, name: str) -> Server:
        return next(server for server in self.servers if server.name == name)

    def start(self, timeout: float = 60.0) -> None:
        """Starts the system without old data and waits until it serves; raises CannotRun."""
        try:
            self.lay_out()
            self.form(timeout)
        except CannotRun as error:
            raise CannotRun(f"{self.name}: {error}") from None

    def lay_out(self) -> None:
        """Removes old pid files and logs, and writes the directories and configuration of the servers."""
        self.directory.mkdir(parents=True, exist_ok=True)
        for file in (
            *self.directory.glob("*.pid"),
            *self.directory.glob("*.log"),
            *self.directory.glob("*.out"),
        ):
            file.unlink()
        self.servers = self.system.lay_out(self.site)

    def form(self, timeout: float = 60.0) -> None:
        """Opens the link proxies, starts the servers, and waits until the system serves."""
        self.deadline = time.monotonic() + timeout
        if self.site.links:
            self.site.links.open(self.proxy)
        self.system.form(self)

    def launch(self, servers: Iterable[Server]) -> None:
        for server in servers:
            self._launched[server.name] = server.start(self.state)

    def ready(self) -> bool:
        return self.system.ready(self)

    def wait(self, condition: Callable[[], bool] | None = None) -> None:
        """Waits for the condition, by default `ready`. Raises CannotRun if a server ends or time runs out."""
        condition, began = condition or self.ready, time.monotonic()
        while not condition():
            if dead := [s for s in self.servers if s.pid_file.exists() and not s.running]:
                raise CannotRun(self._why_ended(dead[0]))
            if time.monotonic() > self.deadline:
                raise CannotRun(f"not ready in time; see {self.directory}")
            time.sleep(min(max(POLL_INTERVAL, (time.monotonic() - began) / 10), MAX_POLL_INTERVAL))

    def _why_ended(self, server: Server) -> str:
        """Describes why a server has ended: its last line, and the signal if any, since a killed server logs no cause."""
        status = 0
        if process := self._launched.get(server.name):
            with suppress(subprocess.TimeoutExpired):
                status = process.wait(STOP_GRACE)
        how = f" by signal {-status}" if status < 0 else ""
        return f"{server.name} ended at once{how}: {server.last_line()}"

    def restore(self, timeout: float = 60.0) -> None:
        """Starts killed servers, continues paused ones, and waits until the system serves again."""
        self.deadline = time.monotonic() + timeout
        for server in self.servers:
            if not server.running:
                self.launch([server])
            with suppress(psutil.Error):
                psutil.Process(server.pid).resume()
        self.wait()

    def stop(self) -> None:
        """Stops the servers, also those that a rollback has restarted with another pid."""
        marked.stop_all(self.processes, STOP_GRACE)
        if self.site.links:
            with suppress(EngineError):  # no proxy, no links
                self.site.links.close(self.proxy)

    def processes(self) -> list[psutil.Process]:
        pids = {server.pid for server in self.servers if server.running}
        return [p for p in psutil.process_iter() if p.pid in pids or _belongs_to_lab(p, self.directory)]

    def documents(self) -> list[TargetDocument]:
        """Returns the lab's services as documents for registration, the one for clients first."""
        return [self.document(group) for group in dict.fromkeys(server.group for server in self.servers)]

    def document(self, group: str = "") -> TargetDocument:
        """The document of one service; its kind is `tcp` where there is no probe for its own."""
        others = filter(self.group, self.system.depends.get(group, ()))
        needed = [f"{self.name} {other}".strip() for other in others]
        connection = self.system.connection(self.site, group)
        needs: TargetOptions = {"depends_on": needed} if needed else {}
        reached: TargetOptions = {"connection": connection} if connection else {}
        mark: TargetOptions = {"stateless": True} if group in self.system.stateless else {}
        return {
            "name": f"{self.name} {group}".strip(),
            **needs,
            **reached,
            **mark,
            "kind": self.system.kinds.get(group, "tcp"),
            "environment": self.environment,
            "nodes": [self._node(server) for server in self.group(group)],
            **self.system.described(self.site, self.name, group),
        }

    def _node(self, server: Server) -> NodeDocument:
        driver: Json = {"pid_file": str(server.own_pid_file or server.pid_file)}
        doors = [door.text() for door in server.doors if door.listen != door.upstream]
        if doors:
            driver |= {"doors": doors, "companions": [str(file) for file in server.companions]}
        more: NodeOptions = {"upstream": server.behind} if server.behind not in ("", server.address) else {}
        if server.has_driver:
            more["driver"] = {"linked" if doors else "process": driver}
        return {"name": server.name, "address": server.address, **more}


def servers_in(directory: Path) -> list[psutil.Process]:
    """The processes of the lab in `directory`, also those that a rollback started."""
    return [process for process in psutil.process_iter() if _belongs_to_lab(process, directory)]


def _belongs_to_lab(process: psutil.Process, directory: Path) -> bool:
    """Returns whether the process has the lab's mark in its environment, or its directory in the command line: a title
    may hide the mark.
    """
    with suppress(psutil.Error):
        if process.environ().get(LAB) == str(directory):
            return True
    with suppress(psutil.Error):
        return f"{directory}/" in " ".join(process.cmdline())
    return False
