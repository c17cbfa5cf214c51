"""The map in the editor: the links that the faults of a document would block."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from apps.targets.models import Target
from apps.targets.node_map import picture
from engine.errors import EngineError
from engine.experiment import STEP_KEYS
from engine.experiment.links import (
    MAX_MESH,
    Carrier,
    Link,
    carrier_of,
    describe_open_choice,
    link_count,
    listed_links,
    sample,
)
from engine.experiment.sizes import MAX_ENTRIES
from engine.faults import REGISTRY as FAULTS
from engine.formats.json_object import Json
from engine.parameters import build
from engine.target import Target as EngineTarget
from engine.target.topology import Cuts, list_links, topology_of

LINKS_PER_NODE = 2  # blocked links that the map of a large service gets


@dataclass
class LinkPreview:
    """The blocked links, for the templates. Only the first step that blocks links can be edited on the map."""

    picture: Json
    links: list[Link]
    steps: list[int] = field(default_factory=list)  # positions of the steps that block links, from 0
    form: bool = False  # whether the editor shows the form, not YAML
    step: str = ""  # the editable step as the form names it; "" if there is none
    kind: str = ""  # its fault
    editable: Cuts = frozenset()  # the links that it blocks
    lines: list[str] = field(default_factory=list)  # the effect of each step
    problems: list[str] = field(default_factory=list)
    cut: int = 0  # the number of links blocked one way or both
    total: int = 0
    sampled: bool = False  # the map has only some of the blocked links, and can't be edited


def preview_links(document: Any, target: Target) -> LinkPreview:
    """The preview of `document`, which may be invalid."""
    engine, preview = target.to_engine(), LinkPreview({}, [])
    cuts: Cuts = frozenset()
    filters = False
    faults = document.get("faults") if isinstance(document, dict) else None
    for i, step in enumerate(faults if isinstance(faults, list) and len(faults) <= MAX_ENTRIES else []):
        is_on_map = isinstance(step, dict) and step.get("service") in (None, "", target.name)
        fault = _fault(step, preview) if is_on_map else None
        if fault is not None:
            fault_cuts = _cuts(fault, engine, target.leader or None, preview)
            filters |= fault.filters
            if not preview.steps:
                preview.editable, preview.kind = fault_cuts, _kind(step)
            preview.steps.append(i)
            cuts |= fault_cuts
    blocked = list_links(cuts)
    preview.cut, preview.total = len(blocked), link_count(engine)
    most = LINKS_PER_NODE * len(engine.nodes)
    preview.sampled = len(engine.nodes) > MAX_MESH and len(blocked) > most
    drawn = cuts
    if preview.sampled:
        drawn = cuts & {pair for a, b, _ in sample(blocked, most) for pair in ((a, b), (b, a))}
    preview.picture = {**picture(target, drawn), "mine": sorted(map(list, preview.editable & drawn))}
    if preview.steps:
        preview.links = listed_links(engine, cuts, filters=filters)
        preview.problems += _unsupported(cuts, carrier_of(engine, filters=filters))
    return preview


def _kind(step: Json) -> str:
    return next((key for key in step if key not in STEP_KEYS), "")


def _fault(step: Json, preview: LinkPreview) -> Any:
    """The fault of a step if it can block links, else None. An invalid one is reported and blocks nothing."""
    kind = _kind(step)
    if kind not in FAULTS or not hasattr(FAULTS.get(kind), "topology"):
        return None
    try:
        return build(FAULTS.get(kind), step[kind])
    except EngineError as error:
        preview.problems.append(str(error))
        return build(FAULTS.get(kind), {"nodes": []})


def _cuts(fault: Any, target: EngineTarget, leader: str | None, preview: LinkPreview) -> Cuts:
    topology = topology_of(fault)
    if topology is None or not fault.nodes:
        return frozenset()
    try:
        cuts = topology.example(target, leader)
    except EngineError as error:
        preview.problems.append(str(error))
        return frozenset()
    open = describe_open_choice(topology, target, leader)
    preview.lines.append(topology.line() + fault.describe_ports_and_answer() + (f"; {open}" if open else ""))
    return cuts


def _unsupported(cuts: Cuts, by: Callable[[str, str], Carrier]) -> list[str]:
    """A problem if no driver can block some of the links."""
    unsupported = [pair for pair in cuts if not by(*pair).by]
    if not unsupported:
        return []
    a, b = min(unsupported)
    return [f"{len(unsupported):,} of these links can't be blocked, for example {a} → {b}: {by(a, b).why}"]
