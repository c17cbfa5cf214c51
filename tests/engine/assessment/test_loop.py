"""The loop that drives an assessment in a terminal and in the dashboard."""

from dataclasses import dataclass, field, replace

import pytest

from engine.assessment import Plan, Step, Try
from engine.assessment.plan_parts import CHECK
from engine.assessment.progress import loop
from engine.state import Halt
from tests.engine.assessment.test_course import REFUSED, STUCK, driven, small_plan


@dataclass
class Kept(loop.Keeper):
    position: loop.Position
    tries: list[Try] = field(default_factory=list)
    calls: list[str] = field(default_factory=list)
    reason: str = ""

    def read_position(self) -> loop.Position:
        return self.position

    def waits_for_run(self) -> bool:
        return False

    def read_progress(self) -> tuple[Plan, list[Try]]:
        return small_plan(), self.tries

    def enter_state(self, state: loop.State, reason: str) -> None:
        self.calls.append(state)
        self.reason = reason

    def start_run(self, step: Step) -> None:
        self.calls.append(step.key)


@pytest.mark.parametrize(
    ("position", "reason"),
    [
        (loop.Position(60, Halt("", "ada", "an incident")), "Halted by ada: “an incident”"),
        (loop.Position(60, None, "7", "Aborted by ada"), "Run 7 was stopped: Aborted by ada"),
    ],
)
def test_no_run_follows_a_halt_or_a_stopped_run(position: loop.Position, reason: str) -> None:
    loop.advance(kept := Kept(position))
    assert (kept.calls, kept.reason) == (["stopped"], reason)


@pytest.mark.parametrize(
    ("max_wait", "ages", "pause", "calls"),
    [
        (120, [], 0, ["waiting", CHECK]),  # just resumed
        (120, [1], 4, ["waiting"]),
        (120, [80, 0], 20, ["waiting"]),
        (120, [118, 0], 2, ["waiting"]),
        (1800, [600, 0], 60, ["waiting"]),
        (120, [500], 0, ["waiting", CHECK]),  # it never gives up without a last check
        (0, [0], 0, ["waiting", CHECK]),
        (120, [121, 0], 0, ["stopped"]),
    ],
)
def test_a_broken_application_is_checked_less_and_less_often(
    max_wait: float, ages: list[float], pause: float, calls: list[str]
) -> None:
    _, (broken, check, *_) = driven(small_plan(), STUCK)
    kept = Kept(loop.Position(max_wait, check_ages=ages), [broken, replace(check, result=REFUSED)])
    assert (loop.advance(kept), kept.calls) == (pause, calls)
