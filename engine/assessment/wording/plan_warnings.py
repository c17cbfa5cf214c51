"""What the steps of a plan do to nodes, stores and other users. Each warning stands once, with its services."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from engine.assessment.plan_parts import DATA_LOSS, MEMORY_LOST, TEST_DATA, TIPPING_POINT, Step
from engine.formats.text import capitalize, join

OTHER_USERS = "Other users' requests can fail or be lost."
DESTROYS = "may destroy the data of"
NO_LABEL = "-"  # of an action that all steps have


class PlanWarning(NamedTuple):
    actions: dict[str, str]  # `Kills nodes of`: `api and db`
    consequence: str
    labels: tuple[str, ...] = ()  # of the actions: `Kills nodes`, `Locks db`

    def __str__(self) -> str:
        return " ".join([*(f"{action} {names}." for action, names in self.actions.items()), self.consequence])


class _Action(NamedTuple):
    words: str
    service: str
    label: str = ""  # by default the words with their services


def warnings_of(steps: Sequence[Step]) -> list[PlanWarning]:
    reaching = [_Action("pauses or stops", step.dependency) for step in steps if step.reach]
    at_risk = [name for s in steps if s.may_lose_data for name in s.risks_data_of or [s.service]]
    found = [
        _build_warning(_actions_on_nodes(steps), MEMORY_LOST),
        *(_build_warning(actions, consequence) for consequence, actions in _actions_on_data(steps).items()),
        _build_warning(
            (_Action("writes test data to", s.service, NO_LABEL) for s in steps if s.writes_data), TEST_DATA
        ),
        _build_warning((_Action(DESTROYS, name, "may destroy data") for name in at_risk), DATA_LOSS),
        _build_warning(reaching, "This affects every caller."),
    ]
    # The last step of a dependency has its highest load.
    loads = {(step.service, step.dependency): step.warning for step in steps if TIPPING_POINT in step.asked}
    plain = list(dict.fromkeys([*(note for step in steps for note in step.notes), *loads.values()]))
    if steps:
        plain.append(OTHER_USERS)
    return [each for each in found if each.actions] + [PlanWarning({}, sentence) for sentence in plain]


def _actions_on_nodes(steps: Sequence[Step]) -> list[_Action]:
    verbs: dict[str, set[str]] = {}  # by service
    for verb, service in (each for step in steps for each in step.node_actions):
        verbs.setdefault(service, set()).add(verb)
    labels = {service: f"{join(sorted(own))} nodes" for service, own in verbs.items()}
    return [_Action(f"{label} of", service, label) for service, label in labels.items()]


def _actions_on_data(steps: Sequence[Step]) -> dict[str, list[_Action]]:
    """Returns the actions by their consequence, in the order of the faults' names."""
    actions: dict[str, list[_Action]] = {}
    changes = (each for step in steps for each in step.data_warnings)
    for _, warning, service in sorted(changes, key=lambda change: change[0]):
        actions.setdefault(warning.consequence, []).append(_Action(warning.action, service, warning.label))
    return actions


def _build_warning(actions: Iterable[_Action], consequence: str) -> PlanWarning:
    services: dict[tuple[str, str], list[str]] = {}
    for words, service, label in dict.fromkeys(actions):
        services.setdefault((capitalize(words), capitalize(label)), []).append(service)
    return PlanWarning(
        {words: join(names) for (words, _), names in services.items()},
        consequence,
        tuple(
            label or f"{words} {join(names)}"
            for (words, label), names in services.items()
            if label != NO_LABEL
        ),
    )
