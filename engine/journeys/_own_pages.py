"""An effect that asks for one page for each pass, such as `/orders/{id}`."""

import asyncio
from collections.abc import Awaitable, Callable, Collection

from engine.journeys.content.server_ids import Kept
from engine.journeys.marks import Marks
from engine.journeys.templates import Values

AT_ONCE = 4  # requests


class OwnPages:
    """`count` tells how often the page for these values shows the pass of that number. `needed` are its ids."""

    def __init__(
        self, kept: Kept, needed: set[str], marks: Marks, count: Callable[[Values, int], Awaitable[int]]
    ) -> None:
        self._kept, self._needed, self._marks, self._count = kept, needed, marks, count
        self._found: dict[int, int] = {}  # how often, by the number of a pass
        self._passes = 0

    async def numbers(
        self,
        *,
        again: bool,
        only: Collection[int] | None = None,
        among: Collection[int] | None = None,
        at_once: int = AT_ONCE,
    ) -> list[int]:
        """Reads each pass's own page, and returns a pass's number once for each time that it is shown.

        Unless `again`, a page that was found since the latest pass began is not read once more. With `only`, it reads the
        pages of these passes and those never found. With `among`, it reads only those of these passes that were never
        found.
        """
        if only is not None:
            self._found = {number: times for number, times in self._found.items() if number not in only}
        elif among is None and (again or self._passes != len(self._kept)):
            self._found, self._passes = {}, len(self._kept)
        waiting = [
            (values, number)
            for mark, values in self._kept.items()
            if all(values.get(name) is not None for name in self._needed)
            for number in self._marks.numbers_in(mark)
            if number not in self._found and (among is None or number in among)
        ]

        async def work() -> None:
            while waiting:
                values, number = waiting.pop()
                if times := await self._count(values, number):
                    self._found[number] = times

        workers = [asyncio.create_task(work()) for _ in range(at_once)]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
        return [number for number, times in self._found.items() for _ in range(times)]
