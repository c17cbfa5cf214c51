"""Reads a document part by part, and notes every problem with its place and its line."""

from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from engine.errors import BadInput, Problem, shape, suggest
from engine.formats import document, units
from engine.formats.document import Lines
from engine.formats.json_object import Json
from engine.formats.text import join

MAX_DURATION = 24 * 3600.0  # seconds, of anything in an experiment
T = TypeVar("T")


def format_duration(seconds: float) -> str:
    return units.show(seconds, "duration")


class Reader:
    """Collects all problems, so that an author can correct them at once."""

    def __init__(self, lines: Lines) -> None:
        self.lines = lines
        self.problems: list[Problem] = []

    def bad(self, where: str, message: str) -> None:
        """Notes a problem at this place of the document, with its line."""
        self.problems.append(Problem(where, message, document.line_of(self.lines, where)))

    def part(self, read: Callable[[], T], where: str = "") -> T | None:
        """Returns the result of `read`, or None after noting the problems that it raised."""
        try:
            return read()
        except BadInput as error:
            for problem in error.problems:
                self.bad(problem.where or where, problem.message)
        except ValueError as error:
            self.bad(where, str(error))
        return None

    def mapping(self, data: object, where: str, keys: tuple[str, ...]) -> Json:
        if not isinstance(data, Mapping):
            self.bad(where, f"must be a mapping, not {shape(data)}")
            return {}
        for key in data:
            if keys and key not in keys:
                place = f"{where}.{key}" if where else str(key)
                self.bad(place, f"unknown key; {suggest(key, keys)}")
        return {str(key): value for key, value in data.items()}

    def items(self, data: object, where: str) -> list[tuple[str, Any]]:
        if data is None:
            return []
        if not isinstance(data, list | tuple):
            self.bad(where, "must be a list; begin each entry with a dash")
            return []
        return [(f"{where}.{i}", item) for i, item in enumerate(data)]

    def seconds(
        self, data: Mapping[str, Any], key: str, where: str, default: float, least: float = 0.0
    ) -> float:
        if key not in data:
            return default
        place = f"{where}.{key}" if where else key
        value = self.part(lambda: units.parse(data[key], "duration"), place)
        if value is None:
            return default
        if value < least:
            self.bad(place, f"{data[key]} is too short; at least {format_duration(least)}")
        if value > MAX_DURATION:
            self.bad(place, f"{data[key]} is too long; at most {format_duration(MAX_DURATION)}")
        return min(value, MAX_DURATION)

    def yes_no(self, value: object, where: str) -> bool:
        words = {"true": True, "yes": True, "false": False, "no": False, "none": False, "": False}
        if str(value).lower() not in words:
            self.bad(where, f"{value!r} is neither yes nor no")
        return words.get(str(value).lower(), False)

    def one_of(self, data: Mapping[str, Any], keys: tuple[str, ...], noun: str, where: str) -> str | None:
        """Returns the one key of `data` that is not among `keys`, or None after noting a problem."""
        names = [key for key in data if key not in keys]
        if len(names) == 1:
            return names[0]
        if names:
            self.bad(where, f"One {noun} per entry. Found {join(names)}.")
        else:
            self.bad(where, f"names no {noun}")
        return None
