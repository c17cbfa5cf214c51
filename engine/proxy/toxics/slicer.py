import random
from typing import ClassVar

from engine.proxy.toxics import Attributes
from engine.proxy.toxics._queue import QueueStage

US = 1_000  # nanoseconds


class Slicer(QueueStage):
    """Splits the data into pieces of `average_size` ± `size_variation` bytes, `delay` microseconds apart."""

    protocols: ClassVar[tuple[str, ...]] = ("tcp",)
    attributes: ClassVar[Attributes] = {"average_size": 0, "size_variation": 0, "delay": 0}
    max_pending = 256 * 1024

    def take(self, data: bytes) -> None:
        now, delay = self.flow.loop.now, int(self.toxic.attributes["delay"] * US)
        start = 0
        while start < len(data):
            end = start + (self._size() or len(data))
            due = self.latest + delay if self.latest else now
            if end < len(data) or due > now:
                self.count()
            self.put(max(now, due), data[start:end])
            start = end

    def _size(self) -> int:
        """Returns a random size for the next piece, or 0 if the data is not to be split."""
        attributes = self.toxic.attributes
        average, variation = int(attributes["average_size"]), max(0, int(attributes["size_variation"]))
        if average <= 0 or self.flow.datagrams:
            return 0
        return max(1, average + random.randint(-variation, variation))

    def end(self) -> None:
        self.put(self.flow.loop.now, None)
