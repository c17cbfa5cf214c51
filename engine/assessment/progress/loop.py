"""Drives an assessment from run to run, in a terminal and in the dashboard.

`course.next_action` chooses the next step. This module decides whether that step starts, waits, or never runs.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, Protocol

from engine.assessment.plan_parts import Plan, Step, Try
from engine.assessment.progress import course
from engine.formats import text
from engine.state import Halt

State = Literal["running", "waiting", "stopped", "done"]

FIRST_PAUSE = 5.0  # seconds between two checks of a broken application; later pauses grow
MAX_PAUSE = 60.0  # seconds


@dataclass(frozen=True)
class Position:
    """What has happened since a person started or last resumed the assessment. Times are in seconds."""

    max_wait: float  # for which the application may stay broken
    halt: Halt | None = None
    last_run: str = ""
    stop_reason: str = ""  # of that run; empty if it ended by itself, or if its worker died
    is_resumed: bool = False  # whether all runs are from before a pause
    check_ages: Sequence[float] = ()  # the time since each check after the last other run, oldest first

    @property
    def reason_to_stop(self) -> str:
        if self.halt:
            return f"Halted by {self.halt.by}: “{self.halt.reason}”"
        return self.stop_reason and f"Run {self.last_run} was stopped: {self.stop_reason}"

    @property
    def waited(self) -> float:
        """Returns the seconds for which the checks have found the application broken."""
        return self.check_ages[0] - self.check_ages[-1] if self.check_ages else 0.0

    @property
    def time_to_check(self) -> float:
        """Returns the seconds until the next check. The last check begins when the wait runs out."""
        if not self.check_ages:
            return 0.0
        pause = min(max(FIRST_PAUSE, self.waited / 4), MAX_PAUSE, self.max_wait - self.waited)
        return max(0.0, pause - self.check_ages[-1])


class Keeper(Protocol):
    """Keeps the plan and the runs of one assessment, and starts its runs."""

    def read_position(self) -> Position: ...

    def waits_for_run(self) -> bool:
        """Returns whether a run must end before the next step can be chosen."""

    def read_progress(self) -> tuple[Plan, Sequence[Try]]:
        """Returns the plan with the restarts that are allowed now, and all runs that have ended."""

    def enter_state(self, state: State, reason: str) -> None:
        """Records the state. It is called before each run, at the end, and repeatedly during a wait."""

    def start_run(self, step: Step) -> None:
        """Performs or queues the run. Raises EngineError if a safeguard refuses it."""


def advance(keeper: Keeper) -> float:
    """Starts the assessment's next run, waits, or ends it. Returns the seconds until it has more to do."""
    position = keeper.read_position()
    if position.reason_to_stop:
        keeper.enter_state("stopped", position.reason_to_stop)
        return 0.0
    if keeper.waits_for_run():
        return 0.0
    action = course.next_action(*keeper.read_progress(), after_pause=position.is_resumed)
    if action.step is None:
        keeper.enter_state("done", action.text)
    elif action.kind == course.RUN:
        keeper.enter_state("running", action.text)
        keeper.start_run(action.step)
    elif position.waited > position.max_wait:
        limit = text.limit(position.max_wait, "duration")
        keeper.enter_state("stopped", f"{action.text} Stopped after {limit}.")
    else:
        keeper.enter_state("waiting", action.text)
        if position.time_to_check:
            return position.time_to_check
        keeper.start_run(action.step)
    return 0.0
