"""The document of an experiment, with the services of other teams under neutral names."""

from collections.abc import Iterable, Iterator
from typing import Any

from apps.targets import hidden
from apps.targets.fields import documents
from engine.experiment import DEPENDENTS
from engine.faults import named as named_fault
from engine.formats.document import dump
from engine.formats.json_object import Json
from engine.target import Target

NAMING = ("to", "service")  # keys of faults and journeys


def document(row: Any, stored: Json) -> Json:
    """`stored` itself where the reader sees all that it names. The parameters of hidden probes are left out."""
    watch, states = stored.get("watch") or (), stored.get("steady_state") or ()
    named = {entry if isinstance(entry, str) else entry["service"] for entry in watch} - {DEPENDENTS}
    named |= {state["service"] for state in states if state.get("service")}
    calling = {key: stored.get(key) for key in ("faults", "journeys")}
    named |= set(_called(calling))
    unseen = hidden.known().hidden if named else {}
    keys = {name: key for key, name in unseen.items()}
    keys |= row.references.get("services", {})  # an earlier version has the former names
    names = {name: hidden.neutral(keys[name]) for name in named if keys.get(name) in unseen}
    if not names:
        return stored
    probes: dict[str, str] = {}
    calling["faults"] = [
        documents.hidden_fault(f) if f.get("service") in names else f for f in calling["faults"] or ()
    ]
    calling["faults"] = [_without_private_parameters(fault) for fault in calling["faults"] or ()]
    parts = {
        **_renamed(calling, names),
        "watch": [
            names.get(entry, entry) if isinstance(entry, str) else _of(entry, names) for entry in watch
        ],
        "steady_state": [_state(state, names, probes) for state in states],
        "abort_when": [
            {**condition, "probe": probes[condition["probe"]]}
            if condition.get("probe") in probes
            else condition
            for condition in stored.get("abort_when") or ()
        ],
    }
    return documents.only(documents.KEYS, stored | {key: part for key, part in parts.items() if part})


def text(version: Any, stored: str) -> str:
    """The YAML of a version. Where it names a hidden service, it is written anew: comments may name that too."""
    shown = version.document
    return stored if shown is vars(version)["document"] else dump(shown)


def stand_ins(names: Iterable[str]) -> list[Target]:
    """For a plan: the hidden services among the watched ones, without nodes."""
    neutral = [name for name in names if hidden.NEUTRAL.fullmatch(name)]
    known = set(map(hidden.neutral, hidden.known().hidden)) if neutral else set()
    return [Target(name, ()) for name in neutral if name in known]


def _called(part: Any) -> Iterator[str]:
    """The services that faults and journeys name."""
    if isinstance(part, dict):
        yield from (name for key in NAMING if isinstance(name := part.get(key), str))
        if isinstance(lost := part.get("services"), list):
            yield from (name for name in lost if isinstance(name, str))
        yield from _called(list(part.values()))
    elif isinstance(part, list):
        for inner in part:
            yield from _called(inner)


def _renamed(part: Any, names: dict[str, str]) -> Any:
    if isinstance(part, list):
        return [_renamed(inner, names) for inner in part]
    if not isinstance(part, dict):
        return part
    if isinstance(lost := part.get("services"), list):
        part = part | {
            "services": [names.get(name, name) if isinstance(name, str) else name for name in lost]
        }
    return {
        key: names.get(inner, inner) if key in NAMING and isinstance(inner, str) else _renamed(inner, names)
        for key, inner in part.items()
    }


def _without_private_parameters(fault: Json) -> Json:
    shown = dict(fault)
    for kind, given in fault.items():
        if isinstance(given, dict) and (private := named_fault(kind).private_parameters):
            shown[kind] = {name: value for name, value in given.items() if name not in private}
    return shown


def _of(entry: Json, names: dict[str, str]) -> Json:
    return {**entry, "service": names.get(entry["service"], entry["service"])}


def _state(state: Json, names: dict[str, str], probes: dict[str, str]) -> Json:
    """Adds the neutral name of its probe to `probes`."""
    if state.get("service") not in names:
        return state
    kind = state["probe"] if isinstance(state["probe"], str) else next(iter(state["probe"]))
    name = f"{names[state['service']]} probe {len(probes) + 1}"
    probes[state.get("name") or f"{state['service']} {kind}"] = name
    return {**documents.only(documents.OF_A_CHECK, _of(state, names)), "name": name, "probe": {kind: {}}}
