"""Why a run ends early, and the events with which every run ends."""

from typing import Literal, Self

from engine.records.events import Event, Verdict

Early = Literal["aborted", "halted", "failed"]


class StopReason(str):
    """The reason to stop a run, as text. `ending` says how the run then ends, whatever the text says."""

    ending: Early

    def __new__(cls, text: str, ending: Early = "aborted") -> Self:
        reason = super().__new__(cls, text)
        reason.ending = ending
        return reason


def ending_of(reason: str) -> Early:
    """Returns how a run ends that is stopped for this reason.

    Plain texts come from programs and rows that predate `StopReason`, where the first word marks a halt.
    """
    if isinstance(reason, StopReason):
        return reason.ending
    return "halted" if reason.startswith("halted") else "aborted"


def last_events(after: int, at: float, verdict: Verdict) -> list[Event]:
    """Returns a run's last two events, the verdict and the phase `done`, numbered from `after` + 1."""
    return [
        Event(after + 1, at, "verdict", dict(verdict)),
        Event(after + 2, at, "phase", {"phase": "done", "text": ""}),
    ]
