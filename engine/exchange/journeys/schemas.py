"""Example values for the schemas of an OpenAPI document: the same each time, and with no more than a request needs."""

import re
from typing import Any
from urllib.parse import unquote

import orjson

from engine.exchange.journeys.calls import UNIQUE, words_of
from engine.formats.json_object import Json

MAX_DEPTH = 8  # schemas within one another
MAX_VALUES = 300  # of one example
MAX_ITEMS = 10  # of a list
FILLER = "text"  # for a text without an example
TIME_WORDS = ("at", "on", "date", "time", "created", "updated", "deadline")  # end the name of a time
BY_FORMAT = {
    "date": "2030-01-01",
    "date-time": "2030-01-01T00:00:00Z",
    "time": "12:00:00",
    "email": "user@example.com",
    "uuid": "00000000-0000-4000-8000-000000000000",
    "uri": "https://example.com/",
    "url": "https://example.com/",
    "hostname": "example.com",
    "ipv4": "192.0.2.1",
    "byte": "dGV4dA==",
}


class Unreadable(Exception):
    """Why an operation is left out."""


def mapping(value: Any) -> Json:
    return value if isinstance(value, dict) else {}


def sequence(value: Any) -> list[Any]:
    return value if isinstance(value, list) else []


class Schemas:
    def __init__(self, document: Json) -> None:
        self.document = document
        self._left = 0  # values that the present example may still have
        self._answer = False

    def resolve_ref(self, part: Any) -> Json:
        """Follows the part's `$ref`. Raises Unreadable if that is missing, circular or in another file."""
        part = mapping(part)
        for _ in range(MAX_DEPTH):
            if not isinstance(reference := part.get("$ref"), str):
                return mapping(part)
            if not reference.startswith("#/"):
                raise Unreadable(f"{reference[:80]} is in another file")
            found: Any = self.document
            for key in (
                unquote(key).replace("~1", "/").replace("~0", "~") for key in reference[2:].split("/")
            ):
                items = enumerate(found) if isinstance(found, list) else ()
                found = mapping(found).get(key, next((item for i, item in items if str(i) == key), None))
            if found is None:
                raise Unreadable(f"{reference[:80]} is not in the document")
            part = mapping(found) | {key: value for key, value in part.items() if key != "$ref"}
        raise Unreadable("its $ref is circular")

    def example(self, part: Any, name: str = "", *, answer: bool = False) -> Any:
        """Returns example data for a parameter, body or schema. An `answer` has all properties. Raises Unreadable."""
        self._left, self._answer = MAX_VALUES, answer
        try:
            return orjson.loads(orjson.dumps(self._value(part, name, 0), option=orjson.OPT_NON_STR_KEYS))
        except (TypeError, ValueError, OverflowError):
            raise Unreadable("its example is not JSON") from None

    def _value(self, part: Any, name: str, depth: int) -> Any:
        schema = self.resolve_ref(part)
        self._left -= 1
        if depth > MAX_DEPTH or self._left < 0:
            return None
        if given := self._documented_values(schema):
            return given[0]
        if "schema" in schema:
            return self._value(schema["schema"], name, depth + 1)
        choices = [
            one
            for one in sequence(schema.get("oneOf") or schema.get("anyOf"))
            if mapping(one).get("type") != "null"
        ]
        parts = [self._value(one, name, depth + 1) for one in (*sequence(schema.get("allOf")), *choices[:1])]
        if not parts:
            return self._example_of_type(schema, name, depth)
        if not any(isinstance(one, dict) for one in parts):
            return parts[0]
        return {
            key: value for one in (*parts, self._object(schema, depth)) for key, value in mapping(one).items()
        }

    def _documented_values(self, schema: Json) -> list[Any]:
        """Returns the values that the document names itself, the best first."""
        named = [self.resolve_ref(one).get("value", one) for one in mapping(schema.get("examples")).values()]
        own = [schema.get(key) for key in ("example", "x-example", "const")]
        values = (
            *own,
            *named,
            *sequence(schema.get("examples")),
            schema.get("default"),
            *sequence(schema.get("enum")),
        )
        return [value for value in values if value is not None]

    def _example_of_type(self, schema: Json, name: str, depth: int) -> Any:
        kinds = sequence(schema.get("type")) or [schema.get("type")]
        kind = next((kind for kind in kinds if kind != "null"), None)
        if kind == "object" or "properties" in schema:
            return self._object(schema, depth)
        if kind == "array":
            item = self._value(schema.get("items"), name, depth + 1)
            return (
                [] if item is None else [item] * int(min(max(_number(schema, "minItems", 1), 1), MAX_ITEMS))
            )
        if kind in ("integer", "number"):
            least = _number(schema, "exclusiveMinimum", _number(schema, "minimum", 1) - 1) + 1
            if schema.get("exclusiveMinimum") is True:  # OpenAPI 3.0 has a flag beside `minimum`
                least += 1
            value = min(max(least, 1), _number(schema, "maximum", float("inf")))
            return int(value) if kind == "integer" else value
        if kind == "boolean":
            return False
        return _string(schema, name) if kind == "string" else None

    def _object(self, schema: Json, depth: int) -> Json:
        """Returns an example object. A request's has the required and exemplified properties, or else all simple ones."""
        required, found = sequence(schema.get("required")), {}
        for name, part in mapping(schema.get("properties")).items():
            own = self.resolve_ref(part)
            hidden = own.get("writeOnly" if self._answer else "readOnly") or own.get("format") == "binary"
            is_guessed = not required and self._is_simple(own) and not _is_unformatted_time(own, str(name))
            optional = "example" in own or "examples" in own or is_guessed
            if not hidden and (self._answer or name in required or (optional and name != "id")):
                found[name] = self._value(own, str(name), depth + 1)
        return {name: value for name, value in found.items() if value is not None}

    def _is_simple(self, schema: Json) -> bool:
        """Returns whether the schema is neither a list nor an object."""
        combined = (one for key in ("allOf", "oneOf", "anyOf") for one in sequence(schema.get(key)))
        return not any(
            one.get("type") in ("array", "object") or one.keys() & {"properties", "items"}
            for one in (schema, *map(self.resolve_ref, combined))
        )


def _is_unformatted_time(schema: Json, name: str) -> bool:
    """Returns whether the name is that of a time, for which a server would refuse the usual text."""
    is_text = schema.get("type") == "string" and "format" not in schema
    return is_text and any(word in TIME_WORDS for word in words_of(name)[-1:])


def _number(schema: Json, key: str, default: float) -> float:
    value = schema.get(key)
    return value if isinstance(value, int | float) and not isinstance(value, bool) else default


def _string(schema: Json, name: str) -> str:
    if re.search("idempoten", name, re.IGNORECASE):
        return UNIQUE
    if schema.get("format") == "password" or re.fullmatch("pass(word|wd)?", name, re.IGNORECASE):
        return "{{password}}"
    if name == "grant_type":
        return "password"
    if known := BY_FORMAT.get(str(schema.get("format"))):
        return known
    least, most = (
        int(min(_number(schema, key, usual), 1000)) for key, usual in (("minLength", 0), ("maxLength", 1000))
    )
    return FILLER.ljust(least, "x")[:most]
