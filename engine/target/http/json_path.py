"""Finds values in JSON responses, by a dotted path such as `items.0.value` or by JMESPath."""

import re
from contextlib import suppress
from typing import Any

import jmespath
import orjson
from jmespath.exceptions import JMESPathError

DOTTED = re.compile(r"[\w-]+(\.[\w-]+)*")


def parse(body: bytes | str) -> Any:
    """Parses the body as JSON, or returns None if it is not JSON."""
    with suppress(orjson.JSONDecodeError):
        return orjson.loads(body)
    return None


def is_valid(path: str) -> bool:
    with suppress(JMESPathError):
        return bool(DOTTED.fullmatch(path) or jmespath.compile(path))
    return False


def find(data: Any, path: str) -> Any:
    """Returns the value at a dotted or JMESPath path, or None if the path or its filter matches nothing."""
    found, rest = walk(data, path)
    if found is not None and not rest:
        return found
    found = search(data, path)
    return None if found == [] else found


def search(data: Any, expression: str) -> Any:
    with suppress(JMESPathError):
        return jmespath.search(expression, data)
    return None


def walk(data: Any, path: str) -> tuple[Any, list[str]]:
    """Follows a dotted path as far as it matches. Returns the value there, and the names that are left."""
    names = path.split(".")
    for i, name in enumerate(names):
        if isinstance(data, list) and name.isdecimal() and int(name) < len(data):
            data = data[int(name)]
        elif isinstance(data, dict) and name in data:
            data = data[name]
        else:
            return data, names[i:]
    return data, []


def parse_boolean(value: Any) -> bool | None:
    """Reads true or false, also when written as a text or as 1 and 0. Returns None for any other value."""
    return {"true": True, "1": True, "false": False, "0": False}.get(str(value).lower())
