"""The largest experiment that is accepted. Stored ones are not measured, so they open and run at any size."""

import random
from collections.abc import Mapping

from engine.errors import BadInput, Problem
from engine.experiment import Experiment
from engine.formats import document
from engine.formats.document import Lines
from engine.target import why_too_many_nodes

MAX_ENTRIES = 200  # of each list in LISTS
MAX_INJECTIONS = 2_000  # of all faults, with each repetition
LISTS = {
    "faults": "faults",
    "steady_state": "probes",
    "abort_when": "abort conditions",
    "watch": "watched services",
    "targets": "services",
}


def accept(data: object, lines: Lines | None = None) -> Experiment:
    """Parses a new or changed experiment. Raises BadInput if it is invalid or exceeds a size limit."""
    if isinstance(data, Mapping):
        _refuse(_too_long(data), lines)
    document.check_size(data)
    experiment = Experiment.from_dict(data, lines)
    injections = sum(len(step.windows(random.Random(0))) for step in experiment.faults)
    if injections > MAX_INJECTIONS:
        why = f"The experiment injects {injections:,} faults, counting all repetitions. Use at most {MAX_INJECTIONS:,}."
        _refuse({"faults": why}, lines)
    return experiment


def _too_long(data: Mapping[str, object]) -> dict[str, str]:
    """Returns a message for each list that is too long, by its place."""
    found = {
        key: f"The list has {len(entries):,} {noun}. Use at most {MAX_ENTRIES}."
        for key, noun in LISTS.items()
        if isinstance(entries := data.get(key), list) and len(entries) > MAX_ENTRIES
    }
    targets = data.get("targets")
    for i, target in enumerate(targets if isinstance(targets, list) else ()):
        if isinstance(target, Mapping) and (why := why_too_many_nodes(target.get("nodes"))):
            found[f"targets.{i}.nodes"] = why
    return found


def _refuse(reasons: Mapping[str, str], lines: Lines | None) -> None:
    if reasons:
        raise BadInput(Problem(at, why, document.line_of(lines or {}, at)) for at, why in reasons.items())
