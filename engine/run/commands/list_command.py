"""The command `list` prints the available faults, probes, drivers and other plug-ins."""

import logging
from argparse import Namespace

from engine.formats import text as words
from engine.inspection import catalogue


def list_(arguments: Namespace) -> int:
    if arguments.markdown:
        print(catalogue.markdown(), end="")
        return 0
    if arguments.family == "plugins":
        return _list_plugins()
    for family in [arguments.family] if arguments.family else catalogue.FAMILIES:
        print(f"{family}:")
        for entry in catalogue.entries(family):
            print(f"  {entry.name:<15} {entry.about}")
            if entry.package:
                print(f"      package: {entry.package}")
            if entry.carried_by:
                print(f"      drivers: {words.join(entry.carried_by)}")
            for parameter in entry.parameters:
                default = catalogue.format_default(parameter) or "empty"
                print(f"      {parameter.name:<11} {parameter.help} ({parameter.kind}, {default})")
    return 0


def _list_plugins() -> int:
    from engine.experiment import plugins  # loads the assessments too, which would slow the other lists

    logging.getLogger("engine.runtime.plugins").disabled = True  # the list names the skipped ones
    lines = [f"{entry.family:<11}{entry.name:<20} {entry.package}" for entry in plugins.loaded_plugins()]
    skipped = plugins.skipped_plugins()
    print("\n".join([*lines, *map(str, skipped)]) or "No third-party plug-ins are installed.")
    return 1 if skipped else 0
