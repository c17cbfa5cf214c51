"""The public Python names and arguments of a release that today's code does not serve.

Today's side is imported, not read: only that shows what engine/renamed.py forwards.
"""

import importlib
import inspect
import pkgutil
import typing
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from tests.promises.released_names import Name

MISSING = object()


class Parameter(NamedTuple):
    name: str
    kind: str
    is_required: bool


def broken(packages: list[Name]) -> dict[str, str]:
    """For each dotted name of a release, what became of it."""
    return {name: why for package in packages for name, why in _of_module(package)}


def _last_part(old: Name) -> str:
    return old["path"].rpartition(".")[2]


def _of_module(old: Name) -> Iterator[tuple[str, str]]:
    try:
        module = importlib.import_module(old["path"])
    except ModuleNotFoundError:
        yield old["path"], "does not import"
        return
    for member in old["members"]:
        if member["kind"] == "module":
            yield from _of_module(member)
        else:
            yield from _of_object(member, getattr(module, _last_part(member), MISSING))


def _of_object(old: Name, new: Any) -> Iterator[tuple[str, str]]:
    path, kind = old["path"], old["kind"]
    if new is MISSING:
        yield path, "is gone"
    elif kind == "class" and isinstance(new, type):
        yield from _of_class(old, new)
    elif kind == "class" or (kind == "function" and not callable(new)):
        yield path, "can't be called"
    elif kind == "function":
        yield from _of_call(path, old["parameters"], new)
        if old["returns_json"] and not _returns_dictionaries(new):
            yield f"{path}()", "returns objects in place of dictionaries"


def _returns_dictionaries(function: Any) -> bool:
    """By its annotation. Without one that can be read, it gets the benefit of the doubt."""
    try:
        hint = typing.get_type_hints(function).get("return", Any)
    except (NameError, TypeError):
        return True
    return hasattr(function, "returns_dictionaries") or _has_dictionary(hint)


def _has_dictionary(hint: Any) -> bool:
    kind = typing.get_origin(hint) or hint
    is_mapping = kind is Any or (isinstance(kind, type) and issubclass(kind, Mapping))
    return is_mapping or any(map(_has_dictionary, typing.get_args(hint)))


def _of_class(old: Name, new: type) -> Iterator[tuple[str, str]]:
    if "parameters" in old:
        yield from _of_call(old["path"], old["parameters"], new.__init__)
    elif issubclass(new, tuple):
        yield from _of_call(old["path"], old["fields"], new.__new__)
    for member in old["members"]:
        name = _last_part(member)
        if member["kind"] not in ("attribute", "property"):
            yield from _of_object(member, getattr(new, name, MISSING))
        elif not _has_attribute(new, name):
            yield member["path"], "is gone"
        elif member["kind"] == "property" and inspect.isfunction(inspect.getattr_static(new, name, None)):
            yield member["path"], "became a method"


def _has_attribute(cls: type, name: str) -> bool:
    """Also one that only instances have."""
    for base in cls.__mro__:
        namespace = vars(base)
        stored = getattr(inspect.unwrap(namespace.get("__init__", len)), "__code__", None)
        declared = (*namespace.get("__annotations__", ()), *namespace.get("declared_fields", ()))
        if name in namespace or name in declared or (stored and name in stored.co_names):
            return True
    return False


def _of_call(path: str, parameters: list[list[Any]], function: Any) -> Iterator[tuple[str, str]]:
    """Whether each call that fitted the old parameters fits `function`, in one of the forms that it takes."""
    old = [Parameter(*parameter) for parameter in parameters]
    forms = [_signature(function)]
    if inserted := getattr(function, "inserted_argument", None):
        forms.append(_signature(function, inserted))
    if first := getattr(function, "first_form", None):
        forms.append(_signature(pkgutil.resolve_name(first)))
    problems = [_why_not_fit(old, form, getattr(function, "renamed_arguments", {})) for form in forms]
    if all(problems):
        yield f"{path}()", problems[0]


def _signature(function: Any, *without: str) -> inspect.Signature:
    parameters = inspect.signature(function).parameters
    skipped = ("self", "cls", "_cls", *without)
    return inspect.Signature([p for name, p in parameters.items() if name not in skipped])


def _why_not_fit(old: list[Parameter], signature: inspect.Signature, renamed: dict[str, str]) -> str:
    positional = [p for p in old if p.kind != "keyword_only"]
    keywords = {renamed.get(p.name, p.name): p for p in old if p.kind != "positional_only"}
    unnamed = [p for p in old if p.kind == "positional_only"]
    try:
        signature.bind(*unnamed, **keywords)
        signature.bind(*unnamed, **{name: p for name, p in keywords.items() if p.is_required})
        placed = signature.bind_partial(*positional).arguments
    except TypeError as error:
        return str(error)
    if any(
        isinstance(p, Parameter) and p not in unnamed and keywords.get(name) is not p
        for name, p in placed.items()
    ):
        return "takes its arguments in another order"
    return ""
