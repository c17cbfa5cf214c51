"""Units of this host's systemd."""

import contextlib
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

import psutil

from engine.drivers import Driver, Life, Selector
from engine.drivers.local import systemctl, victim_check
from engine.drivers.logs import journal
from engine.drivers.logs.stream import LogStream
from engine.drivers.server_settings import start_settings
from engine.drivers.shared import bare_databases as databases
from engine.drivers.shared import rejoining, wrappers
from engine.drivers.shared import systemd_dependents as dependents
from engine.drivers.shared.host_nodes import Units
from engine.drivers.shared.processes import not_running, wait_until, why_not_working
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import footprints, processes, resources
from engine.host.control_groups import group_limits
from engine.host.processes import Identity, identity, status
from engine.parameters import param
from engine.runtime.clock import now_ns
from engine.target import Node
from engine.target.capabilities import Captured, Limit, ReadBack, Usage

KEEP_DOWN_INTERVAL = 0.1  # seconds between two looks at a unit that is kept down
LIMITS = {"CPUQuota": "CPUQuotaPerSecUSec", "MemoryMax": "MemoryMax"}
_PF_EXITING = 0x4  # among the flags of a process in proc_pid_stat(5)


@dataclass(frozen=True)
class Systemd(Driver):
    """A systemd unit on this host."""

    unit: str = param(help="Unit name, for example web.service.")
    user_manager: bool = param(False, help="Use the systemd of the user (systemctl --user).")
    shows_effect: ClassVar[bool] = True
    finder: ClassVar[type[Selector] | None] = Units

    def why_not_offered(self, capability: type) -> str:
        if capability is Limit and self.user_manager and not systemctl.has_only_cgroup_v2():
            return "the limits of a user's units need cgroup v2, which this host lacks."
        return systemctl.why_not_available(self.user_manager)

    # What the board asks

    def why_not_inject(self, node: Node) -> str:
        try:
            return self._why_not_inject(self._show(), node)
        except EngineError as error:
            return str(error)

    def may_restart_unhealthy(self, node: Node) -> bool:
        watchdog = systemctl.run_systemctl(
            self.user_manager, "show", "--value", "--property=WatchdogUSec", "--", self.unit
        )
        return watchdog.strip() not in ("", "0", "infinity")

    def why_not_restart(self, node: Node) -> str:
        try:
            return str(dependents.capture(self.user_manager, self._show()["Id"])["why_not_restart"])
        except EngineError:
            return ""  # `why_not_inject` says it

    def why_not_keep_down(self, node: Node) -> str:
        try:
            return _why_not_stop(self._show())
        except EngineError:
            return ""

    def victim(self, node: Node) -> str:
        try:
            unit = self._show()
        except EngineError:
            return ""
        pids = self._pids(unit)
        return f"{unit['Id']}, {', '.join(f'pid {pid}' for pid in pids[:5])}" if pids else ""

    def footprint(self, node: Node) -> footprints.Footprint:
        unit, manager = self._show(), os.getuid() if self.user_manager else "system"
        name = f"unit {unit['Id']} {manager} {footprints.this_host('pid')}"
        return footprints.Footprint.of([name]) | footprints.of_processes(self._pids(unit))

    def life(self, node: Node, before: str) -> Life | None:
        unit = self._show()
        if unit["ActiveState"] in systemctl.UP:
            return Life(unit["MainPID"], pid=int(unit["MainPID"] or 0))
        return Life("", systemctl.describe_exit(unit), exits=systemctl.last_exit(unit))

    def _resource_source(self, node: Node) -> resources.Source | None:
        unit = self._show()
        return resources.of_group(pids, unit["Id"]) if (pids := self._pids(unit)) else None

    def follow_logs(self, node: Node, stream: LogStream) -> None:
        unit = self._show()
        if why := self._why_not_inject(unit, node):
            raise Refused(f"The journal is not read. {why}")
        journal.follow_journal(self.user_manager, unit["Id"], stream)

    def why_not_running(self, node: Node) -> str:
        unit = self._show()
        if unit["LoadState"] == "not-found":
            return not_running(f"there is no unit {self.unit}")
        if unit["ActiveState"] not in ("active", "reloading"):
            return not_running(systemctl.describe_exit(unit) or unit["ActiveState"])
        if unit["FreezerState"] not in ("", "running"):
            return "paused"
        living = _identities(self._pids(unit))
        return why_not_working(living[0]) if living else not_running("the unit has no process")

    def _why_not_inject(self, unit: dict[str, str], node: Node) -> str:
        kind = unit["Id"].rpartition(".")[2]
        if unit["LoadState"] == "masked":
            return f"{unit['Id']} is masked: systemd would not start it again."
        if unit["LoadState"] != "loaded":
            return f"There is no unit {self.unit} on this host."
        if kind != "service":
            return f"{unit['Id']} is a {kind}. Select a service unit."
        if systemctl.is_lifeline(unit["Id"]):
            return f"{unit['Id']} keeps this host reachable."
        if unit["ActiveState"] != "active":
            return f"{unit['Id']} is {unit['ActiveState']}, not active. Start it first."
        pids = self._pids(unit)
        why = next(filter(None, map(_why_not_hit, _identities(pids))), "")
        return why or _why_not_node(node, unit["Id"], pids) or self._why_not_allowed(unit)

    def _why_not_allowed(self, unit: dict[str, str]) -> str:
        """Returns why this user may not start the unit, or "". It asks polkit by starting the active unit."""
        if os.geteuid() != 0 and not self.user_manager and not unit["Job"]:
            try:
                self._order("start", "--job-mode=ignore-dependencies", "--", unit["Id"])
            except EngineError:
                return str(processes.of_other_user(f"The unit {unit['Id']}"))
        return ""

    def _show(self) -> dict[str, str]:
        return systemctl.show(self.user_manager, self.unit)

    def _order(self, *arguments: str) -> None:
        systemctl.run_systemctl(self.user_manager, *arguments)

    def _pids(self, unit: dict[str, str]) -> list[int]:
        """Returns the unit's pids, the main one first."""
        main = int(unit["MainPID"] or 0)
        inside = systemctl.pids(unit["ControlGroup"])
        return sorted({*inside, main} - {0}, key=lambda pid: (pid != main, pid))

    # Capabilities: kill, pause, restart, host, family

    def host(self) -> str:
        return os.uname().nodename

    def capture(self, node: Node) -> Captured:
        """Records the unit's processes and dependents. Raises Refused if it is protected, Unreachable without systemd."""
        unit = self._show()
        if why := self._why_not_inject(unit, node):
            raise Refused(why)
        along = dependents.capture(self.user_manager, unit["Id"])
        return {
            "unit": unit["Id"],
            "invocation": unit["InvocationID"],
            "family": _identities(self._pids(unit)),
            "freezer": systemctl.is_freezable(unit["ControlGroup"]),
            "dependents": along,
            "why_not_restart": along["why_not_restart"],
        }

    def capture_life(self, node: Node) -> Captured:
        return self.capture(node)

    def capture_followers(self, node: Node, peers: Sequence[Node], captured: Captured) -> Captured:
        rejoining.check(node, peers, "unit", lambda: start_settings.of_unit(self.user_manager, self.unit))
        with contextlib.suppress(LookupError, psutil.Error):  # it has no processes
            processes = wrappers.read_local(member["pid"] for member in captured["family"])
            pid = wrappers.find_server(processes, captured["family"][0]["pid"], node.kind)
            return databases.capture(node, peers, processes[pid].name, pid)
        return {}

    def family(self, captured: Captured) -> list[Identity]:
        return list(captured["family"])

    def signal(self, captured: Captured, signal: str) -> None:
        """Signals the unit, and waits a limited time until systemd has noticed that its main process is gone."""
        main = self._show()["MainPID"]
        self._order("kill", f"--signal={signal}", captured["unit"])
        if captured.get("keep_down") and signal == "KILL":
            self._stop_without_dependents(captured)  # at once: RestartSec is 100 ms by default
        if main != "0" and signal not in ("STOP", "CONT"):
            wait_until(
                lambda: self._show()["MainPID"] != main,
                processes.KILL_TIMEOUT if signal == "KILL" else processes.SIGNAL_TIMEOUT,
            )

    def stop(self, captured: Captured, grace: float) -> None:
        if why := _why_not_stop(self._show()):
            raise Refused(why)
        self._order("stop", "--no-block", captured["unit"])
        wait_until(self._has_stop_begun, systemctl.ORDER_TIMEOUT)  # its dependents stop first
        if not wait_until(lambda: self._is_down() or systemctl.is_up(self._show()), grace):
            with contextlib.suppress(EngineError):  # it may have ended just now
                self.signal(captured, "KILL")
            wait_until(self._is_down, 5.0)

    def _has_stop_begun(self) -> bool:
        unit = self._show()
        return unit["ActiveState"] != "active" or not unit["Job"]

    def _is_down(self) -> bool:
        return self._show()["ActiveState"] in ("inactive", "failed")

    def start(self, node: Node, captured: Captured) -> None:
        """Starts the unit and all units that stopped along with it, unless they run."""
        if not self.running(node, captured).gone and not databases.may_start(captured):
            return
        if self._is_active_but_empty(self._show(), captured):
            self._order("restart", captured["unit"])
        dependents.start(captured.get("dependents"))
        if not systemctl.is_up(self._show()):
            captured["restarted_at"] = now_ns()
            systemctl.start(self.user_manager, captured["unit"])

    def _is_active_but_empty(self, unit: dict[str, str], captured: Captured) -> bool:
        """Returns whether the unit counts as active though it has lost all processes, as with RemainAfterExit=."""
        same = unit["InvocationID"] == captured.get("invocation")
        return same and unit["SubState"] == "exited" and bool(captured["family"]) and not self._pids(unit)

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        """Stops the unit once its main process is killed, so that Restart= does not bring it back."""
        while alive():
            killed = all(status(process) == "gone" for process in captured["family"][:1])
            if killed and not self._is_down():
                self._stop_without_dependents(captured)
            time.sleep(KEEP_DOWN_INTERVAL)

    def _stop_without_dependents(self, captured: Captured) -> None:
        """Stops the unit alone: units that require it survive a crash."""
        self._order("stop", "--job-mode=ignore-dependencies", captured["unit"])

    def let_restart(self, captured: Captured) -> None:
        """Does nothing, since `start` has systemd start the unit."""

    def running(self, node: Node, captured: Captured) -> ReadBack:
        unit = self._show()
        if self._is_active_but_empty(unit, captured):
            return ReadBack(False, f"{unit['Id']} has no processes")
        same = unit["InvocationID"] == captured.get("invocation", unit["InvocationID"])
        untouched = same and all(status(process) != "gone" for process in captured["family"][:1])
        now = unit["ActiveState"]
        return ReadBack(
            systemctl.is_up(unit), f"{unit['Id']} is {now}", untouched, returning=now == "activating"
        )

    def works(self, node: Node, captured: Captured) -> ReadBack:
        unit = databases.add_leader_details(captured, self.running(node, captured))
        return dependents.read_back(captured.get("dependents"), unit)

    def pause(self, captured: Captured) -> None:
        """Freezes the unit. If systemd can't, as without a message bus, it sends SIGSTOP instead."""
        if captured["freezer"]:
            with contextlib.suppress(EngineError):
                return self._order("freeze", captured["unit"])
        self.signal(captured, "STOP")

    def unpause(self, captured: Captured) -> None:
        if self._show()["FreezerState"] not in ("", "running"):
            self._order("thaw", captured["unit"])
        if any(self._stopped_pids()):
            self.signal(captured, "CONT")

    def unpaused(self, captured: Captured) -> ReadBack:
        """Verifies that the unit is not frozen and none of its processes is stopped."""
        unit = self._show()
        if unit["FreezerState"] not in ("", "running"):
            return ReadBack(False, f"{unit['Id']} is {unit['FreezerState']}")
        if stopped := self._stopped_pids():
            return ReadBack(
                False, f"of {unit['Id']} still stopped: {join([f'pid {pid}' for pid in stopped])}"
            )
        return ReadBack(True, f"{unit['Id']} is {unit['ActiveState']} and not paused")

    def _stopped_pids(self) -> list[int]:
        states = {process["pid"]: status(process) for process in _identities(self._pids(self._show()))}
        return [pid for pid, state in states.items() if state == psutil.STATUS_STOPPED]

    # Capability: limit

    def capture_limits(self, node: Node) -> Captured:
        """Records the unit's limits. Raises Refused if any were set at run time, since they would be lost."""
        unit = self._show()
        if why := self._why_not_inject(unit, node):
            raise Refused(why)
        if foreign := _runtime_limit_files(unit):
            raise Refused(
                f"{unit['Id']} has limits that were set at run time: {foreign[0]}. The fault could overwrite them.",
                "Remove them first.",
            )
        return {"unit": unit["Id"], "before": {name: unit[shown] for name, shown in LIMITS.items()}}

    def limit(self, captured: Captured, mark: str, cpu: float | None, memory: int | None) -> None:
        before = captured["before"]
        quota, most = systemctl.to_cpu_quota(before["CPUQuota"]), before["MemoryMax"]
        had = float(quota[:-1]) / 100 if quota else None, int(most) if most.isdecimal() else None
        group_limits.refuse_ineffective_limit(*had, cpu, memory)
        wanted = [f"CPUQuota={cpu * 100:.6g}%"] if cpu is not None else []
        wanted += [f"MemoryMax={memory}"] if memory is not None else []
        if wanted:
            self._order("set-property", "--runtime", captured["unit"], *wanted)

    def usage(self, captured: Captured, mark: str) -> Usage | None:
        return group_limits.usage(systemctl.folders(self._show()["ControlGroup"]))

    def unlimit(self, captured: Captured, mark: str) -> None:
        """Restores the unit's earlier limits, and removes the drop-in files that the fault created."""
        unit = self._show()
        if not (written := _runtime_limit_files(unit)):
            return
        before = captured["before"]
        self._order(
            "set-property",
            "--runtime",
            captured["unit"],
            f"CPUQuota={systemctl.to_cpu_quota(before['CPUQuota'])}",
            f"MemoryMax={before['MemoryMax']}",
        )
        for path in {*written, *_runtime_limit_files(self._show())}:
            Path(path).unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # the folder has other files
                Path(path).parent.rmdir()
        self._order("daemon-reload")

    def unlimited(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the unit has its earlier CPU and memory limits again."""
        unit = self._show()
        left = [f"{n}={unit[s]}" for n, s in LIMITS.items() if unit[s] != captured["before"][n]]
        if left or (left := _runtime_limit_files(unit)):
            return ReadBack(False, f"{unit['Id']} is still limited: {', '.join(left)}")
        return ReadBack(True, f"{unit['Id']} has the limits that it had before")


def _runtime_limit_files(unit: dict[str, str]) -> list[str]:
    """Returns the unit's drop-in files with limits from `systemctl set-property --runtime`."""
    names = tuple(f"/50-{name}.conf" for name in LIMITS)
    folders = (".control/", "/systemd/transient/")
    return [p for p in unit["DropInPaths"].split() if any(f in p for f in folders) and p.endswith(names)]


def _why_not_hit(process: Identity) -> str:
    """Returns why the process is protected, or "". A child that has just ended does not count."""
    why = processes.why_not_inject(process["pid"])
    return why if why and not _is_ending(process) else ""


def _is_ending(process: Identity) -> bool:
    """Returns whether the process is exiting, which makes it unreadable before it is a zombie."""
    try:
        flags = Path(f"/proc/{process['pid']}/stat").read_bytes().rpartition(b")")[2].split()[6]
    except OSError:
        return True
    return bool(int(flags) & _PF_EXITING) or status(process) == "gone" or processes.is_dying(process)


def _why_not_stop(unit: dict[str, str]) -> str:
    if unit["Transient"] != "yes":
        return ""
    return f"Can't stop {unit['Id']}: systemd forgets a transient unit once it stops. Give it a unit file."


def _why_not_node(node: Node, unit: str, pids: list[int]) -> str:
    """Returns why the unit is not the one that serves the node's address, or ""."""
    return victim_check.why_not_node(node, "unit", unit, [*pids, 1])  # systemd itself may listen for the unit


def _identities(pids: list[int]) -> list[Identity]:
    identities = []
    for pid in pids:
        with contextlib.suppress(Unreachable):
            identities.append(identity(pid))
    return identities
