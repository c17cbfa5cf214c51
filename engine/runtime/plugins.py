"""Plug-ins of other packages, found by their entry points. A broken one is named and skipped."""

import contextlib
import importlib
import logging
import os
import re
import sys
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Generic, TypeVar

T = TypeVar("T")

GROUP = "chaosboard."  # the entry points of a family are in the group `chaosboard.FAMILY`
NAME = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
MAX_NAME = 30  # characters

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class EntryPoint:
    """A plug-in as its package declares it. `package` has the version too, and `value` is `module:attribute`."""

    family: str
    name: str
    package: str
    value: str

    def load(self) -> object:
        module, _, attribute = self.value.partition(":")
        with contextlib.redirect_stdout(sys.stderr):  # the processes of a run answer on standard output
            found: object = importlib.import_module(module.strip())
        for part in filter(None, attribute.partition("[")[0].strip().split(".")):
            found = getattr(found, part)
        return found


@dataclass(frozen=True)
class Skipped:
    entry: EntryPoint
    why: str

    def __str__(self) -> str:
        entry = self.entry
        return (
            f"Skipped the plug-in {entry.name} ({GROUP}{entry.family}) of {entry.package}: {self.why.rstrip('.')}. "
            "Update or uninstall that package."
        )


class Unfit(Exception):
    """What an entry point names is no plug-in of its family; the text says why."""


def find_modules(package: str) -> list[str]:
    """Returns the dotted names of the files in a package and its folders, without importing them."""
    root = Path(importlib.import_module(package).__path__[0])
    found: list[str] = []
    for folder, subfolders, files in os.walk(root):
        subfolders[:] = [name for name in subfolders if not name.startswith("_")]
        prefix = ".".join([package, *Path(folder).relative_to(root).parts])
        found += [f"{prefix}.{name[:-3]}" for name in files if name.endswith(".py") and name[0] != "_"]
    return sorted(found)


@cache
def declared() -> tuple[EntryPoint, ...]:
    """The entry points of all installed packages; none of them is imported."""
    from importlib import metadata  # takes a moment, and most processes use built-in plug-ins alone

    found: list[EntryPoint] = []
    seen: set[str] = set()
    for package in metadata.distributions():
        try:
            points = [point for point in package.entry_points if point.group.startswith(GROUP)]
            if points and package.name not in seen:  # Python imports the first one on its path
                seen.add(package.name)
                title = f"{package.name} {package.version}"
                found += [EntryPoint(p.group.removeprefix(GROUP), p.name, title, p.value) for p in points]
        except Exception as error:
            log.warning(
                "Skipped a package in %s: its metadata is broken (%r).", package.locate_file(""), error
            )
    return tuple(found)


def look_again() -> None:
    """Clears the cached entry points, so that packages installed since this process began are found."""
    importlib.invalidate_caches()
    declared.cache_clear()


class Family(Generic[T]):
    """The plug-ins of one family, each imported at its first use.

    `accept` makes the plug-in of what an entry point names, or raises. `built_in` gives the names that are taken.
    `of_stores` gives the family's files in the stores of other packages.
    """

    def __init__(
        self,
        name: str,
        accept: Callable[[str, object], T],
        built_in: Callable[[], Collection[str]],
        of_stores: Callable[[], Iterable[EntryPoint]] = tuple,
    ) -> None:
        self.name = name
        self._accept = accept
        self._built_in = built_in
        self._of_stores = of_stores
        self._loaded: dict[str, tuple[EntryPoint, T]] = {}
        self._skipped: dict[EntryPoint, Skipped] = {}

    def get(self, name: str) -> T | None:
        """Returns the plug-in with this name, imported at its first use, or None if no package has a working one."""
        if name and name not in self._loaded:
            rivals = [entry for entry in self._entries() if entry.name == name]
            for entry in rivals:
                if entry not in self._skipped:
                    self._load(entry, rivals)
        return self._loaded[name][1] if name in self._loaded else None

    def all(self) -> dict[str, T]:
        for entry in self._entries():
            self.get(entry.name)
        return {name: plugin for name, (_, plugin) in self._loaded.items()}

    def entry(self, name: str) -> EntryPoint | None:
        """The entry point from which this process loaded the plug-in."""
        return None if self.get(name) is None else self._loaded[name][0]

    def skipped(self, name: str = "") -> list[Skipped]:
        """Returns the broken plug-ins: all of them, or those called `name`."""
        if name:
            self.get(name)
        else:
            self.all()
        return [skipped for entry, skipped in self._skipped.items() if name in ("", entry.name)]

    def _entries(self) -> list[EntryPoint]:
        own = [entry for entry in declared() if entry.family == self.name] if self.name else []
        return [*own, *self._of_stores()]

    def _load(self, entry: EntryPoint, rivals: list[EntryPoint]) -> None:
        try:
            if not NAME.fullmatch(entry.name) or len(entry.name) > MAX_NAME:
                raise Unfit(f"a name has at most {MAX_NAME} lowercase letters, digits and hyphens")
            if entry.name in self._built_in():
                raise Unfit("chaosboard has a built-in plug-in with that name")
            if others := [rival.package for rival in rivals if rival != entry]:
                raise Unfit(f"{others[0]} has one of the same name")
            self._loaded[entry.name] = entry, self._accept(entry.name, entry.load())
        except (Exception, SystemExit) as error:
            why = str(error) if isinstance(error, Unfit) else f"{type(error).__name__}: {error}"
            why = f"{entry.value}: {why}" if entry.family != self.name else why  # one file of a store
            self._skipped[entry] = Skipped(entry, " ".join(why.split()))
            log.warning("%s", self._skipped[entry])
