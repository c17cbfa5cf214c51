"""What the readers share: limits, notes on what they skip, and values of the expected shape."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from engine.errors import BadInput, Problem, shape
from engine.formats.text import join, printable

MAX_CHARACTERS = 10_000_000  # of all files together
MAX_VALUES = 500_000  # a value counts each time that it is used, and a long text as several
MAX_REPEATED = 2_000_000  # characters that aliases and variables stand for
MAX_FILES = 500
MAX_SERVICES = 500
MAX_ADDRESSES = 5_000  # of all nodes together; discovery connects to each
MAX_LISTED = 12  # names in one note, and notes on one subject
MAX_QUOTED = 80  # characters of the input in a message


def refusal(message: str, where: str = "", line: int | None = None) -> BadInput:
    return BadInput([Problem(printable(where), printable(message), line)])


@dataclass
class Budget:
    """Counts one kind of work, and refuses the input when it passes the limit."""

    limit: int
    noun: str
    spent: int = 0

    def spend(self, amount: int = 1) -> None:
        self.spent += amount
        if self.spent > self.limit:
            raise refusal(f"Input too large: more than {self.limit:,} {self.noun}. Split it.")


class Reading:
    """One reading of a text, or of files that belong together."""

    def __init__(self, *, is_pasted: bool = False) -> None:
        self.is_pasted = is_pasted
        self.characters = Budget(MAX_CHARACTERS, "characters")
        self.values = Budget(MAX_VALUES, "values")
        self.repeated = Budget(MAX_REPEATED, "characters behind aliases and variables")
        self.files = Budget(MAX_FILES, "files")
        self.addresses = Budget(MAX_ADDRESSES, "addresses")
        self._notes: dict[str, dict[str, None]] = {}

    def note(self, subject: str, text: str) -> None:
        """Adds a note for the user on something that was skipped or could not be resolved."""
        self._notes.setdefault(printable(cut(subject)), {})[printable(text)] = None

    @property
    def notes(self) -> dict[str, str]:
        return {subject: sentences(list(notes)) for subject, notes in self._notes.items()}

    def text(self, file: Path) -> str:
        """Reads a file as text, and counts it against the limits. Raises BadInput."""
        self.files.spend()
        try:
            with file.open("rb") as opened:
                data = opened.read(MAX_CHARACTERS + 1)
            self.characters.spend(len(data))
            return data.decode(json.detect_encoding(data)).replace("\r\n", "\n")
        except OSError as error:
            raise refusal(f"Can't read the file: {error.strerror}.", str(file)) from None
        except UnicodeDecodeError as error:
            line = data.count(b"\n", 0, error.start) + 1
            raise refusal("The file is not UTF-8. Save it as UTF-8.", str(file), line) from None


@dataclass(frozen=True)
class Field:
    """A value of a document with its path. A missing value counts as empty, and a wrong shape raises BadInput."""

    value: Any
    path: str = ""

    def __getitem__(self, key: str) -> "Field":
        return Field(self._as_type(dict).get(key), f"{self.path}.{cut(key)}".removeprefix("."))

    def names(self) -> list[str]:
        return list(self._as_type(dict))

    def entries(self) -> list["Field"]:
        return [Field(value, f"{self.path}.{index}") for index, value in enumerate(self._as_type(list))]

    @property
    def text(self) -> str:
        text: str = self._as_type(str)
        return text

    def _as_type(self, kind: type) -> Any:
        if self.value is not None and not isinstance(self.value, kind):
            raise self.refusal(f"Expected {shape(kind())}, found {shape(self.value)}.")
        return self.value or kind()

    def refusal(self, message: str) -> BadInput:
        return refusal(message, self.path)


def number(text: str, most: int = 999_999_999) -> int | None:
    """Parses a whole number from 0 to `most`, or returns None for any other text."""
    return int(text) if len(text) < 10 and text.isascii() and text.isdecimal() and int(text) <= most else None


def cut(text: str) -> str:
    return text if len(text) <= MAX_QUOTED else f"{text[:MAX_QUOTED]}…"


def sentences(notes: list[str]) -> str:
    more = [f"And {len(notes) - MAX_LISTED:,} more."] if len(notes) > MAX_LISTED else []
    return " ".join([*notes[:MAX_LISTED], *more])


def join_names(names: list[str]) -> str:
    """Joins names as `a, b and c`. Of many, it gives the first ones and how many more there are."""
    return join([cut(name) for name in names], most=MAX_LISTED)
