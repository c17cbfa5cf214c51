"""Stops and starts a node as its manager would, and tells whether that manager will start it again."""

import math
import re
from abc import ABC, abstractmethod
from contextlib import suppress
from typing import Any, NamedTuple

import psutil

from engine.drivers import Driver, control
from engine.drivers.docker import engine as containers
from engine.drivers.docker.driver import Docker
from engine.drivers.local import systemctl
from engine.drivers.outgoing import way_of
from engine.drivers.process import Process
from engine.drivers.shared.processes import wait_until
from engine.drivers.systemd import Systemd
from engine.errors import Unreachable
from engine.host import managers, processes
from engine.host.managers.pm2 import Pm2
from engine.host.process_tracking import supervisord
from engine.host.restarting import scripts, shutdowns, successors
from engine.target import Node
from engine.target.capabilities import Captured

DRIVERS = (Process, Systemd, Docker)
GRACE = 30.0  # seconds without a manager, as in Kubernetes
MAX_GRACE = 90.0  # as in systemd
DOCKER_GRACE = 10.0
# Servers that drop their requests at SIGTERM by design, by the start of their title.
GRACEFUL_SIGNALS = {
    r"nginx|openresty|php-fpm|unicorn": "SIGQUIT",
    r"apache2|httpd": "SIGWINCH",
    r"haproxy": "SIGUSR1",
}
# Seconds for which a parent that can't be asked may wait between two starts
SUPERVISOR_PATIENCE, PARENT_PATIENCE = 30.0, 15.0
SHORT_GRACE = 5.0  # where the shutdown is not what is tested
LAG = 1.5  # seconds in which a manager notices an exit


class State(NamedTuple):
    """`life` is "" while the node is down. After `patience` seconds of that, nothing will start it."""

    life: str
    pid: int = 0  # on this host
    patience: float = math.inf
    manager: str = ""  # that restarts the node, as long as it has not given up
    has_parent: bool = True


class Supervision(ABC):
    """For a node that was captured while it ran."""

    def __init__(self, driver: Any, node: Node, captured: Captured) -> None:
        self._driver, self._node, self._captured = driver, node, captured

    def capture(self) -> Captured:
        """Records what stopping and starting the node needs beyond the driver's own capture."""
        return {}

    @property
    def _grace(self) -> float:
        return float(min(self._captured.get("grace", MAX_GRACE), MAX_GRACE))

    def stop(self) -> None:
        self._driver.stop(self._captured, self._grace)

    def start(self) -> None:
        """Starts the node unless it already runs."""
        self._driver.start(self._node, self._captured)

    def restart_once(self) -> None:
        """Stops and starts the node, without waiting for the new process to work."""
        self.stop()
        self.start()

    @abstractmethod
    def state(self) -> State:
        """Returns whether the node runs, and who would restart it. Raises EngineError if unknown."""


def supervision_for(driver: Driver, node: Node, captured: Captured) -> Supervision:
    if isinstance(driver, Docker):
        return _Container(driver, node, captured)
    is_unit = isinstance(driver, Systemd) or captured["unit"][1]
    return (_Unit if is_unit else _Process)(driver, node, captured)


def can_refuse_first_call(node: Node) -> bool:
    """Returns whether a restarted node's very first call can be refused. Only kernel rules on a host process are early
    enough.
    """
    return isinstance(control(node), Process | Systemd) and way_of(node) in ("kernel", "down")


class _Container(Supervision):
    def _inspect(self) -> containers.Attrs:
        with containers.engine(self._captured["engine"], containers.ACT_TIMEOUT) as api:
            return containers.inspect(api, self._captured["id"]) or {}

    def capture(self) -> Captured:
        """Records the seconds that Docker gives the container to stop."""
        grace = self._inspect().get("Config", {}).get("StopTimeout")
        if grace is None:
            return {"grace": DOCKER_GRACE}
        return {"grace": MAX_GRACE if grace < 0 else grace}

    def state(self) -> State:
        attrs = self._inspect()
        if not attrs or self._captured["task"] or containers.manager_of(attrs):  # another one replaces it
            life = self._driver.life(self._node, "")
            return State(life.id, life.pid)
        now, manager = attrs["State"], "" if containers.restart_policy_of(attrs) == "no" else "Docker"
        if containers.is_up(attrs):
            return State(
                now["StartedAt"], now["Pid"] if containers.is_on_this_host(attrs["Id"], now["Pid"]) else 0
            )
        return State("", 0, math.inf if now["Restarting"] else LAG, manager)


