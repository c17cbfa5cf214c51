"""Apps of pm2, in fork and cluster mode. pm2 stops and starts them, also where it would not restart them by itself."""

import contextlib
import itertools
import json
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

import psutil

from engine.errors import Unreachable
from engine.host import processes
from engine.host.managers import pm2_daemon
from engine.host.managers.base import Manager
from engine.host.managers.pm2_daemon import App
from engine.host.network import ports
from engine.host.processes import Identity, identity, status
from engine.host.restarting import holding, successors
from engine.target.capabilities import Captured

POLL_INTERVAL = 0.05  # seconds
ACCEPT_TIMEOUT = 2.0  # seconds for an instance to be handed a connection
BUSY = ("online", "launching", "stopping")  # statuses in which pm2 is not asked for a start


@dataclass(frozen=True)
class Pm2(Manager):
    daemon: Identity
    socket: str
    app: str
    ids: list[int]  # of the instances that make up the node
    pid_files: list[str]  # of each of them
    wrapped: bool  # the node runs below the process that pm2 starts, as below `npm start`
    shared_port: int = 0  # where the daemon listens for all instances

    def family(self, pid: int) -> list[Identity]:
        others = [] if self.wrapped else [other for other in self._instance_pids() if other not in (0, pid)]
        return [process for root in (pid, *others) for process in processes.tree(root)]

    def listeners(self) -> set[int]:
        return {self.daemon["pid"]}

    def why_not_start(self) -> str:
        return (
            f"The pm2 daemon of {self.app} has exited. Run `pm2 resurrect`." if not self._daemon_pid() else ""
        )

    def _daemon_pid(self) -> int:
        """Returns the pid of the pm2 daemon, also after it was restarted, or 0 if none runs."""
        if status(self.daemon) != "gone":
            return self.daemon["pid"]
        pid = _pid_in(Path(self.socket).with_name("pm2.pid"))
        return pid if pid and pm2_daemon.socket_of(pid) == self.socket else 0

    def _instance_pids(self) -> list[int]:
        """The pid of each instance, or 0. The daemon is not asked: that takes longer than an app needs to listen."""
        children = processes.children(daemon) if (daemon := self._daemon_pid()) else []
        by_id = {_id_of(child): child for child in children}
        written = [pid if (pid := _pid_in(Path(file))) in children else 0 for file in self.pid_files]
        return [by_id.get(id) or pid for id, pid in zip(self.ids, written, strict=True)]

    def current(self, captured: Captured) -> int:
        instances = self._instance_pids()
        if not all(instances):
            return 0
        if not self.wrapped:
            return instances[0]
        main, below = captured["family"][0], processes.descendants(instances[0])
        pid = main["pid"] if status(main) != "gone" else successors.successor(captured["place"])
        return pid if pid in below else 0

    def why_not_ready(self, pid: int) -> str:
        with contextlib.suppress(Unreachable):
            states = [status(identity(instance)) for instance in self._instance_pids()]
            if not {"gone", psutil.STATUS_TRACING_STOP} & set(states):
                return ""
        return "not all of its instances do"

    def is_loading(self) -> bool:
        """Returns whether an instance has no pid file yet, or the daemon doesn't listen on the shared port yet."""
        if [_pid_in(Path(file)) for file in self.pid_files] != self._instance_pids():
            return True
        return bool(self.shared_port) and not processes.listeners(self.shared_port)

    def is_resting(self) -> bool:
        """Returns whether pm2 has given up on the app, or is waiting out its restart delay."""
        return any(app.status in ("errored", "stopped") for app in self._apps())

    def stop(self) -> bool:
        for app in self._apps():
            pm2_daemon.call(self.socket, "stopProcessId", app.id)
        return True

    def start(self, captured: Captured) -> bool:
        """Asks pm2 to start the app's stopped instances, and returns whether it asked. A wrapper that outlives the node
        without starting it again is restarted.
        """
        end = time.monotonic() + successors.PARENT_TIMEOUT
        while not self.current(captured):
            apps = self._apps()
            if resting := [app for app in apps if not app.pid and app.status not in BUSY]:
                for app in resting:
                    pm2_daemon.call(self.socket, "startProcessId", app.id)
                return True
            if time.monotonic() > end:
                return self._restart_wrapper(apps[0], captured)
            time.sleep(POLL_INTERVAL)
        return False

    def _restart_wrapper(self, app: App, captured: Captured) -> bool:
        if not any(p["pid"] == app.pid and status(p) != "gone" for p in captured["place"]["ancestors"]):
            return False
        captured["own_wait"] = successors.PARENT_TIMEOUT
        pm2_daemon.call(self.socket, "restartProcessId", {"id": app.id})
        return True

    def _apps(self) -> list[App]:
        apps = [app for app in pm2_daemon.apps(self.socket) if app.id in self.ids and app.name == self.app]
        if not apps:
            raise Unreachable(f"pm2 no longer lists {self.app}.", "Start it with pm2.")
        return apps

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        place = captured["place"]
        old = {process["pid"] for process in (*captured["family"], *place["ancestors"])}

        def find_new_pids() -> list[int]:
            new = [pid for pid in self._instance_pids() if pid and pid not in old]
            return new or ([pid] if self.wrapped and (pid := successors.newest_child(place)) else [])

        holding.hold_all(place, find_new_pids, alive)


