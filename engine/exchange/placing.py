"""Puts a draft on services: those that chaosboard has, or those that the file itself describes."""

import itertools
import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from engine.errors import BadInput, Problem, Refused
from engine.exchange.draft import MAX_ENTRIES, Check, Draft, Step, Victim
from engine.exchange.parts import NotKept
from engine.experiment.documents import ExperimentDocument, SteadyStateDocument
from engine.formats import units
from engine.formats.json_object import Json
from engine.probes import REGISTRY as PROBES
from engine.target import (
    Node,
    NodeDocument,
    Target,
    TargetDocument,
    blast_radius,
    normalize_address,
    split_address,
)
from engine.target.connection import from_url

TOLERANCE = {"availability": ">= 99%"}
MAX_PODS = 20  # that are described one by one
_WHOLE_POD = "it kills only a container ({}). Without an agent or image, kill deletes the whole pod."


@dataclass(frozen=True)
class Placed:
    """The document has no `target` if none of the services fits. `left_out` adds to that of the draft."""

    document: ExperimentDocument
    left_out: tuple[Problem, ...]


def place(draft: Draft, known: Iterable[Target] | None, target: str = "") -> Placed:
    """Builds the experiment for one of the `known` services, or if that is None, for those in the file."""
    left_out = list(draft.left_out)
    described = _describe_services(draft, left_out) if known is None else []
    services = [Target.from_dict(data) for data in described] if known is None else list(known)
    service = next((s for s in services if s.name == target), None) or _choose_service(draft, services)
    steps = _place_steps(
        draft, service, services, chosen=bool(service and service.name == target), left_out=left_out
    )
    document: ExperimentDocument = {
        "name": draft.name[:200] or "Imported experiment",
        "target": service.name if service else "",
    }
    if described:
        document["targets"] = described
    document["steady_state"] = _steady_state(draft, service, services, left_out)
    document["faults"] = [
        {
            "at": units.show(step.at, "duration"),
            "for": units.show(step.duration, "duration"),
            step.fault: {"nodes": step.nodes, **step.params},
        }
        for step in steps
    ]
    if any(a.overlaps(b) for a, b in itertools.combinations(steps, 2)):
        document["together"] = True
    return Placed(document, tuple(left_out))


def _choose_service(draft: Draft, services: Sequence[Target]) -> Target | None:
    """Returns the service whose nodes the faults hit, or else the first one that is checked."""
    for step in draft.steps:
        for service in services:
            if step.victim and _victim_nodes(step.victim, service):
                return service
    return next((s for check in draft.checks if (s := _checked_service(check, services))), None)


def _checked_service(check: Check, services: Iterable[Target]) -> Target | None:
    if not check.url:
        return None
    address = normalize_address(from_url(check.url)[1])
    return next((s for s in services if any(normalize_address(n.address) == address for n in s.nodes)), None)


def _steady_state(
    draft: Draft, service: Target | None, services: Sequence[Target], left_out: list[Problem]
) -> list[SteadyStateDocument]:
    own: list[SteadyStateDocument] = []
    others: list[SteadyStateDocument] = []
    names: set[str] = set()
    for check in draft.checks:
        asked = _checked_service(check, services)
        if check.url and asked is None and service is not None:
            left_out.append(Problem(check.name, f"Add {check.url} as a service to check it."))
            continue
        if check.url and asked is None:
            left_out.append(Problem(check.name, f"The probe checks the service, not {check.url}."))
        name = _unused_name(check.name, names, " ")
        names.add(name)
        if asked is None or asked is service:
            own.append(_state(name, "http", check.params, check.timeout))
        else:
            others.append({"service": asked.name, **_state(name, "http", check.params, check.timeout)})
    if not own:
        kind = service.kind if service and service.kind in PROBES else "tcp"
        own.append({"probe": {kind: {}}, "tolerance": dict(TOLERANCE)})
    return [*own, *others]