class _Unit(Supervision):
    """systemd applies the unit's own ExecStop=, KillSignal= and TimeoutStopSec=."""

    @property
    def _unit(self) -> Systemd:
        if isinstance(self._driver, Systemd):
            return self._driver
        user, unit = self._captured["unit"]
        return Systemd(unit=unit, user_manager=user)

    def stop(self) -> None:
        """Restarts the unit, which also works for a transient one and restarts its dependents. Kills it after the grace
        period.
        """
        unit, main = self._unit, self._captured["family"][:1]
        systemctl.run_systemctl(
            unit.user_manager, "reset-failed", "--", unit.unit
        )  # earlier faults count as starts
        systemctl.run_systemctl(unit.user_manager, "restart", "--no-block", "--", unit.unit)
        if not wait_until(lambda: all(processes.status(each) == "gone" for each in main), self._grace):
            self._driver.signal(self._captured, "KILL")

    def restart_once(self) -> None:
        self.stop()

    def state(self) -> State:
        (unit,) = systemctl.show_all(self._unit.user_manager, [self._unit.unit], ["Restart"])
        if pid := int(unit["MainPID"] or 0):
            return State(str(pid), pid)
        is_resting = unit["ActiveState"] in ("failed", "inactive") and not unit["Job"]
        return State("", 0, LAG if is_resting else math.inf, "" if unit["Restart"] == "no" else "systemd")


class _Process(Supervision):
    def capture(self) -> Captured:
        """Records the signal and the grace period with which the process is stopped gracefully."""
        main, title = self._captured["family"][0], ""
        program = supervisord.find(main["pid"])
        with suppress(psutil.Error, IndexError):
            title = psutil.Process(main["pid"]).cmdline()[0].split()[0].rpartition("/")[2]
        known = (signal for pattern, signal in GRACEFUL_SIGNALS.items() if re.match(pattern, title))
        signal = next(known, shutdowns.signal_for(main, self._node.kind).name)
        if program and program["signal"] in supervisord.SIGNALS:
            signal = f"SIG{program['signal']}"
        return {
            "supervisord": program,
            "stop_signal": signal,
            "grace": program["grace"] if program else GRACE,
        }

    def _supervisord_state(self) -> str:
        program = self._captured["supervisord"]
        return supervisord.state(program) if program else ""

    def start(self) -> None:
        """Starts the process, through supervisord if it has one, which ignores an exit with status 0."""
        if self._supervisord_state():
            self._driver.finish_shutdown(self._captured)
            wait_until(lambda: self._pid() > 0 or self._supervisord_state() != "RUNNING", 2 * LAG)
            if self._supervisord_state() in supervisord.RESTING:
                supervisord.start(self._captured["supervisord"])
        else:
            super().start()

    def restart_once(self) -> None:
        """Restarts the process. Kills it if its supervisor might take a graceful exit as final."""
        if (
            self._parent_restarts()
            and not self._supervisord_state()
            and not managers.from_captured(self._captured)
        ):
            self._driver.signal(self._captured, "KILL")
        else:
            self.stop()
        with suppress(Unreachable):  # it has ended at once
            self.start()

    def _pid(self) -> int:
        return int(self._driver.current(self._node, self._captured))

    def _supervisor_pid(self) -> int:
        place = self._captured["place"]
        pid = successors.supervisor_of(place)
        return 0 if not pid or scripts.has_moved_on(pid, place["since"]) else pid

    def _parent_restarts(self) -> bool:
        pid = successors.supervisor_of(self._captured["place"])
        return bool(pid and successors.RESTARTERS.search(processes.describe(pid)))

    def state(self) -> State:
        if pid := self._pid():
            return State(str(pid), pid)
        if manager := managers.from_captured(self._captured):
            is_resting = isinstance(manager, Pm2) and manager.is_resting()
            return State("", 0, PARENT_PATIENCE if is_resting else math.inf, manager.name)
        if program := self._supervisord_state():
            return State("", 0, LAG if program in supervisord.RESTING else math.inf, "supervisord")
        if not self._supervisor_pid():
            return State("", 0, LAG, has_parent=False)
        patience = SUPERVISOR_PATIENCE if self._parent_restarts() else PARENT_PATIENCE
        return State("", 0, patience, "supervisord" if self._captured["supervisord"] else "")
