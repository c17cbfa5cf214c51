"""Dataclasses that are also dictionaries. The manual passes the result of `judge` to `json.dumps`."""

import dataclasses
import functools
from collections.abc import Callable
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


def returns_dictionaries(function: Callable[P, T]) -> Callable[P, T]:
    """Makes each dataclass that the function returns a dictionary too, for `json.dumps`, `dict` and `.items()`."""

    @functools.wraps(function)
    def call(*values: P.args, **named: P.kwargs) -> T:
        result: T = also_dictionary(function(*values, **named))
        return result

    return call


def also_dictionary(value: Any) -> Any:
    """Returns a copy of a dataclass that is also a dict of its fields. Attributes keep their types, but under a key a
    tuple is a list, as in JSON.
    """
    if type(value) in (tuple, list):
        return type(value)(map(also_dictionary, value))
    if not dataclasses.is_dataclass(value) or isinstance(value, dict | type):
        return value
    return _dictionary_class(type(value))(**_fields(value))


def _fields(value: Any) -> dict[str, Any]:
    return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}


def _item(value: Any) -> Any:
    return [_item(part) for part in value] if type(value) is tuple else also_dictionary(value)


@functools.cache
def _dictionary_class(plain: Any) -> Any:
    """Returns a subclass of both the dataclass and dict. `json` writes only real dictionaries, so a Mapping is not
    enough.
    """

    class Both(plain, dict[str, Any]):  # type: ignore[misc]  # the base is known only at run time
        __getitem__, __contains__, get = dict.__getitem__, dict.__contains__, dict.get
        __hash__ = plain.__hash__

        def __init__(self, *values: Any, **named: Any) -> None:
            plain.__init__(self, *values, **named)
            items = {name.removesuffix("_"): value for name, value in _fields(self).items()}
            written = self.to_dict() if hasattr(plain, "to_dict") else items  # it may leave out empty fields
            dict.update(self, {key: _item(items[key]) for key in written})

        def __missing__(self, key: str) -> Any:
            return _fields(self)[key]

        def __eq__(self, other: object) -> bool:
            return _fields(self) == _fields(other) if isinstance(other, plain) else dict.__eq__(self, other)

        def __ne__(self, other: object) -> bool:
            return not self == other

        def __reduce__(self) -> tuple[Any, ...]:
            return also_dictionary, (plain(**_fields(self)),), None, None, iter(dict.items(self))

    Both.__name__, Both.__qualname__ = plain.__name__, plain.__qualname__
    return Both
