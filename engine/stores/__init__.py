"""All that chaosboard knows about databases and brokers, with one folder for each. README.md lists their files.

Other packages never import a store. They ask here, or in a registry, for the file that does their job.
An entry point in the group `chaosboard.stores` names one more such folder, each file of which is a plug-in.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import cache, partial
from importlib import import_module
from types import ModuleType

from engine.runtime.plugins import EntryPoint, Family, Unfit, find_modules

PARTS = {  # the files that `load_part` and `load_parts` find, with the names that each must define
    "calls": ("PROTOCOLS",),
    "command_line": ("recover_arguments", "ask_remote_server"),
    "data_search": ("places",),
    "diagnosis": ("find_weakness", "describe_lag", "clears_consumers", "advise_on_dead_consumer"),
    "local_server": ("Server",),
    "primary_choice": ("check_primary",),
    "refused_writes": ("start_session",),
    "url": ("DIALECTS",),
}


@cache
def _list_modules() -> tuple[str, ...]:
    return tuple(find_modules(__name__))


def _store_name_of(module: str) -> str:
    return module.split(".")[-2].replace("_", "-")


@cache
def find_parts(part: str) -> dict[str, str]:
    """Maps the name of each built-in folder that has the file `part` to that file's module. It imports nothing."""
    return {_store_name_of(module): module for module in _list_modules() if module.endswith(f".{part}")}


def _list_built_in_kinds() -> Collection[str]:
    kinds: Collection[str] = import_module("engine.kinds").REGISTRY.modules
    return kinds


def _list_foreign_modules(name: str, package: object) -> list[str]:
    if isinstance(package, ModuleType) and hasattr(package, "__path__"):
        modules = find_modules(package.__name__)
        if f"{package.__name__}.kind" in modules:
            return modules
    raise Unfit("it is not a package with a kind.py")


FOREIGN = Family("stores", _list_foreign_modules, _list_built_in_kinds)


def find_foreign_parts(part: str, store: str | None = None) -> Iterator[EntryPoint]:
    """Yields an entry point for each file `part` in the stores of other packages, or only in the one called `store`."""
    if store is not None and store in _list_built_in_kinds():
        return
    for name in FOREIGN.all() if store is None else [store]:
        if entry := FOREIGN.entry(name):
            for module in FOREIGN.get(name) or ():
                if module.endswith(f".{part}"):
                    is_nested = module != f"{entry.value}.{part}"
                    yield replace(entry, name=_store_name_of(module) if is_nested else name, value=module)


def _accept_part(part: str, store: str, module: object) -> ModuleType:
    assert isinstance(module, ModuleType)
    if missing := [name for name in PARTS[part] if not hasattr(module, name)]:
        raise Unfit(f"it lacks {', '.join(missing)}")
    return module


FOREIGN_PARTS = {
    part: Family(
        "", partial(_accept_part, part), partial(find_parts, part), partial(find_foreign_parts, part)
    )
    for part in PARTS
}


def load_part(store: str, part: str) -> ModuleType | None:
    """Imports a store's file `part`, or returns None. A store inside another's folder inherits what it lacks."""
    if store not in _list_built_in_kinds():
        return FOREIGN_PARTS[part].get(store)
    folders = find_parts("kind").get(store, "").split(".")[:-1]
    while len(folders) > len(__name__.split(".")):
        if (module := ".".join([*folders, part])) in _list_modules():
            return import_module(module)
        folders.pop()
    return None


def load_parts(part: str, *, only_built_in: bool = False) -> Iterator[ModuleType]:
    """Imports and yields each store's file `part`. Plug-in stores come last, and load only if reached."""
    yield from map(import_module, find_parts(part).values())
    if not only_built_in:
        yield from FOREIGN_PARTS[part].all().values()
