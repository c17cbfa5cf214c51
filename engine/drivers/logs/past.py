"""The end of a node's logs, read on demand and also after its process has ended."""

import time
from collections.abc import Callable, Iterator
from contextlib import closing

from engine.drivers.logs.node import NodeLogs
from engine.drivers.logs.reading import Chunk
from engine.drivers.logs.stream import LogStream

LAST_BYTES, LAST_LINES = 2**16, 300  # of a file, and of a container or journal
QUIET, TIMEOUT = 0.3, 3.0  # seconds without text that end the reading of a stream, and the most that it takes


class PastLogs(NodeLogs):
    """Keeps no stream open. Call `locate` while the process runs, because only it knows its files and secrets."""

    _source: Callable[[LogStream], None] | None = None

    @property
    def pid(self) -> int:
        """The pid of the main process that was found last, or 0."""
        return self._main["pid"] if self._main else 0

    def locate(self) -> None:
        self._search()

    def read_end(self) -> Iterator[Chunk]:
        """Yields the last lines of the node's stream and of its log files."""
        self._files.rewind(LAST_BYTES)
        if self._source:
            self._stream = LogStream(self._source, history=LAST_LINES)
            with closing(self._stream) as stream:
                deadline, has_text = time.monotonic() + TIMEOUT, False
                while time.monotonic() < deadline and not stream.problem:
                    time.sleep(QUIET)  # a stream does not mark the end of its history
                    chunks = stream.read()
                    self._learn(stream.environment)
                    yield from chunks
                    if has_text and not chunks:
                        break
                    has_text = bool(chunks)
        yield from self._files.read()

    def close(self) -> None:
        super().close()
        self._files.release()

    def _open(self, follow: Callable[[LogStream], None]) -> None:
        self._source = self._source or follow
