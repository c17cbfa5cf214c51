"""The places where the document of an experiment names services and nodes, as it is written or as it is stored."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar, cast

from engine.experiment.from_document import STEP_KEYS
from engine.experiment.parts import DEPENDENTS
from engine.formats.json_object import Json
from engine.target.destination import Destination

T = TypeVar("T")
_BETWEEN_NODES = re.compile(r"(<->|->|<-|[\s,;]+)")
_PARTS_OF_JOURNEY = ("setup", "steps", "effects")


@dataclass(frozen=True)
class Renaming:
    """Two functions that return the name to write in place of the one that they get.

    `node` gets the name of the service ("" for the target), and each word that may name one of its nodes.
    """

    service: Callable[[str], str]
    node: Callable[[str, str], str]

    def apply(self, document: Json) -> Json:
        """Returns a copy of a document that was once accepted. Its lists and mappings keep their shape."""
        probes: dict[str, str] = {}
        return _change_values(
            document,
            target=self._service,
            watch=_for_each_entry(self._watch),
            steady_state=_for_each_entry(partial(self._steady_state, probes)),
            abort_when=_for_each_entry(partial(_change_values, probe=lambda name: probes.get(name, name))),
            faults=_for_each_entry(partial(self._fault, str(document.get("target", "")))),
            journeys=_for_each_entry(self._journey),
        )

    def _service(self, name: object) -> object:
        return _replace_text(name, lambda text: self.service(text) if text else text)

    def _watch(self, entry: object) -> object:
        if isinstance(entry, dict):
            return _change_values(entry, service=self._watch)
        return entry if entry == DEPENDENTS else self._service(entry)

    def _steady_state(self, probes: dict[str, str], state: Json) -> Json:
        """Renames a probe's service, and the probe if it is named after it. Notes the new name in `probes`."""
        renamed = _change_values(state, service=self._service)
        kind = state["probe"] if isinstance(state["probe"], str) else next(iter(state["probe"]))
        before, after = (f"{one.get('service')} {kind}" for one in (state, renamed))
        if state.get("name", before) != before:
            return renamed
        probes[before] = after
        return _change_values(renamed, name=lambda _: after)

    def _fault(self, target: str, step: Json) -> Json:
        service = str(step.get("service") or "").strip()
        nodes = partial(self._nodes, "" if service == target else service)
        parameters = partial(
            _change_values,
            to=self._destination,
            nodes=nodes,
            links=nodes,
            inside=nodes,
            topology=partial(_rename_in_topology, nodes),
            services=self._services,
        )
        kinds = {kind: parameters for kind in step if kind not in STEP_KEYS and isinstance(step[kind], dict)}
        return _change_values(step, service=self._service, **kinds)

    def _services(self, names: object) -> object:
        """Renames the services in a list, or in one text with commas."""
        if isinstance(names, str) and "," in names:
            before = [name.strip() for name in names.split(",")]
            after = [str(self._service(name)) for name in before]
            return names if after == before else ", ".join(after)
        return _for_each_entry(self._service)(names)

    def _destination(self, to: object) -> object:
        """Renames the service under `to`, unless the destination has addresses of its own."""
        return self._service(to) if to and not Destination.read(str(to)).addresses else to

    def _nodes(self, service: str, words: object) -> object:
        if isinstance(words, list):
            return [self._nodes(service, word) for word in words]
        return _replace_text(words, partial(self._nodes_in_text, service))

    def _nodes_in_text(self, service: str, text: str) -> str:
        parts = _BETWEEN_NODES.split(text)
        if len(parts) > 1 and (whole := self.node(service, text)) != text:
            return whole
        return "".join(part if i % 2 else self.node(service, part) for i, part in enumerate(parts))

    def _journey(self, journey: Json) -> Json:
        parts = dict.fromkeys(
            _PARTS_OF_JOURNEY, _for_each_entry(partial(_change_values, service=self._service))
        )
        return _change_values(journey, service=self._service, **parts)


def _rename_in_topology(rename_nodes: Callable[[str], object], text: str) -> str:
    """Renames the nodes after the first word, which is the kind. The words after `zone-from-zone` are tags."""
    kind, _, nodes = text.strip().partition(" ")
    return f"{kind} {rename_nodes(nodes)}" if nodes and kind != "zone-from-zone" else text


def _replace_text(value: object, replace: Callable[[str], str]) -> object:
    """Applies `replace` to the value's text. A name that YAML read as a number stays one unless it changes."""
    text = str(value).strip()
    return value if (replaced := replace(text)) == text else replaced


def _change_values(mapping: T, /, **changes: Callable[[Any], object]) -> T:
    """Returns a copy in which each function has changed the value of its key, where that is set."""
    if not isinstance(mapping, dict):
        return mapping
    present = {key: change for key, change in changes.items() if mapping.get(key) is not None}
    return cast(T, mapping | {key: change(mapping[key]) for key, change in present.items()})


def _for_each_entry(change: Callable[[Any], object]) -> Callable[[Any], object]:
    """Returns a function that changes each entry of a list, or a single entry written without the list."""
    return lambda part: [change(entry) for entry in part] if isinstance(part, list) else change(part)
