"""The parts of another tool's file, which remember whether a reader has accounted for them.

A part is accounted for once a reader has taken its value or skipped it as meaningless. The import lists all others,
so a key that no reader knows can't get lost.
"""

import re
from collections.abc import Callable, Iterator
from typing import Any

from engine.errors import BadInput, Problem, shape
from engine.formats import document
from engine.formats.document import Lines
from engine.formats.text import join

VARIABLE = re.compile(r"\$\{[^{}]*\}|\{\{[^{}]*\}\}")
MAX_FILLED = 4_000_000  # characters in which variables are filled in, with each repetition
# Of a Kubernetes resource, without meaning for a run.
BOOKKEEPING = (
    "apiVersion",
    "kind",
    "status",
    *(
        f"metadata.{key}"
        for key in (
            "name",
            "generateName",
            "namespace",
            "labels",
            "annotations",
            "uid",
            "resourceVersion",
            "generation",
            "creationTimestamp",
            "finalizers",
            "managedFields",
            "ownerReferences",
            "selfLink",
        )
    ),
)


class NotKept(ValueError):
    """A fault or probe can't be carried over as the file means it. The text says why."""


class Allowance:
    """Bounds what a small file can grow to, where its parts refer to one another."""

    def __init__(self, most: int, what: str) -> None:
        self.most, self.what, self.used = most, what, 0

    def spend(self, amount: int = 1) -> None:
        """Counts an amount against the limit, and raises BadInput once that is exceeded."""
        self.used += amount
        if self.used > self.most:
            raise BadInput(
                [Problem("", f"The file expands to more than {self.most:,} {self.what}. Split it.")]
            )


class Part:
    """A value at its place in a file. A missing key gives an empty part, so that readers need no checks on their way.

    `fill` replaces the variables in a value. Parts within this one use the same.
    """

    def __init__(self, value: Any, lines: Lines | None = None) -> None:
        self.value = value
        self.key = ""
        self.fill: Callable[[Any], Any] = lambda value: value
        self._lines = lines or {}
        self._path = ""
        self._label = ""
        self._parent: Part | None = None
        self._children: dict[Any, Part] = {}
        self._accounted = False

    @classmethod
    def of(cls, value: Any) -> "Part":
        """Wraps a value in a part, unless it is one already."""
        return value if isinstance(value, Part) else cls(value)

    def __bool__(self) -> bool:
        """Returns False for an empty value, which is as good as none in all three tools."""
        return self.value not in (None, "", [], {})

    def __getitem__(self, key: str) -> "Part":
        return self._child(key, self.value.get(key) if isinstance(self.value, dict) else None)

    def _child(self, key: Any, value: Any) -> "Part":
        if key not in self._children:
            child = self._children[key] = Part(value, self._lines)
            child.key, child.fill, child._parent = str(key), self.fill, self
            child._path = f"{self._path}.{key}".removeprefix(".")
        return self._children[key]

    def fresh_copy(self) -> "Part":
        """Returns a copy that tracks separately which keys were read, for a second use of the part."""
        copy = Part(self.value, self._lines).named(self.where)
        copy.key, copy.fill, copy._path = self.key, self.fill, self._path
        return copy

    def first(self, *keys: str) -> "Part":
        """Returns the part under the first of these keys that has a value."""
        return next((self[key] for key in keys if self[key]), self[keys[0]])

    def items(self) -> list["Part"]:
        values = self.value if isinstance(self.value, list) else []
        return [self._child(i, value) for i, value in enumerate(values)]

    def entries(self) -> list["Part"]:
        values = self.value if isinstance(self.value, dict) else {}
        return [self._child(key, value) for key, value in values.items()]

    # Its place

    def named(self, label: str) -> "Part":
        """Sets the label by which messages call the part and group its unread keys, and returns the part."""
        self._label = label
        return self

    @property
    def where(self) -> str:
        if self._label or self._parent is None:
            return self._label
        return f"{self._parent.where}.{self.key}".removeprefix(".")

    @property
    def line(self) -> int | None:
        return document.line_of(self._lines, self._path)

    # Its value

    def filled(self) -> Any:
        """Marks the part as read, and returns its value. Variables that aren't set stay in it."""
        self._accounted = True
        return self.fill(self.value)

    def take(self) -> Any:
        """Marks the part as read, and returns its value. Raises NotKept if a variable in it isn't set."""
        value = self.filled()
        if unset := variable_in(value):
            raise NotKept(f"{unset} in {self.key} isn't set.")
        return value

    def text(self, default: str = "") -> str:
        """Returns a single value as text. Raises NotKept for a list, a mapping or an unset variable."""
        value = self.take()
        if value and isinstance(value, dict | list):
            raise NotKept(f"{self.key} must be one value, not {shape(value)}.")
        return _text(value) or default

    def texts(self) -> list[str]:
        """Returns the values of a list as texts. Raises NotKept for anything else."""
        value = self.take() or []
        if not isinstance(value, list) or not all(map(_text, value)):
            raise NotKept(f"{self.key} must be a list of names.")
        return [_text(item) for item in value]

    def name(self, default: str = "") -> str:
        """Returns the value as text, or `default` if it is empty, a list or a mapping. Unset variables stay."""
        return _text(self.filled()) if _text(self.value) else default

    def means(self, *values: str) -> bool:
        """Returns whether the value is one of these, and marks it as read only then."""
        found = _text(self.fill(self.value)).lower() in [value.lower() for value in values]
        self._accounted |= found
        return found

    # The account

    def skip(self, *paths: str) -> None:
        """Marks the parts at these paths as read, or without paths this part."""
        self._accounted |= not paths
        for path in paths:
            part = self
            for key in path.split("."):
                part = part[key]
            part._accounted = True

    def unread(self) -> Iterator["Part"]:
        if self._accounted or not self:
            return
        children = self.entries() + self.items() if self._children else []
        if not children:
            yield self
        for child in children:
            yield from child.unread()

    def rest(self) -> list[Problem]:
        """Returns a note on the unread keys, one for each labeled part."""
        groups: dict[str, list[tuple[str, int | None]]] = {}
        for part in self.unread():
            owner = part._parent
            while owner is not None and not owner._label:
                owner = owner._parent
            where = "" if owner is None else owner._label
            key = part.where.removeprefix(f"{where}.") or "this value"
            groups.setdefault(where, []).append((key, part.line))
        return [
            Problem(where, f"No equivalent for {join([key for key, _ in keys])}.", keys[0][1])
            for where, keys in groups.items()
        ]


def refuse(*parts: Part) -> None:
    """Raises NotKept if these parts have unread keys, since ignoring those would widen the fault."""
    if keys := [found.key for part in parts for found in part.unread()]:
        raise NotKept(f"can't limit it by {join(keys)}.")


def variable_in(value: Any) -> str:
    """Returns the first `${…}` or `{{…}}` in the value, or "" if there is none."""
    if isinstance(value, dict | list):
        inner = [*value, *value.values()] if isinstance(value, dict) else value
        return next(filter(None, map(variable_in, inner)), "")
    found = VARIABLE.search(value) if isinstance(value, str) else None
    return found[0] if found else ""


def _text(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return "" if value is None or isinstance(value, dict | list) else str(value).strip()
