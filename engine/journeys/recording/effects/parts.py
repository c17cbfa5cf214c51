"""What the search for effects looks for, and the places that it finds."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from engine.formats.json_object import Json
from engine.journeys import Journey, templates
from engine.journeys.answers import words
from engine.journeys.content import server_ids
from engine.journeys.marks import as_integer
from engine.journeys.templates import Values

FULL_SIZES = frozenset({5, 10, 15, 20, 25, 30, 40, 50, 100, 200, 250, 500, 1000})  # of lists that are cut off
_NOT_LASTING = {
    "a cache": r"caches?\b|\b(te?mp|transients?)\b",
    "a store of sessions": r"\bsessions?\b",
    "a search index": r"search|\b(fts|tsv|fulltext|index)\b",
    "a queue": r"queue|\b(outbox|celery|sidekiq|bull|rq|resque|oban|pending|waiting|unacked)\b",
    "a log": r"\b(logs?|logging|logentry|logentries|audits?|auditlog|recent\w*|latest|oplog|telescope)\b",
}


@dataclass(frozen=True)
class Place:
    """Where the passes were seen. It has an effect to verify, or `why_not` says why it would give false findings."""

    name: str  # for the effect
    label: str  # for people, such as `table orders of db`
    effect: Json = field(default_factory=dict)
    why_not: str = ""
    shows_duplicates: bool = True
    is_last_resort: bool = False  # it is proposed only if the application has no other place


@dataclass(frozen=True)
class Trace:
    """What stands for each pass: its mark, or the id that it kept under the name `by`."""

    values: tuple[str, ...]
    by: str = ""
    is_number: bool = False  # {mark_number}

    @property
    def is_distinct(self) -> bool:
        return not self.by or all(map(server_ids.is_distinct, self.values))

    @property
    def keys(self) -> Json:
        """Returns the settings that make a data check find passes by this mark or id."""
        return {"by": self.by} if self.by else {}

    def within(self, value: Any) -> set[str]:
        """Returns the marks or ids that occur in `value`. A short id must be all of `value`."""
        parts = list(server_ids.scalars(value))
        if not self.is_distinct:
            return {*self.values} & {*parts} if len(parts) == 1 else set()
        text = " ".join(parts).lower()
        return {own for own in self.values if own.lower() in text}

    def best_field(self, cells: Iterable[tuple[str, Any]]) -> str | None:
        """Of the fields that have all passes, returns the one with the fewest and shortest values."""
        seen: dict[str, set[str]] = {}
        sizes: dict[str, tuple[int, int]] = {}
        for name, value in cells:
            if found := self.within(value):
                seen.setdefault(name, set()).update(found)
                times, length = sizes.get(name, (0, 0))
                sizes[name] = times + len(found), length + len(str(value))
        whole = [name for name, found in seen.items() if len(found) == len(self.values)]
        return min(whole, key=sizes.__getitem__, default=None)


def traces(journey: Journey, passes: Sequence[Values]) -> list[Trace]:
    """Returns what can stand for each pass: marks first, then ids kept from a change that differ in each pass."""
    marks, found = tuple(str(values["mark"]) for values in passes), []
    if journey.sends("mark"):
        found.append(Trace(marks))
    if journey.sends("mark_number"):
        found.append(Trace(tuple(str(as_integer(mark)) for mark in marks), is_number=True))
    first = next((i for i, step in enumerate(journey.steps) if step.changes_data), len(journey.steps))
    for name, source in (pair for step in journey.steps[first:] for pair in step.keep.items()):
        kept = [values.get(name) for values in passes]
        ids = tuple(str(value) for value in kept if isinstance(value, str | int))
        is_secret = source.startswith("cookie:") or any(map(templates.is_secret_field, (name, source)))
        if len(set(ids)) == len(passes) and not is_secret and all(re.fullmatch(r"[\w.:-]+", i) for i in ids):
            found.append(Trace(ids, name))
    return found


def why_not_lasting(name: str) -> str:
    """Returns why a store of this name, such as a cache, may drop or delay an entry without harm, or ""."""
    kinds = (kind for kind, pattern in _NOT_LASTING.items() if re.search(pattern, words(name)))
    return next((f"it seems to be {kind}" for kind in kinds), "")


def cells(value: Any, path: tuple[str, ...] = (), depth: int = 4) -> Iterable[tuple[tuple[str, ...], Any]]:
    """Yields the fields of a document with their paths. A list is one field."""
    if isinstance(value, dict) and depth:
        for key, part in value.items():
            yield from cells(part, (*path, key), depth - 1)
    else:
        yield path, value
