"""Fills in the variables of an application's file: `${NAME}` and `${NAME:-default}`. `$${` stands for `${`.

A name is in capitals, so that placeholders such as `${node}` stay as they are.
"""

import re
from collections.abc import Callable, Mapping
from typing import Any

from engine.errors import BadInput
from engine.experiment.reader import Reader
from engine.formats import document
from engine.formats.document import Lines
from engine.formats.json_object import Json

KEY = "variables"  # has the values for each environment, by its name
NAME = re.compile(r"[A-Z_][A-Z0-9_]*")
VARIABLE = re.compile(rf"\$\$\{{|\$\{{({NAME.pattern})(?::-([^{{}}]*))?\}}")


def used_in(text: str, environ: Mapping[str, str]) -> dict[str, str]:
    """Returns the variables of `environ` that the text names."""
    return {name: environ[name] for name, _ in VARIABLE.findall(text) if name in environ}


def is_in(value: object) -> bool:
    """Returns whether any text within the value has a variable."""
    return any(name for name, _ in VARIABLE.findall(str(value)))


def map_texts(value: Any, change: Callable[[str, str], object], where: str = "") -> Any:
    """Returns a copy of a nested value in which each string is replaced by `change(string, its path)`."""
    if isinstance(value, Mapping):
        return {key: map_texts(part, change, f"{where}.{key}".lstrip(".")) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [map_texts(part, change, f"{where}.{i}") for i, part in enumerate(value)]
    return change(value, where) if isinstance(value, str) else value


def escape(value: Any) -> Any:
    """Returns a copy in which each `${…}` is escaped, so that `fill` leaves it as it is."""
    return map_texts(value, lambda text, _: VARIABLE.sub(lambda found: f"${found[0]}", text))


def fill(data: Json, lines: Lines, environment: str, environ: Mapping[str, str]) -> Json:
    """Fills in the variables from `environ`, or else from the document's own values. Raises BadInput."""
    reader = Reader(lines)
    environments = reader.mapping(data.get(KEY) or {}, KEY, ())
    own = reader.mapping(environments.get(environment) or {}, f"{KEY}.{environment}", ())
    for name in own:
        if not NAME.fullmatch(name):
            reader.bad(f"{KEY}.{environment}.{name}", "Use only capitals, digits and _ in this name.")
    values = own | {name: text for name, text in environ.items() if text}

    def value_of(found: re.Match[str], where: str) -> object:
        name, default = found.groups()
        if name is None:
            return "${"
        if name not in values and default is None:
            remedy = f"Set the environment variable, or add it under `{KEY}: {environment}:`."
            reader.bad(where, f"{name} has no value for {environment}. {remedy}")
        return values.get(name, default)

    def fill_text(text: str, where: str) -> object:
        if whole := VARIABLE.fullmatch(text):
            return _parse_collection(value_of(whole, where))
        return VARIABLE.sub(lambda found: str(value_of(found, where)), text)

    filled: Json = map_texts({key: part for key, part in data.items() if key != KEY}, fill_text)
    if reader.problems:
        raise BadInput(reader.problems)
    document.check_size(filled)
    document.check_depth(filled)
    return filled


def _parse_collection(value: object) -> object:
    """Reads a text such as `{docker: {container: web}}` as a mapping, and one in brackets as a list."""
    if not (isinstance(value, str) and value[:1] + value[-1:] in ("{}", "[]")):
        return value
    try:
        return document.load(value)[0]
    except BadInput:
        return value
