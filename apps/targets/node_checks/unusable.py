"""The services on which no run can start, as after an upgrade that asks for a new setting."""

from collections.abc import Iterator

from apps import rights
from apps.targets.models import Node
from engine.drivers import privileges_of
from engine.errors import BadInput
from engine.formats.text import join
from engine.target import Node as EngineNode

MAX_NAMED = 10  # services in one line


def warnings() -> list[str]:
    """Returns a line for each reason why no run can start on some services.

    It reads only columns that each release has, since the dashboard asks before it migrates.
    """
    services: dict[str, dict[str, None]] = {}
    rows = Node.objects.exclude(control="").order_by("target__name")
    columns = ("target__name", "name", "address", "control", "control_params")
    for service, name, address, control, params in rows.values_list(*columns).iterator():
        for why in _why_driver_unusable(EngineNode(name, address, control=control, control_params=params)):
            services.setdefault(why, {})[service] = None
    return [
        f"No run can start on {_join_first_names(list(names))}: {why}." for why, names in services.items()
    ]


def _why_driver_unusable(node: EngineNode) -> Iterator[str]:
    try:
        problems = rights.problems(privileges_of(node, "driver"), by="")
    except BadInput as error:
        problems = list(error.problems)
    return (problem.message.rstrip(".") for problem in problems)


def _join_first_names(names: list[str]) -> str:
    more = len(names) - MAX_NAMED
    return join([*names[:MAX_NAMED], f"{more} more"] if more > 0 else names)