def _state(name: str, kind: str, params: Json, timeout: float | None) -> SteadyStateDocument:
    result: SteadyStateDocument = {"name": name, "probe": {kind: params}}
    if timeout:
        result["timeout"] = units.show(timeout, "duration")
    result["tolerance"] = dict(TOLERANCE)
    return result


def _place_steps(
    draft: Draft, service: Target | None, services: Sequence[Target], *, chosen: bool, left_out: list[Problem]
) -> list[Step]:
    """Returns the faults on the nodes of the service, without those that would hit something else there.

    A service that a person has `chosen` stands for the first victim of the file, unless it has one of them as a node.
    """
    victims = [step.victim for step in draft.steps if step.victim]
    stand_in = None
    if chosen and service and victims and not any(_victim_nodes(victim, service) for victim in victims):
        stand_in = victims[0]
    steps = []
    for given in draft.steps:
        try:
            step = _with_destination(given, service, services)
            nodes, notes = _select_nodes(step, service, stand_in)
        except NotKept as error:
            left_out.append(Problem(given.where, f"Fault left out: {error}", given.line))
            continue
        left_out += [Problem(step.where, note, step.line) for note in (step.note, *notes) if note]
        steps.append(replace(step, nodes=nodes))
    return steps


def _with_destination(step: Step, service: Target | None, services: Sequence[Target]) -> Step:
    """Returns the step limited to its destination by `to`. A Chaos Mesh fault stays as it is if the destination is
    unknown or its pods can't be entered.
    """
    outgoing = step.outgoing
    in_pods = service and all(node.control == "kubernetes" and _deletes_pod(node) for node in service.nodes)
    if outgoing is None or (outgoing.optional and in_pods):
        return step
    picked = (
        [node for other in services for node in _victim_nodes(outgoing.pods, other)] if outgoing.pods else []
    )
    try:
        to, note = outgoing.peers.to(service, services, picked)
    except NotKept:
        if outgoing.optional:
            return step
        raise
    notes = " ".join(filter(None, (step.note, outgoing.note, note)))
    return replace(step, fault=outgoing.fault, params={"to": to, **outgoing.params}, note=notes)


def _select_nodes(step: Step, service: Target | None, stand_in: Victim | None) -> tuple[str, list[str]]:
    """Returns the fault's node selector, and notes on how it differs from the file's victims. Raises NotKept."""
    victim = step.victim
    if victim is None:
        return step.nodes, ["The file names no target. The fault hits a node of the service."]
    if service is None:
        if step.in_container:
            raise NotKept(_WHOLE_POD.format(victim))
        port = f", port {step.port}" if step.port else ""
        return step.nodes, [
            f"The file has no address for {victim}{port}. Select the service that has these nodes."
        ]
    if stand_in and _pod_of(victim) == _pod_of(stand_in):
        containers = [n for n in service.nodes if victim.container in ("", n.control_params.get("container"))]
        hit, notes = (
            containers,
            [f"The target {victim} isn't a node of {service.name}. Check the nodes of the fault."],
        )
    else:
        hit = _victim_nodes(victim, service)
        notes = [
            f"{service.name} has no node for {one}." for one in victim.each if not _victim_nodes(one, service)
        ]
    if not hit:
        raise NotKept(f"{service.name} has no node for {victim}.")
    if step.in_container and any(map(_deletes_pod, hit)):
        raise NotKept(_WHOLE_POD.format(victim))
    if step.port and not (hit := [node for node in hit if _port(node) == step.port]):
        raise NotKept(f"it hits port {step.port}, which no node of {service.name} has.")
    count = _how_many(step.nodes, replace(service, nodes=tuple(hit)))
    if len(hit) < len(service.nodes):
        return ", ".join(node.name for node in hit[:count]), notes
    if _count_selected(step.nodes, service) is not None:
        return step.nodes, notes
    return ("one" if count == 1 else "all"), notes


def _pod_of(victim: Victim) -> list[tuple[str, Json]]:
    """Returns what identifies the victim, apart from its container."""
    return [(one.name, {**one.params, "container": ""}) for one in victim.each]


