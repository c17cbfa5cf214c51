"""A run resets connections to put a link proxy in place, and again to remove it. Pools then need requests to heal."""

import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from engine import state as files
from engine.formats.text import count, join
from engine.journeys import recorded
from engine.run.preparation.state_files import file_name
from engine.target import Target

REMEMBERED = 3600.0  # seconds for which the next run expects a stale pool
PATIENCE = 30.0  # seconds after the first failure
MAX_FAILED = 200  # passes
MIN_GOOD = 8  # passes in a row
SPEED_UP = 4  # times the rate of a journey
REMEDY = "If the application worked before this run, it has probably failed to reconnect. Restart it."


def _file(state: Path, service: Target) -> Path:
    return state / "resets" / f"{file_name(service.name, service.environment)}.json"


def remember(state: Path, services: Iterable[Target], reset: Sequence[str]) -> None:
    """Saves for the next run on these `services` that this run will reset the connections to `reset`."""
    for service in services if reset else ():
        with suppress(OSError):  # the run notices a full disk by itself
            files.write(_file(state, service), {"to": list(reset), "at": time.time()})


def take_remembered(state: Path, services: Iterable[Target]) -> list[str]:
    """Returns the services to which the previous run has closed connections, and forgets them."""
    reset: list[str] = []
    for service in services:
        if stored := files.read(file := _file(state, service)):
            reset += stored["to"] if time.time() - stored["at"] < REMEMBERED else []
            files.remove(file)
    return list(dict.fromkeys(reset))


def describe_failed_passes(directory: Path) -> str:
    """Says how many of the run's first passes met reset connections, or returns "" if none did."""
    start = files.read(directory / recorded.START) or {}
    if not (failed := start.get("failed_after_reset")):
        return ""
    what = f"chaosboard reset the connections to {join(start['reset'])} for its link proxy"
    return f"{what}. {count(failed, 'request')} failed until the application had reconnected."


class Healing:
    """Counts the first passes that fail after a reset. Without one, it tolerates none."""

    def __init__(self, reset: Sequence[str]) -> None:
        self.reset = list(reset)
        self.failed = 0
        self._end = 0.0

    @property
    def _may_go_on(self) -> bool:
        return self.failed < MAX_FAILED and time.monotonic() < self._end

    def tolerates_failure(self) -> bool:
        if self.reset and not self.failed:
            self._end = time.monotonic() + PATIENCE
        is_tolerated = self._may_go_on
        self.failed += is_tolerated
        return is_tolerated

    def needs_more(self, good: int) -> bool:
        """Returns whether `good` successful passes in a row are too few to show that the pool has healed."""
        return self._may_go_on and good < max(MIN_GOOD, 2 * self.failed)
