"""Injects the faults of one run at their times, keeps their leases alive, and rolls them back.

A window goes from "planned" through "injecting", "active" and "healing" (its rollback) to the state that the
verification finds, such as "clean". Its undo records are on disk before anything is injected.
"""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine import undo
from engine.errors import EngineError, NodeNotStarted, Refused
from engine.experiment import Experiment
from engine.faults import Selection
from engine.judge.result import lateness
from engine.run.injection import fault_texts, losses, overlaps, victims
from engine.run.injection.preparer import LOOK_INTERVAL, Preparer, time_limit
from engine.run.injection.readiness import Readiness
from engine.run.injection.sampler import Sampler
from engine.run.injection.window import FaultWindow as FaultWindow
from engine.run.watchers.restarted_nodes import Comeback
from engine.run.watchers.socket_watch import SocketWatch
from engine.run.watchers.wrong_victim import WrongVictims
from engine.runtime.clock import now_ns
from engine.target import Target
from engine.target.capabilities import Delayed
from engine.undo import Healed, UndoRecord, warden

Report = Callable[[FaultWindow], None]


class Injector(Preparer):
    """Carries out the schedule. Injections and rollbacks run in threads, while the caller calls `tick` often.

    `report` gets every change of a window before the next action, and returns when the change is stored.
    """

    def __init__(
        self,
        experiment: Experiment,
        target: Target,
        state: Path,
        run: str,
        report: Report,
        permit_fault: Callable[[Target], None] | None = None,
    ) -> None:
        super().__init__(experiment, target, state, run, permit_fault)
        self._report = report
        self.readiness: Readiness | None = None  # set at the end of the baseline
        self.wrong_victims: WrongVictims | None = None  # set at the end of the baseline
        self.services: Sequence[Target] = ()  # all services of the run: any may call a node with a fault
        self._socket_watches: dict[str, SocketWatch] = {}  # by the id of each window that became active
        self._restart_watch: Comeback | None = None  # from a rollback until the next fault begins
        self._start_timeout = experiment.recovery.timeout
        self._records_checked_at = 0.0  # monotonic seconds
        self._retry_at = 0.0  # monotonic seconds before which no waiting window is tried again

    def tick(self, began: int) -> None:
        """Begins and ends the faults that are due. `began` is the start of the fault phase, in monotonic ns."""
        self._phase_began = began
        self._advance_nested()
        for window in self.windows:
            if window.state == "active" and now_ns() >= window.ends and not window.awaits_outer:
                for effect_sampler in window.samplers:
                    effect_sampler.ask_last()  # requests one last measurement before the rollback
                self._start_rollback(window)
            elif window.state == "injecting" and now_ns() >= window.ends:
                window.over = True
        for window in sorted(self.upcoming(), key=lambda window: window.start):
            is_due = now_ns() >= self.due_at(window) and time.monotonic() >= self._retry_at
            group = [other for other in self.upcoming() if other.begins_with(window)] if is_due else []
            if not group:
                continue
            if not any(map(self._waits_for_restart, group)) and not self._try_to_begin(group):
                self._retry_at = time.monotonic() + LOOK_INTERVAL
            for waiting in (other for other in group if other.state == "planned"):
                waiting.waited = True
        self.watch_over()

    def watch_over(self) -> None:
        """Reports the injections and rollbacks that have finished, and shows the rollback watchdog that the run is alive.

        The watchdog (`warden`) is a separate process. It rolls a fault back if the run stops renewing that fault's lease.
        """
        if self._restart_watch and self._restart_watch.ended:
            self._roll_back_again(self._restart_watch)
        for window in self.windows:
            if window.state == "injecting" and all(f.done() for f in window.work):
                self._finish_injection(window)
            elif window.state == "healing" and all(f.done() for f in window.work):
                self._report_rollback(window)
                self._watch_restarted_nodes(window)
            elif window.state == "active":
                self._note_early_ends(window)
                if self._has_ended_by_itself(window) and not window.awaits_outer:
                    self._start_rollback(window)
        self._renew_leases()
        if time.monotonic() - self._records_checked_at >= LOOK_INTERVAL and self.unfinished():
            self._records_checked_at = time.monotonic()
            for window in self.windows:
                if window.state == "active" and all(undo.is_clean(self.state, r) for r in window.records):
                    self._note_outside_rollback(window)
            warden.ensure(self.state)

    def preview(self, window: FaultWindow) -> Selection:
        """Returns the nodes that this planned fault will hit, if nothing changes until it is due."""
        return victims.preview(self, window)

    def _try_to_begin(self, group: list[FaultWindow]) -> bool:
        """Prepares and reports all faults that have the same time, and only then starts their injections.

        Returns False if a fault must wait.
        """
        prepared = self._prepare_together(group)
        if prepared:
            self._stop_restart_watch()
        for window in prepared:
            self._announce(window)
        for window in prepared:
            window.injected_at = now_ns()
            window.ends = window.injected_at + int(window.seconds * 1e9)
            undo.begin_together(window.step.fault, window.records)
        for window in prepared:
            self._start_injection(window)
        return len(prepared) == len(group)

    def _announce(self, window: FaultWindow) -> None:
        """Reports that the injection begins, and shortens the undo records' expiry now that preparation is over."""
        window.due = self._phase_began + int(window.start * 1e9)
        if window.waited:
            self._postpone(self.upcoming(), (now_ns() - window.due) / 1e9)
        window.records = [
            undo.shorten(self.state, record, time_limit(window, piece.fault))
            for record, piece in zip(window.records, window.selection.pieces, strict=True)
        ]
        self._set_state(window, "injecting", window.text)

    def _start_injection(self, window: FaultWindow) -> None:
        if window.step.fault.sequential:
            window.work = [self._pool.submit(self._inject_one_by_one, window)]
        else:
            lasts = window.seconds + undo.LEASE + (losses.SPARE_TIME if window.step.loss else 0.0)
            window.work = [
                self._pool.submit(self._inject, window, record, lasts) for record in window.records
            ]
        self._keep_gaps_after(window)

    def _keep_gaps_after(self, window: FaultWindow) -> None:
        """Postpones the upcoming faults by as much as this one was slow to begin."""
        due, injected_at = self._phase_began / 1e9 + window.start, (window.injected_at or 0) / 1e9
        self._postpone(self.upcoming(), lateness(due, injected_at))

    def _inject(self, window: FaultWindow, record: UndoRecord, *lasts: float) -> UndoRecord:
        """Injects the fault into the node of one record, and starts to measure its effect there."""
        try:
            with undo.hurried():
                active = undo.inject(self.state, record, *lasts)
        except NodeNotStarted:
            window.not_started.add(record.id)
            raise
        window.looks[record.id] = Sampler(
            window.step.fault, record.node_name, window.planned, lambda: undo.effect(active)
        )
        return active

    def _inject_one_by_one(self, window: FaultWindow) -> None:
        """Injects a sequential fault, such as a rolling restart, and waits for each node before the next one."""
        for record in window.records:
            # The fault's time is up, or an earlier node did not come back, so this node is skipped.
            if window.over or window.stopped_because:
                window.missed.append(record.node_name)
                continue
            try:
                self._inject(window, record)
            except EngineError:
                is_time_up = window.over or undo.remaining(record) <= 0
                if not (is_time_up and undo.is_clean(self.state, record)):
                    raise  # otherwise the fault ended in the middle of a slow restart, and the node is back
            if self.readiness and record is not window.records[-1]:
                window.stopped_because = self.readiness.wait(window, record.node_name)

    def _finish_injection(self, window: FaultWindow) -> None:
        """Reports the fault as active. If the injection failed on any node, it starts the rollback and raises."""
        self.standby.dismiss(window.id)
        if errors := [e for f in window.work if (e := f.exception())]:
            self._start_rollback(window)
            raise errors[0] if isinstance(errors[0], EngineError) else EngineError(str(errors[0]))
        window.begin_later(_delay_of_effect(window.work))
        self._keep_gaps_after(window)
        if window.step.loss:
            window.records = [future.result() for future in window.work]
            active = [part for part in self.parts_of(window) if part.state == "active"]
            losses.hold_together(self.state, [window, *active])
        elif not window.step.fault.sequential:
            self._settle_end(window)
        services = [*self.services, *filter(None, [window.step.destination])]
        self._socket_watches[window.id] = SocketWatch(window.step.fault, self.service_of(window), services)
        self._set_state(window, "active", fault_texts.describe_active(window))

    def _settle_end(self, window: FaultWindow) -> None:
        """Counts the fault's duration from when it took effect on its last node, and ends all nodes together."""
        records: list[UndoRecord] = [future.result() for future in window.work]
        last_end = max(record.ends or 0.0 for record in records)
        window.ends = int((last_end - undo.LEASE) * 1e9)
        for i, record in enumerate(records):
            if (missing := last_end - (record.ends or 0.0)) > undo.LEASE / 2:
                with suppress(EngineError):  # it ends early on that node, which its sampler then reports
                    records[i] = undo.extend(self.state, record, missing)
        window.records = records

    def extend(self, id: str, seconds: float) -> FaultWindow:
        """Lets an active fault last `seconds` longer. If it raises Refused, the fault's end stays as it was."""
        window = next((w for w in self.windows if w.id == id), None)
        if window is None or window.state != "active":
            raise Refused("The fault is not active." if window else f"Unknown fault {id}.")
        end = window.ends + int(seconds * 1e9)
        parts = self.parts_of(window)
        if any(part.state != "active" for part in parts):
            raise Refused("The fault is not active on all its nodes.")
        if why := next((why for part in parts for r in part.records if (why := undo.why_not_extend(r))), ""):
            raise Refused(f"{window.line} cannot be extended: {why}")
        if any(self.due_at(planned) < end for planned in self.upcoming()):
            raise Refused("The extension would overlap the next fault.", "Request a shorter extension.")
        for part in parts:
            part.records = [undo.extend(self.state, r, seconds) for r in part.records]
            part.ends = end
            part.seconds += seconds
        return window

    def _note_early_ends(self, window: FaultWindow) -> None:
        """Notes how long the fault lasted on each node where the measurement of its effect (the sampler) saw it end early."""
        for sampler in window.samplers:
            if sampler.ended_after:
                window.lasted.setdefault(sampler.node, sampler.ended_after)

    def _has_ended_by_itself(self, window: FaultWindow) -> bool:
        """Returns whether the fault is over on all nodes, although neither the watchdog nor a user is rolling it back."""
        if not window.samplers or not all(sampler.ended_after for sampler in window.samplers):
            return False
        stored = (undo.record_of(self.state, record.id) for record in window.records)
        return any(record and record.state == "active" for record in stored)

    def _note_outside_rollback(self, window: FaultWindow) -> None:
        """Reports a fault that the rollback watchdog or a user has rolled back before its end."""
        for sampler in window.samplers:
            sampler.end()
        self._note_early_ends(window)
        self._report_rollback(window)

    def _start_rollback(self, window: FaultWindow) -> None:
        """Reports that the rollback begins, and starts it on all nodes in parallel."""
        self._set_state(window, "healing", window.early_end)
        window.work = [
            self._pool.submit(self._sample_and_roll_back, window, record) for record in window.records
        ]

    def _sample_and_roll_back(self, window: FaultWindow, record: UndoRecord) -> Healed | None:
        """Rolls the fault back on one node, after the last sample of its effect if one was asked for."""
        if sampler := window.looks.get(record.id):
            sampler.finish()
        return undo.heal_and_wait(self.state, record.id)

    def heal_all(self) -> None:
        """Rolls back every fault that has begun, in parallel, and waits until all rollbacks are verified."""
        for window in self.windows:
            window.over = True
            if window.state == "injecting":
                _wait_for_all(window.work)
            if window.records and window.state in ("planned", "injecting", "active"):
                self._start_rollback(window)
        for window in self.windows:
            if window.state == "healing":
                _wait_for_all(window.work)
                self._report_rollback(window)

    def _report_rollback(self, window: FaultWindow) -> None:
        """Reports the state that the rollback has left, and whether the fault has tested what it is for."""
        watch = self._socket_watches.pop(window.id, None)
        bypassed_by_unix_socket = watch.stop() if watch else ""
        has_reached_end = now_ns() >= window.ends > 0
        if has_reached_end or window.lasted:  # otherwise the run was aborted
            self._note_early_ends(window)
            window.lasted |= {sampler.node: 0.0 for sampler in window.samplers if sampler.never_held}
            window.untested = (
                self._why_wrong_victim(window)
                or window.why_not_held()
                or bypassed_by_unix_socket
                or losses.why_not_whole(window, self.parts_of(window))
                or overlaps.why_apart(self, window)
                or self._shortfall_of_step(window)
            )
        later_faults = [w for w in self.upcoming() if w.follows(window)]
        self._postpone(later_faults, window.delay + window.own_wait)
        state, text = outcome(self.state, window.records)
        self._set_state(window, state, "; ".join(filter(None, [window.early_end, text])))
        self.failed_starts.add_of(self.service_of(window).name, window)

    def _why_wrong_victim(self, window: FaultWindow) -> str:
        """Returns a text if addresses kept answering while their node was down, as when the wrong process was hit. Else ""."""
        if not self.wrong_victims:
            return ""
        return self.wrong_victims.why_not_tested(window, self.service_of(window).name)

    def _shortfall_of_step(self, window: FaultWindow) -> str:
        """Returns the measured effect, such as `hit 0 requests`, if it was too small in every injection of this step, or else "".

        A step that repeats its fault has several windows. Only the last gets this text, since a single one may meet no request.
        """
        windows = [other for other in self.windows if other.step is window.step]
        any_had_enough_effect = any(other.effect and not other.shortfall for other in windows)
        shortfalls = [other.shortfall for other in windows if other.shortfall]
        return shortfalls[-1] if window is windows[-1] and shortfalls and not any_had_enough_effect else ""

    def _watch_restarted_nodes(self, window: FaultWindow) -> None:
        """Starts a thread (`Comeback`) that watches whether the nodes stay up, after this fault's first rollback started them.

        Nothing is watched while another fault is in place, since that fault might be why a node exits.
        """
        is_first_verified_rollback = not window.healed_again and window.state == "clean"
        if is_first_verified_rollback and Comeback.is_needed_after(window) and not self.unfinished():
            self._restart_watch = Comeback(window, self._start_timeout)
            self._restart_watch.start()

    def _stop_restart_watch(self) -> None:
        if self._restart_watch:
            self._restart_watch.close()
        self._restart_watch = None

    def _waits_for_restart(self, window: FaultWindow) -> bool:
        """Returns whether this fault must wait for the nodes that the last rollback has started.

        If it repeats the same fault, the planned pause between the two counts from when those nodes are up.
        """
        if self._restart_watch is None:
            return False
        last = self._restart_watch.window
        is_repeat = window.step is last.step
        planned_pause = window.start - last.start - last.planned if is_repeat else 0.0
        return not self._restart_watch.is_up_for(planned_pause)

    def _roll_back_again(self, watch: Comeback) -> None:
        """Repeats a rollback for the nodes that it had started, but that exited again. Only the outcome is reported."""
        self._stop_restart_watch()
        watch.window.state, watch.window.healed_again = "healing", True
        watch.window.work += [
            self._pool.submit(undo.heal_again, self.state, record, watch.stay_up) for record in watch.ended
        ]

    @property
    def stays_up(self) -> bool:
        """Tells whether all faults are over, and the nodes that the last rollback started have run long enough to trust them."""
        return not self.unfinished() and (self._restart_watch is None or self._restart_watch.is_proven)

    @property
    def keeps_exiting(self) -> bool:
        """Tells whether a node exited again after a repeated rollback had started it, even if it is up at this moment."""
        return any(window.healed_again and window.state != "clean" for window in self.windows)

    def close(self) -> None:
        """Stops all threads. It rolls nothing back, so call `heal_all` first."""
        self._stop_restart_watch()
        for sampler in (sampler for window in self.windows for sampler in window.samplers):
            sampler.stop()
        for watch in self._socket_watches.values():
            watch.stop()
        self.standby.close()
        self._heartbeat.stop()
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _set_state(self, window: FaultWindow, state: str, text: str = "") -> None:
        """Changes the window's state and reports it. Waiting windows may then try again at once."""
        window.state = state
        window.text = text
        self._changed_at, self._retry_at = time.monotonic(), 0.0
        self._report(window)


def outcome(state: Path, records: list[UndoRecord]) -> tuple[str, str]:
    """Returns the worst state that these undo records have on disk now, and what their verification found."""
    current = [r for record in records if (r := undo.record_of(state, record.id))]
    return undo.worst_state(r.state for r in current), "; ".join(fault_texts.distinct_texts(current))


def _wait_for_all(work: "list[Future[Any]]") -> None:
    for future in work:
        future.exception()  # blocks until the future is done, and does not raise its error


def _delay_of_effect(work: "list[Future[Any]]") -> float:
    """Returns the seconds after which the first of these injections took effect on its node."""
    # An injection that was slow to take effect returns its text as a `Delayed`, which carries the seconds.
    notes = [record.text for future in work if isinstance(record := future.result(), UndoRecord)]
    return min((note.seconds if isinstance(note, Delayed) else 0.0 for note in notes), default=0.0)
