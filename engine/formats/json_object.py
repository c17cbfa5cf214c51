"""Frozen dataclasses as JSON objects: written, read back and described from their fields."""

import types
import typing
from collections.abc import Callable, Iterator, Mapping
from enum import StrEnum
from typing import Annotated, Any, NamedTuple, Self

NAMES = {str: "string", int: "integer", float: "number", bool: "boolean"}  # of JSON Schema


# A JSON object without a type of its own: its keys depend on a plug-in, on another program, or on what a file holds
Json = dict[str, Any]


class JsonObject:
    """A dataclass whose fields are the keys of a JSON object; `from_` is the key `from`.

    `Annotated[float, "when it began"]` describes a field for the documentation and the API.
    """

    def to_dict(self) -> Json:
        return {field.key: _to_json_value(getattr(self, field.name)) for field in fields_of(type(self))}

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Self:
        """Builds an instance from a JSON object, and ignores unknown keys.

        A missing key gets the default of its field. Raises TypeError if the field has none.
        """
        given = ((name, data[key], read) for name, key, read in _field_readers(cls) if key in data)
        return cls(
            **{name: read(value) if read and value is not None else value for name, value, read in given}
        )


class Field(NamedTuple):
    """`type` is the annotation without its description, `text`."""

    name: str
    key: str
    type: Any
    text: str
    required: bool


_KNOWN: dict[type, tuple[Field, ...]] = {}


def fields_of(cls: type) -> tuple[Field, ...]:
    """Returns the fields of a JsonObject or a TypedDict, in order."""
    if cls not in _KNOWN:
        hints = typing.get_type_hints(cls, include_extras=True)
        _KNOWN[cls] = tuple(_field_from_hint(name, hint) for name, hint in hints.items())
    return _KNOWN[cls]


def _field_from_hint(name: str, hint: Any) -> Field:
    text, required = "", True
    if typing.get_origin(hint) is Annotated:
        hint, text = typing.get_args(hint)
    if typing.get_origin(hint) is typing.NotRequired:
        (hint,) = typing.get_args(hint)
        required = False
    return Field(name, name.removesuffix("_"), hint, text, required)


def _to_json_value(value: Any) -> Any:
    if isinstance(value, JsonObject):
        return value.to_dict()
    if isinstance(value, StrEnum):
        return value.value
    return [_to_json_value(item) for item in value] if isinstance(value, tuple) else value


_READERS: dict[type, list[tuple[str, str, Callable[[Any], Any] | None]]] = {}


def _field_readers(cls: type) -> list[tuple[str, str, Callable[[Any], Any] | None]]:
    if cls not in _READERS:
        _READERS[cls] = [(field.name, field.key, _converter_for(field.type)) for field in fields_of(cls)]
    return _READERS[cls]


def _converter_for(hint: Any) -> Callable[[Any], Any] | None:
    """Returns the function that converts a JSON value to this type, or None if none is needed."""
    kind, _ = _without_null(hint)
    if typing.get_origin(kind) is tuple:
        if not (read := _converter_for(typing.get_args(kind)[0])):
            return tuple
        return lambda parts: tuple(None if part is None else read(part) for part in parts)
    if isinstance(kind, type) and issubclass(kind, JsonObject):
        return kind.from_dict
    return kind if isinstance(kind, type) and issubclass(kind, StrEnum) else None


def _without_null(hint: Any) -> tuple[Any, bool]:
    """Returns the type without `| None`, and whether it allowed None."""
    if not isinstance(hint, types.UnionType):
        return hint, False
    (kind,) = (part for part in typing.get_args(hint) if part is not types.NoneType)
    return kind, True


# Descriptions


def schema(cls: type) -> Json:
    """Returns the JSON Schema of a JsonObject or a TypedDict."""
    properties = {}
    for field in fields_of(cls):
        properties[field.key] = _schema_of_hint(field.type)
        if field.text:
            properties[field.key]["description"] = field.text
    return {
        "type": "object",
        "title": cls.__name__,
        "description": _docstring_as_line(cls),
        "properties": properties,
    }


def _schema_of_hint(hint: Any) -> Json:
    kind, nullable = _without_null(hint)
    if nullable:
        return {"anyOf": [_schema_of_hint(kind), {"type": "null"}]}
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if origin in (tuple, list):
        return {"type": "array", "items": _schema_of_hint(arguments[0])}
    if origin is dict:
        return {"type": "object", "additionalProperties": _schema_of_hint(arguments[1])}
    if _is_object(kind):
        return schema(kind)
    if isinstance(kind, type) and issubclass(kind, StrEnum):
        return {"type": "string", "enum": [member.value for member in kind]}
    return {"type": NAMES[kind]} if kind in NAMES else {}


def _is_object(kind: Any) -> bool:
    return isinstance(kind, type) and (issubclass(kind, JsonObject) or typing.is_typeddict(kind))


def _docstring_as_line(cls: type) -> str:
    return " ".join((cls.__doc__ or "").split())


def markdown(cls: type) -> str:
    """Returns a Markdown table of every key, also of nested objects, as in `outages[].start`."""
    rows = [f"| `{path}` | {kind} | {text} |" for path, kind, text in _table_rows(cls, "", {})]
    return "\n".join(["| key | type | |", "|---|---|---|", *rows, ""])


def _table_rows(cls: type, prefix: str, described: dict[type, str]) -> Iterator[tuple[str, str, str]]:
    """Yields each key's path, type and description. `described` has the types that are listed already."""
    for field in fields_of(cls):
        kind, nullable = _without_null(field.type)
        path = f"{prefix}{field.key}"
        within, suffix = _item_type(kind)
        text = field.text
        if within in described:
            text = text or f"as `{described[within]}`"
        elif _is_object(within):
            text = text or _docstring_as_line(within)
        kinds = [
            _type_in_words(kind),
            *(["null"] if nullable else []),
            *([] if field.required else ["absent"]),
        ]
        yield path, " or ".join(kinds), text
        if _is_object(within) and within not in described:
            described[within] = path
            yield from _table_rows(within, f"{path}{suffix}.", described)


def _item_type(kind: Any) -> tuple[Any, str]:
    """Returns the type of an array's or mapping's items and their path suffix, or else the type itself."""
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if origin in (tuple, list):
        return arguments[0], "[]"
    return (arguments[1], ".*") if origin is dict else (kind, "")


def _type_in_words(kind: Any) -> str:
    described = _schema_of_hint(kind)
    return (
        " or ".join(f"`{value}`" for value in described["enum"])
        if "enum" in described
        else str(described.get("type", "any"))
    )
