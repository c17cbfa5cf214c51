"""Ends the process of a node, starts it again, and follows the process that takes its place."""

import contextlib
import signal as signals
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

import psutil

from engine.drivers.local import process_limits, systemctl
from engine.drivers.shared import former_leaders, pid_files, rejoining, restarts, starting
from engine.drivers.shared import systemd_dependents as dependents
from engine.drivers.shared.found_process import FoundProcess
from engine.drivers.shared.processes import wait_until
from engine.errors import EngineError, Refused, Unreachable
from engine.host import managers, processes, stand_in
from engine.host.network import networks
from engine.host.process_tracking import supervisord
from engine.host.processes import SIGNALS, Identity, identity, short, status
from engine.host.restarting import holding, respawn, shutdowns, successors
from engine.host.restarting.wrapping import MAX_GRACE
from engine.runtime.clock import now_ns
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack

SUPERVISOR_POLL_INTERVAL = 0.05  # seconds


@dataclass(frozen=True)
class RestartableProcess(FoundProcess):
    """The process driver's capabilities to kill, restart and keep down. Each works on a captured process."""

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        supervisor = (
            managers.from_captured(captured)
            or captured["unit"][1]
            or successors.supervisor_of(captured["place"])
        )
        captured["supervised"] = bool(supervisor)

    def signal(self, captured: Captured, signal: str) -> None:
        """Signals all processes of the node, and waits for their end, which is slow if they are large.

        Raises Refused, without a signal, if the node's network namespace would vanish with them.
        """
        self._check_namespace_survives(captured)
        captured["killed"] = processes.ticks()
        captured.pop("start_tried", None)
        for process in captured["family"]:
            processes.send(process, SIGNALS[signal])
        wait_until(
            lambda: all(map(processes.has_ended, captured["family"])),
            processes.KILL_TIMEOUT if signal == "KILL" else processes.SIGNAL_TIMEOUT,
        )

    def _check_namespace_survives(self, captured: Captured) -> None:
        """Raises Refused where the node's network namespace would vanish with its last process."""
        networks.refuse_last_in_namespace(
            captured.get("network", 0), [process["pid"] for process in captured["family"]]
        )

    def stop(self, captured: Captured, grace: float) -> None:
        self._check_namespace_survives(captured)
        if (manager := managers.from_captured(captured)) and manager.stop():
            captured["killed"] = processes.ticks()
            return
        with shutdowns.record_shutdown(captured["family"][0]):
            self._shut_down(captured, grace)

    def _shut_down(self, captured: Captured, grace: float) -> None:
        main = captured["family"][0]
        usual = shutdowns.signal_for(main, captured.get("kind", ""))
        processes.send(main, signals.Signals[captured.get("stop_signal", usual.name)])
        if not wait_until(lambda: status(main) == "gone", grace):
            self.signal(captured, "KILL")
            wait_until(lambda: status(main) == "gone", 5.0)
        captured["killed"] = processes.ticks()

    def start(self, node: Node, captured: Captured) -> None:
        """Starts the node if it is down and no supervisor starts it in time.

        A node with a manager is left to it, and a former leader is never started as a second one.
        Idempotent; a killed process that still ends does not count.
        """
        self.finish_shutdown(captured)
        if manager := managers.from_captured(captured):
            captured["asked"] = manager.start(captured) or captured.get("asked", False)
            return
        began = time.monotonic()
        while not self._current_pid(node, captured):
            if captured.get("unit", ("", ""))[1] or not self._may_supervisor_restart(captured):
                return self._start_unaided(captured, time.monotonic() - began)
            time.sleep(SUPERVISOR_POLL_INTERVAL)  # the supervisor does not announce the new process
        dependents.start(captured.get("dependents"))

    def finish_shutdown(self, captured: Captured) -> None:
        """Ends a process whose shutdown has begun, also if the run that began it is dead."""
        main = captured["family"][0]
        with shutdowns.take_over_shutdown(main) as begun:
            if begun and status(main) != "gone":
                self._shut_down(captured, MAX_GRACE)
        wait_until(lambda: not processes.is_dying(main), processes.KILL_TIMEOUT)

    def current(self, node: Node, captured: Captured) -> int:
        """Returns the pid of the captured process or of its successor, which may still be starting; or 0."""
        return self._current_pid(node, captured)

    def _start_unaided(self, captured: Captured, waited: float) -> None:
        """Starts a node that no supervisor has started in `waited` seconds."""
        how: respawn.Launch | None = captured["how"]
        unit = captured.get("unit", ("", ""))[1]
        try:
            argv = former_leaders.safe_start_command(
                captured, how["argv"] if how and not (unit or self.restart_command) else None
            )
            argv = argv and rejoining.rejoin_command(captured, argv)
        except Refused as refused:
            captured["left_down"] = str(refused)
            return
        captured.pop("left_down", None)
        began = now_ns()
        if unit:
            self._start_unit(captured)
        elif how:
            _count_wait(captured, waited)
            self._clear_pid_file(captured)
            started = self._start(captured, {**how, "argv": argv or how["argv"]})
            if "place" in captured:
                stand_in.watch(captured["place"], started)
        elif (program := captured.get("supervisord")) and supervisord.state(program) in supervisord.RESTING:
            _count_wait(captured, waited)
            captured["asked"] = True
            supervisord.start(program)
        else:
            return
        captured["restarted_at"] = began

    def _clear_pid_file(self, captured: Captured) -> None:
        """Removes a stale pid file if an earlier start has failed, since the file may have blocked it."""
        if self.pid_file and (captured.get("start_tried") or captured.get("stay_up")):
            pid_files.remove_stale(self._pid_file_path())
            captured["pid_file_patience"] = captured.get("pid_file_patience") or pid_files.MIN_PATIENCE
        captured["start_tried"] = True

    def _has_pid_file(self, captured: Captured) -> bool:
        """Returns False while a new process may still write its pid file. After that time, writes it if needed."""
        if not (patience := captured.get("pid_file_patience")):
            return True
        new = starting.noted_if_running(self._pid_file_path())
        serves = new and successors.listens(captured["place"], new["pid"])
        return pid_files.settle(self._pid_file_path(), successors.SETTLED if serves else patience)

    def _start_unit(self, captured: Captured) -> None:
        """Starts the node through systemd, since a process that chaosboard starts would be outside its unit."""
        user, unit = captured["unit"]
        dependents.start(captured.get("dependents"))
        systemctl.start(user, unit)
        with contextlib.suppress(Unreachable):
            self._record_replacement(captured, identity(int(systemctl.show(user, unit)["MainPID"])))

    def _may_supervisor_restart(self, captured: Captured) -> bool:
        main, place = captured["family"][0], captured.get("place")
        if place is None or status(main) != "gone":
            return False
        since = captured.get("released") or captured.get("killed") or place["since"]
        return successors.is_too_early_to_start(place, main, since)

    def start_in(
        self, node: Node, captured: Captured, environ: Mapping[str, str | None], before: Sequence[str]
    ) -> None:
        """Starts the node with changed variables (None removes one), behind the command prefix `before`.

        The prefix runs with chaosboard's rights, which are dropped after it.
        """
        how: respawn.Launch | None = captured["how"]
        if not how:
            raise Refused(
                f"{node.name} is started by another program, so chaosboard can't change its environment."
            )
        argv = former_leaders.safe_start_command(captured, None if self.restart_command else how["argv"])
        how = {**how, "argv": rejoining.rejoin_command(captured, argv or how["argv"])}
        changed = {**how["environ"], **environ}
        kept = {key: value for key, value in changed.items() if value is not None}
        if not before:
            self._start(captured, {**how, "environ": kept})
            return
        argv = [
            *before,
            *restarts.switch_user_prefix(how),
            respawn.executable(how) or how["argv"][0],
            *how["argv"][1:],
        ]
        self._start(captured, {**how, "argv": argv, "environ": kept, "program": "", "uid": None})

    def _start(self, captured: Captured, how: respawn.Launch) -> Identity:
        """Kills the node's orphans, starts its process in its old network, and records the new pid."""
        place = networks.path_for_restart(captured.get("network", 0), captured.get("network_cookie", 0))
        for process in captured["family"][1:]:
            processes.send(process, signals.SIGKILL)  # orphans would still hold the port
        has_file = not (self.pid or self.port or self.match)
        file = self._pid_file_path() if has_file and not captured.get("pid_file_patience") else None
        start = partial(respawn.start, how, file)
        with self._heirs() if _is_portless(captured) else contextlib.nullcontext() as known:
            started = networks.inside(place, start) if place else start()
            if known:
                known.claim(started["pid"])
        if file is None:  # a file has the pid already, or by now that of a program in the background
            self._record_replacement(captured, started)
            wait_until(lambda: self._has_pid_file(captured), processes.KILL_TIMEOUT)
        return started

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        if manager := managers.from_captured(captured):
            manager.keep_down(captured, alive)
        else:
            holding.keep_down(captured["place"], alive)

    def let_restart(self, captured: Captured) -> None:
        """Starts the time that the supervisor gets for a restart. A repeated rollback does not reset it."""
        captured.pop("killed", None)
        captured.setdefault("released", processes.ticks())

    def running(self, node: Node, captured: Captured) -> ReadBack:
        if pid := self._current_pid(node, captured):
            untouched = pid == captured["family"][0]["pid"]
            return ReadBack(
                True, f"{short(pid)} is running", untouched, own_wait=captured.get("own_wait", 0.0)
            )
        return restarts.explain_down(node.name, captured)

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Verifies that the node runs, listens where it did, and has rejoined its cluster."""
        pid = self._current_pid(node, captured)
        answer = (
            restarts.check_restarted(node.name, captured, pid)
            if pid
            else restarts.explain_down(node.name, captured)
        )
        if answer.gone and not self._has_pid_file(captured):
            answer = ReadBack(
                False, f"{short(pid)} is running, but has not written its pid file", returning=True
            )
        if answer.gone and not answer.untouched:
            answer = process_limits.check_scope_lost((captured["how"] or {}).get("scope"), pid) or answer
        answer = former_leaders.read_back(captured, answer)
        answer = rejoining.read_back(captured, answer)
        answer = dependents.read_back(captured.get("dependents"), answer)
        return replace(answer, own_wait=captured.get("own_wait", 0.0))

    def _current_pid(self, node: Node, captured: Captured) -> int:
        """Returns the pid of the captured process or of its replacement, or 0 if neither runs."""
        main: Identity = captured["family"][0]
        if status(main) not in ("gone", psutil.STATUS_STOPPED):
            return main["pid"]
        if manager := managers.from_captured(captured):
            return self._accept_manager_pid(manager.current(captured), captured)
        with contextlib.suppress(EngineError):
            pid = self._pid_or_replacement(self.pid) if self.pid else self.find(node)
            is_other = pid and identity(pid) in captured.get("other_servers", ())
            if pid and not is_other and pid not in {process["pid"] for process in captured["family"]}:
                return pid
        while "place" in captured and (successor := self._successor(captured["place"])):
            with contextlib.suppress(Unreachable):  # it has just gone to the background: its child is next
                self._record_replacement(captured, identity(successor))
                return successor
        return self._still_starting(captured) or self._find_unrecorded_replacement(captured)

    def _accept_manager_pid(self, pid: int, captured: Captured) -> int:
        """Returns `pid` if it replaces the captured process, or else 0. Leaves pid files to the manager."""
        if pid in (0, captured["family"][0]["pid"]):
            return 0
        if self.pid is not None and self._pid_or_replacement(self.pid) != pid:
            with contextlib.suppress(Unreachable):
                self._record_replacement(captured, identity(pid))
        return pid

    def _find_unrecorded_replacement(self, captured: Captured) -> int:
        """Returns the pid of a replacement whose starter was killed before it could record it, or 0."""
        old = captured["family"][0]
        if not captured["how"]:
            return 0
        with self._heirs() if _is_portless(captured) else contextlib.nullcontext() as known:
            # A worker that was just started may not have the title yet by which it is found.
            if known and (untitled := known.own() - {process["pid"] for process in captured["family"]}):
                return min(untitled)
            successor = respawn.find_unrecorded_start(
                captured["how"], old, known.claimed_by_others() if known else ()
            )
            if known and successor:
                known.claim(successor["pid"])
        if successor is None:
            return 0
        self._record_replacement(captured, successor)
        return successor["pid"]


def _count_wait(captured: Captured, waited: float) -> None:
    """Records the seconds spent waiting in vain for a supervisor, which don't count as recovery time."""
    if waited > SUPERVISOR_POLL_INTERVAL:
        captured["own_wait"] = captured.get("own_wait", 0.0) + waited


def _is_portless(captured: Captured) -> bool:
    return "place" in captured and not captured["place"]["endpoints"]
