"""What other packages add to experiments, over all families: the plug-ins that work, and those that were skipped."""

from pkgutil import resolve_name
from typing import Any

from engine import checkers, clients, collectors, drivers, faults, kinds, managers, probes, stores, workloads
from engine.errors import suggest
from engine.experiment import templates
from engine.lab import systems
from engine.runtime.plugins import EntryPoint, Family, Skipped, declared

FAMILIES: dict[str, Family[Any]] = {
    family.name: family
    for family in (
        *(package.REGISTRY.foreign for package in (kinds, faults, probes, clients, workloads, checkers)),
        collectors.REGISTRY.foreign,
        templates.FOREIGN,
        stores.FOREIGN,
        # Assessments build on experiments, so this module can only look their registries up by name.
        *(resolve_name(f"engine.assessment.{name}:REGISTRY.foreign") for name in ("questions", "rules")),
    )
}
OF_STORES: list[Family[Any]] = [  # these have no group of their own
    *(package.REGISTRY.foreign for package in (drivers, managers, systems)),
    *stores.FOREIGN_PARTS.values(),
]


def loaded_plugins() -> list[EntryPoint]:
    """Returns the entry points of the plug-ins that work. A store is listed once, not with each of its files."""
    entries = (family.entry(name) for family in FAMILIES.values() for name in family.all())
    return [entry for entry in entries if entry and entry in declared()]


def skipped_plugins() -> list[Skipped]:
    strays = [
        Skipped(entry, f"chaosboard has no such group; {suggest(entry.family, FAMILIES)}")
        for entry in declared()
        if entry.family not in FAMILIES
    ]
    return [*(broken for family in (*FAMILIES.values(), *OF_STORES) for broken in family.skipped()), *strays]
