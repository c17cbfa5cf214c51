"""Records the shapes of a journey's answers, and a few examples of those that have lost content."""

from contextlib import suppress
from pathlib import Path

import numpy as np

from engine.journeys import Journey, recorded
from engine.journeys.answers import Shapes
from engine.journeys.passes.first_failures import FirstFailures
from engine.journeys.passes.trails import Trail
from engine.runtime.clock import NS

MAX_PASSES, MAX_BYTES = 25, 500_000  # that are read in a second
MAX_EXAMPLES = 8  # after each injection and each rollback


class AnswerLog:
    """Times are monotonic ns."""

    def __init__(self, number: int, journey: Journey, examples: FirstFailures, directory: Path) -> None:
        self._journey, self._examples = journey, examples
        self._file = recorded.shapes_file(directory, number)
        self._shapes: dict[int, Shapes] = {}
        self._shown: set[tuple[int, int]] | None = None  # steps and shapes; None before the first fault
        self._next = 0
        self._size = 0  # bytes in the answers of the latest pass

    def faults_changed(self) -> None:
        self._shown = set()

    def takes(self, began: int) -> bool:
        """Returns whether a pass that began now is sampled, within the limits on passes and bytes a second."""
        if began < self._next:
            return False
        self._next = began + max(NS // MAX_PASSES, NS * self._size // MAX_BYTES)
        return True

    def add(self, began: int, ended: int, steps: list[Trail]) -> None:
        """Records the shapes of a pass's good answers, `steps`, and stores examples that lost content."""
        rows = []
        self._size = sum(len(trail.answer.body) for trail in steps if trail.answer)
        for i, (step, trail) in enumerate(zip(self._journey.steps, steps, strict=False)):
            if not trail.answer or trail.answer.status >= 400:  # `status` may allow a refusal
                break
            if trail.answer.status >= 300:
                continue
            if i not in self._shapes:
                self._shapes[i] = Shapes(step, trail.answer)
            if (shape := self._shapes[i].of(trail.answer)) is None:
                break
            rows.append((began, ended, i, shape))
            shown = self._shown
            if shape and shown is not None and (i, shape) not in shown and len(shown) < MAX_EXAMPLES:
                shown.add((i, shape))
                self._examples.store_answer(began, ended, i, trail)
        with suppress(OSError), self._file.open("ab") as file:  # a verdict does not need it
            file.write(np.array(rows, recorded.SHAPE).tobytes())
