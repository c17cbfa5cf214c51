"""Plug-in families: each file in a family's folder holds one member, and other packages can add more."""

import dataclasses
import importlib
import inspect
from collections.abc import Iterable, Iterator
from functools import cached_property
from types import ModuleType
from typing import Any, Generic, TypeVar

from engine import stores
from engine.errors import BadInput, Problem, suggest
from engine.parameters import parameters
from engine.runtime import plugins

T = TypeVar("T")


class Registry(Generic[T]):
    """The members of one family, by name. A member's name is that of its file, with `-` for `_`.

    A member of several files, and a store, has a folder instead. Its class is then in the file `part`, which is
    usually the noun: `drivers/docker/driver.py`, `stores/redis/probe.py`.

    A file holds one public class derived from `base`; files that start with `_` hold none. Each is imported at its
    first use. With a `family`, entry points and the stores of other packages add members: see `engine.runtime.plugins`.
    With `of_stores`, only those stores do. Asking for a built-in member never runs the code of another package.
    """

    def __init__(
        self,
        package: str,
        base: type[T],
        noun: str,
        *,
        family: str = "",
        part: str = "",
        of_stores: bool = False,
    ) -> None:
        self.package = package
        self.base = base
        self.noun = noun
        self.part = part or noun
        self._has_foreign_stores = bool(family) or of_stores
        self.foreign = plugins.Family(family, self._accept, lambda: self.modules, self._find_foreign_files)
        self._members: dict[str, type[T]] = {}
        self._foreign_names: dict[type, str] = {}

    @cached_property
    def modules(self) -> dict[str, str]:
        """Returns the module of each built-in member, by the member's name."""
        own = [
            module
            for module in plugins.find_modules(self.package)
            if module.removeprefix(f"{self.package}.").split(".")[1:] in ([], [self.part])
        ]
        return {self._member_name(module): module for module in own} | stores.find_parts(self.part)

    def _find_foreign_files(self) -> Iterable[plugins.EntryPoint]:
        return stores.find_foreign_parts(self.part) if self._has_foreign_stores else ()

    def _member_name(self, module: str) -> str:
        return module.removesuffix(f".{self.part}").rpartition(".")[2].replace("_", "-")

    def _class_in(self, module: ModuleType) -> type[T]:
        """Returns the module's one public subclass of the base. Raises TypeError without exactly one."""
        classes = [
            value
            for value in vars(module).values()
            if isinstance(value, type)
            and issubclass(value, self.base)
            and value.__module__ == module.__name__
            and not value.__name__.startswith("_")
        ]
        if len(classes) != 1:
            raise TypeError(f"{module.__name__} must hold one {self.noun}, it holds {len(classes)}")
        return classes[0]

    def _accept(self, name: str, found: object) -> type[T]:
        """Checks and returns the class that another package's entry point names. Raises Unfit."""
        cls = self._class_in(found) if isinstance(found, ModuleType) else found
        if not (isinstance(cls, type) and issubclass(cls, self.base)):
            raise plugins.Unfit(f"it is not a subclass of {self.package}.{self.base.__name__}")
        missing = {*getattr(cls, "__abstractmethods__", ())}
        missing |= {
            key for key in inspect.get_annotations(self.base) if not _has_attribute_or_field(cls, key)
        }
        if any(isinstance(value, dataclasses.Field) for value in vars(cls).values()):
            missing.add("@dataclass(frozen=True)")
        if missing:
            raise plugins.Unfit(f"{cls.__name__} lacks {', '.join(sorted(missing))}")
        if cls.__module__ in self.modules.values() or self._foreign_names.get(cls, name) != name:
            raise plugins.Unfit(f"{cls.__name__} is the {self.noun} {self.name_of(cls)} already")
        parameters(cls)
        self._foreign_names[cls] = name
        return cls

    def built_in(self) -> list[str]:
        """Returns the names of the built-in members, without a look at other packages."""
        return sorted(self.modules)

    def names(self) -> list[str]:
        return sorted({*self.modules, *self._members, *self.foreign.all()})

    def __iter__(self) -> Iterator[tuple[str, type[T]]]:
        return iter([(name, self.get(name)) for name in self.names()])

    def list_for_kind(self, kind: str = "") -> list[tuple[str, type[T]]]:
        """Returns the built-in members, and those of the store `kind`. No code of any other package's member runs."""
        foreign = (entry.name for entry in stores.find_foreign_parts(self.part, kind) if entry.name in self)
        return [(name, self.get(name)) for name in sorted({*self.modules, *self._members, *foreign})]

    def __contains__(self, name: object) -> bool:
        built_in = name in self._members or name in self.modules
        return built_in or (isinstance(name, str) and self.foreign.get(name) is not None)

    def get(self, name: str, where: str = "", line: int | None = None) -> type[T]:
        """Returns the class called `name`. Raises BadInput at `where`, with the known names."""
        if name in self._members:
            return self._members[name]
        if name in self.modules:
            return self._members.setdefault(name, self._class_in(importlib.import_module(self.modules[name])))
        if cls := self.foreign.get(name):
            return cls
        if name and (skipped := self.foreign.skipped(name)):
            raise BadInput([Problem(where, str(skipped[0]), line)])
        message = f"there is no {self.noun} called {name!r}; {suggest(name, self.names())}"
        raise BadInput([Problem(where, message, line)])

    def name_of(self, cls: type) -> str:
        return self._foreign_names.get(cls) or self._member_name(cls.__module__)

    def entry_point(self, name: str) -> plugins.EntryPoint | None:
        """Returns the entry point of another package's member, or None for a built-in or unknown one."""
        return None if name in self.modules else self.foreign.entry(name)


def _has_attribute_or_field(cls: Any, key: str) -> bool:
    return hasattr(cls, key) or key in {field.name for field in dataclasses.fields(cls)}
