"""Compose's variables: `${NAME:-default}` with the other operators, also in `.env` files."""

import re
from collections import ChainMap
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from engine.formats.env_file import parse_settings
from engine.inspection.formats.reading import Reading, refusal

MAX_DEPTH = 30  # of variables in the defaults of others
NAME = r"[A-Za-z_][A-Za-z0-9_]*"
VARIABLE = re.compile(
    rf"\$(?:(?P<dollar>\$)|(?P<bare>{NAME})|\{{(?:(?P<name>{NAME})(?P<operator>\}}|:?[-+?]))?)"
)
BRACE = re.compile(r"[{}]")


class Filled(NamedTuple):
    """A text with its variables filled in. Those in `unset` have no value and count as empty.

    Messages quote `written`, because the value of a variable may be a secret.
    """

    text: str = ""
    unset: tuple[str, ...] = ()
    written: str = ""


@dataclass(frozen=True)
class Variables:
    values: Mapping[str, str]
    reading: Reading

    def fill(self, text: str, where: str) -> Filled:
        """Replaces the variables in a text, as Compose does. Raises BadInput for an invalid one."""
        unset: list[str] = []
        self.reading.values.spend(len(text) // 100)
        try:
            return Filled(self._fill(text, unset, 0), tuple(unset), text)
        except ValueError:
            raise refusal(
                "Invalid variable. Write ${NAME}, ${NAME:-default}, or $$ for a dollar sign.", where
            ) from None

    def _fill(self, text: str, unset: list[str], depth: int) -> str:
        parts, position = [], 0
        while found := VARIABLE.search(text, position):
            self.reading.values.spend()
            parts.append(text[position : found.start()])
            name, operator, position = found["bare"] or found["name"], found["operator"] or "}", found.end()
            if found["dollar"]:
                parts.append("$")
                continue
            if not name or depth > MAX_DEPTH:
                raise ValueError
            other = ""
            if operator != "}":
                end = _find_closing_brace(text, position)
                other, position = text[position:end], end + 1
                self.reading.values.spend(len(other) // 10)
            value = self.values.get(name)
            given = bool(value) if operator.startswith(":") else value is not None
            if operator.endswith("+"):
                value = self._fill(other, unset, depth + 1) if given else ""
            elif operator.endswith("-") and not given:
                value = self._fill(other, unset, depth + 1)
            elif not given:
                unset.append(name)
            self.reading.repeated.spend(len(value or ""))
            parts.append(value or "")
        return "".join([*parts, text[position:]])

    def with_files(self, files: list[Path]) -> "Variables":
        """Adds the variables of `.env` files. Those that are set already win, then those of the last file."""
        return Variables(ChainMap(self.values, self.in_files(files)), self.reading)  # type: ignore[arg-type]  # only read

    def in_files(self, files: list[Path]) -> dict[str, str]:
        """The variables that the files set, of which the last file wins. Raises BadInput."""
        own: dict[str, str] = {}
        variables = Variables(ChainMap(self.values, own), self.reading)  # type: ignore[arg-type]  # only read
        for file in files:
            for setting in parse_settings(self.reading.text(file)):
                self.reading.values.spend()
                name, value = setting.name, setting.value
                if not name or ":" in name:
                    raise refusal(
                        "Invalid line. Write NAME=value, and close all quotes.", str(file), setting.line
                    )
                if value is None:
                    continue
                if setting.quote == '"':
                    value = value.replace("\\$", "$$")
                own[name] = value if setting.quote == "'" else variables.fill(value, f"{file}, {name}").text
        return own


def _find_closing_brace(text: str, position: int) -> int:
    """Returns the index of the brace that closes the one open at `position`, or else of the last, as Compose does."""
    depth = 1
    for brace in BRACE.finditer(text, position):
        depth += 1 if brace[0] == "{" else -1
        if not depth:
            return brace.start()
    return text.rindex("}", position)
