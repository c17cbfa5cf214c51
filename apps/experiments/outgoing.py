"""Faults on the calls that a service makes: the services that they name, and the ways that lead to these calls."""

from contextlib import suppress

from apps.experiments import other_services
from apps.targets.models import Target
from apps.targets.services import service_named
from engine.drivers.outgoing import way_of
from engine.errors import BadInput, Problem
from engine.experiment import Experiment as Definition
from engine.experiment import destinations
from engine.formats.text import join

MAX_ASKED = 10  # nodes whose way the page of a service looks up


def bind_services(definition: Definition, target: Target) -> Definition:
    """Returns the experiment with the visible services that its faults name in `to` and `service`."""
    with suppress(BadInput):  # its plan says that no node is there
        definition = other_services.with_lost_services(definition, target)
    names = [*destinations.called_services(definition), *definition.fault_services]
    rows = (service_named(name, target.environment.name) for name in names)
    return destinations.bind_services(definition, [row.to_engine() for row in rows if row])


def problems_of_journeys(definition: Definition, target: Target) -> list[Problem]:
    unknown = (
        name for name in definition.journey_services if service_named(name, target.environment.name) is None
    )
    return [Problem("journeys", f"Unknown service {name!r}. Add it first.") for name in unknown]


def ways(target: Target) -> dict[str, object]:
    """Returns the service's nodes by how faults reach their outgoing calls, and its linked dependencies."""
    by_way: dict[str, list[str]] = {}
    for node in target.to_engine().nodes[:MAX_ASKED]:
        by_way.setdefault(way_of(node), []).append(node.name)
    linked = target.depends_on.filter(nodes__upstream__gt="").distinct()
    return {
        "ways": [(way, join(names) if len(by_way) > 1 else "") for way, names in by_way.items()],
        "linked": ", ".join(needed.name for needed in linked),
    }
