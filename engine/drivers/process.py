"""Processes of this host: adopted by pid, pid file, port or command line, or started by chaosboard."""

import contextlib
import os
import shutil
import signal as signals
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import ClassVar

import psutil

from engine import state
from engine.drivers import Life, Selector
from engine.drivers.local import process_limits, systemctl, victim_check
from engine.drivers.server_settings import start_settings
from engine.drivers.shared import former_leaders, pid_files, rejoining, supervised
from engine.drivers.shared import systemd_dependents as dependents
from engine.drivers.shared.host_nodes import Servers
from engine.drivers.shared.restartable_process import RestartableProcess
from engine.drivers.shared.started_output import keep_masked_end
from engine.errors import EngineError, Refused, Unreachable
from engine.host import managers, processes, resources
from engine.host.commands import INHERITED
from engine.host.control_groups import cgroups
from engine.host.managers import pm2
from engine.host.network import networks
from engine.host.process_tracking import host_snapshot, supervisord
from engine.host.processes import Identity, describe, identity, short, status
from engine.host.restarting import respawn, restartable, successors
from engine.host.restarting.command_lines import HiddenCommandLine
from engine.secrets import reveal_arguments
from engine.target import Node
from engine.target.capabilities import Captured, Limit, ReadBack, Usage


@dataclass(frozen=True)
class Process(RestartableProcess):
    """A process on this host. Fill in one of the settings that identify it."""

    shows_effect: ClassVar[bool] = True
    finder: ClassVar[type[Selector] | None] = Servers

    # What the board asks

    @host_snapshot.once
    def why_not_inject(self, node: Node) -> str:
        try:
            pid = self.find(node)
            return processes.why_not_inject(pid) or self._why_not_node(node, pid)
        except EngineError as error:
            return str(error)

    def why_not_restart(self, node: Node) -> str:
        try:
            pid = self.find(node)
            if manager := managers.find(pid, self.port):
                return manager.why_not_start()
            self._launch(node, pid)
            return str(dependents.capture(*systemctl.unit_of(pid)).get("why_not_restart", ""))
        except EngineError as error:
            return str(error)

    def why_not_keep_down(self, node: Node) -> str:
        with contextlib.suppress(EngineError):  # `why_not_inject` tells of those
            if manager := managers.find(self.find(node)):
                return manager.why_not_keep_down()
        return ""

    @host_snapshot.once
    def _launch(self, node: Node, pid: int) -> respawn.Launch | None:
        """Returns how to restart the process, or None if its supervisor or parent does that.

        Raises Refused where it could not be started again as it was.
        """
        if restartable.is_worker(pid):
            return None
        try:
            told = (node._answers or {}).get("arguments", ())
            return respawn.capture(pid, reveal_arguments(self.restart_command), node.connection.login(), told)
        except Refused as refused:
            if systemctl.unit_of(pid)[1] or (
                isinstance(refused, HiddenCommandLine) and supervised.is_started_again(pid)
            ):
                return None
            raise

    @host_snapshot.once
    def _why_not_node(self, node: Node, pid: int) -> str:
        """Returns why the process is not the one that serves the node's address, or ""."""
        pids = [process["pid"] for process in processes.tree(pid)]
        if not victim_check.why_not_node(node, "process", "", pids):  # masking its command line takes time
            return ""
        manager = managers.find(pid)
        listeners = manager.listeners() if manager else ()
        return victim_check.why_not_node(node, "process", describe(pid), [*pids, *listeners])

    def victim(self, node: Node) -> str:
        try:
            return describe(self.find(node))
        except EngineError:
            return ""

    def life(self, node: Node, before: str) -> Life | None:
        try:
            process = self._find_even_if_port_closed(node)
        except Unreachable:
            return Life("")
        age = (processes.ticks() - process["started"]) / processes.TICKS_PER_SECOND
        return Life(f"{process['pid']} {process['started']}", age=age, pid=process["pid"])

    def _resource_source(self, node: Node) -> resources.Source | None:
        pid = self.find(node)
        app = pm2.find(pid, self.port)
        return resources.of_processes([process["pid"] for process in app.family(pid)] if app else [pid])

    def starts(self) -> bool:
        return bool(self.command)

    def why_not_start(self) -> str:
        program = self.command[0]
        path = Path(self.cwd or state.root() / "started", program) if os.path.sep in program else program
        return "" if shutil.which(path) else f"There is no program {program} on this host."

    def prepare(self, node: Node) -> bool:
        """Starts `command` if it is set and not yet running. Returns whether it did."""
        if not self.command:
            return False
        try:
            self.find(node)
            return False
        except Unreachable:
            folder = Path(self.cwd) if self.cwd else state.root() / "started"
            folder.mkdir(parents=True, exist_ok=True)
            environ = {name: os.environ[name] for name in INHERITED if name in os.environ}
            environ[state.OWNER] = str(state.root())
            log = self._pid_file_path().with_suffix(".log")
            log.parent.mkdir(parents=True, exist_ok=True)
            log.touch(mode=0o600)
            how: respawn.Launch = {
                "argv": reveal_arguments(self.command),
                "cwd": str(folder),
                "environ": environ,
                "output": str(log),
            }
            started = respawn.start(how)
            state.write_quickly(self._pid_file_path(), f"{started['pid']}\n")
            return True

    def release(self, node: Node) -> None:
        """Stops the process that `prepare` started, and deletes or masks its output file."""
        if self.command:
            output = self._pid_file_path().with_suffix(".log")
            try:
                self.stop(self.capture(node), grace=5.0)
            except Unreachable:
                if node.quotable:
                    keep_masked_end(output, self.command)
                    return
            output.unlink(missing_ok=True)

    def why_not_offered(self, capability: type) -> str:
        return cgroups.why_not_available() if capability is Limit else ""

    # Capabilities: host, family, pause and limit, and the capture that all of them work on

    def host(self) -> str:
        return os.uname().nodename

    def family(self, captured: Captured) -> list[Identity]:
        return list(captured["family"])

    def capture(self, node: Node) -> Captured:
        """Records the process tree and how to restart it. Raises Refused if it is protected, Unreachable if down."""
        pid = self.find(node)
        if why := processes.why_not_inject(pid) or self._why_not_node(node, pid):
            raise Refused(why)
        manager = managers.find(pid, self.port)
        family = manager.family(pid) if manager else processes.tree(pid)
        launch, why = None, manager.why_not_start() if manager else ""
        try:
            launch = None if manager else self._launch(node, pid)
        except Refused as refused:  # which matters only to the faults that end it
            why = str(refused)
        unit = (False, "") if manager else systemctl.unit_of(pid)
        along = dependents.capture(*unit)
        return {
            "family": family,
            "how": launch,
            "why_not_restart": why or along.get("why_not_restart", ""),
            "why_not_stay_down": manager.why_not_stay_down() if manager else "",
            "manager": managers.dump(manager),
            "network": networks.inode_or_zero(pid),
            "network_cookie": networks.read_cookie(f"/proc/{pid}/ns/net")
            if networks.is_in_other_network(pid)
            else 0,
            "place": successors.capture(family),
            "unit": unit,
            "supervisord": None if launch or manager else supervisord.find(pid),
            "dependents": along,
            "kind": node.kind,
            "address": node.own_address,
            "may_answer_when_down": victim_check.is_one_of_several(
                node, pid, manager.listeners() if manager else ()
            ),
            "pid_file_patience": pid_files.patience(self._pid_file_path(), family[0])
            if self.pid_file
            else 0.0,
        }

    @host_snapshot.once
    def may_restart_unhealthy(self, node: Node) -> bool:
        """Returns whether the process has a supervisor, other than a terminal or test that runs chaosboard."""
        supervisor = successors.supervisor_of(successors.capture([identity(self.find(node))]))
        return supervisor > 0 and supervisor not in processes.ancestors(os.getpid())

    def capture_followers(self, node: Node, peers: Sequence[Node], captured: Captured) -> Captured:
        """Records who may take over as leader while the process is down, and how it then rejoins."""
        if "unit" not in captured or managers.from_captured(
            captured
        ):  # a fault may capture less, and leave it running
            return {}
        pid = captured["family"][0]["pid"]
        followers = former_leaders.capture(node, peers, pid)
        if not self.restart_command and not captured["unit"][1]:  # else people have said who starts it
            former_leaders.refuse_unseen_standbys(node, pid, followers)
        others = {"other_servers": victim_check.other_servers(node, captured["family"])}
        return followers | others | self._capture_rejoining(node, peers, captured)

    def _capture_rejoining(self, node: Node, peers: Sequence[Node], captured: Captured) -> Captured:
        """Checks that the node's start settings let it rejoin its cluster, and records needed changes."""
        how = captured["how"]
        if captured["unit"][1]:
            rejoining.check(node, peers, "unit", partial(start_settings.of_unit, *captured["unit"]))
        elif how and (self.restart_command or supervisord.find(captured["family"][0]["pid"])):
            starter = "restart_command" if self.restart_command else "program in supervisord"
            rejoining.check(node, peers, starter, partial(start_settings.launch_settings, how))
        elif how:
            return rejoining.capture(node, peers, how)
        return {}

    def pause(self, captured: Captured) -> None:
        """Sends SIGSTOP to the process tree, including children that were forked since the capture.

        The oldest children stop last. They replicate what the younger ones acknowledge until those have stopped.
        """
        family = running = captured["family"]
        processes.send(family[0], signals.SIGSTOP)
        family += [process for process in processes.current_family(family) if process not in family]
        while running:
            for process in sorted(running, key=lambda each: each["started"], reverse=True):
                processes.send(process, signals.SIGSTOP)
            running = [process for process in processes.current_family(family) if process not in family]
            family += running  # the record then names them, in case their parent dies

    def unpause(self, captured: Captured) -> None:
        for process in reversed(processes.current_family(captured["family"])):
            processes.send(process, signals.SIGCONT)

    def unpaused(self, captured: Captured) -> ReadBack:
        """Verifies that none of the node's processes is still stopped."""
        main = captured["family"][0]["pid"]
        states = [status(process) for process in captured["family"]]
        if states[0] == "gone":
            return ReadBack(True, f"pid {main} ended while it was paused")
        stopped = states.count(psutil.STATUS_STOPPED)
        if stopped:
            return ReadBack(False, f"{stopped} of its processes are still stopped")
        return ReadBack(True, f"{short(main)} is running again")

    def capture_limits(self, node: Node) -> Captured:
        return process_limits.capture(self.capture(node)["family"])

    def limit(self, captured: Captured, mark: str, cpu: float | None, memory: int | None) -> None:
        process_limits.limit(captured, mark, cpu, memory)

    def usage(self, captured: Captured, mark: str) -> Usage | None:
        return process_limits.usage(captured, mark)

    def unlimit(self, captured: Captured, mark: str) -> None:
        process_limits.restore_limits(captured, mark)

    def unlimited(self, captured: Captured, mark: str) -> ReadBack:
        return process_limits.verify_limits_restored(captured, mark)
