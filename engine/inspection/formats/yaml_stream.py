"""The documents of a YAML stream, with every scalar but null as the text that was written.

`engine.formats.document` reads YAML 1.1, where `no` and `010` are not texts, and has limits for the size of an experiment.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import yaml

from engine.inspection.formats.reading import Reading, cut, refusal

MAX_DEPTH = 100  # of lists and mappings; the schemas of custom resources pass 30
NULLS = ("", "~", "null", "Null", "NULL")
MERGE = "<<"
MARK = re.compile(r"^\ufeff", re.MULTILINE)  # files that were joined have one each


@dataclass(frozen=True)
class Replacing:
    """A value with Compose's tag `!override`. `!reset` replaces with None."""

    value: Any


@dataclass
class Document:
    """A parsed YAML document. `twice` has the keys that a mapping repeats, with their lines. The last value is kept."""

    value: Any = None
    file: str = ""
    twice: list[tuple[str, int]] = field(default_factory=list)


def documents(text: str, reading: Reading, file: str = "") -> list[Document]:
    """Parses a YAML stream into its non-empty documents. Raises BadInput."""
    text = MARK.sub("", text)
    try:
        events = yaml.parse(text, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader))
        return [document for document in _Builder(events, reading, file) if document.value is not None]
    except yaml.MarkedYAMLError as error:
        if (document := _parse_json(text, file)) is not None:
            return [document]
        line = error.problem_mark.line + 1 if error.problem_mark else None
        raise refusal(f"Invalid YAML: {error.problem}.", file, line) from None
    except (yaml.YAMLError, UnicodeError):
        raise refusal("Invalid YAML: the text has control characters. Remove them.", file) from None


def _parse_json(text: str, file: str) -> Document | None:
    """Parses the text as JSON, or returns None. libyaml refuses some JSON, such as an emoji written as two escapes."""
    try:
        return Document(json.loads(text, parse_int=str, parse_float=str), file)
    except (ValueError, RecursionError):
        return None


class _Builder:
    """Builds values from the parser's events. An alias shares the value of its anchor."""

    def __init__(self, events: Iterator[Any], reading: Reading, file: str) -> None:
        self.events, self.reading, self.file = events, reading, file
        self.anchors: dict[str, tuple[Any, int]] = {}  # the value, and its characters with aliases filled in
        self.end = 0  # of the last value in the text
        self.twice: list[tuple[str, int]] = []

    def __iter__(self) -> Iterator[Document]:
        for event in self.events:
            if isinstance(event, yaml.DocumentStartEvent):
                self.twice = []
                yield Document(self._build_value(next(self.events), 0), self.file, self.twice)

    def _build_value(self, event: Any, depth: int) -> Any:
        self.reading.values.spend()
        if isinstance(event, yaml.AliasEvent):
            if event.anchor not in self.anchors:  # not quoted: it may be a password
                raise self._refusal("unknown alias. Put a value that begins with * in quotes", event)
            value, size = self.anchors[event.anchor]
            self.reading.repeated.spend(size)
            return value
        repeated = self.reading.repeated.spent
        if isinstance(event, yaml.ScalarEvent):
            value = None if not event.style and event.value in NULLS else event.value
            self.end = event.end_mark.index
        elif depth >= MAX_DEPTH:
            raise self._refusal(f"lists and mappings are nested more than {MAX_DEPTH} deep", event)
        elif isinstance(event, yaml.SequenceStartEvent):
            value = [self._build_value(inner, depth + 1) for inner in self._inner_events()]
        else:
            value = self._build_mapping(depth + 1)
        if event.tag in ("!reset", "!override"):
            value = Replacing(value if event.tag == "!override" else None)
        if event.anchor:
            size = self.end - event.start_mark.index + self.reading.repeated.spent - repeated
            self.anchors[event.anchor] = value, size
        return value

    def _inner_events(self) -> Iterator[Any]:
        while not isinstance(event := next(self.events), yaml.CollectionEndEvent):
            yield event
        self.end = event.end_mark.index

    def _build_mapping(self, depth: int) -> dict[str, Any]:
        own: dict[str, Any] = {}
        merged: dict[str, Any] = {}
        for event in self._inner_events():
            key, value = self._build_value(event, depth), self._build_value(next(self.events), depth)
            if isinstance(key, dict | list | Replacing):
                raise self._refusal("a key is not a string. If this is a template, render it first", event)
            if key == MERGE and not getattr(event, "style", ""):
                for other in value if isinstance(value, list) else [value]:
                    if not isinstance(other, dict):
                        raise self._refusal("`<<` takes a mapping or a list of mappings", event)
                    merged.update({name: inner for name, inner in other.items() if name not in merged})
                continue
            if (key := key or "") in own:
                self.twice.append((cut(key), event.start_mark.line + 1))
            own[key] = value
        # Compose drops a key with `!reset` before `<<` applies, so the merged value takes its place.
        kept = {key: Replacing(value) for key, value in merged.items() if own.get(key) == Replacing(None)}
        return merged | own | kept if merged else own

    def _refusal(self, cause: str, event: Any) -> Exception:
        return refusal(f"Invalid YAML: {cause}.", self.file, event.start_mark.line + 1)
