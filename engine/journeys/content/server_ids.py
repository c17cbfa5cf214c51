"""Finds passes by an id that the server made, where an effect does not get their marks."""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from engine.journeys import Effect, Journey
from engine.journeys.marks import Marks
from engine.journeys.sending import Failure

_WORD = re.compile(r"[^\W_]+")

Kept = Mapping[str, Mapping[str, Any]]  # the values of each pass, by its mark


def is_distinct(value: str) -> bool:
    """Returns whether the id is too long to stand in a text by chance. A time in milliseconds has 13 digits."""
    return len(value) >= (17 if value.isdecimal() else 10) and bool(_WORD.search(value))


def scalars(entry: Any) -> Iterator[str]:
    """Yields the texts and numbers of an entry, as texts."""
    if isinstance(entry, Mapping | list | tuple):
        for part in entry.values() if isinstance(entry, Mapping) else entry:
            yield from scalars(part)
    elif isinstance(entry, bytes | memoryview):
        yield str(entry, "utf-8", "replace").strip()
    elif entry is not None:
        yield str(entry).strip()


def spare_ids(journey: Journey, effect: Effect) -> list[str]:
    """Returns the names of the values that writing steps keep, if the data check names no id of its own."""
    if journey.ids_of(effect) or journey.has_own_pages(effect):
        return []
    return [name for step in journey.steps if step.changes_data for name in step.keep]


def selects_own_key(effect: Effect) -> bool:
    """Returns whether the data check seems to list its own entries' ids, which may match by chance."""
    return bool(re.search(r"(?i)(?<![\w-])(_?id|pk)\s*(\bfrom\b|$)", effect.find or effect.sql))


class Ids:
    """The values of one name that the passes in `kept` have kept. That mapping grows during a run."""

    def __init__(self, name: str, kept: Kept, marks: Marks) -> None:
        self.name, self._kept, self._marks = name, kept, marks
        self._older: Counter[int | str] | None = None  # entries that no pass explained at the first reading

    def _passes(self) -> dict[str, list[int]]:
        passes: dict[str, list[int]] = defaultdict(list)
        for mark, values in self._kept.items():
            for value in scalars(values.get(self.name)):
                passes[value] += self._marks.numbers_in(mark)
        return {value: sorted(numbers) for value, numbers in passes.items() if numbers}

    def are_distinct(self) -> bool:
        return all(map(is_distinct, self._passes()))

    def has_any(self, values: Iterable[int | str]) -> bool:
        return not self._passes().keys().isdisjoint(values)

    def passes_of(self, values: Iterable[int | str]) -> list[int]:
        passes = self._passes()
        return [number for value in values for number in passes.get(str(value), ())]

    def finder(self) -> Callable[[str], list[str]]:
        """Returns a function that finds the long ids in a text, in upper or lower case."""
        by_last_word = defaultdict(list)
        for value in filter(is_distinct, self._passes()):
            by_last_word[_WORD.findall(value.lower())[-1]].append(value)

        def inside(text: str) -> list[str]:
            lower = text.lower()
            candidates = (value for word in set(_WORD.findall(lower)) for value in by_last_word.get(word, ()))
            return [
                v for v in candidates if re.search(rf"(?<![^\W_]){re.escape(v.lower())}(?![^\W_])", lower)
            ]

        return inside

    def within(self, entries: Iterable[Any]) -> list[str]:
        """Returns the ids in the entries. Raises Failure if ids are short and an entry has other values too."""
        inside, are_distinct, found = self.finder(), self.are_distinct(), []
        for entry in entries:
            parts = list(scalars(entry))
            if len(parts) > 1 and not are_distinct:
                raise Failure(f"an entry has several values: select only the field with {{{self.name}}}")
            found += inside(" ".join(parts)) or (parts if len(parts) == 1 else [])
        return found

    def numbers(self, listed: Counter[int | str]) -> Iterator[int]:
        """Yields the number of a pass for each entry.

        A server that lost data gives an id twice. Its entries then count for the latest passes, and those from
        before the run are no duplicates.
        """
        passes = self._passes()
        if self._older is None:
            self._older = Counter({value: times for value, times in listed.items() if value not in passes})
        for value, numbers in passes.items():
            yield from numbers[::-1][: listed[value]]
            yield from numbers[-1:] * (listed[value] - len(numbers) - self._older[value])
