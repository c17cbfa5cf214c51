"""Allow-lists for stored JSON: a shared link, or a reader from whom a service is hidden, gets only listed fields.

A table has the `Fields` of each type. The types of nested objects follow from the annotations.
"""

import typing
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from types import NoneType, UnionType
from typing import Any

from engine.formats.json_object import Field, Json, JsonObject, fields_of


class Fields:
    """The keys of one type by who may read them, separated by spaces.

    `anyone`: also shared links, and also where the object is about a hidden service. For figures, fixed words, and
    sentences in which neutral names are enough.
    `visible`: also shared links, but not where the object is about a hidden service.
    `signed_in`: the same without shared links. For all that quotes a service or its setup.
    `types` replaces annotations that say too little, such as `dict[str, Any]`.
    """

    def __init__(
        self,
        anyone: str = "",
        *,
        visible: str = "",
        signed_in: str = "",
        types: Mapping[str, Any] | None = None,
    ) -> None:
        self.anyone = frozenset(anyone.split())
        self.public = self.anyone.union(visible.split())
        self.all = self.public.union(signed_in.split())
        self.types = types or {}


Table = Mapping[type, Fields]


@dataclass(frozen=True)
class Reader:
    """An object is about a hidden service if its `service`, or that of the object around it, is in `hidden`."""

    table: Table
    hidden: Collection[str] = ()
    is_anonymous: bool = False

    def read(self, kind: Any, value: Any, *, is_hidden: bool = False) -> Any:
        """Returns what this reader may see of `value`, whose annotation is `kind`."""
        if not isinstance(value, dict | list | tuple):
            return value
        if is_object(kind):
            return self._read_object(kind, value, is_hidden) if isinstance(value, dict) else None
        if not (inner := typing.get_args(kind)):
            return value
        if isinstance(kind, UnionType) or typing.get_origin(kind) in (typing.Union, typing.Annotated):
            return self.read(inner[0], value, is_hidden=is_hidden)
        if isinstance(value, dict):
            return {key: self.read(inner[-1], item, is_hidden=is_hidden) for key, item in value.items()}
        return [self.read(inner[0], item, is_hidden=is_hidden) for item in value]

    def _read_object(self, kind: type, stored: Json, is_hidden: bool) -> Json:
        """Returns the object's allowed fields. A withheld required one stays empty, so that it still loads."""
        listed = self.table.get(kind) or Fields()
        allowed = listed.public if self.is_anonymous else listed.all
        if service := stored.get("service"):
            is_hidden = service in self.hidden
        shown = {}
        for field in (field for field in fields_of(kind) if field.key in stored):
            if field.key in (listed.anyone if is_hidden else allowed):
                inner = listed.types.get(field.key, field.type)
                shown[field.key] = self.read(inner, stored[field.key], is_hidden=is_hidden)
            elif field.required:
                shown[field.key] = _empty(field, stored[field.key])
        return shown


def is_object(kind: Any) -> bool:
    return isinstance(kind, type) and (issubclass(kind, JsonObject) or typing.is_typeddict(kind))


def _empty(field: Field, value: object) -> object:
    return None if NoneType in typing.get_args(field.type) else type(value)()
