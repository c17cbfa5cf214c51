"""Jepsen's history.edn -> columns of events."""

from collections.abc import Iterator
from typing import Any

from engine.history import edn, source
from engine.history.event_builder import EventBuilder, flatten_events
from engine.history.pairing import Events, refuse_line
from engine.history.source import Data, Pieces

FIELDS = ("index", "time", "process", "type", "f", "value", "key")


def read(data: Data | Pieces) -> Events:
    """Reads one map per event, on lines of their own or within any vectors and lists. Raises BadInput with the line."""
    builder = EventBuilder()
    builder.take_all(_events(source.pieces(data)))
    return builder.events()


def _events(pieces: Pieces) -> Iterator[tuple[int, dict[str, Any]]]:
    for line, value in edn.read_flat(map(source.decode_piece, pieces)):
        for event in flatten_events(value):
            if not isinstance(event, dict):
                refuse_line(
                    line, "is not an operation; one looks like {:type :invoke, :f :read, :process 0, …}"
                )
            yield line, _event(event)


def _event(event: dict[str, Any]) -> dict[str, Any]:
    kept: dict[str, Any] = {name: event[name] for name in FIELDS if name in event}
    if type(event.get("version")) is int:
        kept["version"] = event["version"]
    error = event.get("error")
    if error is not None:
        kept["error"] = edn.plain_text(error)
    return kept
