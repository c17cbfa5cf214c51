"""Controls a server together with the failover manager on its host, as one node.

The manager would start a server that is down, so it is the manager's process or unit that is stopped and started.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

import psutil

from engine.drivers import Driver, Life, control
from engine.drivers.local import systemctl
from engine.drivers.local.node_managers import managers_of
from engine.drivers.process import Process
from engine.drivers.shared.processes import wait_until
from engine.drivers.systemd import Systemd
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.host import local_servers, managers, processes
from engine.host.network import listening
from engine.host.processes import Identity
from engine.host.restarting import holding, shutdowns
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Contained, ReadBack

KEY = "with_manager"  # in `captured`


def wrap_with_manager(driver: Any, node: Node) -> Any:
    """Returns the driver that also controls the node's manager, or else `driver`. Raises Refused or Unreachable."""
    if not isinstance(driver, Process | Systemd):
        return driver
    pids = [process["pid"] for process in driver.family(driver.capture(node))]
    for pid in managers_of(pids)[:1]:
        manager = next(filter(None, map(managers.find, pids)), None)
        # The manager's API identifies it across restarts.
        if manager and (address := next(iter(listening.addresses([pid])), "")):
            if why := manager.why_not_start():
                raise Refused(why)
            user, unit = systemctl.unit_of(pid)
            by_unit, by_port = {"unit": unit, "user_manager": user}, {"port": split_address(address)[1]}
            name, params = ("systemd", by_unit) if unit else ("process", by_port)
            return WithManager(
                f"{manager.name} of {node.name}", address, name, params, managers.dump(manager)
            )
    return driver


def driver_for_capture(driver: Any, captured: Captured) -> Any:
    """Returns the driver that has made this capture."""
    return WithManager(**captured[KEY]) if KEY in captured else driver


def server_in_container(driver: Any, node: Node) -> Literal["missing", "starting", ""]:
    """Returns "missing" or "starting" for a server that a manager in its container starts, or else ""."""
    if not isinstance(driver, Contained):
        return ""
    with suppress(EngineError, psutil.Error):  # a process has just ended
        pids = [process["pid"] for process in driver.family(driver.capture(node))]
        if not managers_of(pids):
            return ""
        servers = (
            local_servers.of_program(psutil.Process(pid).name(), Path(f"/proc/{pid}/cwd")) for pid in pids
        )
        if not (server := next(filter(None, servers), None)):
            return "missing"
        if server.accepts():
            return ""
    return "starting"


@dataclass(frozen=True)
class WithManager(Driver):
    """The fields describe the manager. Each `captured` is that of the manager's own driver."""

    name: str
    address: str
    driver_name: str
    params: Json
    manager: Json  # as in `managers.dump`

    @property
    def manager_node(self) -> Node:
        return Node(self.name, self.address, control=self.driver_name, control_params=self.params)

    @property
    def manager_driver(self) -> Any:
        return control(self.manager_node)

    def _manager(self) -> Any:
        return managers.from_captured({"manager": self.manager})

    def server(self) -> list[Identity]:
        """Returns the processes that the server has now, the main one first."""
        try:
            return processes.tree(pid) if (pid := self._manager().current({})) else []
        except Unreachable:  # it has just ended
            return []

    def capture(self, node: Node) -> Captured:
        if not self.server():
            raise Unreachable(f"{self.name} has not started its server.", "See its log.")
        return {**self.manager_driver.capture(self.manager_node), KEY: vars(self)}

    def family(self, captured: Captured) -> list[Identity]:
        server = self.server()
        return server + [process for process in captured["family"] if process not in server]

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        self.manager_driver.prepare_signal(captured, signal)

    def signal(self, captured: Captured, signal: str) -> None:
        self.manager_driver.signal(captured, signal)
        for process in self.server():
            processes.send(process, processes.SIGNALS[signal])

    def stop(self, captured: Captured, grace: float) -> None:
        self.manager_driver.stop(captured, grace)
        self.stop_server(grace)

    def stop_server(self, grace: float) -> None:
        """Stops a server that has outlived its manager. It is not the manager's child."""
        if server := self.server():
            processes.send(server[0], shutdowns.signal_for(server[0]))
            if not wait_until(lambda: not processes.current_family(server), grace):
                holding.kill(server[0]["pid"])
                wait_until(lambda: not processes.current_family(server), processes.KILL_TIMEOUT)

    def start(self, node: Node, captured: Captured) -> None:
        self.manager_driver.start(self.manager_node, captured)

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        self.manager_driver.keep_down(captured, alive)

    def let_restart(self, captured: Captured) -> None:
        self.manager_driver.let_restart(captured)

    def life(self, node: Node, before: str) -> Life | None:
        life: Life | None = self.manager_driver.life(self.manager_node, before)
        return life

    def running(self, node: Node, captured: Captured) -> ReadBack:
        running: ReadBack = self.manager_driver.running(self.manager_node, captured)
        return running

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Verifies that the manager runs, and has made its server the leader or a follower."""
        answer: ReadBack = self.manager_driver.works(self.manager_node, captured)
        if not answer.gone:
            return answer
        server = self.server()
        if why := self._manager().why_not_ready(server[0]["pid"]) if server else "has not started":
            return replace(answer, gone=False, text=f"{answer.text}, but its server {why}", returning=True)
        return answer