def _victim_nodes(victim: Victim, service: Target) -> list[Node]:
    """Returns the service's nodes that are victims. Pods that its selector found have its labels or workload."""
    found = service.selector.get("kubernetes", {})
    labels = ",".join(f"{key}={value}" for key, value in (found.get("labels") or {}).items())
    known = {"selector": labels, "workload": found.get("workload", "")} if found else {}
    named = any(not one.driver and one.name == service.name for one in victim.each)
    return [
        node
        for node in service.nodes
        if named
        or victim.is_node(replace(node, control_params={**known, **node.control_params}) if known else node)
    ]


def _deletes_pod(node: Node) -> bool:
    params = node.control_params
    return not node.control or (
        node.control == "kubernetes" and not (params.get("agent") or params.get("image"))
    )


def _port(node: Node) -> int:
    return split_address(node.own_address)[1]


def _count_selected(nodes: str, victims: Target) -> int | None:
    """Returns how many nodes a selector hits, or None for more than there are or a share of less than one."""
    try:
        return blast_radius.max_nodes([nodes], victims)
    except Refused:
        return None


def _how_many(nodes: str, victims: Target) -> int:
    """Returns how many victims the file hits, since an experiment can't select a number among named nodes."""
    return _count_selected(nodes, victims) or (len(victims.nodes) if nodes.isdecimal() else 1)


def _describe_services(draft: Draft, left_out: list[Problem]) -> list[TargetDocument]:
    """Describes the services that the file checks by HTTP. The first one's nodes are what the faults hit."""
    urls = list(dict.fromkeys(check.url for check in draft.checks if check.url))
    services: list[TargetDocument] = []
    for url in urls:
        nodes = _describe_nodes(draft, url, left_out) if url == urls[0] else []
        host = urlsplit(url).netloc
        if host in [service["name"] for service in services]:  # by http and by https
            host = url.replace("://", "-")
        services.append({"name": host, "kind": "http", "nodes": nodes or [{"name": host, "address": url}]})
    return services


def _describe_nodes(draft: Draft, url: str, left_out: list[Problem]) -> list[NodeDocument]:
    nodes: dict[str, NodeDocument] = {}  # by name
    seen: set[str] = set()
    for step in draft.steps:
        for victim in step.victim.each if step.victim else []:
            is_known = victim.driver and (
                victim.driver != "kubernetes" or {"index", "pod"} & set(victim.params)
            )
            pods = _split_into_pods(victim, step.nodes)
            if not is_known:
                left_out.append(Problem(step.where, f"Add a driver for {victim}.", step.line))
            elif "index" in victim.params and step.nodes not in ("one", str(len(pods))):
                why = (
                    f"The fault hits only the first of the {victim}, because their number is unknown. "
                    "Add the other pods as nodes, each with its own address."
                )
                left_out.append(Problem(step.where, why, step.line))
            for one in pods:
                if (key := repr((one.driver, one.params) if is_known else one.name)) in seen:
                    continue
                if len(seen) >= MAX_ENTRIES:
                    raise BadInput(
                        [Problem(step.where, f"The file has more than {MAX_ENTRIES} targets. Split it.")]
                    )
                seen.add(key)
                name = _unused_name(re.sub(r"[\s,]+", "-", one.name) if is_known else one.name, nodes, "-")
                nodes[name] = {"name": name, "address": url}
                if is_known:
                    nodes[name]["driver"] = {one.driver: one.params}
    return list(nodes.values())


def _unused_name(name: str, taken: Collection[str], between: str) -> str:
    """Returns the name, with a number added if it is taken."""
    numbered = (f"{name}{between}{i}" for i in range(2, len(taken) + 2))
    return next(one for one in itertools.chain([name], numbered) if one not in taken)


def _split_into_pods(victim: Victim, nodes: str) -> list[Victim]:
    """Returns one victim for each of the `nodes`, if they are pods with one selector."""
    if "index" not in victim.params or not nodes.isdecimal():
        return [victim]
    return [
        replace(victim, name=f"{victim.name}-{i}", params={**victim.params, "index": i})
        for i in range(min(int(nodes), MAX_PODS))
    ]
