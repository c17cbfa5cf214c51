"""Runs the load command of an experiment, and records how it ended in `load.json`."""

import math
import signal
import time
from collections.abc import Callable
from pathlib import Path

from engine import state as files
from engine.errors import EngineError, Refused
from engine.experiment import Experiment
from engine.host.commands import Running, describe_exit, variables_of
from engine.judge.load_command import FILE, Recorded
from engine.runtime.clock import now_ns
from engine.target import Target

INTERRUPT_TIMEOUT = 10.0  # seconds in which an interrupted command may print its summary
POLL_INTERVAL = 0.05  # seconds
MAX_LINES = 80  # of the output in the report
MAX_ERROR = 200  # characters of the output in an error
SPARE = 2.0  # seconds by which CHAOSBOARD_DURATION outlasts the faults, for their injection and rollback


class LoadProcess:
    """Does nothing where the experiment has no load command."""

    def __init__(self, experiment: Experiment, target: Target, directory: Path) -> None:
        self._load, self._experiment, self._target = experiment.load, experiment, target
        self._file = directory / FILE
        self._running: Running | None = None
        self._recorded = Recorded()

    def refuse_missing(self) -> None:
        if self._load and (why := self._load.why_not_start()):
            raise Refused(why)

    def start(self) -> None:
        """Starts the load command, if there is one. Raises Refused."""
        if self._load:
            recovery = self._experiment.recovery
            planned = self._experiment.duration - recovery.timeout + recovery.stable + SPARE
            variables = {
                **variables_of(self._target.for_clients().nodes[0]),
                "CHAOSBOARD_DURATION": f"{math.ceil(planned)}s",
            }
            self._running = self._load.start(variables)
            files.write(self._file, self._recorded)

    def check(self) -> None:
        """Notes the end of the command, once it has ended."""
        if self._running and self._running.status() is not None:
            self._record(self._running, interrupted=False)

    def refuse_ended(self) -> None:
        """Raises EngineError where the command has ended before the first fault."""
        self.check()
        if self._load and (status := self._recorded.get("status")) is not None:
            last = self._recorded["output"].rpartition("\n")[2].strip()[:MAX_ERROR]
            raise EngineError(
                f"{self._load.program} ended in the baseline with {describe_exit(status)}.",
                f"Its last line: `{last}`."
                if status and last
                else "Make the command run until the faults are over.",
            )

    def wait(self, announce: Callable[[str], None], tick: Callable[[], None]) -> None:
        """Gives the command its time to end by itself. `tick` calls `check`, and raises where the run must end."""
        if self._load and self._running:
            announce(f"Waiting for {self._load.program} to end")
            end = time.monotonic() + self._load.wait
            while self._running and time.monotonic() < end:
                self._running.status(POLL_INTERVAL)
                tick()

    def end(self) -> None:
        """Interrupts the command as Ctrl-C does, and kills what is left of it."""
        self.check()
        if running := self._running:
            running.send(signal.SIGINT)
            running.status(INTERRUPT_TIMEOUT)
            self._record(running, interrupted=True)

    def _record(self, running: Running, *, interrupted: bool) -> None:
        self._running, ended = None, now_ns()
        running.close()
        self._recorded = Recorded(
            status=running.status() or 0,
            ended=ended,
            interrupted=interrupted,
            output="\n".join(running.lines()[-MAX_LINES:]),
        )
        files.write(self._file, self._recorded)
