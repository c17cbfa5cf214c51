"""Runs one collector in its own thread, so that a slow or broken one holds up neither the run nor other collectors."""

import json
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from engine import collectors
from engine.collectors import Note, WatchedNode
from engine.collectors.records import known_secrets
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.target import Node, Target

MAX_INTERVAL = 3.0  # seconds between two polls, unless the collector asks for more
MAX_LOAD = 0.05  # the share of the time in which a collector polls
MAX_RECORDING = 16 * 2**20  # bytes that one collector may record in one run
MAX_ERROR = 200  # characters


class CollectorThread(threading.Thread):
    """`services` is read again for each poll. Without a `directory`, only the notes are kept."""

    def __init__(
        self,
        name: str,
        services: Sequence[Target],
        directory: Path | None,
        *,
        tell: Callable[[Note], None],
        faults: Callable[[], Sequence[str]],
        ended: threading.Event,
        closed: threading.Event,
        secrets: Mapping[tuple[str, str], known_secrets.NodeSecrets],
        waits_on: Callable[[str], Sequence[str]],
        injections: Callable[[], Sequence[int]] = tuple,
        others: Sequence[Target] = (),
        permit_reading: Callable[[Target, Node], None] | None = None,
    ) -> None:
        super().__init__(name=name, daemon=True)
        self._cleanup = ExitStack()
        shared: Json = {}
        self.watched = {
            (service.name, node.name): WatchedNode(
                service.name,
                node,
                self._record,
                tell,
                target=service,
                secrets=secrets[service.name, node.name],
                shared=shared,
                services=(*services, *others),
                cleanup=self._cleanup,
                injections=injections,
                room=lambda: MAX_RECORDING - self._size,
                _permit_reading=permit_reading,
            )
            for service in services
            for node in service.nodes
        }
        self._services, self._faults = services, faults
        self._ended, self._closed = ended, closed
        self._waits_on, self._others = waits_on, others
        self._file = directory / collectors.file_name(name) if directory else None
        self._size = 0
        self._service = ""  # whose node is being polled
        self._error = ""
        self._extra_time = 0.0

    def run(self) -> None:
        try:
            collector = collectors.REGISTRY.get(self.name)()
            if not collector.applies(self._services, self._others):
                return
            pause, self._extra_time = 0.0, collector._extra_time
            end = self._closed if collector._follows_backlog else self._ended
            while not end.wait(pause):
                spent = self._call_for_each_node(collector.poll)
                self._append("")  # an empty recording says that all nodes were polled
                spent = 0.0 if collector.paces_itself else spent
                pause = max(collector.interval, min(spent / MAX_LOAD, MAX_INTERVAL) - spent)
            self._call_for_each_node(collector.finish)
        except (Exception, SystemExit) as error:
            self._error = shorten(f"{type(error).__name__}: {error}", MAX_ERROR)
            self._discard()
        finally:
            self._cleanup.close()

    def problem(self, deadline: float) -> str:
        """Waits for the last poll until `deadline` and the collector's extra time. Returns what went wrong, or ""."""
        self.join(max(0.0, deadline + self._extra_time - time.monotonic()))
        self._file = None  # the analysis reads it now
        where = f" on {self._service}" if self._service else ""
        if self._error:
            return f"The collector {self.name} failed{where}: {self._error}"
        return f"The collector {self.name} did not finish{where}" if self.is_alive() else ""

    def _call_for_each_node(self, method: Callable[[WatchedNode], None]) -> float:
        """Calls the method for each node; returns the seconds that this took."""
        began = time.monotonic()
        for service in self._services:
            self._service = service.name
            for node in service.nodes:
                watched = self.watched[service.name, node.name]
                watched.node, watched.target, watched.faults = node, service, self._faults()
                watched.waits_on = self._waits_on(service.name)
                with suppress(EngineError):
                    method(watched)
        return time.monotonic() - began

    def _record(self, entry: Json) -> None:
        line = json.dumps(entry, allow_nan=False) + "\n"
        self._size += len(line)
        if self._size > MAX_RECORDING:
            raise ValueError(f"it recorded more than {MAX_RECORDING // 2**20} MiB")
        self._append(line)

    def _append(self, text: str) -> None:
        if file := self._file:
            try:
                with file.open("a", encoding="utf-8") as recording:
                    recording.write(text)
            except OSError:  # the notes go on, and the run notices a full disk by itself
                self._discard()

    def _discard(self) -> None:
        """Deletes the recording, since half of one would read as if nothing had happened in the other half."""
        file, self._file = self._file, None
        if file:
            with suppress(OSError):
                file.unlink()
