"""Experiments in the formats of other tools: recognized, and read as far as chaosboard has the same."""

import math
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from engine.errors import Problem
from engine.exchange import chaos_mesh, chaos_toolkit, chaos_toolkit_export, litmus
from engine.exchange.documents import load_all
from engine.exchange.draft import Draft
from engine.exchange.parts import Part
from engine.exchange.placing import place
from engine.experiment import Experiment
from engine.experiment.documents import ExperimentDocument
from engine.formats import document
from engine.target import Target

FOREIGN_KEY = re.compile(r"\b(method|apiVersion)\b")


@dataclass(frozen=True)
class Imported:
    """An experiment that another tool's file describes. `left_out` lists what was not carried over."""

    tool: str
    document: ExperimentDocument
    left_out: tuple[Problem, ...]

    def to_yaml(self) -> str:
        """Returns the experiment as YAML, below comments that say what was not carried over."""
        head = [f"# From {self.tool}.", *(f"# Not carried over: {problem}" for problem in self.left_out)]
        return "\n".join([*(line.replace("\n", " ") for line in head), document.dump(self.document)])


def read(
    source: str | Mapping[str, Any],
    services: Iterable[Target] | None = None,
    environment: Mapping[str, str] | None = None,
    target: str = "",
) -> Imported | None:
    """Imports another tool's experiment from a file's text or parsed document. Returns None for anything else.

    It is put on the one of `services` called `target`, or on the one that it fits; without any services, it describes
    its own. `environment` fills its variables.
    Raises BadInput for a damaged file.
    """
    if isinstance(source, str) and not FOREIGN_KEY.search(source):
        return None
    if not isinstance(source, str):
        document.check_size(source)
    found = load_all(source) if isinstance(source, str) else [(dict(source), {})]
    parts = [part for data, lines in found for part in _unwrap_document(Part(data, lines))]
    for tool in (chaos_mesh, litmus):
        if resources := [part for part in parts if tool.is_one(part.value)]:
            return _finish_import(
                tool.NAME, tool.read(resources), _note_other_documents(parts, resources), services, target
            )
    for part in parts:
        if chaos_toolkit.is_one(part.value):
            others = _note_other_documents(parts, [part])
            if own := chaos_toolkit_export.original(part.value):
                added = _merge_equal_problems([*chaos_toolkit_export.additions(part), *others])
                return Imported(chaos_toolkit.NAME, _load_own_export(own, services, target), added)
            draft = chaos_toolkit.read(part, environment or {})
            return _finish_import(chaos_toolkit.NAME, draft, others, services, target)
    return None


def _unwrap_document(part: Part) -> list[Part]:
    """Returns the experiment inside a Chaos Toolkit journal, the items of a kubectl list, or the part itself."""
    if chaos_toolkit.is_one(part["experiment"].value):
        return [part["experiment"].fresh_copy().named("")]
    if part["kind"].value == "List" and part["items"].items():
        return [item.fresh_copy().named("") for item in part["items"].items()]
    return [part]


def _note_other_documents(parts: Sequence[Part], taken: Sequence[Part]) -> list[Problem]:
    """Returns a note for each document of the file that doesn't belong to the experiment."""
    own = set(taken)
    return [
        Problem(
            f"{part['kind'].name('document')} {(part['metadata']['name'] or part['title']).name()}".strip(),
            "Not part of this experiment.",
            part.line,
        )
        for part in parts
        if part and part not in own
    ]


def _load_own_export(text: str, known: Iterable[Target] | None, target: str) -> ExperimentDocument:
    """Loads an experiment that chaosboard exported. It keeps its own services only if `known` is None."""
    experiment = Experiment.from_dict(*document.load(text))
    if known is not None:
        experiment = replace(experiment, targets=(), target=target or experiment.target)
    return experiment.to_document()


def _finish_import(
    tool: str, draft: Draft, others: list[Problem], services: Iterable[Target] | None, target: str
) -> Imported:
    placed = place(draft, services, target)
    return Imported(tool, placed.document, _merge_equal_problems([*placed.left_out, *others]))


def _merge_equal_problems(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    """Merges problems with the same message into one with all their places, in the order of the file."""
    places: dict[str, list[Problem]] = {}
    for problem in sorted(problems, key=lambda problem: problem.line or math.inf):
        places.setdefault(problem.message, []).append(problem)
    return tuple(
        Problem(
            _make_printable(", ".join(dict.fromkeys(p.where for p in same if p.where))),
            _make_printable(message),
            same[0].line,
        )
        for message, same in places.items()
    )


def _make_printable(text: str) -> str:
    """Replaces unprintable characters, so that a file's text can't end a comment or steer a terminal."""
    return text if text.isprintable() else "".join(c if c.isprintable() else " " for c in text)
