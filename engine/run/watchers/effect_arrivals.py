"""Records when each test ID first showed in the readings of a data check."""

from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import numpy as np

from engine.journeys import recorded
from engine.journeys.recorded import Numbers


class Arrivals:
    """Times are monotonic ns."""

    def __init__(self) -> None:
        self._rows = np.zeros(0, recorded.ARRIVAL)
        self._saved = 0  # rows
        self._read_at = 0  # when the latest whole reading began
        self.asked_at: dict[int, int] = {}  # when a reading of single passes last lacked each of them

    def note(self, found: Numbers, began: int, ended: int, asked: Collection[int] | None = None) -> None:
        """Records the test IDs that a reading found first. It covered all passes, or only those `asked` for."""
        numbers = np.setdiff1d(found, self._rows["number"])
        new = np.zeros(len(numbers), recorded.ARRIVAL)
        new["number"], new["listed_at"] = numbers, ended
        self.asked_at, before = self.asked_at | dict.fromkeys(asked or (), began), self.asked_at
        new["absent_at"] = [max(self._read_at, before.get(number, 0)) for number in numbers.tolist()]
        self._rows = np.concatenate((self._rows, new))
        if asked is None:
            self._read_at = began

    def save(self, file: Path) -> None:
        """Appends the new rows, so that the runner can read the file meanwhile."""
        with suppress(OSError), file.open("ab") as stream:  # the report then has no delay
            stream.truncate(self._saved * self._rows.itemsize)
            stream.write(self._rows[self._saved :].tobytes())
            stream.flush()
            self._saved = len(self._rows)
