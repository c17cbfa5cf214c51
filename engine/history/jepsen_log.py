"""Jepsen's history.txt and jepsen.log -> columns of events: a line has the process, type, f, value and error."""

import re
from collections.abc import Iterator
from typing import Any

from engine.errors import BadInput
from engine.history import edn, source
from engine.history.event_builder import EventBuilder
from engine.history.pairing import Events, refuse_line
from engine.history.source import Data, Pieces

EVENT = re.compile(
    r"(?:^|[\s-])(?P<process>\d{1,99}|:nemesis)\s+:(?P<type>invoke|ok|fail|info)\s+:(?P<f>[^\s:]+)(?:\s+(?P<rest>.*))?$"
)


def is_log(text: str) -> bool:
    return any(EVENT.search(line) for line in text.splitlines())


def read(data: Data | Pieces) -> Events:
    """Reads the events of a Jepsen log, and skips all other lines. Raises BadInput with the line."""
    builder = EventBuilder()
    builder.take_all(_events(source.pieces(data)))
    return builder.events()


def _events(pieces: Pieces) -> Iterator[tuple[int, dict[str, Any]]]:
    lines = (text for piece in pieces for text in source.decode_piece(piece).removesuffix("\n").split("\n"))
    for line, text in enumerate(lines, 1):
        match = EVENT.search(text)
        if match is None or match["process"] == ":nemesis":
            continue
        values = _values(match["rest"] or "", match["type"], line)
        event: dict[str, Any] = {"process": int(match["process"]), "type": match["type"], "f": match["f"]}
        event["value"] = values[0] if values else None
        if len(values) > 1:
            event["error"] = edn.plain_text(values[1])
        yield line, event


def _values(text: str, type_: str, line: int) -> list[Any]:
    """Parses the value and the error of a line. Only those of calls and answers must be valid EDN."""
    try:
        return [value for _, value in edn.read(text)]
    except BadInput as error:
        if type_ in ("invoke", "ok"):
            refuse_line(line, f"has a value that is not EDN: {error.problems[0].message}")
        return []
