"""The log of a container or unit, which a thread follows so that a blocked read holds up nothing else."""

import codecs
import os
import re
import socket
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Protocol, runtime_checkable

from engine.drivers.logs.reading import BLOCK, MAX_BACKLOG, Chunk, Pacer
from engine.errors import EngineError, Refused
from engine.runtime.clock import now_ns
from engine.target import Node

RETRY_INTERVAL, REFUSED_INTERVAL = 0.5, 5.0  # seconds before the next connection
CATCH_UP = 5000  # lines that a new connection reads back, at most
MERGE_WITHIN = 5_000_000  # ns in which lines become one chunk
_STAMP = re.compile(rb"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d) ")


@runtime_checkable
class Logs(Protocol):
    """The capability to write a node's log to `stream` until the node ends. Raises EngineError."""

    def follow_logs(self, node: Node, stream: "LogStream") -> None: ...


class LogStream:
    """Calls `follow` again and again until `close`, and keeps what it writes until `read`."""

    def __init__(self, follow: Callable[["LogStream"], None], history: int = 0) -> None:
        self.history = history  # earlier lines to begin with
        self.root = ""  # the node's working directory
        self.environment: Mapping[str, str] = {}
        self.cursor: str | None = "" if history else None  # RFC 3339 time of the last line, or ""
        self.life = ""  # the container that was followed last
        self.has_connected = False
        self.problem = ""
        self._chunks: deque[Chunk] = deque()
        self._size = 0
        self._skipped: Counter[str] = Counter()
        self._decoders: dict[str, codecs.IncrementalDecoder] = {}
        self._interrupt: Callable[[], None] | None = None
        self._lock, self._closed, self._pace = threading.Lock(), threading.Event(), Pacer()
        threading.Thread(target=self._run, args=[follow], name="log stream", daemon=True).start()

    def _run(self, follow: Callable[["LogStream"], None]) -> None:
        pause = 0.0
        while not self._closed.wait(pause):
            pause = RETRY_INTERVAL
            try:
                follow(self)
            except EngineError as error:
                self.problem = str(error)
                if isinstance(error, Refused) and not self.has_connected:
                    pause = REFUSED_INTERVAL
            except Exception as error:  # each client library has its own errors for a broken connection
                self.problem = f"The log can't be read: {type(error).__name__}. Check the node's driver."

    def read(self) -> list[Chunk]:
        with self._lock:
            chunks, self._chunks, self._size = self._chunks, deque(), 0
            skipped, self._skipped = self._skipped, Counter()
        return [*(Chunk(source, "", now_ns(), lines) for source, lines in skipped.items()), *chunks]

    def close(self) -> None:
        with self._lock, suppress(OSError):
            self._closed.set()
            if self._interrupt:
                self._interrupt()

    @contextmanager
    def connected(self, interrupt: Callable[[], None]) -> Iterator[None]:
        """Marks the stream as connected for a block, in which `interrupt` can end a blocked read."""
        self._interrupt, self.has_connected = interrupt, True
        if self._closed.is_set():
            self.close()
        try:
            yield
        finally:
            with self._lock:
                self._interrupt = None

    def body(self, response: Any) -> Iterator[bytes]:
        """Yields a urllib3 response's body as it arrives, until it ends or `close` interrupts it."""
        with response:
            if response.isclosed():
                return
            with (
                socket.socket(fileno=os.dup(response.fileno())) as connection,
                self.connected(lambda: connection.shutdown(socket.SHUT_RDWR)),
            ):
                yield from response.stream(BLOCK)

    def write(self, source: str, data: bytes) -> None:
        if source not in self._decoders:
            self._decoders[source] = codecs.getincrementaldecoder("utf-8")("surrogateescape")
        text, now = self._decoders[source].decode(data), now_ns()
        with self._lock:
            self._size += len(text)
            last = self._chunks[-1] if self._chunks else None
            if last and last.source == source and len(last.text) < BLOCK and now - last.at < MERGE_WITHIN:
                self._chunks[-1] = Chunk(source, last.text + text, last.at)
            else:
                self._chunks.append(Chunk(source, text, now))
            while self._size > MAX_BACKLOG:
                oldest = self._chunks.popleft()
                self._size -= len(oldest.text)
                self._skipped[oldest.source] += oldest.text.count("\n") or 1
        self._pace()

    def write_stamped(self, messages: Iterable[tuple[str, bytes]]) -> None:
        """Writes the messages whose leading time is after the cursor. The first call only sets the cursor."""
        since, is_new = self.cursor, False
        for source, message in messages:
            if stamp := _STAMP.match(message):
                at = (stamp[1] + b"." + (stamp[2] or b"").ljust(9, b"0") + stamp[3]).decode()
                self.cursor, is_new = max(self.cursor or "", at), since is not None and at > since
            if is_new:
                self.write(source, message[stamp.end() if stamp else 0 :])
            is_new = is_new and not message.endswith(b"\n")  # a line without a time is the server's own
        self.cursor = self.cursor or ""


def lines_of(source: str, body: Iterable[bytes]) -> Iterator[tuple[str, bytes]]:
    """Yields (source, line) for each line of `body`. A very long line comes in parts."""
    rest = b""
    for data in body:
        *lines, rest = (rest + data).split(b"\n")
        yield from ((source, line + b"\n") for line in lines)
        if len(rest) > BLOCK:
            yield source, rest
            rest = b""
    if rest:
        yield source, rest + b"\n"
