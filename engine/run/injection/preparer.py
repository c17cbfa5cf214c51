"""Does all that comes before an injection: chooses the nodes, asks for permission, and writes the undo records."""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path

from engine import undo
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.faults import Fault, NodeFault, Selection
from engine.host import actor
from engine.run.heartbeat import Heartbeat
from engine.run.injection import victims
from engine.run.injection.failed_starts import FailedStarts
from engine.run.injection.schedule import Schedule
from engine.run.injection.standby import Standby
from engine.run.injection.window import FaultWindow
from engine.target import Target
from engine.undo import UndoRecord, warden

LOOK_INTERVAL = 0.5  # seconds between two checks of the undo records and the warden
MAX_PARALLEL = 32  # nodes that are prepared, injected or rolled back at the same time
PREPARATION_TIMEOUT = 120.0  # seconds that an undo record waits for the others, as for an ephemeral container


class Preparer(Schedule):
    """Prepares the faults that are due, and keeps their undo records alive. `Injector` adds injection and rollback."""

    def __init__(
        self,
        experiment: Experiment,
        target: Target,
        state: Path,
        run: str,
        permit_fault: Callable[[Target], None] | None,
    ) -> None:
        super().__init__(experiment, target, run)
        self.state = state
        self.run = run
        self._permit_fault = permit_fault
        self._pool = ThreadPoolExecutor(max_workers=MAX_PARALLEL, thread_name_prefix="fault")
        self._heartbeat = Heartbeat(state)
        self.failed_starts = FailedStarts()
        self.standby = Standby()
        self.permit_start: Callable[[], None] | None = None  # is called once, before the first fault

    def _prepare_together(self, group: Sequence[FaultWindow]) -> list[FaultWindow]:
        """Prepares faults that have the same time, and returns those that may begin now.

        If one of them must wait, the others wait with it, unless they are what it waits for.
        """
        if len(group) > 1 and not all(self._choose(window) or window.left_out for window in group):
            return []
        prepared: list[FaultWindow] = []
        try:
            for window in group:
                if not window.left_out and self._prepare(window, prepared):
                    prepared.append(window)
            if prepared and self.permit_start:
                self.permit_start()
                self.permit_start = None
        except EngineError:
            self._discard_undo_records(group)
            raise
        return prepared

    def _choose(
        self, window: FaultWindow, prepared: Sequence[FaultWindow] = ()
    ) -> tuple[Selection, str | None] | None:
        return victims.choose(self, window, self.failed_starts, prepared)

    def _prepare(self, window: FaultWindow, prepared: Sequence[FaultWindow]) -> bool:
        """Chooses the nodes, and writes their undo records. Returns False if the fault must wait.

        If the leader has changed since the baseline, the window's text says so.
        """
        chosen = (window.selection, None) if window.records else self._choose(window, prepared)
        if chosen is None:
            return False
        window.selection, leader = chosen
        first_leader = self.first_leader_of(window)
        if leader not in (None, first_leader):
            window.text = f"leader changed from {first_leader or 'none'} to {leader}"
        warden.ensure(self.state)
        if not window.records:
            self._write_undo_records(window)
        self._prepare_outlasting(window)
        return True

    def _prepare_outlasting(self, outer: FaultWindow) -> None:
        """Prepares the rollback of a fault that begins during `outer` and is rolled back after it.

        That must be done before `outer` is injected, since `outer` may make the nodes exit.
        """
        for inner in self.windows_during(outer)[:1]:  # only the first, if there is one
            ends_after_outer = inner.step.fault.outlasts and not outer.step.until
            if ends_after_outer and (chosen := self._choose(inner)):
                inner.selection = chosen[0]
                self._write_undo_records(inner)

    def _write_undo_records(self, window: FaultWindow) -> None:
        """Writes an undo record for each node in parallel. Raises the first error once all others are written.

        The leases of other faults are renewed meanwhile, since a remote host may be slow.
        """
        nodes = tuple(piece.node for piece in window.selection.pieces)
        self.ask_permission(replace(self.service_of(window), nodes=nodes))
        work = [
            self._pool.submit(self._write_undo_record, window, piece) for piece in window.selection.pieces
        ]
        while wait(work, LOOK_INTERVAL).not_done:
            window.records = [f.result() for f in work if f.done() and not f.exception()]
            self._renew_leases()
        window.records = [f.result() for f in work if not f.exception()]
        self._renew_leases()  # now, since the report of the injection may be slow
        if errors := [e for f in work if (e := f.exception())]:
            raise errors[0]

    def _write_undo_record(self, window: FaultWindow, piece: NodeFault) -> UndoRecord:
        with undo.hurried():
            return undo.prepare(
                self.state,
                self.run,
                window.id,
                window.step.kind,
                piece.fault,
                piece.node,
                time_limit(window, piece.fault) + PREPARATION_TIMEOUT,
                id=self.standby.take_mark(window),
                peers=piece.peers,
                together=self.together or window.step.during,
            )

    def ask_permission(self, service: Target) -> None:
        """Raises Refused if these nodes may get no fault. The answer may be slow, so active faults are kept alive meanwhile."""
        if self._permit_fault:
            answer = self._pool.submit(self._permit_fault, service)
            while wait([answer], LOOK_INTERVAL).not_done:
                self._renew_leases()
            answer.result()

    def _discard_undo_records(self, group: Sequence[FaultWindow]) -> None:
        """Removes the records of faults that were prepared in vain. `heal_all` reports those that a remote host keeps."""
        for window in (each for outer in group for each in (outer, *self.windows_during(outer))):
            for record in window.records:
                undo.discard(self.state, record)
            window.records = [record for record in window.records if undo.exists(self.state, record.id)]

    def _renew_leases(self) -> None:
        """Tells the heartbeat thread that the run is alive, and which faults to keep from being rolled back automatically."""
        unended = [w for w in self.windows if w.state in ("planned", "injecting", "active")]
        self._heartbeat.keep([record for window in unended for record in window.records])


def time_limit(window: FaultWindow, fault: Fault) -> float:
    """Returns the seconds after which the warden rolls back a fault whose injection hangs."""
    injection = 0.0 if fault.sequential else fault.setup + actor.START_TIMEOUT
    return injection + window.seconds + undo.LEASE
