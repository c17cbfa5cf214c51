"""The runner's part: pauses the usual load, injects the faults one by one, and ends them when all calls were tried."""

import time
from collections.abc import Callable, Sequence
from pathlib import Path

from engine.experiment import Experiment
from engine.formats.text import join
from engine.journeys.call_tries import FILE_NAME, CallLog
from engine.judge.calls.call_table import rows_of
from engine.judge.result_parts import traced_calls
from engine.records.samples import LineTail
from engine.run.child_processes.journey_orders import SweepOrder
from engine.run.child_processes.journey_process import JourneyProcess
from engine.run.injection.call_sweep.arrows import ArrowSpec
from engine.run.injection.idle import Idle
from engine.run.injection.window import FaultWindow
from engine.run.injector import Injector
from engine.run.reporter import Reporter
from engine.run.watchers.crashed_nodes import LeftDown
from engine.run.watchers.deadline_notes import DeadlineNotes
from engine.runtime.clock import NS, now_ns
from engine.target import Target

TICK_INTERVAL = 0.02  # seconds
REPORT_INTERVAL = 1.0  # seconds between two events with the rows that have changed
MAX_OVERRUN = 120.0  # seconds by which the last passes and readings may outlast the faults


class Conductor:
    """`services` are all that the run knows, the target first."""

    def __init__(
        self,
        experiment: Experiment,
        services: Sequence[Target],
        directory: Path,
        report: Reporter,
        left_down: LeftDown,
    ) -> None:
        self._left_down = left_down
        self._experiment, self._services, self._report = experiment, services, report
        self._file, self._log = LineTail(directory / FILE_NAME), CallLog()
        self._reported: dict[int, traced_calls.TracedCall] = {}
        self._reported_at = 0.0
        self._deadlines = DeadlineNotes(report)

    @property
    def borders(self) -> list[int]:
        """Returns when each isolated try began and ended, in monotonic ns. The logs are grouped by these."""
        return list(self._log.borders)

    def perform(
        self, injector: Injector, journeys: JourneyProcess, idle: Idle, tick: Callable[[], None]
    ) -> None:
        """Pauses the usual load, injects the faults, has each call tried, and rolls back.

        Each fault resets open connections, so the faults begin in turn to show which reset does harm.
        """
        began = now_ns()

        def meanwhile() -> None:
            injector.tick(began)
            journeys.follow_faults(injector.windows)
            self._report_new_results()
            tick()
            if gone := self._left_down.services():
                journeys.stop_sweep(f"{join(gone)} had exited.")

        def wait(is_done: Callable[[], bool]) -> None:
            while not is_done():
                meanwhile()
                time.sleep(TICK_INTERVAL)

        def ask(order: SweepOrder) -> None:
            seconds = max(window.seconds for window in injector.windows) + MAX_OVERRUN
            journeys.ask(order, seconds, meanwhile)
            self._report_new_results()

        injector.together = True
        for window in injector.windows:
            window.held = True
        idle.pause(on=True)
        ask({"drain": True})
        for window in injector.windows:
            injector.release(began)
            wait(lambda: window.state not in ("planned", "injecting"))  # noqa: B023 - called here
            ask({"connect": self._arrow_spec(window)})
            if any(arrow["stopped"] for arrow in self._log.arrows.values()):
                break
        else:
            ask({"run": self._experiment.recovery.redelivery})
        injector.windows = [window for window in injector.windows if not window.held]
        for window in injector.windows:
            if window.state == "active":
                window.end_now()
        wait(injector.settled)
        self._report_new_results(is_last=True)
        idle.pause(on=False)

    def _arrow_spec(self, window: FaultWindow) -> ArrowSpec:
        caller, to = window.step.service_in(self._services[0]), window.step.fault.destination
        assert to
        optional = {name for service in self._services for name in service.optional}
        for _ in self._services:
            optional |= {name for each in self._services if each.name in optional for name in each.depends_on}
        kinds = (service.kind for service in self._services if service.name == to.name)
        return {
            "id": window.id,
            "service": caller.name,
            "dependency": to.name,
            "is_optional": to.name in optional,
            "may_stream": all(kind in ("http", "grpc") for kind in kinds),
            "hides_names": caller.logs is False,
            "records": [record.id for record in window.records],
            "only": list(vars(window.step.fault)["only"]),
            "skip": list(vars(window.step.fault)["skip"]),
            "continues": vars(window.step.fault)["continues"],
            "last": list(vars(window.step.fault)["last"]),
            "avoid": list(vars(window.step.fault)["avoid"]),
            "one_per_group": vars(window.step.fault)["one_per_group"],
            "began": window.injected_at or now_ns(),
            "ends": window.ends,
            "planned": (window.ends - (window.injected_at or 0)) / NS,
        }

    def _report_new_results(self, *, is_last: bool = False) -> None:
        self._log.add(self._file.read())
        if not is_last and time.monotonic() < self._reported_at + REPORT_INTERVAL:
            return
        self._reported_at = time.monotonic()
        rows = rows_of(self._log, self._report.at, is_over=is_last)
        for row in rows:
            if row.journey and row.deadline == 0:
                self._deadlines.suspect(row.service, row.dependency)
        if changed := [row for row in rows if row != self._reported.get(row.id)]:
            self._reported |= {row.id: row for row in changed}
            results = [result for row in rows for result in row.results]
            text = f"{sum(bool(each.tries) for each in results):,} of {len(results):,} faults on single calls tried"
            self._report.emit(
                "fact", name="calls", value=[row.public().to_dict() for row in changed], text=text
            )
