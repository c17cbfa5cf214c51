"""Large clients that an installation may lack. A checkout installs them; others get the command.

`require` and `install` are for what a person has asked for, such as a run. Code that uses a client calls `need`.
"""

import shlex
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from engine import kinds
from engine.errors import Refused
from engine.kinds import Extra
from engine.runtime import venv

_WITHOUT_KIND = {
    "kubernetes": Extra("Kubernetes", "kubernetes", "kubernetes>=36.0,<37"),
    "record": Extra("Playwright", "playwright", "playwright>=1.65,<2"),
}
# Each has the name of the kind, driver or command that needs it.
EXTRAS = kinds.Table(lambda name, kind: {name: kind.extra} if kind.extra else {}, first=_WITHOUT_KIND)
_installs_on_first_use = threading.Event()
_missed: dict[str, float] = {}


class Missing(Refused):
    """The extra of the plug-in called `name` is not installed. `why` is "" if nothing is in the way of that."""

    def __init__(self, name: str, why: str = "") -> None:
        self.is_installable = why in ("", venv.IN_PROGRESS)
        remedy = venv.FULL_IMAGE if venv.is_small_image() else f"Run `{install_command(name)}`."
        if self.is_installable:
            remedy = "" if why else "To install it, select Test connection or start a run."
        super().__init__(
            f"The {EXTRAS[name].label} client is not installed (extra `{name}`). {why}".strip(), remedy
        )


def missing() -> list[str]:
    """Returns the names of the extras that are not installed."""
    return [name for name in sorted(EXTRAS) if not find_spec(EXTRAS[name].module)]


def comes_on_first_use(name: str) -> bool:
    """Returns whether this extra is missing, and chaosboard would install it when it is first needed."""
    return name in missing() and not venv.obstacle(venv.name_of(EXTRAS[name].requirement))


def why_not_installed(name: str) -> str:
    """Returns why a run can't use the plug-in `name`, or "" if its extra is installed or installable. Installs nothing."""
    error = missing_extra(name)
    return str(error) if error and not error.is_installable else ""


def to_install(names: Iterable[str]) -> dict[str, str]:
    """Returns the label of each of these plug-ins whose extra `require` would install, by name. Installs nothing."""
    errors = {name: missing_extra(name) for name in names}
    return {name: _label(name) for name, error in errors.items() if error and error.is_installable}


def missed_since(moment: float) -> dict[str, str]:
    """Returns the labels of the installable extras that this process has looked for in vain since `moment` (monotonic)."""
    return to_install(name for name, at in list(_missed.items()) if at >= moment)


def need(name: str) -> None:
    """Raises Missing unless the plug-in's extra is installed. Within `on_first_use`, it installs it instead."""
    if _installs_on_first_use.is_set():
        require(name)
    elif error := missing_extra(name):
        raise error


def preload(modules: Iterable[str]) -> None:
    """Imports a client's library before a timeout begins: on busy cores that takes seconds. `need` reports a missing one."""
    for module in modules:
        with suppress(ImportError):
            import_module(module)


@contextmanager
def on_first_use() -> Iterator[None]:
    """Makes `need` install missing extras during the block, in all threads. Commands use it."""
    _installs_on_first_use.set()
    try:
        yield
    finally:
        _installs_on_first_use.clear()


def require(name: str) -> None:
    """Installs the extra of the plug-in called `name` if it is missing. Raises Refused where that is impossible."""
    if extra := _extra(name):
        package = venv.name_of(extra.requirement)
        if why := venv.provide(package, _label(name), lambda: find_spec(extra.module)):
            raise Missing(name, why)


def install(names: Iterable[str]) -> list[str]:
    """Installs the missing extras of these plug-ins where it can, and returns their labels. Errors are left to `need`."""
    installed = []
    for name in dict.fromkeys(names):
        with suppress(Missing):
            if to_install([name]):
                require(name)
                installed.append(_label(name))
    return installed


def _extra(name: str) -> Extra | None:
    return _WITHOUT_KIND.get(name) or kinds.facts_of(name).extra  # imports no other kind


def _label(name: str) -> str:
    return f"the {EXTRAS[name].label} client"


def missing_extra(name: str) -> Missing | None:
    if not (extra := _extra(name)):
        return None
    package = venv.name_of(extra.requirement)
    if find_spec(extra.module) and not venv.unfinished(package).exists():
        return None
    _missed[name] = time.monotonic()
    return Missing(name, venv.IN_PROGRESS if venv.is_in_progress(package) else venv.obstacle(package))


def install_command(name: str) -> str:
    """The command for the tool that made this environment. It names the client, since no index has chaosboard."""
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        tool = ["pipx", "inject", environment.name]
    elif find_spec("pip"):
        tool = [sys.executable, "-m", "pip", "install"]
    else:
        tool = ["uv", "pip", "install", "--python", sys.executable]
    return shlex.join([*tool, EXTRAS[name].requirement])
