"""The public Python names and arguments of a release, read by griffe, that today's code does not serve.

Today's side is imported, not read: only that shows what engine/renamed.py forwards.
"""

import importlib
import inspect
import pkgutil
import re
import typing
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import griffe

from engine import garbage
from tests.promises.doors import PACKAGES

Kind = griffe.ParameterKind
MISSING = object()
JSON = re.compile(r"dict\[str, (Any|int)|\b(Json|Change)\b")  # in the annotation of a return value


def broken(code: Path) -> dict[str, str]:
    """For each dotted name of the release in `code`, what became of it."""
    loader = griffe.GriffeLoader(search_paths=[code], allow_inspection=False)
    with garbage.paused():
        packages = [loader.load(package, try_relative_path=False) for package in PACKAGES]
        return {name: why for package in packages for name, why in _of_module(package)}


def _of_module(old: Any) -> Iterator[tuple[str, str]]:
    try:
        module = importlib.import_module(old.path)
    except ModuleNotFoundError:
        yield old.path, "does not import"
        return
    source = old.source  # griffe joins the lines anew each time
    for name, member in old.members.items():
        if name.startswith("_") or name == "migrations":
            continue
        if member.is_alias:
            exported = member.is_exported or (
                f"{name} as {name}" in source and re.search(rf"\b{name} as {name}\b", source)
            )
            if exported and not hasattr(module, name):
                yield member.path, "is gone"
        elif member.is_module:
            yield from _of_module(member)
        elif not old.lines[member.lineno - 1].startswith(" "):  # not what is set under a condition
            yield from _of_object(member, getattr(module, name, MISSING))


def _of_object(old: Any, new: Any) -> Iterator[tuple[str, str]]:
    if new is MISSING:
        yield old.path, "is gone"
    elif old.is_class and isinstance(new, type):
        yield from _of_class(old, new)
    elif old.is_class or (old.is_function and not callable(new)):
        yield old.path, "can't be called"
    elif old.is_function:
        yield from _of_call(old.path, list(old.parameters), new)
        if JSON.search(str(old.returns)) and not _returns_dictionaries(new):
            yield f"{old.path}()", "returns objects in place of dictionaries"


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


def _of_class(old: Any, new: type) -> Iterator[tuple[str, str]]:
    if "__init__" in old.members:  # griffe adds that of a dataclass
        fields = [p for p in old["__init__"].parameters if str(p.annotation) != "ClassVar"]
        while fields and fields[-1].name.startswith("_"):  # an earlier one fixes the positions after it
            fields.pop()
        yield from _of_call(old.path, fields, new.__init__)
    elif issubclass(new, tuple):
        fields = [
            griffe.Parameter(name, kind=Kind.positional_or_keyword, default=field.value)
            for name, field in old.attributes.items()
            if "property" not in field.labels
        ]
        yield from _of_call(old.path, fields, new.__new__)
    for name, member in old.members.items():
        if name.startswith("_") or name == "Meta" or member.is_alias:  # Django takes Meta away
            continue
        if not member.is_attribute and not _is_property(member):
            yield from _of_object(member, getattr(new, name, MISSING))
        elif not _has_attribute(new, name):
            yield member.path, "is gone"
        elif _is_property(member) and inspect.isfunction(inspect.getattr_static(new, name, None)):
            yield member.path, "became a method"


def _is_property(old: Any) -> bool:
    return "property" in old.labels or any("property" in str(d.value) for d in getattr(old, "decorators", ()))


def _has_attribute(cls: type, name: str) -> bool:
    """Also one that only instances have."""
    for base in cls.__mro__:
        namespace = vars(base)
        stored = getattr(inspect.unwrap(namespace.get("__init__", len)), "__code__", None)
        declared = (*namespace.get("__annotations__", ()), *namespace.get("declared_fields", ()))
        if name in namespace or name in declared or (stored and name in stored.co_names):
            return True
    return False


def _is_required(old: griffe.Parameter) -> bool:
    """`param(help=…)` is a field without a default."""
    return old.default is None or bool(re.match(r"param\(\w+=", str(old.default)))


def _of_call(path: str, old: list[griffe.Parameter], function: Any) -> Iterator[tuple[str, str]]:
    """Whether each call that fitted the old parameters fits `function`, in one of the forms that it takes."""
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


def _why_not_fit(old: list[griffe.Parameter], signature: inspect.Signature, renamed: dict[str, str]) -> str:
    named = [
        p
        for p in old
        if p.kind not in (Kind.var_positional, Kind.var_keyword) and p.name not in ("self", "cls")
    ]
    positional = [p for p in named if p.kind is not Kind.keyword_only]
    keywords = {renamed.get(p.name, p.name): p for p in named if p.kind is not Kind.positional_only}
    unnamed = [p for p in named if p.kind is Kind.positional_only]
    try:
        signature.bind(*unnamed, **keywords)
        signature.bind(*unnamed, **{name: p for name, p in keywords.items() if _is_required(p)})
        placed = signature.bind_partial(*positional).arguments
    except TypeError as error:
        return str(error)
    if any(
        isinstance(p, griffe.Parameter) and p not in unnamed and keywords.get(name) is not p
        for name, p in placed.items()
    ):
        return "takes its arguments in another order"
    return ""
