"""The service that an active fault is on. Its team sees the fault, also if the run belongs to another team."""

from collections.abc import Callable
from typing import NamedTuple

from apps.accounts.visibility import everything
from apps.experiments.models import ExperimentVersion
from apps.runs.visibility.involved import Involved
from apps.runs.visibility.veil import LEFT_OUT, Veil
from apps.targets import hidden
from apps.targets.models import Target
from engine.undo.recorded_fault import STEP_IN


class Place(NamedTuple):
    """A fault's service as the reader may see it. The functions redact a sentence and a node's name."""

    service: str
    sentence: Callable[[str], str]
    node: Callable[[str], str] = str


def other_service(version: ExperimentVersion, step: str) -> Target | None:
    """Returns the service that this step of an undo record hits, or None for the run's target."""
    with everything():
        if not version.fault_names:
            return None
        names = {f"f{i}": fault.get("service", "") for i, fault in enumerate(version.fault_entries)}
        name = names.get(step.partition(".")[0], step.removeprefix(STEP_IN))
        row = version.fault_services.filter(name=name).select_related("target").first()
    return row.target if row else None


def visible_place(service: Target, involved: list[Involved]) -> Place:
    """Returns how the reader may see a fault on another service than the run's target."""
    if hidden.is_hidden(service.pk, service.team_id):
        return Place(hidden.neutral(service.pk), lambda text: text and LEFT_OUT, lambda node: "")
    own_first = sorted(involved, key=lambda one: one["key"] != service.pk)
    return Place(service.name, Veil(own_first).fault)
