"""Postman's variables: those with a known value are filled in, and the others are left for the journey."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime

from engine.errors import BadInput, Problem
from engine.exchange.journeys._postman_scripts import Value
from engine.exchange.journeys.calls import UNIQUE

MAX_DEPTH = 10  # of variables within variables
MAX_FILLED = 20_000_000  # characters that all variables of a collection may add
_VARIABLE = re.compile(r"\{\{([^{}\n\"]{1,200})\}\}")
_DYNAMIC = {  # by a pattern of the name after `$` or `$random`; the first that matches counts
    "guid|UUID": UNIQUE,
    ".*Email": f"{UNIQUE}@example.com",
    "UserName|.*Slug|.*Word|.*Name|.*Title|Lorem.*|.*Phrase|Words|Product": f"a{UNIQUE}",
    "Int": "7",
    "Price": "7.50",
    "Boolean": "true",
    "Password": "Sample-Password-7",
    "Phone.*": "202-555-0107",
    ".*Url|.*Image": "https://example.com/sample",
    "IP": "192.0.2.7",
    "CountryCode": "US",
    "CurrencyCode": "USD",
    "Latitude|Longitude": "7.5",
}


class Variables:
    """`given` are values that a person entered. As Postman's environment does, they win over the collection's."""

    def __init__(self, given: Mapping[str, str]) -> None:
        self._given = {_as_asked(name): value for name, value in given.items()}
        self._set: dict[str, Value] = {}
        self._filled = 0

    def assign(self, name: str, value: Value, declared: Mapping[str, str]) -> None:
        """Sets a variable as a script does, with the variables in its text filled in."""
        self._set[name] = value._replace(text=self.fill(value.text, declared))

    def fill(self, text: str, declared: Mapping[str, str], depth: int = 0) -> str:
        def value_of(found: re.Match[str]) -> str:
            name = found[1]
            before, after = (
                text[max(0, found.start() - 40) : found.start()],
                text[found.end() : found.end() + 40],
            )
            is_within = bool(re.search(r"[\w@.-]", before[-1:] + after[:1]))
            if name.startswith("$"):
                return _dynamic(name[1:], is_within)
            left = f"{{{{{safe_name(name)}}}}}"
            assigned = self._set.get(name)
            if assigned and assigned.number and not is_within:
                value = assigned.number
            elif assigned and not (UNIQUE in assigned.text and _is_bare(before, after)):
                value = assigned.text + (left if assigned.keep else "")
            elif (known := self._given.get(_as_asked(name)) or declared.get(name)) and depth < MAX_DEPTH:
                value = self.fill(known, declared, depth + 1)
            else:
                value = left
            self._filled += len(value) + 20
            if self._filled > MAX_FILLED:
                raise BadInput(
                    [Problem("", f"The variable {name} is too large, or contains itself. Correct it.")]
                )
            return value

        return _VARIABLE.sub(value_of, text)


def safe_name(name: str) -> str:
    """Returns a variable's name with only the characters that a call allows."""
    return re.sub(r"[^\w.-]", "_", name)


def _as_asked(name: str) -> str:
    """Returns a variable's name as the message about a missing value spells it."""
    return re.sub(r"\W", "_", name).lower()


def _is_bare(before: str, after: str) -> bool:
    """Returns whether a variable is a JSON value without quotes, where a random text can't stand."""
    return bool(re.search(r'"\s*:[\s\[]*$', before) and re.match(r"\s*[,}\]]", after))


def _dynamic(name: str, is_within: bool) -> str:
    """Returns a value for a dynamic variable such as `$guid`. `is_within` means it is part of a word."""
    now = datetime.now(UTC)
    if name in ("timestamp", "randomInt") and is_within:
        return UNIQUE
    if name == "timestamp":
        return str(int(now.timestamp()))
    if name == "isoTimestamp" or name.startswith("randomDate"):
        return f"{now:%Y-%m-%dT%H:%M:%S}.000Z"
    kind = name.removeprefix("random")
    return next((value for pattern, value in _DYNAMIC.items() if re.fullmatch(pattern, kind)), "sample")
