"""The document of an experiment, with the services of other teams under neutral names."""

from collections.abc import Iterable, Iterator
from typing import Any

from apps.targets import hidden
from apps.targets.fields import documents
from engine.experiment import DEPENDENTS
from engine.faults import find_fault_class as named_fault
from engine.formats.document import dump
from engine.formats.json_object import Json
from engine.target import Target

NAMING = ("to", "service")  # keys of faults and journeys


def redact_document(row: Any, stored: Json) -> Json:
    """Returns the experiment with neutral names for hidden services, and without their probes' parameters.

    It is `stored` itself if the reader sees all that it names.
    """
    watch, states = stored.get("watch") or (), stored.get("steady_state") or ()
    named = {entry if isinstance(entry, str) else entry["service"] for entry in watch} - {DEPENDENTS}
    named |= {state["service"] for state in states if state.get("service")}
    calling = {key: stored.get(key) for key in ("faults", "journeys")}
    named |= set(_named_services(calling))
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
        **_with_neutral_names(calling, names),
        "watch": [
            names.get(entry, entry) if isinstance(entry, str) else _with_neutral_service(entry, names)
            for entry in watch
        ],
        "steady_state": [_redact_steady_state(state, names, probes) for state in states],
        "abort_when": [
            {**condition, "probe": probes[condition["probe"]]}
            if condition.get("probe") in probes
            else condition
            for condition in stored.get("abort_when") or ()
        ],
    }
    return documents.keep_public_keys(
        documents.KEYS, stored | {key: part for key, part in parts.items() if part}
    )


def redact_text(version: Any, stored: str) -> str:
    """Returns a version's YAML. If it names a hidden service, it is written anew, without its comments."""
    shown = version.document
    return stored if shown is vars(version)["document"] else dump(shown)


def stand_ins(names: Iterable[str]) -> list[Target]:
    """Returns a service without nodes for each of these names that stands for a hidden service."""
    neutral = [name for name in names if hidden.NEUTRAL.fullmatch(name)]
    known = set(map(hidden.neutral, hidden.known().hidden)) if neutral else set()
    return [Target(name, ()) for name in neutral if name in known]


def _named_services(part: Any) -> Iterator[str]:
    """Yields the services that the faults and journeys in this JSON name."""
    if isinstance(part, dict):
        yield from (name for key in NAMING if isinstance(name := part.get(key), str))
        if isinstance(lost := part.get("services"), list):
            yield from (name for name in lost if isinstance(name, str))
        yield from _named_services(list(part.values()))
    elif isinstance(part, list):
        for inner in part:
            yield from _named_services(inner)


def _with_neutral_names(part: Any, names: dict[str, str]) -> Any:
    if isinstance(part, list):
        return [_with_neutral_names(inner, names) for inner in part]
    if not isinstance(part, dict):
        return part
    if isinstance(lost := part.get("services"), list):
        part = part | {
            "services": [names.get(name, name) if isinstance(name, str) else name for name in lost]
        }
    return {
        key: names.get(inner, inner)
        if key in NAMING and isinstance(inner, str)
        else _with_neutral_names(inner, names)
        for key, inner in part.items()
    }


def _without_private_parameters(fault: Json) -> Json:
    shown = dict(fault)
    for kind, given in fault.items():
        if isinstance(given, dict) and (private := named_fault(kind).private_parameters):
            shown[kind] = {name: value for name, value in given.items() if name not in private}
    return shown


def _with_neutral_service(entry: Json, names: dict[str, str]) -> Json:
    return {**entry, "service": names.get(entry["service"], entry["service"])}


def _redact_steady_state(state: Json, names: dict[str, str], probes: dict[str, str]) -> Json:
    """Hides the probe of a hidden service's steady state, and adds its neutral name to `probes`."""
    if state.get("service") not in names:
        return state
    kind = state["probe"] if isinstance(state["probe"], str) else next(iter(state["probe"]))
    name = f"{names[state['service']]} probe {len(probes) + 1}"
    probes[state.get("name") or f"{state['service']} {kind}"] = name
    return {
        **documents.keep_public_keys(documents.OF_A_CHECK, _with_neutral_service(state, names)),
        "name": name,
        "probe": {kind: {}},
    }