def find(pid: int, port: int | None) -> Pm2 | None:
    """Returns the pm2 app that `pid` belongs to, or None. If its instances share `port`, all are included."""
    line = [pid, *processes.ancestors(pid)]
    for root, parent in itertools.pairwise(line):
        if path := pm2_daemon.socket_of(parent):
            apps = pm2_daemon.apps(path)
            own = next((app for app in apps if app.pid == root), None)
            if own is None or not _are_mere_wrappers(line[1 : line.index(parent)]):
                return None
            shared = port if port and own.clustered and parent in processes.listeners(port) else 0
            chosen = [app for app in apps if app.name == own.name and app.pid] if shared else [own]
            ids, files = [app.id for app in chosen], [app.pid_file for app in chosen]
            return Pm2("pm2", identity(parent), path, own.name, ids, files, root != pid, shared)
    return None


def _are_mere_wrappers(wrappers: list[int]) -> bool:
    """Whether processes do nothing but run one command, so that pm2 restarts nothing else along with it."""
    serves = bool(wrappers) and bool(ports.held_by(wrappers, ports.sockets("self", ports.TCP)))
    return not serves and all(
        len(processes.children(pid)) == 1 and not processes.why_not_inject(pid) for pid in wrappers
    )


def instance_at(daemon: int, port: int, host: str = "") -> int:
    """Returns the pid of the first instance behind a port on which pm2 listens in cluster mode, or 0 if `daemon` is no
    such pm2.

    `host` tells apart apps that have the same port.
    """
    path = pm2_daemon.socket_of(daemon)
    apps = tuple(app for app in pm2_daemon.apps(path) if app.clustered and app.pid) if path else ()
    if not apps:
        return 0
    name = apps[0].name if len({app.name for app in apps}) == 1 else _app_at(daemon, host, port, apps)
    return next(app.pid for app in apps if app.name == name)


@lru_cache(maxsize=64)
def _app_at(daemon: int, host: str, port: int, apps: tuple[App, ...]) -> str:
    """Connects to the port, and returns the name of the app that gets the connection. pm2 doesn't say which app has which
    port.
    """
    with contextlib.suppress(OSError, psutil.Error, StopIteration):
        sockets = psutil.Process(daemon).net_connections("tcp")
        bound = [s.laddr[0] for s in sockets if s.status == psutil.CONN_LISTEN and s.laddr[1:] == (port,)]
        host = host if host and len(bound) > 1 else next(iter(bound))
        with socket.create_connection((host, port), ACCEPT_TIMEOUT) as client:
            end, own = time.monotonic() + ACCEPT_TIMEOUT, client.getsockname()[1]
            while time.monotonic() < end:
                for app in apps:
                    with contextlib.suppress(psutil.NoSuchProcess):
                        held = psutil.Process(app.pid).net_connections("tcp")
                        if any((s.laddr[1:], s.raddr[1:]) == ((port,), (own,)) for s in held):
                            return app.name
    raise Unreachable(
        f"No pm2 app accepts connections on port {port}.", "Set `pid_file` to choose one instance of the app."
    )


def _id_of(pid: int) -> int | None:
    """The id that pm2 gave a process; None where it has ended, or a title has replaced its environment."""
    try:
        environ = psutil.Process(pid).environ()
        return int(json.loads(environ["pm2_env"])["pm_id"] if "pm2_env" in environ else environ["pm_id"])
    except (psutil.Error, KeyError, ValueError):
        return None


def _pid_in(file: Path) -> int:
    try:
        return int(file.read_text())
    except (OSError, ValueError):
        return 0
